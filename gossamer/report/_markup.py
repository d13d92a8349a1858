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


def points(x: NDArray[Any], y: NDArray[Any]) -> str:
    """Return the `points` of a polyline or polygon, to a tenth."""
    return points_of_each(x, y[None])[0]


def points_of_each(x: NDArray[Any], ys: NDArray[Any]) -> list[str]:
    """Return `points` of every row of `ys`; a point whose y is NaN is left out."""
    numbers = np.empty((len(ys), 2 * len(x)))
    numbers[:, 0::2], numbers[:, 1::2] = np.where(np.isnan(ys), np.nan, x), ys
    rows = _json(numbers.round(1))[2:-2].split("],[")
    return [row.replace("null,", "").removesuffix("null").removesuffix(",") for row in rows]


def lines(starts: NDArray[np.float64], ends: NDArray[np.float64]) -> str:
    """Return the `d` of a path of straight lines between places [lines, 2], in whole numbers."""
    numbers = np.hstack([starts, ends]).round().astype(np.int32, order="C")
    return "M" + _json(numbers)[2:-2].replace("],[", "M") if len(numbers) else ""


def for_script(data: object) -> str:
    """Return an element that holds JSON for the page's script."""
    text = _json(data).replace("<", "\\u003c")  # a name must not end the element
    return f'<script type="application/json">{text}</script>'


def _json(data: object) -> str:
    return orjson.dumps(data, option=orjson.OPT_SERIALIZE_NUMPY).decode()
