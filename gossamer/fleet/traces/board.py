"""Hold what one board senses, and write it for a board on this PC."""

from __future__ import annotations

import struct
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.fleet.traces.rows import SPAN_ROWS, Rows, is_gap, spans

_BATCH_READINGS: Final = 1 << 20  # numbers in a batch of windows
_HAS_SAID_MS: Final = 1 << 31  # in the first word of a packed trace


@dataclass(frozen=True)
class Trace:
    """Hold rows by time: ms [n], readings [n, channels], whether a row has them [n], pins [n], labels [n].

    `said` is what somebody told the board then, `truth` what it really was; NOBODY where nothing is known.
    `tested_from_ms` is where the test recordings begin, if the trace was put together from recordings by class.
    A row of sound has `block` readings, one after the other, and the time of the first; a picture is one reading.
    `said_ms` [n] is how far back each label reaches; without it, all reach back 3 s.
    The arrays of a long trace are read-only views of a temporary file.
    """

    name: str
    ms: NDArray[np.uint32]
    readings: NDArray[np.int16]
    is_read: NDArray[np.bool_]
    pins: NDArray[np.uint64]
    said: NDArray[np.uint8]
    truth: NDArray[np.uint8]
    tested_from_ms: int | None = None
    block: int = 1
    said_ms: NDArray[np.uint32] | None = None
    began_s: float | None = None  # the Unix time of 0 ms, if the file tells it
    frame: NDArray[np.uint8] | None = None  # The whole first picture, if the readings show only a region of each.
    is_by_row: bool = False  # It was made of a table of samples, and each label names one of them.
    has_label_runs: bool = False  # It is a table whose runs of labelled rows were turned into lessons.

    @property
    def is_table(self) -> bool:
        """Tell whether the readings are a table's, and not sound or pictures."""
        return self.said_ms is None or self.is_by_row or self.has_label_runs

    def pack(self) -> bytes:
        """Return the bytes that a board on this PC reads (firmware/port/pc/gs_trace.c)."""
        return b"".join(self._packed())

    def write(self, path: Path) -> None:
        """Write the bytes of `pack` to a file without holding them in memory. Raises OSError."""
        with path.open("wb") as file:
            file.writelines(self._packed())

    def _packed(self) -> Iterator[bytes]:
        channels = self.readings.shape[1]
        reach = [] if self.said_ms is None else [("said_ms", "<u4")]
        head = [("ms", "<u4"), ("pins", "<u8"), ("said", "u1"), ("is_read", "u1"), *reach]
        row = np.dtype([*head, ("readings", "<i2", (channels,))])
        yield struct.pack("<I", channels | (_HAS_SAID_MS if reach else 0))
        for span in spans(self.ms, rows=max(1, min(SPAN_ROWS, 4 * _BATCH_READINGS // channels))):
            rows = np.zeros(span.stop - span.start, row)
            for name in row.names or ():
                rows[name] = getattr(self, name)[span]
            yield rows.tobytes()

    def windows(self, rate_hz: int, window: int, step: int) -> NDArray[np.int16]:
        """Return all windows [n, window, channels] without a gap."""
        found = list(self.window_batches(rate_hz, window, step))
        return np.concatenate(found) if found else np.zeros((0, window, 1), np.int16)

    def window_batches(self, rate_hz: int, window: int, step: int) -> Iterator[NDArray[np.int16]]:
        """Yield the windows of `windows` in batches of bounded size."""
        if not self.is_table:
            yield from self.windows_at(self.window_starts(window, step), window)
            return
        ms, readings = np.zeros(0, np.int64), self.readings[:0]
        first = 0  # where the next window begins in these
        batch = max(1, _BATCH_READINGS // (window * self.readings.shape[1]))
        for span in spans(self.ms):
            is_read = self.is_read[span]
            ms = np.concatenate([ms, self.ms[span][is_read]])
            readings = np.concatenate([readings, self.readings[span].compress(is_read, axis=0)])
            gaps = np.cumsum(is_gap(np.diff(ms, prepend=ms[:1]), rate_hz))
            starts = np.arange(first, len(ms) - window + 1, step)
            whole = starts[gaps[starts] == gaps[starts + window - 1]]
            for at in range(0, len(whole), batch):
                yield readings.take(whole[at : at + batch, None] + np.arange(window), axis=0)
            first += len(starts) * step
            done = min(first, len(ms))
            ms, readings, first = ms[done:], readings[done:], first - done

    def window_starts(self, window: int, step: int) -> NDArray[np.int64]:
        """Return the first reading of each window of sound or pictures, where only rows without readings are gaps."""
        runs = np.flatnonzero(np.diff(self.is_read, prepend=False, append=False)).reshape(-1, 2) * self.block
        return np.concatenate([np.arange(0), *(np.arange(first, end - window + 1, step) for first, end in runs)])

    def windows_at(self, starts: NDArray[np.int64], window: int) -> Iterator[NDArray[np.int16]]:
        """Yield the windows that begin at these readings, in batches of bounded size."""
        readings = self.readings.reshape(len(self.ms) * self.block, -1)
        batch = max(1, _BATCH_READINGS // (window * readings.shape[1]))
        for at in range(0, len(starts), batch):
            yield np.stack([readings[first : first + window] for first in starts[at : at + batch]])


def trace_of(
    name: str, rows: Rows, tested_from_ms: int | None = None, said_ms: NDArray[np.uint32] | None = None
) -> Trace:
    """Return the trace whose arrays are the fields of `rows`."""
    ms, readings, is_read, pins, said, truth = (
        rows[key] for key in ("ms", "readings", "is_read", "pins", "said", "truth")
    )
    return Trace(name, ms, readings, is_read, pins, said, truth, tested_from_ms, said_ms=said_ms)
