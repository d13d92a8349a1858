"""`gossamer board list --check`, on a loader behind a pty that lets the firmware's own program run on this machine."""

from __future__ import annotations

import contextlib
import mmap
import os
import re
import select
import signal
import socket
import subprocess
import threading
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.hil import Port
from gossamer.hil.check import Findings, Subject, Talk, _as_it_was, _measure
from gossamer.hil.stream import SerialStream
from gossamer.hil.usb import UsbBench
from gossamer.toolchain import ToolchainError, find, find_emulator
from gossamer.twin_emu._checks.selftest import on_qemu
from tests.hil.measure_here import build_measure
from tests.hil.rom import ESP32_PROGRAM, FLASH_BYTES, Rom
from tests.messages import mentions

pytestmark = pytest.mark.long

pytest.importorskip("serial")
pytest.importorskip("esptool", reason="esptool is not installed")
try:
    find()
    find_emulator()
except ToolchainError as missing:
    pytest.skip(str(missing), allow_module_level=True)

FIRST_OF_LOADER = b"\xc0\x00\x08\x24\x00"  # SYNC


class Board(Rom):
    """Be a loader until it is reset, then the program in its flash; power that goes ends the program at once."""

    def __init__(self, path: Path, program: Path) -> None:
        super().__init__(path)
        file = path.with_suffix(".flash")
        file.write_bytes(os.urandom(FLASH_BYTES))
        self._file = file
        with file.open("r+b") as opened:
            self._mapped = mmap.mmap(opened.fileno(), FLASH_BYTES)
        self.flash = self._mapped  # type: ignore[assignment]
        self._command = program
        self._selftest = on_qemu().encode("latin-1")
        self._process: subprocess.Popen[bytes] | None = None
        self._ends = socket.socketpair()  # ours, the program's
        self.resets = 0
        self._is_down, self._is_up = threading.Event(), threading.Event()

    def reset(self) -> None:
        """Start anew what is in the flash."""
        self._is_up.clear()
        self._is_down.set()
        assert self._is_up.wait(10)

    def _start_anew(self) -> None:
        self._is_down.clear()
        self.stop()
        self.resets += 1
        self.program = self._selftest if b"selftest ends" in self.flash[: 1 << 18] else b""
        if not self.program:
            self._close_line()
            self._ends = socket.socketpair()
            mhz = 160 if self.resets > 2 else 240
            words = f"ESP32-S3, MAC 348518aabbcc, {mhz}001 kHz measured"
            line = self._ends[1].fileno()
            environment = {"GS_LINE": str(line), "GS_FLASH": str(self._file), "GS_WORDS": words}
            self._process = subprocess.Popen([self._command], env=environment, pass_fds=[line])
        self._is_up.set()

    def stop(self) -> None:
        """Take its power."""
        if self._process is not None:
            self._process.send_signal(signal.SIGKILL)
            self._process.wait()
            self._process = None

    def run(self) -> None:
        coming = b""
        while not self._ended.is_set():
            if self._is_down.is_set():
                self._start_anew()
            line = self._ends[0]
            for end in select.select([self.master, line], [], [], 0.05)[0]:
                if end is line:
                    self._say(line.recv(1 << 12))
                    continue
                data = os.read(self.master, 1 << 12)
                if FIRST_OF_LOADER in data:
                    self.stop()
                    coming = b""
                if self._process is not None:
                    line.sendall(data)
                elif self.program and FIRST_OF_LOADER not in data:
                    self._say(self.program)
                    self.program = b""
                else:
                    coming = self._take_all(coming + data) or b""
        self.stop()
        self._close_line()
        self._mapped.close()

    def _close_line(self) -> None:
        for end in self._ends:
            end.close()


