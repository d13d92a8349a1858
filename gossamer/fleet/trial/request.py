"""The options and the result of a trial."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Final

from gossamer.experiment.origins import Origins
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.scoring.lesson_summary import LessonSummary
from gossamer.fleet.scoring.score import Score
from gossamer.fleet.trial.asking import Asked
from gossamer.fleet.twin.energy import Draw
from gossamer.fleet.twin.radio.espnow import RadioReport
from gossamer.fleet.twin.radio.load import Strain
from gossamer.runs.judging.thresholds import Thresholds
from gossamer.util.obstacle import Obstacle

if TYPE_CHECKING:  # Only the runs that use emulators import them.
    from gossamer.fleet.hardware.emulated.board import Margins
    from gossamer.fleet.trial.on_emulator import Costs

SURE: Final = 0.8  # This is the default of `--sure`.


@dataclass(frozen=True)
class TryRequest:
    """The options of `gossamer fleet try`."""

    file: Path
    overrides: Sequence[str]
    app: Path | None
    traces: Path | None
    speed: float | None
    seconds: int | None
    out: Path | None
    sure: float
    emulate: bool = False
    teacher: Path | None = None
    idle_boards: int | None = None  # So many boards sense nothing, in the place of one board per trace.
    chip: bool = False  # The boards are whole emulated chips, which run the project as ESP-IDF builds it.
    weighs_lessons: bool = False  # If a fleet with starting weights is taught, a further run scores those weights.
    accepted: tuple[str, ...] | None = None  # With `--check-boards`, any other finding ends the trial before it begins.
    thresholds: Thresholds | None = None  # Those that do not suit the fleet are refused before the trial.


@dataclass(frozen=True)
class Tried:
    """For each board, the name of its trace, its score in the second half of the time, and its costs if emulated."""

    fleet: Fleet
    traces: list[str]
    scores: list[Score]
    costs: list[Costs]
    radio: RadioReport | None = None
    asked: Sequence[Asked] = ()
    draws: Sequence[Draw] = ()
    folder: Path | None = None
    margins: Sequence[Margins] = ()
    sent_bytes: Sequence[int] = ()
    strain: Strain | None = None
    lessons: LessonSummary | None = None
    obstacles: Sequence[Obstacle] = ()
    origins: Origins | None = None  # With `fleet.trial.measured`.
    checked: Sequence[str] = ()  # What the search for `obstacles` has covered of the application.
