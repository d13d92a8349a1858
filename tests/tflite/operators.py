"""Make one small graph for each operator and type of element, whether or not anything runs it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace

import numpy as np

from gossamer.codegen import ir
from gossamer.codegen.formats.schema import KINDS
from gossamer.codegen.ir import DType, Graph, Tensor
from tests.tflite.single import Array, int32, one_operator, plain, quantized

TYPES = (DType.BOOL, DType.INT8, DType.UINT8, DType.INT16, DType.INT32, DType.INT64, DType.FLOAT32)
UNARY = """
ABS CEIL COS ELU EXP FLOOR HARD_SWISH L2_NORMALIZATION LEAKY_RELU LOG LOGICAL_NOT LOGISTIC LOG_SOFTMAX NEG RELU RELU6
ROUND RSQRT SIN SOFTMAX SQRT SQUARE TANH ZEROS_LIKE
""".split()
BINARY = "ADD DIV FLOOR_DIV FLOOR_MOD MAXIMUM MINIMUM MUL SQUARED_DIFFERENCE SUB".split()
COMPARISONS = "EQUAL GREATER GREATER_EQUAL LESS LESS_EQUAL NOT_EQUAL".split()
LOGICAL = ["LOGICAL_AND", "LOGICAL_OR"]  # tflite-micro takes the bytes of any type for bools
_FIXED = {  # the scales and zero points that these outputs must have
    ("LOGISTIC", DType.INT8): (2**-8, -128),
    ("SOFTMAX", DType.INT8): (2**-8, -128),
    ("TANH", DType.INT8): (2**-7, 0),
    ("L2_NORMALIZATION", DType.INT8): (2**-7, 0),
    ("LOG_SOFTMAX", DType.INT8): (2**-4, 127),
    **{(kind, DType.INT16): (2**-15, 0) for kind in ("LOGISTIC", "SOFTMAX", "TANH")},
}
_SCALES = {DType.INT8: 0.05, DType.UINT8: 0.05, DType.INT16: 0.001}


def typed(name: str, shape: Sequence[int], dtype: DType, scale: float | None = None, zero_point: int = 0) -> Tensor:
    """Make an activation, with a scale if its type has one."""
    return Tensor(
        name, tuple(shape), dtype, quantized(scale or _SCALES[dtype], zero_point) if dtype in _SCALES else None
    )


def graph_of(kind: str, inputs: Sequence[Tensor], output: Tensor | list[Tensor], **options: object) -> Graph:
    """Make a graph of one operator, with its default options but for these."""
    return one_operator(kind, inputs, output, KINDS[kind].options(**options))


def every_operator(dtype: DType) -> Iterator[Graph]:
    """Yield the operators without weights or state, with a first input or values of this type."""

    def of(
        kind: str, shapes: Sequence[Sequence[int]], more: Sequence[Tensor], out: Sequence[int], **options: object
    ) -> Graph:
        inputs = [typed(f"x{at}", shape, dtype) for at, shape in enumerate(shapes)]
        return graph_of(kind, [*inputs, *more], typed("y", out, dtype, *_FIXED.get((kind, dtype), ())), **options)

    x, image, two = typed("x", (2, 3, 4), dtype), [(1, 4, 4, 4)], [(2, 3, 4), (3, 1)]
    around, zeros = int32("around", [[0, 1], [1, 0], [0, 0]]), int32("zeros", [[0, 0], [0, 0]])
    yield from (of(kind, [(2, 12)], [], (2, 12)) for kind in UNARY)
    yield from (of(kind, two, [], x.shape) for kind in BINARY)
    for kind in [*COMPARISONS, *(LOGICAL if dtype is DType.BOOL else ())]:
        yield graph_of(kind, [x, typed("w", (3, 1), dtype)], plain("y", x.shape, DType.BOOL))
    for kind in ("MEAN", "SUM", "REDUCE_ALL", "REDUCE_MAX", "REDUCE_MIN"):
        yield of(kind, [x.shape], [int32("axes", [1])], (2, 4))
    for kind in ("ARG_MAX", "ARG_MIN"):
        yield graph_of(kind, [x, int32("axis", 1)], plain("y", (2, 4), DType.INT32))
    for kind in ("AVERAGE_POOL_2D", "L2_POOL_2D", "MAX_POOL_2D"):
        yield of(kind, image, [], (1, 2, 2, 4), window=(3, 3), stride=(2, 2), padding=ir.Padding.SAME)
    for kind in ("RESIZE_BILINEAR", "RESIZE_NEAREST_NEIGHBOR"):
        yield of(kind, image, [int32("size", [6, 6])], (1, 6, 6, 4))
    yield of("PRELU", [x.shape], [typed("slope", (4,), DType.INT8 if dtype is DType.INT16 else dtype)], x.shape)
    yield of("ADD_N", [x.shape] * 6, [], x.shape)
    yield of("CUMSUM", [x.shape], [int32("axis", 1)], x.shape)
    yield of("BATCH_MATMUL", [x.shape, (4, 5)], [], (2, 3, 5))
    yield graph_of("CAST", [x], plain("y", x.shape, DType.FLOAT32))
    yield graph_of("DEQUANTIZE", [x], plain("y", x.shape, DType.FLOAT32))
    yield graph_of(
        "QUANTIZE",
        [replace(x, quantization=quantized(0.03)) if dtype is DType.INT32 else x],
        typed("y", x.shape, DType.INT8, 0.1),
    )
    yield graph_of(
        "SELECT_V2", [plain("if", (2, 1, 4), DType.BOOL), x, typed("w", (3, 1), dtype)], replace(x, name="y")
    )
    yield graph_of("FILL", [int32("shape", x.shape), typed("value", (), dtype)], replace(x, name="y"))
    yield graph_of("EMBEDDING_LOOKUP", [int32("rows", [1, 0, 1]), x], typed("y", (3, 3, 4), dtype))
    yield graph_of("SPLIT", [int32("axis", 0), x], [typed(name, (1, 3, 4), dtype) for name in "yz"], count=2)
    parts = [typed("y", (2, 1, 4), dtype), typed("z", (2, 2, 4), dtype)]
    yield graph_of("SPLIT_V", [x, int32("sizes", [1, 2]), int32("axis", 1)], parts, count=2)
    yield graph_of("UNPACK", [x], [typed(name, (3, 4), dtype) for name in "yz"], count=2)
    yield of("BATCH_TO_SPACE_ND", [(4, 2, 2, 1)], [int32("block", [2, 2]), zeros], (1, 4, 4, 1))
    yield of("BROADCAST_TO", [(3, 1)], [int32("shape", x.shape)], x.shape)
    yield of("CONCATENATION", [x.shape] * 2, [], (2, 6, 4), axis=1)
    yield of("DEPTH_TO_SPACE", image, [], (1, 8, 8, 1), size=2)
    yield of("DYNAMIC_UPDATE_SLICE", [x.shape, (1, 2, 2)], [int32("start", [1, 0, 1])], x.shape)
    yield of("EXPAND_DIMS", [x.shape], [int32("axis", 0)], (1, 2, 3, 4))
    yield of("GATHER", [x.shape], [int32("indices", [[2, 0], [1, 1]])], (2, 2, 4), axis=1, batch_dims=1)
    yield of("GATHER_ND", [x.shape], [int32("indices", [[1, 2], [0, 1], [1, 0]])], (3, 4))
    yield of("MIRROR_PAD", [x.shape], [around], (3, 4, 4))
    yield of("PACK", [x.shape] * 2, [], (2, 2, 3, 4), count=2)
    yield of("PAD", [x.shape], [around], (3, 4, 4))
    yield of("PADV2", [x.shape], [around, typed("value", (), dtype)], (3, 4, 4))
    yield of("RESHAPE", [x.shape], [int32("shape", [6, 4])], (6, 4))
    yield of("REVERSE_V2", [x.shape], [int32("axes", [1])], x.shape)
    yield of("SLICE", [x.shape], [int32("begin", [0, 1, 1]), int32("size", [2, 2, 2])], (2, 2, 2))
    yield of("SPACE_TO_BATCH_ND", image, [int32("block", [2, 2]), zeros], (4, 2, 2, 4))
    yield of("SPACE_TO_DEPTH", image, [], (1, 2, 2, 16), size=2)
    yield of("SQUEEZE", image, [], (4, 4, 4))
    yield of(
        "STRIDED_SLICE",
        [x.shape],
        [int32("begin", [0] * 3), int32("end", x.shape), int32("step", [1, 2, 2])],
        (2, 2, 2),
    )
    yield of("TRANSPOSE", [x.shape], [int32("order", [2, 0, 1])], (4, 2, 3))


def harmless_inputs(graph: Graph, count: int = 4) -> list[list[Array]]:
    """Draw inputs on which tflite-micro neither aborts nor overflows: no zero divisors, no negative roots."""
    draw, kind = np.random.default_rng(0), graph.operators[0].kind

    def values(tensor: Tensor) -> Array:
        if tensor.dtype is DType.BOOL:
            return np.asarray(draw.random(tensor.shape) < 0.7)
        most = 3 if kind in COMPARISONS else 7 if kind == "DIV" else 20_000 if tensor.dtype is DType.INT16 else 127
        sizes = draw.integers(1, most + 1, tensor.shape) / (7 if tensor.dtype is DType.FLOAT32 else 1)
        is_signed = tensor.dtype is not DType.UINT8 and kind not in ("LOG", "RSQRT", "SQRT")
        if kind == "DIV" and tensor is graph.inputs[0]:
            sizes = sizes * 9
        return np.asarray(sizes * draw.choice([-1, 1] if is_signed else [1], tensor.shape)).astype(tensor.dtype.numpy)

    return [[values(tensor) for tensor in graph.inputs] for _ in range(count)]
