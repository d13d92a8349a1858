"""Run workloads with all nodes batched in JAX. See `batched.py`.

In the forms `rows N` and `columns N`, a whole round is one compiled function. They differ in the axis of the samples,
and in the number N of nodes that they train at once: fewer fit the cache. XLA's own convolution is several times slower
inside a compiled loop or under `vmap`, so the form `loop` compiles only one step, and loops in Python.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from functools import partial
from typing import Any

import batched
import jax
import jax.numpy as jnp
import numpy as np
from jax_merges import MERGES
from jax_model import Logits, Weights, in_columns, in_rows

UNROLLED_STEPS_MAX = 10
TEST_CHUNK = 100  # A CNN tests at most this many samples at once, so that its patches fit the cache.
MOMENTS = {"sgd": 0, "momentum": 1, "adam": 2}
Data = tuple[jax.Array, jax.Array]  # Samples and one-hot labels.


class Node:
    """The computations of one node."""

    def __init__(self, work: batched.Work, logits: Logits) -> None:
        self._work = work
        self._logits = partial(logits, work)

    def step(
        self, weights: Weights, moments: list[Weights], start: Weights, count: Any, rows: jax.Array, data: Data
    ) -> tuple[Weights, list[Weights]]:
        """Take step number `count` of the optimizer, counted from 1."""
        work = self._work
        slopes = jax.grad(lambda weights: self.score(weights, (data[0][rows], data[1][rows]))[0])(weights)
        if work.mu:
            slopes = jax.tree.map(lambda slope, now, first: slope + work.mu * (now - first), slopes, weights, start)
        if work.optimizer == "momentum":
            slopes = jax.tree.map(lambda old, slope: work.momentum * old + slope, moments[0], slopes)
            moments = [slopes]
        elif work.optimizer == "adam":
            beta1, beta2 = work.betas
            moments = [
                jax.tree.map(lambda old, slope: beta1 * old + (1 - beta1) * slope, moments[0], slopes),
                jax.tree.map(lambda old, slope: beta2 * old + (1 - beta2) * slope * slope, moments[1], slopes),
            ]
            gain1, gain2 = 1 / (1 - beta1**count), 1 / (1 - beta2**count)
            slopes = jax.tree.map(lambda m, v: m * gain1 / (jnp.sqrt(v * gain2) + work.epsilon), *moments)
        return jax.tree.map(lambda old, slope: old - work.lr * slope, weights, slopes), moments

    def score(self, weights: Weights, data: Data) -> tuple[jax.Array, jax.Array]:
        """Return the mean loss and the accuracy."""
        x, one_hot = data
        logits = self._logits(weights, x)
        loss = -(jax.nn.log_softmax(logits) * one_hot).sum(axis=1).mean()
        return loss, (logits.argmax(axis=1) == one_hot.argmax(axis=1)).mean()


def chunks_of(work: batched.Work) -> Data:
    """Return the test samples as [chunks, samples, features], and their labels likewise."""
    size = len(work.test_x) if work.is_perceptron else math.gcd(len(work.test_x), TEST_CHUNK)
    x, one_hot = (jnp.array(array).reshape(-1, size, array.shape[1]) for array in (work.test_x, work.test_one_hot))
    return x, one_hot


class Compiled:
    """Compile a whole round, which trains `group` nodes at once."""

    def __init__(self, work: batched.Work, logits: Logits, group: int) -> None:
        self._work = work
        self._node = Node(work, logits)
        self._merge = MERGES[work.merge](work)
        self._map = partial(jax.lax.map, batch_size=group if group > 1 else None)
        self._data = jnp.array(work.x), jnp.array(work.one_hot)
        self._test_data = chunks_of(work)
        self._batches = [jnp.array(rows) for rows in work.batches]
        self._round = jax.jit(self._train_and_merge, donate_argnums=(0, 1))
        self._test = jax.jit(self._test_all)

    def restart(self) -> None:
        """Give all nodes the first weights."""
        work = self._work
        first = [jnp.repeat(array[None], work.nodes, axis=0) for array in work.weights]
        self._weights = jax.vmap(self._pack)(first)
        self._moments = [jax.tree.map(jnp.zeros_like, first) for _ in range(MOMENTS[work.optimizer])]

    def round(self, number: int) -> None:
        """Train and merge, and wait for the result."""
        inputs = self._batches[number], np.float32(number), self._data, self._merge.inputs(number)
        result, self._moments, success = self._round(self._weights, self._moments, *inputs)
        self._weights = jax.block_until_ready(self._merge.finish(number, result, success))

    def test(self) -> tuple[float, float]:
        """Return the mean loss and accuracy."""
        loss, accuracy = self._test(self._weights, self._test_data)
        return float(loss), float(accuracy)

    def weights(self) -> batched.F32:
        """Return the weights [nodes, parameters]."""
        return np.hstack([np.asarray(array).reshape(self._work.nodes, -1) for array in self._weights])

    def _pack(self, tensors: Weights) -> Weights:
        """Give one node's weights the layout that the merge needs."""
        if not self._merge.is_flat:
            return tensors
        padding = jnp.zeros(self._merge.flat_size - self._merge.parameters)
        return [jnp.concatenate([*(array.ravel() for array in tensors), padding])]

    def _unpack(self, weights: Weights) -> Weights:
        if not self._merge.is_flat:
            return weights
        parts = jnp.split(weights[0], np.cumsum([array.size for array in self._work.weights]))
        return [part.reshape(array.shape) for part, array in zip(parts[:-1], self._work.weights, strict=True)]

    def _train_and_merge(
        self, weights: Weights, moments: list[Weights], batches: jax.Array, number: jax.Array, data: Data, inputs: Any
    ) -> tuple[Any, list[Weights], jax.Array | None]:
        steps = batches.shape[1]
        counts = number * steps + jnp.arange(1, steps + 1)
        is_unrolled = self._work.is_perceptron and steps <= UNROLLED_STEPS_MAX

        def train(node: tuple[Weights, list[Weights], jax.Array, jax.Array | None]) -> Any:
            packed, moments, batches, held_out = node
            start = self._unpack(packed)

            def step(state: tuple[Weights, list[Weights]], batch: tuple[jax.Array, jax.Array]) -> Any:
                return self._node.step(*state, start, *batch, data), None

            (trained, moments), _ = jax.lax.scan(step, (start, moments), (counts, batches), unroll=is_unrolled)
            success = None if held_out is None else self._node.score(trained, (data[0][held_out], data[1][held_out]))[1]
            return self._pack(trained), moments, success

        trained, moments, success = self._map(train, (weights, moments, batches, self._work.exchange.get("validation")))
        return self._merge.traced(trained, weights, inputs), moments, success

    def _test_all(self, weights: Weights, chunks: Data) -> Any:
        def test(packed: Weights) -> Any:
            return jax.lax.map(partial(self._node.score, self._unpack(packed)), chunks)

        return jax.tree.map(jnp.mean, self._map(test, weights))


