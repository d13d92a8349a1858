"""Start an MQTT broker for as long as a run takes."""

from __future__ import annotations

import importlib.util
import os
import shutil
import subprocess
import tempfile
import time
from pathlib import Path
from types import TracebackType
from typing import Any, Final, Self

from gossamer.errors import RunError, need_linux
from gossamer.link.ports import free_port, listens
from gossamer.link.processes import die_with
from gossamer.util.broker import Address
from gossamer.util.children import PythonChild
from gossamer.util.installing import install_extra

_START_TIMEOUT_S: Final = 30.0
_STOP_TIMEOUT_S: Final = 5.0
_TRIES: Final = 5  # another program may take the port that was free a moment ago
_WORDS: Final = 3  # of a broker that ended, in the error


class LocalBroker:
    """Start a broker that only this machine can reach, and end it; a context manager.

    Mosquitto where it is installed, else amqtt from PyPI. It ends when this process does. Raises RunError.
    """

    def __init__(self, log: Path) -> None:
        self._log = log
        self._folder = tempfile.TemporaryDirectory(prefix="gossamer-broker-")
        try:
            self.address, self._process = self._start()
        except BaseException:
            self._folder.cleanup()
            raise

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.stop()

    @property
    def pid(self) -> int:
        """Return the number of its process."""
        return self._process.pid

    def stop(self) -> None:
        """End it."""
        self._process.terminate()
        try:
            self._process.wait(_STOP_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()
        self._folder.cleanup()

    def revive(self) -> None:
        """Start it anew on its port, if it has ended. Raises RunError."""
        if self._process.poll() is not None:
            self._process = self._run(self.address.port)
            self._await(self._process, self.address.port)

    def _start(self) -> tuple[Address, subprocess.Popen[bytes]]:
        for left in reversed(range(_TRIES)):
            port = free_port()
            process = self._run(port)
            try:
                self._await(process, port)
            except RunError:
                process.kill()
                process.wait()
                if left:
                    continue
                raise
            return Address("127.0.0.1", port), process
        raise AssertionError

    def _run(self, port: int) -> subprocess.Popen[bytes]:
        mosquitto = require_broker()
        with self._log.open("ab") as log:
            options: dict[str, Any] = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log}
            options |= {"start_new_session": True, "preexec_fn": die_with(os.getpid())}
            if mosquitto is None:
                return PythonChild(Path(__file__).with_name("embedded_broker.py"), str(port), **options)
            return subprocess.Popen([mosquitto, "-c", str(self._mosquitto_file(port))], text=False, **options)  # ty: ignore[invalid-explicit-return]

    def _mosquitto_file(self, port: int) -> Path:
        path = Path(self._folder.name) / "mosquitto.conf"
        lines = [
            f"listener {port} 127.0.0.1",
            "allow_anonymous true",
            "persistence false",
            "max_queued_messages 0",  # a full queue would drop frames silently
            "set_tcp_nodelay true",  # Otherwise every question and answer waits 40 ms.
            "log_dest stdout",
            "log_type error",
            "log_type warning",
            "user root",  # that is: stay who you are
        ]
        path.write_text("\n".join(lines) + "\n", "utf-8", newline="\n")
        return path

    def _await(self, process: subprocess.Popen[bytes], port: int) -> None:
        """Wait until it listens. Raises RunError."""
        end_s = time.monotonic() + _START_TIMEOUT_S
        while time.monotonic() < end_s and process.poll() is None:
            if listens(process.pid, port):
                return
            time.sleep(0.02)
        said = self._log.read_text("utf-8", "replace").strip().splitlines()[-_WORDS:]
        what = f"the broker did not start: {' / '.join(said) or 'it said nothing'}"
        raise RunError(what, str(self._log), "name another with emu.broker = mqtt://HOST:PORT")


def require_broker() -> str | None:
    """Return where Mosquitto is, None if amqtt must do. Raises RunError: there is neither."""
    need_linux("a broker that Gossamer starts", RunError, "name one: mqtt://HOST:PORT")
    # Debian keeps it where only root looks.
    mosquitto = shutil.which("mosquitto") or shutil.which("mosquitto", path="/usr/sbin:/usr/local/sbin")
    if mosquitto is None and importlib.util.find_spec("amqtt") is None:
        mend = f"apt-get install mosquitto, or {install_extra('emu')}, or name one: mqtt://HOST:PORT"
        raise RunError("there is no MQTT broker on this machine", "emu.broker = auto", mend)
    return mosquitto
