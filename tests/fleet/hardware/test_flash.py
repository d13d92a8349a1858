"""`gossamer fleet flash` with the real esptool, through ptys to simulated bootloaders."""

from __future__ import annotations

import json
import os
import pty
import shutil
import subprocess
import sys
from pathlib import Path
from unittest.mock import Mock

import pytest

from gossamer.cli import main
from gossamer.fleet.folder.releases.signing import OwnerKey, Parcel
from gossamer.fleet.hardware import console
from gossamer.hil import usb
from gossamer.hil.idf import idf
from gossamer.hil.idf.contents import parse_table
from gossamer.util.broker import CA_FILE_VARIABLE
from tests.fleet.firmware.test_build import git_would_add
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
    monkeypatch.setattr(console, "JOIN_S", 0.05)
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
        assert "board 3  is running" in printed.err and "noise" not in printed.err and "warning" not in printed.err
        assert Path("home/sdkconfig.defaults").read_text() == "CONFIG_GOSSAMER_RADIO=y\n"
        assert all(is_complete(board, number) for number, board in enumerate(boards))
        assert len({bytes(board.flash[IDENTITY : IDENTITY + 8]) for board in boards}) == 4

        first_image = (OUT / "experiment.bin").read_bytes()
        taught(boards[2])
        said = flash(capfd, ports[2], "--set=model.layers=[17,9,2]", code=2)
        assert mentions(said, "lose their weights", "--replace") and is_complete(boards[2], 2)
        for_program = [OUT / "program.cmake", OUT / "partitions.csv", Path("home/gossamer.cmake")]
        times = [path.stat().st_mtime_ns for path in for_program]
        flash(capfd, ports[2], "--set=train.lr=0.04")
        assert [path.stat().st_mtime_ns for path in for_program] == times  # ESP-IDF has nothing to do
        assert is_complete(boards[2], 2) and has_learned(boards[2])
        assert not boards[2].flash.startswith(first_image, IMAGE) and (OUT / "identity-3.bin").exists()


@long
def test_a_board_that_missed_a_release_is_told_what_it_loses(capfd: Capture) -> None:
    with plugged(chip(1), chip(2)) as ports:
        flash(capfd, *ports)
        wider = "--set=model.layers=[17,9,2]"
        assert '"keeps_data": false' in flash(capfd, ports[0], wider, "--replace", "--json")
        lines = flash(capfd, *ports, wider, "--json", "--dry-run").splitlines()
    assert mentions(lines, "board 0", "keeps what it has learned")
    assert mentions(lines, "board 1", "release 1", "loses its weights")
    assert [row["keeps_data"] for row in json.loads(lines[0])["boards"]] == [True, False]


@long
def test_a_release_that_the_folder_lacks_gives_way_only_with_consent(capfd: Capture) -> None:
    second_half = IMAGE + 0x80000
    with plugged(board := chip(1)) as ports:
        flash(capfd, *ports)
        known = OwnerKey.new().ticket(Parcel(1, (OUT / "experiment.bin").read_bytes(), b""), is_open=True)
        taught(board).put(second_half, known)
        assert "would ask" not in flash(capfd, *ports, "--dry-run")
        board.put(second_half + 8, b"\5")  # the release's number
        assert mentions(flash(capfd, *ports, code=2), "release 5", "not in this folder", "--yes")
        flash(capfd, *ports, "--yes")
    assert board.flash[second_half] == 0xFF and is_complete(board, 0) and has_learned(board)


@pytest.mark.long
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


@pytest.mark.long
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
        monkeypatch.setenv("GOSSAMER_WIFI_PASSWORD", "wifi-secret \t€ ")
        said = flash(capfd, *ports, *settings)
        assert "set CONFIG_GOSSAMER_RADIO=n" in said
        assert "-secret" not in said and "has not said that it reached the broker" in said
        for value in "Café 5", "wifi-secret \t€ ", "mqtt://broker.example:1883", "kitchen", "mqtt-secret", "shaker":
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
        logged = f"{key.upper()} broker.example wifi-secret \t€ "
        board.log = f"I (1) wifi:connected with Home\nI (2) app: {logged}\nE (3) oops"
        assert main(["board", "report", *ports, "--seconds=0.3"]) == 0
    report = capfd.readouterr().out
    assert mentions(report, "ESP32-S3", "flash 8 MB", "samples", "board 0, release 1", "app:", "E (3) oops")
    assert not any(secret in report.lower() for secret in ("-secret", key, "broker.example", "with home"))


TOO_LARGE = "Error: app partition is too small for binary a.bin size 0x181000:\n (overflow 0x1000)"


