"""Whole runs on mock USB boards, through the real esptool and pyserial."""

import os
import signal
import subprocess
import sys
import time
from pathlib import Path
from xml.etree import ElementTree

import pytest

import gossamer as gs
from gossamer.toolchain import find
from tests.hil.rom import CHANGE_BAUD, MD5
from tests.hil.usb_desk.programs import node_program, usual_firmware
from tests.hil.usb_desk.runs import RUN, boot_loop, in_round, json_of, upload_sketch
from tests.messages import mentions

pytestmark = [pytest.mark.long, pytest.mark.realtime]

PANIC = b"\r\nGuru Meditation Error: Core  1 panic'ed (LoadProhibited).\r\nBacktrace: 0x42001234\r\nRebooting...\r\n"
SAME = ("--equal-to", "sim")


@pytest.fixture(autouse=True)
def _simulated(usb_desk):
    find()
    node_program()
    gs.run("small.toml", out="sim")


def write_desk(board, power, folder="."):
    Path(folder, "boards.toml").write_text(f'[[board]]\nnode = 0\nserial = "{board.serial}"\npower = {power}\n')


def power_socket(desk, board):
    """Return a command that makes the desk cut a board's power, and the file in which it notes each call."""
    calls = Path("calls").absolute()
    handled = 0

    def watch():
        nonlocal handled
        if calls.exists() and len(calls.read_text()) > handled:
            handled += 1
            board.unplug()
            board.plug()
            Path("done").touch()
        desk.later(0.05, watch)

    watch()
    Path("cycle.py").write_text(
        "import os, time\nwith open('calls', 'a') as file: file.write('x')\n"
        "while not os.path.exists('done'): time.sleep(0.02)\nos.remove('done')\n"
    )
    return f'["{sys.executable}", "cycle.py"]', calls


def test_panics_are_counted_with_their_cause_and_fail_a_threshold(usb_desk):
    def panic(board, number):
        if number in (1, 3):
            board.print(PANIC)
            board.boot("0xc (RTC_SW_CPU_RST)")

    desk = usb_desk(2)
    desk.boards[1].on_round = panic
    code, said = desk.run(*RUN, *SAME, "-o", "out", "--json", "--junit", "passed.xml")
    cause = "2 unscheduled restarts", "node 1", "round 3", "LoadProhibited", "RTC_SW_CPU_RST"
    assert code == 0 and any(mentions(warning, *cause) for warning in json_of(said)["warnings"]), said
    report = Path("passed.xml").read_text()
    assert mentions(report, *cause) and "no node was lost" not in report

    assert desk.run("run", "out", "--max-restarts", 2)[0] == 0
    code, said = desk.run("run", "out", "--max-restarts", 1, "--json", "--junit", "failed.xml")
    (check,) = [check for check in json_of(said)["checks"] if not check["passed"]]
    assert code == 3 and (check["name"], check["measured"], check["limit"]) == ("--max-restarts", 2, 1)
    assert mentions(ElementTree.parse("failed.xml").find("testcase/failure").text, *cause)


def test_boards_that_are_named_by_mac_run_unflashed_and_a_panic_before_the_hello_counts(usb_desk):
    def panic_once(board):
        if board.is_open:
            board.firmware = usual_firmware
            desk.later(0.3, lambda: (board.print(PANIC), board.boot("0xc (RTC_SW_CPU_RST)")))

    desk = usb_desk(2, "cp2102n")
    Path("boards.toml").write_text(f'[[board]]\nnode = 0\nmac = "{desk.boards[1].mac}"\n')
    assert desk.run("board", "flash", "small.toml")[0] == 0
    code, said = desk.run(*RUN, *SAME, "--no-flash", "--max-restarts", 0, "-o", "out")
    assert code == 0, said

    def after_flashing(board):
        return panic_once(board) if board.resets == resets_of_a_run else usual_firmware(board)

    desk.boards[0].resets = 0
    assert desk.run(*RUN, "-o", "counted")[0] == 0
    resets_of_a_run, desk.boards[0].resets, desk.boards[0].firmware = desk.boards[0].resets, 0, after_flashing
    code, said = desk.run(*RUN, "--max-restarts", 0, "-o", "crashed")
    assert code == 3 and mentions(said, "1 unscheduled restart: node 1 in round 0", "LoadProhibited"), said


