"""Remember the name that a fleet's boards have at their broker, which stays when the fleet file is renamed.

network.json has it too, but that file is secret, and so is missing from a second checkout.
"""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet.folder.fingerprints import EARLIER
from gossamer.hil.idf.network import Network
from gossamer.util.files import write_whole

_FILE: Final = "broker-name.txt"


def flashed_name(out: Path) -> str | None:
    """Return the name that `fleet flash` gave the boards of a folder, or of its `earlier/N`. Raises OSError."""
    if (parent := out.resolve().parent).name == EARLIER:
        out = parent.parent
    if (out / _FILE).is_file():
        return (out / _FILE).read_text("utf-8-sig", "replace").strip() or None
    with suppress(RunError, PermissionError):  # only `fleet flash` needs the rest of that file
        if (network := Network.read(out)) is not None:
            return network.run or None
    return None


def save_name(out: Path, name: str) -> None:
    """Record the name that boards have got. Raises OSError."""
    write_whole(out / _FILE, f"{name}\n")
