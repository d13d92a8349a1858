"""Measure what the live page costs a run of many nodes, and how late it shows a round.

Run: python benchmarks/live.py [--nodes 1000] [--rounds 1500]

While one `gossamer run --live` goes on, this process looks at the page and looks away in turns, so that a machine whose
speed drifts slows both alike. It asks as a browser does, and draws nothing. A round has ended when the record has grown
by it.
"""

from __future__ import annotations

import argparse
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from http.client import HTTPException
from pathlib import Path
from urllib.request import urlopen

import numpy as np
import orjson
from engines import EXPERIMENT, SAMPLES, TEST_SAMPLES

from gossamer.record import round_ends

Growth = list[tuple[int, float]]  # how much there was, and when
PAGES = 3  # of a turn
AWAY_S, ALONE_S = 1.0, 0.8  # between two turns, and the part of it that is timed


def watch_page(address: str) -> list[Growth]:
    """Ask for newer pages in turns until the run ends; return how many rounds each page of each turn had."""
    turns, number = [], 0
    with suppress(OSError, HTTPException):
        while True:
            time.sleep(AWAY_S)
            shown = []
            for _ in range(PAGES):
                with urlopen(f"{address}newer?{number}") as answer:
                    page = orjson.loads(answer.read())
                number = page["number"]
                shown.append((int(re.search(r"(\d+) of \d+ rounds", page["body"])[1]), time.monotonic()))
            turns.append(shown)
    return [turn for turn in turns[:-2] if turn[0][0]]  # without the run's start and end


def reached_s(growth: Growth, amounts: Sequence[int]) -> np.ndarray:
    """Return when each amount was first there."""
    found, times_s = np.array(growth).T
    return times_s[np.searchsorted(found, amounts)]


def measure(command: list[str], nodes: int) -> tuple[np.ndarray, list[Growth]]:
    """Return when the record had 0, 1, ... rounds, and what the page showed."""
    with tempfile.TemporaryDirectory() as folder, ThreadPoolExecutor(1) as browser:
        record, written = Path(folder, "metrics.jsonl"), []
        whole = [*command, "--out", folder, "--live"]
        with subprocess.Popen(whole, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as run:
            address = next(line.split()[1] for line in run.stderr if line.startswith("live: "))
            turns = browser.submit(watch_page, address)
            while run.poll() is None:
                written.append((record.stat().st_size, time.monotonic()))
                time.sleep(0.01)
            if run.returncode:
                sys.exit(run.stderr.read())
        return reached_s(written, round_ends(record, nodes)), turns.result()


def tell(ended_s: np.ndarray, turns: list[Growth]) -> None:
    """Print how long watched rounds took beside those after them, and the delays."""
    # A turn's first page catches up, and counts for neither. Both stretches end with the round that is under way at
    # some moment: that is more often a long one, and leaving it out of one stretch would favour that stretch.
    marks = np.searchsorted(ended_s, [(turn[0][1], turn[-1][1], turn[-1][1] + ALONE_S) for turn in turns])
    seconds, rounds = np.diff(ended_s[marks]), np.diff(marks)  # [turns, (watched, alone)]
    watched_s, alone_s = round_s = seconds.sum(axis=0) / rounds.sum(axis=0)
    error = np.std(np.diff((seconds - rounds * round_s) / seconds.mean(axis=0)), ddof=1) / np.sqrt(len(turns))
    print(f"a round takes {1000 * alone_s:.1f} ms, and {1000 * watched_s:.1f} ms while it is watched")
    print(f"{watched_s / alone_s:.3f} ± {error:.3f} times as long (standard error)")
    late_s = []
    for turn in turns:
        shown = range(turn[0][0] + 1, turn[-1][0] + 1)
        late_s.extend(reached_s(turn, shown) - ended_s[shown])
    print(f"a round is shown after {np.median(late_s):.2f} s (median), {max(late_s):.2f} s at most")


def main() -> None:
    """Measure the digits experiment on made-up samples."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    for name, default in (("--nodes", 1000), ("--rounds", 1500)):
        parser.add_argument(name, type=int, default=default)
    asked = parser.parse_args()
    random, count = np.random.default_rng(0), asked.nodes * SAMPLES + TEST_SAMPLES
    with tempfile.TemporaryDirectory() as folder:
        x, y = random.integers(0, 256, (count, 64), np.uint8), random.integers(0, 10, count)
        np.savez(f"{folder}/samples.npz", x=x, y=y)
        data = f'[data]\nfile = "samples.npz"\ntest_fraction = {TEST_SAMPLES / count}\n\n'
        file = Path(folder, "live.toml")
        file.write_text(re.sub(r"\[data\].*?\n\n", data, EXPERIMENT.read_text(), count=1, flags=re.DOTALL))
        sizes = ["--set", f"experiment.nodes={asked.nodes}", "--set", f"experiment.rounds={asked.rounds}"]
        command = [sys.executable, "-m", "gossamer.cli", "run", str(file), *sizes]
        tell(*measure(command, asked.nodes))


if __name__ == "__main__":
    main()
