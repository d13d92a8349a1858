"""Virtual boards behind pseudo-terminals: a simulated bootloader, and after a reset a test build on ESP-IDF's stubs."""

from __future__ import annotations

import re
import shutil
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.esp_idf.board_files import pins_folder
from gossamer.fleet.firmware.build import table_of
from gossamer.fleet.image.front import front_sources
from gossamer.hil import Port, flash
from gossamer.native import FIRMWARE
from tests.fleet.flashing import PSRAM_CAP, Chip, install_idf, plugged
from tests.hil.idf.nodes import RESTARTED, Board
from tests.hil.idf.project import PROJECT, RADIO, SERIAL, build

HOOKS = PROJECT / "hil/gossamer_hil"
BY_SOFTWARE, BY_BROWNOUT, BY_USB = 3, 9, 11  # These are values of ESP-IDF's esp_reset_reason_t.


def listed(name: str) -> list[str]:
    """Return a list of the component's CMakeLists.txt."""
    (words,) = re.findall(rf"set\({name}\s(.*?)\)", (HOOKS / "CMakeLists.txt").read_text("utf-8"), re.DOTALL)
    return str(words).split()


def build_with_hooks(folder: Path, fleet_file: Path, sources: Sequence[Path], *flags: str) -> Path:
    """Link an application with the hooks, as the component tells ESP-IDF to. Builds in one folder share objects."""
    fleet = load_fleet(fleet_file)
    shutil.copy(PROJECT / "board/gossamer_board/include/gossamer_board.h", folder)  # The PC's renames its functions.
    shutil.copy(pins_folder(next(iter(fleet.own.board), None)) / "gossamer_pins.h", folder)
    renames = "".join(f"#define {name} gs_hil_{name}\n" for name in listed("renamed"))
    for source in sources:
        (folder / source.name).write_text(f'{renames}#include "{source}"\n')
    app, *others = (folder / source.name for source in sources)
    others += [*sorted(HOOKS.glob("*.c")), Path(__file__).with_name("usb_board.c"), *front_sources(fleet.own.front)]
    options = ["-O1", "-g1", "-w", "-fno-sanitize=all", "-no-pie", "-DGS_HAS_PSA", "-lmbedcrypto"]
    options += [f"-I{FIRMWARE / 'port/pc'}", *(f"-Wl,--wrap={name}" for name in (*listed("wrapped"), "gs_pc_log"))]
    return build(folder, SERIAL | RADIO, app, *map(str, others), *options, *flags).rename(folder / fleet.name)


class UsbBoard(Chip):
    """A board that changes between its bootloader and its program, which share the flash."""

    def __init__(self, folder: Path, program: Path, name: int) -> None:
        super().__init__(folder / f"port{name}", name)
        self.registers[PSRAM_CAP] = 1 << 3  # This means 8 MB.
        self.board = Board(folder, program, name, b"", bytes(32), table_of(4))
        self.environment = {
            "STUB_AIR": str(folder / "air"),
            "STUB_RAM": "1000000",
        }  # The stubs are built without PSRAM.
        self._reset_reason: int | None = None  # With None, it enters its bootloader.
        self._has_switched = threading.Event()
        self._is_plugged = True

    def __exit__(self, *error: object) -> None:
        if self._is_plugged:
            self._is_plugged = False
            super().__exit__()

    def restart(self, reason: int | None = BY_USB) -> None:
        self._reset_reason = reason
        self._has_switched.clear()
        self._ended.set()
        assert self._has_switched.wait(60)

    def run(self) -> None:
        while self._is_plugged:
            if self._reset_reason is None:
                super().run()
            else:
                self._run_program(self._reset_reason)
            self._ended.clear()
            self._has_switched.set()

    def _run_program(self, reason: int) -> None:
        file = self.board.folder / "flash.bin"
        file.write_bytes(self.flash)
        while not self._ended.is_set():
            process = self.board.start(self.environment | {"STUB_RESET_REASON": str(reason)}, line=self.master)
            while not self._ended.wait(0.05) and process.poll() != RESTARTED:
                pass
            reason = BY_SOFTWARE
        self.board.cut()
        self.flash[:] = file.read_bytes()


@contextmanager
def usb_boards(folder: Path, program: Path, count: int) -> Iterator[list[UsbBoard]]:
    """Connect boards, and install a mock of ESP-IDF whose addr2line knows their program."""
    (folder / "air").mkdir()
    idf = install_idf(folder / "idf")
    addr2line = idf / "xtensa-esp32s3-elf-addr2line"
    addr2line.write_text(f'#!/bin/sh\nexec addr2line "$@" -e "{program}"\n')
    addr2line.chmod(0o755)
    boards = [UsbBoard(folder, program, name) for name in range(count)]
    with_loader = flash._with_loader

    def enter_loader(request: Any, port: Port, *more: Any) -> Any:
        """A pty has no lines with which esptool could do that."""
        next(board for board in boards if str(board.path) == port.path).restart(None)
        return with_loader(request, port, *more)

    with pytest.MonkeyPatch.context() as patch, plugged(*boards):
        patch.setenv("IDF_PATH", str(idf))
        patch.delenv("IDF_PYTHON_ENV_PATH", raising=False)
        patch.setattr(flash, "_with_loader", enter_loader)
        yield boards
