"""Made-up gestures of an accelerometer in g, at 100 Hz."""

from collections.abc import Iterable
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

AXES = {"poke": 0, "wave": 1, "lift": 2}
HEADER = "ax,ay,az"


def gesture(name: str, take: int, length: int = 60) -> NDArray[np.float64]:
    """Return a swing along the gesture's axis. Any other name gives rest."""
    rng = np.random.default_rng([take, *name.encode()])
    readings = rng.normal([0, 0, 1], 0.01, (length, 3))
    if name in AXES:
        readings[:, AXES[name]] += rng.uniform(1, 1.5) * np.sin(np.arange(length) * np.pi / 15)
    return readings.round(3)


def lines(readings: NDArray[np.float64], form: str = "{row}", step: float = 10, start: float = 0) -> list[str]:
    return [form.format(row=",".join(map(str, row)), time=start + step * index) for index, row in enumerate(readings)]


def write(path: Path, rows: Iterable[str], header: str = HEADER) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text("\n".join([header, *rows, ""]))


def write_blocks(folder: Path, length: int = 60, form: str = "{row}", separator: tuple[str, ...] = ("",)) -> Path:
    """Write eight pokes and four waves, with one file per class."""
    for name, takes in ("poke", 8), ("wave", 4):
        blocks = ([*lines(gesture(name, take, length), form), *separator] for take in range(takes))
        write(folder / f"{name}.csv", (line for block in blocks for line in block))
    return folder


# The layers that a PyTorch `Conv1d` on 16 readings of 3 channels becomes.
CONVOLUTION = {
    "input": [1, 16, 3],
    "layers": [
        {"kind": "conv", "filters": 8, "kernel": [1, 3], "activation": "relu"},
        {"kind": "global_average_pool"},
        {"kind": "dense", "width": 3},
    ],
}


def shakes(count):
    """Return windows [count, 16, 3] of whole counts, and their classes. The class is the axis that shakes."""
    y = np.arange(count) % 3
    return np.round(np.random.default_rng(2).normal(size=(count, 16, 3)) * (50 + 800 * np.eye(3)[y][:, None])), y