@pytest.mark.parametrize("was_configured", [False, pytest.param(True, marks=long)])
def test_a_failed_build_leaves_the_project_on_esp_now(
    was_configured: bool, capfd: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    configured = Path("home/sdkconfig")
    if was_configured:
        configured.write_bytes(b"CONFIG_GOSSAMER_RADIO=y\r\nCONFIG_GOSSAMER_RADIO_CHANNEL=6\r\n")
    before = {path: path.read_bytes() for path in Path("home").glob("sdkconfig*")}
    real_run = idf.Idf.run

    def configure_and_run(*arguments: object) -> None:
        assert not any("RADIO=y" in path.read_text() for path in before)
        configured.write_text("# CONFIG_GOSSAMER_RADIO is not set\n")
        real_run(*arguments)

    monkeypatch.setattr(idf.Idf, "run", configure_and_run)
    monkeypatch.setenv("IDF_SAYS", TOO_LARGE)
    monkeypatch.setenv("GOSSAMER_WIFI_PASSWORD", "wifi-secret")
    with plugged(board := chip(1)) as ports:
        said = flash(capfd, *ports, "--wifi=home", "--broker=mqtt://broker.example", code=2)
    assert mentions(said, "4,096 bytes too large", "OPTIMIZATION_SIZE") and "backbone" not in said
    assert {path: path.read_bytes() for path in Path("home").glob("sdkconfig*")} == before
    assert "RADIO=n" not in said and not (OUT / "network.json").exists() and not board.written


@long
@pytest.mark.parametrize(("starter", "is_advised"), [("words", False), ("camera", True)])
def test_a_smaller_backbone_is_advised_only_where_there_can_be_one(
    starter: str, is_advised: bool, capfd: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert main(["new", "mine", "--from", starter]) == 0
    monkeypatch.setenv("IDF_SAYS", TOO_LARGE)
    board = chip(1)
    board.registers[PSRAM_CAP] = 1 << 3
    with plugged(board) as ports:
        assert main(["fleet", "flash", f"mine/{starter}.toml", *ports]) == 2
    said = "".join(capfd.readouterr())
    assert mentions(said, "too large", "OPTIMIZATION_SIZE") and ("smaller backbone" in said) == is_advised


@long
def test_no_key_or_password_lies_in_a_temporary_file_that_a_signal_could_leave(
    capfd: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    (temporary := Path("tmp").absolute()).mkdir()
    monkeypatch.setenv("TMPDIR", str(temporary))
    monkeypatch.setattr("tempfile.tempdir", None)
    monkeypatch.setenv("GOSSAMER_WIFI_PASSWORD", "wifi-secret")
    seen: set[bytes] = set()

    def look(command: int, times: int, answer: bytes) -> bytes:
        seen.update(path.read_bytes() for path in temporary.rglob("*") if path.is_file())
        return answer

    board = chip(1)
    board.spoil = look
    with plugged(board) as ports:
        flash(capfd, *ports, "--wifi=home", "--broker=mqtt://broker.example")
        flash(capfd, *ports, "--dry-run")  # this reads them back
    assert b"wifi-secret" in board.flash
    assert not any(b"GSID" in contents or b"wifi-secret" in contents for contents in seen)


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


@long
def test_the_memory_check_counts_the_broker_its_buffers_and_tls(
    capfd: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The program leaves about 50 kB in one piece, but a large inbox and TLS take most of that."""
    monkeypatch.setenv("IDF_BSS", "163000")
    monkeypatch.setenv("GOSSAMER_WIFI_PASSWORD", "")
    monkeypatch.setenv(CA_FILE_VARIABLE, "ca.pem")
    Path("ca.pem").write_text("-----BEGIN CERTIFICATE-----\n")
    words = "--wifi=home", "--broker=mqtts://broker.example"
    with plugged(board := chip(1)) as ports:
        with Path("home/sdkconfig.defaults").open("a") as defaults:
            defaults.write("CONFIG_GOSSAMER_INBOX=64\n")
        assert mentions(flash(capfd, *ports, *words, code=2), "over MQTT with TLS", "leaves about", "fleet.keep")
        assert not board.written
        assert "over MQTT, the program leaves" in flash(capfd, *ports, "--wifi=home", "--broker=mqtt://broker.example")


@long
def test_a_dry_run_needs_neither_esp_idf_nor_passwords_and_changes_no_file(
    capfd: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("IDF_PATH")
    monkeypatch.setattr(idf, "installed", list)
    monkeypatch.setattr(idf, "_has_docker", bool)
    before = {path: path.read_bytes() for path in Path("home").rglob("*") if path.is_file()}
    words = ["fleet", "flash", "home/fleet.toml", "--wifi=home", "--broker=mqtt://me@broker.example", "--json"]
    with plugged(board := chip(1)) as ports:
        assert main([*words, *ports, "--dry-run"]) == 0
        plan, said = capfd.readouterr()
        assert "install.sh" in flash(capfd, *ports, code=2)
    assert mentions(said, "Wi-Fi password", "bytes of RAM", "would set CONFIG_GOSSAMER_RADIO=n", "install.sh esp32s3")
    (row,) = json.loads(plan)["boards"]
    assert (json.loads(plan)["esp_idf"], row["number"], row["runs"]) == (None, 0, False) and not board.written
    assert {path: path.read_bytes() for path in before} == before and not OUT.exists()


@long
def test_a_forbidden_port_is_named_with_the_fix() -> None:
    pytest.importorskip("esptool", reason="esptool is not installed")
    unprivileged = ["setpriv", "--bounding-set=-dac_override", "--inh-caps=-dac_override"] if os.geteuid() == 0 else []
    far, near = pty.openpty()
    port = os.ttyname(near)
    os.fchmod(near, 0)
    os.close(near)
    words = [*unprivileged, sys.executable, "-m", "gossamer.cli", "fleet", "flash", "home/fleet.toml", f"--port={port}"]
    with open(far, "rb"):
        done = subprocess.run(words, capture_output=True, text=True, timeout=120)
    assert done.returncode == 2 and mentions(done.stderr.splitlines(), port, "no permission", "dialout"), done.stderr
    assert not OUT.exists()


@long
def test_a_replacement_takes_the_number_unless_it_is_unsuitable(capfd: Capture) -> None:
    assert main(["fleet", "build", "home/fleet.toml", "-o", str(OUT)]) == 0
    (OUT / "register.toml").write_text('0 = "34:85:18:00:00:09"\n1 = "34:85:18:00:00:01"\n')
    known, small, new = taught(chip(1)), chip(2, flash_mb=2), chip(3)
    with plugged(known, small, new) as ports:
        assert mentions(flash(capfd, *ports[:2], "--replaces=0", code=2), "2 MB of flash", "--replaces 0")
        assert "replaces 34:85:18:00:00:09" in flash(capfd, ports[2], "--replaces=0")
    assert is_complete(new, 0) and not known.written and not small.written
    assert f'0 = "{new.mac}"' in (OUT / "register.toml").read_text()


@long
def test_each_module_gets_its_own_program_and_table(capfd: Capture) -> None:
    with Path("home/fleet.toml").open("a") as file:
        file.write('\n[[boards]]\nnodes = "1, 2"\nmodule = "n16r8"\n')
    plain, lacking, large = chip(1), chip(2), chip(3, flash_mb=16)
    large.registers[PSRAM_CAP], large.flash = 1 << 3, large.flash * 4
    with plugged(large, plain, lacking) as ports:
        assert mentions(flash(capfd, *ports, code=2).splitlines(), "port2", "no PSRAM", "8 MB of flash", "N16R8")
        assert is_complete(plain, 0) and is_complete(large, 1) and not lacking.written
        tables = [parse_table(bytes(board.flash[0x8000:0x8C00])) for board in (plain, large)]
        assert [table["checkpoints"][0] for table in tables] == [CHECKPOINTS, 8 << 20]

        Path("home/fleet.toml").write_text(Path("home/fleet.toml").read_text().replace('"1, 2"', '"2"'))
        large.written.clear()
        assert mentions(flash(capfd, ports[0], code=2), "weights", "--replace") and not large.written


@pytest.mark.parametrize(
    ("options", "parts"), [((), ("no board is connected", "BOOT")), (("--port=gone",), ("gone", "board list"))]
)
def test_without_a_board_nothing_is_built(options: tuple[str, ...], parts: tuple[str, ...], capfd: Capture) -> None:
    assert mentions(flash(capfd, *options, code=2), *parts)
    assert not OUT.exists() and "fleet.cmake" in Path("home/gossamer.cmake").read_text()


@pytest.mark.long
def test_a_wrong_place_or_an_interruption_names_the_next_step(capfd: Capture, monkeypatch: pytest.MonkeyPatch) -> None:
    assert main(["fleet", "flash", "home"]) == 2 and "home/fleet.toml" in capfd.readouterr().err
    assert main(["board", "monitor", "home/fleet.toml"]) == 2 and "fleet flash" in capfd.readouterr().err
    monkeypatch.setattr(usb, "_list_ports", Mock(side_effect=KeyboardInterrupt))
    assert "repeat the command" in flash(capfd, code=130)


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
