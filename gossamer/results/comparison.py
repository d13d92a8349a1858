"""Find where runs agree to the bit, where they first differ, and how far their figures differ."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.results.recorded import Recorded, different_keys, read_events
from gossamer.results.stopping import early_end

_TOLERANCE: Final = 0.01
PORT_TOLERANCE: Final = (
    2e-6  # What a port may differ from its draft in one round, as a share of a node's largest weight.
)
TORCH_TOLERANCE: Final = 1e-5  # The same for a run of the engine torch, whose every sum has another order.


@dataclass(frozen=True)
class Parting:
    """Name the first weights that differ."""

    round: int
    node: int
    tensor: str
    nodes: int  # how many nodes differ in this round

    def __str__(self) -> str:
        also = f" ({self.nodes} nodes differ)" if self.nodes > 1 else ""
        return f"round {self.round}, node {self.node}, {self.tensor}{also}"


@dataclass(frozen=True)
class Difference:
    """Name the first place where a figure other than the weights differs."""

    figure: str
    round: int
    node: int
    first: float
    second: float

    def __str__(self) -> str:
        return f"{self.figure}: round {self.round}, node {self.node}: {self.first:g} and {self.second:g}"


@dataclass(frozen=True)
class FreeDifference:
    """The difference of runs whose bits cannot be compared, because one is free-running.

    Differences are the second run's minus the first's, and NaN where nothing was measured.
    """

    accuracy: float  # or another task's score, after `Comparison.scored_rounds`, mean over nodes
    farthest: float  # of the mean over nodes, in any round
    farthest_round: int
    seconds: tuple[float, float]  # until the mean node had reported its last round, of each; 0 in lockstep
    tolerance: float = _TOLERANCE  # of an error, that share of the first run's

    @property
    def agrees(self) -> bool:
        """Whether the scores were measured, and differ by at most the tolerance."""
        return math.isfinite(self.accuracy) and abs(self.accuracy) <= self.tolerance


@dataclass(frozen=True)
class PortCheck:
    """How far a run is from a draft or a run of the engine torch, after rounds that it began with that one's weights.

    Differences are shares of the largest weight of that one's node.
    """

    difference: float = math.nan  # That of `Comparison.parting`, or else the largest.
    sensitive: int = 0  # The node-rounds beyond the tolerance in which rounding alone moves the port about as far.
    obstacle: str | None = None  # Why the check could not be made.
    tolerance: float = PORT_TOLERANCE


@dataclass(frozen=True)
class Comparison:
    """The comparison of two runs."""

    first: Recorded
    """The reference run."""
    second: Recorded
    """The run that is compared with it."""
    keys: dict[str, tuple[Any, Any]]
    """The options that differ between the experiments, with both values."""
    equal: NDArray[np.bool_]
    """For each round that both runs have, whether all weights of all nodes are identical, or a `port` agrees so far."""
    parting: Parting | None
    """Where the weights first differ; None if they never do."""
    differences: tuple[Difference, ...]
    """The first difference in each recorded figure other than the weights."""
    free: FreeDifference | None
    """The difference in the scores of runs that cannot be compared bit for bit."""
    port: PortCheck | None = None
    """Set if a run was held against its Python draft or the engine torch, so that `parting` allows for rounding.

    It has the `tolerance`, the `difference` found, the number of `sensitive` node-rounds in which rounding explains a
    larger one, and the `obstacle` if the check could not be made.
    """

    @property
    def rounds(self) -> int:
        """The number of rounds that both runs have, or 0 if they have different nodes or layers."""
        return len(self.equal)

    @property
    def caveat(self) -> str | None:
        """A sentence that says so if a run is unfinished or the runs differ in length; otherwise None."""
        first, second = self.first, self.second
        facts = [_unfinished(run) for run in (first, second) if not run.is_finished and not run.of_fleet]
        if first.rounds != second.rounds:
            facts.append(
                f"{first.folder} and {second.folder} differ in length: {first.rounds} and {second.rounds} rounds"
            )
        return "; ".join(dict.fromkeys(facts)) or None

    @property
    def scored_rounds(self) -> int:
        """The number of rounds after which the scores are compared. With a `caveat`, both runs tested in the last."""
        return _scored_rounds(self.first, self.second, min(self.first.rounds, self.second.rounds))

    @property
    def equal_rounds(self) -> int:
        """The number of rounds before the first difference in the weights."""
        return self.rounds if self.parting is None else self.parting.round

    @property
    def agrees(self) -> bool:
        """Whether the runs have something to compare, and agree on it."""
        if self.free is not None:
            return self.free.agrees and self.rounds > 0
        return self.parting is None and self.rounds > 0

    @property
    def score_difference(self) -> float:
        """The second run's mean score minus the first's, after `scored_rounds`; NaN if their metrics differ."""
        if self.first.metric != self.second.metric:
            return math.nan
        return mean(self.second.score_after(self.scored_rounds)) - mean(self.first.score_after(self.scored_rounds))

    @property
    def final_difference(self) -> float:
        """The second run's last mean score minus the first's, whatever their lengths; NaN if their metrics differ."""
        if self.first.metric != self.second.metric:
            return math.nan
        return mean(self.second.final_score) - mean(self.first.final_score)

    @property
    def accuracy_difference(self) -> float:
        """The same as `score_difference`."""
        return self.score_difference

    @property
    def bytes_difference(self) -> int:
        """The bytes sent in the second run minus those sent in the first, in the rounds that both have."""
        rounds = min(self.first.rounds, self.second.rounds)
        first, second = (int(run.columns["bytes_sent"][:rounds].sum()) for run in (self.first, self.second))
        return second - first


def reference_and_port(found: Comparison) -> tuple[Recorded, Recorded]:
    """Order the runs of a `PortCheck`: the engine torch, or else the draft, has the weights that the other follows."""
    runs = sorted((found.first, found.second), key=lambda run: (run.info["engine"] != "torch", not run.untranslated))
    return runs[0], runs[1]


def compare(runs: Sequence[Recorded]) -> list[Comparison]:
    """Compare every run after the first with the first; beside what was fetched of a fleet, only last rounds count."""
    pairs = [(runs[0], run) for run in runs[1:]]
    return [_compare(*(map(_last_round, pair) if any(run.is_fetched for run in pair) else pair)) for pair in pairs]


def mean(values: NDArray[np.float64]) -> float:
    """Return the mean of what is a number, else NaN."""
    known = values[~np.isnan(values)]
    return float(known.mean()) if known.size else float("nan")


def _unfinished(run: Recorded) -> str:
    if end := early_end(run, read_events(run.folder)):
        return f"{run.folder} {end.text}"
    return f"{run.folder} was interrupted after {run.progress()} rounds, or is still running"


def _last_round(run: Recorded) -> Recorded:
    columns = {name: column[-1:] for name, column in run.columns.items()}
    return replace(run, columns=columns, tensor_crcs=run.tensor_crcs[-1:], ticks=run.ticks[-1:], at_s=run.at_s[-1:])


def _compare(first: Recorded, second: Recorded) -> Comparison:
    keys = different_keys(first.experiment, second.experiment)
    same_shape = first.tensor_crcs.shape[1:] == second.tensor_crcs.shape[1:]
    rounds = min(first.rounds, second.rounds) if same_shape else 0
    a, b = first.columns["weights_crc"][:rounds], second.columns["weights_crc"][:rounds]
    shape = (rounds, first.nodes, first.tensor_crcs.shape[2])
    tensors = np.zeros(shape, np.bool_)
    if rounds:
        tensors[:] = first.tensor_crcs[:rounds] != second.tensor_crcs[:rounds]
    differs: NDArray[np.bool_] = np.asarray(tensors.any(axis=2))
    if rounds:
        differs |= a != b
    parted: NDArray[np.bool_] = np.asarray(differs.any(axis=1))
    parting = None
    if parted.any():
        at = int(np.argmax(parted))
        node = int(np.argmax(differs[at]))
        which = tensors[at, node]
        tensor = first.experiment.network.tensors[int(np.argmax(which))][0] if which.any() else "weights"
        parting = Parting(at, node, tensor, int(differs[at].sum()))
    free = _free_difference(first, second, rounds) if rounds and not _should_be_equal(first, second) else None
    return Comparison(first, second, keys, ~parted, parting, _differences(first, second, rounds), free)


def _should_be_equal(first: Recorded, second: Recorded) -> bool:
    """Tell whether runs are compared bit for bit: in lockstep, or if an emulation has the other's virtual clock."""
    if first.clock != second.clock or first.in_real_time:
        return False
    if first.clock is None:
        return True
    has_draft = bool(first.untranslated or second.untranslated)  # Its clock leaves out its own computing.
    return not has_draft and "emu" in (first.info["place"], second.info["place"])


