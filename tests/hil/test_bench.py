"""Which board is which node, who has it, and what boards say by themselves."""

from __future__ import annotations

import json
import os
import pty
import subprocess
import sys
import threading
import time
import tty
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple
from unittest.mock import Mock

import pytest

from gossamer.cli import main
from gossamer.errors import ExperimentError, RunError
from gossamer.hil import Port
from gossamer.hil.boards_file import read_desk
from gossamer.hil.listen import hear
from gossamer.hil.locks import Locks
from gossamer.hil.place import assign
from gossamer.hil.usb import UsbBench, find_ports, tell_apart
from gossamer.spec.constants import COORDINATOR, SPEC_VERSION, WIRE_VERSION, MessageType
from gossamer.spec.messages import Hello
from gossamer.spec.wire import Frame, cobs_encode, pack_frame
from gossamer.util.keys import kept_key, new_key
from tests.hil.rom import Rom
from tests.link_fakes import small_job
from tests.messages import mentions

pytest.importorskip("serial")

KEY = bytes(range(32))
PORTS = [Port("/dev/ttyACM0", "AA", "1-4.1"), Port("/dev/ttyACM1", "BB", "1-4.2"), Port("/dev/ttyUSB0", "", "1-3")]


# --- which is which --------------------------------------------------------------------------------------------------


def test_boards_are_taken_in_order_but_for_those_that_are_wanted() -> None:
    assert assign(PORTS, {}, 2) == {0: PORTS[0], 1: PORTS[1]}
    assert assign(PORTS, {0: "1-3", 2: "AA"}, 3) == {0: PORTS[2], 1: PORTS[1], 2: PORTS[0]}
    assert assign(PORTS, {1: "/dev/ttyACM0"}, 2) == {0: PORTS[1], 1: PORTS[0]}


def test_all_that_is_missing_is_told_with_what_is_there() -> None:
    with pytest.raises(RunError) as raised:
        assign(PORTS[:1], {0: "CC"}, 3)
    assert mentions(raised.value.what, "CC of node 0", "node 2 missing", "/dev/ttyACM0 (AA)")


def test_two_names_of_one_board_are_told_and_two_cables_are_one_board(tmp_path: Path) -> None:
    with pytest.raises(RunError, match=r"/dev/ttyACM0 \(AA\).*nodes 0 and 1"):
        assign(PORTS, {0: "AA", 1: "1-4.1"}, 2)
    both = [Port("/dev/ttyACM0", "AA", mac="34:85:18:aa:bb:cc"), Port("/dev/ttyUSB0", mac="34:85:18:aa:bb:cc")]
    with pytest.raises(RunError, match=r"node 1 missing.*ttyUSB0 \(MAC 34:85:18:aa:bb:cc\)"):
        assign(both, {}, 2)
    with pytest.raises(RunError, match="ttyUSB0.*nodes 0 and 1"):
        assign(both, {0: "/dev/ttyACM0", 1: "/dev/ttyUSB0"}, 2)
    with pytest.raises(RunError, match="7 nodes missing"):
        assign(PORTS, {}, 10)
    (tmp_path / "by-id").symlink_to("/dev/ttyACM1")
    assert assign(PORTS, {0: str(tmp_path / "by-id")}, 1) == {0: PORTS[1]}


class Listed(NamedTuple):
    """Be what pyserial says of a port."""

    device: str
    serial_number: str | None
    location: str
    vid: int


