"""Warn about settings with which AdaLoss leaves the learning rate as it is (SPEC.md 8)."""

from __future__ import annotations

import math
from collections.abc import Iterator

from gossamer.experiment._checks import exact
from gossamer.experiment._sections import RulesSchedule, ScheduleSection

_RECOMMENDED = 'set reference = "best" and patience = [0.05, 0.05, 0.05, 0.05]'


def adaloss_warnings(schedule: ScheduleSection | RulesSchedule, rate: float, rounds: int) -> Iterator[str]:
    """Yield at most one reason why AdaLoss cannot lower the first `rate` in a run, or is unlikely to."""
    if not isinstance(schedule, ScheduleSection) or "adaloss" not in schedule.policy:
        return
    never = "AdaLoss cannot lower the learning rate"
    if not schedule.patience:
        yield f"schedule.patience: is empty, so {never}; give one fraction of the rounds for each reduction"
        return
    stalled = math.ceil(exact(schedule.patience[0]) * rounds) + 1
    # The first round only sets the reference, and a lower rate needs one more round to have an effect.
    if stalled + 2 > rounds:
        yield (
            f"schedule.patience: the loss must stall for {stalled} rounds after the first, so {never} before round "
            f"{rounds} ends the run; shorten the patience, or raise experiment.rounds"
        )
    elif schedule.loss_factor == 1:
        yield f"schedule.loss_factor: is 1, so {never}; raise it"
    elif schedule.floor >= rate:
        yield f"schedule.floor: equals train.lr, so {never}; lower the floor"
    elif schedule.reference == "mean":
        yield (
            f"schedule.reference: with 'mean', AdaLoss waits for {stalled} rounds in a row whose loss is above the "
            f"mean of all earlier losses, which a converging run rarely has; {_RECOMMENDED}"
        )
