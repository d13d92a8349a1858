"""What flashing needs from the terminal."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol


class Dialog(Protocol):
    """The owner's terminal. `say` and `progress` are called from several threads."""

    def say(self, line: str) -> None:
        """Show a line."""

    def progress(self, task: str, done: int, total: int) -> None:
        """Show how far a task is."""

    def confirm(self, concerns: Sequence[str]) -> None:
        """Raise RunError unless the owner agrees."""

    def ask_secret(self, what: str, variable: str) -> str:
        """Return a password. Raises RunError if nobody can be asked."""
