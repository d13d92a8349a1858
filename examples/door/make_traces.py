"""Synthesize knocks, steps and slams at four doors. At three of them, button presses label some of the events.

Run: python make_traces.py [MINUTES]; it writes traces/0.csv to 3.csv.
"""

from __future__ import annotations

import math
import sys
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

RATE_HZ = 100
TAUGHT, PRESSES = 3, 14  # doors with labels, and button presses per door
SHORT, LONG = 25, 110  # length of a press in readings, for "knock" and for "nothing"
FULL_G = 16384


def knock(draw: np.random.Generator, door: int) -> NDArray[np.float64]:
    """Return three raps; each door has its own resonance."""
    found, t = np.zeros(66), np.arange(30)
    rings_hz = draw.uniform(18, 28) * (1 + 0.1 * door)
    for rap in range(3):
        ring = np.exp(-t / 5) * np.sin(2 * math.pi * rings_hz * t / RATE_HZ)
        found[18 * rap : 18 * rap + 30] += ring * draw.uniform(1500, 4000)
    return found


def steps(draw: np.random.Generator) -> NDArray[np.float64]:
    """Return the vibration of passing footsteps."""
    t = np.arange(300) / RATE_HZ
    return np.sin(2 * math.pi * 1.9 * t) ** 9 * np.sin(2 * math.pi * 7 * t) * draw.uniform(800, 3000)


def slam(draw: np.random.Generator) -> NDArray[np.float64]:
    """Return the vibration of a slam."""
    t = np.arange(80)
    return np.exp(-t / 25) * np.sin(2 * math.pi * 5 * t / RATE_HZ) * draw.uniform(3000, 9000)


def write_door(folder: Path, door: int, minutes: int) -> None:
    """Write one door's trace."""
    draw = np.random.default_rng([7, door])
    rows = 60 * minutes * RATE_HZ
    axis, gravity = (vector / np.linalg.norm(vector) for vector in draw.normal(size=(2, 3)))
    felt = FULL_G * gravity + draw.normal(0, 60, (rows, 3))
    knocks, button = np.zeros(rows, int), np.ones(rows, int)
    at, presses = 3 * RATE_HZ, 0
    while at < rows - 8 * RATE_HZ:
        kind = draw.choice(["knock", "steps", "slam"], p=[0.4, 0.4, 0.2])
        moved = knock(draw, door) if kind == "knock" else steps(draw) if kind == "steps" else slam(draw)
        felt[at : at + len(moved)] += np.outer(moved, axis)
        if kind == "knock":
            knocks[at : at + len(moved)] = 1
        if door < TAUGHT and at < rows // 2 and presses < PRESSES and draw.random() < 0.35:
            pressed = at + int(draw.integers(130, 190))
            button[pressed : pressed + (SHORT if kind == "knock" else LONG)] = 0
            presses += 1
        at += int(draw.integers(6 * RATE_HZ, 14 * RATE_HZ))
    felt = np.clip(felt, -32768, 32767).astype(int)
    columns = np.column_stack([np.arange(rows) * 1000 // RATE_HZ, felt, button, knocks])
    lines = b"%d,%d,%d,%d,%d,%d\n" * rows % tuple(columns.ravel().tolist())  # much faster than np.savetxt
    (folder / f"{door}.csv").write_bytes(b"ms,x,y,z,gpio0,truth\n" + lines)


def main() -> None:
    """Write the traces of four doors."""
    minutes = int(sys.argv[1]) if len(sys.argv) > 1 else 20
    folder = Path(__file__).parent / "traces"
    folder.mkdir(exist_ok=True)
    for door in range(TAUGHT + 1):
        write_door(folder, door, minutes)
    print(f"wrote {folder}: {TAUGHT + 1} doors, {minutes} minutes each")


if __name__ == "__main__":
    main()
