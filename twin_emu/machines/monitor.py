"""Speak with an emulator about itself (QEMU's machine protocol, QMP)."""

from __future__ import annotations

import json
import socket
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

from gossamer.errors import RunError
from gossamer.link.processes import memory_file

TIMEOUT_S: Final = 60.0


class Monitor:
    """Give commands to one emulator, over a Unix socket; `where` names it in errors.

    Source: QEMU QMP Reference Manual, "qmp_capabilities", "query-status", "add-fd" and "pmemsave".
    """

    def __init__(self, line: socket.socket, where: str) -> None:
        line.settimeout(TIMEOUT_S)
        self._line = line
        self._where = where
        self._answers = line.makefile("r", encoding="utf-8")
        self._greeted = False

    def greet(self, timeout_s: float = TIMEOUT_S) -> None:
        """Wait until the machine is set up: all that it starts from is loaded then. Raises RunError."""
        self._line.settimeout(timeout_s)
        if not self._greeted:
            self._ask("qmp_capabilities", {})
            self._greeted = True

    def save_memory(self, address: int, len_bytes: int, path: Path, timeout_s: float = TIMEOUT_S) -> None:
        """Write a piece of the emulated memory to a file. Raises OSError, RunError.

        The emulator writes into memory that it is lent: it may see no folder of ours, or none that it can write to.
        """
        self.greet(timeout_s)
        with open(memory_file("flash"), "rb") as lent:
            theirs = self._ask("add-fd", {}, [lent.fileno()])
            try:
                there = f"/proc/self/fd/{theirs['fd']}"
                self._ask("pmemsave", {"val": address, "size": len_bytes, "filename": there})
            finally:
                self._ask("remove-fd", {"fdset-id": theirs["fdset-id"]})
            path.write_bytes(lent.read())

    def status(self) -> str:
        """Return the machine's run state, such as `running` or `shutdown`. Raises RunError."""
        self.greet()
        return str(self._ask("query-status", {})["status"])

    def close(self) -> None:
        """Hang up."""
        self._answers.close()
        self._line.close()

    def _ask(self, command: str, arguments: dict[str, Any], files: Sequence[int] = ()) -> Any:
        try:
            request = json.dumps({"execute": command, "arguments": arguments}).encode()
            socket.send_fds(self._line, [request], files)  # short: it is sent whole
            for text in self._answers:
                answer = json.loads(text)
                if "error" in answer:
                    raise RunError(f"{command}: {answer['error'].get('desc')}", self._where)
                if "return" in answer:
                    return answer["return"]  # all else is the greeting, and events
        except (OSError, ValueError) as error:
            raise RunError(f"{command}: {error}", self._where) from error
        raise RunError(f"{command}: the emulator ended", self._where)
