"""An open port: its control lines, and what becomes of it when the board starts anew."""

from __future__ import annotations

import os
import pty
import socket
import termios
import threading
import time
import tty
from collections.abc import Callable, Iterator
from itertools import groupby
from pathlib import Path
from typing import Any

import pytest

from gossamer.hil import Port
from gossamer.hil.locks import Locks
from gossamer.hil.stream import GREETING, SerialStream, gather, user_of
from gossamer.hil.usb import UsbBench

serial = pytest.importorskip("serial")


class Plug:
    """Be a pty at a path that stays the same, as udev names it."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.push()

    def push(self) -> None:
        self.master, self.slave = pty.openpty()
        tty.setraw(self.slave)
        self.path.symlink_to(os.ttyname(self.slave))

    def pull(self) -> None:
        self.path.unlink()
        os.close(self.master)
        os.close(self.slave)


@pytest.fixture
def plug(tmp_path: Path) -> Plug:
    return Plug(tmp_path / "port")


@pytest.fixture
def bench(tmp_path: Path) -> Iterator[UsbBench]:
    made = UsbBench(locks=Locks(tmp_path / "locks"))
    yield made
    made.close()


def test_a_port_without_control_lines_is_opened_and_its_board_cannot_be_reset(plug: Plug, bench: UsbBench) -> None:
    """A pty answers DTR and RTS with OSError 25."""
    stream = bench.open(Port(str(plug.path)), reset=True)
    assert stream.reset() is False
    os.write(plug.master, b"half a li")
    assert stream.gather(5, lambda said: said.endswith(b"li")) == b"half a li"
    stream.close()


def test_the_greeting_is_the_frame_that_the_firmware_expects() -> None:
    assert GREETING == b"\0\nGOSSAMER?\0"  # as in tests/node/line_faults.c


def test_a_board_that_takes_no_more_prompts_is_still_heard() -> None:
    ours, boards = socket.socketpair()
    with ours, boards:
        ours.setblocking(False)
        with pytest.raises(BlockingIOError):
            while True:
                ours.send(bytes(4096))
        boards.sendall(b"selftest ends")
        assert gather(ours, 2, lambda said: said != b"", prompt=GREETING) == b"selftest ends"


def test_opening_a_port_resets_nothing_and_a_reset_starts_the_program(
    plug: Plug, monkeypatch: pytest.MonkeyPatch
) -> None:
    """EN is low while RTS is up and DTR is not; IO0, which asks for the loader, while DTR is up and RTS is not."""
    lines = {"dtr": True, "rts": True}  # as Linux leaves them
    seen: list[str] = []

    def setter(line: str) -> Callable[[Any], None]:
        def update(port: Any) -> None:
            lines[line] = getattr(port, f"_{line}_state")
            en, io0 = not (lines["rts"] and not lines["dtr"]), not (lines["dtr"] and not lines["rts"])
            seen.append("run" if en and io0 else "reset" if not en else "io0")

        return update

    monkeypatch.setattr(serial.Serial, "_update_dtr_state", setter("dtr"))
    monkeypatch.setattr(serial.Serial, "_update_rts_state", setter("rts"))
    stream = SerialStream(str(plug.path), 115200)
    assert seen == ["io0", "run"]
    assert stream.reset() and [state for state, _ in groupby(seen[2:])] == ["reset", "run"]
    stream.close()


def test_a_reset_works_with_the_usb_driver_of_windows(plug: Plug, monkeypatch: pytest.MonkeyPatch) -> None:
    """usbser.sys passes RTS on only when DTR is written (https://github.com/espressif/esptool/issues/290)."""
    passed_on: list[tuple[bool, bool]] = []
    monkeypatch.setattr(serial.Serial, "_update_rts_state", lambda port: None)
    monkeypatch.setattr(serial.Serial, "_update_dtr_state", lambda port: passed_on.append((port.rts, port.dtr)))
    stream = SerialStream(str(plug.path), 115200)
    assert stream.reset()
    stream.close()
    assert passed_on == [(False, False), (True, False), (False, False)]


@pytest.mark.parametrize("number", ["", "34:85:18:AA:BB:CC"])
def test_a_port_that_goes_away_with_the_reset_is_opened_again(
    number: str, plug: Plug, bench: UsbBench, monkeypatch: pytest.MonkeyPatch
) -> None:
    def reset(stream: SerialStream) -> bool:
        plug.pull()
        resets.append(stream)
        threading.Timer(0.3, plug.push).start()
        return True

    resets: list[SerialStream] = []
    monkeypatch.setattr(SerialStream, "reset", reset)
    stream = bench.open(Port(str(plug.path), number), reset=True)
    os.write(plug.master, b"hello")
    assert stream.gather(5, lambda said: len(said) >= 5) == b"hello"
    assert len(resets) == 1
    stream.close()


def test_a_port_that_stays_away_is_told_in_time(plug: Plug, bench: UsbBench, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("gossamer.hil.usb.RETURN_S", 0.5)
    monkeypatch.setattr(SerialStream, "reset", lambda stream: plug.pull())
    began_s = time.monotonic()
    with pytest.raises(OSError, match="No such file"):
        bench.open(Port(str(plug.path)), reset=True)
    assert time.monotonic() - began_s < 10


def test_a_port_that_breaks_while_it_is_opened_is_no_riddle(plug: Plug, monkeypatch: pytest.MonkeyPatch) -> None:
    """What termios raises is no OSError, and comes through pyserial."""

    def flush(*_: object) -> None:
        raise termios.error(5, "Input/output error")

    monkeypatch.setattr(termios, "tcflush", flush)
    with pytest.raises(OSError, match="Input/output error"):
        SerialStream(str(plug.path), 115200)


def test_who_has_a_port_open_only_until_it_is_loaded_does_not_use_it(monkeypatch: pytest.MonkeyPatch) -> None:
    """Between fork and exec, a program that we start has all that we have open."""
    looks = iter(
        [{"python (process 7)", "picocom (process 8)"}, {"picocom (process 8)"}, {"python (process 9)"}, set()]
    )
    monkeypatch.setattr("gossamer.system.system.port_users", lambda real: next(looks))
    assert user_of("/dev/nothing") == "picocom (process 8)"
    assert user_of("/dev/nothing") == ""


def test_a_closed_port_opens_again_while_a_starting_child_process_still_has_it(plug):
    stream = SerialStream(str(plug.path), 115200)
    inherited = os.dup(stream.fileno())  # as between fork and exec, in another thread
    stream.close()
    try:
        SerialStream(str(plug.path), 115200).close()
    finally:
        os.close(inherited)
