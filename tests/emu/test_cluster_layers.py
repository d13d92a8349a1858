"""The toolchain's layer of a cluster image needs nothing of the code, and outlasts changes to it."""

from __future__ import annotations

import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from gossamer.native import FIRMWARE
from gossamer.twin_emu.clusters import manifest_image
from gossamer.twin_emu.clusters.manifest_image import dockerfile, ignored_files, write_installer


def test_the_installer_runs_before_the_code_and_without_it(tmp_path: Path) -> None:
    before, after = dockerfile(False).split("COPY requirements.txt")
    assert "ADD installer.tar" in before and "code.tar.gz" not in before
    assert "toolchain" not in after and "chmod -R" not in after, "either would put the toolchain into a later layer"
    assert "!installer.tar\n" in ignored_files([])[".dockerignore"]
    write_installer(tmp_path / "installer.tar")
    subprocess.run(["tar", "-xf", "installer.tar"], cwd=tmp_path, check=True)
    (words,) = re.findall(r"PYTHONPATH=/opt/installer python (.*) \\", before)
    # Without site-packages and without apt, it gets as far as looking for apt.
    environment = {"PYTHONPATH": str(tmp_path), "XDG_CACHE_HOME": str(tmp_path), "PATH": str(tmp_path)}
    command = [sys.executable, "-S", *shlex.split(words)]
    done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True)
    assert "ToolchainError: toolchain: " in done.stderr and "on PATH" in done.stderr


def test_only_a_changed_installer_gives_other_bytes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def packed() -> bytes:
        write_installer(tmp_path / "installer.tar")
        return (tmp_path / "installer.tar").read_bytes()

    first, code = packed(), tmp_path / "gossamer"
    for folder in "toolchain", "spec", "system", "util":
        shutil.copytree(FIRMWARE.parent / "gossamer" / folder, code / folder, copy_function=shutil.copyfile)
    shutil.copyfile(FIRMWARE.parent / "gossamer/errors.py", code / "errors.py")
    monkeypatch.setattr(manifest_image, "FIRMWARE", tmp_path / "firmware")
    for name in "__init__.py", "spec/constants.py", "toolchain/build.py":
        (code / name).write_text("# the next version\n")
    assert packed() == first
    (code / "toolchain/installing.py").write_text("# another recipe\n")
    assert packed() != first
