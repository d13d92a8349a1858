"""Teach the starter `camera` by day, and count its answers by day, at night, and when the view is blocked.

Run: python benchmarks/webcams.py FOLDER... [--draws 2] [--gate] [--set fleet.front.check_view=false]

Each FOLDER is a fixed camera, with pictures in `day` and, if it has any, `night`. One class is the picture as it is.
The other has its middle quarter turned by 90 degrees, so that it keeps its real light. With --gate, only a square with
a fifth of the side is turned, and each figure is measured with and without a `region` around it. Three pictures per
class are taught, and the figures are those of `gossamer fleet try` for up to 20 others. The night and the blocked views
go to boards that were never taught. A view is blocked by a plain card, by a blur, or by another camera's picture.

docs/results/senses.md has the results; those of --gate are from one draw. The limits were chosen on seven cameras of
`day_night_images` in udacity/CVND_Exercises, and on chamonix and courbevoie of `data/webcam` in Mizzade/diplomarbeit.
The results are those of four more of the first (1280 x 889, 640 x 439, 800 x 458 and 800 x 593 pixels), of frankfurt,
mexico and panorama of the second, and of every seventh frame of adamstirtan/webcam_feed, whose day is 15 to 1 UTC and
whose night is 5 to 11. Frankfurt's nights were labelled by a model. The repository contains none of the pictures.
"""

from __future__ import annotations

import argparse
import json
import tempfile
from collections import Counter, defaultdict
from collections.abc import Sequence
from pathlib import Path

import numpy as np
from low_light import LESSONS, WAIT_S, Picture, Row, command, make_starter, write_trace
from PIL import Image, ImageFilter, ImageOps

from gossamer.fleet.traces.pictures import PICTURES

SIDE = 240  # The frame of the starter's camera.
ASKED = 20
CLASSES = "as it is", "turned"
QUARTER = slice(60, 180), slice(60, 180)
GATE = slice(120, 168), slice(96, 144)
GATE_REGION = "fleet.front.region=[40, 50, 20, 20]"

Counts = defaultdict[str, Counter[str]]


def read_frames(folder: Path) -> list[Picture]:
    """Return the centres of the pictures in a folder, which need not exist."""
    paths = sorted(path for path in folder.glob("*") if path.suffix.lower() in PICTURES)
    return [np.asarray(ImageOps.fit(Image.open(path).convert("RGB"), (SIDE, SIDE))) for path in paths]


def deal(
    frames: Sequence[Picture], part: tuple[slice, slice], draw: np.random.Generator
) -> tuple[list[Row], list[Row]]:
    """Return the lessons and the questions of both classes. No frame is in both."""
    lessons: list[Row] = []
    questions: list[Row] = []
    for number, at in enumerate(draw.permutation(len(frames))[: LESSONS + ASKED]):
        turned = frames[at].copy()
        turned[part] = np.rot90(frames[at][part])
        for picture, name in zip((frames[at], turned), CLASSES, strict=True):
            if number < LESSONS:
                lessons.append((picture, name, ""))
            else:
                questions.append((picture, "", name))
    return lessons, questions


def blocked(frames: Sequence[Picture], others: Sequence[Picture], draw: np.random.Generator) -> dict[str, list[Row]]:
    """Return some views of each kind of obstacle."""
    shape = SIDE, SIDE, 3
    views = {
        "a card": [draw.normal(draw.uniform(70, 200, 3), 3, shape).astype(np.uint8) for _ in range(5)],
        "a blur": [np.asarray(Image.fromarray(frame).filter(ImageFilter.GaussianBlur(30))) for frame in frames[:5]],
        "another picture": list(others[:10]),
    }
    return {name: [(view, "", CLASSES[0]) for view in found] for name, found in views.items() if found}


def ask(file: Path, lessons: Sequence[Row], questions: dict[str, list[Row]], options: Sequence[str]) -> Counts:
    """Give each kind of question to a board. The first one is taught."""
    counts: Counts = defaultdict(Counter)
    with tempfile.TemporaryDirectory() as scratch:
        for board, rows in enumerate(questions.values()):
            write_trace(Path(scratch, "traces", str(board)), len(lessons) + WAIT_S, rows, () if board else lessons)
        words = [
            f"--set={option}" for option in (f"fleet.classes={json.dumps(CLASSES)}", "fleet.device.kind=none", *options)
        ]
        told = command(
            "fleet", "try", file, "--json", "--trace", Path(scratch, "traces"), "-o", Path(scratch, "run"), *words
        )
    for (name, rows), board in zip(questions.items(), json.loads(told)["boards"], strict=True):
        assert board["windows"] == len(rows)
        counts[name].update(asked=len(rows), right=board["right"], unknown=board["unknown"])
    return counts


def report(title: str, counts: Counts) -> None:
    """Print a line for each kind of question."""
    for name, count in counts.items():
        right, unknown = (100 * count[key] / count["asked"] for key in ("right", "unknown"))
        shares = f"{right:5.1f} % right, {unknown:5.1f} % unknown, {abs(100 - right - unknown):5.1f} % wrong"
        print(f"{title:12} {name:32} {shares} of {count['asked']}", flush=True)


def add(total: Counts, counts: Counts, suffix: str = "") -> None:
    """Add counts to a total."""
    for name, count in counts.items():
        total[name + suffix].update(count)


def main() -> None:
    """Print the figures of each camera, and of all together."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("folders", type=Path, nargs="+")
    parser.add_argument("--draws", type=int, default=2, help="each teaches other pictures")
    parser.add_argument("--gate", action="store_true", help="turn a small part, and compare with a region around it")
    parser.add_argument("--set", action="append", default=[], help="an option of the fleet file")
    given = parser.parse_args()
    days = {folder: read_frames(folder / "day") for folder in given.folders}
    variants = {"": [], ", with a region": [GATE_REGION]} if given.gate else {"": []}
    part = GATE if given.gate else QUARTER
    total: Counts = defaultdict(Counter)
    with tempfile.TemporaryDirectory() as scratch:
        file = make_starter(Path(scratch, "camera"))
        for folder, day in days.items():
            night = read_frames(folder / "night")
            others = [frames[0] for other, frames in days.items() if other != folder]
            counts: Counts = defaultdict(Counter)
            for draw in map(np.random.default_rng, range(given.draws)):
                lessons, by_day = deal(day, part, draw)
                night_lessons, at_night = deal(night, part, draw)
                questions = {"day": by_day, **({"night": at_night} if at_night else {}), **blocked(day, others, draw)}
                for suffix, variant in variants.items():
                    options = [*given.set, *variant]
                    add(counts, ask(file, lessons, questions, options), suffix)
                    if at_night:
                        add(counts, ask(file, lessons + night_lessons, {"taught night": at_night}, options), suffix)
            report(folder.name, counts)
            add(total, counts)
    report("all", total)


if __name__ == "__main__":
    main()
