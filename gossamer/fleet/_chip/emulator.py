"""Find Espressif's QEMU, and start it as `idf.py qemu` does."""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from gossamer._system import quoted
from gossamer.errors import RunError
from gossamer.fleet._flashing.idf import Idf
from gossamer.toolchain import idf_tools_folders

FLASH: Final = "chip-flash.bin"
EFUSES: Final = "chip-efuses.bin"
CONSOLE: Final = "console.log"
BLANK_EFUSES: Final = (bytes(38) + b"\x0c").ljust(1024, b"\0")  # Only the chip's revision is set, to 0.3.

_PROGRAM: Final = "qemu-system-xtensa"
_MACHINE: Final = "esp32s3"
_HELP_S: Final = 60
# An instruction takes 8 ns, and idle time is skipped. So the watchdogs can stay on, however busy this PC is.
_CLOCK: Final = ("-icount", "shift=3,sleep=off")


def find_qemu(idf: Idf) -> Path:
    """Return a QEMU that has the ESP32-S3, which those of Linux distributions lack. Raises RunError."""
    assert idf.path is not None
    install = f"run `python3 {quoted(idf.path / 'tools' / 'idf_tools.py')} install qemu-xtensa`"
    failure = RunError("Espressif's QEMU is not installed", "--on chip", install)
    for program in _candidates():
        with suppress(OSError, subprocess.TimeoutExpired):
            done = subprocess.run([program, "-machine", "help"], capture_output=True, text=True, timeout=_HELP_S)
            if _MACHINE in done.stdout.split():
                return Path(program).absolute()
            if done.returncode and "shared libraries" in done.stderr:
                packages = "libgcrypt20 libglib2.0-0 libpixman-1-0 libsdl2-2.0-0 libslirp0"
                fix = f"on Debian or Ubuntu, run `sudo apt install {packages}`"
                failure = RunError(f"does not start: {done.stderr.strip().split(': ', 1)[-1]}", program, fix)
    raise failure


def _candidates() -> Iterator[str]:
    """Yield the programs on PATH, and then those that ESP-IDF has installed, the newest first."""
    folders = [*os.get_exec_path()]
    for tools in idf_tools_folders():
        for pattern in "tools/qemu-xtensa/*/qemu/bin", "qemu-xtensa/*/qemu/bin":
            folders += sorted(map(str, tools.glob(pattern)), reverse=True)
    yield from filter(None, (shutil.which(_PROGRAM, path=folder) for folder in folders))


def qemu_command(qemu: Path, psram_mb: int, *, is_octal: bool) -> list[str]:
    """Return the command that boots a board from the ROM, in the folder that has its files."""
    command = [str(qemu), "-machine", _MACHINE, *_CLOCK, "-display", "none", "-monitor", "none", "-nic", "none"]
    command += ["-drive", f"file={FLASH},if=mtd,format=raw", "-drive", f"file={EFUSES},if=none,format=raw,id=efuse"]
    command += ["-global", f"driver=nvram.{_MACHINE}.efuse,property=drive,value=efuse"]
    command += ["-chardev", f"file,id=console,path={CONSOLE},append=on", "-serial", "chardev:console", "-semihosting"]
    if psram_mb:
        command += ["-m", f"{psram_mb}M"]
    if psram_mb and is_octal:
        command += ["-global", "driver=ssi_psram,property=is_octal,value=true"]
    return command
