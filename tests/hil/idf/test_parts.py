"""What the ESP-IDF port computes without ESP-IDF: numbers, words and fragments, under sanitizers."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import pytest

from gossamer.native import CHECKED
from tests.hil.idf.project import FOLDERS, HERE, PORTABLE, WARNINGS


@pytest.mark.long(after=1)
@pytest.mark.parametrize("compiler", ["gcc", "clang"])
def test_parts(compiler: str, tmp_path: Path) -> None:
    if shutil.which(compiler) is None:
        pytest.skip(f"no {compiler}")
    program = tmp_path / "parts"
    sources = [HERE / "parts.c", *sorted(PORTABLE.glob("*.c"))]
    subprocess.run(
        [compiler, *WARNINGS, *CHECKED, *FOLDERS, f"-I{HERE.parents[1]}", *sources, "-o", program],
        check=True,
        timeout=120,
    )
    done = subprocess.run([program], capture_output=True, text=True, timeout=120)
    assert (done.returncode, done.stdout, done.stderr) == (0, "all\n", "")
