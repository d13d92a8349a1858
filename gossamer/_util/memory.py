"""Fail early where work would not fit the memory, since Linux would otherwise end the process without a message."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

import numpy as np

_MEMINFO = Path("/proc/meminfo")
_CONTAINER_LIMITS = (Path("/sys/fs/cgroup/memory.max"), Path("/sys/fs/cgroup/memory/memory.limit_in_bytes"))
_SMALL_BYTES: Final = 1 << 24


def check_memory(needed_bytes: int) -> None:
    """Raise MemoryError, with the amount as its text, unless this process can get so many more bytes."""
    if needed_bytes < _SMALL_BYTES:
        return
    with suppress(MemoryError):
        if all(needed_bytes <= limit for limit in _limits()):
            np.empty(needed_bytes, np.uint8)  # This touches no page, but meets the process's own limits.
            return
    raise MemoryError(f"about {needed_bytes / 1e6:,.0f} MB")


def _limits() -> Iterator[int]:
    with suppress(OSError):
        if found := re.findall(r"^(?:MemAvailable|SwapFree): +(\d+) kB", _MEMINFO.read_text("utf-8"), re.MULTILINE):
            yield 1024 * sum(map(int, found))
    for path in _CONTAINER_LIMITS:
        with suppress(OSError, ValueError):  # It says "max" if there is no limit.
            yield int(path.read_text("utf-8"))
