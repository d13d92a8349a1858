"""Measure how well boards answer by the labels they were given: a fleet, each alone, all samples on one board.

Run: python benchmarks/fleets.py [--data digits|motions] [--labels 10 25] [--seeds 3]; motions needs sktime.
--svg FILE also draws the curves.

A trace shows each board a recording a round, and says what it is. From round 200 on its answers count, to recordings
that nobody was told about; the one board has 100 rounds after its last label at least. It is the firmware, as processes
here; time is virtual.

These are the percentages right with periodic rounds, as means over the boards and three seeds:

    data                     labels per board   fleet   each board alone   all samples on one board
    digits, 8 boards                       10    83.7               43.2                       83.7
    digits, 8 boards                      100    96.0               86.3                       96.9
    BasicMotions, 4 boards                  3    96.1               65.5                       98.0
    BasicMotions, 4 boards                 10    98.9               91.7                       99.2
"""

from __future__ import annotations

import argparse
import runpy
import tempfile
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from gossamer import models
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.image import build_fleet_image
from gossamer.fleet.traces.trace import find_traces, read_trace
from gossamer.fleet.twin.boards import Air, build_board

ROUND_MS, SAID_MS, ROUNDS = 4000, 2000, 200
APP = """
#include "gossamer.h"
void app_main(void)
{
    static const gossamer_app_t app;
    gossamer_start(&app);
}
"""
FLEET = """
name = "benchmark"
[model]
layers = {data.layers}
[fleet]
classes = {classes}
front = {{ channels = {channels}, rate_hz = {data.rate_hz}, {data.front} }}
labels = "{data.meaning}"
scaling = "traces"
keep = 800
held_out = 0.1
round_new = 1000
round_every_s = 4
peers = {peers}
"""
SVG = """\
<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 860 284" font-family="system-ui, sans-serif" font-size="13"
     fill="#1d2430" role="img" aria-label="{title}">
  <rect width="860" height="284" rx="10" fill="#f7f8fa"/>
  {parts}
</svg>
"""
Recording = tuple[np.ndarray, int]  # [readings, channels], class


@dataclass(frozen=True)
class Data:
    """Hold how a data set is played to boards."""

    boards: int
    labels: list[int]
    layers: list[int]
    rate_hz: int
    front: str
    meaning: str


DATA = {
    "digits": Data(8, [10, 25, 50, 100], [64, 32, 10], 40, 'kind = "raw", window = 1, step = 1', "event"),
    "motions": Data(4, [3, 5, 10], [102, 32, 4], 100, 'kind = "motion", window = 32, step = 16', "state"),
}


def draw_recordings(name: str, seed: int) -> tuple[list[Recording], list[Recording]]:
    """Return those to teach with, in a drawn order, and those to ask for."""
    draw = np.random.default_rng(seed)
    if name == "motions":
        read = runpy.run_path(str(Path(__file__).parents[1] / "examples/activity/make_traces.py"))["read_recordings"]
        train = read("TRAIN")
        return [train[at] for at in draw.permutation(len(train))], read("TEST")
    digits = models.load("digits")
    drawn = [(np.asarray(digits.x[at], int)[None], int(digits.y[at])) for at in draw.permutation(len(digits.y))]
    return drawn[:-300], drawn[-300:]


def rows_of(readings: np.ndarray, at_ms: int, rate_hz: int) -> list[str]:
    """Return the lines of a trace that show a recording."""
    return [f"{at_ms + 1000 * i // rate_hz},{','.join(map(str, row))}," for i, row in enumerate(readings)]


