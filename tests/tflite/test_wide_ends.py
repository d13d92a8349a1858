"""int16 and int32 at the ends of int8 models: conversions, and softmax to int16, as tflite-micro has them."""

from __future__ import annotations

import numpy as np
import pytest

from gossamer.codegen.ir import DType, Graph, ModelError, Options, SoftmaxOptions, Tensor
from gossamer.codegen.program import compile_graph
from tests.tflite.agree import agree, drawn_scale
from tests.tflite.conftest import Compared
from tests.tflite.single import int8, one_operator, plain, quantized, random_inputs
from tests.tflite.together import both_ways

FROM, TO = (DType.INT8, DType.INT16, DType.FLOAT32), (DType.INT8, DType.INT16, DType.INT32, DType.FLOAT32)


def end(name: str, dtype: DType, draw: np.random.Generator) -> Tensor:
    if dtype is DType.FLOAT32:
        return plain(name, (1, 500), dtype)
    scale = drawn_scale(draw, 0.01, 0.1) / {DType.INT8: 1, DType.INT16: 256, DType.INT32: 4096}[dtype]
    # tflite-micro demands a zero point of 0 of other integers nowhere, converters give none other.
    zero_point = int(draw.integers(-128, 128)) if dtype is DType.INT8 else int(draw.choice([0, 0, -300]))
    return Tensor(name, (1, 500), dtype, quantized(scale, zero_point))


@both_ways
def test_conversions_agree(compared: Compared) -> None:
    graphs = []
    for seed in range(60):
        draw = np.random.default_rng(seed)
        source, output = FROM[seed % 3], TO[seed // 3 % 4]
        if source is output or (source, output) == (DType.FLOAT32, DType.INT32):
            continue
        kind = "DEQUANTIZE" if output is DType.FLOAT32 else "QUANTIZE"
        graphs.append(one_operator(kind, [end("x", source, draw)], end("y", output, draw), Options()))
    agree(graphs, lambda graph: random_inputs(graph, 4), compared, "conversions of wide integers")


@pytest.mark.long
def test_conversions_of_int32_agree(compared: Compared) -> None:
    draw = np.random.default_rng(0)
    graphs = [one_operator("QUANTIZE", [end("x", DType.INT32, draw)], end("y", to, draw), Options()) for to in TO[:2]]
    coarse = Tensor("x", (1, 500), DType.INT32, quantized(0.08))
    graphs.append(one_operator("QUANTIZE", [coarse], int8("y", (1, 500)), Options()))
    agree(
        graphs,
        lambda graph: [[x >> by] for (x,) in random_inputs(graph, 2) for by in (11, 24)],
        compared,
        "conversions of wide integers",
    )


def softmax(scale: float, zero_point: int = -32768) -> Graph:
    y = Tensor("y", (3, 11), DType.INT16, quantized(scale, zero_point))
    return one_operator("SOFTMAX", [int8("x", (3, 11), 0.07, 4)], y, SoftmaxOptions())


def test_softmax_to_int16_agrees(compared: Compared) -> None:
    agree([softmax(2**-16)], lambda graph: random_inputs(graph, 50), compared, "softmax to int16")


def test_another_scale_is_refused() -> None:
    with pytest.raises(ModelError, match="zero point 0, not"):
        compile_graph(softmax(2**-15, 0))
