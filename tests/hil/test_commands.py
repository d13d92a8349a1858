"""`gossamer board flash` and `gossamer board selftest` as users type them, with loaders of ours behind ptys."""

from __future__ import annotations

import re
import time
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.hil import Port
from gossamer.hil.locks import Locks
from gossamer.toolchain import ToolchainError, find, find_emulator, pack_identity
from gossamer.twin_emu.checks.selftest import on_qemu
from tests.hil.rom import MAC, Rom
from tests.link_fakes import small_job
from tests.messages import mentions

pytestmark = pytest.mark.long

pytest.importorskip("serial")
pytest.importorskip("esptool", reason="esptool is not installed")
try:
    find()
    find_emulator()
except ToolchainError as missing:
    pytest.skip(str(missing), allow_module_level=True)


@pytest.fixture(autouse=True)
def _own_state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("gossamer.hil.locks._shared_folder", lambda: tmp_path / "locks")
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))


def test_boards_are_flashed_side_by_side_and_one_that_fails_is_told_apart(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    job = small_job(tmp_path, nodes=3)
    paths = [tmp_path / name for name in "abc"]
    words = [
        "board",
        "flash",
        str(tmp_path / "small.toml"),
        *(word for path in paths for word in ("--port", str(path))),
    ]
    with Rom(paths[0]) as first, Rom(paths[1], mac=bytes(range(6))) as second, Rom(paths[2], chip_id=5) as third:
        assert main(words) == 2
        errors = capsys.readouterr().err
        assert mentions(errors, f"error: {paths[2]}", "ESP32-C3", "ESP32-S3")
        assert errors.count("error") == errors.count("it is an ESP32-C3") == 1
        assert all(
            re.search(rf"{path} \(MAC .*\): {state}", errors) for path in paths[:2] for state in ("100 %", "ready")
        )
        assert not third.written
        for node, rom in enumerate((first, second)):
            assert rom.flash[0x100000 : 0x100000 + len(job.image)] == job.image
            assert rom.flash[0xF0000 : 0xF0000 + 12] == pack_identity(node, len(job.image), bytes(32))[:12]
        assert first.flash[0xF000C:0xF002C] == second.flash[0xF000C:0xF002C] != b"\xff" * 32  # the run's key


def test_boards_that_are_silent_end_the_run_in_time_and_are_named(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    small_job(tmp_path, nodes=2, hil={"patience_s": 0.6})
    # These are loaders, which never start their program.
    with Rom(tmp_path / "a") as first, Rom(tmp_path / "b", mac=bytes(range(6))) as second:
        ports = ["--port", str(first.path), "--port", str(second.path)]
        began_s = time.monotonic()
        assert main(["run", str(tmp_path / "small.toml"), "--on", "hil", *ports, "--out", str(tmp_path / "run")]) == 2
        assert time.monotonic() - began_s < 60
    error = capsys.readouterr().err.splitlines()[-1]
    assert re.search(rf"error: node \d.*, board {tmp_path}/[ab] .* no HELLO within .*; it said nothing", error)


def test_loaders_are_asked_unless_somebody_has_the_board(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with Rom(tmp_path / "a") as first, Rom(tmp_path / "b") as second:
        locks = Locks()
        locks.take(Port(str(second.path)))
        ports = ["--port", str(first.path), "--port", str(second.path)]
        assert main(["board", "list", "--ask", "--seconds", "0.1", *ports]) == 0
        locks.release()
        assert not second.commands
    lines = capsys.readouterr().out.splitlines()
    assert f"ESP32-S3 {MAC.hex(':')}" in lines[0] and "in use by process" in lines[1]


def test_a_boards_arithmetic_is_asked_for(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with Rom(tmp_path / "port") as rom:
        rom.program = b"ESP-ROM:esp32s3\r\n" + on_qemu().encode("latin-1")
        assert main(["board", "selftest", "--port", str(rom.path)]) == 0
    assert "26 groups of arithmetic match SPEC.md" in capsys.readouterr().out


def test_a_board_that_says_nothing_of_its_arithmetic(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("gossamer.cli.selftest._LISTEN_S", 0.5)
    with Rom(tmp_path / "port") as rom:
        rom.program = b"ESP-ROM:esp32s3\r\n"
        assert main(["board", "selftest", "--port", str(rom.path)]) == 2
    error = capsys.readouterr().err.splitlines()[-1]
    assert mentions(error, f"error: {rom.path}", "self-test", "0.5 s", "ESP-ROM:esp32s3")
