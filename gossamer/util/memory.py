"""Fail early where work would not fit the memory, since Linux would otherwise end the process without a message."""

from __future__ import annotations

import math
import re
from collections.abc import Iterator
from contextlib import contextmanager
from importlib import import_module
from pathlib import Path
from typing import Final, NamedTuple

from gossamer.system import system
from gossamer.util.cgroups import cgroup_folders

_MEMINFO = Path("/proc/meminfo")
_PROCESS = Path("/proc/self")
SMALL_BYTES: Final = 1 << 24  # Less is never refused, because the heap may have that much to spare.
# For each version of cgroups: the file with the limit, and the lines of memory.stat that the kernel cannot reclaim.
_CGROUP_FILES: Final = {"memory.max": "anon|shmem", "memory.limit_in_bytes": "total_rss|total_shmem"}
# The limits of `ulimit -v` and `ulimit -d`, and the line of the process's status that each applies to.
_ULIMITS: Final = {"Max address space": "VmSize", "Max data size": "VmData"}


class Memory(NamedTuple):
    """An amount of memory. `reserved_bytes` also counts pages that are never touched, as `ulimit` does."""

    resident_bytes: float
    reserved_bytes: float

    def fits(self, free: Memory) -> bool:
        """Tell whether this much can be taken from `free`."""
        return self.resident_bytes <= free.resident_bytes and self.reserved_bytes <= free.reserved_bytes


def free_memory() -> Memory:
    """Return how much more memory this process can get. What has no limit is infinite."""
    kilobytes = _numbers(_MEMINFO, "(?:MemAvailable|SwapFree):")
    machine_bytes = 1024 * sum(kilobytes) if kilobytes else system.memory_bytes()
    return Memory(max(0, min([machine_bytes, *_free_in_cgroups()])), max(0, min([math.inf, *_free_under_ulimits()])))


def check_memory(needed_bytes: int) -> None:
    """Raise MemoryError, with the amount as its text, unless this process can get so many more bytes."""
    if needed_bytes >= SMALL_BYTES and needed_bytes > min(free_memory()):
        raise MemoryError(f"about {amount(needed_bytes)}")


@contextmanager
def without_huge_pages() -> Iterator[None]:
    """Let new numpy arrays take only the pages that are written to, rather than 2 MiB around each."""
    # numpy has no public switch. It reads NUMPY_MADVISE_HUGEPAGE only on import, which may precede ours, and that
    # variable would also take huge pages from the large arrays of simulations.
    set_huge_pages = import_module("numpy._core.multiarray")._set_madvise_hugepage
    was_set = set_huge_pages(False)
    try:
        yield
    finally:
        set_huge_pages(was_set)


def amount(size_bytes: float) -> str:
    """Write an amount of memory in MB or GB."""
    return f"{size_bytes / 1e6:,.0f} MB" if size_bytes < 1e10 else f"{size_bytes / 1e9:,.0f} GB"


def _free_in_cgroups() -> Iterator[int]:
    for folder in cgroup_folders("memory"):
        for name, used in _CGROUP_FILES.items():
            for limit in _numbers(folder / name):  # The file says "max" if there is no limit.
                yield limit - sum(_numbers(folder / "memory.stat", f"(?:{used}) "))


def _free_under_ulimits() -> Iterator[int]:
    for name, used in _ULIMITS.items():
        for limit in _numbers(_PROCESS / "limits", name):
            yield limit - 1024 * sum(_numbers(_PROCESS / "status", f"{used}:"))


def _numbers(path: Path, start: str = "") -> list[int]:
    """Return the numbers that follow a pattern at the start of a line. A missing file has none."""
    try:
        text = path.read_text("utf-8", "replace")
    except OSError:
        return []
    return [int(number) for number in re.findall(rf"^{start}[ \t]*(\d+)", text, re.MULTILINE)]
