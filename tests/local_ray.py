"""Start Ray in tests without it reaching beyond this machine."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from gossamer.util.cache import cache_folder


def local_ray(monkeypatch: pytest.MonkeyPatch, home: Path) -> Any:
    """Return the module `ray`, set up so that its clusters use only the loopback interface; or skip the test.

    Even if usage reports are off, a head node asks the metadata services of clouds which one it is in, unless a file
    describes the cluster, and reports that they are off, unless it has no address for that.
    """
    ray = pytest.importorskip("ray", reason="Ray is not installed: pip install -e '.[scale]'")
    home.mkdir()
    (home / "ray_bootstrap_config.yaml").write_text("provider: {type: local}\n")
    monkeypatch.setenv("XDG_CACHE_HOME", str(cache_folder().parent))
    monkeypatch.setenv("HOME", str(home))
    monkeypatch.setenv("RAY_ADDRESS", "local")  # Otherwise, Ray joins any cluster on this machine, even another test's.
    monkeypatch.setenv("RAY_USAGE_STATS_ENABLED", "0")
    monkeypatch.setenv("RAY_USAGE_STATS_REPORT_URL", "")
    monkeypatch.setenv("RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER", "0")  # on any system, it selects the loopback address
    monkeypatch.setattr("ray._private.ray_constants.ENABLE_RAY_CLUSTER", False)  # the same, for this process
    return ray
