"""Keep a fingerprint beside each of a fleet's keys. Git ignores the key, but the fingerprint is committed.

So a folder whose key is lost still tells its boards from those of another fleet with the same image.
"""

from __future__ import annotations

import re
from contextlib import suppress
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet.folder.folder import KEY, is_fleet_folder, read_fleet_key
from gossamer.util.keys import fingerprint_of, read_key

FINGERPRINT: Final = "key-fingerprint.txt"
EARLIER: Final = "earlier"  # holds a numbered folder for each earlier image or key
_HEADING: Final = f"# Identifies {KEY} without revealing it. Commit this file."


def fingerprint_file(key: bytes) -> bytes:
    """Return the contents of the file that identifies a key."""
    return f"{_HEADING}\n{fingerprint_of(key).hex()}\n".encode()


def recorded_in(folder: Path) -> set[bytes]:
    """Return the fingerprint in a folder's file: none in an older folder, and two after a merge conflict."""
    path = folder / FINGERPRINT
    text = path.read_text("ascii", "replace") if path.is_file() else ""
    return {bytes.fromhex(digits) for digits in re.findall(r"^[0-9a-f]{32}$", text, re.MULTILINE)}


def fingerprints_by_folder(out: Path) -> list[set[bytes]]:
    """Return what is known of the key of a fleet's folder, and of each of its earlier ones."""
    found = []
    for folder in out, *out.glob(f"{EARLIER}/*/"):
        known = recorded_in(folder)
        with suppress(RunError):
            known.add(fingerprint_of(read_key(folder / KEY, "")))
        if known or is_fleet_folder(folder):
            found.append(known)
    return found


def doubt_about_key(out: Path) -> str | None:
    """Say so if a folder's key is not the recorded one. Raises RunError if it has been revoked, or is damaged."""
    recorded = recorded_in(out)
    if not recorded or not (out / KEY).exists():
        return None
    key = read_fleet_key(out)
    if fingerprint_of(key) in recorded:
        return None
    fix = f"copy the fleet's current {KEY} here; if you replaced it on purpose, delete {out / FINGERPRINT}"
    if any(fingerprint_of(key) in recorded_in(folder) for folder in out.glob(f"{EARLIER}/*/")):
        raise RunError("was revoked with --new-key in another copy of this folder", str(out / KEY), fix)
    what = "is not the key that this fleet was built with, and may be that of another fleet, whose boards it lets in"
    return f"{out / KEY} {what}; {fix}"
