"""Espressif's esp-emu, as far as it can be had here: a stand-in takes what its guides allow, and runs the node."""

from __future__ import annotations

import json
import os
import re
import socket
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from gossamer import toolchain, twin_sim
from gossamer.cli import main
from gossamer.errors import NodeLostError, RunError
from gossamer.hil.check import write_programs
from gossamer.link import Patience
from gossamer.link.ports import free_port, is_taken
from gossamer.place import Place
from gossamer.runs.places import open_place
from gossamer.toolchain import Toolchain, ToolchainError
from gossamer.twin_emu.checks.selftest import on_qemu
from gossamer.twin_emu.machines import esp_emu_chip
from gossamer.twin_emu.machines.esp_emu import EspEmuPlace
from gossamer.twin_sim.host import node_program
from tests.emu import esp_emu_stand_in
from tests.hil.measure_here import build_measure
from tests.link_fakes import small_job
from tests.messages import mentions

pytestmark = pytest.mark.long

pytest.importorskip("esptool", reason="esptool is not installed")

ESP32S3 = {"machine": "esp32s3"}
PLAY = Path(__file__).parents[2] / "examples/door/play.py"


@pytest.fixture
def emulator(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, chain: Toolchain) -> Path:
    folder = tmp_path / "bin, of Espressif"
    folder.mkdir()
    path = folder / "esp-emu"
    path.write_text(f'#!/bin/sh\nexec {sys.executable} {esp_emu_stand_in.__file__} {node_program()} "$@"\n')
    path.chmod(0o755)
    monkeypatch.delenv("ESP_EMU_PATH", raising=False)
    monkeypatch.setenv("PATH", str(folder), prepend=":")
    monkeypatch.setattr("tempfile.tempdir", str(folder))
    return path


def told(rows: list[Any]) -> list[tuple[Any, ...]]:
    return [(row["node"], row["weights_crc"], str(row["train_loss"]), row["bytes_received"]) for row in rows]


def rows(place: Place, first: int, rounds: int) -> list[tuple[Any, ...]]:
    with place:
        assert place.start(first) == first
        found = [row for number in range(first, rounds) for row in place.round(number)]
        place.save()
    return told(found)


def test_nodes_that_lose_their_power_and_a_resumed_run_have_the_bits_of_the_simulation(
    tmp_path: Path, emulator: Path
) -> None:
    events = [
        {"do": "kill", "nodes": [1], "at": "round 1"},
        {"do": "restart", "nodes": [1, 2], "at": "round 2"},
        {"do": "pause", "nodes": [0], "at": "round 3"},
        {"do": "resume", "nodes": [0], "at": "round 4"},
    ]
    job = small_job(tmp_path, rounds=5, emu=ESP32S3, faults={"event": events}, model={"node_init": "he"})
    place = open_place(job, "emu", "", tmp_path / "emu", lambda kind, **details: None)
    assert isinstance(place, EspEmuPlace) and place.facts["emulator"] == "esp-emu 1.3.0"
    found = rows(place, 0, 4) + rows(EspEmuPlace(job, tmp_path / "emu"), 4, 5)
    assert found == rows(twin_sim.open_place(job, "sim", "numpy", tmp_path / "sim"), 0, 5)
    files = [path for path in (tmp_path / "emu").rglob("*") if path.is_file()]
    assert len(files) > 4 and not [path for path in files if place._key in path.read_bytes()]
    assert not list(emulator.parent.glob("g*-*"))  # neither flash nor images


def test_an_emulator_that_ends_or_falls_silent_is_told_with_its_log(tmp_path: Path, emulator: Path) -> None:
    job = small_job(tmp_path, emu={**ESP32S3, "on_loss": "stop"})
    with EspEmuPlace(job, tmp_path / "emu") as place:
        place.start(0)
        place.round(0)
        pids = [line.body.pid for line in place.lines]
        place._lines[2].body.pause()
        place._coordinator._dialogue._patience = Patience(0.5)
        with pytest.raises(NodeLostError, match=r"node-00002.log ends with: .*the chip runs"):
            place.round(1)
        place._lines[2].body.resume()
    assert not any(Path(f"/proc/{pid}").exists() for pid in pids)


