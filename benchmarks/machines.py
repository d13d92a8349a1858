"""Measure the false alarms of the starter `machine`, and the time that it takes to find faults.

Run: python benchmarks/machines.py [--fan DIR] [--pump DIR] [--keep DIR]

docs/results/senses.md has the results. All figures come from `gossamer fleet try`.

The fan is `datasets/ceiling-fan` of ShawnHymel/tinyml-example-anomaly-detection, with almost ten minutes at each of
three speeds and at rest. In four runs, a board learns one minute of each from second 0, 30, 60 or 120 on, with the
scaling of the starter's synthetic traces. It then gets all later minutes in pieces of 20 s, and at last 90 s of each
speed with a coin on a blade. The pieces are joined directly, so the fan never takes time to speed up. The runs share
most of their recordings.

The pump is the water circuit of waico/SKAB: one healthy run, and five with an unbalanced rotor. Its two accelerometers
give one level per second, so its front end is `raw` with `mean_of = 8`, scaled on the four minutes that a board learns.
"""

from __future__ import annotations

import argparse
import contextlib
import csv
import io
import json
import tempfile
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer.cli import main as run_command

Part = tuple[NDArray[np.int64], str]  # readings [n, channels], and their truth

SETTINGS = {
    "defaults": [],
    "hold only": ["--set=fleet.follow_drift=0"],
    "neither": ["--set=fleet.follow_drift=0", "--set=fleet.hold_s=0"],
}
SPEEDS, RATE_HZ, ONE_G = ("off", "low", "med", "high"), 200, 8192
LEARNED_S, CHANGE_S, BEFORE_FAULT_S, FAULT_S = 60, 20, 40, 90
FIRST_SECONDS = (0, 30, 60, 120)  # of each speed's recording: where the boards begin to learn
PUMP_RUNS = ("anomaly-free/anomaly-free", *(f"other/{number}" for number in range(5, 10)))  # healthy, and imbalances
PUMP_COLUMNS, PUMP_COUNTS_PER_G, PUMP_LEARNED_S = ("Accelerometer1RMS", "Accelerometer2RMS"), 30_000, 240
PUMP_FRONT = '--set=fleet.front={ kind = "raw", channels = 2, rate_hz = 1, window = 1, step = 1, mean_of = 8 }'


def command(*words: object) -> str:
    """Run `gossamer ...`, and return its standard output."""
    printed, log = io.StringIO(), io.StringIO()
    with contextlib.redirect_stdout(printed), contextlib.redirect_stderr(log):
        code = run_command([str(word) for word in words])
    if code:
        raise SystemExit(log.getvalue()[-2000:])
    return printed.getvalue()


def write_trace(path: Path, parts: Iterable[Part], rate_hz: int = RATE_HZ) -> None:
    """Write the parts one after the other, without gaps."""
    rows = [(row, truth) for readings, truth in parts for row in readings.tolist()]
    lines = (f"{1000 * at // rate_hz},{','.join(map(str, row))},{truth}\n" for at, (row, truth) in enumerate(rows))
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"ms,{','.join('xyz'[: len(rows[0][0])])},truth\n{''.join(lines)}")


def try_starter(starter: Path, traces: Path, *options: str) -> list[dict[str, Any]]:
    """Return each board's `faults`."""
    out = traces.with_name(f"{traces.name}-run")
    told = command("fleet", "try", starter / "machine.toml", "--trace", traces, "-o", out, "--json", *options)
    return [board["faults"] for board in json.loads(told)["boards"]]


def read_fan(folder: Path) -> dict[str, NDArray[np.int64]]:
    """Return the seconds [n, 200, 3] of each speed, and of each with a coin."""
    names = {speed: f"fan_0_{speed}_0_weight" for speed in SPEEDS}
    names |= {f"{speed}_coin": f"fan_0_{speed}_1_weight" for speed in SPEEDS[1:]}
    seconds = {}
    for name, own in names.items():
        files = [np.loadtxt(path, delimiter=",") for path in sorted((folder / own).glob("*.csv"))]
        seconds[name] = np.rint(ONE_G * np.array([rows for rows in files if len(rows) == RATE_HZ])).astype(np.int64)
    return seconds


