"""Choose which activations a node keeps for the backward pass, and which it computes again (SPEC.md 3.9)."""

from __future__ import annotations

from gossamer.spec.constants import LAYERS_MAX, LayerKind
from gossamer.spec.nn.model import Model

_IN_PLACE = (LayerKind.FLATTEN, LayerKind.DROPOUT)


def _may_cut(model: Model, number: int, lowest: int) -> bool:
    """Tell whether a segment may begin at a layer above the lowest one that learns."""
    if number >= LAYERS_MAX or any(layer.kind in _IN_PLACE for layer in model.layers[number - 1 : number + 1]):
        return False
    return not any(layer.has_source and lowest <= layer.source < number - 1 for layer in model.layers[number:])


def best_cuts(model: Model, lowest: int) -> int:
    """Return the cuts with the smallest activation memory, one bit per layer; 0 if recomputing saves nothing.

    `lowest` is the lowest layer that learns. Among equally small choices, the last segment is the longest, because
    that one is never computed again.
    """
    if all(layer.kind is LayerKind.DENSE and not layer.frozen for layer in model.layers):
        return 0
    if model.statistics.size:
        return 0
    shapes = zip(model.layers, model.shapes[1:], strict=True)
    sizes = [0 if layer.kind in _IN_PLACE else shape.numbers for layer, shape in shapes]
    starts = [lowest, *(number for number in range(lowest + 1, len(sizes)) if _may_cut(model, number, lowest))]
    best: dict[int, tuple[int, int]] = {}  # by a segment's first layer: the numbers held above its input, and the cuts
    for start in reversed(starts):
        choices = [
            (max(sum(sizes[start:cut]), sizes[cut - 1] + held), cuts | 1 << cut) for cut, (held, cuts) in best.items()
        ]
        best[start] = min([(sum(sizes[start:]), 0), *choices])
    return best[lowest][1]


def recomputed_layers(cuts: int, lowest: int) -> list[int]:
    """Return the layers that run forward a second time: all below the highest cut, except each segment's last."""
    return [number for number in range(lowest, cuts.bit_length() - 1) if not cuts >> number + 1 & 1]
