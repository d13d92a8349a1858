"""Follow what boards sense (SPEC.md 15.9), for `gossamer fleet watch` and the live page."""

from __future__ import annotations

import json
import re
import struct
import time
from collections import Counter, deque
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final, Self

from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.protocol.owner import TROUBLES, Here
from gossamer.fleet.scoring.limits import limit_in_use
from gossamer.report import BOARDS, BOARDS_FORMAT, REFUSED, REQUESTS, TRACE_ENDED
from gossamer.spec.constants import Lesson
from gossamer.spec.learners.anomaly import ANOMALY, CHANGED, NORMAL
from gossamer.spec.spotting import UNKNOWN
from gossamer.util.files import write_whole

NORMAL_MS: Final = 60_000  # that the button "This is normal, too" covers
_WORDS: Final = struct.Struct("<iiIIIIiIIIIIIIiII")
WRITE_EVERY_S: Final = 0.25
_SENSED: Final = 20


@dataclass(frozen=True)
class Status:
    """Hold the words of `gs_status_t`."""

    guess: int = -1
    percent: int = -1
    rounds: int = 0
    samples: int = 0
    trouble: int = 0
    distance: int = 0  # in thousandths
    event: int = -1
    events: int = 0
    learning_s: int = 0
    outcome: int = 0  # of the last lesson, as are the next two
    lesson_class: int = 0
    resembled: int = 0
    outcomes: int = 0  # since the board started
    has_level: int = 0
    level: int = 0  # in tenths of a decibel above what was taught
    band_from_hz: int = 0
    band_to_hz: int = 0

    @classmethod
    def parse(cls, data: bytes) -> Self:
        """Read the note STATUS; later firmware may append words."""
        return cls(*_WORDS.unpack_from(data.ljust(_WORDS.size, b"\0")))

    def with_answer(self, guess: int, samples: int, distance: int) -> Status:
        """Return the status after a window. `dataclasses.replace` is too slow to be called for every window."""
        status = object.__new__(Status)
        vars(status).update(vars(self), guess=guess, samples=samples, distance=distance)
        return status


@dataclass(frozen=True)
class Request:
    """A press of a button on the live page."""

    board: int
    what: str  # one of `Statuses.offers`
    pressed_s: float  # Unix time
    is_refused: bool  # The page has already said that it is dropped.


def _lessons_added(before: Status, now: Status) -> int:
    """Return 1 for a new lesson, and -1 for an undone one. A status may skip a TAUGHT that is soon superseded."""
    new = now.outcomes - (before.outcomes if before.outcomes <= now.outcomes else 0)  # fewer after a restart
    if new and now.outcome in (Lesson.TAUGHT, Lesson.CLIPPED):
        return 1
    if now.outcome in (Lesson.CLOSE, Lesson.UNLIKE):
        return int(new > 1)
    return -1 if now.outcome == Lesson.UNDONE and new == 1 else 0


def requests_of(fleet: Fleet) -> list[str]:
    """Return what the boards of a fleet take on their topic `label`, besides labels."""
    if fleet.own.home != "teach":
        return []
    return [*fleet.learner.requests, "forget"] if fleet.bursts else list(fleet.learner.requests)


