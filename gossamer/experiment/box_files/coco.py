"""Read COCO's JSON. Source: https://cocodataset.org/#format-data, object detection."""

from __future__ import annotations

from pathlib import Path
from typing import Any, Final

from gossamer.experiment.box_files.listing import Annotated, Listing, add_box, beside, member, numbers, read_json

_MEND: Final = "give a COCO file with images, annotations and categories"


def read_coco(path: Path, listing: Listing) -> None:
    """Add a file's images and classes to the listing. Raises: OSError, MalformedError."""
    content = read_json(path)
    entries, annotations, categories = (
        member(content, k, list, _MEND) for k in ("images", "annotations", "categories")
    )
    names = [member(entry, "file_name", str, _MEND) for entry in entries]
    folder = _folder_of(path, names)
    images: dict[str, Annotated] = {}
    for entry, name in zip(entries, names, strict=True):
        size = numbers([entry.get("width"), entry.get("height")])
        image = Annotated(beside(folder, name), frame=(size[0], size[1]) if size and min(size) > 0 else None)
        if images.setdefault(_id(entry, "id"), image) is not image:
            listing.refuse("gives two images the same id", "number each image once", name)
    labels = {_id(category, "id"): member(category, "name", str, _MEND) for category in categories}
    for annotation in annotations:
        owner, label = images.get(_id(annotation, "image_id")), labels.get(_id(annotation, "category_id"))
        if owner is None:
            place = f"image_id {_id(annotation, 'image_id')}"
            listing.refuse("has a box of an unknown image", "add the image to 'images', or remove the box", place)
        elif label is None:
            place = f"category_id {_id(annotation, 'category_id')}"
            listing.refuse("has a box of an unknown class", "add the class to 'categories'", place)
        elif annotation.get("iscrowd") in (1, "1"):
            listing.note("boxes around crowds are left out", owner.path.name)
        else:
            add_box(owner, label, annotation.get("bbox"), listing)
    listing.images += images.values()
    # Roboflow lists the parent of the categories as a category of its own, which no box has.
    used = {box.label for image in images.values() for box in image.boxes}
    parents = {str(one.get("supercategory")) for one in categories if one.get("supercategory") != one["name"]} - used
    listing.classes |= dict.fromkeys(label for label in labels.values() if label not in parents)


def _id(entry: Any, key: str) -> str:
    return str(entry.get(key) if isinstance(entry, dict) else None)


def _folder_of(path: Path, names: list[str]) -> Path:
    """Find the images: beside the file, or where COCO itself, CVAT, Label Studio and FiftyOne put them."""
    here, above, part = path.parent, path.parent.parent, path.stem.rpartition("_")[2]  # instances_val2017.json
    folders = (here, here / "images", here / "data", above / part, above / "images" / part, above / "images")
    return next((one for one in folders if any(beside(one, name).is_file() for name in names[:100])), here)
