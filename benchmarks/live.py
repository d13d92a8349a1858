"""Measure what the live page costs a run of many nodes, and how late it shows a round.

Run: python benchmarks/live.py [--nodes 1000] [--rounds 100] [--tries 9]

`gossamer run` runs with and without --live in turns; this process asks for the page as a browser does, and draws
nothing. A round has ended when the record has grown by it; a run's speed is that of its rounds.
"""

from __future__ import annotations

import argparse
import re
import subprocess
import sys
import tempfile
import time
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


def watch_page(address: str) -> Growth:
    """Ask for every newer page until the run ends; return how many rounds each one had."""
    shown, number = [], 0
    with suppress(OSError, HTTPException):
        while True:
            with urlopen(f"{address}newer?{number}") as answer:
                page = orjson.loads(answer.read())
            number = page["number"]
            shown.append((int(re.search(r"(\d+) of \d+ rounds", page["body"])[1]), time.monotonic()))
    return shown


def reached_s(growth: Growth, amounts: list[int]) -> np.ndarray:
    """Return when each amount was first there."""
    found, times_s = np.array(growth).T
    return times_s[np.searchsorted(found, amounts)]


def measure(command: list[str], nodes: int, live: bool) -> tuple[float, list[float]]:
    """Return the seconds of all rounds but the first, and how late the page showed each round."""
    with tempfile.TemporaryDirectory() as folder, ThreadPoolExecutor(1) as browser:
        record, written = Path(folder, "metrics.jsonl"), []
        whole = [*command, "--out", folder, *["--live"] * live]
        with subprocess.Popen(whole, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as run:
            if live:
                address = next(line.split()[1] for line in run.stderr if line.startswith("live: "))
                shown = browser.submit(watch_page, address)
            while run.poll() is None:
                written.append((record.stat().st_size if record.exists() else 0, time.monotonic()))
                time.sleep(0.02)
            if run.returncode:
                sys.exit(run.stderr.read())
        ended_s = reached_s(written, round_ends(record, nodes)[1:])
        late_s = reached_s(shown.result(), [*range(1, len(ended_s) + 1)]) - ended_s if live else []
        return ended_s[-1] - ended_s[0], list(late_s)


def main() -> None:
    """Print the ratios of runs that followed each other, and the delays."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    for name, default in (("--nodes", 1000), ("--rounds", 100), ("--tries", 9)):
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
        tries = [measure(command, asked.nodes, live) for _ in range(asked.tries) for live in (False, True)]
    without_s, with_s = np.array([seconds for seconds, _ in tries]).reshape(-1, 2).T
    low, middle, high = np.percentile(with_s / without_s, [25, 50, 75])
    late_s = [delay for _, delays in tries for delay in delays]
    print(f"without the page {np.median(without_s):.2f} s, with it {np.median(with_s):.2f} s (medians)")
    print(f"{middle:.3f} times as long (median of the pairs; quartiles {low:.3f} and {high:.3f})")
    print(f"a round is shown after {np.median(late_s):.2f} s (median), {max(late_s):.2f} s at most")


if __name__ == "__main__":
    main()
