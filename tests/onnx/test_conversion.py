"""The converted graph has the operators that it should, and computes what ONNX Runtime does."""

from __future__ import annotations

import re
from pathlib import Path

import numpy as np
import onnx
import pytest
from onnx import helper

from gossamer.codegen.formats.channels import arranged_samples
from gossamer.codegen.formats.onnx.builder import CONVERTERS
from gossamer.codegen.formats.onnx.qoperators import FORMS
from gossamer.codegen.ir import DType, Tensor
from tests.onnx import backend
from tests.onnx.nets import Net, converted, errors, kinds, random_net, random_rounding

STEP = 0.05  # the scale of every quantized output here


def pytorch_cnn() -> Net:
    net = Net(["batch", 3, 12, 10])
    net.then("Conv", net.weights(8, 3, 3, 3), strides=[2, 2], pads=[1] * 4)
    net.then("BatchNormalization", *(net.weights(8) for _ in range(3)), np.full(8, 0.3, np.float32)).then("Relu")
    net.then("Conv", net.weights(8, 1, 3, 3), group=8, pads=[1] * 4).then("Clip", 0.0, 6.0)
    image = net.then("MaxPool", kernel_shape=[2, 2], strides=[2, 2]).last
    # x.view(x.size(0), -1)
    rows = net.then("Shape").then("Gather", np.int64(0)).then("Unsqueeze", [0]).then("Concat", [-1], axis=0).last
    net.node("Reshape", image, rows)
    return net.then("Gemm", net.weights(4, 48), net.weights(4), transB=1).then("Softmax")


def keras_cnn() -> Net:
    net = Net([1, 8, 6, 3]).then("Transpose", perm=[0, 3, 1, 2])
    net.then("Conv", net.weights(4, 3, 3, 3), auto_pad="SAME_UPPER").then("Transpose", perm=[0, 2, 3, 1])
    net.then("Add", net.weights(4)).then("Relu").then("Reshape", [1, -1])
    return net.then("MatMul", net.weights(5, 192).T).then("Add", net.weights(5))


def causal_conv1d() -> Net:
    net = Net([1, 3, 20])
    return net.then("Pad", [0, 0, 4, 0, 0, 0]).then("Conv", net.weights(5, 3, 3), dilations=[2]).then("Relu")


def swapped_spectrogram() -> Net:
    net = Net([1, 6, 8, 1]).then("Transpose", perm=[0, 3, 2, 1])
    return net.then("Conv", net.weights(2, 1, 3, 3)).then("GlobalAveragePool").then("Flatten")


def channel_shuffle() -> Net:
    net = Net([1, 6, 4, 5]).then("Reshape", [1, 2, 3, 4, 5]).then("Transpose", perm=[0, 2, 1, 3, 4])
    return net.then("Reshape", [1, 6, 4, 5]).then("Conv", net.weights(2, 6, 1, 1))


def squeezed_by_if() -> Net:
    net = Net([1, 4, 1]).then("Shape").then("Gather", [2]).then("Equal", [1])
    branches = {
        name: helper.make_graph(
            [helper.make_node(kind, ["x"], [name])], name, [], [helper.make_tensor_value_info(name, 1, None)]
        )
        for name, kind in (("then_branch", "Flatten"), ("else_branch", "Neg"))
    }
    return net.then("If", **branches).then("Tanh")


def old_opset() -> Net:
    """Upsample and Softmax meant something else before opsets 11 and 13."""
    net = Net([1, 2, 3, 4], opset=9).then("Upsample", np.array([1, 1, 2, 2], np.float32), mode="linear")
    return net.then("Clip", min=0.0, max=6.0).then("Softmax")


def quantized(dtype: type, zero_point: int) -> Net:
    net = Net([1, 3, 8, 8]).rounded(0.03, dtype(zero_point))
    net.then("Conv", net.integers(net.weights(6, 3, 3, 3)), net.weights(6), pads=[1] * 4, strides=[2, 2]).then("Relu")
    return net.then("MaxPool", kernel_shape=[3, 3], pads=[1] * 4, strides=[2, 2]).rounded(STEP, dtype(zero_point - 100))


def unsigned_ends() -> Net:
    net = Net([1, 2, 5], dtype=np.uint8).then("DequantizeLinear", 0.01, np.uint8(100))
    return net.then("Conv", net.integers(net.weights(3, 2, 2))).then("QuantizeLinear", STEP, np.uint8(120))


def quantized_hard_sigmoid() -> Net:
    return Net([1, 40]).rounded(0.03, np.int8(0)).then("HardSigmoid").rounded(STEP, np.int8(-128))


