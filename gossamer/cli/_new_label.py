"""The question of `gossamer new` for the column that boards should learn."""

from __future__ import annotations

import sys

from gossamer._system import system
from gossamer.fleet._new.tables import LabelChoice
from gossamer.models.files import meant


def ask_label(choice: LabelChoice) -> str | None:
    """List the columns, and return the chosen label, which is empty if the guess is accepted.

    Return None if nobody answers. Without a terminal, or in the background, nothing is asked or printed.
    """
    is_watched = all(stream is not None and stream.isatty() for stream in (sys.stdin, sys.stdout))
    if not is_watched or system.is_in_background() or not choice.columns():
        return None
    print(f"{choice.files[0].name} has these columns:", *choice.listing(), sep="\n")
    default = "" if choice.guess is None else f", or Enter for {choice.guess_text}"
    # The list shows positions, so here they win over names that are numbers.
    listed = {str(number): name for number, name, _ in choice.columns()}
    while True:
        print(f"Which should boards learn? Type its number or name{default} (--label skips this): ", end="", flush=True)
        if not (line := sys.stdin.readline()):
            print()
            return None
        answer = line.strip()
        label = listed.get(answer, answer)
        if not label or choice.offers(label):
            return "" if label == choice.guess else label
        print(f"there is no column {answer!r}; {meant(answer, list(listed.values()))}")
