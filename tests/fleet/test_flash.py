"""`gossamer fleet flash` with the real esptool, through ptys to simulated bootloaders."""

from __future__ import annotations

import json
import shutil
import subprocess
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.fleet._flashing import console
from gossamer.hil import usb
from tests.fleet.flashing import (
    APP,
    CHECKPOINTS,
    IDENTITY,
    IMAGE,
    NVS,
    PROGRAM,
    PSRAM_CAP,
    SAMPLES,
    STATIC_BYTES,
    Chip,
    install_idf,
    plugged,
    table_bytes,
)
from tests.fleet.sensors import write_fleet
from tests.fleet.test_build import git_would_add
from tests.hil.rom import PACKED_DATA
from tests.messages import mentions

Capture = pytest.CaptureFixture[str]
OUT, LEARNED = Path("home/out"), b"three lessons"
long = pytest.mark.long


@pytest.fixture(autouse=True)
def _project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("IDF_PATH", str(install_idf(tmp_path / "idf")))
    monkeypatch.delenv("IDF_PYTHON_ENV_PATH", raising=False)
    monkeypatch.setattr(usb, "_list_ports", list)  # never the boards on this machine
    monkeypatch.setattr(console, "_AFTER_S", 0.05)
    write_fleet(Path("home"), 20, ()).rename("home/fleet.toml")
    Path("home/CMakeLists.txt").write_text("include(gossamer.cmake)\n")
    Path("home/sdkconfig.defaults").write_text("CONFIG_GOSSAMER_RADIO=y\n")


def chip(name: int, **more: int) -> Chip:
    return Chip(Path(f"port{name}").absolute(), name, **more)


def flash(capfd: Capture, *options: str, code: int = 0) -> str:
    status = main(["fleet", "flash", "home/fleet.toml", *options])
    said = "".join(capfd.readouterr())
    assert status == code, said
    return said


def taught(board: Chip) -> Chip:
    board.put(SAMPLES, LEARNED)
    board.put(CHECKPOINTS, LEARNED)
    return board


def has_learned(board: Chip) -> bool:
    return board.flash.startswith(LEARNED, SAMPLES) and board.flash.startswith(LEARNED, CHECKPOINTS)


def is_complete(board: Chip, number: int) -> bool:
    files = {IDENTITY: OUT / f"identity-{number}.bin", IMAGE: OUT / "experiment.bin"}
    return board.flash.startswith(PROGRAM, APP) and all(
        board.flash.startswith(file.read_bytes(), at) for at, file in files.items()
    )


@long
def test_four_boards_get_numbers_and_keep_them_and_their_samples(capfd: Capture) -> None:
    boards = [chip(name) for name in (1, 2, 3, 4)]
    with plugged(*boards) as ports:
        assert main(["fleet", "flash", "home/fleet.toml", *ports, "--json"]) == 0
        printed = capfd.readouterr()
        rows = json.loads(printed.out)["boards"]
        assert [(row["number"], row["mac"], row["runs"]) for row in rows] == [
            (number, board.mac, True) for number, board in enumerate(boards)
        ]
        assert (rows[0]["program_bytes"], rows[0]["static_ram_bytes"]) == (len(PROGRAM), STATIC_BYTES)
        assert "board 3  board 3 runs" in printed.err and "noise" not in printed.err and "warning" not in printed.err
        assert all(is_complete(board, number) for number, board in enumerate(boards))
        assert len({bytes(board.flash[IDENTITY : IDENTITY + 8]) for board in boards}) == 4

        first_image = (OUT / "experiment.bin").read_bytes()
        taught(boards[2])
        said = flash(capfd, ports[2], "--set=model.layers=[17,9,2]", code=2)
        assert mentions(said, "lose their weights", "--replace") and is_complete(boards[2], 2)
        flash(capfd, ports[2], "--set=train.lr=0.04")
        assert is_complete(boards[2], 2) and has_learned(boards[2])
        assert not boards[2].flash.startswith(first_image, IMAGE) and (OUT / "identity-3.bin").exists()


@long
def test_a_pulled_cable_loses_nothing_and_leaves_no_board_that_starts_half_updated(capfd: Capture) -> None:
    with plugged(board := chip(1), other := chip(2)) as ports:
        flash(capfd, *ports)
    assert other.number == 1

    def pull(command: int, times: int, answer: bytes) -> bytes:
        if command == PACKED_DATA and again.written[-1] == IMAGE:
            again.cut_after = len(again.commands)
        return answer

    again = chip(2)
    again.flash, again.spoil = taught(other).flash, pull
    with plugged(again) as ports:
        said = flash(capfd, *ports, "--set=train.lr=0.04", code=2)
    assert mentions(said, "board 1", "repeat the command") and again.number is None

    third = chip(2)
    third.flash = again.flash
    with plugged(third) as ports:
        flash(capfd, *ports, "--set=train.lr=0.04")
    assert is_complete(third, 1) and has_learned(third) and board.number == 0


@long
def test_other_firmware_is_overwritten_only_with_consent_and_its_data_is_cleared(capfd: Capture) -> None:
    board = taught(chip(1))
    board.put(0x8000, table_bytes([("nvs", 0x9000, 0x5000), ("app0", 0x10000, 0x300000)]))
    board.put(NVS, b"another format")
    with plugged(board) as ports:
        assert mentions(flash(capfd, *ports, "--dry-run"), "board 0", "other firmware")
        assert mentions(flash(capfd, *ports, code=2), board.mac, "other firmware", "--yes")
        assert not board.written and not OUT.exists()
        flash(capfd, *ports, "--yes")
    assert is_complete(board, 0) and {board.flash[at] for at in (NVS, SAMPLES, CHECKPOINTS)} == {0xFF}


