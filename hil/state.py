"""Locate what is remembered about boards between commands."""

from __future__ import annotations

import hashlib
import os
from contextlib import suppress
from pathlib import Path

from gossamer.hil.bench import Port
from gossamer.system import system


def state_folder() -> Path:
    """Return the user's folder for what is known about boards."""
    return Path(os.environ.get("XDG_STATE_HOME") or system.state_home()) / "gossamer"


def mark_of(port: Port, kind: str) -> Path:
    """Return the file that exists while a port is of some kind, such as `silent`."""
    return state_folder() / f"{kind}-ports" / hashlib.sha256(port.id.encode()).hexdigest()[:24]


def set_mark(port: Port, kind: str, text: str | None) -> None:
    """Write that file, or remove it if `text` is None. Without a folder for state, nothing is remembered."""
    mark = mark_of(port, kind)
    with suppress(OSError):
        if text is None:
            mark.unlink(missing_ok=True)
        else:
            mark.parent.mkdir(parents=True, exist_ok=True)
            mark.write_text(f"{text}\n", "utf-8", newline="\n")
