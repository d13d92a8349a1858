"""Read Edge Impulse's `info.labels` and its older `bounding_boxes.labels`."""

from __future__ import annotations

from pathlib import Path
from typing import Any, Final

from gossamer.experiment.box_files.listing import Annotated, Listing, add_box, beside, member, read_json

_MEND: Final = "give the info.labels or bounding_boxes.labels of an Edge Impulse export"


def read_edge_impulse(path: Path, listing: Listing) -> None:
    """Add a file's images to the listing, in the order of their names. Raises: OSError, MalformedError."""
    content = read_json(path)
    if isinstance(content, dict) and "files" in content:
        entries = member(content, "files", list, _MEND)
    else:
        boxes = member(content, "boundingBoxes", dict, _MEND)
        entries = [{"path": name, "boundingBoxes": own} for name, own in boxes.items()]
    for entry in sorted(entries, key=lambda entry: member(entry, "path", str, _MEND)):
        image = Annotated(beside(path.parent, entry["path"]), is_test=entry.get("category") == "testing")
        for box in _boxes(entry):
            label = member(box, "label", str, _MEND)
            add_box(image, label, [box.get(key) for key in ("x", "y", "width", "height")], listing)
        listing.images.append(image)


def _boxes(entry: dict[str, Any]) -> list[Any]:
    return member(entry, "boundingBoxes", list, _MEND) if entry.get("boundingBoxes") else []