def test_scheduled_restarts_and_a_bridge_with_flow_control_count_for_nothing(usb_desk):
    desk = usb_desk(2, "cp2102c")
    fault = 'faults.event=[{at="round 2", do="restart", nodes=[1]}]'
    code, said = desk.run(*RUN, "--set", fault, "--max-restarts", 0, "-o", "out")
    assert code == 0 and "no unscheduled restart" in said, said
    assert desk.boards[1].resets == desk.boards[0].resets + 1


def test_a_board_that_does_not_boot_is_quoted_after_two_starts(usb_desk):
    desk = usb_desk(2)
    desk.boards[1].firmware = boot_loop
    code, said = desk.run(*RUN, "--set=hil.patience_s=4", "-o", "out")
    error = said.splitlines()[-1]
    assert code == 2 and mentions(error, "node 1", "twice", "Invalid image block", "TG0WDT_SYS_RST", "--check"), said
    assert said.count("lost node 1") == 2


def test_a_run_overcomes_a_slow_cable_a_damaged_packet_and_a_download_mode(usb_desk):
    def damage_first_verification(command, times, data):
        if command != MD5 or not strapped.written or damaged:
            return data
        damaged.append(data)
        return data[:9] + bytes(4) + data[13:]

    desk = usb_desk()
    strapped, slow, damaged = desk.add().plug(), desk.add("cp2102n").plug(), []
    slow.limit_baud()
    strapped.spoil, strapped.on_round = damage_first_verification, in_round(2, type(strapped).latch_download_mode)
    code, said = desk.run(*RUN, *SAME, "--set=hil.patience_s=4", "-o", "out", "--json")
    assert code == 0 and strapped.watchdog_resets == 1, said
    for words in (slow.serial, "2 failures"), (slow.serial, "115,200"), (strapped.serial, "1 failure"):
        assert sum(mentions(warning, *words) for warning in json_of(said)["warnings"]) == 1, said
    assert slow.commands.count(CHANGE_BAUD) == 2

    strapped.latch_download_mode()
    code, said = desk.run(*RUN, *SAME, "--no-flash", "--max-restarts", 0, "-o", "unflashed")
    assert code == 0 and (strapped.watchdog_resets, slow.watchdog_resets) == (2, 0), said


def test_a_flood_does_not_hide_the_last_words(usb_desk):
    def die(board):
        board.print(b"".join(b"\0\xffW (%d) i2c: timed out\0" % number for number in range(30_000)))
        board.print(b"\r\nE BOD: Brownout detector was triggered\r\n")  # No delimiter follows.
        board.halt()
        unplug_when_sent(board)

    def unplug_when_sent(board):
        desk.later(0.5, (lambda: unplug_when_sent(board)) if board.unsent else board.unplug)

    desk = usb_desk(2)
    desk.boards[1].on_round = in_round(2, die)
    code, said = desk.run(*RUN, "--set=hil.return_s=1", "-o", "out")
    assert code == 2 and mentions(said.splitlines()[-1], "no port", "Brownout"), said
    log = Path("out/nodes/node-00001.log").read_text()
    assert mentions(log, "W (0) ", "omitted", "W (29999) ", "Brownout") and "W (25000) " not in log


@pytest.mark.parametrize("kind", ["jtag", "ch340"])
def test_named_ports_follow_boards_that_change_names_and_sockets(usb_desk, kind):
    def replug(_):
        for board in desk.boards:
            board.unplug()
        first.location, second.location = second.location, first.location
        desk.later(0.5, lambda: [board.plug() for board in (other, second, first)])

    desk = usb_desk(2, kind)
    first, second = desk.boards
    other = desk.add("ch340", is_chip=False).plug()
    second.on_round = in_round(2, replug)
    code, said = desk.run(*RUN, *SAME, "--port", first.path, "--port", second.path, "-o", "out")
    assert code == 0 and "2 unscheduled restarts" in said, said
    assert first.path.name == "ttyACM2" and other.opens == 0


