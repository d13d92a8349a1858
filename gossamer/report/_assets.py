"""Read the style sheets and scripts in `assets`. Pages embed them, so that each stays a single file."""

from __future__ import annotations

from functools import cache
from importlib.resources import files
from typing import Final


@cache
def asset(name: str) -> str:
    """Return the text of a file in `assets`."""
    return (files("gossamer.report") / "assets" / name).read_text("utf-8")


COLORS: Final = 6  # --c0 to --c5 in colors.css
STYLE: Final = asset("colors.css") + asset("page.css") + asset("boards.css")
SCRIPT: Final = asset("tooltips.js") + asset("clips.js")
