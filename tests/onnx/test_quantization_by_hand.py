"""The search for types and the choice of ranges, against exhaustive search and figures worked out by hand."""

from __future__ import annotations

import itertools
import math

import numpy as np
import pytest

from gossamer.codegen.inspection import source
from gossamer.codegen.ir import Array, DType, Graph
from gossamer.codegen.program import compile_graph
from gossamer.codegen.quantization import ranges
from gossamer.codegen.quantization.cycles import cycles
from gossamer.codegen.quantization.fidelity import Fidelity, OutputFidelity
from gossamer.codegen.quantization.search import Search
from tests.messages import mentions
from tests.onnx.nets import Net, converted

WIDTHS = (8, 200, 16, 300, 12, 100, 4)
# By type: the cycles of a dense layer's product and result, the bytes of a weight or bias, and cycles to convert.
PRODUCT, RESULT, BYTES = (0.1, 0.2, 4), (4, 6, 45), (1, 1, 4)
CONVERSION = ((0, 3.5, 15), (3.5, 0, 15), (10, 90, 0))


def folded(net: Net) -> Graph:
    return compile_graph(converted(net.model())).graph


def dense_cycles(levels: tuple[int, ...]) -> float:
    layers = zip(levels, WIDTHS, WIDTHS[1:], strict=False)
    computing = sum(500 + m * (n * PRODUCT[at] + RESULT[at] + 8 * (n + 1) * BYTES[at]) for at, n, m in layers)
    return computing + sum(CONVERSION[a][b] * n for a, b, n in zip(levels, levels[1:], WIDTHS[1:], strict=False))


@pytest.mark.parametrize(
    "noises",
    [
        (1e-6, 1e-6, 1e-6, 1e-6, 1e-6, 1e-6),
        (1e-6, 1e-6, 1e-6, 1e-6, 1, 1e-6),
        (1e3, 1e-6, 1e-6, 1e-6, 1e-6, 1e-6),
        (1e-5, 1e3, 1e-5, 8e-3, 1e-5, 3e2),
        (4e-3, 5e-3, 1e3, 6e-3, 2e-3, 4e-3),
    ],
)
def test_the_search_finds_nearly_the_fastest_mix(noises: tuple[float, ...]) -> None:
    """Each layer adds this noise in int8, 10,000 times less in int16 and none in float32. 20 dB allow 0.01."""
    net = Net([1, WIDTHS[0]])
    for inputs, outputs in itertools.pairwise(WIDTHS):
        net.then("MatMul", net.weights(inputs, outputs))

    def noise(levels: Array | tuple[int, ...]) -> float:
        return 1e-10 + sum(each * (1, 1e-4, 0)[level] for each, level in zip(noises, levels, strict=True))

    def simulate(levels: Array) -> Fidelity:
        return Fidelity((OutputFidelity("y", -10 * math.log10(noise(levels)), "", 0),))

    found = Search(folded(net), simulate).best(20, np.zeros(6, int), np.full(6, 2))
    fastest = min(dense_cycles(levels) for levels in itertools.product(range(3), repeat=6) if noise(levels) <= 0.01)
    assert noise(found.levels) <= 0.01
    assert found.cycles == pytest.approx(dense_cycles(tuple(found.levels)))
    assert found.cycles <= 1.04 * fastest  # which it may spend on more accuracy


def test_cycles_of_other_operators() -> None:
    net = Net([1, 2, 6, 4])
    net.then("Conv", net.weights(3, 2, 3, 1)).then("MaxPool", kernel_shape=[2, 3]).then("Tanh")
    found = [cycles(operator, DType.INT16) for operator in folded(net).operators]
    convolution = 500 + 16 * 18 * 0.1 + 48 * 6 + (18 + 3) * 8  # 16 pixels, 18 weights and 3 biases
    assert found == pytest.approx([convolution, 500 + 18 * 6 * 10, 500 + 18 * 32])


def test_channels_are_summarized_over_batches() -> None:
    first, second = (ranges.Channels.of(np.array(rows)) for rows in ([[1, 0], [-2, 4]], [[3, -5]]))
    both = (first + second).times(np.array([2, 3]))
    assert [each.tolist() for each in (both.least, both.most, both.total)] == [[-4, -15], [6, 12], [4, -3]]
    assert (both.active.tolist(), both.count) == ([3, 2], 3)


def test_room_for_new_samples() -> None:
    """The two largest of four peaks exceed the next by 0.015 on average; below, the margin is a quarter of the span."""
    peaks = np.array([[0.1, 0.2, 0.9, 1], [2.9, 2.98, 2.99, 3]])
    margin = 0.015 * math.log(0.015 * 12 * 255**2 / (5 * 10 * 4))
    assert ranges._with_room(peaks, 10) == pytest.approx((-2, 3 + margin))


def test_the_range_of_least_error() -> None:
    """Rounding is simulated for each pair of ends; clipping counts twice."""
    values = np.concatenate([np.random.default_rng(0).laplace(0.3, 0.2, 400_000), [-4, 9], np.zeros(900_000)])
    histogram = ranges._histogram(values, -4, 9)
    assert np.abs(histogram - np.histogram(values[values != 0], 512, (-4, 9))[0]).max() <= 2
    tails = values[(values < -0.4) | (values > 0.9)]

    def error(ends: tuple[float, float]) -> float:
        return 2 * np.square(tails - tails.clip(*ends)).sum() + 400_002 * ((ends[1] - ends[0]) / 255) ** 2 / 12

    shares = np.arange(4, 41, 2) / 40
    least = min(map(error, itertools.product(-4 * shares, 9 * shares)))
    assert error(ranges._least_error(histogram, -4, 9)) < 1.01 * least


def test_the_distance_from_another_runtime() -> None:
    program = compile_graph(converted(Net([1, 4]).then("Abs").model()))
    inputs = [[np.float32([[1, -2, 3, -8]])], [np.float32([[1, 1, 1, np.nan]])]]
    for error, lines in (2**-8, 1), (2**-6, 2):  # a thousandth of 8 is usual
        found = source.compare(program, lambda x, error=error: [abs(x[0]) + np.array([error, 0, 0, 0])], "it", inputs)
        assert len(found) == lines and mentions(found[0], f"it: {error:.2g},", f"average {error / 4:.2g},", "up to 8")
