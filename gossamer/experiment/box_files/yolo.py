"""Read YOLO's text files, one for each image, from a `data.yaml` or from a file of class names beside them."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any, Final

from gossamer.experiment.box_files.listing import (
    Annotated,
    Box,
    Listing,
    MalformedError,
    beside,
    numbers,
    read_text,
)
from gossamer.util.files import sorted_paths

_IMAGES: Final = (".jpg", ".jpeg", ".png", ".bmp", ".gif", ".webp", ".tif", ".tiff", ".ppm", ".pgm")
_MEND: Final = "give a data.yaml with `names` and `train`, or a classes.txt beside the images"


def read_yolo(path: Path, listing: Listing) -> None:
    """Add a data set's images and classes to the listing. Raises: OSError, MalformedError."""
    has_keypoints = False
    if path.suffix.lower() in (".yaml", ".yml"):
        content = _read_yaml(path)
        names, has_keypoints = _names(content.get("names")), "kpt_shape" in content
        train, test = _parts(path, content, listing)
    else:
        names = {number: line.strip() for number, line in enumerate(read_text(path).strip().splitlines())}
        train, test = _images_in(path.parent.parent if path.parent.name == "labels" else path.parent), []
    if len(set(names.values())) < len(names):
        raise MalformedError("gives two classes the same name", "name each class once")
    listing.classes |= dict.fromkeys(names.values())
    label_files = []
    for number, file in enumerate((*train, *test)):
        image = Annotated(file, in_pixels=False, is_test=number >= len(train))
        listing.images.append(image)
        if (labels := _labels_of(file)) is None:
            listing.note("images without a label file count as having no objects", file.name)
            continue
        label_files.append(labels)
        for at, line in enumerate(read_text(labels).splitlines(), 1):
            if words := line.split():
                _add_line(image, words[:5] if has_keypoints else words, names, listing, f"{labels.name}:{at}")
    listing.files += label_files
    known = {path, *label_files}
    for folder in sorted({file.parent for file in label_files if "labels" in file.parts}):
        for file in sorted(set(folder.glob("*.txt")) - known - {folder / "classes.txt"}):
            listing.note("label files without an image in the data set are left out", file.name)
            listing.left_out.append(file)


def _read_yaml(path: Path) -> dict[Any, Any]:
    import yaml

    try:
        content = yaml.load(read_text(path), yaml.BaseLoader)  # which makes only strings: a class may be called "no"
    except (yaml.YAMLError, RecursionError) as error:
        raise MalformedError(f"is not valid YAML: {' '.join(str(error).split())}", _MEND) from error
    return content if isinstance(content, dict) else {}


def _names(given: Any) -> dict[int, str]:
    if isinstance(given, list):
        return dict(enumerate(map(str, given)))
    if isinstance(given, dict) and all(str(number).isdecimal() for number in given):
        return dict(sorted((int(number), str(name)) for number, name in given.items()))
    raise MalformedError("does not name the classes", _MEND)


def _parts(path: Path, content: dict[Any, Any], listing: Listing) -> tuple[list[Path], list[Path]]:
    """Return the training images, and those of `test` or else of `val`."""
    roots = (beside(path.parent, str(content.get("path", ""))), path.parent)
    train, validation, test = (_part(roots, content.get(key), listing) for key in ("train", "val", "test"))
    if not train:
        raise MalformedError(f"there are no images in train: {content.get('train')}", "give a path from this file")
    if content.get("val") and not (validation or test):
        raise MalformedError(f"there are no images in val: {content['val']}", "give a path from this file")
    if test and validation and test != validation:
        listing.note("the images of `val` are left out: nodes validate on a part of their own, and test on `test`")
        listing.left_out += validation
    if (test or validation) == train:
        listing.note("tests on its training images, so data.test_fraction of them is held out instead")
        return train, []
    return train, test or validation


def _part(roots: tuple[Path, ...], given: Any, listing: Listing) -> list[Path]:
    """Return the images of folders, or of text files that list them."""
    images: list[Path] = []
    for name in map(str, given if isinstance(given, list) else [given] if given else []):
        # Roboflow writes "../train/images" for a folder beside the file.
        places = [beside(root, one) for one in (name.removeprefix("../"), name) for root in roots]
        place = next((Path(os.path.normpath(one)) for one in places if one.exists()), None)
        if place is None and isinstance(given, list):
            raise MalformedError(f"lists {name}, which is missing", "give a path from this file")
        if place is not None and place.is_file():
            listing.files.append(place)
            images += [beside(place.parent, line.strip()) for line in read_text(place).splitlines() if line.strip()]
        elif place is not None:
            images += _images_in(place)
    return images


def _images_in(folder: Path) -> list[Path]:
    return sorted_paths(file for file in folder.rglob("[!.]*") if file.suffix.lower() in _IMAGES)


def _labels_of(image: Path) -> Path | None:
    """Find an image's text file: with `labels` for the last `images` in its path, or beside it."""
    before, found, behind = image.as_posix().rpartition("/images/")
    places = [Path(f"{before}/labels/{behind}"), image] if found else [image]
    return next((file for one in places if (file := one.with_suffix(".txt")).is_file()), None)


def _add_line(image: Annotated, words: list[str], names: dict[int, str], listing: Listing, place: str) -> None:
    """Add the object of a line: its class, and then a box's centre and size, or the corners of a polygon."""
    label, *rest = numbers(words) or [0.0]
    if len(rest) == 4 and min(rest[2:]) >= 0:
        x, y, width, height = rest
        xs, ys = [x - width / 2, x + width / 2], [y - height / 2, y + height / 2]
    elif len(rest) >= 6 and len(rest) % 2 == 0:
        xs, ys = rest[::2], rest[1::2]
    else:
        listing.refuse("has a malformed line", "write the class number, the centre's x and y, width and height", place)
        return
    if label in names:
        image.boxes.append(Box(names[int(label)], min(xs), min(ys), max(xs), max(ys)))
    else:
        listing.refuse(f"has a box of the unknown class {label:g}", "classes count from 0; add its name", place)
