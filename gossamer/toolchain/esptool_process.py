"""Have esptool do something, in a process of its own whose time is bounded."""

from __future__ import annotations

import contextlib
import json
import subprocess
import sys
import threading
from collections.abc import Callable, Mapping
from typing import Any, Final

from gossamer.toolchain.error import ToolchainError
from gossamer.util.installing import install_extra

_CHILD: Final = "gossamer.toolchain.esptool_child"
_running: Final[set[subprocess.Popen[str]]] = set()


class EsptoolError(ToolchainError):
    """Report what esptool could not do; `said` are its words before."""

    def __init__(self, what: str, where: str, mend: str | None = None, said: str = "") -> None:
        self.said = said
        super().__init__(what, where, mend)


def esptool(
    request: Mapping[str, Any],
    where: str,
    timeout_s: float,
    heard: Callable[[Mapping[str, Any]], None] = lambda facts: None,
) -> None:
    """Do a request of `esptool_child`; `heard` gets each line's facts. Raises EsptoolError."""
    said: list[str] = []
    error: str | None = f"took more than {timeout_s:.0f} s"
    child = subprocess.Popen(
        [sys.executable, "-m", _CHILD],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        text=True,
        start_new_session=True,
    )
    assert child.stdin is not None and child.stdout is not None
    _running.add(child)
    clock = threading.Timer(timeout_s, child.kill)
    clock.start()
    try:
        with contextlib.suppress(OSError), child.stdin:  # a child that has ended is reported below
            child.stdin.write(json.dumps(request))
        for line in child.stdout:
            facts = _read(line)
            if "say" in facts:
                said.append(facts["say"])
            if "error" in facts or "ok" in facts:
                error = facts.get("error")
            heard(facts)
    finally:
        clock.cancel()
        child.kill()
        child.wait()
        _running.discard(child)
        child.stdout.close()
    if error is not None:
        missing = "not installed" in error
        raise EsptoolError(error, where, install_extra("hil") if missing else None, "\n".join(said))


def end_esptool() -> None:
    """End all that other threads have it do: an EsptoolError for each."""
    for child in list(_running):
        child.kill()


def _read(line: str) -> dict[str, Any]:
    with contextlib.suppress(ValueError):
        facts = json.loads(line)
        if isinstance(facts, dict):
            return facts
    return {"say": line.strip()}
