"""Tell from the first bytes of each sector which parts of a board's stores still hold what it has learned.

The formats are those of gs_log.c, for the samples and the journal, and of gs_flash.c for checkpoints.
"""

from __future__ import annotations

import struct
import zlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import groupby
from typing import Final

SECTOR_BYTES: Final = 4096
SECTOR_HEAD_BYTES: Final = 32  # enough for either format
_LOG: Final = struct.Struct("<4sI")  # the magic and the sector's sequence number
_CHECKPOINT: Final = struct.Struct("<4s8xI12x")  # the magic and the length of the contents


@dataclass(frozen=True)
class Sectors:
    """A partition's offset in the flash, and the first bytes of each of its sectors."""

    at: int
    heads: Sequence[bytes]

    @property
    def place(self) -> tuple[int, int]:
        """Return the partition's offset and size in bytes."""
        return self.at, len(self.heads) * SECTOR_BYTES

    @property
    def is_blank(self) -> bool:
        """Tell whether every sector begins erased."""
        return not any(head.strip(b"\xff") for head in self.heads)

    @property
    def in_use(self) -> set[int]:
        """Return the sectors that belong to a log or a checkpoint."""
        used = set(self._sequences())
        for sector, head in enumerate(self.heads):
            if (length := _field(head, _CHECKPOINT, b"GKCP")) is not None:
                last = sector + (SECTOR_HEAD_BYTES + length - 1) // SECTOR_BYTES
                used.update(range(sector, min(last + 1, len(self.heads))))
        return used

    @property
    def is_damaged_log(self) -> bool:
        """Tell whether there is a log that lacks one of its sectors, or has something else behind its newest one."""
        sequences = self._sequences()
        if not sequences:
            return False
        newest = max(sequences, key=sequences.__getitem__)
        count = len(self.heads)
        for age in range(count - 1):  # the remaining sector is the next to be erased, and may hold anything
            sector = (newest - age) % count
            if age < sequences[newest]:
                if sequences.get(sector) != sequences[newest] - age:
                    return True
            elif self.heads[sector].strip(b"\xff"):
                return True
        return False

    def unused(self) -> Iterator[tuple[int, int]]:
        """Yield the offset and size in bytes of each run of sectors that is not `in_use`."""
        used = self.in_use
        for is_used, run in groupby(range(len(self.heads)), used.__contains__):
            if not is_used:
                sectors = list(run)
                yield self.at + sectors[0] * SECTOR_BYTES, len(sectors) * SECTOR_BYTES

    def _sequences(self) -> dict[int, int]:
        """Return the sequence number of each sector that belongs to a log."""
        found = {sector: _field(head, _LOG, b"GLOG") for sector, head in enumerate(self.heads)}
        return {sector: sequence for sector, sequence in found.items() if sequence}


def _field(head: bytes, layout: struct.Struct, magic: bytes) -> int | None:
    """Return the number in a head, or None unless it has the magic and is followed by its CRC."""
    found, number = layout.unpack_from(head)
    crc = zlib.crc32(head[: layout.size]).to_bytes(4, "little")
    return number if found == magic and head.startswith(crc, layout.size) else None
