"""What is said about a driver's readings, sounds and pictures. test_driver_faults.py has the drivers themselves."""

import numpy as np
import pytest

from gossamer.fleet.twin.devices.comparing import compare_changes, compare_picture, compare_readings, compare_sound

DRAW = np.random.default_rng(1)
SOUND = DRAW.normal(0, 1000, 4000).astype(np.int16)
READINGS = DRAW.normal((3000, -5000, 15_000), 50, (100, 3)).astype(np.int16)
PICTURE = DRAW.integers(0, 256, (6, 6, 3), np.int16).repeat(8, 0).repeat(8, 1)


def assert_verdict(verdict, words):
    assert verdict is None if words is None else words in (verdict or "")


@pytest.mark.parametrize(
    ("change", "words"),
    [
        (lambda x: x, None),
        (lambda x: -x, None),
        (lambda x: x * 0.7, None),
        (lambda x: x >> 1, "6 dB too quiet"),
        (lambda x: x >> 2, "12 dB too quiet"),
        (lambda x: x << 1, "6 dB too loud"),
        (lambda x: 0 * x, "silence"),
        (lambda x: x.byteswap(), "bytes swapped"),
        (np.abs, "distorted"),
    ],
)
def test_a_microphone(change, words):
    assert_verdict(compare_sound(change(SOUND[1000:3000]).astype(np.int16), SOUND), words)


@pytest.mark.parametrize(
    ("change", "words"),
    [
        (lambda x: x + 1, None),
        (lambda x: 2 * x, "2 times"),
        (lambda x: x // 2, "0.5 times"),
        (lambda x: 0 * x, "zeros"),
        (lambda x: x.byteswap(), "bytes swapped"),
        (lambda x: x[:, ::-1], "another order"),
    ],
)
def test_a_sensor(change, words):
    assert_verdict(compare_readings(change(READINGS[20:60]), READINGS, 1), words)


def test_a_sensor_that_is_read_faster_than_it_measures():
    assert compare_changes(READINGS, READINGS, 1) is None
    assert_verdict(compare_changes(READINGS[::4].repeat(4, 0), READINGS, 1), "24 of 100 are new")


@pytest.mark.parametrize(
    ("change", "words"),
    [
        (lambda x: x & 0xF8 | 4, None),
        (lambda x: x[::-1], "upside down"),
        (lambda x: x[:, ::-1], "mirrored"),
        (lambda x: x[..., ::-1], "red and blue"),
        (lambda x: 0 * x, "black"),
        (lambda x: x // 2, "pixel format"),
    ],
)
def test_a_camera(change, words):
    assert_verdict(compare_picture(change(PICTURE), PICTURE, 0), words)
