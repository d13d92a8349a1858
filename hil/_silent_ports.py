"""Remember the ports at which no board answered, so that later commands try them last."""

from __future__ import annotations

import hashlib
from contextlib import suppress
from pathlib import Path

from gossamer.hil._backups import state_folder
from gossamer.hil.bench import Port


def was_silent(port: Port) -> bool:
    """Tell whether the last question at a port went unanswered."""
    return _mark(port).exists()


def note_answer(port: Port, *, is_silent: bool) -> None:
    """Note how a question ended. Without a folder for state, nothing is remembered."""
    with suppress(OSError):
        if is_silent:
            _mark(port).parent.mkdir(parents=True, exist_ok=True)
            _mark(port).write_text(f"{port}\n", "utf-8", newline="\n")
        else:
            _mark(port).unlink(missing_ok=True)


def _mark(port: Port) -> Path:
    return state_folder() / "silent-ports" / hashlib.sha256(port.id.encode()).hexdigest()[:24]
