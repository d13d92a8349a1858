"""Measure boards that ask when they are unsure, on spoken digits, with `gossamer fit` and `gossamer fleet try`.

Run: python benchmarks/asking.py RECORDINGS [--work DIR] [--seeds 3] [--effort 0.5] [--only teacher|boards]
RECORDINGS is the folder `recordings` of the Free Spoken Digit Dataset (3,000 files).

Each recording becomes one window of 16 frames with 16 logarithmic bands. `fit` gets 40 % of them. The others are
dealt to the boards, in another order for each seed. A board sees each recording once, and is scored on the second half
of its recordings, before it gets their answers. The boards run the fleet's firmware, in virtual time.

docs/fleets/fleet-tuning.md has the accuracies, for three splits with `below = 0.5` and `most_a_minute = 60`. Boards
that learned from the answers still asked about 9 % of the windows.
"""

from __future__ import annotations

import argparse
import json
import shutil
import subprocess
import sys
import tempfile
import wave
from pathlib import Path
from typing import Any

import numpy as np

BOARDS, LABELS, FRAMES, BANDS = 8, 5, 16, 16
FRAME_MS = 200  # a label reaches back 3 s, and so means exactly one window
APP = """
#include "gossamer.h"
void app_main(void)
{
    static const gossamer_app_t app;
    gossamer_start(&app);
}
"""
FLEET = f"""
name = "digits"
[model]
layers = [{FRAMES * BANDS}, 32, 10]
[train]
lr = 0.2
[fleet]
classes = ["zero", "one", "two", "three", "four", "five", "six", "seven", "eight", "nine"]
front = {{ kind = "raw", channels = {BANDS}, rate_hz = {1000 // FRAME_MS}, window = {FRAMES}, step = {FRAMES} }}
scaling = "known"
round_every_s = 10
ask = {{ below = 0.5, wait_ms = 200, most_a_minute = 60 }}
"""


def read_recordings(folder: Path) -> tuple[np.ndarray, np.ndarray]:
    """Return the windows [n, frames, bands] in hundredths of the natural logarithm of power, and the digits."""
    edges = 700 * (10 ** (np.linspace(100, 2146, BANDS + 2) / 2595) - 1)
    bank = np.array([np.interp(np.arange(129) * 8000 / 256, edges[at : at + 3], [0, 1, 0]) for at in range(BANDS)])
    windows, paths = [], sorted(folder.glob("*.wav"))
    for path in paths:
        with wave.open(str(path)) as sound:
            samples = np.frombuffer(sound.readframes(sound.getnframes()), "<i2")
        frames = samples[np.linspace(0, len(samples) - 256, FRAMES).astype(int)[:, None] + np.arange(256)]
        power = np.abs(np.fft.rfft(frames * np.hanning(256))) ** 2 @ bank.T
        windows.append(np.rint(100 * np.log(power / power.max() + 1e-5)).astype(int))
    return np.array(windows), np.array([int(path.name[0]) for path in paths])


def write_traces(folder: Path, x: np.ndarray, y: np.ndarray, boards: int, labels: int) -> Path:
    """Deal recordings to boards, and label the first ones of each."""
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    for board in range(boards):
        rows, truth = x[board::boards].reshape(-1, BANDS), y[board::boards].repeat(FRAMES)
        said = {FRAMES * (at + 1) + 1: truth[FRAMES * at] for at in range(labels)}
        lines = [f"ms,{','.join(f'band{band}' for band in range(BANDS))},label,truth"]
        for at, row in enumerate(rows):
            lines.append(f"{FRAME_MS * at},{','.join(map(str, row))},{said.get(at, '')},{truth[at]}")
        (folder / f"{board}.csv").write_text("\n".join(lines) + "\n")
    return folder


def gossamer(work: Path, *words: object) -> Any:
    """Run a command in the working folder, and return what it prints with --json."""
    command = [sys.executable, "-m", "gossamer.cli", *map(str, words), "--json"]
    done = subprocess.run(command, cwd=work, capture_output=True, text=True, check=False)
    if done.returncode:
        sys.exit(done.stderr)
    return json.loads(done.stdout)