def test_a_board_is_measured_and_left_as_it_was(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("gossamer.hil.locks._shared_folder", lambda: tmp_path / "locks")
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setattr("gossamer.hil.check.CUTS", 3)
    with Board(tmp_path / "port", build_measure(tmp_path)) as board:

        class Bench(UsbBench):
            def open(self, port: Port, *, reset: bool) -> SerialStream:
                if reset:  # a pty has no control lines
                    board.reset()
                return super().open(port, reset=False)

        monkeypatch.setattr("gossamer.hil.usb.UsbBench", Bench)
        before = bytes(board.flash[:])
        assert main(["boards", "--check", "--port", str(board.path)]) == 0
        assert bytes(board.flash[:]) == before
    out = capsys.readouterr().out
    rows = dict(re.split(r"  +", line, maxsplit=1) for line in out.splitlines() if re.search(r"\S  +\S", line))
    assert rows["chip"].startswith("ESP32-S3")
    assert rows["arithmetic, 240 MHz"] == rows["arithmetic, 160 MHz"] == "26 groups match SPEC.md"
    assert rows["clock, 160 MHz"] == "160,001 kHz measured"
    assert re.match(r"\d+ ms to erase a sector, [\d,]+ KB/s written, [\d,]+ KB/s read", rows["flash"])
    assert re.match(r"192 bytes after [\d.]+ ms", rows["answers"])
    assert re.match(r"[\d,]+ KB/s", rows["from the board"]) and re.match(r"[\d,]+ KB/s", rows["to the board"])
    assert mentions(rows["checkpoints"], "3 resets", "survived")
    assert not list((tmp_path / "state").rglob("*port*"))


def test_what_an_ended_check_left_is_written_back_by_the_next(tmp_path: Path) -> None:
    regions = [(0, 8192), (0x300000, 4096)]
    kept = tmp_path / "kept"
    kept.mkdir()
    with Rom(tmp_path / "port") as board:
        port = Port(str(board.path))
        for at, size_bytes in regions:
            # esptool writes another chip's program only by force
            (kept / f"{at:06x}").write_bytes(ESP32_PROGRAM + os.urandom(size_bytes - len(ESP32_PROGRAM)))
        held = {at: (kept / f"{at:06x}").read_bytes() for at, _ in regions}
        with pytest.raises(KeyboardInterrupt), _as_it_was(port, regions, lambda port, text: None, kept):
            assert board.flash[:8192] == held[0]
            board.flash[:8192] = bytes(8192)
            raise KeyboardInterrupt
        assert all(board.flash[at : at + size_bytes] == held[at] for at, size_bytes in regions)
    assert not kept.exists()


def test_a_program_that_fails_or_is_silent_is_a_finding_and_spoils_no_other(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("gossamer.hil.check._ASK_AGAIN_S", 0.1)
    monkeypatch.setattr("gossamer.hil.check._LONG_S", 0.5)
    answers = {
        b"?": b"ESP32-S3, MAC 348518aabbcc, 160001 kHz measured\n\0",
        b"f": b"fault 29 1077379072\n\0",
        b"p": bytes(192),
    }

    def talk(line: socket.socket) -> None:
        with line, contextlib.suppress(ConnectionError):
            while said := line.recv(1):
                line.sendall(answers.get(said, b""))
                while said == b"r" and line.recv(1 << 12):
                    pass

    def start() -> socket.socket:
        ours, boards = socket.socketpair()
        threading.Thread(target=talk, args=[boards], daemon=True).start()
        return ours

    found = Findings()
    _measure(found, Subject("a", print, start, print))
    rows = dict(found.lines)
    assert rows["flash"] == "FAULT: it says: fault 29 1077379072"
    assert rows["answers"].startswith("192 bytes after")
    assert rows["from the board"].startswith("FAULT: nothing more after 0 bytes")
    assert rows["to the board"].startswith("FAULT: nothing more after 0 bytes") and found.faults == 3


def test_a_line_that_ends_is_not_waited_for() -> None:
    ours, boards = socket.socketpair()
    with boards, pytest.raises(RunError, match="its connection was lost after 0 bytes"):
        boards.shutdown(socket.SHUT_WR)
        Talk(Subject("a", print, lambda: ours, print))
    assert ours.fileno() == -1
