"""Bring pictures to a model's size, and read a board's folder of them with its index, pictures.csv.

Transparent parts become white, and 16 bits are scaled to 8.
"""

from __future__ import annotations

import csv
import io
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.fleet.traces.board import Trace, trace_of
from gossamer.fleet.traces.cells import need_class
from gossamer.fleet.traces.decoders import heif_formats
from gossamer.fleet.traces.entries import Entry
from gossamer.fleet.traces.rows import MS_MAX, NOBODY, Spool, blank_rows
from gossamer.models.files import PictureError, as_shown, opened_picture
from gossamer.spec.fronts.region import region_box

if TYPE_CHECKING:
    from PIL.Image import Image as Picture

PICTURES: Final = (".jpg", ".jpeg", ".png", ".bmp", ".gif", ".webp", ".tif", ".tiff", ".ppm", ".pgm")
INDEX: Final = "pictures.csv"
COLUMNS: Final = ("ms", "file", "label", "truth")
_CUT_TO: Final = "region"  # An optional column, for pictures that show only a region of their frames.
_SHOWN_PIXELS: Final = 160
_FRAME_PIXELS: Final = 480  # The longer side of a whole picture that is kept for its region.
_LABEL_MS: Final = 10  # from a picture to its label

Shape = tuple[int, int, int]  # height, width, and 1 or 3 colours


def read_picture(entry: Entry, shape: Shape, changes: list[str], region: Sequence[float] = ()) -> NDArray[np.uint8]:
    """Return a picture's middle or `region`, upright and scaled to `shape`. Raises RunError.

    `changes` gets what was done.
    """
    from PIL import Image, ImageOps

    height, width, colours = shape
    picture, size = _decode(entry, colours, _least_side(shape, region), changes)
    if region:
        picture = picture.crop(region_box(region, *picture.size))
        if size == (width, height) != picture.size:
            what = f"fleet.front.region covers only {picture.width} x {picture.height} pixels of it"
            changes.append(f"is small: {what}; import larger ones with `gossamer fleet traces`, now that it is set")
        picture = picture.resize((width, height), Image.Resampling.BOX)  # as gs_picture_read does on a board
    elif size != (width, height):
        changes.append(f"has a different size: its centre is scaled to {width} x {height}")
    if picture.size != (width, height):
        picture = ImageOps.fit(picture, (width, height), Image.Resampling.LANCZOS)
    return np.asarray(picture, np.uint8).reshape(shape)


def read_frame(entry: Entry, changes: list[str]) -> NDArray[np.uint8]:
    """Return a whole picture [height, width, 3], upright and reduced to about a camera's frame. Raises RunError."""
    picture, _ = _decode(entry, 3, _FRAME_PIXELS, changes)
    picture.thumbnail((_FRAME_PIXELS, _FRAME_PIXELS))
    return np.asarray(picture, np.uint8)


def _least_side(shape: Shape, region: Sequence[float]) -> int:
    """Return the side that a decoded picture needs, so that its middle or its region is sharp."""
    side = max(shape[:2])
    return max(4 * side, round(100 * side / min(region[2:]))) if region else 4 * side


def _decode(entry: Entry, colours: int, least_side: int, changes: list[str]) -> tuple[Picture, tuple[int, int]]:
    """Return an upright picture, and the size that it has in its file. Raises RunError."""
    from PIL import ImageOps

    content = entry.read()
    try:
        with opened_picture(content, heif_formats(content, str(entry))) as opened:
            size = opened.size
            opened.draft(None, (least_side, least_side))  # a camera's JPEG decodes much faster at a smaller size
            opened.load()
            return as_shown(ImageOps.exif_transpose(opened), colours, changes), size
    except PictureError as error:
        raise RunError(str(error), str(entry), "replace or remove it") from error


def write_picture(path: Path, pixels: NDArray[np.uint8]) -> None:
    """Write pixels [height, width, 3] in the format of the path's extension. Raises OSError."""
    from PIL.Image import fromarray

    fromarray(pixels).save(path)


