"""Make a data set of images with boxes: decode each image at the model's size, and check its boxes against it."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import Problem
from gossamer.experiment import Annotated, DataSection, Listing, digest, has_digest, list_images
from gossamer.models.dataset import Dataset, frozen
from gossamer.models.files.bytes import BYTES_MAX
from gossamer.models.files.pictures import PictureError, as_shown, opened_picture
from gossamer.models.files.raw import meant
from gossamer.models.objects import Objects

if TYPE_CHECKING:
    from PIL.Image import Image

Size = tuple[float, float]  # width, height
_ORIENTATION: Final = 0x0112  # EXIF's tag; from 5 on, width and height are swapped
_SLACK: Final = 0.01  # of an image's side: labelling tools round


def read_boxes(data: DataSection, shape: tuple[int, int, int]) -> tuple[Dataset | None, list[Problem]]:
    """Return the images of [data], stretched to `shape`, with their objects; or everything that is wrong."""
    listing = list_images(str(data.kind), data.file or (), data.test_file or ())
    if problems := listing.problems or _misfits(listing, data, shape):
        return None, problems
    names = _classes(listing, data)
    x = np.zeros((len(listing.images), *shape), np.uint8)
    found: list[tuple[float, ...]] = []
    for number, image in enumerate(listing.images):
        if (frame := _decode(image, x[number], listing)) is not None:
            found += [(number, names.index(label), *box) for label, box in _fitted(image, frame, names, listing)]
    if all(image.in_pixels and max(box.right, box.bottom) <= 1 for image in listing.images for box in image.boxes):
        listing.refuse("has all its boxes within the first pixel", "give boxes in pixels, not in fractions")
    if listing.problems:
        return None, listing.problems
    table, test = np.array(found), np.array([image.is_test for image in listing.images])
    dataset = Dataset(
        name=data.called,
        x=x.reshape(len(x), -1),
        y=np.zeros(len(x), np.uint8),
        classes=0,
        feature_scale=1 / 255,
        feature_offset=0.0,
        source=", ".join(data.files),
        licence="as its owner says",
        test=test if test.any() else None,
        notes=tuple(listing.notes),
        objects=Objects(table[:, 0].astype(np.int64), table[:, 1].astype(np.int64), table[:, 2:], names, shape),
        has_inferred_classes=not (data.classes or listing.classes),
    )
    return frozen(dataset), []


def _misfits(listing: Listing, data: DataSection, shape: tuple[int, int, int]) -> list[Problem]:
    """Return what makes it pointless to decode the images."""
    if shape[2] not in (1, 3):
        return [Problem("", "model.input", f"has {shape[2]} channels", "images have 1 for grey, or 3 for colour")]
    if (size := len(listing.images) * np.prod(shape)) > BYTES_MAX:
        return [Problem("", "model.input", f"makes {size:,} bytes of images", "use fewer or smaller images")]
    try:
        found = digest(listing.all_files)
    except OSError as error:
        return [Problem(str(error.filename), "", f"cannot be read: {error.strerror}")]
    if data.sha256 and data.sha256 != found and not has_digest(listing.all_files, data.sha256):
        what = f"the SHA-256 of its labels and images is {found}, not data.sha256, {data.sha256}"
        return [Problem(listing.where, "", what, "restore the files, or start a new run without data.sha256")]
    return []


def _classes(listing: Listing, data: DataSection) -> tuple[str, ...]:
    """Return the classes to detect: those of `data.classes`, or those that the files declare, or all, sorted."""
    counts = Counter(box.label for image in listing.images for box in image.boxes)
    names = data.classes or tuple(listing.classes) or tuple(sorted(counts))
    for name in names:
        if not counts[name] and data.classes:
            listing.refuse(f"has no box of {name!r}, which data.classes names", meant(name, sorted(counts)))
        elif not counts[name]:
            listing.note("some classes have no box; data.classes can leave them out", name)
    for name in sorted(counts.keys() - set(names)):
        listing.note("classes that data.classes does not name count as background", name)
    return names


def _decode(image: Annotated, pixels: NDArray[np.uint8], listing: Listing) -> Size | None:
    """Fill `pixels` with an image; return the width and height that its boxes refer to, or None if it is unfit."""
    from PIL import Image

    height, width, channels = pixels.shape
    changes: list[str] = []
    try:
        with opened_picture(image.path) as opened:
            picture, size = _as_labelled(opened, 2 * max(width, height), image, listing)
            small = as_shown(picture, channels, changes).resize((width, height), Image.Resampling.BOX)
    except PictureError:
        listing.refuse("has an image that cannot be decoded", "restore it, or remove it", image.path.name)
        return None
    for change in changes:
        listing.note(f"an image {change}", image.path.name)
    pixels[:] = np.asarray(small).reshape(pixels.shape)
    if image.frame is not None and not _in_proportion(image.frame, size):
        place = f"{image.path.name}: {image.frame[0]:g} x {image.frame[1]:g} for {size[0]} x {size[1]}"
        listing.refuse("declares other proportions than an image has", "give the images that were labelled", place)
        return None
    if image.frame not in (None, size):
        listing.note("images have another size than declared, and their boxes are scaled to it", image.path.name)
    return image.frame or (size if image.in_pixels else (1, 1))


def _as_labelled(opened: Image, least: int, image: Annotated, listing: Listing) -> tuple[Image, Size]:
    """Turn an image as its EXIF tag says, unless its declared size shows that it was labelled as it is stored.

    Returns it with sides of `least` pixels or more, and its full size.
    """
    from PIL import ImageOps

    stored, orientation = opened.size, opened.getexif().get(_ORIENTATION, 1)
    opened.draft(None, (least, least))  # a JPEG file is decoded several times as fast at a fraction of its size
    if orientation not in range(2, 9):
        return opened, stored
    upright = stored[::-1] if orientation >= 5 else stored
    if image.frame is not None and _in_proportion(image.frame, stored) and not _in_proportion(image.frame, upright):
        listing.note("EXIF rotation is ignored where the declared size is that of the stored pixels", image.path.name)
        return opened, stored
    listing.note(
        "images with EXIF rotation are turned upright; check the boxes with `experiment data show`", image.path.name
    )
    return ImageOps.exif_transpose(opened), upright


def _in_proportion(one: Size, other: Size) -> bool:
    return abs(one[0] * other[1] / (one[1] * other[0]) - 1) <= _SLACK


def _fitted(image: Annotated, frame: Size, names: tuple[str, ...], listing: Listing) -> list[tuple[str, list[float]]]:
    """Return the boxes of these classes in fractions of the image, and cut to it."""
    found = []
    for label, *edges in (box for box in image.boxes if box.label in names):
        left, top, right, bottom = box = np.array(edges) / (frame * 2)
        if not (0 <= left + right <= 2 and 0 <= top + bottom <= 2):
            units = "x, y, width and height in pixels" if image.in_pixels else "centre and size in fractions of 0 to 1"
            listing.refuse("has a box whose centre is outside its image", f"a box is {units}", image.path.name)
        elif box.min() < -_SLACK or box.max() > 1 + _SLACK:
            listing.note("boxes that reach beyond their image are cut to it", image.path.name)
        found.append((str(label), box.clip(0, 1).tolist()))
    return found
