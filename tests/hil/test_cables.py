"""Requests to a bootloader survive damaged packets and slow cables, and say so."""

import os
import signal
import threading
import time

import pytest

from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.hil import Port, flash
from gossamer.hil.cables import CableLog, logging_cables
from gossamer.hil.diagnosis import LoaderError, explain
from gossamer.hil.flash import ask_chip, side_by_side, survey_board, write_in_order
from gossamer.hil.usb import find_ports
from gossamer.toolchain import EsptoolError
from tests.hil.rom import CHANGE_BAUD, MD5, MEM_DATA, READ_FLASH, REG_READ, SECURITY
from tests.messages import mentions

long = pytest.mark.long
FAST, SLOW = 460_800, 115_200
DATA = bytes(range(256)) * 20


@pytest.fixture
def desk(usb_desk, monkeypatch):
    desk = usb_desk(firmware=lambda board: None)
    desk.attach(monkeypatch)
    monkeypatch.setattr("gossamer.hil.usb._asked", {})
    (desk.folder / "esptool.cfg").write_text("[esptool]\ntimeout = 1\n")
    monkeypatch.setenv("ESPTOOL_CFGFILE", str(desk.folder / "esptool.cfg"))
    return desk


def command(work, **options):
    """Do something as one command, and return its warnings."""
    warnings = []
    with logging_cables(CableLog(lambda port, text: warnings.append(text), **options)):
        work()
    return warnings


def spoil_once(board, wanted, change, when=lambda data: True):
    def spoil(number, times, data):
        if number != wanted or not when(data):
            return data
        board.spoil = lambda number, times, data: data
        return change(data)

    board.spoil = spoil


def cut(data):
    return data[:5]


@long
@pytest.mark.parametrize(
    ("number", "change", "when"),
    [
        pytest.param(MEM_DATA, cut, bool, id="stub"),
        pytest.param(CHANGE_BAUD, cut, bool, id="rate"),
        pytest.param(READ_FLASH, cut, bool, id="read"),
        pytest.param(SECURITY, lambda data: data.replace(b"\x09", b"\x0d"), bool, id="chip id"),
        pytest.param(REG_READ, lambda data: data.replace(b"\xcd", b"\xcc"), lambda data: b"\xcd\xab" in data, id="MAC"),
    ],
)
def test_a_read_survives_one_damaged_answer(desk, number, change, when):
    board = desk.add("cp2102n").plug()
    board.flash[0x300000 : 0x300000 + len(DATA)] = DATA
    spoil_once(board, number, change, when)

    def read():
        facts, contents = survey_board(*find_ports(), [(0x300000, len(DATA))])
        assert (facts["mac"], contents) == (board.mac, [DATA])

    (warning,) = command(read)
    assert mentions(warning, "repeated after 1 failure")
    assert not (desk.folder / "state/gossamer/slow-ports").exists()


@long
def test_a_damaged_flash_size_does_not_make_a_backup_blank(desk):
    board = desk.add().plug()
    board.flash[0x300000:0x300004] = b"mine"
    seen = []

    def shrink(number, times, data):
        """Change 4 MB to 1 MB in the reading that esptool keeps, which follows its test of the connection."""
        seen.extend([data] if b"\xef\x40\x16" in data and board.is_stub else [])
        return data.replace(b"\xef\x40\x16", b"\xef\x40\x14") if len(seen) == wrong else data

    board.spoil, wrong = shrink, 0
    survey_board(*find_ports(), [])
    wrong = 2 * len(seen)  # The last reading of the next request.
    assert survey_board(*find_ports(), [(0x300000, 4)])[1] == [b"mine"]


@long
def test_a_write_is_repeated_if_its_verification_fails(desk):
    board = desk.add().plug()
    spoil_once(board, MD5, lambda data: data[:9] + bytes(4) + data[13:], lambda data: bool(board.written))
    (warning,) = command(lambda: write_in_order(*find_ports(), board.mac, [(0x1000, DATA)], lambda *_: None))
    assert board.flash[0x1000 : 0x1000 + len(DATA)] == DATA and mentions(warning, "1 failure", "read back differs")


@long
def test_the_question_for_the_chip_is_repeated(desk, capsys):
    board = desk.add("ch340").plug()
    spoil_once(board, REG_READ, cut, lambda data: b"\xcd\xab" in data)
    assert ask_chip(*find_ports()) == ("ESP32-S3", board.mac)
    assert mentions(capsys.readouterr().err, f"warning: {board.path}", "1 failure")


def test_a_program_with_tinyusb_is_named_without_a_reset(desk, capsys):
    board = desk.add("tinyusb", is_chip=False).plug()
    assert main(["board", "list", "--check"]) == 1
    out = capsys.readouterr().out
    assert mentions(out, "FAULT", "TinyUSB", "303a:4001", "hold BOOT") and "cable" not in out and board.opens == 0
    assert main(["board", "list", "--seconds", "0.1"]) == 0
    assert "TinyUSB" in capsys.readouterr().out


@pytest.mark.parametrize("heard", [b"", b"rst:0x1 (POWERON)"])
def test_an_unknown_error_is_quoted_once_and_in_one_line(heard):
    error = explain(Port("/dev/x"), EsptoolError(f"Something new.\nIt has {'many ' * 40}words.", "/dev/x"), heard)
    assert str(error).count("Something new") == 1 and "words." in error.what and "\n" not in str(error)
    assert ("seen: rst:0x1" in error.what) == bool(heard)


