"""Set an emulated run beside the cost model and the simulation: its phases, and its score over virtual time."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final, NamedTuple

from gossamer.experiment import Experiment
from gossamer.spec.constants import PHASES

_TOLERATED: Final = 1.5  # The factor by which times may differ from the model without a warning.
_NOTICED_SHARE: Final = 0.1  # The part of a predicted round that a phase's excess must reach too.


class Phase(NamedTuple):
    """The mean seconds that a node spends in one phase of a round."""

    name: str
    predicted_s: float
    counted_s: float


def phases_of(facts: Mapping[str, Any]) -> list[Phase]:
    """List the phases in which the nodes of a run worked; none unless they were emulated in virtual time."""
    predicted, counted = facts.get("predicted_s"), facts.get("counted_s")
    if not isinstance(predicted, dict) or not isinstance(counted, dict):
        return []
    names = [name for name in PHASES if name not in facts.get("uncounted", ())]
    phases = [Phase(name, predicted.get(name, 0.0), counted.get(name, 0.0)) for name in names]
    return [phase for phase in phases if phase.predicted_s or phase.counted_s]


def clock_warnings(experiment: Experiment, facts: Mapping[str, Any]) -> Iterator[str]:
    """Yield where emulated nodes took much longer than the model says, if that matters for the result."""
    phases = phases_of(facts)
    noticed_s = _NOTICED_SHARE * sum(phase.predicted_s for phase in phases)
    for name, predicted_s, counted_s in phases:
        if counted_s > max(_TOLERATED * predicted_s, predicted_s + noticed_s):
            yield (
                f"the phase {name} took {1000 * counted_s:.3g} ms per round by its counted instructions, and the cost "
                f'model predicts {1000 * predicted_s:.3g} ms; trust a run with emu.clock = "counted" over a simulation'
            )
    slowdown = facts.get("slowdown", 1.0)
    if not 1 / _TOLERATED <= slowdown <= _TOLERATED and (experiment.timed_link_options or experiment.radio.on):
        yield (
            f"the emulated nodes computed {slowdown:g} times as long as the modelled chip while the links kept real "
            f"time, so delays and bandwidth had too {'little' if slowdown > 1 else 'much'} effect, and the result "
            'depends on the load of this machine; set emu.clock = "counted", with emu.machine = "kc705"'
        )
