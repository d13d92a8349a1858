"""Say what a live page can follow: a run by its folder, a study by its description."""

from __future__ import annotations

import time
from collections.abc import Callable
from pathlib import Path
from typing import Protocol

from gossamer import report, trials
from gossamer.errors import RunError
from gossamer.record import RunReader
from gossamer.report import BOARDS, GUESSES, REFUSED, REQUESTS, REVIEW, read_boards
from gossamer.results.logs import log_files
from gossamer.util.files import write_whole


class Subject(Protocol):
    """Be what a page shows."""

    def state(self) -> object:
        """Return, cheaply, something that changes whenever the page would."""
        ...

    def body(self) -> str:
        """Return the page's body as it is now. Raises GossamerError, OSError."""
        ...


class LiveRun:
    """Follow a run (`Subject`)."""

    def __init__(self, reader: RunReader) -> None:
        self._reader = reader
        names = ("metrics.jsonl", "events.jsonl", "run.json", BOARDS, GUESSES, REVIEW)
        self._files = [reader.folder / name for name in names]
        self._page = report.Growing(has_buttons=True)

    def state(self) -> object:
        """Return length and time of its files."""
        return [_stamp(path) for path in (*self._files, *log_files(self._reader.folder).values())]

    def body(self) -> str:
        """Return its report so far."""
        return self._page.body(self._reader.read())

    def request(self, board: int, what: str) -> bool:
        """Leave a request for `gossamer fleet watch`; return whether it offers that. Raises GossamerError, OSError."""
        folder = self._reader.folder
        found = read_boards(folder)
        if found is None or what not in found["offers"] or board >= len(found["boards"]):
            return False
        (folder / REQUESTS).mkdir(exist_ok=True)
        path = folder / REQUESTS / str(time.time_ns())
        if found.get("is_broker_away"):
            write_whole(path, f"{board} {what} {REFUSED}")
            raise RunError("the broker is unreachable, so it was dropped")
        write_whole(path, f"{board} {what}")
        return True


class LiveStudy:
    """Follow a study (`Subject`) by a function that describes it, and returns the same object until it changes."""

    def __init__(self, describe: Callable[[], trials.Description]) -> None:
        self._describe = describe
        self._description: trials.Description | None = None
        self._changes = 0
        self._page = trials.StudyPage()

    def state(self) -> object:
        """Return how often the description has changed."""
        if (description := self._describe()) is not self._description:
            self._description = description
            self._changes += 1
        return self._changes

    def body(self) -> str:
        """Return its report so far."""
        return self._page.body(self._describe())


def _stamp(path: Path) -> tuple[int, int] | None:
    try:
        stat = path.stat()
    except OSError:
        return None
    return stat.st_size, stat.st_mtime_ns
