"""Tell what the boards of `gossamer fleet try` do, in plain words and by the names of classes."""

from __future__ import annotations

import re
from collections import defaultdict
from typing import Any, Final

from gossamer.experiment import ranges
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.protocol.messages import PIN_CAUSES, Line
from gossamer.fleet.twin.boards import Event
from gossamer.fleet.twin.log_lines import in_plain_words, name_ordinals
from gossamer.spec.spotting import UNKNOWN

BURST_EVENT: Final = "burst"  # The kind of an event whose value is a line about a burst.
_TOGETHER_MS: Final = 5000  # Boards report one command within this time, at most (SPEC.md 15.23).
_TEXTS_PER_S: Final = 200  # A board's console could not carry many more.
_FAR_VALUE: Final = re.compile(r"I gossamer: the (\d+)\w\w value of a row is far outside the scaling")  # From gs_row.c.
_NAMED_VALUES: Final = 8
_OUTCOMES: Final = (  # These are in the order of gossamer_err_t.
    "",
    ": too many labels at once",
    ": no window at that time",
    ": no such class",
    "",
    ": not used by this board",
    ": refused",
)


class Narrator:
    """Turn events into lines. `pin_changes` collects each board's changes of outputs, as `--json` gives them."""

    def __init__(self) -> None:
        self.pin_changes: defaultdict[int, list[dict[str, Any]]] = defaultdict(list)
        self._named: dict[int, tuple[int, int]] = {}  # The time and the class of each board's last line about one.
        self._followed_ms: dict[int, int] = {}  # When each board last obeyed another board.
        self._texts: dict[int, tuple[int, int]] = {}  # Each board's last second with log lines, and their number.
        self._clipping_boards: set[int] = set()
        self._clipped_values: set[int] = set()  # Their positions in a row, from 1.

    def line(self, event: Event, fleet: Fleet) -> str | None:
        """Take the next event, and return its line if it has one."""
        if event.kind == Line.TEXT and (found := _FAR_VALUE.match(event.text)):
            self._clipping_boards.add(event.board)
            self._clipped_values.add(int(found[1]))
            return None
        count = self._count_text(event) if event.kind == Line.TEXT else 0
        if count > _TEXTS_PER_S + 1:
            return None
        text = "(further log lines of this second are not shown)" if count > _TEXTS_PER_S else self._text(event, fleet)
        return None if text is None else f"{event.ms / 1000:9.2f} s  board {event.board}  {text}"

    def warnings(self, fleet: Fleet) -> list[str]:
        """Sum up the complaints that `line` has left out, because many boards repeat them."""
        if not self._clipping_boards:
            return []
        boards, positions = sorted(self._clipping_boards), sorted(self._clipped_values)
        features = fleet.own.features
        names = [repr(features[at - 1]) if isinstance(features, tuple) else f"value {at}" for at in positions]
        values = ", ".join(names[:_NAMED_VALUES]) + (" and others" if len(names) > _NAMED_VALUES else "")
        where = f"{'board' if len(boards) == 1 else 'boards'} {ranges(boards)}"
        widening = "set fleet.ranges" if fleet.rules.model.weights is None else "run `gossamer new` on such rows"
        fix = f"use the units and the order of the fleet's tables, or {widening}"
        if fleet.own.target:  # Such boards report any value that is clipped, however slightly.
            what = f"some rows were outside the scaling, and were clipped in {values}"
            return [f"on {where}, {what}; if those are not just a few extreme values, {fix}"]
        return [f"on {where}, some rows were far outside the scaling, and were clipped in {values}; {fix}"]

    def _count_text(self, event: Event) -> int:
        second, count = self._texts.get(event.board, (0, 0))
        count = count + 1 if second == event.ms // 1000 else 1
        self._texts[event.board] = event.ms // 1000, count
        return count

    def _text(self, event: Event, fleet: Fleet) -> str | None:
        classes = fleet.own.shown_classes
        match event.kind:
            case Line.PIN:
                return self._pin_change(event, fleet)
            case Line.TEXT:
                return in_plain_words(name_ordinals(event.text, classes), classes)
            case Line.LABEL if event.error or not fleet.own.features:  # A table has too many rows to list.
                name = classes[event.label] if event.label < len(classes) else event.label
                return f"label: {name}{_OUTCOMES[event.error]}"
            case Line.WINDOW if fleet.learner.learns_normal and event.reported != UNKNOWN:
                return f"{classes[event.reported]}, distance {event.distance:.2f}"
            case Line.WINDOW if _switches(fleet, event.board, event.reported) and not fleet.own.has_states:
                # A change of a pin would have come before its window, so the board is muted or came second.
                text = self._recognition(event, fleet, event.reported)
                if event.board in self._followed_ms and event.ms - self._followed_ms[event.board] < _TOGETHER_MS:
                    return text and f"{text}, which switches nothing more"
                return text and f"{text} during a lesson, which switches nothing"
            case Line.ROUND if fleet.learner.learns_normal:
                return "has learned what is normal"
            case Line.ROUND if fleet.learner.trains and not fleet.bursts:
                known = f", {event.accuracy:.0%} of held-out samples right" if event.accuracy >= 0 else ""
                return f"round {event.rounds}{known}"
            case kind if kind == BURST_EVENT:
                return event.text
        return None

    def _recognition(self, event: Event, fleet: Fleet, label: int) -> str | None:
        """Return the words for a class, unless the line before has named it."""
        if self._named.get(event.board) == (event.ms, label):
            return None
        self._named[event.board] = event.ms, label
        return _perception(fleet, label)

    def _pin_change(self, event: Event, fleet: Fleet) -> str:
        pin = event.pin
        is_on = event.is_on
        is_high = event.is_high
        cause = PIN_CAUSES[event.cause]
        label = event.label
        name = None if label == UNKNOWN else fleet.own.classes[label]
        change = {"time_s": event.ms / 1000, "pin": pin, "on": is_on, "high": is_high, "cause": cause, "class": name}
        self.pin_changes[event.board].append(change)
        state = "on" if is_on else "off"
        if is_on != is_high:
            state += " (high)" if is_high else " (low)"
        if cause == "start":
            return f"starts with pin {pin} {state}"
        if cause == "shared":
            self._followed_ms[event.board] = event.ms
            reason = "" if name is None else f", which {_perception(fleet, label)}"
            return f"follows another board{reason}: pin {pin} {state}"
        if cause == "pulse_end":
            return f"ends the pulse: pin {pin} {state}"
        self._named[event.board] = event.ms, label
        return f"{_perception(fleet, label)}: pin {pin} {state}"


def _perception(fleet: Fleet, label: int) -> str:
    name = "no known class" if label == UNKNOWN else repr(fleet.own.classes[label])
    if fleet.own.front.is_sound:
        return f"heard {name}"
    return f"sees {name}" if fleet.own.front.picture else f"recognized {name}"


def _switches(fleet: Fleet, board: int, label: int) -> bool:
    """Tell whether a class has an action on a board."""
    if label == UNKNOWN:
        return False
    actions = (action for action in fleet.own.actions if action.boards is None or board in action.boards)
    return any(fleet.own.classes[label] in action.effects for action in actions)
