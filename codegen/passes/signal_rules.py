"""Say what shapes the outputs of signal operators have, and refuse options that lead out of their buffers."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from gossamer.codegen.ir import Operator, SignalOptions, shape_text
from gossamer.codegen.passes.shape_rules import Shape, ranked, require, rule

FFT_LENGTHS: Final = range(4, 65537, 2)


def has_fft(length: int) -> bool:
    """Tell whether the kernels transform so many samples. At prime factors above 5, tflite-micro crashes."""
    if length not in FFT_LENGTHS:
        return False
    for factor in (2, 3, 5):
        while length % factor == 0:
            length //= factor
    return length == 1


def _rows(operator: Operator) -> tuple[Shape, int]:
    """Return the first input's leading axes, and the length of its last."""
    shape = operator.input(0).shape
    require(operator, min(shape, default=0) > 0, f"its input is {shape_text(shape)}: it has no rows")
    return shape[:-1], shape[-1]


def _vector(operator: Operator, position: int, length: int) -> Shape:
    """Return the shape of an input that must be a vector of this length."""
    shape = operator.input(position).shape
    require(operator, shape == (length,), f"input {position} is {shape_text(shape)}, not {length}")
    return shape


@rule("SignalWindow")
def _window(operator: Operator) -> Sequence[Shape]:
    source, size = operator.input(0), ranked(operator, 1, 1).size
    require(operator, size > 0 and source.size % size == 0, f"a window of {size} over {source.size} samples")
    return [source.shape]


@rule("SignalFftAutoScale")
def _auto_scale(operator: Operator) -> Sequence[Shape]:
    return [ranked(operator, 0, 1).shape, ()]


@rule("SignalRfft")
def _rfft(operator: Operator) -> Sequence[Shape]:
    (frames, size), length = _rows(operator), operator.options_as(SignalOptions)["fft_length"]
    require(operator, size <= length, f"a transform of {length} for frames of {size}")
    return [(*frames, length + 2)]


@rule("SignalIrfft")
def _irfft(operator: Operator) -> Sequence[Shape]:
    (frames, size), length = _rows(operator), operator.options_as(SignalOptions)["fft_length"]
    require(operator, size == length + 2, f"a transform of {length} takes {length + 2} numbers, not {size}")
    return [(*frames, length)]


@rule("SignalEnergy")
def _energy(operator: Operator) -> Sequence[Shape]:
    bins, options = ranked(operator, 0, 1).size // 2, operator.options_as(SignalOptions)
    first, end = options["start_index"], options["end_index"]
    require(operator, first <= end <= bins, f"it takes the bins {first} to {end} of {bins}")
    return [(bins,)]


@rule("SignalFilterBank")
def _filters(operator: Operator) -> Sequence[Shape]:
    channels = operator.options_as(SignalOptions)["num_channels"]
    ranked(operator, 0, 1)
    _vector(operator, 2, ranked(operator, 1, 1).size)
    for position in (3, 4, 5):
        _vector(operator, position, channels + 1)
    return [(channels,)]


@rule("SignalFilterBankSquareRoot")
def _root(operator: Operator) -> Sequence[Shape]:
    ranked(operator, 1, 0)
    return [ranked(operator, 0, 1).shape]


@rule("SignalFilterBankSpectralSubtraction")
def _denoise(operator: Operator) -> Sequence[Shape]:
    return [_vector(operator, 0, operator.options_as(SignalOptions)["num_channels"])] * 2


@rule("SignalPCAN")
def _pcan(operator: Operator) -> Sequence[Shape]:
    ranked(operator, 2, 1)
    return [_vector(operator, 1, ranked(operator, 0, 1).size)]


@rule("SignalFilterBankLog")
def _log(operator: Operator) -> Sequence[Shape]:
    return [ranked(operator, 0, 1).shape]


@rule("SignalDelay")
def _delay(operator: Operator) -> Sequence[Shape]:
    streams, size = _rows(operator)
    return [(*streams, size)]


@rule("SignalFramer")
def _framer(operator: Operator) -> Sequence[Shape]:
    (streams, samples), options = _rows(operator), operator.options_as(SignalOptions)
    size, step = options["frame_size"], options["frame_step"]
    require(operator, samples % step == 0, f"{samples} samples are not a multiple of its step of {step}")
    require(operator, step <= size or not options["prefill"], f"it prefills frames of {size} for steps of {step}")
    return [(*streams, samples // step, size), ()]


@rule("SignalStacker")
def _stacker(operator: Operator) -> Sequence[Shape]:
    options = operator.options_as(SignalOptions)
    (channels,) = _vector(operator, 0, options["num_channels"])
    rows = options["stacker_left_context"] + 1 + options["stacker_right_context"]
    require(operator, options["stacker_step"] <= rows, f"a step of {options['stacker_step']} for stacks of {rows}")
    return [(rows * channels,), ()]


@rule("SignalOverlapAdd")
def _overlap_add(operator: Operator) -> Sequence[Shape]:
    (frames, size), step = _rows(operator), operator.options_as(SignalOptions)["frame_step"]
    require(operator, bool(frames), "its input has no axis of frames")
    require(operator, step <= size, f"a step of {step} for frames of {size}")
    return [(*frames[:-1], frames[-1] * step)]