class Script:
    """Stand in for esptool. Each step is a failure: how far the attempt gets, and its error."""

    def __init__(self):
        self.steps, self.rates, self.timeouts_s, self.mac = [], [], [], "34:85:18:00:00:01"

    def __call__(self, request, where, timeout_s, heard):
        self.rates.append(request["baud"])
        self.timeouts_s.append(timeout_s)
        reached, error = self.steps.pop(0) if self.steps else ("rate", None)
        if reached != "port":
            heard({"chip": "ESP32-S3", "mac": self.mac})
        if reached == "rate" and request["baud"] > SLOW:
            heard({"baud": request["baud"]})
        if error:
            raise EsptoolError(error, where)


@pytest.fixture
def script(desk, monkeypatch):
    desk.add("ch340").plug()
    monkeypatch.setattr(flash, "esptool", script := Script())
    monkeypatch.setattr(flash, "listen", lambda port: b"")
    return script


def write(mac=""):
    write_in_order(*find_ports(), mac, [(0, DATA)], lambda *_: None)


GARBLED = ("rate", "Invalid head of packet (0x24)")
EARLY = ("loader", "Packet content transfer stopped")
GONE = ("port", "Could not open it, the port is busy or doesn't exist. ([Errno 2] No such file or directory)")
SILENT = ("port", "Failed to connect to Espressif device: No serial data received.")
NOISE = ("port", "Failed to connect to Espressif device: Invalid head of packet (0x24)")


@pytest.mark.parametrize(
    ("steps", "rates", "warnings"),
    [
        ([], [FAST], []),
        ([GARBLED], [FAST] * 2, ["1 failure"]),
        ([GARBLED] * 3, [FAST, FAST, SLOW, SLOW], ["3 failures", "115,200 baud"]),
        ([EARLY] * 3, [FAST] * 4, ["3 failures"]),
        ([EARLY, GARBLED, GARBLED], [FAST, FAST, FAST, SLOW], ["3 failures", "115,200 baud"]),
        ([GONE], [FAST] * 2, []),
        ([("rate", "device disconnected")] * 2, [FAST] * 3, ["went away"]),
        ([NOISE], [FAST] * 2, ["garbled"]),
        ([GARBLED, SILENT], [FAST] * 3, ["2 failures"]),
    ],
)
def test_only_two_failures_at_the_high_rate_lower_it(script, steps, rates, warnings):
    script.steps = list(steps)
    said = command(write)
    assert script.rates == rates
    assert all(mentions(text, words) for text, words in zip(said, warnings, strict=True))
    assert (script.timeouts_s[-1] > script.timeouts_s[0]) == (SLOW in rates)


@pytest.mark.parametrize(
    ("step", "mac", "attempts", "words"),
    [
        (GARBLED, "", 4, "4 attempts, the last at 115,200 baud"),
        (SILENT, "", 1, "nothing answers"),
        (SILENT, "34:85:18:00:00:01", 2, "nothing answers"),
        (NOISE, "", 2, "garbled"),
        (("loader", "it is an ESP32-C3, not an ESP32-S3"), "", 2, "not supported"),
        (("rate", "took more than 40 s"), "", 1, "took more than"),
        (("port", "[Errno 13] Permission denied"), "", 1, "dialout"),
    ],
)
def test_a_lasting_failure_ends_the_attempts(script, desk, step, mac, attempts, words):
    script.steps = [step] * 9
    with pytest.raises(RunError, match=words) as raised:
        write(mac)
    assert len(script.rates) == attempts and isinstance(raised.value, LoaderError) == (step[0] != "port")
    assert not (desk.folder / "state/gossamer/slow-ports").exists()


@pytest.mark.parametrize("ending", ["a day", "a check", "another board"])
def test_a_slow_board_is_remembered_with_a_warning_until(script, desk, ending):
    script.steps = [GARBLED] * 2
    assert len(command(lambda: (write(), write()))) == 2 and script.rates == [FAST, FAST, SLOW, SLOW]
    (mark,) = (desk.folder / "state/gossamer/slow-ports").iterdir()
    os.utime(mark, (time.time() - 23 * 3600,) * 2)
    (warning,) = command(lambda: (write(), write()))
    assert mentions(warning, "115,200", "board list --check") and script.rates[4:] == [SLOW, SLOW]
    assert time.time() - mark.stat().st_mtime > 22 * 3600  # Using it does not prolong it.

    if ending == "a day":
        os.utime(mark, (time.time() - 25 * 3600,) * 2)
    elif ending == "a check":
        assert command(write, recalls=False) == []
    else:
        script.mac = "34:85:18:00:00:02"
        assert command(write) == []
    assert command(write) == [] and script.rates[-1] == FAST and not mark.exists()


def test_an_interrupt_also_ends_an_attempt_that_begins_after_it(monkeypatch):
    ends = threading.Semaphore(0)
    monkeypatch.setattr(flash, "end_esptool", ends.release)
    were_ended = []

    def work(port):
        if port.path == "second":
            signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)
        else:
            were_ended.extend(ends.acquire(timeout=5) for _ in range(2))

    with pytest.raises(KeyboardInterrupt):
        side_by_side(work, [Port("first"), Port("second")])
    assert were_ended == [True, True]
