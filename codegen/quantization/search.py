"""Find the fastest types for the operators of a model with which it keeps its signal-to-noise ratio and its task.

Rounding errors are nearly independent, so their powers at the outputs add up. The search divides the operators into
consecutive segments, and simulates the noise of each segment alone, with all other operators in float32. From those
figures it chooses a type for each segment without further simulation. It then splits the segment where most time or
noise is at stake, and chooses again, so that few simulations are spent on the parts of a model that are harmless.
It simulates the whole mix, and corrects its budget of noise by what the sum missed. Last, it takes what further
accuracy costs almost nothing.

The search is a heuristic that uses estimated cycles of the ESP32-S3, so a faster mix may exist. Operators that read a
pinned, finer layer get at least int16. With `--split` and `--stream`, the limits are only checked after the search.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Final

import numpy as np

from gossamer.codegen.ir import Array, DType, Graph
from gossamer.codegen.quantization import cycles as cycle_counts
from gossamer.codegen.quantization.cycles import TYPES
from gossamer.codegen.quantization.fidelity import Fidelity
from gossamer.codegen.quantization.quantizer import type_of

Levels = Array  # for each operator or segment, an index into TYPES
REAL: Final = TYPES.index(DType.FLOAT32)

_SEGMENTS_MOST: Final = 24
_STAKE_LEAST: Final = 0.01  # of the model's time; a segment with less to gain is not split
_QUIET: Final = 0.05  # of the budget; the parts of a segment with less noise share it, and are not simulated
_CORRECTIONS: Final = 4
_SLACK: Final = 1.04  # times the cycles of the fastest mix may be spent on one of these gains
_GAINS_DB: Final = (12, 6, 3, 1.5)
_CLOSE_DB: Final = 1.0  # no time is spent on a smaller gain
_CLOSE: Final[float] = 10 ** (_CLOSE_DB / 10)


@dataclass(frozen=True, eq=False)
class Found:
    """Hold a mix, with its simulated fidelity and its estimated cycles."""

    levels: Levels
    fidelity: Fidelity
    cycles: float


@dataclass(frozen=True, eq=False)
class _Segment:
    operators: range
    noises: Array  # at each level


class Search:
    """Search the mixes of a folded float32 graph; `simulate` measures one of them. Measurements are kept."""

    def __init__(self, graph: Graph, simulate: Callable[[Levels], Fidelity]) -> None:
        self._operators, self._simulate = graph.operators, simulate
        self._seen: dict[bytes, Fidelity] = {}
        self._all = np.arange(len(graph.operators))
        # What each operator really computes in, if it is asked for a level, and what that takes.
        self._actual = np.array([[TYPES.index(type_of(one, dtype)) for one in graph.operators] for dtype in TYPES])
        self._cycles = np.array([[cycle_counts.cycles(one, dtype) for one in graph.operators] for dtype in TYPES])
        makers = {tensor: number for number, one in enumerate(graph.operators) for tensor in one.outputs}
        edges = [
            (makers[tensor], number, tensor.size)
            for number, one in enumerate(graph.operators)
            for tensor in dict.fromkeys(one.inputs)
            if tensor in makers and tensor.dtype is DType.FLOAT32
        ]
        self._makers, self._readers, self._sizes = np.array(edges, np.int64).reshape(-1, 3).T
        self._allowed = self._actual

    def best(self, goal_db: float, least: Levels, most: Levels) -> Found:
        """Return the fastest mix that reaches the goal between these levels, or else one near the most accurate."""
        self._allowed = self._actual[np.clip(np.arange(len(TYPES))[:, None], least, most), self._all]
        plain = self.measure(self._allowed[0])
        if plain.fidelity.score_db >= goal_db:
            return plain
        finest = self.measure(self._allowed[REAL])
        goal_db = min(goal_db, finest.fidelity.score_db - _CLOSE_DB)
        budget, tried = 10 ** (-goal_db / 10), [plain, finest]
        segments = self._refined([self._segment(range(len(self._all)), None, budget)], budget)
        for _ in range(_CORRECTIONS):
            chosen = self._chosen(segments, budget)
            tried.append(self.measure(self._spread(segments, chosen)))
            margin = 10 ** ((tried[-1].fidelity.score_db - goal_db) / 10)
            if 1 <= margin < _CLOSE:
                break
            expected = float(_noise(segments, chosen))
            budget = max(budget, expected * margin) if margin >= 1 else min(budget, expected) * margin / _CLOSE**0.5
        tried += [self.measure(self._allowed[1])] if all(one.fidelity.score_db < goal_db for one in tried[2:]) else []
        fastest = min((one for one in tried if one.fidelity.score_db >= goal_db), key=lambda one: one.cycles)
        return self._bettered(fastest, segments)

    def _bettered(self, found: Found, segments: Sequence[_Segment]) -> Found:
        """Return a more accurate mix instead, if one takes hardly more time."""
        for gain_db in _GAINS_DB:
            levels = self._spread(segments, self._chosen(segments, found.fidelity.noise / 10 ** (gain_db / 10)))
            is_cheap = self._time(levels) <= found.cycles * _SLACK
            if is_cheap and self.measure(levels).fidelity.noise < found.fidelity.noise:
                return self.measure(levels)
        return found

    def measure(self, levels: Levels) -> Found:
        """Simulate a mix, and estimate its time."""
        key = levels.tobytes()
        if key not in self._seen:
            self._seen[key] = self._simulate(levels)
        return Found(levels, self._seen[key], float(self._time(levels)))

    def _time(self, levels: Levels) -> Array:
        """Return the cycles of mixes [..., operators], with their conversions."""
        conversions = np.array(cycle_counts.CONVERSIONS)[levels[..., self._makers], levels[..., self._readers]]
        return np.asarray(self._cycles[levels, self._all].sum(-1) + (conversions * self._sizes).sum(-1))

    def _spread(self, segments: Sequence[_Segment], levels: Levels) -> Levels:
        """Turn the levels [..., segments] into those of the operators."""
        return np.asarray(self._allowed[np.repeat(levels, [len(one.operators) for one in segments], -1), self._all])

    def _segment(self, operators: range, whole: _Segment | None, budget: float) -> _Segment:
        """Measure a part of a segment."""
        reals, noises = np.full(len(self._all), REAL), []
        for level, allowed in enumerate(self._allowed):
            if whole is not None and whole.noises[level] < _QUIET * budget:
                noises.append(whole.noises[level] * len(operators) / len(whole.operators))
            else:
                alone = np.where(np.isin(self._all, operators), allowed, reals)
                noises.append(max(0, self.measure(alone).fidelity.noise - self.measure(reals).fidelity.noise))
        return _Segment(operators, np.minimum.accumulate(noises))

    def _refined(self, segments: list[_Segment], budget: float) -> list[_Segment]:
        """Split segments while that can save time."""
        while len(segments) < _SEGMENTS_MOST:
            chosen = self._chosen(segments, budget)
            levels = self._spread(segments, chosen)
            extra = self._cycles[levels, self._all] - self._cycles[self._allowed[0], self._all]
            total = self._time(levels)
            paid = total - self._time(self._allowed[0])
            # A part of a fine segment may do with less. A part of a noisy one may be cheap to mend, in place of others.
            stakes = [
                max(extra[one.operators].sum(), paid * min(1, one.noises[level] / budget)) * bool(self._cut(one))
                for one, level in zip(segments, chosen, strict=True)
            ]
            number = int(np.argmax(stakes))
            if stakes[number] < _STAKE_LEAST * total:
                break
            whole = segments[number]
            ends = whole.operators.start, self._cut(whole), whole.operators.stop
            segments[number : number + 1] = [self._segment(range(*pair), whole, budget) for pair in pairwise(ends)]
        return segments

    def _cut(self, segment: _Segment) -> int:
        """Return the place near the middle of a segment that the fewest elements cross, or 0 if there is none."""
        # A window pads for itself only if the PAD before it has its type.
        places = [place for place in segment.operators[1:] if not self._operators[place - 1].kind.startswith("PAD")]
        third = len(places) // 3
        crossing = {
            place: self._sizes[(self._makers < place) & (place <= self._readers)].sum()
            for place in places[third : len(places) - third]
        }
        return min(crossing, key=crossing.__getitem__, default=0)

    def _chosen(self, segments: Sequence[_Segment], budget: float) -> Levels:
        """Raise the runs of segments that remove most noise for their time, then take every change that saves time."""
        levels = np.zeros(len(segments), np.int64)
        while (noise := _noise(segments, levels)) > budget:
            others = np.maximum(list(_changes(levels)), levels)
            gains = np.minimum(noise - _noise(segments, others), noise - budget)
            if gains.max() <= 0:
                break
            costs = self._time(self._spread(segments, others)) - self._time(self._spread(segments, levels))
            levels = others[np.argmax(gains / np.maximum(costs, 1))]
        while True:
            others = np.array([levels, *_changes(levels)])
            others = others[_noise(segments, others) <= max(budget, noise)]
            best = int(np.argmin(self._time(self._spread(segments, others))))
            if best == 0:
                return levels
            levels = others[best]


def _changes(levels: Levels) -> Iterator[Levels]:
    """Yield the levels with each run of consecutive segments set to each level."""
    for start, stop in zip(*np.triu_indices(len(levels) + 1, 1), strict=True):
        for level in range(len(TYPES)):
            changed = levels.copy()
            changed[start:stop] = level
            yield changed


def _noise(segments: Sequence[_Segment], levels: Levels) -> Array:
    """Add up the noise for levels [..., segments]."""
    return np.asarray(np.array([one.noises for one in segments])[np.arange(len(segments)), levels].sum(-1))
