"""Keep a Ray cluster that Gossamer starts from asking the metadata services of clouds where it runs.

Ray's head node does that even if usage reports are off, unless `~/ray_bootstrap_config.yaml` describes the cluster.
That file is not ours to put into the user's home, so Ray's processes get another home, and a task returns to the real
one.

On a machine with a TPU, Ray still asks. A cluster that the user starts keeps Ray's defaults.
"""

from __future__ import annotations

import json
import os
import site
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.util.cache import make_cache_folder
from gossamer.util.files import write_whole

_HOMES: Final = ("HOME", "USERPROFILE")
_REAL_HOMES: Final = "GOSSAMER_REAL_HOMES"  # their values as JSON, which workers inherit


@contextmanager
def other_home() -> Iterator[None]:
    """Set the environment for the Ray processes that are started meanwhile. Raises RunError."""
    changes = dict.fromkeys(_HOMES, str(_make_home())) | {
        _REAL_HOMES: json.dumps({name: os.environ.get(name) for name in _HOMES}),
        "PYTHONUSERBASE": site.getuserbase(),  # Ray may be installed there
        "RAY_USAGE_STATS_ENABLED": "0",
        "RAY_USAGE_STATS_REPORT_URL": "",  # else a head may report that reports are off
    }
    if os.path.isfile(token := os.path.expanduser(Path("~", ".ray", "auth_token"))):  # of a cluster that already runs
        changes["RAY_AUTH_TOKEN_PATH"] = os.environ.get("RAY_AUTH_TOKEN_PATH", token)
    before = {name: os.environ.get(name) for name in changes}
    _set(changes)
    try:
        yield
    finally:
        _set(before)


def return_home() -> None:
    """Give a worker that was started under `other_home` the user's home, with its caches and data sets."""
    _set(json.loads(os.environ.pop(_REAL_HOMES, "{}")))


def _make_home() -> Path:
    """Return the other home. It is never removed, since the head reads the file at some time after its start."""
    home = make_cache_folder(RunError) / "ray-home"
    try:
        home.mkdir(exist_ok=True)
        write_whole(home / "ray_bootstrap_config.yaml", "provider: {type: local}\n")
    except OSError as error:
        mend = "set XDG_CACHE_HOME to a folder that you can write to"
        raise RunError(f"cannot be written: {error.strerror or error}", str(home), mend) from error
    return home


def _set(variables: Mapping[str, str | None]) -> None:
    for name, value in variables.items():
        if value is None:
            os.environ.pop(name, None)
        else:
            os.environ[name] = value
