"""Read what a board is and what its flash holds, through its bootloader."""

from __future__ import annotations

import struct
import zlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from gossamer.errors import RunError
from gossamer.hil import Port
from gossamer.hil.flash import survey_board
from gossamer.hil.idf.partition_tables import TABLES, places_of
from gossamer.hil.idf.sectors import SECTOR_BYTES, SECTOR_HEAD_BYTES, Sectors
from gossamer.hil.usb import UsbBench
from gossamer.system import system

Table = Mapping[str, tuple[int, int]]  # name -> (offset, bytes)

_TABLE_AT, _TABLE_BYTES = 0x8000, 0xC00
_ENTRY: Final = struct.Struct("<2s2xII16s4x")  # ESP-IDF's esp_partition_info_t
_PROGRAM: Final = struct.Struct("<32xI12x32s32s32x32s")  # its esp_app_desc_t, behind the image's headers
_PROGRAM_MAGIC: Final = 0xABCD5432
_IDENTITY: Final = struct.Struct("<4sI4x32s4sII65s")  # `pack_identity`, followed by `OwnerKey.record`
_TICKET: Final = struct.Struct("<4s4xI12x32s")  # of `OwnerKey.ticket`: the magic, the number and the image's hash
_TAG: Final = struct.Struct("<4sI16s")  # the magic, the number and the fingerprint; their CRC follows
_BARE_ENTRIES: Final = range(0x40374000, 0x40374400)  # Our program starts there; others have their vectors there.
HEAD_BYTES: Final = 256  # that are read of a partition
_STORES: Final = ("samples", "checkpoints", "journal")
_NAMESPACE: Final = b"gossamer\0"  # the fleet's namespace in NVS


@dataclass(frozen=True)
class Identity:
    """Hold a board's number and key. The last three fields are empty on boards that take no releases."""

    number: int
    key: bytes = field(repr=False)
    release: int = 0
    image_crc: int | None = None
    owner: bytes = b""


@dataclass(frozen=True)
class Tag:
    """A board's number, and the fingerprint of the key of the fleet that its samples belong to.

    It lies in the sector before the image, which belongs to no partition. So it outlasts an interrupted update,
    and a loan to an experiment, which both replace the identity.
    """

    number: int
    fingerprint: bytes

    def packed(self) -> bytes:
        """Return its bytes in the flash."""
        fields = _TAG.pack(b"GTAG", self.number, self.fingerprint)
        return fields + zlib.crc32(fields).to_bytes(4, "little")


@dataclass(frozen=True)
class Board:
    """A connected board. `heads` has the first bytes of some partitions, and so holds secrets.

    `stores` has the partition of the samples, and after other firmware also the checkpoints and the journal.
    """

    port: Port
    mac: str
    chip: str
    flash_mb: int | None  # None where the bootloader cannot tell
    psram_mb: int | None
    table: Table
    heads: Mapping[str, bytes] = field(repr=False)
    stores: Mapping[str, Sectors] = field(repr=False)

    def __str__(self) -> str:
        return f"{self.port.path} ({self.mac})"

    @property
    def identity(self) -> Identity | None:
        """Return the identity in its flash, of whatever fleet."""
        magic, number, key, owner_magic, *record = _IDENTITY.unpack_from(self.heads["identity"])
        if magic != b"GSID":
            return None
        return Identity(number, key, *(record if owner_magic == b"GOWN" else ()))

    @property
    def tag(self) -> Tag | None:
        """Return the tag in its flash, of whatever fleet; boards that release 0.5.0 flashed have none."""
        tag = Tag(*_TAG.unpack_from(self.heads["tag"])[1:])
        return tag if self.heads["tag"].startswith(tag.packed()) else None

    @property
    def received(self) -> dict[int, str]:
        """Return the digests of the images that it has received as releases, by their numbers."""
        tickets = (_TICKET.unpack_from(self.heads[half]) for half in ("experiment", "second half"))
        return {number: f"sha256:{digest.hex()}" for magic, number, digest in tickets if magic == b"GREL"}

    @property
    def newest_release(self) -> int:
        """Return the highest release that it was flashed with or has received; 0 if there is none."""
        return max([self.identity.release if self.identity else 0, *self.received])

    @property
    def has_other_firmware(self) -> bool:
        """Tell whether it holds a program that does not use a fleet's partitions."""
        if self.table:
            return not {"identity", "samples"} <= self.table.keys()
        return bool(self.heads["bootloader"].strip(b"\xff"))

    @property
    def was_lent(self) -> bool:
        """Tell whether other firmware has been on it; an interrupted write only leaves the partition table erased."""
        return self.has_other_firmware and bool(self.heads["table"].strip(b"\xff"))

    @property
    def runs_experiment(self) -> bool:
        """Tell whether its identity is that of an experiment's node, which says nothing about its samples."""
        return self.was_lent and self.identity is not None and not self.identity.owner

    @property
    def has_node_program(self) -> bool:
        """Tell whether its program is an experiment's node. An identity may have outlasted the upload of another."""
        if self.table:
            return "identity" in self.table
        (entry,) = struct.unpack_from("<I", self.heads["bootloader"], 4)
        return self.runs_experiment and entry in _BARE_ENTRIES

    @property
    def has_foreign_program(self) -> bool:
        """Tell whether its program is neither a fleet's nor one of Gossamer's own nodes."""
        if not self.has_other_firmware:
            return False
        is_renamed = bool(self.table and self.program) and not self.program.startswith("gossamer_")
        return is_renamed or not self.has_node_program

    @property
    def is_only_node(self) -> bool:
        """Tell whether it is an experiment's node that has no samples of a fleet left."""
        return self.was_lent and not self.has_foreign_program and not self.stores["samples"].in_use

    @property
    def is_erased(self) -> bool:
        """Tell whether it has no program, identity or samples, as after `esptool erase-flash`."""
        return not (self.table or self.has_other_firmware or self.identity or self.has_learned)

    @property
    def has_lost_settings(self) -> bool:
        """Tell whether other firmware or an erasure has left it without a fleet's network settings."""
        return (self.was_lent or self.is_erased) and _NAMESPACE not in self.heads["nvs"]

    @property
    def has_learned(self) -> bool:
        """Tell whether it holds the samples or weights of some fleet, even damaged ones."""
        if self.was_lent:
            return any(self.stores[name].in_use for name in ("samples", "checkpoints"))
        return not self.stores["samples"].is_blank

    @property
    def program(self) -> str:
        """Return the name, version and ESP-IDF of its program; nothing if there is none in a fleet's place."""
        magic, *texts = _PROGRAM.unpack_from(self.heads["factory"])
        version, name, idf = map(_text, texts)
        return f"{name} {version}, ESP-IDF {idf}" if magic == _PROGRAM_MAGIC else ""


