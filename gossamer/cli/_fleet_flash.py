"""Do `gossamer fleet flash`, with its questions and progress bars."""

from __future__ import annotations

import getpass
import sys
import threading
from collections.abc import Sequence
from typing import Any, Self

from rich.console import Console
from rich.progress import BarColumn, Progress, TaskID, TaskProgressColumn

from gossamer._system import quoted
from gossamer.cli._judge import aside, print_object
from gossamer.errors import RunError
from gossamer.fleet import FlashRequest, FlashResult, Placement, flash_fleet
from gossamer.words import counted


class Terminal:
    """Be the `Dialog` of a command. Bars appear only on a terminal, and give way to the next line."""

    def __init__(self, *, agrees: bool = False) -> None:
        self._agrees, self._turn = agrees, threading.Lock()
        self._bars: Progress | None = None
        self._tasks: dict[str, TaskID] = {}

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self._hide_bars()

    def say(self, line: str) -> None:
        """Print a line."""
        with self._turn:
            self._hide_bars()
            print(line, flush=True)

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
        if not self._agrees and not sys.stdin.isatty():
            raise RunError("\n".join([*concerns, "Nothing was written. Add --yes to go ahead."]))
        print(*concerns, sep="\n")
        if not self._agrees:
            print("Go ahead? [y/N] ", end="", flush=True)
            if sys.stdin.readline().strip().lower() not in ("y", "yes"):
                raise RunError("nothing was written", None, "choose the boards with --port")

    def ask_secret(self, what: str, variable: str) -> str:
        """Return a password that is typed without an echo. Raises RunError without a terminal."""
        if not sys.stdin.isatty():
            raise RunError("there is no terminal on which to ask for a password", None, f"set {variable}")
        try:
            return getpass.getpass(f"{what}: ")
        except EOFError:
            raise RunError("no password was given", None, f"type it, or set {variable}") from None

    def _hide_bars(self) -> None:
        if self._bars is not None:
            self._bars.stop()
        self._bars, self._tasks = None, {}


def flash(request: FlashRequest, *, agrees: bool, as_json: bool) -> None:
    """Flash the boards and print the outcome. Raises RunError with a line for each board that failed."""
    with aside(as_json), Terminal(agrees=agrees) as terminal:
        try:
            result = flash_fleet(request, terminal)
        except KeyboardInterrupt:
            terminal.say("interrupted; repeat the command to finish, because a half-written board does not start")
            raise
        running = [one for one in result.placements if one.board.port not in result.errors]
        if running and not request.dry_run:
            monitor = quoted("gossamer", "board", "monitor", str(request.out))
            terminal.say(f"{counted(len(running), 'board')} flashed and running; to teach and watch: {monitor}")
    if as_json:
        idf = None if result.idf is None else str(result.idf)
        print_object({"dry_run": request.dry_run, "esp_idf": idf, "boards": _boards(request, result)})
    if result.errors:
        raise RunError("\n".join(str(error) for _, error in sorted(result.errors.items(), key=lambda e: e[0].path)))


def _keeps_data(placement: Placement) -> bool:
    return placement.keeps and not (placement.losses or placement.is_damaged or placement.board.is_erased)


def _boards(request: FlashRequest, result: FlashResult) -> list[dict[str, Any]]:
    placed = {placement.board.port: placement for placement in result.placements}
    boards = []
    for port in placed | result.errors:
        placement, error = placed.get(port), result.errors.get(port)
        program = result.programs.get(placement.number) if placement else None
        boards.append(
            {
                "port": port.path,
                "mac": placement.board.mac if placement else port.mac or None,
                "number": placement.number if placement else None,
                "board": placement.kind.name if placement and placement.kind else None,
                "keeps_data": _keeps_data(placement) if placement else None,
                "concerns": placement.concerns if placement else (),
                "program_bytes": program.flash_bytes if program else None,
                "static_ram_bytes": program.static_bytes if program else None,
                "runs": error is None and not request.dry_run,
                "error": str(error) if error else None,
            }
        )
    return boards