def asymmetric_weights() -> Net:
    net = Net([1, 8]).then("QuantizeLinear", 0.02, np.uint8(128))
    weights = (np.arange(32).reshape(8, 4) * 8).astype(np.uint8)
    net.then("QLinearMatMul", 0.02, np.uint8(128), weights, 0.003, np.uint8(90), STEP, np.uint8(128))
    return net.then("DequantizeLinear", STEP, np.uint8(128))


def float_between() -> Net:
    return Net([1, 9]).rounded(0.02, np.int8(0)).then("Exp").rounded(STEP, np.int8(-128))


QUANTIZED_CNN = "QUANTIZE PAD CONV_2D PADV2 MAX_POOL_2D DEQUANTIZE"
# The model; its operators; the shapes of its input and output in the C code.
CASES = {
    "pytorch": (
        pytorch_cnn(),
        "PAD CONV_2D DEPTHWISE_CONV_2D MAX_POOL_2D FULLY_CONNECTED SOFTMAX",
        (1, 12, 10, 3),
        (1, 4),
    ),
    "keras": (keras_cnn(), "CONV_2D FULLY_CONNECTED", (1, 8, 6, 3), (1, 5)),
    "conv1d": (causal_conv1d(), "PAD CONV_2D", (1, 20, 3), (1, 20, 5)),
    "spectrogram": (swapped_spectrogram(), "TRANSPOSE CONV_2D MEAN", (1, 6, 8, 1), (1, 2)),
    "shuffle": (channel_shuffle(), "TRANSPOSE CONV_2D", (1, 6, 4, 5), (1, 4, 5, 2)),
    "if": (squeezed_by_if(), "TANH", (1, 4, 1), (1, 4)),
    "opset 9": (old_opset(), "RESIZE_BILINEAR RELU6 TRANSPOSE SOFTMAX", (1, 3, 4, 2), (1, 2, 6, 8)),
    "int8": (quantized(np.int8, 3), QUANTIZED_CNN, (1, 8, 8, 3), (1, 2, 2, 6)),
    "uint8": (quantized(np.uint8, 131), QUANTIZED_CNN, (1, 8, 8, 3), (1, 2, 2, 6)),
    "uint8 ends": (unsigned_ends(), "QUANTIZE CONV_2D QUANTIZE", (1, 5, 2), (1, 4, 3)),
    "hard sigmoid": (quantized_hard_sigmoid(), "QUANTIZE MUL ADD MUL DEQUANTIZE", (1, 40), (1, 40)),
    "asymmetric": (asymmetric_weights(), "QUANTIZE FULLY_CONNECTED DEQUANTIZE", (1, 8), (1, 4)),
    "float between": (float_between(), "QUANTIZE DEQUANTIZE EXP QUANTIZE DEQUANTIZE", (1, 9), (1, 9)),
}


@pytest.mark.parametrize("name", CASES)
def test_operators_and_layouts(name: str) -> None:
    net, operators, *shapes = CASES[name]
    graph = converted(net.model())
    assert kinds(graph) == operators.split()
    assert [tensor.shape for tensor in (*graph.inputs, *graph.outputs)] == shapes


def test_results_are_those_of_onnx_runtime() -> None:
    found = errors([net.model() for net, *_ in CASES.values()], samples=8)
    for (name, (_, operators, *_)), error in zip(CASES.items(), found, strict=True):
        assert error <= (STEP * 1.001 if "QUANTIZE" in operators else 1e-5), name


@pytest.mark.parametrize(
    ("name", "notes"),
    [
        (
            "pytorch",
            [
                "input x is [batch, 3, 12, 10] in the file; it is taken as 1x3x12x10",
                "input x is 1x12x10x3, channels last (NHWC); the file has 1x3x12x10 (NCHW)",
            ],
        ),
        ("keras", ["input x is 1x8x6x3, as in the file"]),
        (
            "conv1d",
            [
                "input x is 1x20x3, channels last (NLC); the file has 1x3x20 (NCL)",
                "output relu2 is 1x20x5, channels last (NLC); the file has 1x5x20 (NCL)",
            ],
        ),
        ("asymmetric", ["the weights of 1 layer are not symmetric int8, and were rounded again"]),
        ("float between", ["the model is quantized, but these operators compute in float32: EXP"]),
    ],
)
def test_notes_say_what_differs_from_the_file(name: str, notes: list[str]) -> None:
    assert list(converted(CASES[name][0].model()).notes) == notes


