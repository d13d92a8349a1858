"""Run a workload with all nodes batched in JAX, and print the result as JSON. See `batched.py`.

A whole round is one compiled function. The forms differ in how many nodes it trains at once: fewer fit the cache.
Samples are the last axis, and a convolution is a matrix product. Under `vmap`, `lax.conv` was several times slower.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

import batched
import jax
import jax.numpy as jnp

GROUPS = (1, 10, 100)
Weights = list[jax.Array]


class Compiled:
    """Train `group` nodes at once."""

    def __init__(self, work: batched.Work, group: int) -> None:
        self._work = work
        self._group = group
        self._weights = [jnp.array(array) for array in work.weights]
        self._data = jnp.array(work.x), jnp.array(work.one_hot)
        self._batches = [jnp.array(rows) for rows in work.batches]
        self._compiled = jax.jit(self._train_and_merge, donate_argnums=0)

    def round(self, number: int) -> None:
        """Train and merge, and wait for the result."""
        self._weights = jax.block_until_ready(self._compiled(self._weights, self._batches[number], *self._data))

    def test_logits(self) -> jax.Array:
        """Return the logits [nodes, classes, test samples]."""
        return jax.lax.map(lambda weights: self._logits(weights, jnp.array(self._work.test_x)), self._weights)

    def _logits(self, weights: Weights, x: jax.Array) -> jax.Array:
        """Return one node's logits [classes, samples]."""
        *hidden, (last_matrix, last_bias) = zip(weights[::2], weights[1::2], strict=True)
        count = self._work.convolutions
        x = x.T
        if count:
            x = x.reshape(1, self._work.side, self._work.side, -1)
            for matrix, bias in hidden[:count]:
                x = jax.nn.relu(convolve_and_pool(matrix, x) + bias[..., None, None])
            x = x.transpose(1, 2, 0, 3).reshape(-1, x.shape[-1])
        for matrix, bias in hidden[count:]:
            x = jax.nn.relu(matrix @ x + bias)
        return last_matrix @ x + last_bias

    def _train_and_merge(self, weights: Weights, batches: jax.Array, x: jax.Array, one_hot: jax.Array) -> Weights:
        work = self._work

        def loss(weights: Weights, rows: jax.Array) -> jax.Array:
            return -(jax.nn.log_softmax(self._logits(weights, x[rows]).T) * one_hot[rows]).sum(axis=1).mean()

        def step(weights: Weights, rows: jax.Array) -> tuple[Weights, None]:
            return jax.tree.map(lambda old, slope: old - work.lr * slope, weights, jax.grad(loss)(weights, rows)), None

        def train(node: tuple[Weights, jax.Array]) -> Weights:
            return jax.lax.scan(step, *node, unroll=not work.convolutions)[0]

        trained = jax.lax.map(train, (weights, batches), batch_size=self._group if self._group > 1 else None)
        return [sum((array[peers] for peers in work.peers), array) * (1 / (1 + len(work.peers))) for array in trained]


def convolve_and_pool(matrix: jax.Array, x: jax.Array) -> jax.Array:
    """Apply 3 x 3 kernels and 2 x 2 max pooling to pictures [channels, side, side, samples]."""
    _, side, _, samples = x.shape
    padded = jnp.pad(x, ((0, 0), (1, 1), (1, 1), (0, 0)))
    patches = jnp.concatenate(
        [padded[:, top : top + side, left : left + side] for top in range(3) for left in range(3)]
    )
    sums = matrix @ patches.reshape(len(patches), -1)
    return sums.reshape(-1, side // 2, 2, side // 2, 2, samples).max(axis=(2, 4))


def forms_of(work: batched.Work) -> dict[str, Callable[[], batched.Form]]:
    """Return the forms by their names."""
    return {f"jit, groups of {group}": partial(Compiled, work, group) for group in GROUPS}


if __name__ == "__main__":
    batched.main(jax.__version__, forms_of)
