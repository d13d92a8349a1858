"""Front ends: numpy and C give the same bytes, and what they say of a window is so (SPEC.md 15.2)."""

from __future__ import annotations

import struct
from pathlib import Path

import numpy as np
import pytest
from numpy.typing import NDArray

from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.image import build_fleet_image
from gossamer.native import FIRMWARE, core_sources, shared_library
from gossamer.spec.constants import CORE_ERRORS, FLEET_WORDS, Front
from gossamer.spec.front import Tables, features, to_bytes
from gossamer.spec.fronts import front_class
from tests.fleet.fronts import assert_forms_agree, read_in_c
from tests.fleet.sensors import write_fleet
from tests.node.probe import reseal

CDEF = f"""
typedef struct {{
    uint32_t {", ".join(name for name in FLEET_WORDS if name != "format")};
    const uint8_t *linked;
    uint32_t features;
    const float *mean, *gain, *tables;
    uint32_t table_floats, mean_of, backbone_crc, options_crc, span;
    const void *backbone;
    bool has_background;
}} gs_fleet_config_t;
uint32_t gs_front_room(const gs_fleet_config_t *fleet);
float gs_front_read(const gs_fleet_config_t *fleet, const int16_t *readings, uint32_t oldest, float *room,
                    uint8_t *features);
"""


def windows(count: int, window: int, channels: int) -> NDArray[np.int16]:
    """Return noise, waves and steps, some of them as large as readings get."""
    draw = np.random.default_rng(5)
    t = np.arange(window)[None, :, None]
    waves = draw.uniform(0, 32767, (count, 1, channels)) * np.sin(t * draw.uniform(0.05, 3, (count, 1, channels)))
    found = waves + draw.normal(0, 300, (count, window, channels))
    found[0], found[1, ::2], found[1, 1::2] = 0, -32768, 32767
    return np.clip(found, -32768, 32767).astype(np.int16)


@pytest.mark.parametrize(("kind", "window", "channels"), [("MOTION", 128, 3), ("MOTION", 32, 6), ("RAW", 25, 2)])
def test_both_forms_give_the_same_bytes(kind: str, window: int, channels: int) -> None:
    front, readings = Front[kind], windows(30, window, channels)
    found, lively = features(front, readings)
    mean, gain = found.mean(0), np.float32(32) / (found.std(0) + np.float32(0.5))
    expected = to_bytes(found, mean, gain)
    assert len(np.unique(expected)) > 50

    sources = [*core_sources(), *FIRMWARE.glob("fleet/sensing/*.c")]
    ffi, lib = shared_library("front", sources, CDEF)
    tables = Tables.of(window)
    joined = np.concatenate([tables.hann, tables.cosine, tables.sine])
    held = [np.ascontiguousarray(table, np.float32) for table in (mean, gain, joined)]
    fleet = ffi.new("gs_fleet_config_t *")
    fleet.front, fleet.window, fleet.channels = front, window, channels
    fleet.features = front_class(front)(channels, window).features
    fleet.mean, fleet.gain, fleet.tables = (ffi.from_buffer("float[]", table) for table in held)
    room = ffi.new("float[]", lib.gs_front_room(fleet))
    for number, one in enumerate(readings):
        oldest = number % window  # the ring may begin anywhere
        ring = np.ascontiguousarray(np.roll(one, oldest, axis=0))
        out = np.zeros(expected.shape[1], np.uint8)
        got = lib.gs_front_read(fleet, ffi.from_buffer("int16_t[]", ring), oldest, room, ffi.from_buffer(out))
        assert (out.tolist(), got) == (expected[number].tolist(), lively[number])


def test_bands_are_those_of_a_spectrum() -> None:
    """Against numpy's transform in double precision."""
    readings = windows(30, 64, 1)[2:]
    apart = readings[:, :, 0] - readings[:, :, 0].mean(axis=1, keepdims=True)
    power = np.abs(np.fft.rfft(apart * np.hanning(65)[:-1])) ** 2
    expected = np.log(power[:, 1:].reshape(-1, 16, 2).sum(axis=2) + 1)
    found, lively = features(Front.MOTION, readings)
    assert found[:, 1:] == pytest.approx(expected, rel=1e-4, abs=1e-3)
    assert found[:, 0] == pytest.approx(np.log((apart**2).mean(axis=1) + 1), rel=1e-5)
    assert lively == pytest.approx((apart**2).mean(axis=1), rel=1e-5)


@pytest.mark.long
@pytest.mark.parametrize(("kind", "inputs"), [("motion", 17), ("raw", 32)])
def test_a_board_runs_the_front_end_that_the_file_names(kind: str, inputs: int, tmp_path: Path) -> None:
    chosen = [f"fleet.front.kind={kind}", f"model.layers=[{inputs}, 8, 2]"]
    assert_forms_agree(load_fleet(write_fleet(tmp_path / "fleet", 20, ()), chosen), windows(30, 32, 1) // 8)


@pytest.mark.parametrize(
    ("word", "value", "named"),
    [
        ("front", len(Front), "front"),
        ("front", Front.RAW, "channels"),  # other features than the model's inputs
        ("channels", 2, "channels"),
        ("window", 48, "window"),
        ("window", 0, "window"),
        ("window", 64, "length"),  # the tables are those of 32 readings
        ("links", 1, "length"),
        ("links", 65535, "length"),
    ],
)
def test_a_block_that_does_not_fit_its_front_end_is_refused(word: str, value: int, named: str, tmp_path: Path) -> None:
    image = bytearray(build_fleet_image(load_fleet(write_fleet(tmp_path / "fleet", 10, ()))))
    places = [*FLEET_WORDS, "length"]
    struct.pack_into("<I", image, image.index(b"GFLT") + 8 + 4 * places.index(word), value)
    error, bad_word, _, _ = read_in_c(reseal(bytes(image)), windows(2, 32, 1)[0], 0, 17)
    assert (error, places[bad_word]) == (CORE_ERRORS["CONFIG"][0], named)
