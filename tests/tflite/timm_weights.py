"""Draw weights with the names and shapes of timm's mobilenetv3_small_050, and a picture to run them on."""

from __future__ import annotations

import numpy as np

from tests.tflite.single import Array

# Block, expanded channels, window, channels of squeeze-and-excitation, output channels.
_BLOCKS = """
    1.0 40 3 0 16, 1.1 56 3 0 16, 2.0 64 5 16 24, 2.1 144 5 40 24, 2.2 144 5 40 24, 3.0 72 5 24 24, 3.1 72 5 24 24,
    4.0 144 5 40 48, 4.1 288 5 72 48, 4.2 288 5 72 48
"""


def mobilenet_v3_weights() -> dict[str, Array]:
    draw, weights = np.random.RandomState(0), {}

    def conv(name: str, norm: str | None, outputs: int, inputs: int, window: int = 1) -> None:
        weights[f"{name}.weight"] = draw.normal(0, 1.3 / window / inputs**0.5, (outputs, inputs, window, window))
        if norm is None:
            weights[f"{name}.bias"] = draw.normal(0, 1, outputs)
            return
        for part, middle in (("weight", 1), ("bias", 0), ("running_mean", 0), ("running_var", 1)):
            weights[f"{norm}.{part}"] = middle + draw.uniform(-0.3, 0.3, outputs)

    def gate(block: str, channels: int, squeezed: int) -> None:
        conv(f"{block}.se.conv_reduce", None, squeezed, channels)
        conv(f"{block}.se.conv_expand", None, channels, squeezed)

    conv("conv_stem", "bn1", 16, 3, 3)
    conv("blocks.0.0.conv_dw", "blocks.0.0.bn1", 16, 1, 3)
    gate("blocks.0.0", 16, 8)
    conv("blocks.0.0.conv_pw", "blocks.0.0.bn2", channels := 8, 16)
    for name, *sizes in map(str.split, _BLOCKS.split(",")):
        block, (expanded, window, squeezed, outputs) = f"blocks.{name}", map(int, sizes)
        conv(f"{block}.conv_pw", f"{block}.bn1", expanded, channels)
        conv(f"{block}.conv_dw", f"{block}.bn2", expanded, 1, window)
        if squeezed:
            gate(block, expanded, squeezed)
        conv(f"{block}.conv_pwl", f"{block}.bn3", channels := outputs, expanded)
    conv("blocks.5.0.conv", "blocks.5.0.bn1", 288, channels)
    return {name: values.astype(np.float32) for name, values in weights.items()}


def picture() -> Array:
    """Return pixels [96, 96, 3] of waves that differ by colour and by place."""
    rows, columns, colours = np.mgrid[:96, :96, :3]
    return np.rint(128 + 120 * np.sin(rows * columns / 150 + rows * (colours - 1) / 9)).astype(np.uint8)
