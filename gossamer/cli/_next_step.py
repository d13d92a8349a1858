"""Choose and print the command that a user will probably want next."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final

from gossamer._system import quoted
from gossamer.errors import GossamerError

if TYPE_CHECKING:
    from gossamer.record import Run
    from gossamer.runs.running import RunRequest

_NEXT_PLACE: Final = {"sim": "host", "host": "emu"}


def print_next(commands: Sequence[str]) -> None:
    """Print the last lines of a command."""
    print("next:", *(f"  {command}" for command in commands), sep="\n")


def after_run(request: RunRequest, run: Run) -> str:
    """Return the command that runs the experiment closer to the hardware if it can, or else one that uses the run."""
    from gossamer.runs.places import check_place

    if where := _NEXT_PLACE.get(request.on):
        try:
            check_place(where, run.experiment)
        except GossamerError:
            pass
        else:
            return quoted("gossamer", "run", request.experiment, "--on", where, *_set_options(request.overrides))
    if run.weights() is None:
        return quoted("gossamer", "logs", run.folder)
    return quoted("gossamer", "codegen", run.folder, "--target", "esp32s3")


def after_trial(fleet_file: Path, overrides: Sequence[str]) -> str:
    """Return the command that puts a fleet onto boards: its ESP-IDF project if it has one, or else a library."""
    if fleet_file.with_name("CMakeLists.txt").exists():
        return quoted("gossamer", "fleet", "flash", fleet_file, *_set_options(overrides))
    return quoted("gossamer", "fleet", "build", fleet_file, "--package", "arduino", *_set_options(overrides))


def _set_options(overrides: Sequence[str]) -> list[str]:
    return [word for text in overrides for word in ("--set", text)]
