"""Streaming models, against tflite-micro running the original file on every window."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer.codegen.formats.read import parse_model, read_model
from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection.check import FROM_C_LIBRARY
from gossamer.codegen.ir import (
    AxisOptions,
    ConvOptions,
    DenseOptions,
    FusedOptions,
    Graph,
    ModelError,
    Operator,
    OperatorError,
    Options,
    Padding,
    PoolOptions,
    ReduceOptions,
    ReshapeOptions,
    Tensor,
)
from gossamer.codegen.passes import fold, shapes
from gossamer.codegen.passes.shape_rules import output_shapes
from gossamer.codegen.passes.streaming import stream
from gossamer.native import FAST
from tests.outside import outside
from tests.tflite.agree import ours
from tests.tflite.random_graphs import random_graph
from tests.tflite.single import Array, int8, int32, of_operators
from tests.tflite.test_cutting import answers
from tests.tflite.test_random_graphs import kinds_to_draw

Sets = list[list[Array]]


class Net:
    """Grow an int8 model over time, [1, rows, 3, 2] or as Conv1D has it, [1, 1, rows, 2]."""

    def __init__(self, rows: int, axis: int = 1, seed: int = 0) -> None:
        self.draw, self.axis = np.random.default_rng(seed), axis
        self.operators: list[Operator] = []
        self.y = int8("x", (1, rows, 3, 2) if axis == 1 else (1, 1, rows, 2), zero_point=5)

    def add(self, kind: str, inputs: list[Tensor | None], options: Options) -> Net:
        operator = Operator(kind, inputs, [int8(f"y{len(self.operators)}", (), zero_point=5)], options)
        (operator.output.shape,) = output_shapes(operator)
        self.operators.append(operator)
        self.y = operator.output
        return self

    def pair(self, in_time: int) -> tuple[int, int]:
        return (in_time, 1) if self.axis == 1 else (1, in_time)

    def numbers(self, values: object) -> Tensor:
        return int32(f"n{self.draw.integers(1 << 30)}", np.array(values))

    def weights(self, *shape: int) -> Tensor:
        scale = 0.015 / np.sqrt(np.prod(shape[1:]))
        return int8(f"w{len(self.operators)}", shape, scale, data=self.draw.integers(-127, 128, shape))

    def conv(self, window: int, stride: int = 1, dilation: int = 1, padding: Padding = Padding.VALID) -> Net:
        weights = self.weights(self.y.shape[3], *self.pair(window), self.y.shape[3])
        return self.add("CONV_2D", [self.y, weights], ConvOptions(padding, self.pair(stride), self.pair(dilation)))

    def pool(self, window: int, stride: int) -> Net:
        kind = str(self.draw.choice(["MAX_POOL_2D", "AVERAGE_POOL_2D"]))
        return self.add(kind, [self.y], PoolOptions(Padding.VALID, self.pair(stride), self.pair(window)))

    def pad(self, before: int, after: int = 0) -> Net:
        around = [(before, after) if axis == self.axis else (0, 0) for axis in range(4)]
        return self.add("PAD", [self.y, self.numbers(around)], Options())

    def crop(self, start: int, count: int) -> Net:
        begin = [start if axis == self.axis else 0 for axis in range(4)]
        size = [count if axis == self.axis else -1 for axis in range(4)]
        return self.add("SLICE", [self.y, self.numbers(begin), self.numbers(size)], Options())

    def residual(self, start: int, kind: str) -> Net:
        x, y = self.y, self.conv(3).y
        self.y = x
        self.crop(start, y.shape[self.axis])
        return self.add(kind, [y, self.y], FusedOptions() if kind == "ADD" else AxisOptions(3))

    def mean(self) -> Net:
        return self.add("MEAN", [self.y, self.numbers([1, 2])], ReduceOptions(keep_dims=True))

    def dense(self) -> Net:
        self.add("RESHAPE", [self.y, self.numbers([1, -1])], ReshapeOptions())
        return self.add("FULLY_CONNECTED", [self.y, self.weights(4, self.y.size), None], DenseOptions())

    def graph(self) -> Graph:
        return of_operators(self.operators, [self.y])


def random_net(seed: int) -> Graph:
    draw = np.random.default_rng(seed)

    def number(least: int, most: int) -> int:
        return int(draw.integers(least, most + 1))

    net = Net(number(20, 60), number(1, 2), seed).conv(number(2, 4), number(1, 2))
    layers: list[Callable[[], Net]] = [
        lambda: net.conv(number(1, 4), number(1, 3)),
        lambda: net.conv(number(2, 3), dilation=number(2, 3)),
        lambda: net.conv(1, number(1, 2), padding=Padding.SAME),
        lambda: net.pool(number(1, 3), number(1, 3)),
        lambda: net.pad(2).conv(3),
        lambda: net.residual(number(0, 2), "ADD"),
        lambda: net.residual(number(0, 2), "CONCATENATION"),
    ]
    for _ in range(number(1, 5)):
        if net.y.shape[net.axis] >= 8:
            layers[number(0, len(layers) - 1)]()
    ends: list[Callable[[], Net]] = [lambda: net, net.mean, net.dense, lambda: net.crop(net.y.shape[net.axis] - 1, 1)]
    return ends[number(0, 3)]().graph()


def signal(original: Graph, streaming: Graph, seed: int) -> tuple[Sets, Sets]:
    """Return the chunks of a random signal, and the windows that end with its last chunks."""
    (whole,), (new,) = original.inputs, streaming.inputs
    filled = -(-whole.size // new.size)
    values = np.random.default_rng(seed).integers(-128, 128, (filled + 3) * new.size).astype(whole.dtype.numpy)
    ends = range(filled * new.size, len(values) + 1, new.size)
    windows = [[values[end - whole.size : end].reshape(whole.shape)] for end in ends]
    return [[chunk] for chunk in values.reshape(-1, *new.shape)], windows


def assert_equal(found: Sets, expected: Sets, what: str) -> None:
    """Compare the last invocations with the windows; an output with a time axis holds the last rows."""
    for mine, theirs in zip(found[-len(expected) :], expected, strict=True):
        for new, whole in zip(mine, theirs, strict=True):
            assert new.size and new.tobytes() == whole.reshape(-1)[-new.size :].tobytes(), what


def streamed(graph: Graph, rows: int | None = None) -> Graph:
    return stream(fold.fold(shapes.infer(graph)), rows, graph.name).graph


def streaming_equally(originals: list[Graph]) -> Counter[str]:
    """Compare the models that are not refused, and count them by the first word of their names."""
    cases, counts = [], Counter[str]()
    for seed, original in enumerate(originals):
        try:
            graph = streamed(original)
            if seed % 3 == 0:
                graph = streamed(original, 2 * max(graph.inputs[0].shape[1:3]))
        except ModelError, OperatorError:
            continue
        counts[original.name.split("_")[0]] += 1
        cases.append((seed, write(original), write(graph), *signal(original, graph, seed)))
    expected = answers([(original, windows) for _, original, _, _, windows in cases])
    found = answers([(model, chunks) for _, _, model, chunks, _ in cases])
    few = cases[::8]
    compiled = ours([parse_model(case[2], "streaming") for case in few], [case[3] for case in few])
    for case, mine, theirs in zip(cases + few, found + compiled, expected + expected[::8], strict=True):
        assert_equal(mine, theirs, f"model {case[0]}")
    return counts


@pytest.mark.long
def test_random_models_either_stream_with_equal_outputs_or_are_refused() -> None:
    originals = [*map(random_net, range(200)), *(random_graph(seed, kinds_to_draw()) for seed in range(900))]
    counts = streaming_equally(originals)
    assert counts["test"] > 120 and counts["random"] > 30, counts


@pytest.mark.usefixtures("together")
def test_the_first_random_networks_stream() -> None:
    assert streaming_equally([*map(random_net, range(40))])["test"] > 24


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "said"),
    [
        ("senses/models/speech_embedding_int8", "streams 1x8x32x1 per invocation; from invocation 10 on"),
        ("models/knock_uint8_ends", "streams 1x16x1x1 per invocation; from invocation 63 on"),
        ("models/mnist_cnn_float32", "streams 1x8x28x1 per invocation; from invocation 4 on"),
    ],
)
def test_the_c_of_a_public_model_streams(name: str, said: str, tmp_path: Path) -> None:
    path = outside(f"{name}.tflite")
    assert said in gs.export(path, out=tmp_path, stream=True).report
    graph = read_model(tmp_path / "model.tflite")
    chunks, windows = signal(read_model(path), graph, 0)
    found = ours([graph], [chunks], (*FAST, *FROM_C_LIBRARY))[0]  # with the exp that tflite-micro uses
    assert_equal(found, answers([(path.read_bytes(), windows)])[0], name)


def test_only_new_rows_are_computed_and_only_needed_ones_kept() -> None:
    graph = streamed(Net(30).conv(3).pool(2, 2).conv(2, dilation=3).mean().graph())
    assert graph.inputs[0].shape == (1, 2, 3, 2)
    assert [one.output.shape[1] for one in graph.operators if one.kind == "CONV_2D"] == [2, 1]
    assert [variable.before.shape[1] for variable in graph.variables] == [2, 3, 10]  # 30 -> 28 -> 14 -> 11 rows


@pytest.mark.parametrize(
    ("net", "options", "said"),
    [
        (Net(12).conv(3).conv(3, padding=Padding.SAME), {}, r"operator 1 \(CONV_2D\).*SAME padding in time"),
        (Net(12).pad(1, 1).conv(3), {}, r"operator 0 \(PAD\).*pads the end"),
        (Net(12).pad(2).conv(3).mean(), {}, r"operator 2 \(MEAN\).*causal padding"),
        (Net(4).pad(4).conv(5), {}, "causal padding"),
        (Net(12).dense(), {}, "would save nothing"),
        (Net(12).conv(2, 2), {"stream_rows": 3}, "multiple of 2, up to 12"),
        (Net(12).conv(2, 2), {"stream_rows": 0}, "multiple of 2"),
        (Net(12).conv(3).mean(), {"cut": 0, "split": True}, "tail needs the whole window"),
    ],
)
def test_refusals_give_the_reason(net: Net, options: dict[str, int], said: str, tmp_path: Path) -> None:
    with pytest.raises(ModelError, match=said):
        gs.export(write(net.graph()), out=tmp_path, stream=True, **options)
    assert not list(tmp_path.iterdir())


def test_a_streaming_model_is_not_streamed_again(tmp_path: Path) -> None:
    with pytest.raises(ModelError, match="already keeps state"):
        gs.export(write(streamed(Net(12).conv(3).graph())), out=tmp_path, stream=True)
