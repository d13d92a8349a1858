"""Unpack Debian 13's gcc 14 for RISC-V and the C and C++ headers into build/riscv, for tests/arduino/test_riscv.py."""

from __future__ import annotations

import subprocess
import tempfile
from pathlib import Path
from typing import Final

from gossamer.toolchain.debian import download
from gossamer.toolchain.installing import SUITE, _add_launchers, _copy_libraries

FOLDER: Final = Path(__file__).resolve().parents[1] / "build/riscv"
PACKAGES: Final = ("gcc-riscv64-unknown-elf", "libnewlib-dev", "libstdc++-riscv64-unknown-elf-dev")
KEPT: Final = ("usr/bin", "usr/include/newlib", "usr/lib/gcc", "usr/lib/riscv64-unknown-elf")


def install() -> None:
    """Give the programs their own shared libraries, as `gossamer toolchain install` does, so they run on Debian 12."""
    FOLDER.parent.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=FOLDER.parent) as work:
        everything, kept = Path(work, "all"), Path(work, "kept")
        for archive in download(SUITE, PACKAGES, Path(work, "apt")):
            subprocess.run(["dpkg-deb", "-x", archive, everything], check=True)
        for name in KEPT:
            (kept / name).parent.mkdir(parents=True, exist_ok=True)
            (everything / name).rename(kept / name)
        _copy_libraries(everything, kept)
        _add_launchers(kept)
        kept.rename(FOLDER)


if __name__ == "__main__" and not FOLDER.exists():
    install()
