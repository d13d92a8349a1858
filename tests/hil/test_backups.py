"""A board that is borrowed for a program of ours gets its own flash back, and never another's."""

import os
import signal
import subprocess
import sys
import threading
import time
from contextlib import suppress

import pytest

from gossamer.errors import RunError
from gossamer.hil.backups import _holds_our_program, borrowed
from gossamer.hil.usb import find_ports
from tests.hil.rom import ESP32_PROGRAM
from tests.hil.usb_desk.runs import upload_sketch
from tests.messages import mentions

long = pytest.mark.long
REGIONS = [(0, 0x4000), (0x300000, 0x1000)]
PROGRAM = b"\xe9 selftest ends" + bytes(range(256)) * 20
BORROW = f"""
import time
from gossamer.hil.backups import borrowed
from gossamer.hil.usb import find_ports
with borrowed(find_ports(), {REGIONS}, print) as (board,):
    board.write([(0, {PROGRAM!r})])
    print("written", flush=True)
    time.sleep(300)
"""


@pytest.fixture
def desk(usb_desk, monkeypatch):
    desk = usb_desk(1, "ch340", firmware=lambda board: None)
    desk.attach(monkeypatch)
    fill(desk.boards[0])
    return desk


def fill(board):
    board.flash[:] = ESP32_PROGRAM + os.urandom(len(board.flash) - len(ESP32_PROGRAM))  # esptool needs force for it.
    return board.flash[:]


def interrupt(desk, number):
    """End a command with a signal after its program has changed the scratch region."""
    with subprocess.Popen([sys.executable, "-c", BORROW], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as command:
        assert b"written\n" in iter(command.stdout.readline, b"")
        desk.boards[0].flash[0x300000:0x300010] = bytes(16)
        while command.poll() is None:  # A runner repeats its signal.
            command.send_signal(number)
            time.sleep(0.3)


def borrow_again():
    said = []
    with borrowed(find_ports(), REGIONS[:1], lambda port, text: said.append(text)):
        pass
    return "\n".join(said)


def backups(desk):
    return sorted(path.name for path in (desk.folder / "state/gossamer/backups").iterdir())


@long
def test_sigterm_restores_the_flash(desk):
    before = desk.boards[0].flash[:]
    interrupt(desk, signal.SIGTERM)
    assert desk.boards[0].flash[:] == before and not backups(desk)


def close_pipe(command, pipe, terminal):
    os.close(pipe)
    command.send_signal(signal.SIGINT)


def close_terminal(command, pipe, terminal):
    os.close(pipe)
    command.send_signal(signal.SIGHUP)


def fill_pipe(command, pipe, terminal):
    """Nobody reads on, as behind `| less`."""
    os.set_blocking(terminal, False)
    with suppress(BlockingIOError):
        while True:
            os.write(terminal, b"x")
    os.set_blocking(terminal, True)
    command.send_signal(signal.SIGINT)


@long
@pytest.mark.parametrize("end", [close_pipe, close_terminal, fill_pipe])
def test_neither_a_lost_output_nor_further_signals_stop_the_restoring(desk, end):
    (board,), before = desk.boards, desk.boards[0].flash[:]
    ours, theirs = os.openpty() if end is close_terminal else os.pipe()
    with subprocess.Popen([sys.executable, "-u", "-c", BORROW], stdout=theirs, stderr=theirs) as command:
        try:
            with open(ours, "rb", closefd=False) as output:
                assert b"written" in map(bytes.strip, output)
            if end is close_pipe:
                board.limit_baud()  # This adds warnings to the messages.
            end(command, ours, theirs)
            desk.wait_until(lambda: command.send_signal(signal.SIGINT) or not backups(desk), 60)
        finally:
            command.kill()
    os.close(theirs)
    if end is fill_pipe:
        os.close(ours)
    assert board.flash[:] == before


@long
def test_a_signal_does_not_stop_the_restoring_of_an_older_backup(desk):
    def interrupt_once(port, text):
        if "interrupted command" in text:
            signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)

    before = desk.boards[0].flash[:]
    interrupt(desk, signal.SIGKILL)
    with pytest.raises(KeyboardInterrupt), borrowed(find_ports(), REGIONS, interrupt_once):
        pass
    assert desk.boards[0].flash[:] == before and not backups(desk)


