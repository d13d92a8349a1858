"""Count the processors that this process may use."""

from __future__ import annotations

import math
import os
from collections.abc import Iterator
from pathlib import Path

from gossamer.util.cgroups import cgroup_folders


def processors() -> int:
    """Return how many processors this process may use: in a container or a cluster's job often not all there are."""
    quotas = (quota for folder in cgroup_folders("cpu") for quota in _quota(folder))
    return min([os.process_cpu_count() or 1, *(max(1, math.ceil(quota)) for quota in quotas)])


def _quota(folder: Path) -> Iterator[float]:
    """Read the limit of one group, of either version of control groups."""
    for names in (("cpu.max",), ("cpu.cfs_quota_us", "cpu.cfs_period_us")):
        try:
            limit_us, period_us = " ".join((folder / name).read_text("utf-8") for name in names).split()
        except OSError, ValueError:
            continue
        if limit_us not in ("max", "-1"):
            yield int(limit_us) / int(period_us)
