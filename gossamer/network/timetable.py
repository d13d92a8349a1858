"""Say when nodes in virtual time are awake: they may sleep, leave and return. Counts whole nanoseconds."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Callable, Iterable
from typing import Final

import numpy as np

from gossamer.experiment import Experiment, TimedAbsence
from gossamer.spec import fmath
from gossamer.util.streams import EnvironmentStream, fractions

_NEVER: Final = 1 << 80
_DRAWN: Final = 32  # times up and down at once

_State = tuple[bool, int]  # whether awake, and until when that holds
_Source = Callable[[int, int], _State]  # of a node at a time


class Timetable:
    """Tell when nodes are awake (`gossamer.network.presence.Presence`): when every one of the causes lets them be."""

    def __init__(self, experiment: Experiment) -> None:
        head, churn, duty = experiment.experiment, experiment.churn, experiment.duty
        self._churn: list[_Source] = []
        self._duty: _Duty | None = None
        if duty.awake_s is not None and duty.period_s is not None:
            awake_ns, period_ns = _ns(duty.awake_s), _ns(duty.period_s)
            self._duty = _Duty(head.seed, head.nodes, awake_ns, period_ns, duty.phase == "drawn")
        if churn.absent:
            self._churn.append(_Listed(head.nodes, churn.absent).state)
        if churn.up_s is not None and churn.down_s is not None:
            self._churn.append(_UpAndDown(head.seed, head.nodes, churn.up_s, churn.down_s).state)
        self._sources = self._churn if self._duty is None else [self._duty.state, *self._churn]

    def awake(self, node: int, now_s: float) -> bool:
        """Whether a node computes, hears and can send."""
        return not self._sources or self.state(node, _ns(now_s))[0]

    def wakes_s(self, node: int, now_s: float) -> float:
        """Return when it does, from a time on; infinity: never again."""
        wakes_ns = self._wakes(node, _ns(now_s))
        return float("inf") if wakes_ns >= _NEVER else wakes_ns / 1e9

    def works_until(self, node: int, now_s: float, work_s: float) -> tuple[float, bool]:
        """Return when a node has worked so long, asleep not counted, and True; when it was awake last, and False."""
        at_ns, left_ns = _ns(now_s), _ns(work_s)
        if not self._sources:
            return (at_ns + left_ns) / 1e9, True
        while True:
            gone_ns, at_ns = at_ns, self._wakes(node, at_ns)
            if at_ns >= _NEVER:
                return gone_ns / 1e9, False
            _, until_ns = self.state(node, at_ns)
            if until_ns - at_ns >= left_ns:
                return (at_ns + left_ns) / 1e9, True
            left_ns -= until_ns - at_ns
            at_ns = until_ns

    def awake_s(self, node: int, from_s: float, to_s: float) -> float:
        """Return for how long a node is awake between two times."""
        if not self._sources:
            return to_s - from_s
        at_ns, end_ns, awake_ns = _ns(from_s), _ns(to_s), 0
        while at_ns < end_ns:
            states = [(True, end_ns), *(source(node, at_ns) for source in self._churn)]
            until_ns = min(change_ns for _, change_ns in states)
            if all(is_there for is_there, _ in states):
                awake_ns += until_ns - at_ns if self._duty is None else self._duty.awake_ns(node, at_ns, until_ns)
            at_ns = until_ns
        return awake_ns / 1e9

    def state(self, node: int, at_ns: int) -> _State:
        """Return whether a node is awake, and a later time before which that does not change."""
        awake_ns, asleep_ns = _NEVER, 0
        for source in self._sources:
            awake, until_ns = source(node, at_ns)
            if awake:
                awake_ns = min(awake_ns, until_ns)
            else:
                asleep_ns = max(asleep_ns, until_ns)
        return (False, asleep_ns) if asleep_ns else (True, awake_ns)

    def _wakes(self, node: int, at_ns: int) -> int:
        awake, until_ns = self.state(node, at_ns)
        while not awake and until_ns < _NEVER:
            at_ns = until_ns
            awake, until_ns = self.state(node, at_ns)
        return at_ns if awake else _NEVER


class _Duty:
    """Let nodes be awake at the begin of every period; a node's first begins at a time of its own, or at 0."""

    def __init__(self, seed: int, nodes: int, awake_ns: int, period_ns: int, drawn: bool) -> None:
        self._awake_ns = awake_ns
        self._period_ns = period_ns
        phases = fractions(seed, EnvironmentStream.DUTY, np.arange(nodes), 0) if drawn else np.zeros(nodes)
        self._phases_ns = [int(phase * period_ns) for phase in phases.tolist()]

    def state(self, node: int, at_ns: int) -> _State:
        passed_ns = (at_ns - self._phases_ns[node]) % self._period_ns
        awake = passed_ns < self._awake_ns
        return awake, at_ns - passed_ns + (self._awake_ns if awake else self._period_ns)

    def awake_ns(self, node: int, from_ns: int, to_ns: int) -> int:
        first, first_ns = divmod(from_ns - self._phases_ns[node], self._period_ns)
        last, last_ns = divmod(to_ns - self._phases_ns[node], self._period_ns)
        return (last - first) * self._awake_ns + min(last_ns, self._awake_ns) - min(first_ns, self._awake_ns)


class _Changes:
    """Hold when a node leaves and returns, in turns, ascending."""

    def __init__(self, times_ns: Iterable[int] = ()) -> None:
        self.times_ns = list(times_ns)

    def state(self, at_ns: int) -> _State:
        passed = bisect_right(self.times_ns, at_ns)
        return passed % 2 == 0, self.times_ns[passed] if passed < len(self.times_ns) else _NEVER


class _Listed:
    """Let nodes leave and return as the experiment lists."""

    def __init__(self, nodes: int, absences: Iterable[TimedAbsence]) -> None:
        self._changes = [_Changes() for _ in range(nodes)]
        for absence in sorted(absences, key=lambda absence: absence.leaves_s):
            times_ns = self._changes[absence.node].times_ns
            times_ns.append(_ns(absence.leaves_s))
            times_ns.append(_NEVER if absence.returns_s is None else _ns(absence.returns_s))

    def state(self, node: int, at_ns: int) -> _State:
        return self._changes[node].state(at_ns)


class _UpAndDown:
    """Let nodes be up and down for times that are drawn, exponentially distributed."""

    def __init__(self, seed: int, nodes: int, up_s: float, down_s: float) -> None:
        self._seed = seed
        self._means_s = np.tile([up_s, down_s], _DRAWN // 2)
        self._changes = [_Changes() for _ in range(nodes)]

    def state(self, node: int, at_ns: int) -> _State:
        changes = self._changes[node]
        while not changes.times_ns or changes.times_ns[-1] <= at_ns:
            drawn = np.arange(_DRAWN) + len(changes.times_ns)
            rest = np.float32(1) - fractions(self._seed, EnvironmentStream.UP, node, drawn).astype(np.float32)
            spans_s = -self._means_s * fmath.log(rest)
            change_ns = changes.times_ns[-1] if changes.times_ns else 0
            for span_s in spans_s.tolist():
                change_ns += 1 + _ns(span_s)
                changes.times_ns.append(change_ns)
        return changes.state(at_ns)


def _ns(time_s: float) -> int:
    return round(time_s * 1e9)
