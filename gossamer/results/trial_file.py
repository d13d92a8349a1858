"""Read the parts of a trial's result that opening it needs, without importing all that studies do."""

from __future__ import annotations

import zlib
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final
from zipfile import BadZipFile

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.results.extra_columns import Values
from gossamer.util.formats import check_format

FORMAT: Final = 1
EXTRA: Final = "extra."  # It begins the names of extra columns.
UNREADABLE: Final = (OSError, ValueError, TypeError, KeyError, EOFError, BadZipFile, zlib.error)


def stored_columns(path: Path) -> tuple[NDArray[np.uint32], dict[str, Values], str]:
    """Return the CRCs of the weights and the extra columns in a trial's file, each [R, N], and its `device`.

    Raises: RunError.
    """
    try:
        with path.open("rb") as file, np.load(file, allow_pickle=False) as arrays:
            check_format(arrays.get("format"), FORMAT, path)
            return arrays["weights_crc"], stored_extra(arrays), str(arrays.get("device", ""))
    except UNREADABLE as error:
        raise RunError("is damaged", str(path), "repeat the study, which runs this trial again") from error


def stored_extra(arrays: Mapping[str, Any]) -> dict[str, Values]:
    """Return the extra columns among the arrays of a trial's file."""
    return {name.removeprefix(EXTRA): arrays[name] for name in arrays if name.startswith(EXTRA)}
