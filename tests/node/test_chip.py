"""The ESP32-S3's own controllers, simulated on this machine behind the firmware's accesses to registers."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from gossamer.native import CHECKED, FIRMWARE, find_compiler
from gossamer.native.flags import NODE_FOLDERS
from tests.builds import both_builds
from tests.node.test_flash import WARNINGS

HERE = Path(__file__).parent


@both_builds
@pytest.mark.parametrize("name", ["clock_faults", "line_faults", "random_faults", "spi_faults"])
def test_the_port_comes_to_terms_with(name: str, sanitize: bool, tmp_path: Path) -> None:
    folders = [*NODE_FOLDERS, FIRMWARE / "port/bare", FIRMWARE / "port/esp32s3", HERE.parent]
    program = tmp_path / name
    flags = CHECKED if sanitize else ("-O1",)
    command = [*find_compiler().command, *WARNINGS, *flags, *(f"-I{folder}" for folder in folders)]
    subprocess.run(
        [*command, str(HERE / f"{name}.c"), str(FIRMWARE / "node/base/gs_sha256.c"), "-o", str(program)],
        check=True,
        timeout=120,
    )
    done = subprocess.run([program], capture_output=True, text=True, timeout=60)
    assert (done.returncode, done.stderr) == (0, ""), done.stdout
