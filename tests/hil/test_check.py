"""`gossamer board list --check`, on a loader behind a pty that lets the firmware's own program run on this machine."""

from __future__ import annotations

import contextlib
import json
import os
import re
import socket
import threading

import pytest

from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.hil.check import Findings, Subject, Talk, _measure
from gossamer.toolchain import ToolchainError, find, find_emulator
from tests.hil.rom import READ_FLASH
from tests.hil.usb_desk import Desk
from tests.hil.usb_desk.programs import Text, usual_firmware
from tests.messages import mentions

pytestmark = pytest.mark.long

pytest.importorskip("serial")
pytest.importorskip("esptool", reason="esptool is not installed")
try:
    find()
    find_emulator()
except ToolchainError as missing:
    pytest.skip(str(missing), allow_module_level=True)


def test_a_board_is_measured_and_left_as_it_was(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("gossamer.hil.check.CUTS", 3)
    with Desk(1) as desk:
        desk.attach(monkeypatch)
        (board,) = desk.boards
        board.flash[:] = before = os.urandom(len(board.flash))
        assert main(["board", "list", "--check", "--port", str(board.path)]) == 0
        assert board.flash[:] == before
        assert not list((desk.folder / "state/gossamer/backups").iterdir())
    out = capsys.readouterr().out
    rows = dict(re.split(r"  +", line, maxsplit=1) for line in out.splitlines() if re.search(r"\S  +\S", line))
    assert rows["chip"].startswith("ESP32-S3")
    assert rows["arithmetic, 240 MHz"] == rows["arithmetic, 160 MHz"] == "26 groups match SPEC.md"
    assert rows["clock, 160 MHz"] == "160,001 kHz measured"
    assert re.match(r"\d+ ms to erase a sector, [\d,]+ KB/s written, [\d,]+ KB/s read", rows["flash"])
    assert re.match(r"192 bytes after [\d.]+ ms", rows["answers"])
    assert re.match(r"[\d,]+ KB/s", rows["from the board"]) and re.match(r"[\d,]+ KB/s", rows["to the board"])
    assert mentions(rows["checkpoints"], "3 resets", "survived")


def test_several_boards_are_checked_and_reported_as_json(capsys, monkeypatch):
    def miscalculating(board):
        program = usual_firmware(board)
        return Text(board, b"selftest ends\n") if isinstance(program, Text) else program

    monkeypatch.setattr("gossamer.hil.check.CUTS", 1)
    with Desk(2, firmware=lambda board: usual_firmware(board, (140_000, 400))) as desk:
        desk.attach(monkeypatch)
        desk.boards[1].firmware = miscalculating
        before = [bytes(board.flash[:]) for board in desk.boards]
        assert main(["board", "list", "--check", "--json"]) == 1
        assert [board.flash[:] for board in desk.boards] == before
        paths = [str(board.path) for board in desk.boards]
    out, err = capsys.readouterr()
    report = json.loads(out)
    assert [(board["port"], board["faults"]) for board in report["boards"]] == [(paths[0], 0), (paths[1], 2)]
    assert not report["passed"] and not report["emulated"] and f"\n{paths[1]}\nchip" in err
    good, bad = (board["findings"] for board in report["boards"])
    assert good["flash"].startswith("140 ms to erase a sector, 640 KB/s written") and "modelled: 70 ms" in good["flash"]
    assert bad["arithmetic, 160 MHz"].startswith("FAULT")


def test_bad_boards_do_not_cost_the_report_of_a_good_one(capsys, monkeypatch):
    def pulled_at_the_second_program(board):
        if b"kHz measured" not in board.flash[:1024]:
            return usual_firmware(board)
        desk.later(0, board.unplug)
        return None

    monkeypatch.setattr("gossamer.hil.check.CUTS", 1)
    monkeypatch.setattr("gossamer.hil.check.CLOCKS_MHZ", (160,))
    monkeypatch.setattr("gossamer.hil.flash.RETURN_S", 0.2)
    with Desk(2) as desk:
        desk.attach(monkeypatch)
        pulled, good, unread = *desk.boards, desk.add("cp2102n").plug()
        pulled.firmware = pulled_at_the_second_program
        unread.spoil = lambda command, times, data: (
            desk.later(0, unread.unplug) or b"" if command == READ_FLASH else data
        )
        good.limit_baud()
        before = good.flash[:]
        paths = [*(str(board.path) for board in desk.boards), str(desk.folder / "absent")]
        assert main(["board", "list", "--check", "--json", *(f"--port={path}" for path in paths)]) == 1
        assert good.flash[:] == before and not unread.written
        assert [path.name for path in (desk.folder / "state/gossamer/backups").iterdir()] == ["34-85-18-ab-cd-00"]
    out, err = capsys.readouterr()
    first, second, third, fourth = (rows := json.loads(out)["boards"])
    assert [row["port"] for row in rows] == paths
    assert "groups match" in first["findings"]["arithmetic, 160 MHz"]
    assert mentions(first["findings"]["restoring"], "FAULT", "not been restored", "34-85-18-ab-cd-00")
    assert second["faults"] == 0 and "survived" in second["findings"]["checkpoints"]
    assert "115,200" in second["warnings"][-1] and second["warnings"][-1] in err and not first["warnings"]
    assert third["faults"] == 1 and "went away" in third["findings"]["backing up"]
    assert fourth["faults"] == 1 and "does not exist" in fourth["findings"]["bootloader"]
    assert f"{paths[0]} has NOT been restored" in err and "was restored" not in err


def test_a_self_test_gives_its_verdict_although_the_flash_is_not_restored(capsys, monkeypatch):
    def pull_at_restoring(port, text):
        if text.startswith("restoring"):
            desk.boards[0].unplug()

    monkeypatch.setattr("gossamer.hil.flash.RETURN_S", 0.2)
    monkeypatch.setattr("gossamer.cli.check_board.print_board", pull_at_restoring)
    with Desk(1) as desk:
        desk.attach(monkeypatch)
        assert main(["board", "selftest", "--port", str(desk.boards[0].path)]) == 1
    assert mentions(capsys.readouterr().out, "FAULT", "not been restored", "26 groups")


@pytest.mark.parametrize("answer", [b"kept 3", b"kept 3 4x", b"kept 3 4 5"])
def test_damaged_numbers_are_a_finding(answer):
    ours, boards = socket.socketpair()
    with boards:
        boards.sendall(b"160001 kHz measured\n\0")
        with contextlib.closing(Talk(Subject("a", print, lambda: ours, print))) as talk:
            boards.sendall(answer + b"\n\0")
            with pytest.raises(RunError, match="corrupted"):
                talk.ask_numbers(b"k", "kept", 2)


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
