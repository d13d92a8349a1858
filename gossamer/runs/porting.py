"""Hold a translated class, the port, against the run of its Python draft.

The two round differently, and training amplifies that until whole runs differ as much as a mistake would make them. So
the port is simulated again, and begins each round with the draft's weights. It keeps its own state, whose mistakes
show as soon as they reach the weights. What is compared is then the effect of a single round.

Even in one round, a last bit can decide a ReLU, a quantization step or a ranking. Where the port is beyond the
tolerance, further copies of it therefore begin each round with slightly disturbed weights. If the draft took the other
side of such a decision, the port was close to it, and some of the copies take that side too. A difference counts as
rounding if those copies move about as far.

A run of the engine `torch` rounds differently too. It takes the draft's part, and the other run that of the port.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager
from dataclasses import replace
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import GossamerError, RunError
from gossamer.job import Job
from gossamer.place import Row
from gossamer.results.comparison import (
    PORT_TOLERANCE,
    TORCH_TOLERANCE,
    Comparison,
    Parting,
    PortCheck,
    compare,
    reference_and_port,
)
from gossamer.results.drafts import ROUND_WEIGHTS_MIB_MAX, RoundWeights
from gossamer.results.recorded import EXPERIMENT, Recorded
from gossamer.runs.jobs import prepare
from gossamer.spec.nn import F32, Bool
from gossamer.util.rows import table_of

if TYPE_CHECKING:
    from gossamer.twin_sim.steered import Steered, Steering

F64 = NDArray[np.float64]

_DISTURBANCE: Final = 1e-6  # The standard deviation, relative to each weight. That is about ten last bits.
_COPIES: Final = 8
_ROUNDS_BEFORE: Final = 2  # A difference in a node's state may reach its weights this much later.
_MEDIAN_SHARE: Final = 1 / 4  # Of the tolerance, for the median gap of a tensor.
_DRIFT_SHARE: Final = 1 / 2  # Of the tolerance. A larger gap is more than one round's rounding.
_LOSS_TOLERANCE: Final = 1e-3  # Of the test loss of weights that agree: absolute, and relative beyond 1.
_SAME_TRAINING: Final = {"experiment.name", "experiment.rounds", "experiment.eval_every"}  # These options may differ.
_UNSTABLE: Final = 0.01
_MARGIN: Final = 3.0  # A difference may be this many times that of the farthest copy.


def compare_runs(runs: Sequence[Recorded]) -> list[Comparison]:
    """Compare every run after the first with the first: within a tolerance if they round differently, else by bits."""
    return [_with_port_check(found) if _rounds_differently(found) else found for found in compare(runs)]


def _rounds_differently(found: Comparison) -> bool:
    """Tell whether runs whose bits differ may differ only by rounding."""
    first, second = found.first, found.second
    if found.parting is None or first.of_fleet or second.of_fleet:
        return False
    if found.keys.keys() <= _SAME_TRAINING and _arithmetic(first) != _arithmetic(second):
        return first.clock == second.clock and first.clock in (None, "modelled")
    networks = first.experiment.network, second.experiment.network
    is_same_model = networks[0].parameters == networks[1].parameters and not any(one.is_foreign for one in networks)
    return found.free is None and is_same_model and bool(first.untranslated) != bool(second.untranslated)


def _arithmetic(run: Recorded) -> tuple[Any, ...]:
    """Return what the last bits of a run depend on. For all engines but `torch`, that is nothing."""
    facts = run.info["facts"]
    return (run.info["machine"], facts.get("device"), facts.get("threads")) if run.info["engine"] == "torch" else ()


def _with_port_check(found: Comparison) -> Comparison:
    draft, port = reference_and_port(found)
    tolerance = TORCH_TOLERANCE if draft.info["engine"] == "torch" else PORT_TOLERANCE
    try:
        with ExitStack() as stack:
            wanted = stack.enter_context(_weights_of_draft(draft, found.rounds))
            parting, check = _Checker(draft, port, wanted, tolerance, stack).check(found.rounds)
    except (GossamerError, OSError) as error:
        if found.free is not None:  # Their scores can still be compared.
            return found
        return replace(found, port=PortCheck(obstacle=str(error), tolerance=tolerance))
    equal = np.arange(found.rounds) < (found.rounds if parting is None else parting.round)
    return replace(found, equal=equal, parting=parting, port=check, free=None)


def _job_of(run: Recorded) -> Job:
    """Load a run's experiment from its folder, whose Python files run only if the user trusts it."""
    return prepare(run.folder / EXPERIMENT, (), lambda warning: None, resumed=run.folder)


def _simulation(run: Recorded, job: Job, steering: Steering | None = None) -> AbstractContextManager[Steered]:
    """Return a simulation with the arithmetic of a run."""
    from gossamer.twin_sim.steered import steered  # Other comparisons need not load the engines.

    if run.info["engine"] != "torch":
        return steered(job, steering)
    return steered(replace(job), steering, "torch", run.info["facts"].get("threads"))  # A job holds its nodes' modules.


