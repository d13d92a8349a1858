"""Find the control groups that limit this process on Linux."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

_GROUPS = Path("/proc/self/cgroup")
_MOUNTS = Path("/sys/fs/cgroup")


def cgroup_folders(controller: str) -> Iterator[Path]:
    """Yield the folders of this process's groups and of their ancestors, in both versions of cgroups."""
    try:
        groups = [line.split(":", 2) for line in _GROUPS.read_text("utf-8").splitlines()]
    except OSError:  # This is not Linux.
        return
    for _, controllers, path in groups:
        if controllers and controller not in controllers.split(","):
            continue
        mount = _MOUNTS / controllers
        # In a container, the path is often the one outside, and the container's group is the mount itself.
        group = mount / path.lstrip("/")
        yield from (folder for folder in (group, *group.parents) if folder.is_relative_to(mount))
