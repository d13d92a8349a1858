"""Find the options that would act only after a run has ended. A fleet has no end, so they are not checked there."""

from __future__ import annotations

from collections.abc import Iterator

from gossamer.experiment.idle.findings import Idle, if_given, value_of
from gossamer.experiment.setup import Setup
from gossamer.util.text import counted

_LONGER = "raise experiment.rounds"


def after_the_end(e: Setup) -> Iterator[Idle]:
    """Yield what needs more rounds than the run has."""
    rounds = e.experiment.rounds
    for absence in e.churn.leave:
        if absence.from_ >= rounds:
            what = f"node {absence.node} would leave in round {absence.from_}, but the last round is {rounds - 1}"
            yield Idle("churn.leave", what, f"let it leave earlier, or {_LONGER}")
    if (every := value_of(e, "topology.every") or 0) >= rounds:
        what = f"is {every}, so a run of {counted(rounds, 'round')} uses only the first graph"
        yield Idle("topology.every", what, f"lower it, or {_LONGER}")
    if rounds > 1:
        return
    yield from if_given(e, "policy", "error_feedback", "in a single round, which has no next message", _LONGER)
    if e.schedule.policy == "cosine":
        yield Idle("schedule.policy", "has no effect in a single round, which uses train.lr", _LONGER)