def _scored_rounds(first: Recorded, second: Recorded, rounds: int) -> int:
    """Return `rounds`, or fewer if a run that goes beyond them would be judged by an older test than the other."""
    if not rounds or (
        first.rounds == second.rounds and all(run.is_finished or run.of_fleet for run in (first, second))
    ):
        return rounds
    tested = [run.columns["test_count"][:rounds].any(axis=1) for run in (first, second)]
    both = np.flatnonzero(tested[0] & tested[1])
    return int(both[-1]) + 1 if both.size else 0


def _free_difference(first: Recorded, second: Recorded, rounds: int) -> FreeDifference:
    ends = [run.score_after(_scored_rounds(first, second, rounds)) for run in (first, second)]
    means = [np.array([mean(row) for row in run.score[:rounds]]) for run in (first, second)]
    unlike = 0.0 if first.metric == second.metric else math.nan
    with np.errstate(invalid="ignore"):  # errors may be infinite
        final, gaps = mean(ends[1]) - mean(ends[0]) + unlike, means[1] - means[0] + unlike
    far = int(np.nanargmax(np.abs(gaps))) if np.isfinite(gaps).any() else 0
    seconds = [float(run.at_s[rounds - 1].mean()) for run in (first, second)]
    tolerance = _TOLERANCE * (1 if first.metric.is_fraction else mean(ends[0]))
    return FreeDifference(final, float(gaps[far]), far, (seconds[0], seconds[1]), tolerance)


def _differences(first: Recorded, second: Recorded, rounds: int) -> tuple[Difference, ...]:
    found = []
    for name in (first.columns.keys() & second.columns.keys()) - {"weights_crc"}:
        a, b = first.columns[name][:rounds], second.columns[name][:rounds]
        if rounds == 0:
            continue
        differs = (a != b) & ~((a != a) & (b != b))  # NaN is equal to NaN
        if differs.any():
            at, node = (int(i) for i in np.unravel_index(np.argmax(differs), differs.shape))
            found.append(Difference(name, at, node, float(a[at, node]), float(b[at, node])))
    return tuple(sorted(found, key=lambda difference: (difference.round, difference.node, difference.figure)))
