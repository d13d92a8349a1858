"""Show how far a stage is: a bar on a terminal, and elsewhere a line for each tenth of a stage that takes long."""

from __future__ import annotations

import sys
import time
from collections.abc import Iterable, Iterator, Sized
from typing import Final

from rich.console import Console
from rich.progress import track

_QUIET_S: Final = 10  # between lines


def tracked[T](items: Iterable[T], stage: str, total: int | None = None) -> Iterator[T]:
    """Yield the items; `total` is needed if they have no length."""
    count = len(items) if isinstance(items, Sized) else total or 1
    if sys.stderr.isatty():
        yield from track(items, stage, count, console=Console(stderr=True))
        return
    began_s = told_s = time.monotonic()
    for done, item in enumerate(items, 1):
        yield item
        if done * 10 // count > (done - 1) * 10 // count and time.monotonic() > told_s + _QUIET_S:
            told_s = time.monotonic()
            minutes = (told_s - began_s) * (count - done) / done / 60
            print(f"{stage}: {done:,} of {count:,}, {minutes:.0f} min left", file=sys.stderr, flush=True)
