"""Print tables, notes and warnings for people, and read what they type."""

from __future__ import annotations

import os
import sys
import threading
from collections.abc import Callable, Container, Sequence
from contextlib import suppress
from queue import SimpleQueue

from gossamer.system import IS_WINDOWS
from gossamer.util.text import aligned


def print_table(
    rows: Sequence[Sequence[str]], *, left: Container[int] = (), least: Sequence[int] = (), gap: int = 2
) -> None:
    """Print cells in columns, as `aligned` lays them out."""
    for line in aligned(rows, left=left, least=least, gap=gap):
        print(line)


def note(text: str) -> None:
    """Print a line to standard error, where it disturbs no program that reads the result."""
    print(f"note: {text}", file=sys.stderr)


def warn(text: str) -> None:
    """Print what is allowed but rarely meant."""
    print(f"warning: {text}", file=sys.stderr)


def typed_lines() -> Callable[[], list[str]]:
    """Return a function that gives the lines typed since its last call. The input may end, as in a service."""
    lines: SimpleQueue[str] = SimpleQueue()

    def read() -> None:
        rest, encoding = b"", (IS_WINDOWS and os.device_encoding(0)) or "utf-8"
        with suppress(OSError):
            while data := os.read(0, 4096):  # sys.stdin has a lock, which a blocked thread would hold at the exit
                *whole, rest = (rest + data).split(b"\n")
                for line in whole:
                    lines.put(line.decode(encoding, "replace"))

    threading.Thread(target=read, daemon=True).start()
    return lambda: [lines.get() for _ in range(lines.qsize())]
