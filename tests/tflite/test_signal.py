"""The signal operators of tflite-micro, and the integer ones around them: every bit, and what is refused."""

from __future__ import annotations

import math
from collections.abc import Callable
from pathlib import Path

import numpy as np
import pytest
from flatbuffers import flexbuffers

from gossamer.codegen.formats.read import parse_model
from gossamer.codegen.formats.signal_options import SIGNAL_KINDS, options_bytes, parse_options
from gossamer.codegen.formats.vectors import FileError
from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection import host, oracle
from gossamer.codegen.inspection.check import check
from gossamer.codegen.ir import Activation, Array, DType, FusedOptions, Graph, ModelError, SignalOptions
from gossamer.codegen.lower import supported_plain
from gossamer.codegen.program import Settings, compile_graph
from tests.tflite import fuzz_reader, signals
from tests.tflite.agree import agree, ours
from tests.tflite.conftest import Compared
from tests.tflite.reals import Drawn
from tests.tflite.signals import F32, I16, I32, U32, inputs_of
from tests.tflite.single import int32, one_operator, plain
from tests.tflite.together import both_ways

SIZES = [1, 2, 3, 5, 8, 13, 21, 34, 40, 41]


def having(graph: Graph, **options: int) -> Graph:
    """Change options of a graph's only operator."""
    (operator,) = graph.operators
    operator.options = SignalOptions({**operator.options_as(SignalOptions).values, **options})
    return graph


def taking(graph: Graph, position: int, values: object) -> Graph:
    """Change a constant of a graph's only operator."""
    tensor = graph.operators[0].input(position)
    tensor.data = np.asarray(values, tensor.dtype.numpy)
    tensor.shape = tensor.data.shape
    return graph


def test_every_operator_is_drawn() -> None:
    assert {graph.operators[0].kind for graph in signals.one_of_each()} == {*supported_plain()} > {*SIGNAL_KINDS}


@both_ways
def test_operators_agree(compared: Compared) -> None:
    graphs = [family(Drawn(size), size) for family in signals.ALWAYS_VALID for size in SIZES[::2]]
    agree([*graphs, signals.front_end()], inputs_of, compared, "signal operators")


@pytest.mark.long
def test_transforms_agree(compared: Compared) -> None:
    graphs = []
    for dtype in (I16, I32, F32):
        for length, size in ((4, 4), (8, 8), (16, 1), (64, 51), (512, 480), (1024, 1024)):
            graphs += [signals.rfft(dtype, length, 3, size), signals.irfft(dtype, length, 3)]
    agree(graphs, inputs_of, compared, "signal operators")


EVERY_LENGTH = [length for length in range(4, 2049, 2) if 30**11 % length == 0]


@pytest.mark.long
@pytest.mark.parametrize("lengths", [[10, 240], pytest.param(EVERY_LENGTH, marks=pytest.mark.slow)], ids=len)
def test_transforms_of_other_lengths_agree(lengths: list[int], compared: Compared) -> None:
    """Up to 2,048 samples tflite-micro's Python writes any even length; it runs those of the factors 2, 3 and 5."""
    graphs = [signals.rfft(dtype, length, 2, length) for dtype in (I16, I32, F32) for length in lengths]
    graphs += [signals.irfft(dtype, length, 2) for dtype in (I16, I32, F32) for length in lengths]
    agree(graphs, inputs_of, compared, "signal operators")


@pytest.mark.long
def test_shortcuts_agree_on_both_sides_of_their_limits(compared: Compared) -> None:
    graphs = [signals.filters(Drawn(0), 40, least=0), *signals.heavy_filters(), signals.auto_scale(Drawn(0), 9)]
    for bits, share in ((16, 32767), (17, 32767), (16, 40000)):
        shares = {"smoothing": share, "one_minus_smoothing": share}
        graphs.append(having(signals.denoise(Drawn(0), 9), spectral_subtraction_bits=bits, **shares))
    agree(graphs, signals.extremes_of, compared, "signal operators")
    gains = [having(signals.pcan(Drawn(0), 40), snr_shift=shift) for shift in (16, 17)]
    agree(gains, inputs_of, compared, "signal operators")


