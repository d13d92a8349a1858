"""Flashing over a pty, and every trouble that serial lines have: it recovers, or says what is wrong and what to try."""

from __future__ import annotations

import fcntl
import os
import re
import struct
import subprocess
import threading
import time
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path

import pytest

from gossamer.errors import RunError
from gossamer.hil import Port
from gossamer.hil.diagnosis import explain
from gossamer.hil.flash import _restart_chip as restart_chip
from gossamer.hil.flash import ask_chip, flash_board
from gossamer.toolchain import EsptoolError, esptool_child
from tests.hil.rom import ESP32_PROGRAM, FLASH_BEGIN, FLASH_DATA, MAC, MD5, SECURITY, SYNC, Rom, slip
from tests.messages import mentions

pytest.importorskip("serial")
pytest.importorskip("esptool", reason="esptool is not installed")

BOOT_LOG = b"ESP-ROM:esp32s3-20210327\r\nBuild:Mar 27 2021\r\nrst:0x1 (POWERON),boot:%b\r\n"


@pytest.fixture
def rom(tmp_path: Path) -> Rom:
    return Rom(tmp_path / "port")


@pytest.fixture
def parts(tmp_path: Path) -> list[tuple[int, str]]:
    files = []
    for at, contents in ((0x0, b"\xe9program" * 700), (0xF0000, b"GSID" * 11), (0x100000, b"image\xc0\xdb" * 300)):
        path = tmp_path / f"{at:x}"
        path.write_bytes(contents)
        files.append((at, str(path)))
    return files


def flash(rom: Rom, parts: Sequence[tuple[int, str]]) -> list[str]:
    told: list[str] = []
    flash_board(Port(str(rom.path), "SN1"), parts, 115200, False, lambda port, text: told.append(text))
    return told


def holds(rom: Rom, parts: Sequence[tuple[int, str]]) -> bool:
    contents = {at: Path(file).read_bytes() for at, file in parts}
    # esptool sets the flash's size and mode in the image's header
    return all(rom.flash[at + 4 : at + len(data)] == data[4:] for at, data in contents.items())


def failure(rom: Rom, parts: Sequence[tuple[int, str]]) -> str:
    with pytest.raises(RunError) as raised:
        flash(rom, parts)
    assert raised.value.where == f"{rom.path} (SN1)" and raised.value.mend
    return str(raised.value)


def test_a_board_is_flashed_and_what_it_has_is_not_written_again(rom: Rom, parts: list[tuple[int, str]]) -> None:
    with rom:
        told = flash(rom, parts)
        assert holds(rom, parts)
        assert told[0] == f"ESP32-S3, MAC {MAC.hex(':')}" and told[-1] == "ready" and "100 %" in told
        assert rom.written == [0x0, 0xF0000, 0x100000]
        rom.written.clear()
        Path(parts[1][1]).write_bytes(b"another" * 6)
        flash(rom, parts)
        assert holds(rom, parts) and rom.written == [0xF0000]


NOISE = [BOOT_LOG % b"0x0 (DOWNLOAD(USB/UART0))", b"\xc1" * 40, b"\xc0\xc1\xff\x00garbage\xdb"]


@pytest.mark.long
@pytest.mark.parametrize("noise", NOISE)
def test_noise_amid_the_loaders_answers_is_overcome(rom: Rom, parts: list[tuple[int, str]], noise: bytes) -> None:
    left = 2

    def spoil(command: int, times: int, data: bytes) -> bytes:
        nonlocal left
        if command == SYNC and left:
            left -= 1
            return noise + data
        return data

    rom.spoil = spoil
    with rom:
        flash(rom, parts)
        assert left == 0 and holds(rom, parts)


@pytest.mark.long
def test_noise_that_never_ends_is_told(rom: Rom, parts: list[tuple[int, str]]) -> None:
    rom.spoil = lambda command, times, data: b"\xc0\xc1\xff\x00garbage\xdb" + data
    with rom:
        assert "the received data is garbled" in failure(rom, parts)


