"""Write pieces of a page. Arrays go through orjson: Python's own formatting would be most of a live page's cost."""

from __future__ import annotations

from html import escape
from typing import Any

import numpy as np
import orjson
from numpy.typing import NDArray


def card(title: str, note: str, inside: str) -> str:
    """Return a box with a title; `inside` is markup."""
    return f'<div class="card"><h3>{title}</h3><p class="note">{escape(note)}</p>{inside}</div>'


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
