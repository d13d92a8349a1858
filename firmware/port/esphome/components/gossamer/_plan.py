"""Choose a front end for an input, and a scaling of its features that needs no recording.

A feature f is stored as the byte (f - mean) * gain + 128. Changing anything here makes boards drop their examples.
"""

from __future__ import annotations

import struct
import zlib
from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from ._image import Front, constants, regions, tables

if TYPE_CHECKING:
    from ..gossamer_base._bundle import Bundle

# As in board/gs_region.h. The last one ends the flash, so the examples stay in place when a journal comes or goes.
PARTITIONS: Final = {"gs_journal": 0x20000, "gs_samples": 0x40000}
SPEECH_MODELS: Final = ("english_1", "english_2", "english_3")  # built in; their exports are beside this file
ENGLISH: Final = SPEECH_MODELS[-1]
HELD_ABOVE_MS: Final = 1000  # slower sensors are classified by their present values
_RANGE_COUNTS: Final = 32768  # as in fleet.cpp: a sensor's range becomes the readings -16384 to 16384
_LEVELS_COUNTS: Final = 3600  # with `levels`, the far end of a range; so a reading in W is a count
_LEVEL: Final = (0.0, 255 / _RANGE_COUNTS)  # mean and gain of a reading
_LOG_POWER: Final = (14.0, 9.0)  # from 0, for a constant, to 28, for a wave over the whole range
_CORRELATION: Final = (0.0, 1.0)  # from -32 to 32
_SOUND_STEPS, _SOUND_STEP = 16, 640
_VIBRATION_HZ: Final = 1000
_VIBRATION_WINDOW: Final = 512
_FOLLOWED: Final = 130  # The samples that gs_machine.h keeps in RAM.
_SPEECH_INPUT: Final = [8, tables.BANDS]  # without its axes of size 1

# The usual range of a sensor, by its unit. Scaling uses it, so it should not be far wider than the readings.
RANGES: Final = {
    "m/s²": (-20.0, 20.0),
    "g": (-2.0, 2.0),
    "°/s": (-250.0, 250.0),
    "°C": (-20.0, 80.0),
    "%": (0.0, 100.0),
    "W": (0.0, 3600.0),
    "kW": (0.0, 3.6),
    "A": (0.0, 16.0),
}


