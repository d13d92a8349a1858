"""Choose and print the command that a user will probably want next."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final

from gossamer.system import IS_LINUX, IS_WINDOWS, quoted

if TYPE_CHECKING:
    from gossamer.record import Run
    from gossamer.runs.running import RunRequest

_NEXT_PLACE: Final = {"sim": "host", "host": "emu"}


def print_next(commands: Sequence[str]) -> None:
    """Print the last lines of a command."""
    print("next:", *(f"  {command}" for command in commands), sep="\n")


def after_run(request: RunRequest, run: Run) -> str:
    """Return the command that gives the same bits closer to the hardware, or else one that uses the run."""
    from gossamer.results.recorded import WEIGHTS

    if run.untranslated:
        return quoted("gossamer", "experiment", "check", request.experiment, *_set_options(request.overrides))
    where = _NEXT_PLACE.get(request.on)
    is_supported = IS_LINUX if where == "emu" else not IS_WINDOWS
    is_portable = run.experiment.experiment.pace == "lockstep" and not run.experiment.virtual_only
    if where and is_supported and is_portable and not run.experiment.faults.has_attack:
        return quoted("gossamer", "run", request.experiment, "--on", where, *_set_options(request.overrides))
    if not (run.folder / WEIGHTS).is_file():
        return quoted("gossamer", "logs", run.folder)
    return quoted("gossamer", "codegen", run.folder, "--target", "esp32s3")


def after_trial(fleet_file: Path, overrides: Sequence[str]) -> str:
    """Return the command that prepares real boards. A fleet without an application in C is for a sketch."""
    if fleet_file.with_name("CMakeLists.txt").exists():
        return quoted("gossamer", "fleet", "flash", fleet_file, *_set_options(overrides))
    package = () if fleet_file.with_name("main").exists() else ("--package", "arduino")
    return quoted("gossamer", "fleet", "build", fleet_file, *package, *_set_options(overrides))


def _set_options(overrides: Sequence[str]) -> list[str]:
    return [word for text in overrides for word in ("--set", text)]