def test_the_integers_of_the_file_are_kept() -> None:
    model = CASES["uint8"][0].model()
    stored = next(onnx.numpy_helper.to_array(one) for one in model.graph.initializer if len(one.dims) == 4)
    conv = next(operator for operator in converted(model).operators if operator.kind == "CONV_2D")
    assert np.array_equal(conv.constant(1), stored.transpose(0, 2, 3, 1))
    assert (conv.input(0).zero_point, conv.output.zero_point) == (3, -97)


def test_samples_are_in_the_files_layout_unless_only_ours_fits() -> None:
    tensor, square = (Tensor("x (channels last)", (1, 3, channels), DType.FLOAT32) for channels in (2, 3))
    values = np.arange(6)
    for shape in (1, 2, 3), (1, 1, 2, 3), (1, 6):
        assert arranged_samples(values.reshape(shape), tensor).ravel().tolist() == [0, 3, 1, 4, 2, 5]
    assert arranged_samples(values.reshape(1, 3, 2), tensor).ravel().tolist() == [0, 1, 2, 3, 4, 5]
    assert arranged_samples(np.arange(9).reshape(1, 3, 3), square).ravel().tolist()[:3] == [0, 3, 6]


@pytest.mark.long
def test_gather_counts_negative_indices_from_the_end() -> None:
    table, cases = np.arange(10, dtype=np.float32).reshape(2, 5), []
    for indices in np.arange(-5, 5).reshape(2, 5), np.array(-2):
        net = Net(indices.shape, dtype=np.int64)
        net.node("Gather", table, "x", axis=1)
        cases.append(backend.Case(str(indices.shape), net.model(), [indices], [table[:, indices]]))
    assert list(backend.outcomes(cases).values()) == ["equal", "equal"]
    assert errors([cases[0].model]) == [0]  # random inputs still stay within the table


def test_the_page_lists_every_operator() -> None:
    page = (Path(__file__).parents[2] / "docs" / "models" / "onnx.md").read_text("utf-8")
    table = page.partition("## Operators")[2].partition("\n## ")[0]
    listed = {name for row in re.findall(r"^\| ([A-Z].*?) \|", table, re.MULTILINE) for name in row.split(", ")}
    assert listed == {*CONVERTERS, *FORMS, "Upsample"}


@pytest.mark.long
def test_a_depthwise_transposed_convolution_of_stride_1_is_a_depthwise_one() -> None:
    """Spelling out the groups and the dilation of such layers would take most of GTCRN's time."""
    models = []
    for pads in [10, 1, 10, 1], [0, 0, 0, 0], [3, 2, 0, 0], [5, 1, 5, 1], [11, 0, 0, 0], [0, 0, 0, 3]:
        net = Net([1, 4, 11, 5])
        net.then("ConvTranspose", net.weights(4, 1, 3, 3), net.weights(4), group=4, dilations=[5, 1], pads=pads)
        models.append(net.model())
    assert ["DEPTHWISE_CONV_2D" in kinds(converted(model)) for model in models] == [True] * 4 + [False] * 2
    assert max(errors(models)) < 1e-5


@pytest.mark.long(after=1)
@pytest.mark.parametrize("seeds", [range(30), range(30, 200)], ids=str)
def test_random_networks(seeds: range) -> None:
    assert max(errors([random_net(seed).model() for seed in seeds])) < 1e-4


def test_the_first_random_quantized_layers_are_within_rounding() -> None:
    models = [random_net(seed, 2, random_rounding).model() for seed in range(40)]
    assert max(errors(models)) < 0.11


@pytest.mark.long
def test_random_quantized_layers_are_within_rounding() -> None:
    """Scales are at most 0.05. Pools and fixed scales round twice, and the second layer may amplify a step."""
    found = errors([random_net(seed, 2, random_rounding).model() for seed in range(120)])
    assert max(found) < 0.11
    assert np.mean(np.array(found) > 0.051) < 0.1


@pytest.mark.long
@pytest.mark.slow
def test_the_cases_of_the_standard() -> None:
    """Every case is refused or right, in the generated C and in tflite-micro, and each operator has a right one."""
    cases = backend.cases()
    outcomes = backend.outcomes(cases)
    assert {name: outcome for name, outcome in outcomes.items() if outcome.startswith("wrong")} == {}
    right = [case.model.graph.node[0].op_type for case in cases if outcomes[case.name] == "equal"]
    assert backend.KINDS - set(right) <= {"Cast", "CastLike"}  # whose cases all have a type that no kernel has
    assert len(right) >= 500
