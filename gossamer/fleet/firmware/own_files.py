"""Keep a build from replacing the user's files in the folder that it writes."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Final

from gossamer.codegen.output import is_generated
from gossamer.fleet.folder.fingerprints import FINGERPRINT
from gossamer.fleet.folder.folder import KEY, FleetFolder
from gossamer.fleet.folder.releases.store import Store
from gossamer.toolchain.built_files import is_built
from gossamer.util.outputs import check_outputs, starting_with

_is_key: Final = starting_with(rb"[0-9a-f]{64}\s*\Z")


def check_build(out: Path, before: FleetFolder | None, files: Mapping[str, bytes]) -> None:
    """Raise RunError if writing `files` would replace one that no build wrote."""
    known: set[str] = set()
    if before is not None or (out / FINGERPRINT).exists():  # A build writes that before any file without a mark.
        known |= {name for name in files if not name.endswith(".py") and name != "rules.c"}
    if before is not None:
        known |= {name for release in Store(out).releases.values() for name in release.files}
        known |= {file.name for file in (before.fleet.rule_file, before.fleet.schedule_file) if file is not None}

    def is_own(path: Path) -> bool:
        if path.name in known or path.read_bytes() == files[path.name]:
            return True
        return _is_key(path) if path.name == KEY else is_built(path) or is_generated(path)

    check_outputs([out / name for name in files], is_own)
