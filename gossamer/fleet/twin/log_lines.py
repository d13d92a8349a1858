"""Explain what a board logs. Scripts search for an application's own lines, so those are only ever appended to."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

# A board does not know the names of its classes, so the starters log their numbers, from 1.
_NUMBERED: Final = re.compile(r"(?:I )?\w+: (heard|say|sees|show) (?:word|class) (\d+)( now)?")
_GOSSAMER: Final = re.compile(r"(?:[EWI] (?:\(.*?\) )?)?gossamer: ")
_ORDINAL: Final = re.compile(r"the (\d+)(?:st|nd|rd|th) class")  # This is how gs_lesson.c names a class.
_PIN: Final = re.compile(r"I gpio: pin (\d+) is ([01])")  # The stand-in for ESP-IDF logs this.


def name_ordinals(line: str, classes: Sequence[str]) -> str:
    """Put the names of classes in the place of words such as "the 2nd class", if the line is Gossamer's own."""

    def name(found: re.Match[str]) -> str:
        return repr(classes[int(found[1]) - 1]) if 1 <= int(found[1]) <= len(classes) else found[0]

    return _ORDINAL.sub(name, line) if _GOSSAMER.match(line) else line


def in_plain_words(line: str, classes: Sequence[str]) -> str:
    """Return a line of a board's log, followed by the name of its class or the meaning of its pin's level."""
    if (found := _NUMBERED.fullmatch(line)) and 1 <= int(found[2]) <= len(classes):
        return f"{line} ({found[1]} {classes[int(found[2]) - 1]!r}{found[3] or ''})"
    if found := _PIN.fullmatch(line):
        return f"{line} (sets pin {found[1]} {'high' if found[2] == '1' else 'low'})"
    return line
