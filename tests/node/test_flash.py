"""Checkpoints in flash survive a power cut in every single write and erase."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from gossamer.native import CHECKED, FIRMWARE, find_compiler
from gossamer.native.flags import NODE_FOLDERS
from tests.builds import both_builds

pytestmark = both_builds

HERE = Path(__file__).parent
SOURCES = (HERE / "flash_faults.c", FIRMWARE / "port/bare/gs_flash.c", FIRMWARE / "node/base/gs_crc.c")
WARNINGS = ("-std=c11", "-Wall", "-Wextra", "-Wconversion", "-Wshadow", "-Wpedantic", "-Werror")


@pytest.fixture
def program(sanitize: bool, tmp_path: Path) -> Path:
    output = tmp_path / "flash_faults"
    flags = CHECKED if sanitize else ("-O1",)
    folders = [f"-I{folder}" for folder in (*NODE_FOLDERS, FIRMWARE / "port/bare", HERE.parent)]
    command = [*find_compiler().command, *WARNINGS, *flags, *folders, *map(str, SOURCES), "-o", str(output)]
    subprocess.run(command, check=True, timeout=120)
    return output


def test_slots_are_old_or_new_after_every_cut(program: Path) -> None:
    done = subprocess.run([program], capture_output=True, text=True, timeout=120)
    assert (done.returncode, done.stderr) == (0, ""), done.stdout + done.stderr
    assert int(done.stdout.removeprefix("cuts ")) > 100
