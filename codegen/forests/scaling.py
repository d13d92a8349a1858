"""Take over the scalers of a pipeline: trees only compare, so a threshold moves to where the scaler has it from.

Each scaler is asked itself, float32 by float32, so that its own rounding is in the thresholds.
"""

from __future__ import annotations

import warnings
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.forests.trees import LEAF, Forest, Missing

# Each rises with every feature and mixes none. (Of others, such as PCA, that does not hold.)
SCALERS: Final = ("StandardScaler", "MinMaxScaler", "MaxAbsScaler", "RobustScaler")
_GREATEST: Final = 0x7F7F_FFFF  # of the finite float32s, as integers in their order; the least is its complement


def can_unscale(forest: Forest) -> bool:
    """Tell whether no split takes 0 for a missing value, which scaling moves."""
    return all({Missing.ZERO_LEFT, Missing.ZERO_RIGHT}.isdisjoint(tree.missing) for tree in forest.trees)


def transformed(scalers: Sequence[Any], x: NDArray[np.float32]) -> Any:
    """Return what scalers make of samples [n, features], one after the other."""
    for scaler in scalers:
        x = scaler.transform(x)
    return x


def unscaled(forest: Forest, transform: Callable[[NDArray[np.float32]], Any]) -> Forest:
    """Return the forest that predicts from features what `forest` does from transformed ones [n, features]."""
    found = [np.unique(np.concatenate([tree.threshold[tree.feature == feature] for tree in forest.trees]))
             for feature in range(forest.features)]  # fmt: skip
    wanted = np.zeros((max(1, *map(len, found)), forest.features), np.float32)
    for feature, thresholds in enumerate(found):
        wanted[: len(thresholds), feature] = thresholds

    def goes_left(keys: NDArray[np.int64]) -> NDArray[np.bool_]:
        with np.errstate(over="ignore", invalid="ignore"), warnings.catch_warnings():
            warnings.simplefilter("ignore", UserWarning)  # that the features have no names here
            return np.asarray(transform(_floats(keys)), np.float32) <= wanted

    low, high = np.full((2, *wanted.shape), ~_GREATEST, np.int64)
    high[:] = _GREATEST
    while (low < high).any():  # find the greatest that still goes left
        middle = (low + high + 1) >> 1
        is_left = goes_left(middle)
        low, high = np.where(is_left, middle, low), np.where(is_left, high, np.maximum(middle - 1, low))
    moved = np.where(goes_left(low), _floats(low), np.float32(-np.inf)) + np.float32(0)
    trees = []
    for tree in forest.trees:
        threshold = tree.threshold.copy()
        for node in np.flatnonzero(tree.feature != LEAF):
            feature = int(tree.feature[node])
            threshold[node] = moved[np.searchsorted(found[feature], tree.threshold[node]), feature]
        missing = [Missing.LEFT if left else Missing.RIGHT for left in tree.missing_goes_left]  # a scaler keeps NaN
        trees.append(replace(tree, threshold=threshold, missing=missing))
    return replace(forest, trees=trees)


def _floats(keys: NDArray[np.int64]) -> NDArray[np.float32]:
    """Return the float32s that integers stand for; below 0 they count down from -0."""
    bits = np.where(keys < 0, keys ^ 0x7FFF_FFFF, keys).astype(np.int32)
    return bits.view(np.float32)
