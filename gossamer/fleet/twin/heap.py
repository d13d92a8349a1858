"""Describe the heap of an application on this PC, and what it lacked (firmware/port/pc/idf/gs_app_heap.h)."""

from __future__ import annotations

import struct
from typing import Final, NamedTuple, Self

_FIGURES: Final = struct.Struct("<III?")


class HeapRoom(NamedTuple):
    """What a board leaves for its application's allocations. The fields are those of `gs_heap_room_t`."""

    internal_bytes: int
    external_bytes: int = 0
    mallocs_external: bool = False
    refuses: bool = False


class Shortage(NamedTuple):
    """A request that a board could not have served. `held_bytes` includes the allocator's overhead."""

    asked_bytes: int
    held_bytes: int
    room_bytes: int
    is_external: bool
    task: str

    @classmethod
    def unpack(cls, data: bytes) -> Self:
        """Read the message `Line.SHORTAGE`."""
        asked_bytes, held_bytes, room_bytes, is_external = _FIGURES.unpack_from(data)
        return cls(asked_bytes, held_bytes, room_bytes, is_external, data[_FIGURES.size :].decode("utf-8", "replace"))
