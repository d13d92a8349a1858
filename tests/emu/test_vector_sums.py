"""Sums of every width in the lanes of QACC, at the inputs where a wrong formula or a saturated lane would show.

These run on the cycle model, which computes vector instructions with the same code as the emulator, but faster.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence

import numpy as np
import pytest

from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection import oracle
from gossamer.codegen.ir import Activation, Array, ConvOptions, Graph, Operator, Padding
from gossamer.codegen.program import Program, Settings, Target, compile_graph
from gossamer.codegen.vector import factors as factors_module
from gossamer.twin_emu.cycles import IN_RAM, time_model
from tests.emu.test_vector_models import alone
from tests.tflite.agree import describe
from tests.tflite.layers import Drawn, windows
from tests.tflite.single import int8, int32, random_inputs

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("chain")]

SAMPLES = 8
SEEDS = [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, 6))]


@pytest.fixture
def forms(monkeypatch: pytest.MonkeyPatch) -> list[factors_module.Form]:
    """Record the forms of requantization that the compiler chooses."""
    chosen, fit = [], factors_module.fit

    def recording(*arguments):
        found = fit(*arguments)
        chosen.append(found.form)
        return found

    monkeypatch.setattr(factors_module, "fit", recording)
    return chosen


def assert_equal(graphs: Sequence[Graph], inputs: Sequence[Sequence[Array]]) -> Program:
    """Run models of one input and one output as one model; `inputs` holds the samples of each."""
    operators = [operator for graph in graphs for operator in graph.operators]
    whole = Graph("all", operators, [graph.inputs[0] for graph in graphs], [graph.outputs[0] for graph in graphs])
    program = compile_graph(whole, Settings(target=Target.ESP32S3))
    assert [choice.reason for choice in program.choices if choice.reason] == []
    found = time_model(program, IN_RAM, [list(sample) for sample in zip(*inputs, strict=True)]).outputs
    answers = oracle.run_many([(write(graph), [[x] for x in mine]) for graph, mine in zip(graphs, inputs, strict=True)])
    for number, (graph, answer) in enumerate(zip(graphs, answers, strict=True)):
        assert isinstance(answer, oracle.Answer), answer
        wrong = np.stack([sample[number] for sample in found]) != np.stack([y for (y,) in answer.outputs])
        assert not wrong.any(), f"{describe(graph)}: {wrong.sum()} of {wrong.size} differ"
    return program


def layer(
    weights: Array,
    scales: Array,
    bias: Array,
    size: tuple[int, int],
    zero_point: int,
    options: ConvOptions,
    kind: str = "CONV_2D",
) -> Graph:
    """Make a layer between two copies whose outputs are (sum + bias) * scale + zero_point."""
    x = int8("x", (1, *size, weights.shape[3]), 1 / 32)
    w = int8("w", weights.shape, scales.tolist(), 0, weights, 0 if kind == "CONV_2D" else 3)
    out = windows(size, weights.shape[1:3], options.stride, options.dilation, options.padding)
    y = int8("y", (1, *out, len(scales)), 1 / 32, zero_point)
    return alone(Operator(kind, [x, w, int32("b", bias, (scales / 32).tolist())], [y], options))


def with_sums(sums: Array, terms: int) -> Array:
    """Return inputs [sums, terms] that give these sums with the weights 1, 127, 127, ..., as far as they can."""
    coarse, fine = np.divmod(sums, 127)
    spread = (coarse[:, None] + np.arange(terms - 1)) // (terms - 1)
    return np.concatenate([fine[:, None], spread], axis=1).clip(-128, 127).astype(np.int8)


@pytest.mark.parametrize("seed", SEEDS)
def test_outputs_step_where_those_of_tflite_micro_do(seed: int, forms: list[factors_module.Form]) -> None:
    """Each channel gets the four sums around some of its steps, for scales from 4 down to 2^-14."""
    random, graphs, inputs = np.random.default_rng([40, seed]), [], []
    ranges = [(-7.9, -5), (-9, -7), (-10.5, -8), (-11, -3), (-14, -11), (-3, 2), (-9, -8), (-7, -6), (-6, -4)]
    ends = [(-128, Activation.NONE), (5, Activation.NONE), (-100, Activation.RELU6)]
    for number, (least, greatest) in enumerate(ranges):
        zero_point, activation = ends[(number + seed) % len(ends)]
        terms = 32 if least < -8 else 16
        scales = np.float32(2.0 ** random.uniform(least, greatest, 16))
        scales[3] = 2.0 ** math.floor(greatest)  # every step is a tie
        bias = random.integers(-3000, 3000, 16) - np.int64(zero_point * random.uniform(0, 1, 16) / scales)
        weights = np.tile([1, *[127] * (terms - 1)], (16, 1, 1, 1))
        outputs = random.integers(-128, 129, (SAMPLES, 16, 6, 1))
        outputs[0, :, :, 0] = [-127, 127, zero_point - 1, zero_point, zero_point + 1, zero_point + 2]
        sums = np.int64((outputs - zero_point - 0.5) / scales[:, None, None]) - bias[:, None, None] + np.arange(-2, 2)
        options = ConvOptions(Padding.VALID, activation=activation)
        graphs.append(layer(weights, scales, bias, (16, 24), zero_point, options))
        inputs.append(with_sums(sums.reshape(-1), terms).reshape(SAMPLES, 1, 16, 24, terms))
    assert_equal(graphs, inputs)
    assert {form.is_wide for form in forms} == {form.has_sides for form in forms} == {False, True}
    assert any(form.patches for form in forms) and any(form.lifts for form in forms)


def swinging(weights: Array, bias: Array, random: np.random.Generator, count: int) -> Iterator[Array]:
    """Yield inputs that drive one channel's partial sum as far as it goes, and then back to about -bias."""
    for _ in range(count):
        channel, sign = random.integers(len(weights)), random.choice([-1, 1])
        towards = np.where(sign * weights[channel] > 0, 127, -128)
        inputs = np.where(np.tri(len(towards) + 1, len(towards), -1, bool), towards, ~towards)
        nearest = abs(inputs @ weights[channel] + bias[channel]).argmin()
        yield inputs[random.choice([nearest, nearest, nearest + random.integers(-3, 3), 0, -1]) % len(inputs)]


