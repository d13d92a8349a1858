"""Find the warnings among what boards log. A healthy fleet has none, and no fleet repeats one in a flood."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable
from typing import Final

from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.twin.boards import Event

REPEATS_MAX: Final = 3  # Of one warning, between two starts of a board.
_TAG: Final = re.compile(r"[EWI] (?:\(.*?\) )?gossamer: ")
# These lines confirm what the owner has asked for, or that a trouble is over. Any other line counts as a warning.
_CONFIRMATION: Final = re.compile(
    r"is forgotten;|is told to forget;|withdrawn by `forget`|is undone$|^new image: (the weights|samples) are kept"
    r"|^the request stays open|when it heard of `forget`"
    r"|^[^;,]*( again| is gone| no longer [^;]*)$"
)


def is_warning(text: str) -> bool:
    """Tell whether a message of the fleet's runtime reports that something is wrong."""
    return not _CONFIRMATION.search(text)


def warnings_of(events: Iterable[Event]) -> list[tuple[int, str]]:
    """Return the board and the text of each warning among the events of a twin. An application's lines are left out."""
    tagged = ((event, _TAG.match(event.text)) for event in events if event.kind == Line.TEXT)
    messages = ((event.board, event.text[tag.end() :]) for event, tag in tagged if tag)
    return [(board, text) for board, text in messages if is_warning(text)]


def assert_only_warns_of(runs: Iterable[Iterable[str]], *expected: str) -> None:
    """Check that each warning contains one of the `expected` texts, and is no flood. A run is the log of one start."""
    for messages in runs:
        for text, count in Counter(filter(is_warning, messages)).items():
            assert any(words in text for words in expected), f"a healthy board warns: {text}"
            assert count <= REPEATS_MAX, f"a board warns {count} times: {text}"
