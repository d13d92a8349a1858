"""The steps of the tutorials that need boards, as printed.

The knock sensor's program and the firmware run on stubs, from what was flashed. The boards of `words` are only flashed.
"""

from __future__ import annotations

import re
import shlex
import time
from collections.abc import Generator, Iterator
from contextlib import ExitStack
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import numpy as np
import pytest

from gossamer.cli import hil, live, main
from gossamer.extras.browser.description import check_runnable
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.esp_idf.board_files import pins_folder
from gossamer.fleet.firmware.build import table_of
from gossamer.fleet.hardware import console
from gossamer.hil import usb
from gossamer.native import FIRMWARE
from tests.fleet.device_bench import Scene
from tests.fleet.flashing import IMAGE, PSRAM_CAP, SAMPLES, Chip, install_idf, plugged
from tests.fleet.releasing import needs_mbedtls
from tests.hil.idf.nodes import Board
from tests.hil.idf.project import RADIO, SERIAL, build
from tests.link.test_mqtt import until
from tests.messages import mentions

KNOCKS = Path(__file__).parents[3] / "docs/start/own-sensor.md"
WORDS = KNOCKS.with_name("teach-boards.md")
ESPRESSIF = 0x303A

pytestmark = pytest.mark.long


class Door(Chip):
    """Be a bootloader until the board is restarted, and from then on the firmware behind the same port."""

    def __init__(self, folder: Path, program: Path, name: int) -> None:
        super().__init__(folder / f"port{name}", name)
        self.board = Board(folder, program, name, b"", bytes(32), table_of(4))
        self._file, self._air = self.board.folder / "flash.bin", folder / "air"
        self._is_restarted = False

    def restart(self) -> None:
        self._is_restarted = True
        self._ended.set()

    def run(self) -> None:
        super().run()
        if self._is_restarted:  # the firmware lives only as long as the thread that starts it
            self._file.write_bytes(self.flash)
            self.board.start({"STUB_AIR": str(self._air)}, line=self.master).wait()

    def has_samples(self) -> bool:
        return bool(self._file.read_bytes()[SAMPLES : SAMPLES + 4096].strip(b"\xff"))


def commands(page: Path, start: str) -> list[list[str]]:
    """Return the arguments of each of a page's commands that start so."""
    found = re.findall(rf"^(?:\$ )?gossamer ({start} .*)", page.read_text("utf-8"), re.MULTILINE)
    return [shlex.split(command) for command in found]


def printed(start: str) -> list[str]:
    """Return the arguments of the knock guide's only command that starts so."""
    (command,) = commands(KNOCKS, start)
    return command


def list_on_usb(monkeypatch: pytest.MonkeyPatch, *chips: Chip) -> None:
    ports = [SimpleNamespace(device=str(c.path), serial_number=c.mac, location="", vid=ESPRESSIF) for c in chips]
    monkeypatch.setattr(usb, "_list_ports", lambda: ports)


