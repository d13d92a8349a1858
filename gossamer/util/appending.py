"""Append to logs and journals, of which a run has too many to keep them open."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Final

_FLAGS: Final = os.O_WRONLY | os.O_CREAT | os.O_APPEND | getattr(os, "O_BINARY", 0)


def append_bytes(path: Path, data: bytes) -> None:
    """Add to a file, or create it, with less than half the system calls of `open`. Raises OSError."""
    descriptor = os.open(path, _FLAGS, 0o666)
    try:
        while data:
            data = data[os.write(descriptor, data) :]
    finally:
        os.close(descriptor)