@both_ways
def test_frames_agree_where_they_are_valid() -> None:
    """Into the others tflite-micro writes nothing."""
    graphs = [family(Drawn(size), size) for family in signals.WAITING for size in SIZES]
    inputs = list(map(inputs_of, graphs))
    answers = oracle.run_many(list(zip(map(write, graphs), inputs, strict=True)))
    seen = set()
    for graph, found, answer in zip(graphs, ours(graphs, inputs), answers, strict=True):
        assert isinstance(answer, oracle.Answer), answer
        for (frames, valid), (expected, is_due) in zip(found, answer.outputs, strict=True):
            assert valid == is_due
            assert np.array_equal(frames, expected) if valid else not frames.reshape(-1, frames.shape[-1])[0].any()
            seen.add((graph.operators[0].kind, bool(valid)))
    assert len(seen) == 4


@pytest.mark.long
def test_logarithms_agree_for_every_fraction(compared: Compared) -> None:
    """With a scale of 2^16 the output is the lower half of the logarithm, where that is below 2^15."""
    graph = having(signals.log(Drawn(0), 1 << 16), input_correction_bits=0, output_scale=1 << 16)
    every = np.arange(1 << 16, 1 << 17, dtype=np.uint32)
    agree([graph], lambda _: [[every << left] for left in range(16)], compared, "signal operators")


