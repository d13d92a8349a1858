"""Judge what boards cannot do: `--check-boards` and `--accept` (docs/start/ci.md)."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from typing import Final

from gossamer.errors import GossamerError
from gossamer.experiment.module_time import UNPRICED
from gossamer.record import Run, RunReader
from gossamer.runs.judging.verdict import Check, Verdict
from gossamer.util.obstacle import OF_EXPERIMENTS, Obstacle

_FLAG: Final = "--check-boards"
_LOOK_EVERY_S: Final = 5.0  # A shorter run is judged whole.
_UNPRICED: Final = "the run has no modelled times, so its period, radio and batteries were not checked; use --on sim"
_SUBJECTS: Final = {
    "ram": "RAM",
    "flash": "flash",
    "clock": "the clock",
    "period": "the rounds' period",
    "radio": "the radio's speed",
    "battery": "batteries",
    "firmware": "settings that the firmware lacks",
    "draft": "models and classes that run only as Python",
}
_OF_EXPERIMENTS: Final = tuple(_SUBJECTS[name] for name in OF_EXPERIMENTS)


class UnfitError(GossamerError):
    """A command has ended early, because boards cannot do what it was to run. `verdict` is its result."""

    def __init__(self, verdict: Verdict) -> None:
        super().__init__("\n".join(verdict.failures))
        self.verdict = verdict


def board_checks(
    obstacles: Sequence[Obstacle], accepted: Sequence[str] | None, checked: Sequence[str] = _OF_EXPERIMENTS
) -> list[Check]:
    """Return a check for each finding, or else a passed one that lists what was `checked`."""
    checks = [_check(obstacle, obstacle.name in (accepted or ())) for obstacle in obstacles]
    subjects = ", ".join(checked)
    return checks or [Check(_FLAG, True, f"nothing was found that boards cannot do; checked: {subjects}")]


def _check(obstacle: Obstacle, is_accepted: bool) -> Check:
    name, figures = f"{_FLAG} {obstacle.name}", (obstacle.needed, obstacle.available)
    if obstacle.is_unchecked:
        return Check(name, True, obstacle.message, is_evidence=False)
    if is_accepted:
        return Check(name, True, f"{obstacle.name} (accepted): {obstacle.message}", *figures, is_evidence=False)
    return Check(name, False, f"{obstacle.name}: {obstacle.message}; --accept {obstacle.name} allows it", *figures)


def require_fit(subject: str, obstacles: Sequence[Obstacle], accepted: Sequence[str] | None) -> None:
    """Raise UnfitError if a finding is not accepted."""
    if not (verdict := Verdict(subject, tuple(board_checks(obstacles, accepted)))):
        raise UnfitError(verdict)


def obstacles_in_rounds(run: Run) -> list[Obstacle]:
    """Return the findings in a run's modelled times. Of an unfinished run, only those that cannot go away count."""
    if run.experiment.model.needs_torch:
        return [Obstacle("period", f"the rounds' period and the radio were not checked, because {UNPRICED}")]
    if run.cost is None:
        return [Obstacle("period", _UNPRICED)]
    return [obstacle for obstacle in run.cost.obstacles if obstacle.is_final or run.is_finished]


def watch_rounds(accepted: Sequence[str] | None) -> Callable[[RunReader], bool]:
    """Return a function that tells now and then whether a running experiment is certain to fail."""
    next_s: float | None = None

    def has_failed(reader: RunReader) -> bool:
        nonlocal next_s
        if next_s is None:
            next_s = time.monotonic() + _LOOK_EVERY_S
        if time.monotonic() < next_s:
            return False
        checks = board_checks(obstacles_in_rounds(reader.read()), accepted)
        next_s = time.monotonic() + _LOOK_EVERY_S
        return not all(check.passed for check in checks)

    return has_failed