@contextmanager
def _weights_of_draft(draft: Recorded, rounds: int) -> Iterator[RoundWeights]:
    """Yield the weights that a draft's run has kept, or else simulate it again."""
    crcs = draft.columns["weights_crc"][:rounds].tolist()
    if (kept := RoundWeights.in_folder(draft.folder, draft.experiment)).has(crcs):
        yield kept
        return
    try:
        job = _job_of(draft)
    except GossamerError as error:
        what = (
            f"lacks the weights of each round, which a run keeps only up to {ROUND_WEIGHTS_MIB_MAX} MiB and without "
            f"model.module, so it must be simulated again: {error}"
        )
        raise RunError(what, str(draft.folder)) from error
    with _temporary_weights(draft) as computed:
        with _simulation(draft, job) as simulation:
            for number in range(rounds):
                rows, weights = simulation.step()
                _check_repeated(draft, number, rows)
                computed.write(number, weights)
        yield computed


@contextmanager
def _temporary_weights(run: Recorded) -> Iterator[RoundWeights]:
    with TemporaryDirectory(prefix="gossamer-") as folder:
        yield RoundWeights.in_folder(Path(folder), run.experiment)


def _check_repeated(run: Recorded, number: int, rows: Sequence[Row]) -> None:
    """Raise RunError unless a simulation has the weights that a run recorded."""
    crcs = [row["weights_crc"] for row in rows]
    if (nodes := np.flatnonzero(run.columns["weights_crc"][number] != crcs)).size:
        what = f"a simulation of its experiment has other weights in round {number}, node {nodes[0]}"
        fix = "run it again, without lost nodes, secret noise or unseeded draws"
        if _arithmetic(run):
            fix = f"compare on the machine that ran it, or {fix}"
        raise RunError(what, str(run.folder), fix)


class _Copy:
    """A simulation of the port that begins each round with the draft's weights, disturbed from some round on.

    It is started when it is first needed, and runs only as far as it is needed.
    """

    def __init__(
        self,
        start: Callable[[Steering], Steered],
        follow: Steering,
        found: RoundWeights,
        index: int,
        disturbed_from: int,
    ) -> None:
        self._simulation = cache(lambda: start(self._steer))
        self._follow = follow
        self._found = found
        self._pair, self._is_opposite = divmod(index, 2)
        self._disturbed_from = disturbed_from

    def advance(self, last: int) -> Iterator[F64]:
        """Run the missing rounds up to `last`, and yield the gaps to the undisturbed port after each."""
        simulation = self._simulation()
        for number in range(simulation.rounds_done, last + 1):
            yield _gaps(simulation.step()[1], self._found.read(number))

    def _steer(self, number: int, present: Callable[[], F32]) -> F32 | None:
        start = self._follow(number, present) if number else present()
        return start if start is None or number < self._disturbed_from else self._disturbed(start, number)

    def _disturbed(self, weights: F32, number: int) -> F32:
        """Disturb all nodes alike, which keeps ties between them, and opposite to the other copy of the pair."""
        noise = np.random.default_rng([self._pair, number]).normal(0, _DISTURBANCE, (len(weights), 1))
        return (weights * (1 - noise if self._is_opposite else 1 + noise)).astype(np.float32)


