"""Teach the starter `camera` by day, and measure how often it is right by day and in grey at a quarter of the light.

Run: python benchmarks/low_light.py FOLDER... [--backbone eye.tflite] [--draws 4] [--dark FOLDER]

Each FOLDER has a folder of pictures per class. The fleet file and its scaling are the starter's, as on a board that is
flashed at once; only the classes change. The figures come from `gossamer fleet try`, with and without `low_light`.
docs/results/senses.md has the results. Each is the mean of four draws of lessons (two for the hands), with up to 20
other pictures per class.

The parts are `electronic-components-png.zip` of ShawnHymel/computer-vision-with-embedded-machine-learning. The objects
are numbers 19, 28, 31, 33, 35, 37 and 46 to 49 of COIL-100, at 0 to 90 degrees; seven others helped to choose the
filters. The objects were measured without `check_view`. The hands are `hands/group1.zip` of senses.py, from the Sign
Language Digits Dataset. The dark pictures are the frames of li-darren/GarageDoorRecognizer with a mean below 10
of 255.
"""

from __future__ import annotations

import argparse
import contextlib
import io
import json
import tempfile
from collections.abc import Sequence
from pathlib import Path

import numpy as np
from numpy.typing import NDArray
from PIL import Image, ImageOps

from gossamer.cli import main as run_command
from gossamer.fleet.traces.pictures import PICTURES

SIDE, LESSONS, WAIT_S, NOISE = 96, 3, 10, 3
GREY = np.array([[0.299], [0.587], [0.114]])

Picture = NDArray[np.uint8]
Row = tuple[Picture, str, str]  # with its label and its true class


def command(*words: str | Path) -> str:
    """Run `gossamer` and return its standard output."""
    printed, log = io.StringIO(), io.StringIO()
    with contextlib.redirect_stdout(printed), contextlib.redirect_stderr(log):
        if run_command(list(map(str, words))):
            raise SystemExit(log.getvalue()[-2000:])
    return printed.getvalue()


def read_pictures(folder: Path) -> list[Picture]:
    """Return the centres of the pictures in a folder."""
    paths = sorted(path for path in folder.rglob("*") if path.suffix.lower() in PICTURES)
    return [np.asarray(ImageOps.fit(Image.open(path).convert("RGB"), (SIDE, SIDE))) for path in paths]


def at_dusk(picture: Picture, draw: np.random.Generator) -> Picture:
    """Return a picture in grey at a quarter of the light, with a sensor's noise."""
    light = picture @ GREY / 4 + draw.normal(0, NOISE, (SIDE, SIDE, 1))
    return np.rint(light).clip(0, 255).astype(np.uint8).repeat(3, axis=2)


def write_trace(folder: Path, first_s: int, rows: Sequence[Row], lessons: Sequence[Row] = ()) -> None:
    """Write one picture per second: the lessons from the start, and the other rows from `first_s` on."""
    folder.mkdir(parents=True)
    lines = ["ms,file,label,truth"]
    for second, (picture, label, truth) in (*enumerate(lessons), *enumerate(rows, first_s)):
        Image.fromarray(picture).save(folder / f"{second}.bmp")
        lines.append(f"{1000 * second},{second}.bmp,{label},{truth}")
    (folder / "pictures.csv").write_text("\n".join([*lines, ""]))


def write_draw(folder: Path, classes: dict[str, list[Picture]], asked: int, dark: Sequence[Picture], seed: int) -> int:
    """Write a board that is taught and asked by day, one that is asked at dusk, and one that gets the dark pictures.

    Returns how many pictures each of the first two is asked.
    """
    draw = np.random.default_rng(seed)
    order = {name: [own[at] for at in draw.permutation(len(own))] for name, own in classes.items()}
    lessons = [(picture, name, "") for name, own in order.items() for picture in own[:LESSONS]]
    day = [(picture, "", name) for name, own in order.items() for picture in own[LESSONS : LESSONS + asked]]
    first_s = len(lessons) + WAIT_S
    write_trace(folder / "0", first_s, day, lessons)
    write_trace(folder / "1", first_s, [(at_dusk(picture, draw), "", name) for picture, _, name in day])
    if dark:
        write_trace(folder / "2", first_s, [(picture, "", lessons[0][1]) for picture in dark])
    return len(day)


def make_starter(folder: Path) -> Path:
    """Return the file of a new starter. Its traces lose their classes, so that they give its scaling to any others."""
    command("new", folder, "--from", "camera")
    for index in folder.glob("traces/*/pictures.csv"):
        index.write_text("".join(",".join(line.split(",")[:2]) + "\n" for line in index.read_text().splitlines()))
    return folder / "camera.toml"


def measure(file: Path, traces: Path, asked: int, options: Sequence[str]) -> dict[str, float]:
    """Return the percentages of one try."""
    words = ["--trace", str(traces), "-o", str(file.parent / "run"), *(f"--set={option}" for option in options)]
    day, dusk, *dark = json.loads(command("fleet", "try", file, "--json", "--set=fleet.device.kind=none", *words))[
        "boards"
    ]
    assert day["windows"] == dusk["windows"] == asked
    figures = {"right by day": 100 * day["right"] / asked, "right at dusk": 100 * dusk["right"] / asked}
    if dark:
        figures["of the dark pictures unknown"] = 100 * dark[0]["unknown"] / dark[0]["windows"]
    return figures


def main() -> None:
    """Print each figure's mean over the draws, and the draws."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("folders", type=Path, nargs="+")
    parser.add_argument("--backbone", type=Path, help="[default: the starter's edges.tflite]")
    parser.add_argument("--draws", type=int, default=4, help="each teaches other pictures")
    parser.add_argument("--asked", type=int, default=20, help="pictures per class, at most")
    parser.add_argument("--dark", type=Path, help="a folder of pictures that show nothing")
    given = parser.parse_args()
    dark = read_pictures(given.dark) if given.dark else []
    backbone = [f"fleet.front.file={json.dumps(str(given.backbone.resolve()))}"] if given.backbone else []
    with tempfile.TemporaryDirectory() as scratch:
        file = make_starter(Path(scratch, "camera"))
        for number, folder in enumerate(given.folders):
            classes = {own.name: read_pictures(own) for own in sorted(folder.iterdir()) if own.is_dir()}
            traces = [Path(scratch, f"{number}-{seed}") for seed in range(given.draws)]
            counts = [write_draw(own, classes, given.asked, dark, seed) for seed, own in enumerate(traces)]
            for low_light in "false", "true":
                options = [
                    f"fleet.classes={json.dumps(list(classes))}",
                    f"fleet.front.low_light={low_light}",
                    *backbone,
                ]
                draws = [measure(file, own, count, options) for own, count in zip(traces, counts, strict=True)]
                for name in draws[0]:
                    values = [found[name] for found in draws]
                    each = ", ".join(f"{value:.0f}" for value in values)
                    print(
                        f"{folder.name:12} low_light = {low_light:5} {np.mean(values):5.1f} % {name} ({each})",
                        flush=True,
                    )


if __name__ == "__main__":
    main()
