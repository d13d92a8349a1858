"""QDQ files with activations of 16 bits, against ONNX Runtime."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np
import onnx
import pytest

from gossamer.codegen.inspection.check import random_inputs
from gossamer.codegen.ir import DType, ModelError
from gossamer.codegen.program import compile_graph
from tests.messages import mentions
from tests.onnx.nets import Net, converted, errors, kinds, random_net


def layer(scale: float, zero_point: np.integer[Any]) -> Net:
    net = Net([1, 8], opset=21).rounded(1e-3, np.int16(0))
    return net.then("Gemm", net.integers(net.weights(6, 8)), transB=1).rounded(scale, zero_point)


def test_a_layer_becomes_16x8() -> None:
    graph = converted(layer(2e-3, np.int16(0)).model())
    assert kinds(graph) == ["QUANTIZE", "FULLY_CONNECTED", "DEQUANTIZE"]
    dense = graph.operators[1]
    assert [one.dtype for one in (*dense.inputs, dense.output) if one] == [
        DType.INT16,
        DType.INT8,
        DType.INT64,
        DType.INT16,
    ]
    assert dense.output.scale == np.float32(2e-3)


def test_an_input_without_negative_values_is_converted_first() -> None:
    net = Net([1, 8], opset=21).rounded(1 / 65535, np.uint16(0))
    graph = converted(net.then("Gemm", net.integers(net.weights(6, 8)), transB=1).rounded(1e-3, np.int16(0)).model())
    assert kinds(graph) == ["QUANTIZE", "RELU", "FULLY_CONNECTED", "DEQUANTIZE"]
    assert graph.operators[1].output.dtype is DType.INT16


def test_ranges_that_stand_for_a_relu_or_a_clip_still_clamp() -> None:
    nets = [
        layer(6 / 65535, np.uint16(0)),  # from 0 to 6
        layer(6 / 65535, np.int16(-32768)),
        layer(6 / 65535, np.uint16(65535)),  # from -6 to 0
        layer(3 / 65535, np.uint16(21845)),  # from -1 to 2
        Net([1, 8], opset=21).rounded(3 / 65535, np.uint16(21845)),  # of an input
    ]
    assert max(errors([net.model() for net in nets], 8)) < 3e-4


@pytest.mark.parametrize("name", ["input", "output", "Reshape"])
def test_integers_that_are_not_dequantized_at_once_are_refused(name: str) -> None:
    if name == "input":
        net = Net([1, 4], 21, np.uint16).then("DequantizeLinear", 0.1, np.uint16(5))
    else:
        net = Net([1, 4], 21).then("QuantizeLinear", 0.1, np.uint16(5))
    if name == "Reshape":
        net.then("Reshape", [2, 2]).then("DequantizeLinear", 0.1, np.uint16(5))
    with pytest.raises(ModelError) as refused:
        converted(net.model())
    assert mentions(str(refused.value), "uint16")


@pytest.mark.long
def test_random_layers_of_8_and_16_bits_are_within_rounding() -> None:
    def wide(net: Net) -> None:
        net.proto.opset_import[0].version = 21
        net.rounded(float(net.draw.uniform(2e-3, 3e-3)), np.uint16(net.draw.integers(25_000, 40_000)))

    def either(net: Net) -> None:
        wide(net) if net.draw.integers(2) else net.rounded(float(net.draw.uniform(0.03, 0.05)), np.int8(7))

    models = [random_net(seed, 2, wide if seed < 25 else either).model() for seed in range(50)]
    found = errors(models)
    assert max(found[:25]) < 0.015
    assert max(found[25:]) < 0.11
    for model in models:
        compile_graph(converted(model))


@pytest.mark.long
@pytest.mark.parametrize(("activations", "is_own_domain"), [("QInt16", False), ("QUInt16", True)])
def test_files_of_onnx_runtimes_quantizer(activations: str, is_own_domain: bool, tmp_path: Path) -> None:
    from onnxruntime import quantization

    net = Net([1, 3, 8, 8], opset=17)
    net.then("Conv", net.weights(8, 3, 3, 3), net.weights(8)).then("Relu").then("Conv", net.weights(4, 8, 3, 3))
    net.then("HardSwish").then("GlobalAveragePool").then("Flatten").then("Gemm", net.weights(5, 4), transB=1)
    model = onnx.shape_inference.infer_shapes(net.model())
    # Wider than the inputs of `errors`, because ONNX Runtime saturates earlier at one end of each range.
    samples = ({"x": np.moveaxis(x, -1, 1) * gain} for (x,) in random_inputs(converted(model), 8) for gain in (1, 2))
    reader = type("Reader", (quantization.CalibrationDataReader,), {"get_next": lambda _: next(samples, None)})
    onnx.save(model, tmp_path / "float.onnx")
    quantization.quantize_static(
        tmp_path / "float.onnx",
        tmp_path / "wide.onnx",
        reader(),
        per_channel=True,
        activation_type=quantization.QuantType[activations],
        extra_options={"UseQDQContribOps": is_own_domain},
    )
    wide = onnx.load(tmp_path / "wide.onnx")
    graph = converted(wide)
    assert {one.output.dtype for one in graph.operators[:-1]} == {DType.INT16}
    assert errors([wide], 8)[0] < 2e-3
