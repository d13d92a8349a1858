"""Models of uint8, converted by --quantize, against LiteRT's reference kernels running the original file."""

from __future__ import annotations

import re
from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer.codegen.formats.read import read_model
from gossamer.codegen.formats.write import write
from gossamer.codegen.ir import (
    AxisOptions,
    ConvOptions,
    DenseOptions,
    DType,
    FusedOptions,
    Graph,
    Operator,
    Padding,
    Tensor,
)
from gossamer.codegen.quantization.unsigned import to_signed
from tests.tflite.single import Array, int32, litert, of_operators, quantized, random_inputs, tflite_micro
from tests.tflite.together import both_ways


def uint8(name: str, shape: tuple[int, ...], scale: float, zero_point: int, data: Array | None = None) -> Tensor:
    return Tensor(name, shape, DType.UINT8, quantized(scale, zero_point), None if data is None else data.astype("u1"))


def old_model(weight_zero: int) -> Graph:
    """Return a model as TensorFlow 1 wrote them: the range of `a` stands for a RELU6, and joined scales differ."""
    draw = np.random.default_rng(weight_zero)
    x, a = uint8("x", (1, 5, 5, 3), 1 / 128, 128), uint8("a", (1, 5, 5, 4), 6 / 255, 0)
    b, c = uint8("b", a.shape, 0.1, 120), uint8("c", a.shape, 0.125, 100)
    both, y = uint8("both", (1, 5, 5, 8), 0.125, 100), uint8("y", (1, 6), 0.25, 130)

    def layer(source: Tensor, shape: tuple[int, ...], scale: float, channels: int) -> list[Tensor | None]:
        weights = uint8(f"{source.name}_w", shape, scale, weight_zero, draw.integers(1, 256, shape))
        return [source, weights, int32(f"{source.name}_b", draw.integers(-999, 999, channels), source.scale * scale)]

    same = ConvOptions(Padding.SAME)
    operators = [
        Operator("CONV_2D", layer(x, (4, 3, 3, 3), 1 / 64, 4), [a], same),
        Operator("DEPTHWISE_CONV_2D", layer(a, (1, 3, 3, 4), 1 / 256, 4), [b], same),
        Operator("ADD", [a, b], [c], FusedOptions()),
        Operator("CONCATENATION", [c, b], [both], AxisOptions(3)),
        Operator("FULLY_CONNECTED", layer(both, (6, 200), 1 / 512, 6), [y], DenseOptions()),
    ]
    return of_operators(operators, [y, c])


@pytest.mark.parametrize(("weight_zero", "steps"), [(128, 0), (110, 2)])
def test_outputs_are_those_of_the_original_less_128(weight_zero: int, steps: int) -> None:
    pytest.importorskip("ai_edge_litert")
    graph = old_model(weight_zero)
    inputs = random_inputs(graph, 20)
    signed = tflite_micro(to_signed(graph), [[(x ^ 128).view(np.int8)] for (x,) in inputs])
    for position, most in enumerate((steps + 1, steps)):  # y follows a rescaling, which rounds in another way
        expected = np.array([outputs[position] for outputs in litert(graph, inputs)], int)
        assert expected.std() > 10
        assert np.abs(np.array([outputs[position] for outputs in signed], int) + 128 - expected).max() <= most


@both_ways
def test_the_option_converts_and_reports(tmp_path: Path) -> None:
    model, raw = write(old_model(110)), np.random.default_rng(0).integers(0, 256, (20, 5, 5, 3))
    with pytest.raises(gs.GossamerError, match="uint8 model.*--quantize"):
        gs.export(model, out=tmp_path)
    with pytest.raises(gs.GossamerError, match="0 to 255.*-1 to 0.992"):
        gs.export(model, out=tmp_path, quantize=raw)
    assert not list(tmp_path.iterdir())
    reports = {gs.export(model, out=tmp_path, quantize=x).report for x in (raw.astype("u1"), raw / 128 - 1)}
    (report,) = reports
    assert float(re.findall(r"(\S+) at most, over 20 samples", report)[0]) < 0.5  # Two steps of the output.
    assert read_model(tmp_path / "model.tflite").inputs[0].dtype is DType.INT8
