"""Run the checks of `--check-boards` that concern a fleet's application, or else the sketches of its project."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Self

from gossamer._util.obstacle import Obstacle
from gossamer.errors import RunError
from gossamer.fleet._config.fleet import Fleet
from gossamer.fleet._esp_idf.sdkconfig import project_settings
from gossamer.fleet._firmware.application.compiled import read_compiled
from gossamer.fleet._firmware.application.pins import pin_obstacles
from gossamer.fleet._firmware.application.program import Program
from gossamer.fleet._firmware.application.sketches import read_sketch, sketches_in
from gossamer.fleet._firmware.application.stacks import overflows
from gossamer.fleet._firmware.application.static_data import data_obstacles
from gossamer.fleet._twin.boards import app_flags, app_sources
from gossamer.fleet._weights.recorded_lessons import IDLE_APP
from gossamer.native import BuildError

_UNKNOWN: Final = (
    "the application's stacks, static data and pins were not checked; that needs gcc or clang, and an application "
    "that builds for this PC"
)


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
        return [*found, *pin_obstacles(self.fleet, [use for program in self.programs for use in program.pins])]

    def obstacles_beside(self, image: bytes) -> list[Obstacle]:
        """Return the findings about the memory that the fleet's image leaves."""
        with suppress(BuildError):  # Without a compiler, no board can be built either.
            return [
                found
                for program in self.programs or ()
                for found in data_obstacles(self.fleet, image, program, self.settings)
            ]
        return []