@pytest.mark.long
def test_a_spoiled_answer_to_sync_is_overcome(rom: Rom, parts: list[tuple[int, str]]) -> None:
    spoiled = []

    def spoil(command: int, times: int, data: bytes) -> bytes:
        if command == SYNC and times == 3 and not spoiled:
            spoiled.append(times)
            return data[:5] + b"\xdb\x00" + data[7:]
        return data

    rom.spoil = spoil
    with rom:
        flash(rom, parts)
        assert spoiled and holds(rom, parts)


@pytest.mark.long
def test_a_board_that_enters_its_loader_by_the_last_way_of_reset_is_flashed(
    rom: Rom, parts: list[tuple[int, str]]
) -> None:
    """Esptool has four for a bridge between USB and UART, and asks five times after each."""
    rom.misses = 3 * 5
    with rom:
        flash(rom, parts)
        assert holds(rom, parts)


@pytest.mark.long
def test_bytes_that_trickle_in_are_enough(rom: Rom, parts: list[tuple[int, str]]) -> None:
    rom.trickle = True
    with rom:
        flash(rom, parts)
        assert holds(rom, parts)


@pytest.mark.long
@pytest.mark.parametrize(
    ("chatter", "what", "mend"),
    [
        (b"invalid header: 0xffffffff\r\n", "its flash is empty", "hold BOOT"),
        (BOOT_LOG % b"0x13 (SPI_FAST_FLASH_BOOT)", "boot mode 0x13", "hold BOOT"),
        (b"", "nothing answers; seen: ", "cable that carries data"),
    ],
)
def test_a_board_that_never_answers_is_told_apart_by_what_it_says(
    rom: Rom, parts: list[tuple[int, str]], chatter: bytes, what: str, mend: str
) -> None:
    rom.answers, rom.chatter = False, chatter
    began_s = time.monotonic()
    with rom:
        said = failure(rom, parts)
    assert what in said and mend in said
    assert time.monotonic() - began_s < 45  # the time stated for connecting, and to listen


@pytest.mark.long
@pytest.mark.parametrize(
    ("said", "words"),
    [
        (
            "[Errno 13] could not open port: [Errno 13] Permission denied: '/dev/x'",
            "you have no permission to open it; .*dialout",
        ),
        ("Failed to connect: Wrong boot mode detected (0x13)!", ".*boot mode 0x13.* instead of the loader.*hold BOOT"),
        ("something that nobody has seen", "something that nobody has seen; .*press RESET"),
    ],
)
def test_what_esptool_says_is_explained(said: str, words: str) -> None:
    error = explain(Port("/dev/x", "SN1"), EsptoolError(said, "/dev/x"), b"")
    assert re.match(rf"/dev/x \(SN1\): {words}", str(error))


def test_another_chip_is_refused(tmp_path: Path, parts: list[tuple[int, str]]) -> None:
    with Rom(tmp_path / "port", chip_id=5) as rom:
        assert "it is an ESP32-C3, not an ESP32-S3" in failure(rom, parts)
        assert not rom.written


@pytest.mark.long
@pytest.mark.parametrize("command", [SECURITY, FLASH_BEGIN, FLASH_DATA])
def test_a_board_unplugged_amid_its_flashing_is_named(rom: Rom, parts: list[tuple[int, str]], command: int) -> None:
    def spoil(answered: int, times: int, data: bytes) -> bytes:
        if answered == command:
            rom.cut_after = len(rom.commands)
        return data

    rom.spoil = spoil
    with rom:
        assert "the port went away" in failure(rom, parts)


def test_flash_that_reads_back_otherwise_is_told(rom: Rom, parts: list[tuple[int, str]]) -> None:
    rom.spoil = lambda command, times, data: data.replace(data[9:20], b"0" * 11) if command == MD5 else data
    with rom:
        assert mentions(failure(rom, parts), "read back differs")


@pytest.mark.long
def test_a_port_that_another_program_holds_is_told_at_once(rom: Rom, parts: list[tuple[int, str]]) -> None:
    with rom, open(rom.path, "rb+", buffering=0) as other:
        fcntl.flock(other, fcntl.LOCK_EX)
        said = failure(rom, parts)
    assert "another program has it open" in said and f"fuser {rom.path}" in said


@pytest.mark.long
def test_a_port_that_is_not_there(rom: Rom, parts: list[tuple[int, str]]) -> None:
    os.unlink(rom.path)
    with rom:
        assert "the port went away" in failure(rom, parts)


