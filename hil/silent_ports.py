"""Remember the ports at which no board answered, so that later commands try them last."""

from __future__ import annotations

from gossamer.hil.bench import Port
from gossamer.hil.state import mark_of, set_mark


def was_silent(port: Port) -> bool:
    """Tell whether the last question at a port went unanswered."""
    return mark_of(port, "silent").exists()


def note_answer(port: Port, *, is_silent: bool) -> None:
    """Note how a question ended."""
    set_mark(port, "silent", str(port) if is_silent else None)
