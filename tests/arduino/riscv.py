"""Compile for an ESP32-C3's instruction set with the gcc 14 of scripts/install_riscv.py, and link for qemu-user."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path
from typing import Final

import pytest

from tests.arduino.building import HERE, chip_flags
from tests.hil.idf.project import HEADERS

_TOOLS: Final = Path(__file__).parents[2] / "build/riscv/usr"
_RUN_TIME: Final = Path(__file__).with_name("riscv_linux.c")
_HEADERS: Final = _TOOLS / "include/newlib"
GCC: Final = _TOOLS / "bin/riscv64-unknown-elf-gcc"
EMULATOR: Final = "qemu-riscv32"
# Arduino optimizes for size, and its C library is newlib too.
_FLAGS: Final = (
    *("-march=rv32imc", "-mabi=ilp32", "-Os", "-ffunction-sections", "-fdata-sections", "-Wall", "-Wextra", "-Werror"),
    f"-idirafter{_HEADERS}",
)
needs_tools: Final = pytest.mark.skipif(
    not (GCC.exists() and shutil.which(EMULATOR) and Path("/usr/include/psa").is_dir()),
    reason="run scripts/install_riscv.py, and install qemu-user and libmbedtls-dev",
)


def gcc(folder: Path, *words: object) -> None:
    done = subprocess.run([GCC, *_FLAGS, *map(str, words)], cwd=folder, capture_output=True, text=True, timeout=900)
    assert done.returncode == 0, done.stderr


def library_flags(library: Path, folder: Path) -> list[str]:
    """Return the options that compile a fleet's library for a C3; `folder` gets links to the headers of Mbed TLS."""
    for name in "psa", "mbedtls":  # The PC's other headers must stay out of reach.
        (folder / name).symlink_to(f"/usr/include/{name}")
    return ["-c", *chip_flags("ESP32C3"), *(f"-I{path}" for path in (folder, HERE / "core", *HEADERS, library / "src"))]


def cpp_flags() -> list[str]:
    (headers,) = _HEADERS.glob("c++/14.*")
    return ["-xc++", "-std=gnu++2b", f"-isystem{headers}", f"-isystem{headers / 'riscv64-unknown-elf/rv32im/ilp32'}"]


def link(program: Path, *words: object) -> Path:
    # Nothing sets the global pointer, which relaxed addresses would use.
    linking = "-nostdlib", "-Wl,--gc-sections,--no-relax,--no-warn-rwx-segments", "-lgcc"
    gcc(program.parent, "-fno-tree-loop-distribute-patterns", _RUN_TIME, *words, *linking, "-o", program)
    return program
