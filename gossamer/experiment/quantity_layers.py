"""Convert between the layers of a regression and those of boards that learn it (SPEC.md 16.18).

A run folder records the boards' layers, and its report shows the user's.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from gossamer.spec.constants import QUANTITY_BYTES, QUANTITY_RANGES


def count_inputs(model: Mapping[str, Any]) -> Any:
    """Return the number of values that a table [model] reads, or None if it does not say."""
    match model:
        case {"layers": [int(inputs), _, *_]}:
            return inputs
        case {"input": [int(height), int(width), int(channels)]}:
            return height * width * channels
    return None


def widened(model: Mapping[str, Any], features: int) -> dict[str, Any]:
    """Return the table [model] that boards run for the user's, which must end in a dense layer."""
    return _with_ends(model, features + QUANTITY_BYTES, QUANTITY_RANGES)


def narrowed(model: Mapping[str, Any]) -> dict[str, Any]:
    """Return the user's table [model] for the one that boards run."""
    return _with_ends(model, count_inputs(model) - QUANTITY_BYTES, 1)


def _with_ends(model: Mapping[str, Any], inputs: int, outputs: int) -> dict[str, Any]:
    *layers, last = model["layers"]
    layers.append(outputs if isinstance(last, int) else last | {"width": outputs})
    if isinstance(layers[0], int):
        return {**model, "layers": [inputs, *layers[1:]]}
    return {**model, "input": [1, 1, inputs], "layers": layers}
