"""Find Espressif's QEMU, and start it as `idf.py qemu` does."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.hil.idf.idf import Idf
from gossamer.system import quoted
from gossamer.toolchain.finding import idf_tools_folders

FLASH: Final = "chip-flash.bin"
EFUSES: Final = "chip-efuses.bin"
CONSOLE: Final = "console.log"
BLANK_EFUSES: Final = (bytes(38) + b"\x0c").ljust(1024, b"\0")  # Only the chip's revision is set, to 0.3.

_PROGRAM: Final = "qemu-system-xtensa"
_MACHINE: Final = "esp32s3"
_HELP_S: Final = 60
# An instruction takes 8 ns, and idle time is skipped. So the watchdogs can stay on, however busy this PC is.
_CLOCK: Final = ("-icount", "shift=3,sleep=off")
_FIRST_WITH_OCTAL_PSRAM: Final = (9, 2)
_FIRST_IDF_WITH_MACHINE: Final = (5, 3, 1)
_UPGRADE: Final = "install ESP-IDF 5.4.3, 5.5.2 or newer, and run its `tools/idf_tools.py install qemu-xtensa`"


@dataclass(frozen=True)
class Qemu:
    """An emulator that has the ESP32-S3. Its version is empty if it does not print one."""

    path: Path
    version: tuple[int, ...]

    def __str__(self) -> str:
        return f"QEMU {'.'.join(map(str, self.version))} in {self.path.parent}"

    @property
    def is_old(self) -> bool:
        """Tell whether it lacks octal PSRAM, and still has the ESP32-C3's name for its eFuses."""
        return bool(self.version) and self.version < _FIRST_WITH_OCTAL_PSRAM

    def warnings(self) -> Iterator[str]:
        """Yield a warning if the emulator itself may be the cause of a failure."""
        if self.is_old:
            yield f"warning: {self} is untested, and has no octal PSRAM; {_UPGRADE}"


def find_qemu(idf: Idf) -> Qemu:
    """Return a QEMU that has the ESP32-S3, which those of Linux distributions lack. Raises RunError.

    An old version is returned only if there is no other.
    """
    assert idf.path is not None
    if idf.version < _FIRST_IDF_WITH_MACHINE:
        failure = RunError("comes with QEMU 8.2.0, which has no ESP32-S3", str(idf), _UPGRADE)
    else:
        install = f"run `python3 {quoted(idf.path / 'tools' / 'idf_tools.py')} install qemu-xtensa`"
        failure = RunError("Espressif's QEMU is not installed", "--on chip", install)
    old: Qemu | None = None
    for program in _candidates():
        with suppress(OSError, subprocess.TimeoutExpired):
            done = subprocess.run([program, "-machine", "help"], capture_output=True, text=True, timeout=_HELP_S)
            if _MACHINE in done.stdout.split():
                qemu = Qemu(Path(program).absolute(), _version_of(program))
                if not qemu.is_old:
                    return qemu
                old = old or qemu
            if done.returncode and "shared libraries" in done.stderr:
                packages = "libgcrypt20 libglib2.0-0 libpixman-1-0 libsdl2-2.0-0 libslirp0"
                fix = f"on Debian or Ubuntu, run `sudo apt install {packages}`"
                failure = RunError(f"does not start: {done.stderr.strip().split(': ', 1)[-1]}", program, fix)
    if old is None:
        raise failure
    return old


def _version_of(program: str) -> tuple[int, ...]:
    done = subprocess.run([program, "--version"], capture_output=True, text=True, timeout=_HELP_S)
    found = re.search(r"version (\d+)\.(\d+)\.(\d+)", done.stdout)
    return tuple(map(int, found.groups())) if found else ()


def _candidates() -> Iterator[str]:
    """Yield the programs on PATH, and then those that ESP-IDF has installed, the newest first."""
    folders = [*os.get_exec_path()]
    for tools in idf_tools_folders():
        for pattern in "tools/qemu-xtensa/*/qemu/bin", "qemu-xtensa/*/qemu/bin":
            folders += sorted(map(str, tools.glob(pattern)), reverse=True)
    yield from filter(None, (shutil.which(_PROGRAM, path=folder) for folder in folders))


def qemu_command(qemu: Qemu, psram_mb: int, *, is_octal: bool) -> list[str]:
    """Return the command that boots a board from the ROM, in the folder that has its files. Raises RunError."""
    if qemu.is_old and psram_mb and is_octal:
        raise RunError("has no octal PSRAM, which this program needs", str(qemu), _UPGRADE)
    efuses = "esp32c3" if qemu.is_old else _MACHINE
    command = [str(qemu.path), "-machine", _MACHINE, *_CLOCK, "-display", "none", "-monitor", "none", "-nic", "none"]
    command += ["-drive", f"file={FLASH},if=mtd,format=raw", "-drive", f"file={EFUSES},if=none,format=raw,id=efuse"]
    command += ["-global", f"driver=nvram.{efuses}.efuse,property=drive,value=efuse"]
    command += ["-chardev", f"file,id=console,path={CONSOLE},append=on", "-serial", "chardev:console", "-semihosting"]
    if psram_mb:
        command += ["-m", f"{psram_mb}M"]
    if psram_mb and is_octal:
        command += ["-global", "driver=ssi_psram,property=is_octal,value=true"]
    return command
