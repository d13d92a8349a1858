"""Short gaps of a polled sensor are bridged, and a slow one is reported. tests/arduino has whole boards."""

import subprocess
from pathlib import Path
from typing import NamedTuple

import pytest

from gossamer.native import FAST, FIRMWARE, executable


class Polls(NamedTuple):
    calls: int
    repeats: int
    gaps: int
    warnings: list[str]


@pytest.fixture(scope="module")
def poll():
    folders = [f"-I{FIRMWARE / name}" for name in ("fleet", "fleet/include", "port/bare")]
    program = executable("polling", [Path(__file__).with_name("polling.c")], [*FAST, *folders])

    def run(sensor_hz, rate_hz=119, window=120, phase_us=0, tick_us=1000, pause_us=0):
        words = [program, *map(str, [rate_hz, window, sensor_hz, phase_us, tick_us, pause_us])]
        done = subprocess.run(words, capture_output=True, text=True, check=True, timeout=60)
        return Polls(*map(int, done.stdout.split()), done.stderr.splitlines())

    return run


@pytest.mark.parametrize(("sensor_hz", "repeats"), [(96, 23 * 60), (118, 60), (119, 0), (120, 0)])
def test_only_the_readings_that_a_sensor_lacks_are_repeated(poll, sensor_hz, repeats):
    for phase_us in range(0, 8400, 400):
        polls = poll(sensor_hz, phase_us=phase_us)
        assert polls[1:] == (pytest.approx(repeats, abs=1), 0, []), phase_us


@pytest.mark.parametrize(("window", "repeats"), [(1, 0), (2, 1), (3, 2), (4, 3), (120, 3)])
def test_three_repeats_at_most_follow_a_reading_and_never_fill_a_window(poll, window, repeats):
    """The sensor has a reading for every tenth poll. Only the poll after that is attempted twice."""
    assert poll(10, 100, window, phase_us=500) == (6600, 600 * repeats, 600 * (9 - repeats), ["10 of 100 per second"])


@pytest.mark.parametrize(
    ("sensor_hz", "rate_hz", "warning"), [(94, 119, "94 of 119 per second"), (1, 2, "60 of 120 per minute")]
)
def test_a_slow_sensor_is_reported_once_with_its_rate(poll, sensor_hz, rate_hz, warning):
    assert poll(sensor_hz, rate_hz).warnings == [warning]


def test_a_sensor_that_never_answers_gets_no_made_up_reading(poll):
    assert poll(0) == (60 * 119, 0, 60 * 119, [])


@pytest.mark.parametrize("pause_us", [45_000, 400_000, 5_000_000], ids=["erase", "long erase", "sleep"])
def test_the_boards_own_pauses_are_not_blamed_on_the_sensor(poll, pause_us):
    assert poll(119, pause_us=pause_us)[2:] == (0, [])


def test_no_reading_is_repeated_after_a_sleep(poll):
    """The sensor's only reading is that of the first poll, and the sleep comes before the third."""
    assert [poll(0.001, 4, pause_us=pause_us).repeats for pause_us in (0, 2_000_000)] == [3, 1]


def test_sleeps_do_not_lower_the_reported_rate(poll):
    (warning,) = poll(50, pause_us=5_000_000).warnings
    assert warning in ("50 of 119 per second", "51 of 119 per second")  # Each sleep ends with a new reading.


def test_ticks_that_are_too_long_for_the_rate_are_reported(poll):
    assert poll(400, 400, tick_us=10_000).warnings == ["100 of 400 per second"]