@long
def test_unsuitable_boards_are_named_and_take_no_number(capfd: Capture) -> None:
    Path("home/sdkconfig.defaults").write_text("CONFIG_GOSSAMER_RADIO=y\nCONFIG_SPIRAM=y\nCONFIG_SPIRAM_MODE_OCT=y\n")
    bad = [chip(1, chip_id=5), chip(2, flash_mb=2), chip(3), chip(4), chip(5)]
    good = chip(6)
    bad[3].registers[PSRAM_CAP], good.registers[PSRAM_CAP] = 2 << 3, 1 << 3  # 2 MB and 8 MB
    with plugged(*bad, good) as ports, bad[4].path.open() as held:
        holder = subprocess.Popen(["sleep", "120"], stdin=held)
        try:
            lines = flash(capfd, *ports, code=2).splitlines()
        finally:
            holder.kill()
            holder.wait()
    for parts in (
        ("port1", "ESP32-C3", "use an ESP32-S3"),
        ("port2", "2 MB of flash", "4 MB"),
        ("port3", "no PSRAM"),
        ("port4", "2 MB of PSRAM", "CONFIG_SPIRAM_MODE_QUAD=y"),
        ("port5", "another program", "sleep"),
    ):
        assert mentions(lines, *parts), lines
    assert is_complete(good, 0) and not any(board.written for board in bad)


@long
def test_passwords_reach_the_board_but_neither_git_nor_a_report(
    capfd: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    settings = "--wifi", "Café 5", "--broker", "mqtt://kitchen@broker.example"
    with plugged(board := chip(1)) as ports:
        assert "GOSSAMER_MQTT_PASSWORD" in flash(capfd, *ports, *settings, code=2)
        monkeypatch.setenv("GOSSAMER_MQTT_PASSWORD", "mqtt-secret")
        monkeypatch.setenv("GOSSAMER_WIFI_PASSWORD", "wifi-secret")
        assert "-secret" not in flash(capfd, *ports, *settings)
        for value in "Café 5", "wifi-secret", "mqtt://broker.example:1883", "kitchen", "mqtt-secret", "shaker":
            assert f"{value}\0".encode() in board.flash[NVS : NVS + 0x1000]
        assert Path("home/sdkconfig.defaults").read_text() == "CONFIG_GOSSAMER_RADIO=n\n"
        assert (OUT / "network.json").stat().st_mode & 0o077 == 0
        added = git_would_add(Path("home"))
        assert "out/register.toml" in added and not any(b"-secret" in contents for contents in added.values())

        board.put(NVS + 0xF00, b"the radio's calibration")
        board.written.clear()
        flash(capfd, *ports)
        assert not board.written

        key = (OUT / "fleet.key").read_text().strip()
        board.log = f"I (1) wifi:connected with Home\nI (2) app: wifi-secret {key.upper()} broker.example\nE (3) oops"
        assert main(["board", "report", *ports, "--seconds=0.3"]) == 0
    report = capfd.readouterr().out
    assert mentions(report, "ESP32-S3", "flash 8 MB", "samples", "board 0, release 1", "app:", "E (3) oops")
    assert not any(secret in report.lower() for secret in ("-secret", key, "broker.example", "with home"))


@long
def test_a_program_that_cannot_run_is_not_written_or_is_reported(
    capfd: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    with plugged(board := chip(1)) as ports:
        with monkeypatch.context() as patch:
            patch.setenv("IDF_BSS", "230000")
            assert mentions(flash(capfd, *ports, code=2), "bytes of RAM", "fleet.keep")
        assert not board.written
        board.log = "\x1b[0;31mE (300) gossamer: NVS cannot be opened; ESP_FAIL\x1b[0m"
        said = flash(capfd, *ports, "--set=model.layers=[17,9,2]", code=2)  # no board has the first image
        assert mentions(said, "board 0: does not start", "NVS cannot be opened")
        board.log = "W (300) gossamer: there is not enough free RAM"
        monkeypatch.setattr(console, "START_S", 0.3)
        assert mentions(flash(capfd, *ports, "--set=model.layers=[17,9,2]", code=2), "has not said", "enough free RAM")


@pytest.mark.parametrize(
    ("options", "parts"), [((), ("no board is connected", "BOOT")), (("--port=gone",), ("gone", "board list"))]
)
def test_without_a_board_nothing_is_built(options: tuple[str, ...], parts: tuple[str, ...], capfd: Capture) -> None:
    assert mentions(flash(capfd, *options, code=2), *parts)
    assert not OUT.exists() and "fleet.cmake" in Path("home/gossamer.cmake").read_text()


@long
def test_a_board_that_was_flashed_by_hand_is_recognized(capfd: Capture) -> None:
    assert main(["fleet", "build", "home/fleet.toml", "-o", str(OUT), "--boards=3"]) == 0
    (OUT / "register.toml").unlink()  # as release 0.3.0 left the folder
    old, new = taught(chip(1)), chip(2)
    old.put(IDENTITY, (OUT / "identity-1.bin").read_bytes())
    with plugged(new, old) as ports:
        flash(capfd, *ports)
        assert (old.number, new.number) == (1, 3) and has_learned(old)  # boards 0 and 2 may be elsewhere

        shutil.rmtree(OUT)
        assert mentions(flash(capfd, ports[1], code=2), "board 1 of another fleet", "--out", "--yes")
        assert has_learned(old)