class Looped:
    """Compile one step of plain SGD and one mean, and loop over the nodes in Python."""

    def __init__(self, work: batched.Work) -> None:
        self._work = work
        node = Node(work, in_rows)
        self._data = jnp.array(work.x), jnp.array(work.one_hot)
        self._test_chunks = list(zip(*chunks_of(work), strict=True))
        self._step = jax.jit(lambda weights, *batch: node.step(weights, [], [], 0, *batch)[0], donate_argnums=0)
        self._mean = jax.jit(lambda models: jax.tree.map(lambda *arrays: sum(arrays) * (1 / len(arrays)), *models))
        self._score = jax.jit(node.score)

    def restart(self) -> None:
        """Give all nodes the first weights."""
        self._models = [[jnp.array(array) for array in self._work.weights] for _ in range(self._work.nodes)]

    def round(self, number: int) -> None:
        """Train and merge, and wait for the result."""
        models = self._models
        for node, batches in enumerate(self._work.batches[number]):
            for rows in batches:
                models[node] = self._step(models[node], rows, self._data)
        members = ([node, *peers] for node, peers in enumerate(self._work.peers.T))
        self._models = jax.block_until_ready([self._mean([models[node] for node in nodes]) for nodes in members])

    def test(self) -> tuple[float, float]:
        """Return the mean loss and accuracy."""
        loss, accuracy = np.mean(
            [self._score(model, chunk) for model in self._models for chunk in self._test_chunks], 0
        )
        return float(loss), float(accuracy)

    def weights(self) -> batched.F32:
        """Return the weights [nodes, parameters]."""
        return np.array([np.concatenate([np.ravel(array) for array in model]) for model in self._models])


def forms_of(work: batched.Work) -> dict[str, Callable[[], batched.Form]]:
    """Return the forms that suit a workload, by their names."""
    layouts = {"columns": in_columns, "rows": in_rows} if work.is_perceptron else {"columns": in_columns}
    forms: dict[str, Callable[[], batched.Form]] = {
        f"{name} {group}": partial(Compiled, work, logits, group)
        for name, logits in layouts.items()
        for group in work.groups
    }
    if not work.is_perceptron and (work.optimizer, work.merge, work.mu) == ("sgd", "mean", 0):
        forms["loop"] = partial(Looped, work)
    return forms


if __name__ == "__main__":
    batched.serve(jax.__version__, forms_of)
