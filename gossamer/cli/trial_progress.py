"""Show how far `gossamer fleet try` has come, in one line of a terminal."""

from __future__ import annotations

import re
import shutil
import time
from collections import deque
from typing import Final, Self

from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.trial.narration import Narrator
from gossamer.fleet.twin.boards import Event
from gossamer.util.text import counted

_REDRAW_S: Final = 0.1
_LAST_LINES: Final = 10
_COMPLAINTS_MAX: Final = 10
_COMPLAINT: Final = re.compile(r"[EW] |I gossamer: ")


class TrialProgress:
    """Replaces the boards' lines by a line of progress. It still shows warnings, and the last lines after an error."""

    def __init__(self, narrator: Narrator) -> None:
        self._narrator = narrator
        self._end_ms = 0
        self._labels = 0
        self._hidden = 0
        self._complaints: set[str] = set()
        self._last_lines: deque[str] = deque(maxlen=_LAST_LINES)
        self._drawn = ""
        self._drawn_s = -_REDRAW_S

    def __enter__(self) -> Self:
        return self

    def __exit__(self, failure: type[BaseException] | None, *_: object) -> None:
        self._draw("")
        if failure is not None and issubclass(failure, Exception):
            for line in self._last_lines:
                print(line)
        elif self._hidden:
            print(f"--logs shows {counted(self._hidden, 'more line')} about what the boards did")

    def start(self, end_ms: int) -> None:
        """Take the time at which the run will end."""
        self._end_ms = end_ms

    def see(self, event: Event, fleet: Fleet) -> None:
        """Take the next event."""
        self._labels += event.kind == Line.LABEL
        if (line := self._narrator.line(event, fleet)) is not None:
            if self._is_new_complaint(event):
                self._complaints.add(event.text)
                self._draw("")
                print(line)
            else:
                self._hidden += 1
                self._last_lines.append(line)
        if time.monotonic() - self._drawn_s >= _REDRAW_S:
            self._drawn_s = time.monotonic()
            ms = min(event.ms, self._end_ms)
            times = f"{ms // 1000:,} of {self._end_ms // 1000:,} s"
            self._draw(f"{ms / max(self._end_ms, 1):4.0%}  {times}, {counted(self._labels, 'label')} so far")

    def _is_new_complaint(self, event: Event) -> bool:
        if event.kind != Line.TEXT or len(self._complaints) >= _COMPLAINTS_MAX:
            return False
        return event.text not in self._complaints and bool(_COMPLAINT.match(event.text))

    def _draw(self, text: str) -> None:
        text = text[: shutil.get_terminal_size().columns - 1]
        if text or self._drawn:
            print(f"\r{text.ljust(len(self._drawn))}\r{text}", end="", flush=True)
        self._drawn = text
