"""Judge a run, a study or a fleet."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Protocol

from gossamer.api.runs import as_run
from gossamer.api.spelling import python_spelling
from gossamer.api.study import StudyResult
from gossamer.errors import GossamerError
from gossamer.fleet.trial.study_report import FleetEnding
from gossamer.fleet.trial.study_verdict import judge_fleet_study
from gossamer.record import Run
from gossamer.runs.judging.newer import naming_newer_run
from gossamer.runs.judging.runs import judge_run
from gossamer.runs.judging.studies import judge_study
from gossamer.runs.judging.thresholds import Thresholds, of_boards
from gossamer.runs.judging.verdict import Verdict

if TYPE_CHECKING:
    from gossamer.fleet.config.fleet import Fleet
    from gossamer.fleet.scoring.score import Score


class ScoredFleet(Protocol):
    """A fleet that was run with traces."""

    @property
    def fleet(self) -> Fleet:
        """The configuration with which the boards ran."""

    @property
    def scores(self) -> Sequence[Score]:
        """What each board did and answered."""


@python_spelling
def judge(
    result: Run | StudyResult | ScoredFleet | str | Path,
    *,
    min_accuracy: float | None = None,
    target: float | None = None,
    max_bytes: int | None = None,
    max_seconds: float | None = None,
    max_joules: float | None = None,
    equal_to: Run | str | Path | None = None,
    max_lost: int | None = None,
    max_restarts: int | None = None,
    min_found: float | None = None,
    max_false_alarms: float | None = None,
    cases: Sequence[str] = (),
    check_boards: bool = False,
    accept: Sequence[str] = (),
) -> Verdict:
    """Check a run, a run folder, a study or a fleet against thresholds, as the flags of the same names do.

    A run must also have finished without losing a node. `accept` names findings that `check_boards` lets pass.
    `cases` selects the cases of a study that are checked. The verdict is true if every check passed, so a test can say
    `assert gs.judge(run, min_accuracy=0.9)`.

    Raises: GossamerError if a threshold does not apply to this kind of result.
    """
    thresholds = Thresholds(
        min_accuracy=min_accuracy,
        target=target,
        max_bytes=max_bytes,
        max_seconds=max_seconds,
        max_joules=max_joules,
        equal_to=None if equal_to is None else as_run(equal_to),
        max_lost=max_lost,
        max_restarts=max_restarts,
        min_found=min_found,
        max_false_alarms=max_false_alarms,
        **of_boards(check_boards, accept),
    )
    if isinstance(result, StudyResult):
        names = [cases] if isinstance(cases, str) else cases
        if isinstance(result.ending, FleetEnding):
            return judge_fleet_study(result.ending, thresholds, names)
        return judge_study(result.ending, thresholds, names)
    if cases:
        raise GossamerError("only a study has cases", "cases", "leave the argument out")
    if isinstance(result, Run):
        return judge_run(result, thresholds)
    if isinstance(result, str | Path):
        return naming_newer_run(judge_run(as_run(result), thresholds), Path(result))
    if not hasattr(result, "scores"):
        raise GossamerError("has no scores", repr(result), "give the result of gs.run, gs.study or gs.try_fleet")
    from gossamer.fleet.trial.judging import judge_fleet

    obstacles, checked = getattr(result, "obstacles", None), getattr(result, "checked", ())
    return judge_fleet(result.fleet, result.scores, thresholds, obstacles=obstacles, checked=checked)