@pytest.mark.long
def test_a_port_that_is_made_anew_by_the_reset_is_flashed_all_the_same(rom: Rom, parts: list[tuple[int, str]]) -> None:
    """As the chip's own USB does it."""
    rom.cut_after = 2
    with rom, ExitStack() as stack:

        def plug_in() -> None:
            until_gone(rom)
            time.sleep(0.3)
            back.append(stack.enter_context(Rom(rom.path)))

        back: list[Rom] = []
        other = threading.Thread(target=plug_in)
        other.start()
        flash(rom, parts)
        other.join()
        assert holds(back[0], parts)


def until_gone(rom: Rom) -> None:
    while rom.path.is_symlink():
        time.sleep(0.01)


@pytest.mark.long
def test_an_answer_that_never_ends_does_not_hold_us(
    rom: Rom, parts: list[tuple[int, str]], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Bytes trickle, so that no read comes to its timeout."""
    monkeypatch.setattr("gossamer.hil.flash._CONNECT_S", 0.5)
    rom.trickle = True
    with rom:
        said = failure(rom, parts)
    assert re.search(r"took more than \d+(\.\d+)? s; (seen: .*; )?press RESET", said)
    assert said.count("took more than") == 1, "`seen` is for what the board sent"


@pytest.mark.long
def test_a_program_that_reads_the_port_too_is_named(rom: Rom, parts: list[tuple[int, str]]) -> None:
    """It locks nothing, and takes what is meant for us."""
    with rom, rom.path.open("rb") as port, subprocess.Popen(["cat"], stdin=port, stdout=subprocess.DEVNULL) as other:
        try:
            said = failure(rom, parts)
            assert mentions(said, f"cat (process {other.pid})")
        finally:
            other.kill()


@pytest.mark.long
def test_a_failure_after_a_verified_part_is_not_blamed_on_the_flash(rom: Rom, parts: list[tuple[int, str]]) -> None:
    def refuse_second_part(command: int, times: int, data: bytes) -> bytes:
        is_refused = command == FLASH_BEGIN and len(rom.written) > 1
        return slip(struct.pack("<BBHI4B", 1, command, 4, 0, 1, 6, 0, 0)) if is_refused else data

    rom.spoil = refuse_second_part
    with rom:
        said = failure(rom, parts)
    assert holds(rom, parts[:1]) and "flash download mode" in said and "worn" not in said


@pytest.mark.long
def test_only_a_backup_may_hold_the_program_of_another_chip(rom: Rom, tmp_path: Path) -> None:
    (tmp_path / "program").write_bytes(ESP32_PROGRAM)
    with rom:
        assert "not an ESP32-S3 image" in failure(rom, [(0, str(tmp_path / "program"))])
        assert not rom.written


@pytest.mark.long
def test_a_board_that_another_program_reads_is_not_asked(rom: Rom) -> None:
    with rom, rom.path.open("rb") as port, subprocess.Popen(["sleep", "60"], stdin=port) as other:
        try:
            with pytest.raises(RunError, match=rf"sleep \(process {other.pid}\)"):
                ask_chip(Port(str(rom.path)))
        finally:
            other.kill()
    assert not rom.commands


@pytest.mark.long
@pytest.mark.parametrize(("starts", "stays_in_loader", "resets"), [(True, True, 1), (True, False, 0), (False, True, 0)])
def test_the_watchdog_ends_a_download_mode_that_was_entered_by_hand(
    starts: bool, stays_in_loader: bool, resets: int, rom: Rom, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("esptool.loader.ESPLoader.uses_usb_jtag_serial", lambda board: True)
    request = {"port": str(rom.path), "chip": "ESP32-S3", "stub": False, "baud": 0, "starts": starts}

    def hard_reset(board: object) -> None:
        rom.answers = stays_in_loader

    monkeypatch.setattr("esptool.targets.ESP32S3ROM.hard_reset", hard_reset)
    with rom, esptool_child.loader(request):
        pass
    assert rom.watchdog_resets == resets


@pytest.mark.long
def test_a_whole_chip_can_be_restarted(rom: Rom) -> None:
    with rom:
        restart_chip(Port(str(rom.path)))
    assert rom.watchdog_resets == 1