def tried(work: Path, *options: object) -> dict[str, float]:
    """Return the figures of all boards together."""
    boards = gossamer(work, "fleet", "try", "fleet.toml", "--trace", "traces", "-o", "run", *options)["boards"]
    asked, windows = [board["asked"] for board in boards], sum(board["windows"] for board in boards)
    questions, in_time = (sum(own[name] for own in asked) for name in ("questions", "in_time"))
    return {
        "alone %": 100 * sum(board["right"] for board in boards) / windows,
        "with answers %": 100 * sum(own["with_answers"]["right"] for own in asked) / windows,
        "still asked %": 100 * sum(own["scored_asked"] for own in asked) / sum(own["scored"] for own in asked),
        "questions per board": questions / len(boards),
        "in time %": 100 * in_time / questions,
        "mean ms": sum(own["mean_ms"] * own["in_time"] for own in asked if own["in_time"]) / max(1, in_time),
        "longest ms": max(own["longest_ms"] for own in asked),
        "bytes per question": sum(own["bytes"] for own in asked) / questions,
    }


def report(name: str, runs: list[dict[str, float]]) -> None:
    """Print the mean and the standard deviation of each figure."""
    columns = {key: np.array([run[key] for run in runs]) for key in runs[0]}
    cells = (
        f"{key} {values.mean():.1f}" + (f" ± {values.std(ddof=1):.1f}" if values.std() else "")
        for key, values in columns.items()
    )
    print(f"{name}: {'; '.join(cells)}", flush=True)


def measure_teacher(work: Path, x: np.ndarray, y: np.ndarray, seeds: int) -> None:
    """Compare boards that learn from the teacher's answers with boards that only use them."""
    runs: dict[str, list[dict[str, float]]] = {"below=0.5": [], "below=0.7": [], "learn=false": []}
    for seed in range(1, seeds + 1):
        order = np.random.default_rng(seed).permutation(len(y))
        write_traces(work / "traces", x[order], y[order], BOARDS, LABELS)
        for option, found in runs.items():
            found.append(tried(work, "--teacher", "variants", f"--set=fleet.ask.{option}"))
    for option, found in runs.items():
        report(f"teacher, {option}", found)


def measure_boards(work: Path, x: np.ndarray, y: np.ndarray, models: str) -> None:
    """Ask about every window, while some of four boards are missing. Every count is scored on the same recordings."""
    for boards in 4, 3, 1:
        write_traces(work / "traces", x, y, boards, 0)
        options = f"models={models}", "below=1.0", "learn=false", "wait_ms=2000"  # long steps simulate faster
        report(f"{models}, {boards} of 4 boards", [tried(work, *(f"--set=fleet.ask.{text}" for text in options))])


def main() -> None:
    """Print the figures."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("recordings", type=Path)
    parser.add_argument("--work", type=Path, help="keeps the models for the next run")
    parser.add_argument("--seeds", type=int, default=3)
    parser.add_argument("--effort", default="0.5", help="of `gossamer fit`")
    parser.add_argument("--only", choices=("teacher", "boards"))
    given = parser.parse_args()
    x, y = read_recordings(given.recordings)
    known, others = np.split(np.random.default_rng(0).permutation(len(y)), [len(y) * 4 // 10])
    with tempfile.TemporaryDirectory() as temporary:
        work = given.work or Path(temporary)
        (work / "main").mkdir(parents=True, exist_ok=True)
        (work / "main/main.c").write_text(APP)
        (work / "fleet.toml").write_text(FLEET)
        write_traces(work / "known", x[known], y[known], BOARDS, 0)
        for models, options in ("variants", []), ("shards", ["--together"]):
            if not (work / models / "model.tflite").exists() and (models, given.only) != ("shards", "teacher"):
                gossamer(work, "fit", "fleet.toml", "-o", models, "--effort", given.effort, "--boards", 4, *options)
        if given.only != "boards":
            measure_teacher(work, x[others], y[others], given.seeds)
        for models in ("variants", "shards") * (given.only != "teacher"):
            measure_boards(work, x[others], y[others], models)


if __name__ == "__main__":
    main()
