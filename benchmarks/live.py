"""Measure what the live page costs a run of many nodes, and how late it shows a round.

Run: python benchmarks/live.py [--nodes 1000] [--rounds 1500] [--runs 1]

While one `gossamer run --live` goes on, this process looks at the page and looks away in turns, so that a machine whose
speed drifts slows both alike. It asks as a browser does, and draws nothing. A round has ended when the record has grown
by it. Four times the runs halve the standard error.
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
from contextlib import closing, suppress
from http.client import HTTPConnection, HTTPException
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple
from urllib.parse import urlsplit

import numpy as np
import orjson
from engines import EXPERIMENT, SAMPLES, TEST_SAMPLES

from gossamer.record import round_ends

Growth = list[tuple[int, float]]  # how much there was, and when
PAGES = 3  # of a turn
TURN_S = 2.0
# Within a turn: the first page catches up and counts for neither stretch, two more come 0.42 s apart, and then nobody
# looks for as long. The clock alone decides: a stretch that waited for pages would be longer when the machine is slow.
MARKS_S = np.array([0.08, 0.92, 1.76])


class Page(NamedTuple):
    """Hold what a page had, when it came, and the processor time of the server's thread until then."""

    rounds: int
    at_s: float
    processor_s: float


class Turn(NamedTuple):
    """Hold one look at the page, and the time after it."""

    pages: list[Page]
    late_s: np.ndarray  # of each round that was shown
    rounds_s: list[np.ndarray]  # how long rounds took: watched, alone
    plain_s: list[np.ndarray]  # the same without those in which the run saved its state


def watch_page(address: str) -> list[list[Page]]:
    """Ask for newer pages in turns until the run ends; return the pages of each turn."""
    turns, number, url = [], 0, urlsplit(address)
    with suppress(OSError, HTTPException), closing(HTTPConnection(url.netloc)) as connection:
        while True:
            time.sleep(-time.monotonic() % TURN_S)
            shown = []
            for _ in range(PAGES):
                connection.request("GET", f"{url.path}newer?{number}")
                page = orjson.loads(connection.getresponse().read())
                number, rounds = page["number"], int(re.search(r"(\d+) of \d+ rounds", page["body"])[1])
                shown.append(Page(rounds, time.monotonic(), page["processor_s"]))
            turns.append(shown)
    return [turn for turn in turns[:-2] if turn[0].rounds]  # without the run's start and end


def reached_s(growth: Growth, amounts: Sequence[int]) -> np.ndarray:
    """Return when each amount was first there."""
    found, times_s = np.array(growth).T
    return times_s[np.searchsorted(found, amounts)]


def measure(command: list[str], nodes: int) -> list[Turn]:
    """Watch one run."""
    with tempfile.TemporaryDirectory() as folder, ThreadPoolExecutor(1) as browser:
        record, written, saved = Path(folder, "metrics.jsonl"), [], set()
        whole = [*command, "--out", folder, "--live"]
        with subprocess.Popen(whole, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as run:
            address = next(line.split()[1] for line in run.stderr if line.startswith("live: "))
            turns = browser.submit(watch_page, address)
            while run.poll() is None:
                written.append((record.stat().st_size, time.monotonic()))
                if len(written) % 50 == 0:  # it saves every 5 s
                    saved.add(orjson.loads(Path(folder, "run.json").read_bytes())["rounds"])
                time.sleep(0.01)
            if run.returncode:
                sys.exit(run.stderr.read())
        ended_s = reached_s(written, round_ends(record, nodes))
        whole_turns = [pages for pages in turns.result() if pages[-1].at_s + TURN_S < ended_s[-1]]
        return [time_turn(pages, ended_s, list(saved)) for pages in whole_turns]


def time_turn(pages: list[Page], ended_s: np.ndarray, saved: list[int]) -> Turn:
    """Find a turn's rounds. `ended_s`: when the record had 0, 1, ... rounds; `saved`: after how many the run saved."""
    # A round belongs to the stretch in which it begins, however long it takes.
    marks = np.searchsorted(ended_s, pages[0].at_s // TURN_S * TURN_S + MARKS_S)
    stretches, took_s = [np.arange(*ends) for ends in pairwise(marks)], np.diff(ended_s)
    shown = range(pages[0].rounds + 1, pages[-1].rounds + 1)
    late_s = reached_s([(page.rounds, page.at_s) for page in pages], shown) - ended_s[shown]
    return Turn(pages, late_s, [took_s[s] for s in stretches], [took_s[np.setdiff1d(s, saved)] for s in stretches])


def slowing(turns: list[list[np.ndarray]]) -> str:
    """Say how long watched rounds took beside those after them."""
    seconds, rounds = (np.array([list(map(count, turn)) for turn in turns]) for count in (sum, len))
    watched_s, alone_s = round_s = seconds.sum(axis=0) / rounds.sum(axis=0)
    error = np.std(np.diff((seconds - rounds * round_s) / seconds.mean(axis=0)), ddof=1) / np.sqrt(len(turns))
    times = f"{watched_s / alone_s:.3f} ± {error:.3f} times as long (standard error)"
    return f"{1000 * alone_s:.1f} ms alone, {1000 * watched_s:.1f} ms watched: {times}"


def tell(turns: list[Turn]) -> None:
    """Print what watching costs, and the delays."""
    if len(turns) < 2:
        sys.exit("the run was too short to be watched: give more --rounds")
    print(f"a round: {slowing([turn.rounds_s for turn in turns])}")
    print(f"a round without saving: {slowing([turn.plain_s for turn in turns])}")
    _, apart_s, page_s = np.diff([turn.pages for turn in turns], axis=1).mean(axis=(0, 1))
    print(f"the server's thread: {1000 * page_s:.1f} ms a page, {100 * page_s / apart_s:.2f} % of one processor")
    late_s = np.concatenate([turn.late_s for turn in turns])
    print(f"a round is shown after {np.median(late_s):.2f} s (median), {max(late_s):.2f} s at most")
    if apart_s > MARKS_S[1] / (PAGES - 1):
        print("pages had to wait for rounds, so the ratios say little: use a quieter machine or fewer --nodes")


def main() -> None:
    """Measure the digits experiment on made-up samples."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    for name, default in (("--nodes", 1000), ("--rounds", 1500), ("--runs", 1)):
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
        tell([turn for _ in range(asked.runs) for turn in measure(command, asked.nodes)])


if __name__ == "__main__":
    main()
