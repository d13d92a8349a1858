"""Run a program on an emulated Xtensa processor."""

from __future__ import annotations

import subprocess
import tempfile
from typing import Final

from gossamer.toolchain.build import Image
from gossamer.toolchain.error import ToolchainError
from gossamer.toolchain.finding import find_emulator

MACHINE: Final = ("-M", "kc705-nommu", "-cpu", "de233_fpu")
# One instruction takes 2^5 ns of virtual time, of which the processor's clock of 40 MHz makes 1.28 cycles: so every
# instruction moves it on, and 2^32 cycles hold 3.3e9 instructions. Sleep takes time: else idle nodes kept cores busy.
COUNTED: Final = ("-icount", "shift=5,sleep=on")
INSTRUCTIONS_A_CYCLE: Final = 25 / 32


def run_image(image: Image, *, timeout_s: float, counted: bool = False) -> bytes:
    """Run a program until it powers off, and return what it wrote to its serial line.

    Raises ToolchainError when it does not end in time or the emulator fails.
    """
    command = [find_emulator(), *MACHINE, *(COUNTED if counted else ()), "-display", "none", "-monitor", "none"]
    command += ["-serial", "stdio", "-no-reboot", "-kernel", str(image.elf)]
    # QEMU writes each byte by itself, so a pipe would wake this process for every one.
    with tempfile.TemporaryFile() as serial:
        try:
            done = subprocess.run(
                command, stdin=subprocess.DEVNULL, stdout=serial, stderr=subprocess.PIPE, timeout=timeout_s
            )
        except subprocess.TimeoutExpired as error:
            serial.seek(0)
            said = serial.read()[-200:].decode("utf-8", "replace")
            raise ToolchainError(f"did not end within {timeout_s:g} s; it wrote {said!r}", image.elf.name) from error
        if done.returncode:
            raise ToolchainError(f"the emulator failed: {done.stderr.decode(errors='replace').strip()}", image.elf.name)
        serial.seek(0)
        return serial.read()
