"""Send requests to esptool, which runs in a child process with a time limit for each request.

Starting esptool takes longer than many requests, so a child serves requests until one fails. It may then hold a port or
be in any state, and is ended. Threads that work on several boards at once each take a child of their own.
"""

from __future__ import annotations

import atexit
import contextlib
import json
import os
import threading
from collections.abc import Callable, Mapping
from pathlib import Path
from subprocess import PIPE
from typing import Any, Final

from gossamer.toolchain.error import ToolchainError
from gossamer.util.children import PythonChild
from gossamer.util.installing import install_extra

CRASHED: Final = "esptool's process"  # The error of a child that ended without an answer begins with this.
CRASH_HINT: Final = "check esptool's installation, and its settings in esptool.cfg, setup.cfg or tox.ini"
_SCRIPT: Final = Path(__file__).with_name("esptool_child.py")


class EsptoolError(ToolchainError):
    """Report what esptool could not do; `said` are its words before."""

    def __init__(self, what: str, where: str, mend: str | None = None, said: str = "") -> None:
        self.said = said
        super().__init__(what, where, mend)


class _Children:
    """The children that work on a request, and those that wait for one."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._busy: dict[PythonChild, object] = {}
        self._idle: dict[PythonChild, object] = {}

    def take(self) -> PythonChild:
        """Return a child for one request."""
        # esptool finds its settings through the folder and the variables. A forked process cannot use our children.
        context = os.getpid(), os.getcwd(), dict(os.environ)
        with self._lock:
            while self._idle:
                child, started_in = self._idle.popitem()
                if started_in == context and child.poll() is None:
                    break
                child.close()
            else:
                child = PythonChild(_SCRIPT, stdin=PIPE, stdout=PIPE, start_new_session=True)
            self._busy[child] = context
        return child

    def stop(self, only: PythonChild | None = None) -> None:
        """Kill one busy child, or all of them."""
        with self._lock:
            for child in [child for child in self._busy if only in (None, child)]:
                del self._busy[child]
                child.kill()

    def is_stopped(self, child: PythonChild) -> bool:
        """Tell whether `stop` has killed a child that was taken."""
        with self._lock:
            return child not in self._busy

    def give_back(self, child: PythonChild, has_succeeded: bool) -> None:
        """Keep a child for the next request, or end it."""
        with self._lock:
            context = self._busy.pop(child, None)
            if has_succeeded and context is not None:
                self._idle[child] = context
                return
        child.close()

    def close_idle(self) -> None:
        """End the children that wait. If this process is killed instead, they end with their input."""
        with self._lock:
            while self._idle:
                self._idle.popitem()[0].close()


_CHILDREN: Final = _Children()
atexit.register(_CHILDREN.close_idle)


def esptool(
    request: Mapping[str, Any],
    where: str,
    timeout_s: float,
    heard: Callable[[Mapping[str, Any]], None] = lambda facts: None,
) -> None:
    """Do a request of `esptool_child`; `heard` gets each line's facts. Raises EsptoolError."""
    said: list[str] = []
    has_succeeded = False
    child = _CHILDREN.take()
    assert child.stdin is not None and child.stdout is not None
    clock = threading.Timer(timeout_s, _CHILDREN.stop, [child])
    try:
        clock.start()
        with contextlib.suppress(OSError):  # a child that has ended is reported below
            child.stdin.write(json.dumps(request).encode() + b"\n")
            child.stdin.flush()
        for facts in map(_read, child.stdout):
            if "say" in facts:
                said.append(facts["say"])
            heard(facts)
            if has_succeeded := "ok" in facts:
                return
            if error := facts.get("error"):
                hint = install_extra("hil") if "not installed" in error else None
                raise EsptoolError(error, where, hint, "\n".join(said))
        ending = child.ending()
        if _CHILDREN.is_stopped(child):
            raise EsptoolError(f"took more than {timeout_s:.0f} s", where, None, "\n".join(said))
        raise EsptoolError(f"{CRASHED} {ending}", where, CRASH_HINT, "\n".join(said))
    finally:
        clock.cancel()
        if clock.is_alive():
            clock.join()  # Otherwise, it could still stop the child's next request.
        _CHILDREN.give_back(child, has_succeeded)


def end_esptool() -> None:
    """End all that other threads have it do: an EsptoolError for each."""
    _CHILDREN.stop()


def _read(line: bytes) -> dict[str, Any]:
    with contextlib.suppress(ValueError):
        facts = json.loads(line)
        if isinstance(facts, dict):
            return facts
    return {"say": line.decode("utf-8", "replace").strip()}