@pytest.mark.parametrize("seed", SEEDS)
def test_partial_sums_beyond_twenty_bits(seed: int, forms: list[factors_module.Form]) -> None:
    """Lanes that saturate only where it does not matter, and lanes whose upper bits are spilled."""
    random, graphs, inputs = np.random.default_rng([41, seed]), [], []
    for terms, spread in ((64, 127), (96, 127), (112, 127), (128, 100), (144, 127), (320, 127), (1040, 127)):
        weights = random.integers(-spread, spread + 1, (16, terms))
        weights[1], weights[2] = weights[1] // 8, 0
        scales = np.float32(2.0 ** random.uniform(-10.5, -8, 16))
        bias, zero_point = random.integers(-60000, 60000, 16), int(random.choice([-128, 0]))
        graphs.append(layer(weights[:, None, None], scales, bias, (4, 6), zero_point, ConvOptions(Padding.VALID)))
        inputs.append(np.int8(list(swinging(weights, bias, random, SAMPLES * 24))).reshape(SAMPLES, 1, 4, 6, terms))
    for taps in (7, 9, 13):
        weights = random.integers(-127, 128, (16, taps * taps))
        scales, bias = np.float32(2.0 ** random.uniform(-10.5, -8, 16)), random.integers(-60000, 60000, 16)
        shaped, options = weights.T.reshape(1, taps, taps, 16), ConvOptions(Padding.VALID)
        graphs.append(layer(shaped, scales, bias, (taps, taps), 3, options, "DEPTHWISE_CONV_2D"))
        lanes = [list(swinging(weights[[lane]], bias[[lane]], random, SAMPLES)) for lane in range(16)]
        inputs.append(np.int8(lanes).transpose(1, 2, 0).reshape(SAMPLES, 1, taps, taps, 16))
    assert_equal(graphs, inputs)
    assert len({form.spill_bits for form in forms}) >= 3, forms


