"""Show a callback the nodes after a round, and let it run the model with any weights."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import ArrayLike, NDArray

from gossamer.experiment import Experiment
from gossamer.models.inference import Inference, Node, Samples
from gossamer.results.extra_columns import node_means
from gossamer.runs.metrics.kept import KeptFields
from gossamer.spec.nn import F32, Bool

if TYPE_CHECKING:
    from gossamer.twin_sim.watching import NodeStates


@dataclass(frozen=True, eq=False)
class Evaluation:
    """The state of N nodes with P parameters each, after a round in which they were evaluated.

    All arrays are read-only. Samples are pairs `(x, y)`, where `x` is float32 [n, features] and is scaled as the model
    sees it. The argument `weights` of a method is [P] for one model or [P, M] for several, and defaults to the weights
    of all nodes. With `node`, a method uses that node's module, its rules' `predict`, and by default its weights.
    """

    round: int
    """The round that just ended, counted from 0."""
    weights: F32
    """The models that the nodes were tested with, [P, N]: their weights `w`, or the `scored` array of their rules."""
    present: Bool
    """Whether each node took part in the round, [N]."""
    honest: Bool
    """Whether each node is honest, that is, not among `faults.liars`, [N]."""
    scores: NDArray[np.float64]
    """Each node's metric on the common test samples, [N]. An absent node has its last one, and a Byzantine node NaN."""
    _inference: Inference = field(repr=False)
    _states: NodeStates = field(repr=False)

    @property
    def score(self) -> float:
        """The round's score as the run reports it, which is the mean of the honest nodes' `scores`."""
        return float(node_means(self.scores[None])[0])

    @cached_property
    def weights_before_merge(self) -> F32:
        """Each node's `w` after its training and sharing, [P, N]. An absent node has its present `w`."""
        return read_only(self._states.before_merge())

    @cached_property
    def weights_after_merge(self) -> F32:
        """Each node's `w` at the end of the round, [P, N]. It differs from `weights` only if a class has `scored`."""
        return read_only(self._states.after_merge())

    @cached_property
    def kept(self) -> Mapping[str, NDArray[Any]]:
        """The kept fields of the rules classes by name, with the node as the last axis: [N], [P, N] and so on.

        Arrays whose size differs between nodes are padded with zeros. For a draft, this also holds the numbers and
        arrays that it has assigned to other attributes.
        """
        return KeptFields(self._states.kept())

    @property
    def experiment(self) -> Experiment:
        """The experiment that is run."""
        return self._inference.job.experiment

    @cached_property
    def mean_weights(self) -> F32:
        """The unweighted mean [P] over the present honest nodes, or over all present nodes if none is honest."""
        counted = self.present & self.honest if (self.present & self.honest).any() else self.present
        mean: F32 = np.ascontiguousarray(self.weights[:, counted], np.float64).mean(axis=1).astype(np.float32)
        return read_only(mean)

    @property
    def test(self) -> Samples:
        """The samples on which all nodes are tested."""
        return self._inference.test

    @property
    def shards(self) -> Sequence[Samples]:
        """Each node's samples, including its validation samples."""
        return self._inference.shards

    @property
    def local_tests(self) -> Sequence[Samples]:
        """Each node's own test samples."""
        return self._inference.local_tests

    def predict(self, x: ArrayLike, weights: ArrayLike | None = None, *, node: int | None = None) -> NDArray[Any]:
        """Return predictions in the form of `y`, such as class numbers: [n, ...] for one model, else [M, n, ...]."""
        return self._inference.predict(x, *self._models(weights, node))

    def outputs(self, x: ArrayLike, weights: ArrayLike | None = None, *, node: int | None = None) -> F32:
        """Return the last layer's outputs (logits): [n, outputs] for one model, [M, n, outputs] for several."""
        return self._inference.outputs(x, *self._models(weights, node))

    def evaluate(
        self, x: ArrayLike, y: ArrayLike, weights: ArrayLike | None = None, *, node: int | None = None
    ) -> tuple[Any, Any]:
        """Return the mean loss and the task's metric, such as accuracy: numbers for one model, [M] for several."""
        return self._inference.evaluate(x, y, *self._models(weights, node))

    def gradient(
        self, x: ArrayLike, y: ArrayLike, weights: ArrayLike | None = None, *, node: int | None = None
    ) -> NDArray[np.float32]:
        """Return the gradient of the mean loss, without dropout and weight decay, in the shape of the weights."""
        return self._inference.gradient(x, y, *self._models(weights, node))

    def _models(self, weights: ArrayLike | None, node: int | None) -> tuple[ArrayLike, Node]:
        if weights is not None:
            return weights, node
        return (self.weights, range(self.weights.shape[1])) if node is None else (self.weights[:, node], node)


def read_states(view: Evaluation) -> None:
    """Copy all that a view reads from the nodes on demand, before they go on."""
    _ = view.weights_before_merge, view.weights_after_merge, view.kept


def read_only[T: np.generic](array: NDArray[T]) -> NDArray[T]:
    """Protect an array from changes, and return it."""
    array.setflags(write=False)
    return array