def sensor_front(ranges: Sequence[Sequence[float]], interval_ms: int) -> Front:
    """Return the spectrum and levels of sensors that update every `interval_ms`; for 0, their present values."""
    channels = len(ranges)
    if not interval_ms:
        front = Front("raw", channels, 1, 1, 1, [_LEVEL[0]] * channels, [_LEVEL[1]] * channels)
    else:
        rate_hz = round(1000 / interval_ms)
        window = 128 if rate_hz >= 40 else 64 if rate_hz >= 20 else 32
        scaling = [_LOG_POWER] * channels * (1 + constants.FRONT_BANDS) + [_LEVEL] * channels
        scaling += [_CORRELATION] * (channels * (channels - 1) // 2)
        mean, gain = zip(*scaling, strict=True)
        constant = [*tables.waves(window), [1, 0]]
        front = Front(
            "motion",
            channels,
            rate_hz,
            window,
            window // 4,
            mean,
            gain,
            constant,
            options={"pose": True, "shape": False},
        )
    means = _marked_means(front, ranges)
    if interval_ms and 1000 % interval_ms:  # the rate in whole hertz does not tell it from other intervals either
        means[1] += interval_ms / (4 * HELD_ABOVE_MS) / front.gain[1]
    return replace(front, mean=means)


def vibration_front() -> Front:
    """Return the front end of the starter `machine`."""
    edges = tables.vibration_edges(_VIBRATION_WINDOW, _VIBRATION_HZ)
    mean, gain = zip(*tables.vibration_scaling(3, len(edges)), strict=True)
    constant = [*tables.waves(_VIBRATION_WINDOW), edges]
    return Front("vibration", 3, _VIBRATION_HZ, _VIBRATION_WINDOW, _VIBRATION_WINDOW, mean, gain, constant, mean_of=8)


def _marked_means(front: Front, ranges: Sequence[Sequence[float]]) -> list[float]:
    # Readings do not show their ranges. Shifting one mean by under a quarter step makes other ranges another model, so
    # that boards neither mix their examples nor keep those from before a change.
    mark = zlib.crc32(b"".join(struct.pack("<2f", *ends) for ends in ranges)) % 4096 / 16384
    return [front.mean[0] + mark / front.gain[0], *front.mean[1:]]


def levels_front(ranges: Sequence[Sequence[float]], seconds: int) -> Front:
    """Return the logarithmic levels of sensors over so many seconds; `ranges` are from `levels_range`."""
    features = 2 * len(ranges)
    front = Front("levels", len(ranges), 1, seconds, 2, [0.0] * features, [tables.LEVELS_GAIN] * features)
    return replace(front, mean=_marked_means(front, ranges))


def levels_range(low: float, high: float) -> tuple[float, float]:
    """Return what fleet.cpp needs as a range, so that the value nearest to zero becomes the reading 0."""
    origin = min(max(0.0, low), high)
    half = max(high - origin, origin - low) * _RANGE_COUNTS / 2 / _LEVELS_COUNTS
    return origin - half, origin + half


def sound_front(bundle: Bundle | None) -> Front:
    """Return the front end `words` for a speech embedding, or else `mel`. Raises ValueError for another model."""
    shape = 1, tables.RATE_HZ, _SOUND_STEPS * _SOUND_STEP, _SOUND_STEP
    constant = tables.sound_tables(_SOUND_STEPS)
    if bundle is None:
        mean, gain = zip(*tables.mel_scaling(), strict=True)
        return Front("mel", *shape, mean, gain, constant)
    if [size for size in bundle.shape if size > 1] != _SPEECH_INPUT or bundle.scaling is None:
        raise ValueError(f"{bundle.name} is no speech embedding; write `backbone: {ENGLISH}` for the built-in one")
    constant.append(tables.log_mel_quantization(*bundle.input_quantization))
    if bundle.speech:
        constant.append(tables.words_options(False, bundle.speech[0]))
    return Front(
        "words", *shape, *bundle.scaling, constant, backbone_crc=bundle.crc, options={"file": "backbone.tflite"}
    )


def picture_front(bundle: Bundle, low_light: bool = False) -> Front:
    """Return the front end that stores a model's int8 outputs as they are, or levels pictures and centres the outputs.

    Raises ValueError if the bundle lacks the scaling for that.
    """
    mean, gain = [0.0] * bundle.outputs, [1.0] * bundle.outputs
    front = Front(
        "model", bundle.inputs, 1, 1, 1, mean, gain, backbone_crc=bundle.crc, options={"file": "backbone.tflite"}
    )
    if not low_light:
        return front
    if bundle.scaling is None:
        fix = "export it again with this version of Gossamer, on a machine with a C compiler, or set low_light to false"
        raise ValueError(f"{bundle.name} lacks the scaling of its features, which low_light needs; {fix}")
    mean, gain = bundle.scaling
    return replace(front, mean=mean, gain=gain, tables=[bundle.shape[1:]], options=front.options | {"low_light": True})


def can_check_view(bundle: Bundle) -> bool:
    """Tell whether a model's pictures are large enough for a signature."""
    return bool(min(bundle.shape[1:3], default=0) >= constants.SIGNATURE_SIDE_MIN)


def with_view(front: Front, bundle: Bundle, check_view: bool, region: Sequence[float]) -> Front:
    """Add these options to the front end of pictures. Raises ValueError if its pictures are too small to be checked."""
    if not check_view and not region:
        return front
    if check_view and not can_check_view(bundle):
        least = constants.SIGNATURE_SIDE_MIN
        raise ValueError(f"{bundle.name} reads pictures with a side below {least} pixels; set check_view to false")
    flags = constants.PictureOption.LOW_LIGHT if front.has_low_light else 0
    options = dict(front.options)
    if region:
        options["region"] = list(region)
    if check_view:
        flags |= constants.PictureOption.CHECK_VIEW
        options["check_view"] = True
        added = constants.SIGNATURE_BYTES
        front = replace(front, mean=[*front.mean, *[128.0] * added], gain=[*front.gain, *[1.0] * added])
    units = regions.region_units(region or [0] * 4)
    return replace(front, tables=[[*bundle.shape[1:], flags, *units]], options=options)


def most_examples(features: int) -> int:
    """Count the examples that the partition holds, as `Examples.problems` does."""
    return min(int(constants.EXAMPLES_MAX), 52 * max(0, 4084 // (36 + features + -features % 4) - 1))


def heap_bytes(front: Front, classes: int, keep: int, wordings: int = 0) -> int:
    """Estimate what a board allocates: examples, recent windows, the solver's floats, and the front end's room."""
    features, is_sound = len(front.mean), front.rate_hz == tables.RATE_HZ
    room = 12_000 if is_sound else front.channels if front.window == 1 else 4 * front.channels * front.window
    room += 41 * constants.PICTURE_COPIES * features if front.has_low_light else 0  # the copies of those windows
    room += constants.SIGNATURE_BYTES * keep if front.options.get("check_view") else 0
    room += _FOLLOWED * features if front.kind == "vibration" else 0
    room += wordings * (features + 1)
    return (keep + (136 if is_sound else 40)) * (features + 40) + 4 * features * (2 * classes + 5) + room + 8000
