"""Ask the questions and draw the progress bars of the commands that flash boards."""

from __future__ import annotations

import getpass
import sys
import threading
from collections.abc import Callable, Sequence
from functools import partial
from typing import Self

from rich.console import Console
from rich.progress import BarColumn, Progress, TaskID, TaskProgressColumn

from gossamer.errors import RunError


def answers_yes(question: str) -> bool:
    """Ask a question on the terminal. Anything but a yes, including the end of the input, is a no."""
    print(f"{question} [y/N] ", end="", flush=True)
    return sys.stdin.readline().strip().lower() in ("y", "yes")


class TerminalDialog:
    """The `Dialog` of a command. Bars appear only on a terminal, and give way to the next line."""

    def __init__(self, *, agrees: bool = False, show: Callable[[str], None] | None = None) -> None:
        self._agrees = agrees
        self._show = show or partial(print, flush=True)
        self._turn = threading.Lock()
        self._bars: Progress | None = None
        self._tasks: dict[str, TaskID] = {}

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self._hide_bars()

    @property
    def can_ask(self) -> bool:
        """Tell whether somebody can answer a question."""
        return sys.stdin.isatty()

    def say(self, line: str) -> None:
        """Print a line."""
        with self._turn:
            self._hide_bars()
            self._show(line)

    def progress(self, task: str, done: int, total: int) -> None:
        """Draw a task's bar."""
        with self._turn:
            if not sys.stderr.isatty():
                return
            if self._bars is None:
                columns = "{task.description}", BarColumn(), TaskProgressColumn()
                self._bars = Progress(*columns, console=Console(stderr=True), transient=True, redirect_stdout=False)
                self._bars.start()
            if task not in self._tasks:
                self._tasks[task] = self._bars.add_task(task)
            self._bars.update(self._tasks[task], completed=done, total=total)

    def confirm(self, concerns: Sequence[str]) -> None:
        """Raise RunError unless the owner agrees."""
        if not self._agrees and not self.can_ask:
            raise RunError("\n".join([*concerns, "Nothing was written. Add --yes to go ahead."]))
        print(*concerns, sep="\n")
        if not self._agrees and not answers_yes("Go ahead?"):
            raise RunError("nothing was written", None, "choose the boards with --port")

    def ask_secret(self, what: str, variable: str) -> str:
        """Return a password that is typed without an echo. Raises RunError without a terminal."""
        if not self.can_ask:
            raise RunError("there is no terminal on which to ask for a password", None, f"set {variable}")
        try:
            return getpass.getpass(f"{what}: ")
        except EOFError:
            raise RunError("no password was given", None, f"type it, or set {variable}") from None

    def _hide_bars(self) -> None:
        if self._bars is not None:
            self._bars.stop()
        self._bars, self._tasks = None, {}
