"""Store long arrays in temporary files, so that memory does not grow with a trace's length.

A row of three channels takes 32 bytes there, and 20 in the run folder.
"""

from __future__ import annotations

import mmap
import tempfile
import weakref
from collections.abc import Iterator
from typing import Any, Final

import numpy as np
from numpy.typing import DTypeLike, NDArray

NOBODY: Final = 0xFF
PINS: Final = 64
RELEASED: Final = 2**PINS - 1  # the levels of all pins while nothing is pressed
MS_MAX: Final = 2**32 - 1
SPAN_ROWS: Final = 1 << 16
_HELD_BYTES: Final = 8 << 20

Rows = NDArray[np.void]  # with the fields of `blank_rows`


def blank_rows(count: int, channels: int) -> Rows:
    """Return rows in which nothing is read, pressed or said; their fields are those of a `Trace`."""
    small = [("said", "u1"), ("truth", "u1"), ("is_read", "?")]
    rows = np.zeros(
        count, np.dtype([("pins", "u8"), ("ms", "u4"), ("readings", "i2", (channels,)), *small], align=True)
    )
    rows["pins"], rows["said"], rows["truth"] = RELEASED, NOBODY, NOBODY
    return rows


def is_gap(apart_ms: NDArray[Any], rate_hz: float) -> NDArray[np.bool_]:
    """Tell for intervals between readings whether a board would find one missing: they exceed 2.5 periods."""
    return np.asarray(2 * rate_hz * apart_ms > 5000)


class Spool:
    """Collect an array piece by piece: in memory while it is small, then in a temporary file."""

    def __init__(self, dtype: DTypeLike, shape: tuple[int, ...] = ()) -> None:
        self._dtype, self._shape = np.dtype(dtype), shape
        self._file = tempfile.SpooledTemporaryFile(_HELD_BYTES, prefix="gossamer-")  # noqa: SIM115
        self._close = weakref.finalize(self, self._file.close)

    def add(self, piece: NDArray[Any]) -> None:
        """Append rows. Raises OSError, which names the temporary folder."""
        try:
            self._file.write(np.ascontiguousarray(piece, self._dtype).reshape(-1).view(np.uint8).data)
            self._file.flush()
        except OSError as error:
            raise OSError(error.errno, error.strerror, tempfile.gettempdir()) from error

    def array(self) -> NDArray[Any]:
        """Return all rows and end the spool. A large array is a read-only view of the file."""
        content: mmap.mmap | bytearray
        if self._file.tell() > _HELD_BYTES:
            content = mmap.mmap(self._file.fileno(), 0, access=mmap.ACCESS_READ)
        else:
            content = bytearray(self._file.tell())
            self._file.seek(0)
            self._file.readinto(content)
        self._close()
        return np.frombuffer(content, self._dtype).reshape(-1, *self._shape)


def spans(*arrays: NDArray[Any], rows: int = SPAN_ROWS) -> Iterator[slice]:
    """Yield consecutive slices of equally long arrays; pages of spooled arrays are given back after each."""
    for first in range(0, len(arrays[0]), rows):
        yield slice(first, min(first + rows, len(arrays[0])))
        for array in arrays:
            release(array)


def release(array: NDArray[Any]) -> None:
    """Give the resident pages of a spooled array back to the system; they are read again when needed."""
    owner: object = array
    while isinstance(owner, np.ndarray | memoryview):
        owner = owner.base if isinstance(owner, np.ndarray) else owner.obj
    if isinstance(owner, mmap.mmap) and hasattr(mmap, "MADV_DONTNEED"):
        owner.madvise(mmap.MADV_DONTNEED)
