"""Show the rectangle that the boards of a camera fleet look at."""

from __future__ import annotations

from dataclasses import dataclass
from html import escape

from gossamer.report.markup import card


@dataclass(frozen=True)
class RegionView:
    """The left, top, width and height of a rectangle in percent, and a frame of some boards as data URLs."""

    percents: tuple[float, float, float, float]
    frames: dict[int, str]


def region_card(view: RegionView) -> str:
    """Return each frame with the rectangle drawn on it."""
    left, top, width, height = view.percents
    rectangle = f'<i style="left:{left:g}%;top:{top:g}%;width:{width:g}%;height:{height:g}%"></i>'
    figures = "".join(
        f'<figure><div><img src="{escape(frame)}" alt="A frame of board {board}, with the rectangle">{rectangle}</div>'
        f"<figcaption>board {board}</figcaption></figure>"
        for board, frame in view.frames.items()
        if frame.startswith("data:image/")
    )
    numbers = ", ".join(f"{percent:g}" for percent in view.percents)
    basis = f"The boards see only this rectangle: region = [{numbers}], as left, top, width and height in percent."
    basis += " It marks the same place on a board only if these pictures show what its camera sees."
    return card("Region of interest", basis, f'<div class="regions">{figures}</div>')
