"""Read and write journals: numbered pieces of notes, in a file or in a copy of a board's flash (SPEC.md 15.7)."""

from __future__ import annotations

import struct
import zlib
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, NamedTuple

from gossamer.errors import RunError
from gossamer.spec.constants import FLEET_VERSION, NONCE_BYTES, Note
from gossamer.util.appending import append_bytes
from gossamer.util.flash_chip import SECTOR_BYTES
from gossamer.util.formats import check_format

CHAPTER: Final = struct.Struct("<5I")  # board, image CRC, rounds, and two words for gs_replay.c
SAMPLE: Final = struct.Struct("<HBB")  # place, label, held out; the features follow
_PIECE: Final = struct.Struct(f"<BBBII{NONCE_BYTES}s")  # format, kind, marks, number, ms, nonce
_KINDS: Final = frozenset(Note)
_FIRST, _LAST = 1, 2
_MAGIC: Final = b"GJNL"
_RECORD: Final = struct.Struct("<4sIQH")  # magic, CRC of all that follows, ms, bytes of the piece
_SECTOR, _LOGGED = (
    struct.Struct("<4sII"),
    struct.Struct("<HBBI"),
)  # as gs_log.c writes them
_JOURNAL_RECORD: Final = 0


class NoJournalError(RunError):
    """Report a file that holds no piece of a journal."""


class Entry(NamedTuple):
    """Hold a note and its time; without a kind it is a gap."""

    ms: int
    kind: Note | None
    data: bytes = b""


@dataclass
class Joiner:
    """Put the pieces of one board together, and notice where some are missing; `where` is for errors."""

    where: Path
    _last: tuple[bytes, int] = (b"", 0)  # nonce, number
    _open: list[bytes] = field(default_factory=list)

    @property
    def is_whole(self) -> bool:
        """Tell whether the last piece ended a note."""
        return not self._open

    def take(self, ms: int, piece: bytes) -> list[Entry]:
        """Return the gap ahead of a piece and the note that it ends, as far as there are such. Raises RunError."""
        if piece:
            check_format(piece[0], FLEET_VERSION, self.where)
        if len(piece) < _PIECE.size or piece[1] not in _KINDS:
            return []
        _, kind, marks, number, _, nonce = _PIECE.unpack_from(piece)
        found = []
        if number and (nonce, number - 1) != self._last:
            found.append(Entry(ms, None))
            self._open = []
        self._last = nonce, number
        if marks & _FIRST:
            self._open = [piece[_PIECE.size :]]
        elif self._open:
            self._open.append(piece[_PIECE.size :])
        if marks & _LAST and self._open:
            found.append(Entry(ms, Note(kind), b"".join(self._open)))
            self._open = []
        return found


def append_pieces(path: Path, pieces: Iterable[tuple[int, bytes]]) -> None:
    """Add pieces to a file, each with its time in ms by a clock that all boards' files share. Raises OSError."""
    records: list[bytes] = []
    for ms, piece in pieces:
        covered = struct.pack("<QH", ms, len(piece)) + piece
        records += _MAGIC, struct.pack("<I", zlib.crc32(covered)), covered
    try:
        append_bytes(path, b"".join(records))
    except FileNotFoundError:
        path.parent.mkdir(parents=True, exist_ok=True)
        append_bytes(path, b"".join(records))


@dataclass(frozen=True)
class Journal:
    """Hold a journal's notes and gaps. A copy of flash has no clock but the board's: its times end at 0."""

    entries: list[Entry]
    is_torn: bool  # it ends within a note


def read_journal(path: Path) -> Journal:
    """Read a journal; what is damaged is a gap. Raises RunError, OSError."""
    data = path.read_bytes()
    pieces = list(file_pieces(data))
    is_torn = bool(pieces) and not data.endswith(pieces[-1][1])
    pieces = pieces or _timed(list(_flash_pieces(data)))
    if not pieces and data and _MAGIC.startswith(data[: len(_MAGIC)]):
        return Journal([], is_torn=True)  # within its first piece
    if not pieces and data.strip(b"\xff"):
        raise NoJournalError(
            "is not a journal", str(path), "record one, or read the whole partition `journal` of a board"
        )
    joiner = Joiner(path)
    entries = [entry for ms, piece in pieces for entry in joiner.take(ms, piece)]
    return Journal(entries, is_torn or not joiner.is_whole)


def file_pieces(data: bytes) -> Iterator[tuple[int, bytes]]:
    """Yield what `append_pieces` wrote, as far as it is whole."""
    at = 0
    while 0 <= (at := data.find(_MAGIC, at)) <= len(data) - _RECORD.size:
        _, crc, ms, length = _RECORD.unpack_from(data, at)
        end = at + _RECORD.size + length
        if zlib.crc32(data[at + 8 : end]) == crc:
            yield ms, data[at + _RECORD.size : end]
            at = end
        else:
            at += 1


def _flash_pieces(data: bytes) -> Iterator[bytes]:
    sectors = []
    for begin in range(0, len(data) - SECTOR_BYTES + 1, SECTOR_BYTES):
        magic, sequence, crc = _SECTOR.unpack_from(data, begin)
        if magic == b"GLOG" and zlib.crc32(data[begin : begin + 8]) == crc:
            sectors.append((sequence, data[begin : begin + SECTOR_BYTES]))
    for _, sector in sorted(sectors):
        at = _SECTOR.size
        while at + _LOGGED.size <= SECTOR_BYTES:
            length, kind, _, crc = _LOGGED.unpack_from(sector, at)
            piece = sector[at + _LOGGED.size : at + _LOGGED.size + length]
            if len(piece) == length >= _PIECE.size and zlib.crc32(sector[at : at + 4] + piece) == crc:
                if kind == _JOURNAL_RECORD:  # the partition `samples` has the same layout, with other kinds
                    yield piece
                at += _LOGGED.size + length + -length % 4
            else:
                at += 4


def _timed(pieces: list[bytes]) -> list[tuple[int, bytes]]:
    """Lay a board's starts end to end; nobody knows how long it was off."""
    times, total, before_ms, before = [], 0, 0, b""
    for piece in pieces:
        *_, ms, nonce = _PIECE.unpack_from(piece)
        total += (ms - before_ms) % 2**32 if nonce == before else 0
        before_ms, before = ms, nonce
        times.append(total)
    return [(ms - total, piece) for ms, piece in zip(times, pieces, strict=True)]