def measure(
    folder: Path, program: Path, data: Data, shares: list[list[Recording]], test: list[Recording], peers: int
) -> np.ndarray:
    """Return each board's accuracy on the test windows, after it was taught with its share."""
    length, channels = test[0][0].shape
    begin_ms, each_ms = ROUND_MS * max(ROUNDS, len(shares[0]) + 100), 1000 * (length + 4) // data.rate_hz
    (folder / "traces").mkdir(parents=True)
    for board, share in enumerate(shares):
        lines = [",".join(["ms", *(f"c{i}" for i in range(channels)), "label"])]
        for number, (readings, label) in enumerate(share):
            lines += rows_of(readings, number * ROUND_MS, data.rate_hz)
            lines.append(f"{number * ROUND_MS + SAID_MS},{',' * channels}{label}")
        (folder / f"traces/{board}.csv").write_text("\n".join(lines) + "\n", "utf-8")  # scaling knows no test
        for number, (readings, _) in enumerate(test):
            lines += rows_of(readings, begin_ms + number * each_ms, data.rate_hz)
        (folder / f"{board}.csv").write_text("\n".join(lines) + "\n", "utf-8")
    classes = [str(label) for label in range(data.layers[-1])]
    (folder / "fleet.toml").write_text(
        FLEET.format(data=data, classes=classes, channels=channels, peers=peers), "utf-8"
    )
    traces = [read_trace(path, channels, classes) for path in find_traces(folder)]
    with Air(program, build_fleet_image(load_fleet(folder / "fleet.toml")), bytes(32), traces, folder / "run") as air:
        answers = [e for e in air.run(begin_ms + len(test) * each_ms) if e.kind == "W" and e.ms >= begin_ms]
    correct = np.array([e.values[0] == test[(e.ms - begin_ms) // each_ms][1] for e in answers])
    boards = np.array([e.board for e in answers])
    return np.array([correct[boards == board].mean() for board in range(len(shares))])


def draw_chart(fleet: np.ndarray, alone: np.ndarray, title: str) -> str:
    """Return an SVG bar chart of each board's accuracy, alone and in the fleet."""
    left, floor, height, width = 70, 250, 170, 360
    parts = [f'<text x="20" y="28" font-size="16" font-weight="600">{title}</text>']
    for percent in range(0, 101, 25):
        y = floor - height * percent / 100
        parts.append(f'<path d="M{left} {y} H840" stroke="#d9dde4"/>')
        parts.append(f'<text x="{left - 8}" y="{y + 4}" text-anchor="end">{percent} %</text>')
    panels = [(left + 10, alone, "#6b7587", "Each board alone"), (470, fleet, "#1f6f54", "Boards teach each other")]
    for x, accuracies, colour, name in panels:
        step = width / len(accuracies)
        parts.append(
            f'<text x="{x + width / 2}" y="64" text-anchor="middle" font-size="18" font-weight="600" fill="{colour}">'
            f"{name}: {100 * accuracies.mean():.0f} %</text>"
        )
        for board, accuracy in enumerate(accuracies):
            middle, bar = x + step * (board + 0.5), height * accuracy
            parts.append(f'<path d="M{middle} {floor} v{-bar:.1f}" stroke="{colour}" stroke-width="{0.7 * step:.0f}"/>')
            parts.append(f'<text x="{middle}" y="{floor + 18}" text-anchor="middle">{board}</text>')
    parts.append(f'<text x="{left - 8}" y="{floor + 18}" text-anchor="end">board</text>')
    return SVG.format(title=title, parts="\n  ".join(parts))


def main() -> None:
    """Print a row for each number of labels."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--data", choices=DATA, default="digits")
    parser.add_argument("--labels", type=int, nargs="+")
    parser.add_argument("--seeds", type=int, default=3)
    parser.add_argument("--svg", type=Path, help="draw the boards of the last row into this file")
    given = parser.parse_args()
    data = DATA[given.data]
    print("labels a board   fleet   alone   in one place")
    with tempfile.TemporaryDirectory() as made:
        (Path(made) / "main.c").write_text(APP, "utf-8")
        program = build_board(Path(made))
        for labels in given.labels or data.labels:
            found = []
            for seed in range(given.seeds):
                train, test = draw_recordings(given.data, seed)
                whole = train[: data.boards * labels]
                shares = [whole[board :: data.boards] for board in range(data.boards)]
                for case, (dealt, peers) in enumerate([(shares, 4), (shares, 0), ([whole], 0)]):
                    found.append(measure(Path(made) / f"{labels}-{seed}-{case}", program, data, dealt, test, peers))
            fleet, alone, one = (np.mean(found[case::3], axis=0) for case in range(3))
            print(f"{labels:14}  {fleet.mean():6.1%}  {alone.mean():6.1%}  {one.mean():13.1%}", flush=True)
    if given.svg:
        title = f"Accuracy on unseen {given.data}, with {labels} labelled samples per board"
        given.svg.write_text(draw_chart(fleet, alone, title), "utf-8")


if __name__ == "__main__":
    main()
