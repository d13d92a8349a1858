"""Measure how many knocks an untaught board of the starter `sensor` finds, with one teacher and any mounting.

Run: python benchmarks/knocks.py [--trials 6] [--first 0] [--set KEY=VALUE ...]

A trial runs the starter's fleet file and application on two of its synthetic doors, over ESP-NOW's modelled airtime
with 10 % loss. One of the three doors with button presses teaches the fourth. Each sensor gets a random rotation, and
each trace a random shift against the windows. The scaling remains that of the starter's own traces. The untaught board
is scored from the last lesson on, which leaves 12 or more of the 20 minutes. Without means, the last ten are scored.

docs/fleets/front-ends.md has the results.
"""

from __future__ import annotations

import argparse
import tempfile
from collections.abc import Sequence
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from gossamer.fleet.scoring.score import Score
from gossamer.fleet.trial.trial import TryRequest, try_boards
from gossamer.starters import begin

TEACHERS = 3  # The door after these has no button presses.
WINDOW_READINGS = 128
SURE = 0.8  # The application reports a knock above this probability.


def random_rotation(draw: np.random.Generator) -> NDArray[np.float64]:
    """Draw a matrix [3, 3] uniformly from all rotations."""
    q, r = np.linalg.qr(draw.normal(size=(3, 3)))
    q = q * np.sign(np.diag(r))
    return np.asarray(q * np.linalg.det(q), np.float64)


def remount(source: Path, target: Path, draw: np.random.Generator) -> None:
    """Copy a trace as if its sensor were mounted in another way, and its board had started a little later."""
    header, *lines = source.read_text("utf-8").splitlines()
    rows = np.loadtxt(lines[draw.integers(WINDOW_READINGS) :], int, delimiter=",")
    rows[:, 0] -= rows[0, 0]
    rows[:, 1:4] = np.rint(rows[:, 1:4] @ random_rotation(draw)).clip(-32768, 32767)
    np.savetxt(target, rows, "%d", ",", header=header, comments="")


def measure(project: Path, trial: int, overrides: Sequence[str] = ()) -> Score:
    """Return the untaught board's score in one trial. `project` is from `gossamer new --from sensor`."""
    draw = np.random.default_rng(trial)
    with tempfile.TemporaryDirectory() as work:
        traces = Path(work, "traces")
        traces.mkdir()
        for board, door in enumerate((trial % TEACHERS, TEACHERS)):
            remount(project / f"traces/{door}.csv", traces / f"{board}.csv", draw)
        request = TryRequest(
            file=project / "door.toml",
            overrides=("link.loss=0.1", *overrides),
            app=project / "main",
            traces=traces,
            speed=None,
            seconds=None,
            out=Path(work, "run"),
            sure=SURE,
        )
        return try_boards(request, lambda text: None, lambda event, fleet: None).scores[1]


def meets_target(score: Score) -> bool:
    """Tell whether at least 11 of 12 knocks were found, with at most one false alarm."""
    return score.events >= 12 and 12 * score.found >= 11 * score.events and score.alarms <= 1


def main() -> None:
    """Print each trial, and the totals."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--trials", type=int, default=6)
    parser.add_argument("--first", type=int, default=0, help="the number of the first trial, which is its seed")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="change the fleet file")
    options = parser.parse_args()
    scores = []
    with tempfile.TemporaryDirectory() as work:
        project = Path(work, "doors")
        begin(project, "sensor")
        for trial in range(options.first, options.first + options.trials):
            score = measure(project, trial, options.set)
            print(f"trial {trial}: {score.found} of {score.events} knocks, {score.alarms} false alarms", flush=True)
            scores.append(score)
    print(
        f"{sum(score.found for score in scores)} of {sum(score.events for score in scores)} knocks,",
        f"{sum(score.alarms for score in scores)} false alarms;",
        f"{sum(map(meets_target, scores))} of {len(scores)} trials meet the target",
    )


if __name__ == "__main__":
    main()
