"""Keep the arrays of a private run out of its folder."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from gossamer.experiment.public_rows import ARRAYS_PREFIX
from gossamer.record import GIVEN
from gossamer.util.given_form import FORM_FILE

ARRAYS_FILE: Final = "data.npz"


@contextmanager
def private_arrays(files: Mapping[str, bytes]) -> Iterator[Path]:
    """Yield the file of the arrays in a temporary folder that only this user can read, with their form beside it."""
    with TemporaryDirectory(prefix=ARRAYS_PREFIX) as scratch:
        folder = Path(scratch, GIVEN).resolve()
        folder.mkdir()
        for name in files.keys() & {ARRAYS_FILE, FORM_FILE}:
            (folder / name).write_bytes(files[name])
        yield folder / ARRAYS_FILE
