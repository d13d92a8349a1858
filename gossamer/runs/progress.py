"""Show how far a run is: a bar on a terminal, a line every tenth elsewhere."""

from __future__ import annotations

import contextlib
import math
import sys
import threading
import time
from collections.abc import Iterator, Sequence
from types import TracebackType
from typing import TYPE_CHECKING, Self

from gossamer.place import Row
from gossamer.results.standing import Scores, Standing
from gossamer.runs.driving import Progress
from gossamer.spec.metric import ACCURACY, Metric
from gossamer.util.outcome import row_scores
from gossamer.util.progress import showing_progress
from gossamer.util.rows import table_of
from gossamer.util.text import counted

if TYPE_CHECKING:
    from gossamer.hil import Port


def progress_for(rounds: int, done: int, metric: Metric = ACCURACY, scores: Scores | None = None) -> Progress:
    """Choose by what standard error is. `scores` are the nodes' last ones in the rounds that are done."""
    # A bar replaces `sys.stdout` and `sys.stderr` while it is shown, which only one thread can do.
    has_bar = sys.stderr.isatty() and threading.current_thread() is threading.main_thread()
    return (BarProgress if has_bar else LineProgress)(rounds, done, metric, scores)


@contextlib.contextmanager
def waiting(text: str, after_s: float = 1.0) -> Iterator[None]:
    """Say what is waited for, if it takes so long."""
    timer = threading.Timer(after_s, print, (text,), {"file": sys.stderr, "flush": True})
    timer.start()
    try:
        yield
    finally:
        timer.cancel()


@contextlib.contextmanager
def building(text: str, every_s: float = 5.0) -> Iterator[None]:
    """Say that the firmware core is being built, if it takes long, and from time to time how far that is."""
    with waiting(text), showing_progress(every_s):
        yield


class LineProgress:
    """Print about ten plain lines."""

    def __init__(self, rounds: int, done: int, metric: Metric = ACCURACY, scores: Scores | None = None) -> None:
        self._rounds, self._first, self._metric, self._standing = rounds, done, metric, Standing(scores)
        self._started_s = time.monotonic()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None: ...

    def advance(self, done: int, rows: Sequence[Row]) -> None:
        """Print when another tenth is done, or all."""
        scores = self._standing.after(rows)
        if done * 10 // self._rounds == (done - 1) * 10 // self._rounds:
            return
        rate = rate_text(done - self._first, time.monotonic() - self._started_s)
        text = f"{done} of {counted(self._rounds, 'round')}  {figures(rows, self._metric, scores)}  {rate}"
        print(text, file=sys.stderr, flush=True)


class BarProgress:
    """Draw a bar with speed and time left."""

    def __init__(self, rounds: int, done: int, metric: Metric = ACCURACY, scores: Scores | None = None) -> None:
        from rich.console import Console
        from rich.progress import BarColumn, MofNCompleteColumn, TextColumn, TimeRemainingColumn
        from rich.progress import Progress as RichProgress

        self._bar = RichProgress(
            BarColumn(),
            MofNCompleteColumn(),
            TextColumn("{task.fields[rate]}"),
            TimeRemainingColumn(),
            TextColumn("{task.fields[figures]}"),
            console=Console(stderr=True),
        )
        self._first, self._started_s, self._metric = done, time.monotonic(), metric
        self._standing = Standing(scores)
        self._task = self._bar.add_task("rounds", total=rounds, completed=done, rate="", figures="")

    def __enter__(self) -> Self:
        self._bar.start()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._bar.stop()

    def advance(self, done: int, rows: Sequence[Row]) -> None:
        """Move the bar."""
        rate = rate_text(done - self._first, time.monotonic() - self._started_s)
        text = figures(rows, self._metric, self._standing.after(rows))
        self._bar.update(self._task, completed=done, rate=rate, figures=text)


def rate_text(rounds: int, took_s: float) -> str:
    """Write a speed with three digits, or all that a whole number has."""
    rate = rounds / max(took_s, 1e-9)
    return f"{rate:{',.0f' if rate >= 100 else '.3g'}} rounds/s"


def figures(rows: Sequence[Row], metric: Metric = ACCURACY, scores: Sequence[float] | None = None) -> str:
    """Return the mean loss of the nodes present, the mean of `scores` or of the rows' own, and how many are absent."""
    losses = finite_losses(rows)
    scores = tested_scores(rows) if scores is None else scores
    parts = [f"loss {sum(losses) / len(losses):.4f}" if losses else "loss -"]
    if scores:
        parts.append(f"{metric.label} {metric.show(sum(scores) / len(scores))}")
    if absent := int((~table_of([rows], "present", bool)).sum()):
        parts.append(f"{absent} of {counted(len(rows), 'node')} absent")
    return "  ".join(parts)


def finite_losses(rows: Sequence[Row]) -> list[float]:
    """Return the training losses of the present nodes that have a finite one."""
    losses = table_of([rows], "train_loss")[table_of([rows], "present", bool)]
    return list(filter(math.isfinite, losses.tolist()))


def tested_scores(rows: Sequence[Row]) -> list[float]:
    """Return the scores of the nodes that were tested."""
    return [score for score in row_scores(rows).tolist() if not math.isnan(score)]


def print_board(port: Port, text: str) -> None:
    """Say something of a board, in a line of its own."""
    print(f"{port}: {text}", file=sys.stderr, flush=True)