def test_boards_whose_serial_numbers_are_none_of_their_own_are_known_by_their_macs(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    pytest.importorskip("esptool", reason="esptool is not installed")
    monkeypatch.setattr("gossamer.hil.locks._shared_folder", lambda: tmp_path / "locks")
    monkeypatch.setattr("gossamer.hil.usb._asked", {})
    macs = {"a": "0200000000cc", "b": "0200000000aa", "c": "0200000000bb"}
    numbers = {"a": None, "b": "0001", "c": "0001"}  # as CH340 and CP2102 have them
    with ExitStack() as stack:
        for name, mac in macs.items():
            stack.enter_context(Rom(tmp_path / name, mac=bytes.fromhex(mac)))
        numbers["0"] = None
        printer = Rom(tmp_path / "0")
        printer.answers = False
        stack.enter_context(printer)
        listed = [Listed(str(tmp_path / name), numbers[name], f"1-{name}", 0x1A86) for name in numbers]
        listed.append(Listed("/dev/ttyACM0", "34:85:18:AA:BB:CC", "1-4", 0x303A))
        monkeypatch.setattr("serial.tools.list_ports.comports", lambda: listed)
        assert [port.id for port in find_ports()] == ["1-0", "1-a", "1-b", "1-c", "34:85:18:AA:BB:CC"]
        tell_apart([])
        ports = find_ports()
        assert [port.id for port in ports] == ["1-b", "1-c", "1-a", "1-0", "34:85:18:AA:BB:CC"]
        assert ports[0].mac == "02:00:00:00:00:aa" and ports[4].mac == "34:85:18:aa:bb:cc"
        assert assign(ports, {0: "02:00:00:00:00:bb"}, 1)[0].path == str(tmp_path / "c")


def test_ports_are_listed_again_if_a_device_goes_away_meanwhile(monkeypatch: pytest.MonkeyPatch) -> None:
    board = Listed("/dev/ttyACM0", "34:85:18:AA:BB:CC", "1-4", 0x303A)
    vanished = TypeError("int() can't convert non-string with explicit base")  # pyserial could not read idVendor
    monkeypatch.setattr("gossamer.hil.usb._LOOK_AGAIN_S", 0)
    monkeypatch.setattr("serial.tools.list_ports.comports", Mock(side_effect=[vanished, vanished, [board]]))
    assert [port.path for port in find_ports()] == ["/dev/ttyACM0"]
    monkeypatch.setattr("serial.tools.list_ports.comports", Mock(side_effect=vanished))
    with pytest.raises(RunError, match="cannot be listed"):
        find_ports()


def test_a_desk(tmp_path: Path) -> None:
    path = tmp_path / "boards.toml"
    path.write_text('[[board]]\nnode = 1\nserial = "AA"\n[[board]]\nnode = 0\nmac = "34-85-18-AA-BB-CC"\n')
    assert read_desk(path) == {1: "AA", 0: "34:85:18:aa:bb:cc"}


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("board = 3", ["is not a list"]),
        ("[[boards]]\nnode = 1", ["unknown key"]),
        ('[[board]]\nnode = 1\nserial = "A"\n[[board]]\nnode = 1\nserial = "B"', ["node 1 already has a board"]),
        ('[[board]]\nnode = 1\nserial = "A"\n[[board]]\nnode = 2\nserial = "A"', ["A is the board of 2 nodes"]),
        (
            '[[board]]\nnode = true\nserial = "A"\n[[board]]\nnode = 2',
            ["node is True", "identifies its board by nothing"],
        ),
        ('[[board]]\nnode = 1\nserial = "A"\nport = "B"', ["by serial and port"]),
        ('[[board]]\nnode = 1\nserial = ""', ["identifies its board"]),
        ('[[board]]\nnode = 1\nmac = "A"', ["mac is 'A', which is not a MAC address"]),
        ('[[board]]\nnode = 1\nname = "A"', ["unknown key 'name'"]),
        ("[[board", ["boards.toml:1: not TOML"]),
        ("\xff", ["boards.toml:1: not TOML"]),
    ],
)
def test_all_that_is_wrong_with_a_desk_is_told_at_once(tmp_path: Path, text: str, words: list[str]) -> None:
    path = tmp_path / "boards.toml"
    path.write_bytes(text.encode("latin-1"))
    with pytest.raises(ExperimentError) as raised:
        read_desk(path)
    assert all(word in str(raised.value) for word in words)
    with pytest.raises(ExperimentError, match="cannot be read: No such file"):
        read_desk(tmp_path / "none.toml")


# --- whose they are --------------------------------------------------------------------------------------------------


