"""Write pieces of a page. Arrays go through orjson: Python's own formatting would be most of a live page's cost."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from html import escape
from typing import Any

import numpy as np
import orjson
from numpy.typing import NDArray

from gossamer.report._assets import COLORS


def heading(title: str, facts: Iterable[str], ending: str = "") -> str:
    """Return a page's title and the line below it. The live page shows the `ending` in place of "Live"."""
    ended = f'<b class="ended">{ending}</b> ' if ending else ""
    lead = "  &middot;  ".join(escape(fact) for fact in facts if fact)  # ASCII is sent without being encoded
    return f'<h1>{escape(title)}</h1><p class="lead">{ended}{lead}</p>'


def with_units(text: str) -> str:
    """Return a text as markup in which a number and its unit have a space between them, and stay on one line."""
    return re.sub(r"(?<=\d)(?:%| (s|min|h)\b)", lambda found: f"&nbsp;{found[1] or '%'}", escape(text))


def with_code(text: str) -> str:
    """Return a sentence as `with_units` does, with what stands between backticks marked as code."""
    return re.sub(r"`([^`]+)`", r"<code>\1</code>", with_units(text))


def card(title: str, note: str, inside: str, kind: str = "") -> str:
    """Return a box with a title; `inside` is markup, and `kind` a further CSS class."""
    below = f'<p class="note">{escape(note)}</p>' if note else ""
    return f'<div class="{f"card {kind}".strip()}"><h3>{title}</h3>{below}{inside}</div>'


def notice(title: str, text: str, *, is_bad: bool) -> str:
    """Return a sentence under a short title, to stand above the results."""
    kind = "parts" if is_bad else "other"
    return f'<p class="card verdict {kind}"><b>{escape(title)}</b><span>{escape(text)}</span></p>'


def grid(cards: Iterable[str], kind: str = "") -> str:
    """Lay cards out in columns; nothing if all are empty. Those of the kind "lists" fill the width."""
    inside = "".join(cards)
    return f'<div class="{f"charts {kind}".strip()}">{inside}</div>' if inside else ""


def tiles(figures: Mapping[str, str]) -> str:
    """Return a row of headline figures by name, without those that are "-"; both are markup."""
    cells = [
        f'<div class="card tile"><span>{name}</span><strong>{value}</strong></div>'
        for name, value in figures.items()
        if value != "-"
    ]
    return f'<div class="tiles">{"".join(cells)}</div>'


def legend(names: Sequence[str], note: str) -> str:
    """Name the lines of charts. When the colours run out, they are used again for dotted lines."""
    marks = [
        f'<span class="c{number % COLORS}{" again" * (number >= COLORS)}"><i></i><b>{escape(name)}</b></span>'
        for number, name in enumerate(names)
    ]
    return f'<div class="legend">{"".join(marks)}<span>{note}</span></div>'


def tenths(x: NDArray[Any], y: NDArray[Any]) -> NDArray[np.int32]:
    """Return places [..., 2] in whole tenths, which are written several times faster than fractions."""
    places = np.empty((*y.shape, 2), np.int32)
    places[..., 0], places[..., 1] = np.rint(10 * x), np.rint(10 * y)
    return places


def points(places: NDArray[np.int32]) -> str:
    """Return the `points` of a polyline or polygon."""
    return _json(places.ravel())[1:-1]


def lines(starts: NDArray[np.float64], ends: NDArray[np.float64]) -> str:
    """Return the `d` of a path of straight lines between places [lines, 2], in whole numbers."""
    if not len(starts):
        return ""
    text = np.frombuffer(
        bytearray(points(np.rint(np.concatenate([starts, ends], axis=1)).astype(np.int32)), "ascii"), np.uint8
    )
    text[np.flatnonzero(text == ord(","))[3::4]] = ord("M")
    return "M" + text.tobytes().decode()


def for_script(data: object) -> str:
    """Return an element that holds JSON for the page's script."""
    text = _json(data).replace("<", "\\u003c")  # a name must not end the element
    return f'<script type="application/json">{text}</script>'


def _json(data: object) -> str:
    return orjson.dumps(data, option=orjson.OPT_SERIALIZE_NUMPY).decode()