@pytest.fixture(autouse=True)
def _empty_folder_and_idf(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("IDF_PATH", str(install_idf(tmp_path / "idf")))
    monkeypatch.delenv("IDF_PYTHON_ENV_PATH", raising=False)


def owner(capfd: pytest.CaptureFixture[str]) -> Iterator[list[str]]:
    """Yield what is typed into the monitor at each of its turns, and end it with Ctrl-C."""
    end_s = time.monotonic() + 120

    def answer_to(lines: list[str], pattern: str) -> Generator[list[str], None, str]:
        yield lines
        shown = ""
        while not (found := re.search(pattern, shown := shown + capfd.readouterr().out, re.MULTILINE)):
            assert time.monotonic() < end_s, shown
            yield []
        return found[0]

    assert mentions((yield from answer_to(["knock"], "choose a board.*")), "board 0", "board 3")
    for board in range(4):
        lesson = [f"board {board}", "nothing" if board == 2 else "knock"]
        # A board that has only just started has no window yet, and says so.
        while "but" in (said := (yield from answer_to(lesson, "^board .  the last .*"))):
            time.sleep(0.3)
        assert said == f"board {board}  the last 5000 ms are {lesson[1]}"
    raise KeyboardInterrupt


@needs_mbedtls
@pytest.mark.realtime
def test_one_command_flashes_four_boards_and_the_keyboard_teaches_them(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    assert main(printed("new")) == 0
    Path("air").mkdir()
    drivers = str(Path(__file__).with_name("door_drivers.c")), "-Wl,--wrap=gs_pc_log", "-Wno-unused-parameter"
    pins = f"-I{pins_folder(load_fleet(Path('doors/door.toml')).own.board[0])}"
    noise = Scene({"kind": "mpu6050"}, 100, np.random.default_rng(0).integers(1, 256, (100_000, 3)))
    (tmp_path / "device.bin").write_bytes(noise.write(tmp_path))
    monkeypatch.setenv("DOOR_SCENE", str(tmp_path))
    devices = str(FIRMWARE / "port/pc/gs_trace.c")
    quickly = "-O0", "-g0", "-fno-sanitize=all"  # test_idf.py runs the same firmware under sanitizers
    cipher = "-DGS_HAS_PSA", "-lmbedcrypto"
    program = build(
        tmp_path,
        SERIAL | RADIO,
        Path("doors/main/main.c"),
        "doors/main/sensor.c",
        *drivers,
        devices,
        pins,
        *quickly,
        *cipher,
    )
    doors = [Door(tmp_path, program, name) for name in range(4)]
    list_on_usb(monkeypatch, *doors)
    with plugged(*doors), ExitStack() as stack:
        for door in doors:
            stack.callback(door.board.cut)
        assert main(printed("fleet flash")) == 0
        said = capfd.readouterr().out
        assert all(f"board {number}  is running" in said for number in range(4)) and "warning" not in said
        assert [door.number for door in doors] == [0, 1, 2, 3]

        monkeypatch.setattr(hil, "typed_lines", lambda: owner(capfd).__next__)
        assert main(printed("board monitor")) == 130
        until(lambda: all(door.has_samples() for door in doors), 30)


def test_words_go_from_the_browser_to_two_boards_and_a_lamp_keeps_their_lessons(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(console, "_AFTER_S", 0.05)
    assert main(commands(WORDS, "new")[0]) == 0
    try_live = Mock()  # test_browser_live.py builds and serves the page.
    monkeypatch.setattr(live, "try_live", try_live)
    assert main(commands(WORDS, "fleet try")[0]) == 0
    fleet_file = try_live.call_args.args[0]
    check_runnable(load_fleet(fleet_file))

    one_board, second_board, lamp = commands(WORDS, "fleet flash")
    first = Chip(tmp_path / "first", 2)
    second = Chip(tmp_path / "second", 1)
    for xiao in (first, second):
        xiao.registers[PSRAM_CAP] = 1 << 3  # This means 8 MB.
    with plugged(first, second):
        list_on_usb(monkeypatch, first)
        assert main(one_board) == 0
        first.put(SAMPLES, b"three lessons")
        list_on_usb(monkeypatch, first, second)
        assert main(second_board) == 0

        image = Path("lights/out/experiment.bin")
        without_lamp = image.read_bytes()
        (action,) = re.findall(r"```toml\n(.*?)```", WORDS.read_text("utf-8"), re.DOTALL)
        fleet_file.write_text(fleet_file.read_text("utf-8") + action, "utf-8")
        assert main(lamp) == 0
    assert (first.number, second.number) == (0, 1)
    assert first.flash.startswith(b"three lessons", SAMPLES)
    assert image.read_bytes() != without_lamp
    assert first.flash.startswith(image.read_bytes(), IMAGE) and second.flash.startswith(image.read_bytes(), IMAGE)
