"""Keep named arrays in a file that is always whole."""

from __future__ import annotations

import itertools
import os
import zipfile
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.util.files import whole_file
from gossamer.util.formats import check_format

_FORMAT: Final = 2  # 1 kept both checkpoint slots of the native engine's nodes, whole
_NUMBER: Final = "format"  # of the array that has it


class StateFile:
    """Hold the state of a run; a cut at any moment leaves the old file or the new one."""

    def __init__(self, path: Path) -> None:
        self._path = path

    def save(self, arrays: Mapping[str, NDArray[Any]], more: Iterable[tuple[str, NDArray[Any]]] = ()) -> None:
        """Replace the file; each of `more` is written before the next is asked for."""
        try:
            self._path.parent.mkdir(parents=True, exist_ok=True)
            with whole_file(self._path) as partial, partial.open("wb") as file:
                with zipfile.ZipFile(file, "w") as archive:
                    for name, array in itertools.chain([(_NUMBER, np.array(_FORMAT))], arrays.items(), more):
                        with archive.open(f"{name}.npy", "w", force_zip64=True) as member:
                            np.lib.format.write_array(member, np.asarray(array), allow_pickle=False)
                file.flush()
                os.fsync(file.fileno())
        except OSError as error:
            mend = "completed rounds are saved: make room and continue with --resume"
            raise RunError(f"cannot be written: {error.strerror or error}", str(self._path), mend) from error

    def load(self) -> dict[str, NDArray[Any]] | None:
        """Return the arrays, None where nothing was saved. Raises RunError: damaged, or of a newer format."""
        try:
            with self._path.open("rb") as file, np.load(file, allow_pickle=False) as stored:
                arrays = {name: stored[name] for name in stored.files}
                check_format(arrays.pop(_NUMBER, None), _FORMAT, self._path)
                return arrays
        except FileNotFoundError:
            return None
        except (OSError, EOFError, ValueError, TypeError, zipfile.BadZipFile) as error:
            raise RunError(
                f"the saved state cannot be read: {error}",
                str(self._path),
                "delete it; --resume then starts from the beginning",
            ) from error
