"""Read and write the options of TensorFlow Lite Micro's signal operators: custom ones, with a FlexBuffer of integers.

Source: the names of operators and options are those of tflite-micro's `signal` library.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from flatbuffers import flexbuffers

from gossamer.codegen.formats.vectors import DAMAGE, FileError
from gossamer.codegen.ir import SignalOptions

_BYTES_MOST: Final = 1 << 10
_FLAG: Final = range(2)
_SHIFT: Final = range(32)
_INDEX: Final = range(1 << 24)
_COUNT: Final = range(1, 1 << 24)
_FACTOR: Final = range(1 << 31)
_TYPE: Final = range(128)  # as the schema numbers them

SIGNAL_KINDS: Final[Mapping[str, Mapping[str, range]]] = {
    "SignalDelay": {"delay_length": _INDEX},
    "SignalEnergy": {"start_index": _INDEX, "end_index": _INDEX},
    "SignalFftAutoScale": {},
    "SignalFilterBank": {"num_channels": range(1, 1 << 12)},
    "SignalFilterBankLog": {"input_correction_bits": _SHIFT, "output_scale": _FACTOR},
    "SignalFilterBankSpectralSubtraction": {
        "num_channels": _COUNT,
        "smoothing": _FACTOR,
        "one_minus_smoothing": _FACTOR,
        "alternate_smoothing": _FACTOR,
        "alternate_one_minus_smoothing": _FACTOR,
        "min_signal_remaining": _FACTOR,
        "smoothing_bits": _SHIFT,
        "spectral_subtraction_bits": _SHIFT,
        "clamping": _FLAG,
    },
    "SignalFilterBankSquareRoot": {},
    "SignalFramer": {"frame_size": _COUNT, "frame_step": _COUNT, "prefill": _FLAG},
    "SignalIrfft": {"T": _TYPE, "fft_length": _COUNT},
    "SignalOverlapAdd": {"T": _TYPE, "frame_step": _COUNT},
    "SignalPCAN": {"snr_shift": _SHIFT},
    "SignalRfft": {"T": _TYPE, "fft_length": _COUNT},
    "SignalStacker": {
        "num_channels": _COUNT,
        "stacker_left_context": _INDEX,
        "stacker_right_context": _INDEX,
        "stacker_step": _COUNT,
    },
    "SignalWindow": {"shift": _SHIFT},
}


def parse_options(kind: str, data: memoryview) -> SignalOptions:
    """Return the options of a signal operator, each within its range. Raises FileError."""
    ranges = SIGNAL_KINDS[kind]
    values = _integers(data, sorted(ranges)) if ranges else {}
    if values is None:
        raise FileError(f"its options are not the integers {', '.join(ranges)}")
    for name, allowed in ranges.items():
        if values[name] not in allowed:
            raise FileError(f"its option {name} is {values[name]}, not {allowed[0]}..{allowed[-1]}")
    return SignalOptions(values)


def _integers(data: memoryview, names: list[str]) -> dict[str, int] | None:
    """Read a map of just these names: tflite-micro goes by their positions, so one more would change their meaning."""
    if len(data) > _BYTES_MOST:
        return None
    try:
        found = flexbuffers.GetRoot(bytes(data)).AsMap
        values = {name: found[name] for name in names}
        if len(found) != len(names) or not all(value.IsInt or value.IsBool for value in values.values()):
            return None
        return {name: int(value.AsInt) for name, value in values.items()}
    except (*DAMAGE, KeyError, AssertionError):  # the package asserts what it expects of a map
        return None


def options_bytes(options: SignalOptions) -> bytes:
    """Return the options as a file has them."""
    return bytes(flexbuffers.Dumps(dict(options.values)))
