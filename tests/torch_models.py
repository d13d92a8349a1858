"""Small models with their PyTorch equivalents, whose parameters are one flat vector in Gossamer's order."""

from __future__ import annotations

from typing import Any

PERCEPTRON: dict[str, Any] = {"layers": [64, 7, 5, 10]}
CNN: dict[str, Any] = {
    "input": [8, 8, 1],
    "layers": [
        {"kind": "conv", "filters": 3, "kernel": 3, "stride": 2, "activation": "relu"},
        {"kind": "dropout", "rate": 0.25},
        {"kind": "dense", "width": 10},
    ],
}


def loss_of(model: dict[str, Any], w: Any, x: Any, labels: Any) -> Any:
    """Return the mean cross-entropy of tensors x [n, 64] and labels [n], without dropout."""
    from torch.nn import functional

    if model is CNN:
        filters, bias, matrix, last_bias = w.split([27, 3, 270, 10])
        maps = functional.conv2d(x.reshape(-1, 1, 8, 8), filters.reshape(3, 1, 3, 3), bias, stride=2).relu()
        logits = maps.permute(0, 2, 3, 1).flatten(1) @ matrix.reshape(10, 27).T + last_bias
        return functional.cross_entropy(logits, labels)
    widths = model["layers"]
    for before, after in zip(widths, widths[1:], strict=False):
        matrix, bias, w = w[: before * after], w[before * after :][:after], w[(before + 1) * after :]
        logits = x @ matrix.reshape(after, before).T + bias
        x = logits.relu()
    return functional.cross_entropy(logits, labels)
