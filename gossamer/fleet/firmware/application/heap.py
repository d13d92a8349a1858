"""Compare an application's allocations with the heap that its fleet and its static data leave."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from operator import attrgetter
from typing import Final

from gossamer.experiment import MIB, Profile
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.firmware.application.program import Program
from gossamer.fleet.firmware.application.static_data import internal_room_bytes, internal_variables, total_bytes
from gossamer.fleet.image.memory import board_sizes
from gossamer.fleet.twin.heap import HeapRoom, Shortage
from gossamer.util.obstacle import Obstacle

_LEAST_PSRAM_BYTES: Final = 2 * MIB
_USUAL_PSRAM_BYTES: Final = 8 * MIB  # No octal PSRAM is smaller.
_WITHOUT_MALLOC: Final = ("SPIRAM_USE_CAPS_ALLOC", "SPIRAM_USE_MEMMAP")


def heap_room(fleet: Fleet, image: bytes, program: Program, settings: Mapping[str, str]) -> HeapRoom:
    """Return what the fleet's smallest board leaves for a program's allocations. Raises BuildError."""
    internal_bytes = internal_room_bytes(fleet, image, settings) - total_bytes(internal_variables(program, settings))
    external_bytes = 0
    if psram_bytes := _psram_bytes(fleet, program, settings):
        external_bytes = Profile(psram_bytes=psram_bytes).free_psram_bytes - board_sizes(image)[0]
    mallocs_external = all(settings.get(option) != "y" for option in _WITHOUT_MALLOC)
    return HeapRoom(max(internal_bytes, 0), max(external_bytes, 0), mallocs_external)


def _psram_bytes(fleet: Fleet, program: Program, settings: Mapping[str, str]) -> int:
    """Return the PSRAM that a program can use on each of the fleet's boards."""
    grouped = [group.profile.psram_bytes for group in fleet.rules.boards.groups]
    if any(grouped):  # The options of such a module enable it.
        return min(grouped)
    stated = [kind.profile.psram_bytes for kind in fleet.own.board if kind.is_psram_known]
    if program.is_sketch:  # It is enabled in Arduino's menu, so only a request shows that an unnamed board has one.
        return min(stated, default=_USUAL_PSRAM_BYTES if any(one.is_external for one in program.allocations) else 0)
    if settings.get("SPIRAM") != "y":
        return 0
    return min(stated, default=_USUAL_PSRAM_BYTES if settings.get("SPIRAM_MODE_OCT") == "y" else _LEAST_PSRAM_BYTES)


def sketch_obstacles(program: Program, room: HeapRoom) -> Iterator[Obstacle]:
    """Yield a finding if the allocations of constant size do not fit."""
    needed_bytes = total_bytes(program.allocations)
    if needed_bytes > (room_bytes := room.internal_bytes + room.external_bytes):
        largest = max(program.allocations, key=attrgetter("size_bytes"))
        what = (
            f"{largest.place}: the sketch allocates {needed_bytes:,} bytes, but {_left(room_bytes)}; {largest.name} "
            f"takes {largest.size_bytes:,}, so make it smaller, or name a board with enough PSRAM in fleet.board"
        )
        yield Obstacle("ram", what, needed_bytes, room_bytes)


def shortage_obstacles(shortages: Mapping[int, Sequence[Shortage]], room: HeapRoom) -> list[Obstacle]:
    """Return a finding for the first board whose application has asked for more than it would get."""
    for board, told in shortages.items():
        if told:
            first = told[0]
            held = f" beside the {first.held_bytes:,} that it holds" if first.held_bytes else ""
            asked = f"{first.asked_bytes:,} bytes of {'PSRAM' if first.is_external else 'RAM'}{held}"
            if room.external_bytes:
                fix = "allocate less" if first.is_external else "allocate less, or ask for MALLOC_CAP_SPIRAM"
            else:
                fix = "allocate less, or set CONFIG_SPIRAM=y in sdkconfig.defaults for boards that have PSRAM"
            what = (
                f"on board {board}, {first.task} allocates {asked}, but {_left(first.room_bytes)}, "
                f"so it would get NULL; {fix}"
            )
            return [Obstacle("ram", what, first.asked_bytes + first.held_bytes, first.room_bytes)]
    return []


def _left(room_bytes: int) -> str:
    return f"a board leaves its application about {room_bytes:,}" if room_bytes else "a board has none for it"
