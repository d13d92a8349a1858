"""The numbers that boards have on the air. The PC addresses boards by their position, which is usually the same."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final

from gossamer.fleet.config.fleet import Fleet
from gossamer.spec.constants import SERVER
from gossamer.spec.wire import Header

_FNV_OFFSET: Final = 2166136261
_FNV_PRIME: Final = 16777619
_ADDRESSES: Final = range(0xF412FA000001, 0xF412FB000000, 4)  # A chip owns four consecutive addresses.


def needs_numbers(fleet: Fleet) -> bool:
    """Tell whether a fleet file names boards by their numbers."""
    own = fleet.own
    has_voters = own.ask is not None and own.ask.models is not None
    return bool(own.pairs or fleet.rules.boards.groups or has_voters or any(action.boards for action in own.actions))


def derived_ids(boards: int) -> tuple[int, ...]:
    """Return the different numbers that so many sketches derive from made-up addresses, which are always the same."""
    ids: dict[int, None] = {}
    for address in _ADDRESSES:
        if len(ids) == boards:
            break
        ids[_number_of(address)] = None
    return tuple(ids)


def _number_of(address: int) -> int:
    """Return what gs_sketch_number_of does in firmware/port/arduino/fleet/gs_sketch.c."""
    value = _FNV_OFFSET
    for digit in f"{address:012x}".encode():
        value = (value ^ digit) * _FNV_PRIME % 2**32
    return value % SERVER


def by_position(ids: Sequence[int], head_of: Callable[[bytes], Header] = Header.of) -> Callable[[bytes], Header]:
    """Return a reader of headers that gives positions in `ids` as the source and the destination."""
    if not ids:
        return head_of
    positions = {number: position for position, number in enumerate(ids)}

    def read(frame: bytes) -> Header:
        head = head_of(frame)
        return head._replace(src=positions.get(head.src, head.src), dst=positions.get(head.dst, head.dst))

    return read