@pytest.mark.parametrize("seed", SEEDS)
def test_no_shape_stays_portable(seed: int) -> None:
    """Odd numbers of channels and wide rows, whose steps once took more registers than there are."""
    draw = Drawn(42, seed)
    graphs = [draw.depthwise(channels=channels) for channels in (2, 3, 4, 7, 8, 12, 25, 40, 0)]
    graphs += [draw.depthwise(multiplier, channels=draw.number(1, 6)) for multiplier in (2, 3, 8)]
    graphs += [draw.depthwise(channels=19, dilation=(2, 3), low=True), draw.conv(groups=4, channels=4, outputs=6)]
    graphs += [draw.conv(outputs=outputs) for outputs in (8, 12, 17, 24, 33)]
    graphs += [draw.conv(size=(4, 9), taps=(3, 3), channels=80, outputs=n, dilation=(1, 3)) for n in (3, 16)]
    graphs += [draw.conv(size=(3, 6), taps=(3, 3), channels=22, outputs=33), draw.conv(channels=1, outputs=2)]
    graphs = [alone(graph.operators[0]) if draw.chance(0.7) else graph for graph in graphs]
    inputs = [[x for (x,) in random_inputs(graph, 3, seed)] for graph in graphs]
    for samples in inputs:
        samples[0] = np.where(samples[0] < 0, -128, 127).astype(np.int8)
    assert_equal(graphs, inputs)


def test_batches_of_one_row_that_does_not_fill_vectors() -> None:
    """The second image then begins between two vectors, although the first one is aligned."""
    x, random = int8("x", (3, 1, 2, 22)), np.random.default_rng(43)
    w = int8("w", (5, 1, 2, 22), 0.002, 0, random.integers(-127, 128, (5, 1, 2, 22)))
    graph = alone(Operator("CONV_2D", [x, w], [int8("y", (3, 1, 1, 5))], ConvOptions(Padding.VALID)))
    assert_equal([graph], [[given for (given,) in random_inputs(graph, 2)]])


def test_large_layers_are_computed_in_blocks_of_rows() -> None:
    """The blocks keep tensors in PSRAM cached from one group of channels to the next."""
    random = np.random.default_rng(44)
    weights, bias = random.integers(-127, 128, (1, 5, 3, 32)), random.integers(-3000, 3000, 32)
    scales = np.float32(2.0 ** random.uniform(-9, -7, 32))
    graphs = [layer(weights, scales, bias, (43, 29), 0, ConvOptions(each), "DEPTHWISE_CONV_2D") for each in Padding]
    program = assert_equal(graphs, [[x for (x,) in random_inputs(graph, 1)] for graph in graphs])
    layers = [call.parameters for call in program.calls if call.operator.kind == "DEPTHWISE_CONV_2D"]
    assert [each.number("block_rows") < each.number("out_rows") for each in layers] == [True, True]


@pytest.mark.parametrize("seed", SEEDS)
def test_a_lane_without_a_formula_in_any_layout(
    seed: int, forms: list[factors_module.Form], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Such lanes are rare, so one is forced on every group, also where a row ends in half a pair of pixels."""
    check = factors_module._Search.check

    def failing(search, lanes, factors):
        words, fits = check(search, lanes, factors)
        return words, fits & ((lanes != 1) | ~search.group.moves[lanes])

    monkeypatch.setattr(factors_module._Search, "check", failing)
    random, draw = np.random.default_rng([43, seed]), Drawn(43, seed)
    graphs = [draw.depthwise(channels=channels) for channels in (8, 8, 8, 24, 24, 16, 5)]
    graphs += [draw.depthwise(2, channels=4), draw.conv(), draw.conv(channels=16), draw.conv(channels=8, outputs=8)]
    assert_equal(graphs, [random.integers(-128, 128, (3, *graph.inputs[0].shape), np.int8) for graph in graphs])
    assert sum(form.patches > 0 for form in forms) > 5