class _Checker:
    """Hold a port against a draft. Gaps are absolute differences [P, N], as shares of each node's largest weight."""

    def __init__(
        self, draft: Recorded, port: Recorded, wanted: RoundWeights, tolerance: float, stack: ExitStack
    ) -> None:
        job = _job_of(port)
        self._draft = draft
        self._tolerance = tolerance
        self._port = port
        self._wanted = wanted
        self._found = stack.enter_context(_temporary_weights(port))
        self._start: Callable[[Steering | None], Steered] = lambda steering: stack.enter_context(
            _simulation(port, job, steering)
        )
        self._tensors = [(name, place) for name, place in port.experiment.network.tensors if place.stop > place.start]
        self._early_copies = self._copies(disturbed_from=0)
        self._late_copies: list[_Copy] = []
        self._farthest = 0.0  # The largest gap that an early copy has had.
        self._farthest_medians = np.zeros(len(self._tensors))  # Likewise for the late copies' medians.
        self._previous = np.zeros(port.nodes)  # Each node's largest gap in the previous round.

    def check(self, rounds: int) -> tuple[Parting | None, PortCheck]:
        """Return the first difference that rounding does not explain, and the figures. Raises GossamerError."""
        repeating, following = self._start(None), self._start(self._follow)
        largest, sensitive = 0.0, 0
        for number in range(rounds):
            _check_repeated(self._port, number, repeating.step()[0])
            rows, found = following.step()
            self._found.write(number, found)
            gaps = _gaps(found, self._wanted.read(number))
            if (differing := np.flatnonzero(~self._is_rounding(number, gaps))).size:
                node = int(differing[0])
                self._check_stable(number, node)
                tensor = next(name for name, place in self._tensors if gaps[:, node].argmax() < place.stop)
                check = PortCheck(float(gaps[:, node].max()), sensitive, tolerance=self._tolerance)
                return Parting(number, node, tensor, len(differing)), check
            self._previous = gaps.max(axis=0)
            errors = np.where(self._previous <= self._tolerance, self._loss_errors(number, rows), 0)
            if (differing := np.flatnonzero(errors > _LOSS_TOLERANCE)).size:
                node = int(differing[0])
                check = PortCheck(float(errors[node]), sensitive, tolerance=self._tolerance)
                return Parting(number, node, "test_loss", len(differing)), check
            largest = max(largest, float(self._previous.max()))
            sensitive += int((self._previous > self._tolerance).sum())
        return None, PortCheck(largest, sensitive, tolerance=self._tolerance)

    def _follow(self, number: int, present: Callable[[], F32]) -> F32 | None:
        """Return the draft's weights before a round. Free-running nodes may run beyond the rounds that are compared."""
        return self._wanted.read(number - 1) if 0 < number < min(self._draft.rounds, self._port.rounds) else None

    def _loss_errors(self, number: int, rows: Sequence[Row]) -> F64:
        """Return how far each node's test loss is from the one that PyTorch computed in place of the core."""
        columns = self._draft.columns
        if self._draft.info["engine"] != "torch" or "predict" in (self._draft.experiment.model.rule_hooks or ()):
            return np.zeros(len(rows))
        found, wanted = table_of([rows], "test_loss")[0], columns["test_loss"][number]
        tested = columns["test_count"][number]
        is_alike = (tested > 0) & (tested == table_of([rows], "test_count")[0])
        with np.errstate(invalid="ignore"):  # A loss may have overflowed.
            return np.where(is_alike, np.abs(found - wanted) / np.maximum(np.abs(wanted), 1), 0)

    def _check_stable(self, number: int, node: int) -> None:
        """Raise RunError if rounding had already moved a node so far that a difference shows no mistake."""
        if self._previous[node] > _UNSTABLE:
            what = (
                f"they part in round {number}, node {node}, but the method is unstable: rounding alone had moved that "
                f"node by {self._previous[node]:.2g} of its largest weight in the round before"
            )
            raise RunError(what, mend="compare them with plain SGD, 32 bits, a lower rate or fewer rounds")

    def _copies(self, disturbed_from: int) -> list[_Copy]:
        return [_Copy(self._start, self._follow, self._found, index, disturbed_from) for index in range(_COPIES)]

    def _is_rounding(self, number: int, gaps: F64) -> Bool:
        """Tell for each node whether its gaps are within the tolerance, or like those of disturbed copies."""
        largest = gaps.max(axis=0)
        is_rounding: Bool = largest <= self._tolerance
        if not is_rounding.all():
            is_bounded = largest <= self._largest_bound(number, largest.max())
            is_rounding |= is_bounded & self._has_small_medians(number, np.where(is_rounding, 0, gaps))
        return is_rounding

    def _largest_bound(self, number: int, needed: float) -> float:
        """Return the bound of any single gap. Large gaps are rare events, so all nodes and rounds so far count."""
        for copy in self._early_copies:
            if needed <= _MARGIN * self._farthest:
                break
            for gaps in copy.advance(number):
                self._farthest = max(self._farthest, float(gaps.max()))
        return _MARGIN * self._farthest

    def _has_small_medians(self, number: int, gaps: F64) -> Bool:
        """Bound the median gap of each tensor too, which finds a small mistake in many weights.

        These copies are disturbed only from shortly before the first difference, so that their state does not drift
        while the port's is exact. They then meet the same close decisions as the port, and bound it node by node and
        round by round. A node whose state has drifted meets other ones, so all nodes and rounds count for it.
        """
        self._late_copies = self._late_copies or self._copies(disturbed_from=number - _ROUNDS_BEFORE)
        medians = self._medians(gaps)
        present = np.zeros_like(medians)

        def is_small() -> Bool:
            moved = np.where(self._previous > _DRIFT_SHARE * self._tolerance, self._farthest_medians[:, None], present)
            return np.asarray((medians <= _MEDIAN_SHARE * self._tolerance + _MARGIN * moved).all(axis=0))

        for copy in self._late_copies:
            if is_small().all():
                break
            by_round = np.array([self._medians(moved) for moved in copy.advance(number)])
            present = np.maximum(present, by_round[-1])
            self._farthest_medians = np.maximum(self._farthest_medians, by_round.max(axis=(0, 2)))
        return is_small()

    def _medians(self, gaps: F64) -> F64:
        """Return the median gap of each tensor and node, [tensors, N]."""
        by_tensor = (gaps[place] for _, place in self._tensors)
        medians = [np.median(own, axis=0) for own in by_tensor]
        return np.array(medians)


def _gaps(weights: F32, reference: F32) -> F64:
    scale = np.maximum(np.abs(reference).max(axis=0), np.finfo(np.float32).tiny)
    return np.asarray(np.abs(weights.astype(np.float64) - reference) / scale)
