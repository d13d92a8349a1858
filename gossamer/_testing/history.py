"""Keep what one board has done, until a test looks for it."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from typing import Final, Generic, TypeVar

from gossamer.door import SURE
from gossamer.experiment import Fleet
from gossamer.fleet import LIGHT_LINE, Line, follows_reports
from gossamer.fleet.boards import Event
from gossamer.spec import UNKNOWN

LIGHT: Final = -1  # The LED is kept like a pin with this number, which is high while it is lit.

_DARK: Final = f"{LIGHT_LINE}#000000"
_KEPT: Final = 100_000  # So many entries of each kind are kept, which bounds the memory of a long test.
_SHOWN: Final = 10
_T = TypeVar("_T")


class Unread(Generic[_T]):
    """Values with their times in ms, which no expectation has passed yet."""

    def __init__(self) -> None:
        self.entries: deque[tuple[int, _T]] = deque(maxlen=_KEPT)

    def take(self, matches: Callable[[_T], object]) -> tuple[int, _T] | None:
        """Remove the entries up to the first that matches, and return that one."""
        while self.entries:
            if matches((entry := self.entries.popleft())[1]):
                return entry
        return None


class History:
    """A board's log, its answers and the levels of its pins. The level of a pin that is not driven is None."""

    def __init__(self, fleet: Fleet) -> None:
        self.log: deque[tuple[int, str]] = deque(maxlen=_KEPT)
        self.last_lines: deque[str] = deque(maxlen=_SHOWN)
        self.levels: dict[int, bool] = {}
        self.set_inputs: set[int] = set()  # The application has set these pins, although they are not outputs.
        self.changed_ms: dict[int, int] = {}  # This is the time of each pin's last change.
        self.reported_ms: dict[int, int] = {}  # This is the time at which each class was last reported.
        self.since_ms = 0  # A level that began before this time is not the result of what the test last did or saw.
        self.lines = Unread[str]()
        self.labels = Unread[int]()
        self.pins: dict[int, Unread[bool | None]] = {}
        self._fleet = fleet
        self._last_label = UNKNOWN
        self._drive(0, LIGHT, False)

    def skip(self, ms: int) -> None:
        """Leave all that has happened out of later expectations, except for the pins' present levels."""
        self.lines.entries.clear()
        self.labels.entries.clear()
        self.pins.clear()
        self.since_ms = ms
        for pin, is_high in self.levels.items():
            self._unread_levels(pin).entries.append((self.changed_ms[pin], is_high))

    def see(self, event: Event) -> None:
        """Take the board's next event."""
        match event.kind:
            case Line.TEXT:
                self.log.append((event.ms, event.text))
                self.lines.entries.append((event.ms, event.text))
                if event.text.startswith(LIGHT_LINE):
                    self._drive(event.ms, LIGHT, event.text != _DARK)
                else:
                    self.note(event.ms, event.text)
            case Line.WINDOW:
                self._see_window(event)
            case Line.PIN:
                self._drive(event.ms, event.pin, event.is_high)
                self.note(event.ms, f"(an action sets pin {event.pin} {level_name(event.is_high)})")
            case Line.GPIO:
                self._drive(event.ms, event.pin, event.is_high if event.is_output else None)
                if event.is_output:
                    self.set_inputs.discard(event.pin)
                else:
                    self.set_inputs.add(event.pin)

    def lose_power(self, ms: int) -> None:
        """Note that no pin is driven any more, and that the LED is dark."""
        for pin in list(self.levels):
            self._drive(ms, pin, False if pin == LIGHT else None)

    def note(self, ms: int, text: str) -> None:
        """Add a line to those that a failure shows."""
        self.last_lines.append(f"{ms / 1000:9.2f} s  {text}")

    def _see_window(self, event: Event) -> None:
        label = self._label_of(event)
        if label != UNKNOWN:
            self.labels.entries.append((event.ms, label))
            self.reported_ms[label] = event.ms
            if label != self._last_label:
                self.note(event.ms, f"(reports {self._fleet.own.classes[label]!r})")
        self._last_label = label

    def _label_of(self, window: Event) -> int:
        """Return the class that a window reports, by the same rules as the scores of `fleet try`."""
        if self._fleet.own.has_states:
            is_reported = window.probability > 0
        elif follows_reports(self._fleet):
            return window.reported
        else:
            is_reported = window.rounds > 0 and window.probability >= SURE
        return window.label if is_reported else UNKNOWN

    def _drive(self, ms: int, pin: int, is_high: bool | None) -> None:
        if is_high == self.levels.get(pin):
            return
        self._unread_levels(pin).entries.append((ms, is_high))
        self.changed_ms[pin] = ms
        if is_high is None:
            del self.levels[pin]
        else:
            self.levels[pin] = is_high

    def _unread_levels(self, pin: int) -> Unread[bool | None]:
        return self.pins.setdefault(pin, Unread())


def level_name(is_high: bool) -> str:
    """Return the word for a pin's level."""
    return "high" if is_high else "low"
