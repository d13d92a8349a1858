"""Run the checks of `--check-boards` that concern a fleet's application, or else the sketches of its project."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Self

from gossamer.errors import RunError
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.esp_idf.sdkconfig import project_settings
from gossamer.fleet.firmware.application.compiled import read_compiled
from gossamer.fleet.firmware.application.heap import heap_room, sketch_obstacles
from gossamer.fleet.firmware.application.pins import PinWatch, pin_obstacles
from gossamer.fleet.firmware.application.program import Program
from gossamer.fleet.firmware.application.sketches import read_sketch, sketches_in
from gossamer.fleet.firmware.application.stacks import overflows
from gossamer.fleet.firmware.application.static_data import data_obstacles
from gossamer.fleet.twin.boards import app_flags, app_sources
from gossamer.fleet.twin.heap import HeapRoom
from gossamer.fleet.weights.recorded_lessons import IDLE_APP
from gossamer.native import BuildError
from gossamer.util.obstacle import Obstacle

_UNKNOWN: Final = (
    "the application's stacks, static data and pins were not checked; that needs gcc or clang, and an application "
    "that builds for this PC"
)
_OF_PINS: Final = "pins (reserved by the chip or for the sensor's bus)"
_OF_SKETCH_PINS: Final = "constant pins (reserved by the chip or for the sensor's bus, or without an ADC)"


@dataclass(frozen=True)
class Application:
    """The programs that a fleet's boards may run, or None if they cannot be read, and their sdkconfig's options."""

    fleet: Fleet
    programs: Sequence[Program] | None
    settings: Mapping[str, str]

    @classmethod
    def read(cls, fleet: Fleet, app: Path) -> Self:
        """Read an application, or else the project's sketches. Raises OSError."""
        if app == IDLE_APP:
            own = fleet.own
            sizes = {"FEATURES": own.row_values, "CLASSES": len(own.classes)}
            sizes |= {"CHANNELS": own.front.channels, "RATE_HZ": own.front.rate_hz}
            macros = {f"GOSSAMER_{name}": size for name, size in sizes.items()}
            return cls(fleet, [read_sketch(files, macros) for files in sketches_in(fleet.path.parent)], {})
        try:
            program = read_compiled(app_sources(app), app_flags(app, next(iter(fleet.own.board), None)))
        except BuildError, RunError:  # The build reports that, unless it is for the chip alone.
            program = None
        settings = {name: value for name, (value, _) in project_settings(app).items()}
        return cls(fleet, None if program is None else [program], settings)

    def obstacles(self) -> list[Obstacle]:
        """Return the findings about stacks and pins."""
        if self.programs is None:
            return [Obstacle("stack", _UNKNOWN)]
        found = [overflow for program in self.programs for overflow in overflows(program, self.settings)]
        return found + [
            wrong for program in self.programs for wrong in pin_obstacles(self.fleet, program, program.pins)
        ]

    def obstacles_in_run(self, pins: PinWatch) -> list[Obstacle]:
        """Return the findings about the pins that running boards have used."""
        return list(pin_obstacles(self.fleet, self._compiled or Program([], []), pins.uses()))

    @property
    def _compiled(self) -> Program | None:
        return next((program for program in self.programs or () if not program.is_sketch), None)

    def heap_room(self, image: bytes) -> HeapRoom | None:
        """Return the room for the allocations of an application in C, or None without one. Raises BuildError."""
        return None if self._compiled is None else heap_room(self.fleet, image, self._compiled, self.settings)

    def subjects(self, *, counts_heap: bool) -> list[str]:
        """Name what the checks cover. With `counts_heap`, a run has counted the allocations."""
        if not self.programs:
            return []
        if self._compiled is None:
            return ["the sketch's static data", "allocations of constant size", "stacks", _OF_SKETCH_PINS]
        heap = ["allocations in this run"] if counts_heap else []
        return ["the application's static data", *heap, "stacks", _OF_PINS]

    def obstacles_beside(self, image: bytes) -> list[Obstacle]:
        """Return the findings about the memory that the fleet's image leaves."""
        with suppress(BuildError):  # Without a compiler, no board can be built either.
            return [found for program in self.programs or () for found in self._of_memory(image, program)]
        return []

    def _of_memory(self, image: bytes, program: Program) -> Iterator[Obstacle]:
        yield from data_obstacles(self.fleet, image, program, self.settings)
        if program.allocations:
            yield from sketch_obstacles(program, heap_room(self.fleet, image, program, self.settings))
