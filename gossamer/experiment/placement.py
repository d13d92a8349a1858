"""Place a node's memory in the RAM, PSRAM and flash of its board, as firmware/node/gs_profile.c does (SPEC.md 12.1)."""

from __future__ import annotations

import struct
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Final, Literal

from gossamer.experiment.boards import KIB, MIB, MODULES, BoardsSection, Profile, size_text
from gossamer.experiment.free_memory import FREE_RAM_BYTES
from gossamer.spec.constants import Block
from gossamer.spec.image import pack_block
from gossamer.util.flash_chip import CHECKPOINT_HEAD_BYTES, CHECKPOINT_PLACES_MIN, SECTOR_BYTES

Memory = Literal["RAM", "PSRAM", "flash"]
Partitions = dict[str, tuple[int, int]]  # name -> (offset, bytes)

# Names of parts, as gs_memory.c has them.
NODE, SHARD, ACTIVATIONS, GRADIENT = "node", "shard", "activations, outgoing", "gradient"
_FIRST_KEPT, _LAST_KEPT = "state", "peers"  # a checkpoint holds these two, and the parts between them

MAPPED_FLASH_BYTES: Final = 16 * MIB  # what 24-bit addresses reach
_PAGE_BYTES: Final = 64 * KIB  # Flash is mapped into memory in pages of this size.
_GAP_AT, _IDENTITY_AT, _EXPERIMENT_AT = 0x10000, 0xF0000, 0x100000  # as in firmware/port/esp_idf/partitions.csv
_PROGRAM_BYTES: Final = 0x180000


def boards_block(boards: BoardsSection) -> bytes:
    """Return the image's block BOARDS; nothing without groups."""
    profiles = [(nodes, boards.groups[at].profile) for nodes, at in boards.spans()]
    entries = [struct.pack("<4I", nodes[0], nodes[-1], its.ram_bytes, its.psram_bytes) for nodes, its in profiles]
    return pack_block(Block.BOARDS, b"".join(entries)) if entries else b""


def checkpoints_bytes(checkpoint_bytes: int) -> int:
    """Return the least flash that keeps checkpoints of this size: three places of whole sectors."""
    return CHECKPOINT_PLACES_MIN * _rounded(CHECKPOINT_HEAD_BYTES + checkpoint_bytes, SECTOR_BYTES)