def encode_picture(pixels: NDArray[np.uint8], side: int = _SHOWN_PIXELS) -> tuple[str, bytes]:
    """Return the media type and the bytes of a small file for a page, from pixels [height, width, 1 or 3]."""
    from PIL.Image import fromarray

    picture = fromarray(pixels[..., 0] if pixels.shape[2] == 1 else pixels)
    picture.thumbnail((side, side))
    picture.save(file := io.BytesIO(), "JPEG", quality=85)
    return "image/jpeg", file.getvalue()


def read_picture_trace(
    folder: Path, shape: Shape, classes: Sequence[str], *, with_labels: bool = True, region: Sequence[float] = ()
) -> tuple[Trace, list[str]]:
    """Return a trace with a row per picture and one per label, and warnings. Raises RunError."""
    spool, notes, said_ms = Spool(blank_rows(0, int(np.prod(shape))).dtype), list[str](), list[int]()
    free_ms = 0
    frame = None
    for where, cells in _index(folder / INDEX, classes):
        ms = int(cells["ms"]) if cells["ms"].isdecimal() else -1
        if not free_ms <= ms < MS_MAX - _LABEL_MS:
            fix = f"write whole milliseconds that go up by more than {_LABEL_MS} per line"
            raise RunError(f"ms is {cells['ms']!r}", where, fix)
        if not (folder / cells["file"]).is_file():
            raise RunError(f"there is no file {cells['file']!r}", where, f"name a picture in {folder}")
        names = [cells[key] if with_labels else "" for key in COLUMNS[2:]]
        said, truth = (need_class(name, classes, where) if name else NOBODY for name in names)
        rows = blank_rows(1 if said == NOBODY else 2, int(np.prod(shape)))
        part = _part_to_read(cells.get(_CUT_TO, ""), region, where)
        rows["readings"][0] = read_picture(Entry(folder / cells["file"]), shape, notes, part).ravel()
        if part and frame is None:
            frame = read_frame(Entry(folder / cells["file"]), [])
        rows["ms"][0], rows["is_read"][0], rows["truth"][0] = ms, True, truth
        rows["ms"][1:], rows["said"][1:] = ms + _LABEL_MS, said
        spool.add(rows)
        said_ms += [0, _LABEL_MS + 1][: len(rows)]
        free_ms = ms + _LABEL_MS + 1
    if not said_ms:
        raise RunError("lists no pictures", str(folder / INDEX), f"add a line per picture: {', '.join(COLUMNS)}")
    trace = trace_of(folder.name, spool.array(), said_ms=np.array(said_ms, np.uint32))
    return replace(trace, frame=frame), list(dict.fromkeys(notes))


def _part_to_read(cut_to: str, region: Sequence[float], where: str) -> Sequence[float]:
    """Return the fleet's region, or none for a picture that is already cut to it. Raises RunError."""
    if not cut_to:
        return region
    with suppress(ValueError):
        if [float(number) for number in cut_to.split()] == list(region):
            return ()
    what = f"names a picture that was cut to the region {cut_to}, which is not fleet.front.region"
    raise RunError(what, where, "set that region again, or record new pictures")


def _index(path: Path, classes: Sequence[str]) -> Iterator[tuple[str, dict[str, str]]]:
    """Yield the place and the cells of each line of an index. Raises RunError."""
    lines = list(io.StringIO(Entry(path).read_text(), newline=""))
    reader = csv.reader(lines, delimiter=";" if lines and ";" in lines[0] else ",")
    try:
        names = [name.strip().lower() for name in next(reader, [])]
        if not set(COLUMNS[:2]) <= set(names) <= {*COLUMNS, _CUT_TO}:
            what = f"has the columns {', '.join(names) or 'none'}"
            raise RunError(what, f"{path}:1", "allowed ms and file, and optionally label, truth and region")
        for cells in reader:
            if any(cells):
                found = dict(zip(names, (cell if cell in classes else cell.strip() for cell in cells), strict=False))
                yield f"{path}:{reader.line_num}", dict.fromkeys(COLUMNS, "") | found
    except csv.Error as error:
        raise RunError(f"cannot be read: {error}", f"{path}:{reader.line_num}") from error
