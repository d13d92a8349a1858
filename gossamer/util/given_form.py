"""Remember the form in which Python gave the samples, which their `.npz` file no longer shows."""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any, Final

from gossamer.errors import RunError

FORM_FILE: Final = "samples.json"  # beside data.npz


@dataclass(frozen=True)
class GivenForm:
    """Hold a sample's shape as it was given, a data frame's columns, and how a PyTorch model rearranged the sample."""

    shape: list[int]
    columns: list[str]
    order: list[int]  # for each number that a node reads, its position in the given sample; empty if unchanged

    def dumps(self) -> bytes:
        """Return the content of the file."""
        return json.dumps(asdict(self)).encode()

    @classmethod
    def beside(cls, data_file: Path) -> GivenForm | None:
        """Read the form of a data file that was written from Python; None for any other. Raises RunError."""
        path = data_file.with_name(FORM_FILE)
        if data_file.name != "data.npz" or "given" not in data_file.parts or not path.is_file():
            return None
        try:
            return cls(**json.loads(path.read_bytes()))
        except (OSError, ValueError, TypeError) as error:
            raise RunError(f"cannot be read: {error}", str(path), "restore the file, or run it again") from error


def column_names(table: Any) -> list[str]:
    """Return the columns of a data frame; none if it is no frame, or they are only numbered."""
    names = list(getattr(table, "columns", ()))
    return names if all(isinstance(name, str) for name in names) else []  # ty: ignore[invalid-explicit-return]
