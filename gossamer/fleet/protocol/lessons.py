"""Put what became of a board's last lesson into words, with the names of its classes (SPEC.md 15.19)."""

from __future__ import annotations

import struct
from collections.abc import Sequence
from typing import Final

from gossamer.spec.constants import Lesson

# Home Assistant shows these too, and a state has at most 255 characters.
OUTCOMES: Final[dict[int, str]] = {
    Lesson.TAUGHT: "taught '{name}'",
    Lesson.SILENT: "a lesson of '{name}' was refused, as nothing stood out from the noise; say it again, closer "
    '(steady sounds need labels = "state")',
    Lesson.DARK: "a lesson of '{name}' was refused, as it is too dark; uncover the lens or add light",
    Lesson.RATE: "a lesson of '{name}' was refused, as the audio has a wrong sample rate; check the microphone's clock",
    Lesson.CLIPPED: "a lesson of '{name}' is clipped; undo it, and teach it from farther away or with less gain",
    Lesson.CLOSE: "a lesson of '{name}' sounds like '{other}'; undo it if it was a mistake, or choose words that "
    "differ more",
    Lesson.UNLIKE: "a lesson of '{name}' sounds nothing like its text; teach it again to add that wording, or undo it",
    Lesson.UNDONE: "the last lesson, of '{name}', was undone",
    Lesson.NO_UNDO: "there is no lesson to undo",
}
_NOTE: Final = struct.Struct("<3I")  # the outcome, the class, and the one that it resembles


def parse_lesson(note: bytes) -> tuple[int, int, int]:
    """Return the words of a note LESSON."""
    return _NOTE.unpack_from(note.ljust(_NOTE.size, b"\0"))


def describe_lesson(note: bytes, classes: Sequence[str]) -> str:
    """Return the words for a note LESSON; later firmware may have other outcomes, and another image other classes."""
    outcome, *labels = parse_lesson(note)
    name, other = (classes[label] if label < len(classes) else f"class {label}" for label in labels)
    text = OUTCOMES.get(outcome, "has a message about a lesson of '{name}'; its console shows it")
    return text.format(name=name, other=other)