def parse_table(data: bytes) -> Table:
    """Return the partitions of a table in ESP-IDF's binary form; none if it is something else."""
    table = {}
    for magic, offset, size_bytes, name in _ENTRY.iter_unpack(data[: len(data) - len(data) % _ENTRY.size]):
        if magic != b"\xaa\x50":
            break
        table[_text(name)] = offset, size_bytes
    return table


def tag_offset(table: Table) -> int:
    """Return where the tag lies in a flash with these partitions."""
    return table["experiment"][0] - SECTOR_BYTES


def connected(bench: UsbBench, paths: Sequence[str]) -> Sequence[Port]:
    """Return the ports of a bench that was opened for `paths`. Raises RunError if there is none, or one is missing."""
    if missing := [path for path in paths if not system.port_exists(path)]:
        raise RunError("does not exist", missing[0], "plug the board in; `gossamer board list` shows the ports")
    if not (ports := bench.ports()):
        mend = "plug one in with a cable that carries data; if no port appears, hold BOOT while you plug it in"
        raise RunError("no board is connected", None, mend)
    return ports


def read_board(port: Port) -> Board:
    """Read a board, which then restarts. Raises RunError."""
    usual = places_of(TABLES[min(TABLES)])
    board = _read(port, usual, ["samples"])
    if board.was_lent:
        return _read(port, usual, _STORES)
    places = usual if board.has_other_firmware else {**usual, **board.table}
    is_usual = _regions(places) == _regions(usual) and places["samples"] == usual["samples"]
    return board if is_usual else _read(port, places, ["samples"])


def _regions(table: Table) -> dict[str, tuple[int, int]]:
    regions = {name: (table[name][0], HEAD_BYTES) for name in ("identity", "experiment", "factory")}
    return regions | {
        "tag": (tag_offset(table), HEAD_BYTES),
        "second half": (table["experiment"][0] + table["experiment"][1] // 2, HEAD_BYTES),
        "nvs": (table["nvs"][0], 2 * SECTOR_BYTES),
        "bootloader": (0, HEAD_BYTES),
        "table": (_TABLE_AT, _TABLE_BYTES),
    }


def _read(port: Port, table: Table, stores: Sequence[str]) -> Board:
    regions = _regions(table)
    sectors = {name: range(table[name][0], sum(table[name]), SECTOR_BYTES) for name in stores}
    wanted = [*regions.values(), *((at, SECTOR_HEAD_BYTES) for name in stores for at in sectors[name])]
    facts, contents = survey_board(port, wanted)
    found = dict(zip(wanted, contents, strict=True))
    heads = {name: found[region] for name, region in regions.items()}
    read = {name: Sectors(table[name][0], [found[at, SECTOR_HEAD_BYTES] for at in sectors[name]]) for name in stores}
    sizes = facts["flash_mb"], facts["psram_mb"]
    return Board(port, facts["mac"], facts["about"], *sizes, parse_table(heads["table"]), heads, read)


def _text(field_: bytes) -> str:
    return field_.partition(b"\0")[0].decode("ascii", "replace")