def test_roots_are_the_nearest() -> None:
    random = np.random.default_rng(0)
    roots = [int(r) for bits in range(1, 33) for r in (2**bits - 1, *random.integers(2 ** (bits - 1), 2**bits, 200))]
    given = [r * r + more for r in roots for more in (-1, 0, r, r + 1, 2 * r)]
    graph = taking(signals.root(Drawn(0), len(given)), 1, 0)
    [[[found]]] = ours([graph], [[[np.array(given, np.uint64)]]])
    assert found.tolist() == [min((math.isqrt(4 * x) + 1) // 2, 2 ** (32 if x >> 32 else 16) - 1) for x in given]


@pytest.mark.long
def test_arithmetic_agrees(compared: Compared) -> None:
    def inputs(graph: Graph) -> list[list[Array]]:
        return [[values | 1 for values in given] for given in inputs_of(graph)]  # no division that traps

    graphs = [signals.arithmetic(Drawn(seed), kind) for kind in signals.ARITHMETIC for seed in range(5)]
    agree(graphs, inputs, compared, "int32 operators")


@pytest.mark.long
def test_casts_agree(compared: Compared) -> None:
    def inputs(graph: Graph) -> list[list[Array]]:
        if graph.inputs[0].dtype is DType.BOOL:
            return [[np.arange(50) % 3 == 0]]
        if graph.inputs[0].dtype is F32 and graph.outputs[0].dtype is not F32:  # C++ defines what fits only
            limits = np.iinfo(graph.outputs[0].dtype.numpy)
            return [[np.linspace(0.999 * limits.min, 0.999 * limits.max, 50, dtype=np.float32)]]
        return inputs_of(graph)

    types = [DType.INT8, I16, I32, U32, F32]
    graphs = [signals.cast(source, output) for source in (*types, DType.BOOL) for output in types]
    graphs.append(signals.chained([signals.energy(Drawn(0), 50), signals.cast(U32, I32)]))
    agree(graphs, inputs, compared, "casts")


@pytest.mark.long
def test_what_tflite_micro_leaves_open_is_defined() -> None:
    x, y, z = (plain(name, [2], I32) for name in "xyz")
    cases: list[tuple[Graph, list[Array], list[int]]] = [
        (
            one_operator("DIV", [x, y], z, FusedOptions()),
            [*np.array([[7, -(2**31)], [0, -1]], np.int32)],
            [0, -(2**31)],
        ),
        (signals.cast(F32, I32, 3), [np.array([np.nan, 1e20, -1e20], np.float32)], [-(2**31)] * 3),
        (having(signals.energy(Drawn(0), 3), start_index=1, end_index=2), [np.arange(6, dtype=np.int16)], [0, 13, 0]),
    ]
    found = ours([graph for graph, _, _ in cases], [[given] for _, given, _ in cases])
    assert [output.tolist() for [[output]] in found] == [expected for _, _, expected in cases]


@pytest.mark.long
def test_reset_forgets_what_was_heard() -> None:
    graph = signals.front_end()
    model = host.build([compile_graph(graph)])[0].inside()
    given = inputs_of(graph)[0]
    first = [model.invoke(given)[0].tolist() for _ in range(4)]
    model.reset()
    assert [model.invoke(given)[0].tolist() for _ in range(4)] == first and first[2] != first[3]


def test_check_leaves_out_frames_that_are_not_valid(tmp_path: Path) -> None:
    graph = having(signals.stacker(Drawn(0), 5), stacker_left_context=1, stacker_right_context=0, stacker_step=2)
    graph.outputs[0].shape = (10,)
    (tmp_path / "m.tflite").write_bytes(write(graph))
    outcome = check(tmp_path / "m.tflite", Settings(), samples=6)
    assert outcome.equal and outcome.elements == 6 + 3 * 10, outcome.lines


REFUSED: dict[str, Callable[[Drawn], Graph]] = {
    "112 samples is not supported; .* no prime factor above 5": lambda _: signals.rfft(I16, 112, 112),
    "75 samples is not supported; let fft_length be even": lambda _: signals.rfft(I16, 75, 75),
    "a transform of 16 for frames of 17": lambda _: signals.rfft(I16, 16, 17),
    "takes 18 numbers, not 10": lambda _: having(signals.irfft(I16, 8), fft_length=16),
    "no form for INT8": lambda _: signals.rfft(DType.INT8, 8, 8),
    "x is int16, not float32": lambda _: having(signals.rfft(I16, 8, 8), T=0),
    "its option shift is 32, not 0..31": lambda draw: having(signals.window(draw, 4), shift=32),
    "its options are not the integers shift": lambda draw: having(signals.window(draw, 4), axis=0),
    "a window of 7": lambda draw: taking(signals.window(draw, 4), 1, range(7)),
    "the bins 0 to 5 of 4": lambda draw: having(signals.energy(draw, 4), end_index=5),
    "band 1 reaches beyond the weights": lambda draw: taking(signals.filters(draw, 1), 5, [0, 61]),
    "reaches beyond the bins": lambda draw: taking(signals.filters(draw, 9), 3, [33] * 10),
    "a negative start": lambda draw: taking(signals.filters(draw, 1), 4, [0, -1]),
    "input 0 is 4, not 5": lambda draw: having(signals.denoise(draw, 4), num_channels=5),
    "124 gains": lambda draw: taking(signals.pcan(draw, 4), 2, range(124)),
    "not a multiple of its step": lambda draw: having(signals.framer(draw, 20), frame_step=11),
    "it prefills frames of 1": lambda draw: having(signals.framer(draw, 1), prefill=1),
    "a step of 8 for stacks": lambda draw: having(signals.stacker(draw, 4), stacker_step=8),
    "a step of 5 for frames of 4": lambda draw: having(signals.overlap_add(draw, 4), frame_step=5),
    "it turns int16 into int64": lambda _: signals.cast(I16, DType.INT64),
    "a fused activation of int32": lambda _: one_operator(
        "ADD", [plain("x", [2], I32), int32("y", 1)], plain("z", [2], I32), FusedOptions(Activation.RELU)
    ),
    "it divides by 0": lambda _: one_operator(
        "DIV", [plain("x", [2], I32), int32("y", [1, 0])], plain("z", [2], I32), FusedOptions()
    ),
}


@pytest.mark.parametrize("message", REFUSED)
def test_refusals(message: str) -> None:
    with pytest.raises(ModelError, match=message):
        compile_graph(parse_model(write(REFUSED[message](Drawn(0))), "m.tflite"))


@pytest.mark.long
def test_damaged_options_are_read_or_refused() -> None:
    sound = options_bytes(SignalOptions({"T": 7, "fft_length": 512}))
    damaged = [sound[:at] + bytes([byte]) + sound[at + 1 :] for at in range(len(sound)) for byte in range(256)]
    lengths = set()
    for data in [*damaged, *(sound[:at] for at in range(len(sound))), flexbuffers.Dumps([7, 512])]:
        try:
            lengths.add(parse_options("SignalRfft", memoryview(data))["fft_length"])
        except FileError:
            lengths.add(0)
    assert {0, 256, 512} < lengths


@pytest.mark.long
def test_damaged_files_compile_or_are_refused() -> None:
    damaged = fuzz_reader.mutations([write(graph) for graph in signals.one_of_each()], seed=1)
    for _ in range(1500):
        fuzz_reader.compile_too(next(damaged))
