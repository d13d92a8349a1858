"""Show a run while it goes: curves in a notebook, lines or a bar elsewhere."""

from __future__ import annotations

import contextlib
import math
import os
import sys
import time
import warnings
from collections.abc import Iterator, Sequence
from contextvars import ContextVar
from pathlib import Path
from types import TracebackType
from typing import Any, Final, Self

from gossamer.api.spelling import spelled
from gossamer.errors import GossamerWarning
from gossamer.place import Row
from gossamer.results.standing import Scores, Standing
from gossamer.runs.driving import Progress
from gossamer.runs.progress import figures, finite_losses
from gossamer.runs.watching import Terminal, Watcher
from gossamer.spec.metric import ACCURACY, Metric
from gossamer.util.text import counted

# The prefix for contextlib lacks ".py", because a whole file name is not matched as a prefix.
_LIBRARY_FILES: Final = (f"{Path(__file__).parents[1]}{os.sep}", contextlib.__file__.removesuffix(".py"))
_WATCHER: Final[ContextVar[Watcher]] = ContextVar("watcher")
_EVERY_S: Final = 0.25
_WIDTH, _HEIGHT, _POINTS = 320, 90, 300


def choose(show: bool) -> Watcher:
    """Choose by where this runs; without `show`, only warnings are issued."""
    if not show:
        return Quiet()
    return Notebook() if in_notebook() else Script()


@contextlib.contextmanager
def watching(show: bool) -> Iterator[Watcher]:
    """Choose a watcher, which also gets what `warn` is given within the block."""
    token = _WATCHER.set(watcher := choose(show))
    try:
        yield watcher
    finally:
        _WATCHER.reset(token)


def warn(text: str) -> None:
    """Give a warning to the watcher of the present call, or else print it."""
    _WATCHER.get(Script()).warn(text)


def in_notebook() -> bool:
    """Tell whether a kernel runs this, whose outputs can be pictures."""
    ipython = sys.modules.get("IPython")  # who works in a notebook has it loaded
    shell = ipython.get_ipython() if ipython is not None else None
    return getattr(shell, "kernel", None) is not None


class Quiet(Watcher):
    """Show nothing, and leave warnings to Python's filters."""

    def warn(self, text: str) -> None:
        """Issue a warning at the caller's line."""
        warnings.warn(spelled(text), GossamerWarning, skip_file_prefixes=_LIBRARY_FILES)


class Script(Terminal):
    """Write to standard error, with options spelled as Python's arguments."""

    def say(self, text: str) -> None:
        """Write a line."""
        super().say(spelled(text))


class Notebook(Script):
    """Show curves in the output of the cell."""

    def follow(self, rounds: int, done: int) -> Progress:
        """Draw a bar and curves, and draw them anew as rounds end."""
        return Curves(rounds, done, self.metric, self.scores)


class Curves:
    """Draw how a run goes (`Progress`): a bar, the mean loss and the mean score of the nodes by round."""

    def __init__(self, rounds: int, done: int, metric: Metric = ACCURACY, scores: Scores | None = None) -> None:
        self._rounds, self._done, self._metric = rounds, done, metric
        self._loss: list[tuple[int, float]] = []
        self._scores: list[tuple[int, float]] = []
        self._standing = Standing(scores)
        self._says = ""
        self._shown: Any = None
        self._drawn_s = 0.0

    def __enter__(self) -> Self:
        from IPython.display import display

        self._shown = display(self, display_id=True)
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._draw()

    def advance(self, done: int, rows: Sequence[Row]) -> None:
        """Take in a round; draw, unless that was done just now."""
        standing = self._standing.after(rows)
        self._done, self._says = done, figures(rows, self._metric, standing)
        losses = finite_losses(rows)
        scores = [score for score in standing if math.isfinite(score)]
        for curve, values in ((self._loss, losses), (self._scores, scores)):
            if values:
                curve.append((done, sum(values) / len(values)))
        if time.monotonic() >= self._drawn_s + _EVERY_S:
            self._draw()

    def _draw(self) -> None:
        self._drawn_s = time.monotonic()
        if self._shown is not None:
            self._shown.update(self)

    def _repr_html_(self) -> str:
        bar = f'<progress value="{self._done}" max="{self._rounds}" style="width:{_WIDTH}px"></progress>'
        curves = _curve("loss", self._loss, self._rounds) + _curve(self._metric.label, self._scores, self._rounds)
        return f"<div>{bar} {self._done} of {counted(self._rounds, 'round')}  {self._says}</div><div>{curves}</div>"


def _curve(name: str, points: Sequence[tuple[int, float]], rounds: int) -> str:
    """Draw one curve with its least and greatest value."""
    if not points:
        return ""
    least, greatest = (f(value for _, value in points) for f in (min, max))
    span = greatest - least or 1.0
    kept = [*points[:: max(1, len(points) // _POINTS)], points[-1]]
    places = " ".join(
        f"{_WIDTH * x / rounds:.1f},{_HEIGHT - 4 - (_HEIGHT - 8) * (y - least) / span:.1f}" for x, y in kept
    )
    line = f'<polyline points="{places}" fill="none" stroke="#1565c0" stroke-width="2"/>'
    picture = f'<svg width="{_WIDTH}" height="{_HEIGHT}" role="img" aria-label="{name} by round">{line}</svg>'
    words = f"{name}: {least:.4g} .. {greatest:.4g}"
    return (
        f'<figure style="display:inline-block;margin:4px 16px 4px 0">{picture}<figcaption>{words}</figcaption></figure>'
    )