@pytest.mark.long
def test_a_board_belongs_to_one_process_at_a_time(tmp_path: Path) -> None:
    code = (
        "import sys; from pathlib import Path; from gossamer.hil.locks import Locks; from gossamer.hil import Port\n"
        "locks = Locks(Path(sys.argv[1])); locks.take(Port('/dev/x', 'AA')); print('has it', flush=True); input()"
    )
    with subprocess.Popen(
        [sys.executable, "-c", code, str(tmp_path)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    ) as other:
        assert other.stdout is not None and other.stdin is not None
        assert other.stdout.readline() == "has it\n"
        locks = Locks(tmp_path)
        with pytest.raises(RunError, match=f"/dev/y .AA..*process {other.pid} .*UTC"):
            locks.take(Port("/dev/y", "AA"))  # by its number, whatever its port
        locks.take(Port("/dev/x", "BB"))
        other.kill()  # a lock ends with its holder
        other.wait()
        locks.take(Port("/dev/y", "AA"))
        locks.release()
        locks.take(Port("/dev/y", "AA"))
        locks.release()


@pytest.mark.long
def test_who_has_no_name_locks_boards_by_number(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Containers often run as a user that nothing names."""
    for name in ("LOGNAME", "USER", "LNAME", "USERNAME"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setattr("os.getuid", lambda: 54321)
    locks = Locks(tmp_path)
    locks.take(Port("/dev/x", "AA"))
    (lock,) = tmp_path.iterdir()
    assert " of 54321, since " in lock.read_text()
    locks.release()


def test_keys_are_the_users_alone(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    with pytest.raises(RunError, match="not flashed any board"):
        kept_key(b"image")
    key = new_key(b"image")
    assert len(key) == 32 and kept_key(b"image") == key
    (path,) = tmp_path.rglob("*.key")
    assert path.stat().st_mode & 0o777 == 0o600
    assert new_key(b"image") != key
    with pytest.raises(RunError):
        kept_key(b"another")
    path.write_text("00ff\n")
    with pytest.raises(RunError, match="the run key has 2 bytes instead of 32"):
        kept_key(b"image")


@pytest.mark.long
def test_boards_at_a_broker_are_not_on_the_bench(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    small_job(tmp_path)
    sets = [f"--set=hil.{text}" for text in ("backend=remote", "run=a", "broker=mqtt://127.0.0.1:1")]
    assert main(["run", str(tmp_path / "small.toml"), "--on", "hil", "--virtual", "4", *sets]) == 2
    assert mentions(capsys.readouterr().err, "--virtual 4", "broker")
    assert main(["board", "flash", str(tmp_path / "small.toml"), *sets]) == 2
    assert mentions(capsys.readouterr().err, "hil.backend", "serial", "ESP-IDF")


# --- what they say ---------------------------------------------------------------------------------------------------


def hello(node: int, key: bytes = KEY) -> bytes:
    payload = Hello(SPEC_VERSION, WIRE_VERSION, 7, 0, 0, 5000, bytes(6)).pack()
    return b"\0" + cobs_encode(pack_frame(Frame(MessageType.HELLO, node, COORDINATOR, 0, 1, payload), key)) + b"\0"


class Talker(threading.Thread):
    """Say things at a pty, one after the other; afterwards stay, or hang up."""

    def __init__(self, path: Path, *says: bytes, stays: bool = True) -> None:
        super().__init__(daemon=True)
        self.master, self.slave = pty.openpty()
        tty.setraw(self.slave)
        path.symlink_to(os.ttyname(self.slave))
        self.port = Port(str(path))
        self._says, self._stays = says, stays
        self.start()

    def run(self) -> None:
        for words in self._says:
            time.sleep(0.1)
            os.write(self.master, words)
        if not self._stays:
            time.sleep(0.3)
            os.close(self.slave)
            os.close(self.master)


@pytest.fixture
def bench(tmp_path: Path) -> Iterator[UsbBench]:
    made = UsbBench(locks=Locks(tmp_path / "locks"))
    yield made
    made.close()


@pytest.mark.long
def test_boards_are_heard_amid_noise_and_in_pieces(tmp_path: Path, bench: UsbBench) -> None:
    whole = hello(3)
    one = Talker(tmp_path / "a", *[b"\xc1\xc1rst:0x1 (POWERON)\r\n", whole[:9], whole[9:]] * 100)
    two = Talker(tmp_path / "b", *[b"\0\xffESP32-S3, MAC 348518aabbcc, 160000 kHz measured\0", b"half a li"] * 100)
    three = Talker(tmp_path / "c", *[hello(5, bytes(32)) + b"of another run\0"] * 100)
    deadline_s = time.monotonic() + 30
    while True:  # what a port says before it is open is lost, and a busy machine opens it late
        first, second, third = hear(bench, [one.port, two.port, three.port], 0.5, key=KEY)
        has_all = first.node is not None and "POWERON" in first.words and second.mac and "another" in third.words
        if has_all or time.monotonic() > deadline_s:
            break
    assert first.node == 3 and first.hello is not None and first.hello.image_crc == 7 and "POWERON" in first.words
    assert second.node is None and second.mac == "34:85:18:aa:bb:cc"
    assert third.node is None and third.error is None and "another" in third.words


@pytest.mark.long
def test_a_port_that_goes_away_or_is_not_there_is_told(tmp_path: Path, bench: UsbBench) -> None:
    leaves = Talker(tmp_path / "a", b"hello", stays=False)
    left, missing = hear(bench, [leaves.port, Port(str(tmp_path / "none"))], 2.0)
    assert left.error in ("the port went away", "Input/output error")
    assert missing.error == "No such file or directory"


@pytest.mark.long
def test_what_is_no_serial_port_is_told_and_a_port_named_twice_is_one(tmp_path: Path, bench: UsbBench) -> None:
    (tmp_path / "link").symlink_to("/dev/null")
    (port,) = find_ports(["/dev/null", str(tmp_path / "link"), "/dev/null"])
    (voice,) = hear(bench, [port], 0.2)
    assert voice.error is not None and "is not a serial port" in voice.error


@pytest.mark.long
def test_boards_lists_what_is_there(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("gossamer.hil.locks._shared_folder", lambda: tmp_path / "locks")
    said: Callable[[], str] = lambda: capsys.readouterr().out  # noqa: E731
    Talker(tmp_path / "a", *[hello(4)] * 20)  # opening a port forgets what came before
    silent = Talker(tmp_path / "b")
    ports = [word for name in "ab" for word in ("--port", str(tmp_path / name))]
    assert main(["board", "list", *ports, "--seconds", "0.6"]) == 0
    lines = said().splitlines()
    assert lines[0].endswith(f"node 4, spec {SPEC_VERSION}, wire {WIRE_VERSION}") and lines[1].endswith("silent")
    Talker(tmp_path / "d", *[hello(4)] * 20)
    assert main(["board", "list", "--port", str(tmp_path / "d"), "--seconds", "0.6", "--json"]) == 0
    (board,) = json.loads(said())["boards"]
    assert (board["port"], board["node"], board["spec"]) == (str(tmp_path / "d"), 4, SPEC_VERSION)
    os.close(silent.slave)
    assert main(["board", "list", "--port", str(tmp_path / "none")]) == 0
    assert said().split() == [str(tmp_path / "none"), "is", "not", "there"]
    assert main(["board", "monitor", "--port", str(tmp_path / "none"), "--port", "/dev/null", "--seconds", "0.1"]) == 0
    errors = capsys.readouterr().err
    assert f"{tmp_path}/none: not there yet" in errors and "/dev/null: is not a serial port" in errors
    Talker(tmp_path / "c", *[b"\0\xffhello there\n\0"] * 20)
    assert main(["board", "monitor", "--port", str(tmp_path / "c"), "--seconds", "0.5"]) == 0
    assert f"{tmp_path}/c: hello there" in said()


@pytest.mark.long
def test_a_port_is_listened_to_once_another_program_leaves_it(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("gossamer.hil.locks._shared_folder", lambda: tmp_path / "locks")
    monkeypatch.setattr("gossamer.cli.hil._LOOK_S", 0.05)
    Talker(tmp_path / "a", *[b"\0\xffhello there\n\0"] * 200)
    with (tmp_path / "a").open("rb") as port, subprocess.Popen(["sleep", "1"], stdin=port):
        assert main(["board", "monitor", "--port", str(tmp_path / "a"), "--seconds", "4"]) == 0
    said, errors = capsys.readouterr()
    assert errors.count("another program has it open: sleep") == 1 and errors.count("listening") == 1
    assert f"{tmp_path}/a: hello there" in said


@pytest.mark.long
def test_options_of_real_boards_do_not_go_with_emulated_ones(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    for words in (["--port", "/dev/null"], ["--boards", "boards.toml"], ["--no-flash"]):
        assert main(["run", str(tmp_path / "any.toml"), "--on", "hil", "--virtual", "3", *words]) == 2
        assert mentions(capsys.readouterr().err, "real boards", "--virtual")
