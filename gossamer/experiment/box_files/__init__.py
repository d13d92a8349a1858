"""Read files that list images and the boxes in them. `models.files` decodes the images.

They are read here, because an experiment's `data.sha256` also covers the files that they name.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

from gossamer.experiment.box_files.coco import read_coco
from gossamer.experiment.box_files.edge_impulse import read_edge_impulse
from gossamer.experiment.box_files.listing import MIRROR, Annotated, Box, Listing, MalformedError
from gossamer.experiment.box_files.yolo import read_yolo

__all__ = ["BOX_FORMATS", "MIRROR", "Annotated", "Box", "Listing", "list_images"]

# Each reader adds the images of one file to a listing.
BOX_FORMATS: Final[dict[str, Callable[[Path, Listing], None]]] = {
    "coco": read_coco,
    "yolo": read_yolo,
    "edge_impulse": read_edge_impulse,
}


def list_images(kind: str, files: Sequence[str], test_files: Sequence[str]) -> Listing:
    """Read the files of one of `BOX_FORMATS`; the result's `problems` tell what is wrong with them."""
    listing = Listing()
    for number, file in enumerate((*files, *test_files)):
        listing.where, first = file, len(listing.images)
        listing.files.append(Path(file))
        try:
            BOX_FORMATS[kind](Path(file), listing)
        except OSError as error:
            mend = "data.file is relative to the experiment file"
            listing.refuse(f"cannot be read: {error.strerror}", mend, where=str(error.filename or file))
        except MalformedError as error:
            listing.refuse(*error.args)
        for image in listing.images[first:] if number >= len(files) else ():
            image.is_test = True
    listing.where = files[0]
    listing.check()
    return listing
