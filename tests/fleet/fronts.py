"""Run the front end that a fleet's image names in C, and compare it with numpy."""

from __future__ import annotations

from functools import cache
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.image.image import build_fleet_image, measure_scaling
from gossamer.native import FIRMWARE, core_sources, shared_library
from gossamer.spec.front import to_bytes

_CDEF = """int probe_front(const uint8_t *image, size_t len, const int16_t *readings, uint32_t oldest,
                           uint8_t *features, float *lively, uint32_t *bad_word);"""


@cache
def _library() -> tuple[Any, Any]:
    own = [*FIRMWARE.glob("fleet/sensing/*.c"), Path(__file__).with_name("front_probe.c")]
    return shared_library("fronts", [*core_sources(), *own], _CDEF)


def read_in_c(image: bytes, window: NDArray[np.int16], oldest: int, count: int) -> tuple[int, int, list[int], float]:
    """Return the error and the bad word of loading an image, then `count` features and the window's liveliness."""
    ffi, lib = _library()
    ring = ffi.from_buffer("int16_t[]", np.ascontiguousarray(np.roll(window, oldest, axis=0)))
    features, lively, bad_word = ffi.new("uint8_t[]", count), ffi.new("float *"), ffi.new("uint32_t *")
    error = lib.probe_front(ffi.new("uint8_t[]", image), len(image), ring, oldest, features, lively, bad_word)
    return error, bad_word[0], list(features), lively[0]


def assert_forms_agree(fleet: Fleet, windows: NDArray[np.int16]) -> None:
    """Compare the bytes and the liveliness of windows [n, window, channels], with the ring at different offsets."""
    image, (found, lively) = build_fleet_image(fleet), fleet.own.front.definition.read(windows)
    expected = to_bytes(found, *measure_scaling(fleet, {}))
    assert len(np.unique(expected)) > 5
    for number, window in enumerate(windows):
        error, _, *got = read_in_c(image, window, number % len(window), expected.shape[1])
        assert (error, *got) == (0, expected[number].tolist(), lively[number])
