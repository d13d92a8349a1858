"""Make a problem of a folder of pictures that has a folder per class."""

from __future__ import annotations

import tempfile
from collections import defaultdict
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Final

import numpy as np

from gossamer.errors import ExperimentError, GossamerError, RunError
from gossamer.fitting.from_data import data_problem
from gossamer.fitting.problem import Problem
from gossamer.fleet.folder.folder import is_fleet_folder
from gossamer.fleet.traces.entries import Entry
from gossamer.fleet.traces.pictures import INDEX, PICTURES, Shape, read_picture
from gossamer.models.files import in_order, layouts
from gossamer.runs.watching import Watcher
from gossamer.util.settings import parse_toml

_SHAPE: Final = (32, 32, 3)
_SIDE_MAX: Final = 256


def is_picture_folder(path: Path) -> bool:
    """Tell whether a folder has pictures in its folders, and is not that of a fleet."""
    return path.is_dir() and not is_fleet_folder(path) and bool(_list(path))


def picture_problem(folder: Path, overrides: Sequence[str], seed: int, watcher: Watcher) -> Problem:
    """Read the pictures as a fleet does, and split them as the arrays of an .npz file. Raises GossamerError."""
    if any((inner / INDEX).exists() for inner in _folders(folder)):
        raise GossamerError("has a trace per board, not a folder per class", str(folder), "name the fleet file")
    shape, changed = _shape(overrides), defaultdict[str, list[Path]](list)
    samples: dict[bytes, tuple[str, str]] = {}  # by their pixels, so that no copy of a test picture is trained on
    for path, part, label in _list(folder):
        changes: list[str] = []
        try:
            pixels = read_picture(Entry(path), shape, changes).tobytes()
        except RunError as error:
            watcher.warn(f"{path}: is skipped, because it {error.what}")
            continue
        if pixels in samples:
            changes.append("equals an earlier picture, and is skipped")
        samples.setdefault(pixels, (part, label))
        for change in changes:
            changed[change].append(path)
    for change, (first, *others) in changed.items():
        watcher.say(f"note: {first}{f' (and {len(others):,} more)' * bool(others)} {change}")
    if len({label for _, label in samples.values()}) < 2:
        raise GossamerError("has pictures of fewer than two classes", str(folder), "give each class a folder")
    x = np.frombuffer(b"".join(samples), np.uint8).reshape(-1, *shape)
    parts, labels = zip(*samples.values(), strict=True)
    name = folder.resolve().name
    with tempfile.TemporaryDirectory(prefix="gossamer-") as temporary:
        file = Path(temporary) / f"{name}.npz"
        np.savez(file, x=x, y=labels, part=parts)
        split = ["data.split=part"] * (len(set(parts)) > 1)
        return replace(data_problem(file, [*split, *overrides], seed, watcher), name=name)


def _list(folder: Path) -> list[tuple[Path, str, str]]:
    """Return each picture with its part, "train" or "test", and its class."""
    inner = _folders(folder)
    parts = inner if all(layouts.split_of(one.name) for one in inner) else [folder]
    return [
        (path, "test" if part != folder and layouts.split_of(part.name) == "test" else "train", own.name)
        for part in parts
        for own in _folders(part)
        for path in in_order(own.iterdir())
        if path.suffix.lower() in PICTURES
    ]


def _folders(folder: Path) -> list[Path]:
    return in_order(path for path in folder.iterdir() if path.is_dir())


def _shape(overrides: Sequence[str]) -> Shape:
    """Return the size to which the pictures are scaled. Raises GossamerError."""
    given = list(_SHAPE)
    for text in overrides:
        with suppress(ExperimentError, KeyError, TypeError):  # another option; `data_problem` reports a malformed one
            given = parse_toml(text, "--set")["model"]["input"]
    match given:
        case [int(height), int(width), 1 | 3 as colours] if 0 < height <= _SIDE_MAX and 0 < width <= _SIDE_MAX:
            return height, width, colours
    fix = f"give [height, width, colours], with sides of up to {_SIDE_MAX} and 1 or 3 colours"
    raise GossamerError(f"is {given!r}", "model.input", fix)
