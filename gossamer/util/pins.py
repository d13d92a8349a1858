"""List the versions of the packages that this Gossamer runs with, so that another machine can install the same."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterable
from importlib import metadata
from typing import Final

from gossamer.util.installing import DISTRIBUTION

CONSTRAINTS: Final = "constraints.txt"
PYTHON: Final = f"{sys.version_info.major}.{sys.version_info.minor}"

_REQUIREMENT: Final = re.compile(r"\s*([\w.-]+)\s*(?:\[(.*?)\])?")
_EXTRA: Final = re.compile(r"""extra\s*==\s*["'](.*?)["']""")


def constraints(requirements: Iterable[str]) -> str:
    """Return a constraints file for pip with the installed versions of some requirements, and of all that they need.

    The versions apply only to this version of Python, since they may not exist for another.
    """
    versions: dict[str, str] = {}
    seen: set[str] = set()
    waiting = list(requirements)
    while waiting:
        found = _REQUIREMENT.match(waiting.pop())
        if found is None or found[0] in seen:
            continue
        seen.add(found[0])
        try:
            package = metadata.distribution(found[1])
        except metadata.PackageNotFoundError:
            continue
        name = re.sub(r"[-_.]+", "-", found[1]).lower()
        # No index has a local build, or what was installed from a folder or an address.
        if name != DISTRIBUTION and "+" not in package.version and package.read_text("direct_url.json") is None:
            versions[name] = package.version
        extras = {extra.strip() for extra in (found[2] or "").split(",")}
        for needed in package.requires or ():
            if not (wanted_by := _EXTRA.findall(needed)) or extras.intersection(wanted_by):
                waiting.append(needed)
    lines = [f'{name}=={version} ; python_version == "{PYTHON}"\n' for name, version in sorted(versions.items())]
    return "# The versions that were installed when Gossamer wrote this file.\n" + "".join(lines)