def fan_life(seconds: Mapping[str, NDArray[np.int64]], first_s: int) -> list[Part]:
    """Learn a minute of each speed, change between them through all later seconds, and end with the three faults."""
    parts = [(seconds[speed][first_s : first_s + LEARNED_S], "normal") for speed in SPEEDS]
    end_s, draw = min(len(seconds[speed]) for speed in SPEEDS), np.random.default_rng(first_s)
    for at_s in range(first_s + LEARNED_S, end_s - CHANGE_S + 1, CHANGE_S):
        parts += [(seconds[speed][at_s : at_s + CHANGE_S], "normal") for speed in draw.permutation(SPEEDS)]
    for speed in SPEEDS[:0:-1]:  # the faintest fault first, so that no earlier alarm can reach into it
        parts.append((seconds[speed][-BEFORE_FAULT_S:], "normal"))
        parts.append((seconds[f"{speed}_coin"][first_s : first_s + FAULT_S], "anomaly"))
    return [(readings.reshape(-1, 3), truth) for readings, truth in parts]


def read_pump(path: Path) -> list[Part]:
    """Return the rows of an experiment. They are played one per second, although a few are two seconds apart."""
    with path.open(newline="") as file:
        rows = list(csv.DictReader(file, delimiter=";"))
    readings = np.rint(PUMP_COUNTS_PER_G * np.array([[[float(row[name]) for name in PUMP_COLUMNS]] for row in rows]))
    truths = ["anomaly" if float(row.get("anomaly", 0)) else "normal" for row in rows]
    return list(zip(readings.clip(0, 32767).astype(np.int64), truths, strict=True))


def report(name: str, boards: Sequence[Mapping[str, Any]], runs: Iterable[object]) -> None:
    """Print one line per board."""
    for run, faults in zip(runs, boards, strict=True):
        delays = ", ".join("missed" if ms is None else f"{ms / 1000:.0f} s" for ms in faults["found_after_ms"])
        alarms = f"{len(faults['false_alarms_ms'])} false alarms in {faults['normal_ms'] / 60_000:.0f} min"
        share = f"{faults['false_windows'] / faults['normal_windows']:.1%} of that time"
        print(f"{name:16} {run!s:26} {alarms} ({share}); faults: {delays or 'none'}", flush=True)


def measure_fan(starter: Path, folder: Path) -> None:
    """Give each board another learning time. The scaling is that of a board which is flashed at once."""
    seconds, traces = read_fan(folder), starter.with_name("fan")
    for board, first_s in enumerate(FIRST_SECONDS):
        write_trace(traces / f"{board}.csv", fan_life(seconds, first_s))
    for name, options in SETTINGS.items():
        runs = (f"learned from {first_s} s on" for first_s in FIRST_SECONDS)
        report(f"fan, {name}", try_starter(starter, traces, *options), runs)


def measure_pump(starter: Path, folder: Path) -> None:
    """Change only the front end, as the recordings have one level per second. Scale by the learning time."""
    for number, run in enumerate(PUMP_RUNS):
        parts, work = read_pump(folder / f"{run}.csv"), starter.with_name(f"pump{number}")
        write_trace(work / "learned/0.csv", parts[:PUMP_LEARNED_S], 1)
        write_trace(work / "whole/0.csv", parts, 1)
        scaling = f"--set=fleet.scaling={json.dumps(str(work.resolve() / 'learned'))}"
        for name, options in SETTINGS.items():
            report(f"pump, {name}", try_starter(starter, work / "whole", PUMP_FRONT, scaling, *options), [run])


def main() -> None:
    """Measure the machines whose recordings are given."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--fan", type=Path, help="datasets/ceiling-fan of ShawnHymel/tinyml-example-anomaly-detection")
    parser.add_argument("--pump", type=Path, help="the folder data of waico/SKAB")
    parser.add_argument("--keep", type=Path, help="a new folder for the starter, the traces and the runs")
    given = parser.parse_args()
    if not given.fan and not given.pump:
        parser.error("give --fan, --pump or both")
    with tempfile.TemporaryDirectory() as scratch:
        starter = (given.keep or Path(scratch)) / "machine"
        command("new", starter, "--from", "machine")
        if given.pump:
            measure_pump(starter, given.pump)
        if given.fan:
            measure_fan(starter, given.fan)


if __name__ == "__main__":
    main()
