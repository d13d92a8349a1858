"""Count the processors that this process may use."""

from __future__ import annotations

import math
import os
from collections.abc import Iterator
from pathlib import Path

_GROUPS = Path("/proc/self/cgroup")
_MOUNTS = Path("/sys/fs/cgroup")


def processors() -> int:
    """Return how many processors this process may use: in a container or a cluster's job often not all there are."""
    return min([os.process_cpu_count() or 1, *(max(1, math.ceil(quota)) for quota in _quotas())])


def _quotas() -> Iterator[float]:
    """Yield how many processors' time each control group around this process may take, where that is limited."""
    try:
        groups = [line.split(":", 2) for line in _GROUPS.read_text("utf-8").splitlines()]
    except OSError:  # not Linux
        return
    for _, controllers, path in groups:
        if controllers and "cpu" not in controllers.split(","):
            continue
        mount = _MOUNTS / controllers
        # In a container the path is often the one outside, and its own group the mount itself.
        for folder in (mount / path.lstrip("/"), *(mount / path.lstrip("/")).parents):
            if not folder.is_relative_to(mount):
                break
            yield from _quota(folder)


def _quota(folder: Path) -> Iterator[float]:
    """Read the limit of one group, of either version of control groups."""
    for names in (("cpu.max",), ("cpu.cfs_quota_us", "cpu.cfs_period_us")):
        try:
            limit_us, period_us = " ".join((folder / name).read_text("utf-8") for name in names).split()
        except OSError, ValueError:
            continue
        if limit_us not in ("max", "-1"):
            yield int(limit_us) / int(period_us)
