"""Do `gossamer board list --check` with the chip of Espressif's esp-emu: its control channel flashes and resets it."""

from __future__ import annotations

import contextlib
import socket
import tempfile
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.hil.check import CLOCKS_MHZ, Findings, Subject, examine, write_programs
from gossamer.link.lines import NodeLog
from gossamer.toolchain import esp_emu_version
from gossamer.twin_emu.machines.esp_emu_chip import Chip, last_words, need_esp_emu

_SLOWNESS: Final = 10.0


def check_chip(told: Callable[[str], None]) -> Findings:
    """Run the programs that a board gets. Raises RunError, ToolchainError."""
    emulator = need_esp_emu()
    with tempfile.TemporaryDirectory(prefix="gossamer-check-") as made:
        folder = Path(made)
        programs, log = write_programs(folder), NodeLog(folder / "esp-emu.log")
        with contextlib.closing(Chip(emulator, programs.tests[CLOCKS_MHZ[0]], folder, log)) as chip:
            board = Subject("emulated chip", partial(_load, chip), partial(_start, chip), told, _SLOWNESS)
            found = Findings([("chip", f"ESP32-S3 of {esp_emu_version(emulator)}")])
            try:
                examine(board, programs, found)
            except RunError as error:
                raise RunError(f"{error.what}; it said: {last_words(log)}", error.where, error.mend) from error
        if found.faults:
            found.lines.append(("the emulator said", last_words(log)))
    return found


def _load(chip: Chip, program: Path) -> None:
    chip.order("en low")
    chip.write_flash(0, program.read_bytes())


def _start(chip: Chip) -> socket.socket:
    """Open the line while the chip is held in reset, so that its first words are heard."""
    chip.order("en low")
    with contextlib.ExitStack() as undo:
        line = undo.enter_context(chip.connect())
        chip.order("en high")
        undo.pop_all()
    line.setblocking(False)
    return line
