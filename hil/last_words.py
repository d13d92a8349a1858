"""Pick from a board's log the lines that tell why it failed."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence
from itertools import pairwise
from typing import Final

from gossamer.crashes.explaining import EXPLANATION
from gossamer.crashes.reports import EARLIER_PANIC, RESET, plain
from gossamer.errors import NodeLostError
from gossamer.link.dialogue import NoHelloError

CRASH: Final = re.compile(r"Guru Meditation|abort\(\)|assert failed|\*\*\*ERROR\*\*\* A stack overflow|Brownout")
_CAUSE: Final = re.compile(rf"{CRASH.pattern}|Task watchdog got triggered|CORRUPT HEAP|Stack smashing")
_START_HINT: Final = (
    "check its supply and cable, and test it with `gossamer board list --check`; a board that is only slow needs a "
    "larger hil.patience_s, of which it gets an eighth to start"
)
_RECENT_LINES: Final = 200
_QUOTED_LINES: Final = 5
_LINE_CHARACTERS: Final = 160


def explain_loss(node: int, error: NodeLostError, lines: Sequence[str]) -> NodeLostError:
    """Return the loss of one node, with what the lines of its board add to it."""
    what, hint = error.what, error.mend
    said = f"it said: {text}" if (text := _quote(lines)) else "it said nothing"
    if isinstance(error, NoHelloError) and what.endswith("frames dropped: none"):
        what, hint = f"{what.partition(';')[0]}; {said}", _START_HINT
    elif isinstance(error, NoHelloError):  # Its frames may have another key, and then the usual hint is the right one.
        what = f"{what}; {said}"
    elif what == "it restarted" and (cause := _restart_cause(lines)):
        what = f"it restarted: {cause}"
    elif (crash := _crash_of(lines)) and crash not in what:
        what = f"it said: {crash}; {what}"
    return NodeLostError([node], what, error.where, hint)


def crash_restarts(lines: Sequence[str]) -> list[str]:
    """Return the cause of each start that followed a crash, a watchdog or a brownout."""
    # An ESP-IDF node reports a panic only after its restart, in a line that is followed by the explanation.
    starts = [number + 1 for number, line in enumerate(lines) if RESET.search(line)]
    starts += [number + 2 for number, line in enumerate(lines[:-1]) if EARLIER_PANIC.search(line)]
    lives = [lines[first:end] for first, end in pairwise([0, *sorted(set(starts))])]
    return [_restart_cause(life) for life in lives if _crash_of(life) or re.search("WDT|BROWN", life[-1])]


def _crash_of(lines: Sequence[str]) -> str:
    """Return the last report of a panic, a watchdog or a brownout, or an empty string."""
    for line in reversed(lines):
        if line.startswith(EXPLANATION):
            return line.removeprefix(EXPLANATION)
        if _CAUSE.search(line):
            return plain(line)[:_LINE_CHARACTERS]
    return ""


def _restart_cause(lines: Sequence[str]) -> str:
    """Return the crash before a board's last start and the ROM's name for that reset, as far as the log has them."""
    reset = next((f"reset reason {found[1]}" for line in reversed(lines) if (found := RESET.search(line))), "")
    return ", ".join(filter(None, (_crash_of(lines).removesuffix("."), reset)))


def _quote(lines: Sequence[str]) -> str:
    """Return a few recent lines, each once. Those that a boot loop repeats take precedence over the last ones."""
    recent = [text[:_LINE_CHARACTERS] for line in lines[-_RECENT_LINES:] if (text := plain(line))]
    counts, places = Counter(recent), {text: place for place, text in enumerate(recent)}
    chosen = sorted(places, key=lambda text: (counts[text], places[text]))[-_QUOTED_LINES:]
    texts = sorted(chosen, key=recent.index)
    crash = _crash_of(lines)
    return " / ".join([crash, *texts] if crash and crash not in texts else texts)
