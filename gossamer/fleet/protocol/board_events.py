"""Turn the messages of a board's line into events with named fields."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Final, Self, overload

from gossamer.fleet.protocol.messages import KINDS, TIME_BYTES, Line, time_of

_FIRST_FIELDS: Final = 3


class _Field[T]:
    """A property of `Event` that returns the message's field of the same name."""

    def __set_name__(self, owner: type, name: str) -> None:
        self._name = name
        self._places: dict[str, int] = {kind: list(kind.fields).index(name) for kind in Line if name in kind.fields}

    @overload
    def __get__(self, event: None, owner: type) -> Self: ...

    @overload
    def __get__(self, event: Event, owner: type) -> T: ...

    def __get__(self, event: Event | None, owner: type) -> Self | T:
        if event is None:
            return self
        if (place := self._places.get(event.kind)) is None:
            raise AttributeError(f"{event} has no field {self._name!r}")
        value: T = event.values[place] if place < _FIRST_FIELDS else event.more[place - _FIRST_FIELDS]
        return value


@dataclass(frozen=True)
class Event:
    """What a board did at a time. `kind` is a member of `Line`, which names the fields that the event has."""

    board: int
    kind: str
    ms: int
    values: tuple[Any, ...]  # The first three fields, or a text.
    more: tuple[Any, ...] = ()  # The other fields.

    label = _Field[int]()
    probability = _Field[float]()
    rounds = _Field[int]()
    distance = _Field[float]()
    likeliest = _Field[int]()
    reported = _Field[int]()
    verdict = _Field[int]()
    waited_ms = _Field[int]()
    answers = _Field[int]()
    accuracy = _Field[float]()
    error = _Field[int]()
    reach_ms = _Field[int]()
    pin = _Field[int]()
    is_on = _Field[bool]()
    is_high = _Field[bool]()
    is_output = _Field[bool]()
    cause = _Field[int]()
    colour = _Field[int]()

    @property
    def text(self) -> str:
        """The text of an event without fields, such as a line of the log."""
        return str(self.values[0])

    @property
    def log_line(self) -> str | None:
        """The line that the event adds to its board's log, if any."""
        if self.kind == Line.LIGHT:
            return f"I board_light: #{self.colour:06x}"
        return self.text if self.kind == Line.TEXT else None


def event_of(board: int, kind: str, data: bytes) -> Event:
    """Return the event that a message of a board's line tells."""
    line = KINDS[kind.encode()]
    values = line.unpack(data) if line.fields else (data[TIME_BYTES:].decode("utf-8", "replace"),)
    return Event(board, line, time_of(data), values[:_FIRST_FIELDS], values[_FIRST_FIELDS:])
