"""Draw signal operators and the integer ones around them, and build a whole front end."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np
from numpy.typing import ArrayLike

from gossamer.codegen.formats.schema import TYPE_OF
from gossamer.codegen.ir import Array, DType, Graph, Operator, Options, ReshapeOptions, SignalOptions, Tensor
from tests.tflite.reals import Drawn, draw_pair
from tests.tflite.single import int32, of_operators, one_operator, plain

I16, I32, U32, U64, F32 = DType.INT16, DType.INT32, DType.UINT32, DType.UINT64, DType.FLOAT32


def table(name: str, data: ArrayLike) -> Tensor:
    values = np.asarray(data).astype(np.int16)
    return Tensor(name, values.shape, I16, data=values)


def signal(kind: str, inputs: Sequence[Tensor], *outputs: Tensor, **options: int) -> Graph:
    return one_operator(f"Signal{kind}", inputs, list(outputs), SignalOptions(options))


def window(draw: Drawn, size: int) -> Graph:
    shape, weights = (*draw.shape(draw.number(0, 2), 3), size), table("w", draw.random.integers(-32768, 32768, size))
    return signal("Window", [plain("x", shape, I16), weights], plain("y", shape, I16), shift=draw.number(8, 17))


def auto_scale(draw: Drawn, size: int) -> Graph:
    return signal("FftAutoScale", [plain("x", [size], I16)], plain("y", [size], I16), plain("bits", (), I32))


def rfft(dtype: DType, length: int, *shape: int) -> Graph:
    x, y = plain("x", shape, dtype), plain("y", (*shape[:-1], length + 2), dtype)
    return signal("Rfft", [x], y, T=TYPE_OF[dtype], fft_length=length)


def irfft(dtype: DType, length: int, *frames: int) -> Graph:
    x, y = plain("x", (*frames, length + 2), dtype), plain("y", (*frames, length), dtype)
    return signal("Irfft", [x], y, T=TYPE_OF[dtype], fft_length=length)


def energy(draw: Drawn, size: int) -> Graph:
    return signal("Energy", [plain("x", [2 * size], I16)], plain("y", [size], U32), start_index=0, end_index=size)


def filters(draw: Drawn, size: int, least: int = -32768) -> Graph:
    """Draw bands over 33 bins that overlap, are empty, or have zeros at their ends."""
    slopes = [table(name, draw.random.integers(least, 32768, 60) * draw.random.integers(0, 2, 60)) for name in "wu"]
    bands = [table(name, draw.random.integers(0, end, size + 1)) for name, end in (("f", 26), ("s", 53), ("n", 9))]
    return signal("FilterBank", [plain("x", [33], U32), *slopes, *bands], plain("y", [size], U64), num_channels=size)


def bank(bins: int, edges: ArrayLike, falling: ArrayLike, rising: ArrayLike) -> Graph:
    """Make filters whose bands follow each other, given both weights of every bin."""
    firsts, widths = np.asarray(edges)[:-1], np.diff(edges)
    given = [plain("x", [bins], U32), *map(table, "wufsn", (falling, rising, firsts, firsts, widths), strict=False)]
    return signal("FilterBank", given, plain("y", [len(widths) - 1], U64), num_channels=len(widths) - 1)


def heavy_filters() -> list[Graph]:
    """Make filters whose weights add up to 2^16 - 1, to a little more, and to many times that."""
    return [bank(41, [1, 2, 4, 6, 41], [weight] * 41, [weight] * 41) for weight in (16384, 21845, 21846, 32767)]


def root(draw: Drawn, size: int) -> Graph:
    given = [plain("x", [size], U64), int32("bits", draw.number(0, 15))]
    return signal("FilterBankSquareRoot", given, plain("y", [size], U32))


def denoise(draw: Drawn, size: int) -> Graph:
    bits = draw.number(8, 16)
    even, odd, floor = draw.shape(3, 1 << bits - 1)
    return signal(
        "FilterBankSpectralSubtraction",
        [plain("x", [size], U32)],
        plain("y", [size], U32),
        plain("noise", [size], U32),
        num_channels=size,
        smoothing=even,
        one_minus_smoothing=(1 << bits) - even,
        alternate_smoothing=odd,
        alternate_one_minus_smoothing=(1 << bits) - odd,
        min_signal_remaining=floor,
        smoothing_bits=draw.number(0, 10),
        spectral_subtraction_bits=bits,
        clamping=draw.number(0, 1),
    )


def pcan(draw: Drawn, size: int) -> Graph:
    gains = table("gains", draw.random.integers(-32768, 32768, 125))
    given = [plain("x", [size], U32), plain("noise", [size], U32), gains]
    return signal("PCAN", given, plain("y", [size], U32), snr_shift=draw.number(0, 16))


def log(draw: Drawn, size: int) -> Graph:
    options = {"input_correction_bits": draw.number(0, 4), "output_scale": draw.number(1, 1400)}
    return signal("FilterBankLog", [plain("x", [size], U32)], plain("y", [size], I16), **options)


def delay(draw: Drawn, size: int) -> Graph:
    shape, length = (*draw.shape(draw.number(0, 2), 3), size), draw.number(0, 3) * draw.number(1, size)
    return signal("Delay", [plain("x", shape, I16)], plain("y", shape, I16), delay_length=length)


def framer(draw: Drawn, size: int) -> Graph:
    streams, frames, step = draw.shape(draw.number(0, 2), 3), draw.number(1, 3), draw.number(2, 9)
    x, y = plain("x", (*streams, frames * step), I16), plain("y", (*streams, frames, size), I16)
    prefill = draw.number(0, int(step <= size))
    return signal("Framer", [x], y, plain("valid", (), DType.BOOL), frame_size=size, frame_step=step, prefill=prefill)


def stacker(draw: Drawn, size: int) -> Graph:
    left, right = draw.pair(0, 3)
    rows = left + 1 + right
    options = {"stacker_left_context": left, "stacker_right_context": right, "stacker_step": draw.number(1, rows)}
    x, y = plain("x", [size], I16), plain("y", [rows * size], I16)
    return signal("Stacker", [x], y, plain("valid", (), DType.BOOL), num_channels=size, **options)


def overlap_add(draw: Drawn, size: int) -> Graph:
    (*streams, frames), step, dtype = draw.shape(draw.number(1, 3), 3), draw.number(1, size), (I16, F32)[size % 2]
    x, y = plain("x", (*streams, frames, size), dtype), plain("y", (*streams, frames * step), dtype)
    return signal("OverlapAdd", [x], y, T=TYPE_OF[dtype], frame_step=step)


Family = Callable[[Drawn, int], Graph]
ALWAYS_VALID: list[Family] = [window, auto_scale, energy, filters, root, denoise, pcan, log, delay, overlap_add]
WAITING: list[Family] = [framer, stacker]
ARITHMETIC = ["ADD", "SUB", "MUL", "DIV", "MAXIMUM", "MINIMUM", "SQUARED_DIFFERENCE"]


def arithmetic(draw: Drawn, kind: str) -> Graph:
    graph = draw_pair(draw, kind)
    graph.operators[0].options = type(graph.operators[0].options)()  # without an activation
    for tensor in graph.tensors():
        tensor.dtype = I32
        if tensor.data is not None:
            tensor.data = (tensor.data * 1000).astype(np.int32) | 1
    return graph


def cast(source: DType, output: DType, size: int = 50) -> Graph:
    return one_operator("CAST", [plain("x", [size], source)], plain("y", [size], output), Options())


def one_of_each() -> list[Graph]:
    graphs = [family(Drawn(1), 6) for family in (*ALWAYS_VALID, *WAITING)]
    graphs += [arithmetic(Drawn(1), kind) for kind in ARITHMETIC]
    return [*graphs, rfft(I16, 16, 12), irfft(F32, 8), cast(I16, F32)]


def chained(graphs: Sequence[Graph]) -> Graph:
    """Let each operator take the output of the one before; its other inputs are the outputs of their names."""
    operators: list[Operator] = [graph.operators[0] for graph in graphs]
    made = {tensor.name: tensor for operator in operators for tensor in operator.outputs[1:]}
    for before, operator in itertools.pairwise(operators):
        operator.inputs = [before.output, *(tensor and made.get(tensor.name, tensor) for tensor in operator.inputs[1:])]
    return of_operators(operators, [operators[-1].output])


def front_end() -> Graph:
    """Build a model that takes 20 samples and gives 12 features; on the way it goes through every type of transform."""
    draw, frame = Drawn(3), plain("frame", (1, 60), I16)
    valid, hann = plain("valid", (), DType.BOOL), table("hann", np.hanning(60) * 4096)
    return chained(
        [
            signal("Delay", [plain("x", [20], I16)], plain("late", [20], I16), delay_length=7),
            signal("Framer", [frame], frame, valid, frame_size=60, frame_step=20, prefill=1),
            signal("Window", [frame, hann], plain("soft", (1, 60), I16), shift=12),
            one_operator("RESHAPE", [frame], plain("flat", [60], I16), ReshapeOptions((60,))),
            *(cast(I16, F32, 60), rfft(F32, 64, 60), irfft(F32, 64), cast(F32, I32, 64)),
            *(rfft(I32, 64, 64), irfft(I32, 64), cast(I32, I16, 64)),
            *(auto_scale(draw, 64), rfft(I16, 64, 64), energy(draw, 33), filters(draw, 12, least=0)),
            *(family(draw, 12) for family in (root, denoise, pcan, log)),
        ]
    )


def inputs_of(graph: Graph) -> list[list[Array]]:
    """Draw inputs of every magnitude, then of the ends of their type, then silence."""
    random = np.random.default_rng(5)
    sets = [[_loud(tensor, random, eighth) for tensor in graph.inputs] for eighth in [*range(8)] * 2]
    sets += [[random.choice(_ends(tensor.dtype.numpy), tensor.shape) for tensor in graph.inputs] for _ in range(8)]
    return [*sets, [np.zeros(tensor.shape, tensor.dtype.numpy) for tensor in graph.inputs]]


def extremes_of(graph: Graph) -> list[list[Array]]:
    """Add to `inputs_of`, for one input of integers: square waves of full scale, and single peaks at powers of 2."""
    (x,) = graph.inputs
    limits, at = np.iinfo(x.dtype.numpy), np.arange(x.size).reshape(x.shape)
    waves = [np.full(x.shape, end) for end in (limits.min, limits.max)]
    for period in (3, 4, 7, 16, 32, 64, 128, 256):  # pairs of samples go round the corners: the transform overflows
        angle = 2 * np.pi * (at // 2 + 0.5) / period - at % 2 * np.pi / 2
        waves.append(np.where(np.cos(angle) > 0, limits.max, limits.min))
        waves.append(np.where(at % period < period / 2, limits.max, limits.min))
    peaks = (1, -1, 255, -255, 256, -256, -16384, -32767, -32768)
    waves += [np.where(at == (-1 - n) % x.size, peak, 0) for n, peak in enumerate(peaks)]
    return [*inputs_of(graph), *([wave.astype(x.dtype.numpy)] for wave in waves)]


def _loud(tensor: Tensor, random: np.random.Generator, eighth: int) -> Array:
    dtype = tensor.dtype.numpy
    if tensor.dtype is F32:
        return random.normal(0, 4**eighth, tensor.shape).astype(dtype)
    return np.frombuffer(random.bytes(tensor.bytes), dtype).reshape(tensor.shape) >> eighth * dtype.itemsize


def _ends(dtype: np.dtype[Any]) -> Array:
    if dtype.kind == "f":
        return np.array([0.0, -0.0, -0.0, 1.0], dtype)
    return np.array([np.iinfo(dtype).min, np.iinfo(dtype).max] * 2 + [3], dtype)
