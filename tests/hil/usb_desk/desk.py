"""The boards of one test, a thread that serves them, and the commands that see them."""

import itertools
import json
import os
import select
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import time
from contextlib import suppress
from pathlib import Path

from tests.hil.usb_desk.board import DTR, RTS, USB_IDS, Board
from tests.hil.usb_desk.programs import usual_firmware

SITE = Path(__file__).with_name("site")


class Desk:
    """A context manager. `run` and `start` give it to a command; `attach` gives it to this process, too."""

    def __init__(self, boards=0, kind="jtag", firmware=usual_firmware):
        self.folder = Path(tempfile.mkdtemp(prefix="desk-"))  # The path of a socket must be short.
        self.firmware = firmware
        self.boards = []
        self.lock = threading.RLock()
        self._timers, self._commands = [], []
        self._failure = None
        self._is_over = False
        self._server = socket.create_server(str(self.folder / "driver"), family=socket.AF_UNIX, backlog=128)
        (self.folder / "tmp").mkdir()
        self.environment = {
            "GOSSAMER_TEST_DESK": str(self.folder / "driver"),
            "PYTHONPATH": os.pathsep.join(filter(None, [str(SITE), os.environ.get("PYTHONPATH")])),
            "TMPDIR": str(self.folder / "tmp"),
            "XDG_STATE_HOME": str(self.folder / "state"),
        }
        for _ in range(boards):
            self.add(kind).plug()
        self._thread = threading.Thread(target=self._serve, daemon=True)
        self._thread.start()

    def __enter__(self):
        return self

    def __exit__(self, *error):
        for command in self._commands:
            command.kill()
            command.wait()
            command.output.close()
        self._is_over = True
        self._thread.join()
        for board in self.boards:
            board.unplug()
            board.flash.close()
        self._server.close()
        shutil.rmtree(self.folder, ignore_errors=True)
        if self._failure is not None:
            raise self._failure

    def add(self, kind="jtag", **options):
        """Return a new board, which is not plugged in yet."""
        with self.lock:
            self.boards.append(Board(self, len(self.boards), kind, **options))
            return self.boards[-1]

    def free_name(self):
        return next(path for number in itertools.count() if not (path := self.folder / f"ttyACM{number}").is_symlink())

    def later(self, delay_s, action):
        with self.lock:
            self._timers.append((time.monotonic() + delay_s, action))

    def attach(self, monkeypatch):
        from tests.hil.usb_desk.site.usb_driver import replacements

        for name, value in self.environment.items():
            monkeypatch.setenv(name, value)
        monkeypatch.setattr(tempfile, "tempdir", self.environment["TMPDIR"])
        for owner, name, replacement in replacements(self.environment["GOSSAMER_TEST_DESK"]):
            monkeypatch.setattr(owner, name, replacement)

    def start(self, *words, stdin=subprocess.DEVNULL, **options):
        """Start a command of Gossamer; `finish` waits for it."""
        output = (self.folder / f"output-{len(self._commands)}").open("w+")
        command = subprocess.Popen(
            [sys.executable, "-m", "gossamer.cli", *map(str, words)],
            env=os.environ | self.environment,
            stdin=stdin,
            stdout=output,
            stderr=subprocess.STDOUT,
            **options,
        )
        command.output = output
        self._commands.append(command)
        return command

    def finish(self, command, timeout_s=300):
        """Return a command's exit code and all that it printed."""
        code = command.wait(timeout_s)
        return code, Path(command.output.name).read_text()

    def run(self, *words, **options):
        return self.finish(self.start(*words, **options))

    def wait_until(self, condition, timeout_s=200):
        deadline_s = time.monotonic() + timeout_s
        while not condition():
            assert time.monotonic() < deadline_s and self._failure is None
            time.sleep(0.01)

    def _serve(self):
        while not self._is_over:
            try:
                self._wait()
                with self.lock:
                    for board in self._plugged():
                        board.serve()
                    while select.select([self._server], [], [], 0)[0]:
                        with self._server.accept()[0] as connection, suppress(OSError, json.JSONDecodeError):
                            connection.sendall(json.dumps(self._answer(*json.loads(connection.recv(4096)))).encode())
                    for timer in [timer for timer in self._timers if timer[0] <= time.monotonic()]:
                        self._timers.remove(timer)
                        timer[1]()
            except Exception as error:  # The test fails with it when the desk is closed.
                self._failure = self._failure or error

    def _plugged(self):
        return [board for board in self.boards if board.master is not None]

    def _wait(self):
        with self.lock:
            opened = [board for board in self._plugged() if board.is_open]
            running = [board.program for board in self._plugged() if time.monotonic() >= board.busy_until_s]
            readable = [self._server, *(board.master for board in opened)]
            readable += [program.connection for program in running if program and program.connection]
            writable = [board.master for board in opened if board.unsent]
        with suppress(OSError, ValueError):  # The test has just unplugged one.
            select.select(readable, writable, [], 0.02)

    def _answer(self, request, terminal=None, bits=0):
        if request == "list":
            return [
                dict(zip(("vid", "pid"), USB_IDS[board.kind], strict=True))
                | {"device": str(board.path), "serial_number": board.serial, "location": board.location}
                for board in self._plugged()
            ]
        board = next((board for board in self._plugged() if board.terminal == terminal), None)
        if board is None:
            return 0
        bits &= DTR | RTS
        if request == "open":
            board.opens += 1
            if not board.is_open:
                board.is_open = True
                board.set_lines(DTR | RTS)
        elif request != "get":
            board.set_lines({"set": bits, "on": board.lines | bits, "off": board.lines & ~bits}[request])
        return board.lines
