"""Lower the signal operators that lead from a frame of samples to features: window, Fourier transforms, filter bank."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

import numpy as np

from gossamer.codegen.ir import Array, DType, Operator, OperatorError, SignalOptions
from gossamer.codegen.lower.calls import Call, Field, Lowered, Struct, Table, lowers_plain
from gossamer.codegen.lower.signal import chosen_type, state, typed
from gossamer.codegen.passes.shape_rules import integers, require
from gossamer.codegen.passes.signal_rules import FFT_LENGTHS, has_fft

_GAINS: Final = 125  # of gs_signal_pcan_t
_WEIGHTS_MOST: Final = 1 << 20  # of a filter bank
_PIECE_MOST: Final = 65535  # the sum of the weights of a piece


@lowers_plain("SignalWindow")
def _window(operator: Operator) -> Lowered:
    ends = typed(operator, [DType.INT16] * 2, [DType.INT16])
    size, shift = operator.input(1).size, operator.options_as(SignalOptions)["shift"]
    struct = Struct("gs_signal_window_t", {"frames": operator.output.size // size, "size": size, "shift": shift})
    return Call(operator, "gs_signal_window", struct, *ends, in_place=(0,))


@lowers_plain("SignalFftAutoScale")
def _auto_scale(operator: Operator) -> Lowered:
    ends = typed(operator, [DType.INT16], [DType.INT16, DType.INT32])
    struct = Struct("gs_signal_auto_scale_t", {"size": operator.output.size})
    return Call(operator, "gs_signal_auto_scale", struct, *ends, in_place=(0,))


@lowers_plain("SignalRfft", "SignalIrfft")
def _fft(operator: Operator) -> Lowered:
    dtype = chosen_type(operator, DType.INT16, DType.INT32, DType.FLOAT32)
    ends = typed(operator, [dtype], [dtype])
    length = operator.options_as(SignalOptions)["fft_length"]
    is_inverse, points = operator.kind == "SignalIrfft", length // 2
    if not has_fft(length):
        mend = f"let fft_length be even, from {FFT_LENGTHS[0]} to {FFT_LENGTHS[-1]}, with no prime factor above 5"
        raise OperatorError(operator, f"a transform of {length} samples is not supported", mend)
    turns = 3 * points // 4 if points % 5 else 4 * points // 5
    samples, half_turn = (operator.output, math.pi) if is_inverse else (operator.input(0), -math.pi)
    fields: dict[str, Field] = {
        "places": Table(_places(points).astype(np.uint16), "places"),
        "turns": _turns((2 * half_turn * k / points for k in range(turns)), dtype),
        "split_turns": _turns((half_turn * (k / points + 0.5) for k in range(1, points // 2 + 1)), dtype),
        "frames": math.prod(samples.shape[:-1]),
        "size": samples.shape[-1],
        "points": points,
    }
    kernel = f"gs_signal_{'irfft' if is_inverse else 'rfft'}_{dtype.value}"
    return Call(operator, kernel, Struct("gs_signal_fft_t", fields), *ends)


def _radices(points: int) -> list[int]:
    """List how many points each pass combines, from the last to the first."""
    found = []
    for radix in (4, 2, 3, 5):
        while points % radix == 0:
            found.append(radix)
            points //= radix
    return found


def _places(points: int) -> Array:
    """Reverse the digits of each index, of which every pass has one."""
    return np.arange(points).reshape(_radices(points)).T.reshape(-1)


def _turns(angles: Iterable[float], dtype: DType) -> Table:
    """Return cosine and sine of each angle; of integers, the greatest stands for 1."""
    values = np.array([(math.cos(angle), math.sin(angle)) for angle in angles])
    if dtype is not DType.FLOAT32:
        values = np.floor(values * np.iinfo(dtype.numpy).max + 0.5)
    return Table(values.astype(dtype.numpy), "turns")


@lowers_plain("SignalEnergy")
def _energy(operator: Operator) -> Lowered:
    ends, options = typed(operator, [DType.INT16], [DType.UINT32]), operator.options_as(SignalOptions)
    fields = {"bins": operator.output.size, "first": options["start_index"], "end": options["end_index"]}
    return Call(operator, "gs_signal_energy", Struct("gs_signal_energy_t", fields), *ends)


@lowers_plain("SignalFilterBank")
def _filters(operator: Operator) -> Lowered:
    inputs, outputs = typed(operator, [DType.UINT32, *[DType.INT16] * 5], [DType.UINT64])
    slopes = list(_slopes(operator))[1:-1]  # the first band ends no filter, the last begins none
    if all(weights.min(initial=0) >= 0 for _, weights in slopes):
        return Call(operator, "gs_signal_pieces", _in_pieces(slopes), inputs[:1], outputs)
    fields: dict[str, Field] = {
        "runs": Table(np.array([(first, len(weights)) for first, weights in slopes], np.uint16), "runs"),
        "weights": Table(np.concatenate([weights for _, weights in slopes]), "weights"),
        "channels": operator.output.size,
    }
    return Call(operator, "gs_signal_filters", Struct("gs_signal_filters_t", fields), inputs[:1], outputs)


def _in_pieces(slopes: Sequence[tuple[int, Array]]) -> Struct:
    """Join the two slopes of each filter where they meet, and cut them where their sums would leave 32 bits."""
    pieces: list[tuple[int, int, bool]] = []
    every: list[int] = []
    for pair in zip(slopes[::2], slopes[1::2], strict=True):
        terms = [term for first, weights in pair for term in enumerate(weights.tolist(), first)] or [(0, 0)]
        first, count, total = terms[0][0], 0, 0
        for at, weight in terms:
            if at != first + count or total + weight > _PIECE_MOST:
                pieces.append((first, count, False))
                first, count, total = at, 0, 0
            count, total = count + 1, total + weight
            every.append(weight)
        pieces.append((first, count, True))
    fields: dict[str, Field] = {
        "pieces": Table(np.array(pieces, np.uint16), "pieces"),
        "weights": Table(np.array(every, np.uint16), "weights"),
        "count": len(pieces),
    }
    return Struct("gs_signal_pieces_t", fields)


def _slopes(operator: Operator) -> Iterator[tuple[int, Array]]:
    """Yield first bin and weights, twice for each band: over it one filter falls, and the next one rises.

    Files pad the weights with zeros, even beyond the last bin; those are left out.
    """
    firsts, starts, widths = (integers(operator, position) for position in (3, 4, 5))
    require(operator, min(*firsts, *starts, *widths) >= 0, "a band has a negative start or width")
    require(operator, sum(widths) <= _WEIGHTS_MOST, f"its bands have {sum(widths):,} weights")
    for band, (first, start, width) in enumerate(zip(firsts, starts, widths, strict=True)):
        for position in (1, 2):
            weights = operator.constant(position)[start : start + width]
            require(operator, len(weights) == width, f"band {band} reaches beyond the weights")
            used = np.flatnonzero(weights)
            if used.size:
                require(
                    operator, bool(first + used[-1] < operator.input(0).size), f"band {band} reaches beyond the bins"
                )
                yield first + int(used[0]), weights[used[0] : used[-1] + 1]
            else:
                yield 0, weights[:0]


@lowers_plain("SignalFilterBankSquareRoot")
def _root(operator: Operator) -> Lowered:
    ends = typed(operator, [DType.UINT64, DType.INT32], [DType.UINT32])
    return Call(operator, "gs_signal_root", Struct("gs_signal_root_t", {"channels": operator.output.size}), *ends)


@lowers_plain("SignalFilterBankSpectralSubtraction")
def _denoise(operator: Operator) -> Lowered:
    ends, options = typed(operator, [DType.UINT32], [DType.UINT32] * 2), operator.options_as(SignalOptions)
    fields: dict[str, Field] = {
        "channels": options["num_channels"],
        "take": (options["smoothing"], options["alternate_smoothing"]),
        "keep": (options["one_minus_smoothing"], options["alternate_one_minus_smoothing"]),
        "floor": options["min_signal_remaining"],
        "share_bits": options["spectral_subtraction_bits"],
        "noise_bits": options["smoothing_bits"],
        "is_clamping": options["clamping"],
    }
    struct, noise = Struct("gs_signal_denoise_t", fields), state(operator, "noise", DType.UINT32, operator.output.size)
    return Call(operator, "gs_signal_denoise", struct, *ends, in_place=(0,), state=(noise,))


@lowers_plain("SignalPCAN")
def _pcan(operator: Operator) -> Lowered:
    inputs, outputs = typed(operator, [DType.UINT32, DType.UINT32, DType.INT16], [DType.UINT32])
    gains = operator.constant(2)
    require(operator, gains.size >= _GAINS, f"its table has {gains.size} gains, not {_GAINS}")
    fields: dict[str, Field] = {
        "gains": Table(gains[:_GAINS], "gains"),
        "channels": operator.output.size,
        "shift": operator.options_as(SignalOptions)["snr_shift"],
    }
    return Call(operator, "gs_signal_pcan", Struct("gs_signal_pcan_t", fields), inputs[:2], outputs, in_place=(0,))


@lowers_plain("SignalFilterBankLog")
def _log(operator: Operator) -> Lowered:
    ends, options = typed(operator, [DType.UINT32], [DType.INT16]), operator.options_as(SignalOptions)
    fractions = np.arange(129) / 128
    fields: dict[str, Field] = {
        "bulge": Table(np.rint((np.log2(1 + fractions) - fractions) * 2**16).astype(np.uint16)),
        "channels": operator.output.size,
        "left": options["input_correction_bits"],
        "scale": options["output_scale"],
    }
    return Call(operator, "gs_signal_log", Struct("gs_signal_log_t", fields), *ends)
