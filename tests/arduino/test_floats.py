"""The conversion of a sketch's floats, and its warnings about units and rates."""

from __future__ import annotations

import subprocess
from pathlib import Path

import numpy as np
import pytest

from gossamer.fleet.firmware.arduino.sources import PORT
from gossamer.native import FIRMWARE, executable


@pytest.fixture(scope="module")
def program() -> Path:
    flags = [f"-I{PORT}", f"-I{FIRMWARE / 'fleet/include'}", f"-I{FIRMWARE / 'fleet'}", "-lm"]
    return executable("floats", [Path(__file__).with_name("floats.c"), PORT / "gs_sketch_signal.c"], flags)


def convert(program: Path, text: str) -> tuple[list[str], list[str]]:
    done = subprocess.run([program], input=text, capture_output=True, text=True, check=True, timeout=60)
    return done.stdout.splitlines(), done.stderr.splitlines()


def test_floats_are_scaled_rounded_and_clipped(program: Path) -> None:
    assert convert(program, "0 0.5 -0.3\n10 -9 2000\n20 nan 0\n") == (["2048 -10", "-32768 32767", "none"], [])


@pytest.mark.parametrize(
    ("gravity", "swing", "turn", "step_ms", "warning"),
    [
        (1, 1, 300, 10, None),
        (1, 0, 1, 11, None),
        (9.81, 0, 1, 10, "magnitude of 9.81"),
        (0.102, 0, 1, 10, "magnitude of 0.102"),
        (1, 1, 300 / 57.3, 10, "rad/s"),
        (1, 1, 300 * 57.3, 10, "far larger"),
        (1, 1, 300, 20, "rate of 50 Hz"),
        (1, 1, 300, 5, "rate of 200 Hz"),
    ],
)
def test_another_unit_or_rate_gets_one_warning(
    program: Path, gravity: float, swing: float, turn: float, step_ms: int, warning: str | None
) -> None:
    times = step_ms * np.arange(4000)
    times[1000:] += 5000  # One pause is no wrong rate.
    waves = np.sin(np.arange(4000) / 9)
    text = "".join(f"{ms} {gravity + swing * wave} {turn * wave}\n" for ms, wave in zip(times, waves, strict=True))
    assert [str(warning) in line for line in convert(program, text)[1]] == ([True] if warning else [])


def test_a_wrong_rate_with_jitter_is_reported_within_seven_seconds(program: Path) -> None:
    times = [*range(0, 3000, 20), *range(3000, 7000, 21)]
    (warning,) = convert(program, "".join(f"{ms} 1 0\n" for ms in times))[1]
    assert "rate of 48 Hz" in warning