@long
def test_after_sigkill_only_the_same_board_gets_the_backup(desk):
    (first,), before = desk.boards, desk.boards[0].flash[:]
    interrupt(desk, signal.SIGKILL)
    assert first.flash[: len(PROGRAM)] == PROGRAM and backups(desk) == ["34-85-18-ab-cd-00"]
    assert not (desk.folder / "state/gossamer/backups/34-85-18-ab-cd-00/saved-000000").stat().st_mode & 0o077

    first.unplug()
    second = desk.add("ch340")
    second.location, own = first.location, fill(second)
    second.plug()
    borrow_again()
    assert second.flash[:] == own and backups(desk) == ["34-85-18-ab-cd-00"]

    second.unplug()
    first.location = "3-1"
    first.plug()
    assert "interrupted" in borrow_again()
    assert first.flash[:] == before and not backups(desk)


@long
def test_a_program_that_was_uploaded_meanwhile_stays(desk):
    interrupt(desk, signal.SIGKILL)
    sketch = upload_sketch(desk.boards[0])
    assert mentions(borrow_again(), "warning", "stays unused")
    (kept,) = backups(desk)
    assert desk.boards[0].flash[:0x10000] == sketch and kept.startswith("34-85-18-ab-cd-00-")


@long
def test_a_board_that_is_swapped_during_the_work_is_not_written(desk):
    (first,) = desk.boards
    second = desk.add("ch340")
    second.location, own = first.location, fill(second)
    with pytest.raises(RunError, match="has not been restored"), borrowed(find_ports(), REGIONS, print) as (board,):
        with pytest.raises(ValueError, match="outside the backup"):
            board.write([(0x3000, bytes(0x1001))])
        first.unplug()
        second.plug()
        board.write([(0, PROGRAM)])
    assert second.flash[:] == own


@long
def test_a_renamed_board_is_restored_and_the_device_with_its_name_is_left_alone(desk):
    (board,), before = desk.boards, desk.boards[0].flash[:]
    with borrowed(find_ports(), REGIONS, print) as (lent,):
        lent.write([(0, PROGRAM)])
        board.unplug()
        other = desk.add("ftdi", is_chip=False).plug()
        with pytest.raises(RunError, match="another device has its name"):
            lent.write([(0, PROGRAM)])
        board.plug()
    assert board.flash[:] == before and other.opens == 0


@long
@pytest.mark.parametrize(("kind", "is_restored"), [("cp2102n", True), ("ch340", False)])
def test_a_backup_of_an_earlier_release_needs_a_serial_number(usb_desk, monkeypatch, kind, is_restored):
    desk = usb_desk(1, kind, firmware=lambda board: None)
    desk.attach(monkeypatch)
    (board,) = desk.boards
    folder = desk.folder / "state/gossamer/checked-boards" / (board.serial or "1-2-1")
    folder.mkdir(parents=True)
    (folder / "000000").write_bytes(saved := os.urandom(0x4000))
    board.flash[: len(PROGRAM)] = PROGRAM
    said = borrow_again()
    assert (board.flash[:0x4000] == saved) == is_restored != folder.exists()
    assert mentions(said, "warning", str(folder)) != is_restored


@pytest.mark.parametrize(
    ("first", "second", "is_ours"),
    [
        (b"ours", b"more", True),
        (b"ours", b"old2", True),  # Writing was cut short.
        (b"ou\xff\xff", b"\xff\xff\xff\xff", True),
        (b"old1", b"ol\xff\xff", True),  # So was restoring.
        (b"old1", b"old2", False),  # The owner has uploaded the same program again.
        (b"ours", b"new2", False),
        (b"new1", b"more", False),
    ],
)
def test_what_counts_as_our_program(first, second, is_ours):
    saved = {0: [b"old1"], 1: [b"old2"], 2: [b"old3"]}
    written = {0: [b"test", b"ours"], 1: [b"more"], 2: [b"\xff" * 4]}
    assert _holds_our_program({0: [first], 1: [second], 2: [b"data"]}, saved, written) == is_ours
