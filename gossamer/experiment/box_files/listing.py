"""Hold what files of boxes say, in one form for all formats."""

from __future__ import annotations

import json
import math
from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

from gossamer.errors import Problem

MIRROR = "gossamer-mirror"  # a folder that holds copies of files, each under its whole path
_KINDS: dict[type, str] = {list: "a list", dict: "an object", str: "a string"}


class MalformedError(Exception):
    """Stop reading a file; the arguments are what is wrong with it, and the fix."""


class Box(NamedTuple):
    """Hold an object's class and its edges, in the units of its image's `frame`."""

    label: str
    left: float
    top: float
    right: float
    bottom: float


@dataclass
class Annotated:
    """Hold an image's boxes, which are in fractions of it, or in pixels; `frame` is its declared width and height."""

    path: Path
    boxes: list[Box] = field(default_factory=list)
    in_pixels: bool = True
    frame: tuple[float, float] | None = None
    is_test: bool = False


@dataclass
class Listing:
    """Collect images, classes and findings. A finding that concerns many places is reported once."""

    where: str = ""  # the file that is being read
    images: list[Annotated] = field(default_factory=list)
    classes: dict[str, None] = field(default_factory=dict)  # those that the files declare, in order
    files: list[Path] = field(default_factory=list)  # all that were read, without the images
    left_out: list[Path] = field(default_factory=list)  # images and labels that were found, but are not used
    _refused: dict[tuple[str, str, str], list[str]] = field(default_factory=dict)
    _noted: dict[str, list[str]] = field(default_factory=dict)

    def refuse(self, what: str, mend: str, place: str = "", where: str = "") -> None:
        """Record what is wrong, with the image or line that it concerns."""
        self._refused.setdefault((where or self.where, what, mend), []).append(place)

    def note(self, what: str, place: str = "") -> None:
        """Record what the user should know, with the image or line that it concerns."""
        self._noted.setdefault(what, []).append(place)

    @property
    def problems(self) -> list[Problem]:
        """List what is wrong."""
        return [Problem(where, "", what + _at(places), mend) for (where, what, mend), places in self._refused.items()]

    @property
    def notes(self) -> list[str]:
        """List what the user should know."""
        return [what + _at(places) for what, places in self._noted.items()]

    @property
    def all_files(self) -> tuple[str, ...]:
        """List the files that make up the data set, in the order of its digest."""
        return tuple(map(str, (*self.files, *(image.path for image in self.images))))

    def check(self) -> None:
        """Record what is wrong with the images as a whole."""
        if self._refused:
            return
        for path, count in Counter(image.path for image in self.images).items():
            if count > 1:
                mend = "list each image once, and keep training and test images apart"
                self.refuse("lists an image more than once", mend, path.name)
            elif not path.is_file():
                self.refuse("lists an image that is missing", "restore it, or remove its entry", str(path))
        if not any(image.boxes for image in self.images):
            self.refuse("has no boxes", "give the labels of a data set for object detection")
        elif all(image.is_test for image in self.images):
            self.refuse("has only test images", "give the training images in data.file, and these in data.test_file")


def _at(places: list[str]) -> str:
    more = f" and {len(places) - 1:,} more" if len(places) > 1 else ""
    return f" ({places[0]}{more})" if places[0] else ""


def read_text(path: Path) -> str:
    """Return a file's text. Raises: OSError, MalformedError."""
    try:
        return path.read_text("utf-8-sig")
    except UnicodeDecodeError as error:
        raise MalformedError(f"{path.name} is not UTF-8 text", "save it as UTF-8") from error


def read_json(path: Path) -> Any:
    """Return what a JSON file holds. Raises: OSError, MalformedError."""
    try:
        return json.loads(read_text(path))
    except (ValueError, RecursionError) as error:
        raise MalformedError(f"is not valid JSON: {error}", "export it again") from error


def member[T](table: Any, key: str, kind: type[T], mend: str) -> T:
    """Return a list, object or string in a JSON object. Raises: MalformedError."""
    value = table.get(key) if isinstance(table, Mapping) else None
    if not isinstance(value, kind):
        raise MalformedError(f"{key!r} is missing, or is not {_KINDS[kind]}", mend)
    return value


def numbers(values: Any) -> list[float]:
    """Return a list of finite numbers, which may be written as strings; an empty one for anything else."""
    try:
        found = [float(value) for value in values] if isinstance(values, list) else []
    except TypeError, ValueError, OverflowError:
        return []
    return found if all(map(math.isfinite, found)) else []


def add_box(image: Annotated, label: str, corner_and_size: Any, listing: Listing) -> None:
    """Add a box that is given as left, top, width and height."""
    match numbers(corner_and_size):
        case [left, top, width, height] if min(width, height) >= 0:
            image.boxes.append(Box(label, left, top, left + width, top + height))
        case _:
            mend = "a box is four finite numbers, and its width and height are not negative"
            listing.refuse("has a malformed box", mend, image.path.name)


def beside(folder: Path, name: str) -> Path:
    """Return the path of a file that another names, perhaps with the backslashes of Windows.

    For a file in a mirror, an absolute path leads into the mirror, too.
    """
    name = name.replace("\\", "/")
    if name.startswith("/") and MIRROR in folder.parts:
        mirror = next(one for one in (folder, *folder.parents) if one.name == MIRROR)  # A mirror may hold another.
        return mirror / name.lstrip("/")
    return folder / name
