"""Find what boards could not keep up in the modelled rounds of a run."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping

import numpy as np
from numpy.typing import NDArray

from gossamer._util.obstacle import Obstacle
from gossamer._util.quantities import duration
from gossamer._util.text import counted
from gossamer.experiment import Experiment, drains
from gossamer.timing._clock import Rounds

F64 = NDArray[np.float64]
Mask = NDArray[np.bool_]


def stated_period_s(experiment: Experiment) -> float | None:
    """Return the period that nodes must keep. A fleet's boards choose that of a burst themselves, and may be late."""
    is_planned = experiment.data.kind == "fleet" and experiment.burst.on
    return None if is_planned else experiment.time.round_every_s


def period_obstacles(experiment: Experiment, rounds: Rounds, present: Mask, slowed: Mask) -> Iterator[Obstacle]:
    """Yield a finding if nodes cannot keep their period. Both masks are [R, N].

    A round may be late because of a scheduled fault, or now and then for a checkpoint. Free-running nodes that are
    told to sleep, leave or wait are judged by their median round, since the record does not set that time apart.
    """
    if (period_s := stated_period_s(experiment)) is None:
        return
    flash_s, computing_s = rounds.flash_s, rounds.computing_s
    is_free = experiment.experiment.pace == "free"
    if not is_free:  # Every node waits for the slowest.
        flash_s, computing_s, slowed = (
            np.broadcast_to((present * own).max(axis=1, keepdims=True), present.shape)
            for own in (flash_s, computing_s, slowed)
        )
    judged = present & ~slowed
    if not judged.any():
        return
    work_s = np.where(judged, rounds.busy_s - flash_s, 0)
    may_idle = is_free and bool(experiment.virtual_only or experiment.time.wait_messages)
    if may_idle:
        usual_s = [np.median(own_s[own]) if own.any() else 0 for own_s, own in zip(work_s.T, judged.T, strict=True)]
        work_s = np.minimum(work_s, np.maximum(usual_s, computing_s))
    if work_s.max() > period_s:
        worst = np.unravel_index(work_s.argmax(), work_s.shape)
        late = f"{np.count_nonzero(work_s.max(axis=1) > period_s)} of {counted(len(work_s), 'round')}"
        yield _late(experiment, period_s, late, float(work_s[worst]), float(computing_s[worst]), not may_idle)
        return
    mean_s = float(((work_s + judged * flash_s).sum(axis=0) / np.maximum(judged.sum(axis=0), 1)).max())
    if mean_s > period_s:
        what = (
            f"time.round_every_s is {period_s:g}, but a round takes {duration(mean_s)} on average (modelled), because "
            f"a checkpoint takes {duration(flash_s.max())}; raise time.checkpoint_every, or the period"
        )
        yield Obstacle("period", what, mean_s, period_s, is_final=False)


def _late(
    experiment: Experiment, period_s: float, late: str, longest_s: float, computing_s: float, is_final: bool
) -> Obstacle:
    if 2 * computing_s > longest_s:
        cause = f"computing takes {duration(computing_s)} of that"
        fix = "lower train.local_steps or train.batch, or choose a smaller model"
        if experiment.policy.program or experiment.schedule.program:
            fix = f"make the rules cheaper, {fix}"
    else:
        cause = f"sending and waiting take {duration(longest_s - computing_s)} of that"
        fix = "send less (policy.bits, fewer neighbours, a sparser policy), or choose a faster radio or link"
        if experiment.time.wait_messages:
            fix = f"lower time.wait_s, {fix}"
    digit_s = 10.0 ** (math.floor(math.log10(longest_s)) - 1)
    enough_s = math.ceil(longest_s / digit_s) * digit_s
    what = f"time.round_every_s is {period_s:g}, but {late} take longer, up to {duration(longest_s)} (modelled)"
    return Obstacle("period", f"{what}; {cause}; raise it to {enough_s:g}, or {fix}", longest_s, period_s, is_final)


def transmitter_obstacles(experiment: Experiment, airtime_s: F64) -> Iterator[Obstacle]:
    """Yield a finding if separate links keep the period only by transmitting at once. `airtime_s` is [R, N]."""
    period_s, mean_s = stated_period_s(experiment), airtime_s.mean(axis=0)
    if period_s is not None and not experiment.radio.on and mean_s.max() > period_s:
        what = (
            f"node {mean_s.argmax()} transmits for {duration(mean_s.max())} per round (modelled), but "
            f"time.round_every_s is {period_s:g}, and a board has one radio; raise it, and set radio.kind"
        )
        yield Obstacle("radio", what, float(mean_s.max()), period_s, is_final=False)


def battery_obstacles(experiment: Experiment, empty_after: Mapping[int, int]) -> Iterator[Obstacle]:
    """Yield a finding if the result needs rounds without power. In lockstep, single nodes may run out and leave."""
    head = experiment.experiment
    early = [rounds for rounds in empty_after.values() if rounds < head.rounds]
    if not early or (drains(experiment) and len(early) < head.nodes):
        return
    lasted = max(early) if drains(experiment) else min(early)
    which = "all batteries are empty" if drains(experiment) else "a node goes on although its battery is empty"
    what = f"the experiment has {counted(head.rounds, 'round')}, but {which} after {lasted} (modelled)"
    yield Obstacle("battery", f"{what}; raise energy.battery_mah, or lower experiment.rounds", head.rounds, lasted)