def test_one_that_knows_no_such_chip_is_named_with_a_version_that_does(
    tmp_path: Path, emulator: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("STAND_IN_CHIPS", "esp32c3 esp32c6")
    with EspEmuPlace(small_job(tmp_path, emu=ESP32S3), tmp_path / "emu") as place:
        with pytest.raises(NodeLostError) as caught:
            place.start(0)
    assert re.search(
        r"node 0: esp-emu 1.3.0 ended with status 2; it said: .*'esp32s3'.*; update to esp-emu 1.3", str(caught.value)
    )


def test_a_port_that_was_taken_meanwhile_is_not_used(
    tmp_path: Path, emulator: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with socket.create_server(("127.0.0.1", 0)) as other:
        taken = [other.getsockname()[1]]
        monkeypatch.setattr(esp_emu_chip, "free_port", lambda: taken.pop() if taken else free_port())
        with EspEmuPlace(small_job(tmp_path, emu=ESP32S3), tmp_path / "emu") as place:
            assert place.start(0) == 0 and not taken
            ports = [chip._control for chip in place._chips.values()]
    assert not any(map(is_taken, ports))


def test_a_flash_of_another_size_is_refused(tmp_path: Path, emulator: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    job = small_job(tmp_path, emu=ESP32S3)
    with EspEmuPlace(job, tmp_path / "emu") as place:
        place.start(0)
        place.round(0)
        place.save()
    saved = tmp_path / "emu/state/checkpoints/node-00003.bin"
    saved.write_bytes(saved.read_bytes() * 2)
    with (
        EspEmuPlace(job, tmp_path / "emu") as again,
        pytest.raises(RunError, match="flash layout.*delete"),
    ):
        again.start(1)
    header = EspEmuPlace.blank
    monkeypatch.setattr(EspEmuPlace, "blank", lambda self: header(self)[:3] + b"\x10" + header(self)[4:])  # 2 MB
    with EspEmuPlace(job, tmp_path / "small") as small, pytest.raises(NodeLostError, match="err: outside the flash"):
        small.start(0)


def test_it_is_found_unless_it_is_too_old_and_by_the_variable_of_esp_idf(
    emulator: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    assert toolchain.find_esp_emu() == str(emulator)
    assert main(["toolchain", "status"]) == 0
    assert f"{emulator} 1.3.0" in capsys.readouterr().out
    emulator.write_text("#!/bin/sh\necho esp-emu 0.36.0\n")
    assert toolchain.find_esp_emu() is None
    monkeypatch.setenv("PATH", os.defpath)
    assert toolchain.find_esp_emu() is None
    monkeypatch.setenv("ESP_EMU_PATH", str(emulator))
    assert toolchain.find_esp_emu() == str(emulator)
    monkeypatch.setenv("ESP_EMU_PATH", "/nowhere/esp-emu")
    with pytest.raises(ToolchainError, match="ESP_EMU_PATH=/nowhere/esp-emu.*executable"):
        toolchain.find_esp_emu()


def test_the_self_test_runs_there(
    tmp_path: Path, emulator: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    said = tmp_path / "said"
    monkeypatch.setenv("STAND_IN_SAYS", str(said))
    said.write_text(on_qemu())
    assert main(["board", "selftest", "--machine", "esp32s3"]) == 0
    assert mentions(capsys.readouterr().out, "26 groups", "match SPEC.md")
    monkeypatch.setenv("STAND_IN_CHIPS", "esp32c3")
    assert main(["board", "selftest", "--machine", "esp32s3"]) == 2
    assert re.search("ended with status 2: .*'esp32s3'.*; update to esp-emu 1.3", capsys.readouterr().err)
    monkeypatch.setenv("PATH", os.defpath)
    assert main(["board", "selftest", "--machine", "esp32s3"]) == 2
    assert "no esp-emu 1.3" in capsys.readouterr().err


def test_the_check_of_boards_runs_there(
    tmp_path: Path, emulator: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """On a chip whose clock does not reach 240 MHz."""
    monkeypatch.setattr("gossamer.hil.check.CUTS", 2)
    said, measure, images = tmp_path / "said", build_measure(tmp_path), write_programs(tmp_path)
    monkeypatch.setattr("gossamer.twin_emu.checks.board_check.write_programs", lambda folder: images)
    said.write_text(on_qemu())
    programs = [(path, ["/bin/cat", said, "-"], {}) for path in images.tests.values()]
    for mhz, khz in ((240, 80002), (160, 160001)):
        programs.append((images.measures[mhz], [measure], {"GS_WORDS": f"ESP32-S3, {khz} kHz measured"}))
    monkeypatch.setenv("STAND_IN_PROGRAMS", json.dumps(programs, default=str))
    assert main(["board", "list", "--check", "--machine", "esp32s3"]) == 1
    out = capsys.readouterr().out
    found = dict(re.findall(r"(.*\S)  +(.*)", out))
    assert out.count("FAULT") == 1 and found["clock, 240 MHz"] == "FAULT: it runs at 80,002 kHz", out
    assert found["chip"] == "ESP32-S3 of esp-emu 1.3.0" and found["the emulator said"] == "esp-emu: the chip runs"
    assert found["arithmetic, 240 MHz"] == found["arithmetic, 160 MHz"] == "26 groups match SPEC.md"
    assert mentions(found["checkpoints"], "2 resets", "survived")
    assert not list(emulator.parent.glob("g*-*"))
    monkeypatch.setenv("STAND_IN_CHIPS", "esp32c3")
    assert main(["board", "list", "--check", "--machine", "esp32s3"]) == 2
    assert re.search("ended with status 2; it said: .*'esp32s3'.*; update to esp-emu 1.3", capsys.readouterr().err)


@pytest.mark.parametrize("words", ["--machine esp32s3", "--check --machine c3", "--check --machine esp32s3 --port a"])
def test_a_machine_is_for_the_check_alone(words: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["board", "list", *words.split()]) == 2
    assert "write --check --machine esp32s3" in capsys.readouterr().err


def played(folder: Path, steps: object) -> subprocess.CompletedProcess[str]:
    """Run the door's play.py with a board that takes these steps."""
    (folder / "door.csv").write_text(
        "ms,x,y,z,gpio0\n0,1,2,3,1\n10,-2,256,-32768,1\n20,,,,0\n1500,4,5,6,1\n"
        "2000,7,8,9,0\n2300,10,11,12,0\n2600,0,0,0,1\n3000,0,0,0,1\n"
    )
    if steps is not None:
        (folder / "board.bin").write_text(json.dumps(steps))
    return subprocess.run([sys.executable, PLAY, "board.bin", "door.csv"], cwd=folder, capture_output=True, text=True)


def test_a_trace_reaches_sensor_and_button_in_emulated_time(tmp_path: Path, emulator: Path) -> None:
    steps = [
        ([1, "i2c", "3b", 6], "000000000000"),  # asleep
        ([2, "i2c", "6b00", 0], "ack"),
        ([9, "i2c", "3b", 6], "000100020003"),
        ([9, "i2c", "3b", 5], "0001000200"),
        ([10, "i2c", "", 1], "03"),  # the rest of that reading
        ([10, "i2c", "3b", 6], "fffe01008000"),
        ([19, "button"], "1"),
        ([20, "button"], "0"),
        ([30, "i2c", "3b", 6], "fffe01008000"),
        ([31, "i2c", "3b", 6], "nack"),  # a gap
        ([1400, "i2c", "3b", 6], "nack"),
        ([1499, "button"], "0"),
        ([1500, "button"], "1"),
        ([2000, "i2c", "3b", 6], "000700080009"),
        ([2100, "reset"], ""),  # while the button is held
        ([200, "i2c", "3b", 6], "000a000b000c"),
        ([499, "button"], "0"),
        ([500, "button"], "1"),
        ([901, "idle"], ""),
    ]
    ended = played(tmp_path, [step for step, _ in steps])
    assert ended.returncode == 0, ended.stderr
    *console, last = ended.stdout.splitlines()
    assert console == [f"{step[0]} {found}" for step, found in steps if found]
    assert mentions(last, "door.csv", "11 times")


@pytest.mark.parametrize(
    ("steps", "words"),
    [
        (None, "board.bin: does not exist; make the image"),
        ("refuse", "it refuses the sensor: pin 0 is taken"),
        ([[1, "i2c", "3b", 6], [5, "panic"]], "before the trace's end; it said: the firmware panics"),
        ([[3001, "idle"]], "never accessed a sensor at 0x68, SCL 9, SDA 8"),
    ],
)
def test_what_keeps_a_trace_from_being_played(tmp_path: Path, emulator: Path, steps: object, words: str) -> None:
    ended = played(tmp_path, steps)
    assert ended.returncode == 2 and words in ended.stderr and ended.stderr.count("\n") == 1, ended.stderr
