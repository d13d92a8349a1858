"""Record which rows of a fleet's tables its starting weights were trained on.

A short row can be recovered from its checksum by trying all values. So the checksums stay in the tables' folder, and
never go into a weights file.
"""

from __future__ import annotations

import json
import zlib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.image.weights_file import F32, Given
from gossamer.util.formats import check_format

_FILE: Final = "learned_rows.crc"
_FORMAT: Final = 1


def row_checksum(values: F32, name: str) -> int:
    """Identify a row by its features and the name of its class."""
    return zlib.crc32(values.astype("<f4").tobytes() + name.encode())


def write_learned_rows(fleet: Fleet, given: Given) -> None:
    """Write the checksums of the rows behind some weights. Raises OSError."""
    content = {"format": _FORMAT, "weights": _weights_checksum(given), "rows": sorted(given.rows)}
    _path(fleet).write_text(json.dumps(content) + "\n", "utf-8", newline="\n")


def read_learned_rows(fleet: Fleet, say: Callable[[str], None]) -> frozenset[int]:
    """Return the checksums of the rows behind a fleet's weights file, if it has one. Raises RunError."""
    given = _weights_file(fleet)
    if given is None:
        return frozenset()
    if given.rows or not given.is_from_tables:
        return given.rows
    path = _path(fleet)
    try:
        content = json.loads(path.read_text("utf-8"))
        check_format(content["format"], _FORMAT, path)
        if content["weights"] == _weights_checksum(given):
            return frozenset(map(int, content["rows"]))
        problem = "belongs to other weights"
    except FileNotFoundError:
        problem = "is missing"
    except (OSError, ValueError, TypeError, KeyError) as error:
        raise RunError("is damaged", str(path), "restore it, or delete it to teach all rows") from error
    say(
        f"warning: {path} {problem}, so this trial teaches all rows, even those that real boards know only from "
        f"{fleet.rules.model.weights}; restore the file that `gossamer new` wrote with these weights"
    )
    return frozenset()


def disclosure_warnings(fleet: Fleet) -> Iterator[str]:
    """Warn of a weights file in which an earlier release stored the checksums. Raises RunError."""
    if fleet.own.features and (given := _weights_file(fleet)) and given.rows:
        yield (
            f"warning: {fleet.rules.model.weights} holds checksums from which its training rows can be recovered; "
            "keep it as private as the tables, or run `gossamer new` again, which now keeps them apart"
        )


def _weights_file(fleet: Fleet) -> Given | None:
    if fleet.rules.model.weights is None:
        return None
    file = fleet.path.parent / fleet.rules.model.weights
    return Given.read(file) if file.suffix == ".npz" and file.is_file() else None


def _path(fleet: Fleet) -> Path:
    return fleet.path.parent / fleet.own.scaling / _FILE


def _weights_checksum(given: Given) -> int:
    return zlib.crc32(given.weights.astype("<f4").tobytes())
