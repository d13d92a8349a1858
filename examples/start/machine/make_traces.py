"""Synthesize the vibration of two fans at three speeds and with a weight on one blade, and import it as traces.

Run: python make_traces.py
"""

from __future__ import annotations

import sys
import tempfile
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from gossamer.cli import main

HERE = Path(__file__).parent
RATE_HZ, ONE_G, FANS, BLADES = 1000, 2048, 2, 5
TURNS_HZ = (0, 4.5, 9)


def vibration(
    fan: int, turns_hz: float, imbalance: float, seconds: int, draw: np.random.Generator
) -> NDArray[np.int16]:
    """Return readings [n, 3]: gravity, the sensor's noise, the rotation, the blades, and the motor's hum."""
    time_s = np.arange(seconds * RATE_HZ) / RATE_HZ
    angle = 2 * np.pi * turns_hz * (1 + 0.1 * fan) * (time_s + 0.02 * np.sin(time_s / 3))
    parts = [
        imbalance * np.sin(angle),
        imbalance * np.cos(angle),
        np.sin(BLADES * angle),
        np.sin(2 * np.pi * 60 * time_s),
    ]
    axes = np.random.default_rng([2, fan]).normal(0, 1, (len(parts), 3))
    noise = draw.normal(0, 14 + 3 * turns_hz, (len(time_s), 3))
    return np.rint(np.stack(parts, axis=1) @ axes * 6 * turns_hz + noise + (0, 0, ONE_G)).astype(np.int16)


if __name__ == "__main__":
    generator = np.random.default_rng(6)
    with tempfile.TemporaryDirectory() as folder:
        for number in range(FANS):
            # The speed changes many times, so that boards learn that these changes are normal, too.
            normal = np.concatenate([vibration(number, hz, 0.4, 12, generator) for hz in (*TURNS_HZ, TURNS_HZ[1]) * 9])
            faulty = {f"anomaly_{hz}": vibration(number, hz, 3, 30, generator) for hz in TURNS_HZ[1:]}
            np.savez(Path(folder, f"fan{number}.npz"), normal=normal, **faulty)
        units = ["--set=fleet.traces.counts_per_unit=1", f"--set=fleet.traces.rate_hz={RATE_HZ}"]
        files = ["--fleet", str(HERE / "machine.toml"), "-o", str(HERE / "traces")]
        sys.exit(main(["fleet", "traces", folder, *files, *units]))
