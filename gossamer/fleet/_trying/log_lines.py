"""Put what a board logs during `fleet try` into words that its owner knows."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

# A board does not know the names of its classes, so the starters log their numbers, from 1.
_NUMBERED: Final = re.compile(r"((?:I )?\w+: (?:heard|say|sees|show) )(?:word|class) (\d+)( now)?")
_RECOGNIZED: Final = re.compile(r"I \w+: (?:heard word|sees class) (\d+)")
_ORDINAL: Final = re.compile(r"the (\d+)(?:st|nd|rd|th) class")  # This is how gs_lesson.c names a class.
_PIN: Final = re.compile(r"I gpio: pin (\d+) is ([01])")  # The stand-in for ESP-IDF logs this.
_XIAO_LED: Final = 21  # Projects from before 0.7.0 drive their LED themselves; it is lit while this pin is low.


def name_ordinals(line: str, classes: Sequence[str]) -> str:
    """Return a line with the names of classes in the place of words such as "the 2nd class"."""

    def name(found: re.Match[str]) -> str:
        return repr(classes[int(found[1]) - 1]) if 1 <= int(found[1]) <= len(classes) else found[0]

    return _ORDINAL.sub(name, line)


def recognized_class(line: str, classes: Sequence[str]) -> int | None:
    """Return the position of the class that a starter's line reports, or None for any other line."""
    found = _RECOGNIZED.fullmatch(line)
    return int(found[1]) - 1 if found and 1 <= int(found[1]) <= len(classes) else None


def in_plain_words(line: str, classes: Sequence[str]) -> str:
    """Return a line of a board's log with the name of a class for its number, and with the meaning of a pin's level."""
    if (found := _NUMBERED.fullmatch(line)) and 1 <= int(found[2]) <= len(classes):
        return f"{found[1]}{classes[int(found[2]) - 1]!r}{found[3] or ''}"
    if found := _PIN.fullmatch(line):
        is_high = found[2] == "1"
        change = f"sets pin {found[1]} {'high' if is_high else 'low'}"
        if int(found[1]) == _XIAO_LED:
            return f"{change}, which switches a XIAO's LED {'off' if is_high else 'on'}"
        return change
    return line
