"""The questions of `gossamer new` about what boards should learn."""

from __future__ import annotations

import sys

from gossamer.fleet.new.tables import LabelChoice
from gossamer.models.files import meant
from gossamer.system import system


def ask_label(choice: LabelChoice) -> str | None:
    """List the columns, and return the chosen label. Return None if nobody answers."""
    if not (_is_watched() and choice.columns()):
        return None
    print(f"{choice.files[0].name} has these columns:", *choice.listing(), sep="\n")
    # The list shows positions, so here they win over names that are numbers.
    listed = {str(number): name for number, name, _ in choice.columns()}
    while (answer := _ask("Which should boards learn? Type its number or name (--label skips this): ")) is not None:
        if choice.offers(label := listed.get(answer, answer)):
            return label
        print(f"there is no column {answer!r}; {meant(answer, list(listed.values()))}")
    return None


def ask_kind(doubt: str) -> str | None:
    """State the doubt about a label, and return the chosen value of --as. Return None if nobody answers."""
    if not _is_watched():
        return None
    print(doubt)
    while (answer := _ask("Should boards answer with classes or with a number? (--as skips this): ")) is not None:
        for kind in "classes", "number":
            if kind.startswith(answer.lower()):
                return kind
        print("type classes or number")
    return None


def _is_watched() -> bool:
    has_terminal = all(stream is not None and stream.isatty() for stream in (sys.stdin, sys.stdout))
    return has_terminal and not system.is_in_background()


def _ask(question: str) -> str | None:
    """Repeat a question until its answer is not empty. Return None at the end of the input."""
    while True:
        print(question, end="", flush=True)
        if not (line := sys.stdin.readline()):
            print()
            return None
        if line.strip():
            return line.strip()
