"""Define the table [burst], with which an experiment's nodes run as the members of a fleet's burst do."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Annotated, Final

from pydantic import Field

from gossamer.experiment._explain import Finding
from gossamer.experiment._sections import ExperimentSection
from gossamer.experiment.section import Count16, NonNegative, Positive, Section

_ROUNDS_MAX: Final = 65_535


class BurstSection(Section):
    """Rounds as in a fleet's burst, in lockstep. An experiment whose `data.file` is a fleet gets these options from it.
    With any of them, Gist also weights each node by its share of the samples.
    """

    sharing_rounds: Annotated[int, Field(ge=0, le=_ROUNDS_MAX)] | None = None
    """Number of last rounds in which nodes only share and merge. Schedules and rules run over the rounds before."""
    speakers: Count16 | None = None
    """Number of nodes that train in a round, and broadcast each message to all their neighbours. The others only merge.
    By default, all nodes train, and send to the peers that the policy chooses."""
    peers: Count16 | None = None
    """With `speakers`: the greatest number of peers that the policy sees, which sets the weights of D-PSGD."""
    gain: Positive | None = None
    """Clip each gradient to a length of 2, and multiply it by this factor."""
    decay: NonNegative | None = None
    """With `gain`: a weight decay that is added after the clipping, and multiplied by the gain too."""

    @property
    def on(self) -> bool:
        """Whether any option is set."""
        return any(value is not None for _, value in self)


def check_burst(burst: BurstSection, head: ExperimentSection) -> Iterator[Finding]:
    """Yield the options that do not fit each other or the length of the run."""
    if not burst.on:
        return
    if head.pace != "lockstep":
        yield ("burst",), "needs lockstep", 'remove it, or set experiment.pace = "lockstep"'
    if head.rounds > _ROUNDS_MAX:
        yield ("experiment", "rounds"), "is too many for a burst", f"allowed up to {_ROUNDS_MAX}"
    if (burst.sharing_rounds or 0) >= head.rounds:
        what = f"leaves none of the {head.rounds} rounds for training"
        yield ("burst", "sharing_rounds"), what, "lower it, or raise experiment.rounds"
    for option, needed in ("peers", "speakers"), ("decay", "gain"):
        if getattr(burst, option) is not None and getattr(burst, needed) is None:
            yield ("burst", option), f"has no effect without burst.{needed}", "set that too, or remove it"
