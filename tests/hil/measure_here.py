"""Build measure_here.c: the program of `gossamer board list --check`, for this machine."""

from __future__ import annotations

import subprocess
from pathlib import Path

from gossamer.native import FIRMWARE, find_compiler
from gossamer.native.flags import NODE_FOLDERS


def build_measure(into: Path) -> Path:
    output = into / "measure"
    base, bare, port = FIRMWARE / "node/base", FIRMWARE / "port/bare", FIRMWARE / "port/esp32s3"
    sources = [Path(__file__).with_suffix(".c"), bare / "gs_flash.c", base / "gs_crc.c", base / "gs_rng.c"]
    folders = [f"-I{folder}" for folder in (*NODE_FOLDERS, bare, port)]
    options = ["-O1", "-D_GNU_SOURCE", "-Wno-pointer-to-int-cast"]
    command = [*find_compiler().command, *options, *folders, *map(str, sources), "-o", str(output)]
    subprocess.run(command, check=True, timeout=120)
    return output
