"""Keep what one board has done, until a test looks for it."""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Callable
from itertools import takewhile
from typing import Final

from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.protocol.messages import PIN_CAUSES, Line
from gossamer.fleet.scoring.scoring import follows_reports
from gossamer.fleet.trial.request import SURE
from gossamer.fleet.twin.boards import Event
from gossamer.spec.spotting import UNKNOWN
from gossamer.testing.levels import KEPT, Level, Levels, level_name

LIGHT: Final = -1  # The LED is kept like a pin with this number, which is high while it is lit.

_BOOT_MS: Final = 5000  # An application has set up its pins by then.
_SHOWN: Final = 10


class Unread[T]:
    """Values with their times in ms, which no expectation has passed yet."""

    def __init__(self) -> None:
        self.entries: deque[tuple[int, T]] = deque(maxlen=KEPT)

    def take(self, matches: Callable[[T], object]) -> tuple[int, T] | None:
        """Remove the entries up to the first that matches, and return that one."""
        while self.entries:
            if matches((entry := self.entries.popleft())[1]):
                return entry
        return None

    def peek(self, matches: Callable[[T], object], from_ms: int) -> tuple[int, T] | None:
        """Return the first entry from a time on that matches, and remove none."""
        recent = list(takewhile(lambda entry: entry[0] >= from_ms, reversed(self.entries)))
        return next((entry for entry in reversed(recent) if matches(entry[1])), None)


class History:
    """A board's log, its answers and the levels of its pins."""

    def __init__(self, fleet: Fleet) -> None:
        self.log: deque[tuple[int, str]] = deque(maxlen=KEPT)
        self.last_lines: deque[str] = deque(maxlen=_SHOWN)
        self.set_inputs: set[int] = set()  # The application has set these pins, although they are not outputs.
        self.action_levels: dict[int, bool] = {}  # These are the levels that `fleet.actions` have last set.
        self.reported_ms: dict[int, int] = {}  # This is the time at which each class was last reported.
        self.answered_ms = -1  # This is the time of the last window.
        self.has_learned = False  # This is true once a window was answered by a trained model.
        self.since_ms = 0  # A level that began before this time is not the result of what the test last did or saw.
        self.lines = Unread[str]()
        self.labels = Unread[int]()
        self.pins = defaultdict[int, Levels](Levels)
        self._fleet = fleet
        self._last_label = UNKNOWN
        self._booted_ms = 0
        self.get_power(0)

    def skip(self, ms: int) -> None:
        """Leave all that has happened out of later expectations, except for the pins' present levels."""
        self.lines.entries.clear()
        self.labels.entries.clear()
        self.since_ms = ms
        for levels in self.pins.values():
            levels.skip()

    def see(self, event: Event) -> None:
        """Take the board's next event."""
        if (line := event.log_line) is not None:
            self.log.append((event.ms, line))
            self.lines.entries.append((event.ms, line))
        match event.kind:
            case Line.TEXT:
                self.note(event.ms, event.text)
            case Line.LIGHT:
                self._drive(event.ms, LIGHT, event.colour != 0)
            case Line.WINDOW:
                self._see_window(event)
            case Line.PIN:
                self.pins[event.pin].drive(Level(event.ms, event.is_high, PIN_CAUSES[event.cause] == "start"))
                self.action_levels[event.pin] = event.is_high
                self.note(event.ms, f"(an action sets pin {event.pin} {level_name(event.is_high)})")
            case Line.GPIO:
                self._drive(event.ms, event.pin, event.is_high if event.is_output else None)
                if event.is_output:
                    self.set_inputs.discard(event.pin)
                else:
                    self.set_inputs.add(event.pin)

    def lose_power(self, ms: int) -> None:
        """Note that no pin is driven any more, and that the LED is dark."""
        self.action_levels.clear()
        for pin in self.pins:
            self._drive(ms, pin, False if pin == LIGHT else None)

    def get_power(self, ms: int) -> None:
        """Note that the board boots."""
        self._booted_ms = ms + _BOOT_MS
        self.pins.clear()
        self._drive(ms, LIGHT, False)

    def note(self, ms: int, text: str) -> None:
        """Add a line to those that a failure shows."""
        self.last_lines.append(f"{ms / 1000:9.2f} s  {text}")

    def _see_window(self, event: Event) -> None:
        label = self._label_of(event)
        self.answered_ms = event.ms
        self.has_learned |= event.rounds > 0 or label != UNKNOWN
        if label != UNKNOWN:
            self._booted_ms = 0  # A pin that is set up only now may be the application's response.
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
        """Take a level that the application sets. The first after a start is that of the boot."""
        now = self.pins[pin].now
        if is_high != now.is_high:
            is_first = now.is_from_boot and (now.is_high is None or now.ms == ms)
            self.pins[pin].drive(Level(ms, is_high, is_first and ms < self._booted_ms))
