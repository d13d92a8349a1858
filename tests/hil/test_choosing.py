"""Which ports become nodes, and what boards.toml may say about their power."""

import hashlib
import os
import subprocess
import sys
import time
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import pytest

from gossamer.errors import ExperimentError, RunError
from gossamer.hil import Port
from gossamer.hil.boards_file import read_desk, read_switches
from gossamer.hil.choosing import Choice, choose_boards, free_boards, switch_on_missing
from gossamer.hil.idf.contents import read_board
from gossamer.hil.locks import Locks
from gossamer.hil.power import PowerSwitch
from gossamer.hil.silent_ports import note_answer
from gossamer.hil.usb import UsbBench
from gossamer.system import system
from tests.messages import mentions


@pytest.fixture
def desk(usb_desk, monkeypatch):
    desk = usb_desk(firmware=lambda board: None)
    desk.attach(monkeypatch)
    monkeypatch.setattr("gossamer.hil.usb._asked", {})
    return desk


def choose(desk, nodes, **choice):
    """Return the numbers of the chosen boards, those of the ports that were asked, and the notes."""
    asked, said = [], []

    def read(port):
        (number,) = [number for number, board in enumerate(desk.boards) if str(board.path) == port.path]
        asked.append(number)
        if not desk.boards[number].is_chip:
            raise RunError("nothing answers", str(port))
        return SimpleNamespace(mac=desk.boards[number].mac, number=number)

    bench = UsbBench()
    try:
        chosen = choose_boards(bench, Choice(**choice), nodes, read, said.append)
    finally:
        bench.close()
    return [reading.number for _, reading in chosen.values()], sorted(asked), "\n".join(said)


def test_the_likeliest_ports_are_asked_and_nodes_keep_the_order_of_serial_numbers(desk):
    for kind, serial in ("ftdi", "0A"), ("cp2102n", "0B"), ("cp2102n", "0C"), ("jtag", None):
        board = desk.add(kind)
        board.serial = serial or board.serial
        board.plug()
    assert choose(desk, 1)[:2] == ([3], [3])
    assert choose(desk, 2)[:2] == ([1, 3], [1, 3])
    assert choose(desk, 4)[0] == [0, 1, 2, 3]
    assert choose(desk, 2, wanted={1: "0A"}, earlier={0: "0C", 1: "0B"})[0] == [2, 0]
    assert choose(desk, 2, wanted={1: "0C"}, earlier={0: "0C"})[0] == [3, 2]


def test_a_silent_adapter_is_passed_over_and_asked_last_from_then_on(desk):
    for is_chip in False, True, True:
        desk.add("cp2102n", is_chip=is_chip).plug()
    chosen, asked, said = choose(desk, 2)
    assert (chosen, asked) == ([1, 2], [0, 1, 2]) and mentions(said, "bridge00", "not used", "nothing answers")
    assert choose(desk, 2) == ([1, 2], [1, 2], "")
    with pytest.raises(RunError, match=r"bridge00.*nothing answers.*3 boards are needed"):
        choose(desk, 3)
    with pytest.raises(RunError, match=r"^[^\n]*bridge00[^\n]*nothing answers$"):
        choose(desk, 1, wanted={0: "bridge00"})
    deferred = []
    assert choose(desk, 3, defer=deferred.append)[0] == [1, 2] and "bridge00" in str(*deferred)
    desk.boards[0].is_chip = True
    assert choose(desk, 3)[0] == [0, 1, 2] and choose(desk, 1)[0] == [0]


def test_a_board_with_two_cables_is_one_board_for_all_jobs(desk):
    own, bridge, other = desk.add("jtag").plug(), desk.add("cp2102n").plug(), desk.add("ftdi").plug()
    bridge.mac = own.mac
    assert choose(desk, 2)[0] == [0, 2]
    job = Locks()
    job.take(Port("", own.serial))
    chosen, asked, said = choose(desk, 1)
    job.release()
    assert (chosen, asked) == ([2], [1, 2]) and said.count("in use by") == 2 and other.opens == 0


def test_the_two_cables_of_a_board_do_not_lock_each_other_out(desk, monkeypatch):
    own, bridge, _ = desk.add("jtag").plug(), desk.add("cp2102n").plug(), desk.add("ftdi").plug()
    bridge.mac = own.mac
    delays_s, open_for_all = {hashlib.sha256(own.serial.encode()).hexdigest()[:24]: 0.2}, system.open_for_all

    def open_late(path):
        """Hold up the first thread that locks the board, so that the other cable's thread can overtake it."""
        time.sleep(delays_s.pop(path.name, 0))
        return open_for_all(path)

    monkeypatch.setattr(system, "open_for_all", open_late)
    chosen, _, said = choose(desk, 2)
    assert (chosen, said, delays_s) == ([0, 2], "", {})


def test_a_wanted_board_that_does_not_answer_has_its_power_switched_once(desk):
    desk.add("cp2102n", is_chip=False).plug()
    switch = PowerSwitch((sys.executable, "-c", "open('calls', 'a').write('x')"), Path.cwd())
    with pytest.raises(RunError, match="nothing answers"):
        choose(desk, 1, wanted={0: "bridge00"}, switches={0: switch})
    assert Path("calls").read_text() == "x"