def test_other_devices_are_left_alone_and_foreign_firmware_needs_consent(usb_desk):
    desk = usb_desk(2, "cp2102n")
    supply = desk.add("ftdi", is_chip=False)
    supply.serial = "A50285BI"  # It sorts first.
    supply.plug()
    code, said = desk.run("board", "flash", "small.toml")
    assert code == 0 and "warning" not in said, said
    code, said = desk.run(*RUN, *SAME, "--no-flash", "-o", "unflashed")
    assert code == 0, said

    sketch = upload_sketch(desk.boards[1])  # The node's identity stays behind it.
    ours, theirs = os.openpty()
    os.write(ours, b"n\n")
    code, said = desk.run(*RUN, "-o", "refused", stdin=theirs)
    os.close(ours), os.close(theirs)
    assert code == 2 and mentions(said, "other firmware", "[y/N]") and desk.boards[1].flash[:0x10000] == sketch, said

    calibrate = "board", "calibrate", "small.toml", "--on", "hil"
    for command in (*RUN, "-o", "unasked"), ("board", "flash", "small.toml"), calibrate:
        code, said = desk.run(*command, stdin=subprocess.DEVNULL)
        assert code == 2 and mentions(said, desk.boards[1].mac, "other firmware", "--yes"), said
        assert desk.boards[1].flash[:0x10000] == sketch

    for command in calibrate, ("board", "flash", "small.toml"):
        desk.boards[1].flash[:0x10000] = sketch
        code, said = desk.run(*command, "--yes")
        assert code == 0 and desk.boards[1].flash[:0x10000] != sketch, said
    code, said = desk.run(*RUN, *SAME, "-o", "out")
    assert code == 0 and "other firmware" not in said, said
    assert supply.opens == 0


def test_python_overwrites_foreign_firmware_only_with_consent(usb_desk, monkeypatch):
    desk = usb_desk(2)
    desk.attach(monkeypatch)
    sketch = upload_sketch(desk.boards[1])
    with pytest.raises(gs.GossamerError, match="other firmware"):
        gs.run("small.toml", "hil", show=False)
    assert desk.boards[1].flash[:0x10000] == sketch
    assert gs.run("small.toml", "hil", yes=True, show=False).rounds == 5


def test_a_second_job_takes_the_free_boards_and_keeps_them_when_it_resumes(usb_desk):
    desk = usb_desk(5)
    hold = in_round(1, lambda board: setattr(board, "busy_until_s", time.monotonic() + 500))
    desk.boards[0].on_round = desk.boards[3].on_round = hold
    first = desk.start(*RUN, *SAME, "--max-restarts", 0, "-o", "first")
    desk.wait_until(lambda: 1 in desk.boards[0].rounds)
    with open(os.open(desk.boards[2].path, os.O_RDWR | os.O_NOCTTY)) as port:
        monitor = subprocess.Popen(["sleep", "300"], stdin=port)
    try:
        second = desk.start(*RUN, "-o", "second")
        desk.wait_until(lambda: 1 in desk.boards[3].rounds)
        code, said = desk.run(*RUN, "-o", "third")
        assert code == 2 and all(words in said for words in ("2 boards are needed", "in use by process", "sleep")), said
    finally:
        monitor.kill(), monitor.wait()
    second.send_signal(signal.SIGTERM)
    desk.wait_until(lambda: "stopping" in Path(second.output.name).read_text())
    desk.boards[0].busy_until_s = desk.boards[3].busy_until_s = 0
    assert desk.finish(first)[0] == 0 and desk.finish(second)[0] == 130
    opens = [board.opens for board in desk.boards[:3]]
    code, said = desk.run(*RUN, *SAME, "-o", "second", "--resume")
    assert code == 0 and "replaced" not in said and opens == [board.opens for board in desk.boards[:3]], said
    assert desk.boards[2].opens == 0


def test_power_is_switched_when_a_reset_does_not_help(usb_desk):
    def hang(board):
        board.halt()
        board.is_hung = True

    desk = usb_desk(2)
    board = desk.boards[0]
    command, calls = power_socket(desk, board)
    write_desk(board, command)
    board.unplug()  # It is missing at the start, hangs in round 1, and drops off the bus in round 3.
    board.on_round = lambda board, number: {1: hang, 3: type(board).unplug}.get(number, id)(board)
    code, said = desk.run(*RUN, *SAME, "--set=hil.patience_s=5", "--set=hil.return_s=4", "-o", "out")
    assert code == 0 and calls.read_text() == "xxx" and said.count("switching its power") == 3, said


def test_a_run_folder_cannot_run_a_command(usb_desk):
    desk = usb_desk(2)
    write_desk(desk.boards[0], f'"touch {Path("ran").absolute()}"', "sim")
    desk.boards[0].firmware = lambda board: None
    code, said = desk.run("run", "experiment.toml", "--on", "hil", "--set=hil.patience_s=3", "-o", "../out", cwd="sim")
    assert code == 2 and mentions(said, "in a run folder", "ignored", "it said") and not Path("ran").exists(), said
