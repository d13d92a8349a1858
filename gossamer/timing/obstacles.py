"""Find what boards could not keep up in the modelled rounds of a run."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment import Experiment, drains
from gossamer.network import Timetable
from gossamer.timing.clock import Rounds
from gossamer.util.obstacle import Obstacle
from gossamer.util.quantities import duration
from gossamer.util.text import counted

F64 = NDArray[np.float64]
Mask = NDArray[np.bool_]

_TICK_S: Final = 1e-6  # The resolution of recorded times.


def stated_period_s(experiment: Experiment) -> float | None:
    """Return the period that nodes must keep. A fleet's boards choose that of a burst themselves, and may be late."""
    is_planned = experiment.data.kind == "fleet" and experiment.burst.on
    return None if is_planned else experiment.time.round_every_s


def period_obstacles(experiment: Experiment, rounds: Rounds, present: Mask, slowed: Mask) -> Iterator[Obstacle]:
    """Yield a finding if nodes cannot keep their period. Both masks are [R, N].

    A round may be late now and then for a checkpoint, and by as much as a scheduled fault or absence explains.
    """
    if (period_s := stated_period_s(experiment)) is None:
        return
    flash_s, computing_s = rounds.flash_s, rounds.computing_s
    is_free = experiment.experiment.pace == "free"
    if not is_free:  # Every node waits for the slowest.
        parts: tuple[np.ndarray, ...] = (flash_s, computing_s, slowed)
        greatest = ((present * own).max(axis=1, keepdims=True) for own in parts)
        flash_s, computing_s, slowed = (np.broadcast_to(own, present.shape) for own in greatest)
    work_s = np.where(present, rounds.busy_s - flash_s, 0)
    if is_free:
        work_s = np.maximum(work_s - _excused_s(experiment, rounds, work_s > period_s), present * computing_s)
    # Without its slowdown, a round would take at least this share of its time.
    share = np.where(slowed, 1 / max((slow.factor for slow in experiment.slowdowns()), default=1.0), 1.0)
    work_s, computing_s = share * work_s, share * computing_s
    if work_s.max() > period_s:
        worst = np.unravel_index(work_s.argmax(), work_s.shape)
        late = f"{np.count_nonzero(work_s.max(axis=1) > period_s)} of {counted(len(work_s), 'round')}"
        is_final = not experiment.time.wait_messages  # Only the whole run tells when the first node has finished.
        yield _late(experiment, period_s, late, float(work_s[worst]), float(computing_s[worst]), is_final)
        return
    mean_s = float(((work_s + present * flash_s).sum(axis=0) / np.maximum(present.sum(axis=0), 1)).max())
    if mean_s > period_s:
        what = (
            f"time.round_every_s is {period_s:g}, but a round takes {duration(mean_s)} on average (modelled), because "
            f"a checkpoint takes {duration(flash_s.max())}; raise time.checkpoint_every, or the period"
        )
        yield Obstacle("period", what, mean_s, period_s, is_final=False)


def _excused_s(experiment: Experiment, rounds: Rounds, late: Mask) -> F64:
    """Return the part of each late round that a free-running node was away, or may have waited for one that was."""
    timetable, excused_s = Timetable(experiment), np.zeros(late.shape)
    ended_s = (rounds.duration_s - rounds.pause_s).cumsum(axis=0)
    began_s = np.maximum(ended_s - rounds.busy_s, 0)

    def away_s(node: int, from_s: float, to_s: float) -> float:
        return to_s - from_s - timetable.awake_s(node, from_s, to_s)

    if experiment.virtual_only:
        for number, node in np.argwhere(late).tolist():
            excused_s[number, node] = away_s(node, began_s[number, node], ended_s[number, node])
    if (wait_s := experiment.time.wait_s) is None:
        return excused_s
    # A peer also sends nothing once it has finished, and too little or too late after a fault.
    first_fault = min((event.round for event in experiment.faults.event), default=len(late))
    quiet_from_s = min(ended_s[-1].min(), began_s[first_fault:].min(initial=math.inf))
    absentees = [node for node, end_s in enumerate(ended_s[-1].tolist()) if away_s(node, 0, end_s) > _TICK_S]
    for number, node in np.argwhere(late).tolist():
        span_s = ended_s[number - 1, node] if number else 0.0, ended_s[number, node]
        if span_s[1] > quiet_from_s or any(away_s(peer, *span_s) > _TICK_S for peer in absentees):
            excused_s[number, node] += wait_s
    return excused_s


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
