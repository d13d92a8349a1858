"""Tell the user how to add packages to the environment that Gossamer runs in.

No command names Gossamer's own distribution. That name is not published, so an installer that looked for it in an index
could find someone else's package. Naming an extra's packages instead works for every source, even a deleted wheel.
"""

from __future__ import annotations

import os
import shutil
import sys
import sysconfig
from importlib.util import find_spec
from typing import Final

from gossamer.system import quoted

DISTRIBUTION: Final = "gossamer-twin"


def install_extra(extra: str) -> str:
    """Return the hint for a missing extra of pyproject.toml, with the command that installs it."""
    if packages := _packages_of(extra):
        return f"install the extra '{extra}' with `{pip_install(*packages)}`"
    return f"install the extra '{extra}' (docs/start/installing.md#extras)"


def pip_install(*arguments: str) -> str:
    """Return the command that runs `pip install` for this interpreter, whichever environment the shell has active."""
    pip = shutil.which("pip")
    if pip is not None and os.path.dirname(os.path.abspath(pip)) == sysconfig.get_path("scripts"):
        return quoted("pip", "install", *arguments)
    if find_spec("pip") is not None:
        return quoted(sys.executable, "-m", "pip", "install", *arguments)
    if shutil.which("uv") is not None:  # The environments that uv makes have no pip.
        return quoted("uv", "pip", "install", "--python", sys.executable, *arguments)
    return quoted("pip", "--python", sys.executable, "install", *arguments)


def _packages_of(extra: str) -> list[str]:
    """Return the requirements that an extra adds on this machine; none if Gossamer runs without being installed."""
    from importlib import metadata  # Both are slow to import, and only errors need them.

    from packaging.requirements import Requirement

    try:
        requirements = [Requirement(line) for line in metadata.requires(DISTRIBUTION) or ()]
    except metadata.PackageNotFoundError:
        return []
    return [
        f"{one.name}{one.specifier}"
        for one in requirements
        if one.marker and one.marker.evaluate({"extra": extra}) and not one.marker.evaluate({"extra": ""})
    ]