def test_a_missing_board_is_switched_on_and_awaited_unless_another_job_has_it(desk):
    here, missing = desk.add("jtag").plug(), desk.add("ch340")
    switch = PowerSwitch((sys.executable, "-c", "open('calls', 'a').write('x')"), Path.cwd())
    choice = Choice({0: here.mac, 1: missing.mac, 2: "a spare"}, switches=dict.fromkeys(range(3), switch))
    job = Locks()
    job.take(Port("", missing.mac.upper()))
    with pytest.raises(RunError, match="in use by"):
        switch_on_missing(choice, 2, print)
    job.release()

    def plug_after_the_command():
        desk.later(0.5, missing.plug) if Path("calls").exists() else desk.later(0.02, plug_after_the_command)

    plug_after_the_command()
    began_s = time.monotonic()
    switch_on_missing(choice, 2, print)
    assert missing.path is not None and Path("calls").read_text() == "x"
    assert time.monotonic() - began_s < 15  # That is the wait for a port that does not come.


def test_power_is_left_alone_while_a_board_may_be_in_use(desk):
    board = desk.add("cp2102n").plug()
    switches = {0: PowerSwitch(("no-such-hub",), Path.cwd())}
    job = Locks()
    job.take(Port("", board.serial))
    with pytest.raises(RunError, match="bridge00.*in use by another job"):
        switch_on_missing(Choice({0: board.mac}, switches=switches), 1, pytest.fail)
    job.release()
    with open(os.open(board.path, os.O_RDWR | os.O_NOCTTY)) as port:
        monitor = subprocess.Popen(["sleep", "60"], stdin=port)
    with monitor, closing(UsbBench()) as bench:
        try:
            with pytest.raises(RunError, match="in use by sleep"):
                switch_on_missing(Choice({0: board.mac}, switches=switches), 1, pytest.fail)
            with pytest.raises(RunError, match="another program has it open"):
                choose_boards(bench, Choice({0: board.serial}, switches=switches), 1, read_board, pytest.fail)
        finally:
            monitor.kill()


def test_the_real_esptool_finds_the_free_boards_of_the_right_chip(desk):
    good, _, adapter = desk.add("ch340").plug(), desk.add("jtag", chip_id=5).plug(), desk.add("ftdi").plug()
    note_answer(Port("", adapter.serial), is_silent=True)
    said = []
    with closing(UsbBench()) as bench:
        (port,), faults = free_boards(bench, said.append)
    assert port.mac == good.mac and not faults and adapter.opens == 0
    assert mentions(said[0], "not used", "ESP32-C3") and mentions(said[1], adapter.serial, "--port")


@pytest.mark.long
def test_a_silent_port_of_espressif_is_a_fault(desk):
    desk.add("jtag").plug()
    dead = desk.add("jtag", is_chip=False).plug()
    with closing(UsbBench()) as bench:
        (_,), faults = free_boards(bench, pytest.fail)
    assert [(port.serial, error.what[:15]) for port, error in faults.items()] == [(dead.serial, "nothing answers")]


@pytest.mark.parametrize("power", ['["hub", "-p", "a b", "$HOME"]', "\"hub -p 'a b' $HOME\""])
def test_a_power_command_is_a_list_or_a_string(tmp_path, power):
    (file := tmp_path / "boards.toml").write_text(f'[[board]]\nnode = 1\nserial = "A"\npower = {power}\n')
    assert read_desk(file) == {1: "A"}
    assert read_switches(file, pytest.fail) == {1: PowerSwitch(("hub", "-p", "a b", "$HOME"), tmp_path)}


@pytest.mark.parametrize("power", ['"off && on"', '"off; on"', '"it\'s"', "[]", '[""]', '["a", 1]', "true"])
def test_what_is_no_single_command_is_refused(tmp_path, power):
    (file := tmp_path / "boards.toml").write_text(f'[[board]]\nnode = 0\nserial = "A"\npower = {power}\n')
    with pytest.raises(ExperimentError, match=r"board.0.power.*no shell"):
        read_desk(file)


def test_power_commands_below_a_run_folder_are_ignored_also_through_a_link(tmp_path):
    (tmp_path / "run/state").mkdir(parents=True)
    (tmp_path / "run/run.json").write_text("{}")
    (file := tmp_path / "run/state/boards.toml").write_text('[[board]]\nnode = 0\nserial = "A"\npower = "on"\n')
    (tmp_path / "boards.toml").symlink_to(file)
    for path in file, tmp_path / "boards.toml":
        said = []
        assert read_switches(path, said.append) == {} and mentions(said[0], "run folder")


@pytest.mark.parametrize(
    ("command", "words"),
    [(("no-such-hub",), "cannot be run"), ((sys.executable, "-c", "exit('no such port')"), "status 1: no such port")],
)
def test_a_failing_power_command_is_quoted(tmp_path, command, words):
    with pytest.raises(RunError, match=words):
        PowerSwitch(command, tmp_path).cycle("node 0", print, lambda: True)
