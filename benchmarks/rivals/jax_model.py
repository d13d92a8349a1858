"""Compute one node's logits in JAX, in two layouts.

Both take samples [samples, features], and return [samples, classes]. A convolution's bias and ReLU are applied after
the max pooling that follows it, which gives the same for less work.
"""

from __future__ import annotations

from collections.abc import Callable

import batched
import jax
import jax.numpy as jnp

Weights = list[jax.Array]
Logits = Callable[[batched.Work, Weights, jax.Array], jax.Array]


def in_rows(work: batched.Work, weights: Weights, x: jax.Array) -> jax.Array:
    """Keep the samples as the first axis, and use XLA's own convolution."""
    if not work.is_perceptron:
        x = x.reshape(-1, *work.input)
    for (layer, pool), matrix, bias in zip(work.stages, weights[::2], weights[1::2], strict=True):
        if layer.kind == "dense":
            x = x.reshape(len(x), -1) @ matrix.T
        elif layer.kind == "norm":
            groups = x.reshape(len(x), -1, layer.groups, len(matrix) // layer.groups)
            x = _normalize(groups, (1, 3), layer.epsilon).reshape(x.shape) * matrix[:, 0]
        else:
            kernels = matrix.reshape(len(matrix), layer.kernel, layer.kernel, -1)
            padding = [(layer.padding, layer.padding)] * 2
            x = jax.lax.conv_general_dilated(x, kernels, (1, 1), padding, dimension_numbers=("NHWC", "OHWI", "NHWC"))
        x = _pool(pool, x) + bias[:, 0]
        x = jax.nn.relu(x) if layer.relu else x
    return x


def in_columns(work: batched.Work, weights: Weights, x: jax.Array) -> jax.Array:
    """Keep the samples as the last axis, and convolve pictures [channels, side, side, samples] by matrix products."""
    samples = len(x)
    x = x.T if work.is_perceptron else x.reshape(-1, *work.input).transpose(3, 1, 2, 0)
    for (layer, pool), matrix, bias in zip(work.stages, weights[::2], weights[1::2], strict=True):
        if layer.kind == "dense":
            x = matrix @ (x if x.ndim == 2 else x.transpose(1, 2, 0, 3).reshape(-1, samples)) + bias
        elif layer.kind == "norm":
            x = _normalize(x.reshape(layer.groups, -1, samples), (1,), layer.epsilon).reshape(x.shape)
            x = x * matrix[..., None, None] + bias[..., None, None]
        else:
            x = _pool(pool, _convolve(layer, matrix, x)) + bias[..., None, None]
        x = jax.nn.relu(x) if layer.relu else x
    return x.T


def _convolve(layer: batched.Layer, matrix: jax.Array, x: jax.Array) -> jax.Array:
    padded = jnp.pad(x, [(0, 0), (layer.padding,) * 2, (layer.padding,) * 2, (0, 0)])
    side, offsets = padded.shape[1] - layer.kernel + 1, range(layer.kernel)
    patches = jnp.concatenate([padded[:, top : top + side, left : left + side] for top in offsets for left in offsets])
    return (matrix @ patches.reshape(len(patches), -1)).reshape(len(matrix), side, side, -1)


def _pool(layer: batched.Layer | None, x: jax.Array) -> jax.Array:
    """Take the maxima over windows of the two middle axes."""
    if layer is None:
        return x
    size, stride = layer.kernel, layer.stride
    if size == stride and x.shape[1] % size == 0:
        side = x.shape[1] // size
        return x.reshape(len(x), side, size, side, size, -1).max(axis=(2, 4))
    return jax.lax.reduce_window(x, -jnp.inf, jax.lax.max, (1, size, size, 1), (1, stride, stride, 1), "VALID")


def _normalize(x: jax.Array, axes: tuple[int, ...], epsilon: float) -> jax.Array:
    return (x - x.mean(axes, keepdims=True)) * jax.lax.rsqrt(x.var(axes, keepdims=True) + epsilon)
