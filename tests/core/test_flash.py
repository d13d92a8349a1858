"""Checkpoints in flash survive a power cut in every single write and erase."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from gossamer.native import CHECKED, FIRMWARE, find_compiler

HERE = Path(__file__).parent
SOURCES = (HERE / "flash_faults.c", FIRMWARE / "port/bare/gs_flash.c", FIRMWARE / "core/gs_crc.c")
WARNINGS = ("-std=c11", "-Wall", "-Wextra", "-Wconversion", "-Wshadow", "-Wpedantic", "-Werror")


@pytest.fixture(scope="module")
def program(tmp_path_factory: pytest.TempPathFactory) -> Path:
    output = tmp_path_factory.mktemp("flash") / "flash_faults"
    folders = [f"-I{folder}" for folder in (FIRMWARE / "core", FIRMWARE / "port/bare", HERE.parent)]
    command = [*find_compiler().command, *WARNINGS, *CHECKED, *folders, *map(str, SOURCES), "-o", str(output)]
    subprocess.run(command, check=True, timeout=120)
    return output


@pytest.mark.long
def test_slots_are_old_or_new_after_every_cut(program: Path) -> None:
    done = subprocess.run([program], capture_output=True, text=True, timeout=120)
    assert (done.returncode, done.stderr) == (0, ""), done.stdout + done.stderr
    assert int(done.stdout.removeprefix("cuts ")) > 100
