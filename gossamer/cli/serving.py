"""Keep live pages served until the user interrupts the command."""

from __future__ import annotations

import signal
import sys
import threading
from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from typing import Any, Final

import typer

from gossamer.cli.options import INTERRUPTED_EXIT
from gossamer.runs.watching import Serve
from gossamer.system import WAIT_S

_STILL_SERVED: Final = "the live page is still served; press Ctrl-C to end"


@contextmanager
def kept_on_terminal() -> Iterator[Serve | None]:
    """Yield what keeps the servers of `--live` after the results have been printed, until an interrupt.

    A short run would otherwise end before a browser has opened its page. Scripts must not wait, so they get None.
    """
    if not (sys.stdout.isatty() and sys.stderr.isatty()):
        yield None
        return
    with ExitStack() as stack:
        servers = []

        def serve(server: AbstractContextManager[Any]) -> Any:
            servers.append(stack.enter_context(server))
            return servers[-1]

        try:
            yield serve
        except typer.Exit as verdict:
            if servers and verdict.exit_code != INTERRUPTED_EXIT:
                wait_for_interrupt(_STILL_SERVED)
            raise
        if servers:
            wait_for_interrupt(_STILL_SERVED)


def wait_for_interrupt(announcement: str) -> None:
    """Print a line, and return at an interrupt or a termination."""
    ended = threading.Event()
    before = signal.signal(signal.SIGTERM, lambda *_: ended.set())
    try:
        with suppress(KeyboardInterrupt):
            print(announcement, flush=True)
            while not ended.wait(WAIT_S):
                pass
    finally:
        signal.signal(signal.SIGTERM, before)
