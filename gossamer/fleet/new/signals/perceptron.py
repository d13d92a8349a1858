"""Train a small classifier with Adam, one epoch at a time.

The steps give the same bits as `partial_fit` of scikit-learn's `MLPClassifier`, which trained the starting weights of
earlier releases. That class spends most of its time on checking each batch and on computing a loss that we do not use.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import pairwise
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.spec.nn import F32

_BATCH: Final = 200
_BETA_1: Final = 0.9
_BETA_2: Final = 0.999
_EPSILON: Final = 1e-8


class Perceptron:
    """Dense layers with ReLU between them. For two classes, the last layer has a single logit.

    `widths` goes from the number of features to the number of classes. `decay` weighs the L2 penalty on the matrices.
    """

    def __init__(self, widths: Sequence[int], rate: float, decay: float, seed: int) -> None:
        self._rate = rate
        self._decay = decay
        self._random = np.random.RandomState(seed)
        self._is_binary = widths[-1] <= 2
        self._shapes = list(pairwise([*widths[:-1], 1 if self._is_binary else widths[-1]]))
        self._one_hot = np.eye(widths[-1], dtype=np.float32)[:, -self._shapes[-1][1] :]
        # All parameters lie in one array, so that Adam updates them at once.
        self._parameters = np.concatenate([self._glorot(*shape) for shape in self._shapes])
        self._gradient = np.zeros_like(self._parameters)
        self._first_moment = np.zeros_like(self._parameters)
        self._second_moment = np.zeros_like(self._parameters)
        self._steps = 0
        self.matrices, self.biases = self._layers_in(self._parameters)
        self._matrix_gradients, self._bias_gradients = self._layers_in(self._gradient)

    def train_epoch(self, inputs: F32, labels: NDArray[np.intp]) -> None:
        """Train once on all inputs [n, features] with their classes' numbers [n], in shuffled batches."""
        order = self._random.permutation(len(inputs))
        targets = self._one_hot[labels[order]]
        for first in range(0, len(order), _BATCH):
            batch = slice(first, first + _BATCH)
            self._compute_gradient(inputs.take(order[batch], axis=0), targets[batch])
            self._adam_step()

    def probabilities(self, inputs: F32) -> F32:
        """Return the probabilities [n, classes] for inputs [n, features]."""
        outputs = self._activations(inputs)[-1]
        return np.hstack([1 - outputs, outputs]) if self._is_binary else outputs

    def _glorot(self, inputs: int, outputs: int) -> F32:
        """Draw a layer's matrix and then its bias."""
        limit = np.sqrt(6 / (inputs + outputs))
        return self._random.uniform(-limit, limit, (inputs + 1) * outputs).astype(np.float32)

    def _layers_in(self, flat: F32) -> tuple[list[F32], list[F32]]:
        """Return views of the matrices [inputs, outputs] and of the biases [outputs]."""
        ends = np.cumsum([(inputs + 1) * outputs for inputs, outputs in self._shapes])
        parts = np.split(flat, ends[:-1])
        layers = [part.reshape(-1, outputs) for part, (_, outputs) in zip(parts, self._shapes, strict=True)]
        return [layer[:-1] for layer in layers], [layer[-1] for layer in layers]

    def _activations(self, inputs: F32) -> list[F32]:
        """Return the inputs, followed by the outputs of each layer."""
        activations = [inputs]
        for matrix, bias in zip(self.matrices, self.biases, strict=True):
            sums = activations[-1] @ matrix
            sums += bias
            if matrix is not self.matrices[-1]:
                activations.append(np.maximum(sums, 0, out=sums))
            else:
                activations.append(_sigmoid(sums) if self._is_binary else _softmax(sums))
        return activations

    def _compute_gradient(self, inputs: F32, targets: F32) -> None:
        *layer_inputs, outputs = self._activations(inputs)
        error = outputs - targets
        for layer in reversed(range(len(self.matrices))):
            matrix = self.matrices[layer]
            np.add(layer_inputs[layer].T @ error, self._decay * matrix, out=self._matrix_gradients[layer])
            error.sum(axis=0, out=self._bias_gradients[layer])
            if layer:
                error = error @ matrix.T
                error *= layer_inputs[layer] > 0
        self._gradient /= len(inputs)

    def _adam_step(self) -> None:
        self._steps += 1
        self._first_moment = _BETA_1 * self._first_moment + (1 - _BETA_1) * self._gradient
        self._second_moment = _BETA_2 * self._second_moment + (1 - _BETA_2) * self._gradient**2
        # The rate is a NumPy float64, so the update has that precision until it is added.
        rate = self._rate * np.sqrt(1 - _BETA_2**self._steps) / (1 - _BETA_1**self._steps)
        self._parameters -= rate * self._first_moment / (np.sqrt(self._second_moment) + _EPSILON)


def _sigmoid(logits: F32) -> F32:
    from scipy.special import expit  # This import is slow.

    probabilities: F32 = expit(logits)
    return probabilities


def _softmax(logits: F32) -> F32:
    largest = np.ascontiguousarray(logits.T).max(axis=0)  # NumPy is slow along a short last axis.
    odds: F32 = np.exp(logits - largest[:, None])
    odds /= odds.sum(axis=1, keepdims=True)
    return odds