class Statuses:
    """Keep each board's last status in a run folder; `there` is kept up to date by the caller. Raises OSError."""

    def __init__(self, fleet: Fleet, boards: int, folder: Path, there: Mapping[int, Here]) -> None:
        self.offers: list[str] = []  # the requests that somebody carries to the boards
        self.is_broker_away = False
        self.last_request: dict[int, str] = {}  # by board, what became of it
        self.last: dict[int, Status] = {}
        self.lessons: Counter[int] | None = None  # by class
        self.is_tried = False  # then the caller sets `lessons`; otherwise they are counted from the statuses
        self.ended: set[int] = set()  # the boards of `fleet try` whose trace has ended
        self._fleet, self._boards, self._folder, self._there = fleet, boards, folder, there
        self._sensed: deque[tuple[str, int, str]] = deque(maxlen=_SENSED)
        self._written, self._due_s = "", 0.0

    def take(self, board: int, status: Status, when: str) -> list[str]:
        """Note a status; return in words what the board has sensed since its last one."""
        before, self.last[board] = self.last.get(board), status
        if before and not self.is_tried and (change := _lessons_added(before, status)):
            self.lessons = self.lessons or Counter()
            self.lessons[status.lesson_class] = max(0, self.lessons[status.lesson_class] + change)
        news = list(self._news(before, status))
        for text in news:
            self._sensed.append((when, board, text))
        return news

    def write(self, *, at_once: bool = False) -> None:
        """Write the file if it has changed, a few times per second at most. A network that tells nothing has none."""
        fleet = self._fleet
        if (not at_once and time.monotonic() < self._due_s) or not (
            self.last or self.last_request or fleet.has_distance
        ):
            return
        self._due_s = time.monotonic() + WRITE_EVERY_S
        is_mute = fleet.own.home == "off" and not self.last
        classes = [(at, name) for at, name in enumerate(fleet.own.classes) if name != fleet.own.background]
        content = {
            "format": BOARDS_FORMAT,
            "learner": fleet.kind.name.lower(),
            "hint": 'These boards publish their answers only with home = "show" or "teach" under [fleet].' * is_mute,
            "offers": self.offers,
            "is_broker_away": self.is_broker_away,
            "boards": [self._describe(board) for board in range(self._boards)],
            "sensed": list(self._sensed),
            "is_tried": self.is_tried,
            "limit": limit_in_use(fleet),
            "lessons": None
            if self.lessons is None or fleet.own.target
            else [(name, self.lessons[at]) for at, name in classes],
        }
        if (text := json.dumps(content)) != self._written:
            write_whole(self._folder / BOARDS, text)
            self._written = text

    def requests(self) -> Iterator[Request]:
        """Yield and remove what was asked on the live page."""
        for path in sorted((self._folder / REQUESTS).glob("[0-9]*")):
            pressed_s = path.stat().st_mtime
            asked = re.fullmatch(rf"([0-9]{{1,5}}) (\w+)( {REFUSED})?", path.read_text("latin-1"))
            path.unlink()
            if asked and int(asked[1]) < self._boards and asked[2] in self.offers:
                yield Request(int(asked[1]), asked[2], pressed_s, is_refused=bool(asked[3]))

    def _name(self, label: int) -> str:
        classes = self._fleet.own.shown_classes
        return "unknown" if label == UNKNOWN else classes[label] if 0 <= label < len(classes) else ""

    def _is_alarm(self, status: Status) -> bool:
        return self._fleet.learner.learns_normal and status.guess == ANOMALY

    def _vibration_news(self, known: Status, now: Status) -> Iterator[str]:
        if now.guess != known.guess and now.guess in (ANOMALY, CHANGED):
            band = f"{now.band_from_hz} and {now.band_to_hz} Hz"
            yield f"{self._name(now.guess)}, at {now.level / 10:+.1f} dB; it differs most between {band}"
        elif known.guess == CHANGED and now.guess == NORMAL and not now.learning_s:
            yield "is normal again"

    def _news(self, before: Status | None, now: Status) -> Iterator[str]:
        known = before or Status(events=now.events)  # nobody knows when the earlier events were
        if not self._fleet.learner.learns_normal:
            if now.events > known.events:
                yield f"senses {self._name(now.event)}"
            return
        if self._fleet.own.watches_vibration:
            yield from self._vibration_news(known, now)
        elif now.events > known.events or self._is_alarm(now) > self._is_alarm(known):
            yield f"anomaly, distance {now.distance / 1000:.2f}" if self._is_alarm(now) else "had a short anomaly"
        if now.learning_s and not known.learning_s:
            yield f"is learning what is normal for {now.learning_s} s"
        elif known.learning_s and not now.learning_s:
            yield "has learned what is normal"
        elif self._is_alarm(known) and now.guess == NORMAL:
            yield "is normal again"

    def _describe(self, board: int) -> dict[str, Any]:
        here = self._there.get(board)
        status = self.last.get(board) or Status(samples=here.samples if here else 0)
        is_sensing = here is not None and board not in self.ended
        has_distance = is_sensing and status.guess >= 0 and self._fleet.has_distance
        now = self._name(status.guess) or ("no guess" if board in self.last else "online")
        if board in self.ended:
            now = TRACE_ENDED
        elif status.learning_s:
            now = f"learning what is normal, {status.learning_s} s left"
        return {
            "board": board,
            "now": now if here else "away",
            "alarm": is_sensing and self._is_alarm(status),
            "distance": status.distance / 1000 if has_distance else None,
            "event": self._name(status.event),
            "events": status.events,
            "samples": status.samples,
            "request": self.last_request.get(board, ""),
            "troubles": [words for trouble, words in TROUBLES.items() if here and trouble & here.trouble],
        }
