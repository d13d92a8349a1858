"""Start one of Espressif's esp-emu, and speak on its control channel.

Source: espressif/esp-emulator, docs/guides: CLI.md, "CLI Options"; HOST-INTERFACES.md, "Host Control Channel"; of
version 1.3. Tests hold it against a stand-in that takes what these guides allow, and nothing else.
"""

from __future__ import annotations

import contextlib
import os
import socket
import subprocess
import time
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.link.lines import NodeLog
from gossamer.link.ports import free_port, is_taken, listens
from gossamer.link.processes import NodeProcess, die_with
from gossamer.toolchain import ToolchainError, esp_emu_version, find_esp_emu

ANSWER_S: Final = 60.0
MEND: Final = "update to esp-emu 1.3 or newer with `esp-emu update`"
NO_NETWORK: Final = "user,restrict=yes"
_HERE: Final = "127.0.0.1"
_TRIES: Final = 5  # another program may take a port that was free a moment ago
_START_S: Final = 60.0
_WORDS: Final = 5  # lines of a log, in an error


def need_esp_emu() -> str:
    """Return the program. Raises ToolchainError."""
    emulator = find_esp_emu()
    if emulator is None:
        raise ToolchainError("there is no esp-emu 1.3 or newer", "toolchain", "see docs/hardware/emulation.md")
    return emulator


def last_words(log: NodeLog) -> str:
    """Return the end of a log, in one line."""
    return " / ".join(log.words()[-_WORDS:]) or "nothing"


class Chip:
    """Run an ESP32-S3 from the image of a flash, until it is closed or this thread ends. Raises RunError.

    `folder` has the files that commands name. `connect` leads to UART0; with `cosim` it leads to the co-simulation
    bus, and the chip's console is our output.
    """

    def __init__(
        self, emulator: str, flash: Path, folder: Path, log: NodeLog, *, net: str = NO_NETWORK, cosim: bool = False
    ) -> None:
        self._folder = folder
        command = [emulator, "--chip", "esp32s3", "--firmware", str(flash.absolute()), "--net", net]
        served = "--cosim-tcp" if cosim else "--uart-tcp"
        how = "repeatedly finds its ports in use"
        for _ in range(_TRIES):
            self._port, self._control = ports = free_port(), free_port()
            with log.path.open("ab") as words:
                process = subprocess.Popen(
                    [*command, served, f"{_HERE}:{self._port}", "--control-tcp", f"{_HERE}:{self._control}"],
                    cwd=folder,
                    stdin=subprocess.DEVNULL,
                    stdout=None if cosim else words,
                    stderr=words,
                    start_new_session=True,  # Ctrl-C on the terminal is for us alone
                    preexec_fn=die_with(os.getpid()),
                )
            self.body = NodeProcess(process, ends_with_line=False)
            with contextlib.ExitStack() as undo:
                undo.callback(self.close)
                if _await(process, ports):
                    undo.pop_all()
                    return
                if not any(map(is_taken, ports)):
                    how = self.body.ending() or "does not listen on its ports"
                    break
        raise RunError(f"{esp_emu_version(emulator)} {how}; it said: {last_words(log)}", emulator, MEND)

    def close(self) -> None:
        """End the emulator."""
        self.body.kill()

    def connect(self) -> socket.socket:
        """Open its line, or its bus. Raises OSError."""
        line = socket.create_connection((_HERE, self._port), ANSWER_S)
        line.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return line

    def order(self, command: str, timeout_s: float = ANSWER_S) -> None:
        """Give a command of the control channel. Raises RunError."""
        try:
            with socket.create_connection((_HERE, self._control), timeout_s) as channel, channel.makefile("r") as said:
                channel.sendall(f"{command}\n".encode())
                answer = said.readline().strip()
        except OSError as error:
            raise RunError(f"{command}: {error}", "esp-emu", MEND) from error
        if not answer or answer.startswith("err"):
            raise RunError(f"{command}: it answers `{answer}`", "esp-emu", MEND)

    def read_flash(self, offset: int, len_bytes: int, timeout_s: float = ANSWER_S) -> bytes:
        """Return a part of the running flash. Raises RunError."""
        path = self._folder / "read.bin"
        path.unlink(missing_ok=True)
        command = f"read-region {offset:#x} {len_bytes:#x} {path.name}"  # a whole path might have spaces
        self.order(command, timeout_s)
        found = path.read_bytes() if path.exists() else b""
        if len(found) != len_bytes:
            raise RunError(f"{command}: it gives {len(found):,} of {len_bytes:,} bytes", "esp-emu", MEND)
        return found

    def write_flash(self, offset: int, data: bytes) -> None:
        """Replace a part of the running flash. Raises RunError."""
        path = self._folder / "written.bin"
        path.write_bytes(data)
        self.order(f"write-region {offset:#x} {path.name}")


def _await(process: subprocess.Popen[bytes], ports: tuple[int, int]) -> bool:
    """Wait until it listens on its ports; return whether it does."""
    end_s = time.monotonic() + _START_S
    while time.monotonic() < end_s and process.poll() is None:
        taken = [port for port in ports if is_taken(port)]
        ours = [port for port in taken if listens(process.pid, port)]
        if len(ours) == len(ports) or len(ours) < len(taken):
            return len(ours) == len(ports)  # else another program has one
        time.sleep(0.02)
    return False