def _rounded(size_bytes: int, unit: int) -> int:
    return -(-size_bytes // unit) * unit


@dataclass(frozen=True)
class Placement:
    """Tell where the parts of a node lie on a board. `parts` are their bytes, in the order of the arena."""

    profile: Profile
    parts: Mapping[str, int]
    image_bytes: int

    @property
    def least_ram_bytes(self) -> int:
        """Return the RAM that the node needs without PSRAM, when its shard is in flash."""
        return sum(self.parts.values()) - self.parts[SHARD]

    @property
    def kept(self) -> list[str]:
        """Name the parts that a checkpoint holds."""
        names = list(self.parts)
        return names[names.index(_FIRST_KEPT) : names.index(_LAST_KEPT) + 1]

    @property
    def checkpoint_bytes(self) -> int:
        """Return the size of a checkpoint."""
        return sum(self.parts[name] for name in self.kept)

    @cached_property
    def memories(self) -> dict[str, Memory]:
        """Return where each part is read and written."""
        ram_bytes = self.profile.ram_bytes
        is_external = self.least_ram_bytes > ram_bytes and self.profile.psram_bytes > 0
        found: dict[str, Memory] = dict.fromkeys(self.parts, "PSRAM" if is_external else "RAM")
        found[NODE] = "RAM"
        if sum(self.parts.values()) > ram_bytes:
            found[SHARD] = "flash"
        room_bytes = ram_bytes - self.parts[NODE]
        for names in ([ACTIVATIONS], [GRADIENT], self.kept, ["score average"], ["round start"]):
            if (size_bytes := sum(self.parts[name] for name in names)) <= room_bytes:
                found.update(dict.fromkeys(names, "RAM"))
                room_bytes -= size_bytes
        return found

    @property
    def ram_bytes(self) -> int:
        """Return the internal RAM in use."""
        return sum(size_bytes for name, size_bytes in self.parts.items() if self.memories[name] == "RAM")

    @property
    def psram_bytes(self) -> int:
        """Return the PSRAM in use. The arena there is whole: a part that moves to internal RAM leaves a gap."""
        return self.least_ram_bytes - self.parts[NODE] if "PSRAM" in self.memories.values() else 0

    @property
    def partitions(self) -> Partitions:
        """Lay out the flash of an ESP-IDF node; if the parts are too large, they overlap the program at its end."""
        program_at = min(self.profile.flash_bytes, MAPPED_FLASH_BYTES) - _PROGRAM_BYTES
        found = {"identity": (_IDENTITY_AT, SECTOR_BYTES)}
        sizes = {"experiment": self.image_bytes}
        if (least_bytes := checkpoints_bytes(self.checkpoint_bytes)) <= _IDENTITY_AT - _GAP_AT:
            found = {"checkpoints": (_GAP_AT, _IDENTITY_AT - _GAP_AT)} | found
        else:
            sizes["checkpoints"] = least_bytes
        at = _EXPERIMENT_AT
        for name, size_bytes in (sizes | {SHARD: self.parts[SHARD]}).items():
            size_bytes = _rounded(size_bytes, _PAGE_BYTES)
            # A shard that should fit the RAM gets a partition if there is room, since Wi-Fi may leave less RAM.
            if name != SHARD or self.memories[SHARD] == "flash" or at + size_bytes <= program_at:
                found[name] = at, size_bytes
                at += size_bytes
        return found | {"factory": (program_at, _PROGRAM_BYTES)}

    @property
    def flash_bytes(self) -> int:
        """Return the flash that the partitions take."""
        return max(at + size for name, (at, size) in self.partitions.items() if name != "factory") + _PROGRAM_BYTES

    @property
    def fits_memory(self) -> bool:
        """Tell whether the RAM or the PSRAM is large enough."""
        return not self.missing_bytes

    @property
    def missing_bytes(self) -> int:
        """Return by how much the RAM or the PSRAM is too small, or 0."""
        return max(0, self.ram_bytes - self.profile.ram_bytes, self.psram_bytes - self.profile.free_psram_bytes)

    @property
    def fits(self) -> bool:
        """Tell whether the flash is large enough as well."""
        return self.fits_memory and self.flash_bytes <= min(self.profile.flash_bytes, MAPPED_FLASH_BYTES)

    def within(self, room_bytes: int) -> Placement:
        """Return the placement on the same board if the firmware leaves only so much of the internal RAM."""
        return replace(self, profile=replace(self.profile, stated_ram_bytes=min(room_bytes, self.profile.ram_bytes)))

    def misfit(self) -> tuple[str, str] | None:
        """Return what is too small and how to mend it, or None if the node fits."""
        if self.fits:
            return None
        ways = remedies(self.profile, self.least_ram_bytes, lambda other: replace(self, profile=other).fits)
        mend = ", or ".join([*ways, "choose a smaller model, shard or FIFO (see `gossamer experiment size`)"])
        if self.fits_memory:
            what = f"a node needs {self.flash_bytes:,} bytes of flash for its program, data and checkpoints"
            return f"{what}, but can use {min(self.profile.flash_bytes, MAPPED_FLASH_BYTES):,} of {self.profile}", mend
        return f"a node needs at least {self.least_ram_bytes:,} bytes of RAM, but {shortage(self.profile)}", mend


def shortage(profile: Profile) -> str:
    """Say how much memory a profile has for a node."""
    return f"{profile} has {profile.memory_bytes:,}{' of PSRAM free' if profile.psram_bytes else ''}"


def remedies(profile: Profile, least_ram_bytes: int, fits: Callable[[Profile], bool]) -> list[str]:
    """List the least changes to a group with which its nodes fit: more of the internal RAM, or a larger module."""
    found = []
    more_bytes = _rounded(least_ram_bytes, KIB)
    if profile.ram_bytes < least_ram_bytes <= FREE_RAM_BYTES and fits(replace(profile, stated_ram_bytes=more_bytes)):
        found.append(f'set ram = "{size_text(more_bytes)}"')
    modules = (name for name in MODULES if fits(replace(Profile.of(name), stated_ram_bytes=profile.stated_ram_bytes)))
    if module := next(modules, None):
        found.append(f'set module = "{module}", the smallest that fits')
    return found
