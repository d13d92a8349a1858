"""Expand the sparse constants of a .tflite file.

Source: the comments on `SparsityParameters` in TensorFlow Lite's schema, which follows the TACO format.
"""

from __future__ import annotations

from math import prod
from typing import Any, Final

import numpy as np
import tflite
from numpy.typing import NDArray

from gossamer.codegen.formats.vectors import FileError, Vectors

_LEVELS_MOST: Final = 16
_EXPANSION_MOST: Final = 64  # The ratio of dense elements to bytes of the file that bounds the reader's memory.
_INDEX_TABLES: Final = {
    tflite.SparseIndexVector.Int32Vector: tflite.Int32Vector,
    tflite.SparseIndexVector.Uint16Vector: tflite.Uint16Vector,
    tflite.SparseIndexVector.Uint8Vector: tflite.Uint8Vector,
}
_DAMAGED: Final = "its sparse indices do not fit its shape and its values"


def expand(values: NDArray[Any], shape: tuple[int, ...], sparsity: Any, vectors: Vectors) -> NDArray[Any]:
    """Return the dense array of the stored values, with zeros elsewhere. Raises FileError."""
    vectors.spend(prod(shape) // _EXPANSION_MOST)
    order = vectors.numbers(sparsity, "TraversalOrder", _LEVELS_MOST)
    blocked = vectors.numbers(sparsity, "BlockMap", _LEVELS_MOST)
    levels = [sparsity.DimMetadata(at) for at in range(vectors.count(sparsity, "DimMetadata", _LEVELS_MOST))]
    if not levels or len(levels) != len(order) or sorted(order) != list(range(len(shape) + len(blocked))):
        raise FileError(_DAMAGED)

    # An axis with blocks is traversed as two: the blocks, and the elements within a block.
    lengths = list(shape)
    steps = [prod(shape[axis + 1 :]) for axis in range(len(shape))]
    for inner, axis in enumerate(blocked, len(shape)):
        block = levels[order.index(inner)].DenseSize()
        if not 0 <= axis < len(shape) or block < 1 or lengths[axis] % block:
            raise FileError(_DAMAGED)
        lengths.append(block)
        steps.append(steps[axis])
        lengths[axis] //= block
        steps[axis] *= block

    offsets = np.zeros(1, np.int64)
    for axis, level in zip(order, levels, strict=True):
        counts, indices = _children(level, len(offsets), lengths[axis], vectors)
        offsets = offsets.repeat(counts) + indices * steps[axis]
    if len(offsets) != len(values):
        raise FileError(_DAMAGED)
    dense = np.zeros(prod(shape), values.dtype)
    dense[offsets] = values
    return dense.reshape(shape)


def _children(level: Any, parents: int, length: int, vectors: Vectors) -> tuple[NDArray[np.int64], NDArray[np.int64]]:
    """Return how many indices of an axis are stored under each entry of the level above, and those indices."""
    if level.Format() == tflite.DimensionType.DENSE:
        return np.full(parents, length), np.tile(np.arange(length), parents)
    counts = np.diff(_integers(level.ArraySegmentsType(), level.ArraySegments(), vectors))
    indices = _integers(level.ArrayIndicesType(), level.ArrayIndices(), vectors)
    if len(counts) != parents or counts.sum() != len(indices):
        raise FileError(_DAMAGED)
    if ((counts < 0) | (counts > length)).any() or ((indices < 0) | (indices >= length)).any():
        raise FileError(_DAMAGED)
    return counts, indices


def _integers(kind: int, union: Any, vectors: Vectors) -> NDArray[np.int64]:
    if kind not in _INDEX_TABLES or union is None:
        raise FileError(_DAMAGED)
    table = _INDEX_TABLES[kind]()
    table.Init(union.Bytes, union.Pos)
    values = vectors.array(table, "Values")
    vectors.spend(values.nbytes)
    return values.astype(np.int64)
