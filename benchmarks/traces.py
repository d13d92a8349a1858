"""Measure time and memory for one long trace: reading, feature scaling, writing trace.bin, and scoring.

Run: python benchmarks/traces.py [--hours 2 8]; each length is measured in a process of its own.
"""

from __future__ import annotations

import argparse
import resource
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import numpy as np

from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.recordings import measure_scaling, read_recordings
from gossamer.fleet.scoring.scoring import Answers, judge_boards
from gossamer.fleet.twin.boards import Event
from gossamer.spec.spotting import UNKNOWN

FLEET = """
name = "long"
[model]
layers = [51, 24, 2]
[fleet]
classes = ["nothing", "knock"]
front = { kind = "motion", channels = 3, rate_hz = 100, window = 128, step = 64 }
scaling = "traces"
background = "nothing"
"""
MINUTE_ROWS, STEP_MS = 6000, 640


def write_trace(path: Path, minutes: int) -> None:
    """Write three channels at 100 Hz with an empty column of labels, and a knock every ten seconds."""
    readings = np.random.default_rng(1).integers(-9999, 9999, (MINUTE_ROWS, 3)).tolist()
    rests = [f",{x},{y},{z},,{'knock' if at % 1000 < 60 else 'nothing'}\n" for at, (x, y, z) in enumerate(readings)]
    with path.open("w") as file:
        file.write("ms,x,y,z,label,truth\n")
        for minute in range(minutes):
            file.writelines(f"{60_000 * minute + 10 * at}{rest}" for at, rest in enumerate(rests))


def measure(hours: float) -> None:
    """Print the processor seconds of each stage, and the peak of resident memory."""
    with tempfile.TemporaryDirectory() as made:
        folder = Path(made)
        (folder / "traces").mkdir()
        (folder / "fleet.toml").write_text(FLEET, "utf-8")
        write_trace(folder / "traces/0.csv", round(60 * hours))
        fleet = load_fleet(folder / "fleet.toml")
        marks = [time.process_time()]
        read = read_recordings(fleet, None, print)
        marks.append(time.process_time())
        measure_scaling(fleet, read)
        marks.append(time.process_time())
        [trace] = read.values()
        trace.write(folder / "trace.bin")
        marks.append(time.process_time())
        answers, end_ms = Answers(), int(trace.ms[-1])
        for ms in range(STEP_MS, end_ms, STEP_MS):
            label = int(ms % 10_000 < 1500)
            answers.append(Event(0, "W", ms, (label, 1.0, 1), (0.0, label, UNKNOWN)))
        judge_boards(fleet, [trace], [answers], end_ms, 0.8)
        marks.append(time.process_time())
    peak_mb = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / (1e6 if sys.platform == "darwin" else 1e3)
    print(f"{hours:5g}", *(f"{seconds:9.2f}" for seconds in np.diff(marks)), f"{peak_mb:9.0f}")


def main() -> None:
    """Print a row for each length."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--hours", type=float, nargs="+", default=[2, 8])
    parser.add_argument("--one", type=float, help=argparse.SUPPRESS)
    given = parser.parse_args()
    if given.one:
        measure(given.one)
        return
    print("hours", *(f"{name:>9}" for name in ("read s", "scale s", "write s", "score s", "peak MB")), flush=True)
    for hours in given.hours:
        subprocess.run([sys.executable, __file__, "--one", str(hours)], check=True)


if __name__ == "__main__":
    main()
