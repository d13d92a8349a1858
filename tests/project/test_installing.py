"""A wheel and a git address install one package, which works outside the checkout."""

from __future__ import annotations

import os
import site
import subprocess
import sys
import venv
from pathlib import Path

import pytest

from tests.project.sources import ROOMS, ROOT

pytestmark = [
    pytest.mark.long,
    pytest.mark.skipif(sys.platform == "win32", reason="it uses the layout of a POSIX environment"),
    pytest.mark.skipif(not (ROOT / ".git").exists(), reason="this is no clone"),
]


def call(*words: str | Path, cwd: Path) -> str:
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    done = subprocess.run(words, cwd=cwd, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def wheel_in(folder: Path) -> str:
    call(sys.executable, "-m", "hatchling", "build", "-t", "wheel", "-d", folder, cwd=ROOT)
    (wheel,) = folder.glob("*.whl")
    return wheel.as_uri()


def repository_in(folder: Path) -> str:
    """Commit the working tree to a new repository, so that the test sees uncommitted changes too."""
    call("git", "init", "-q", "--bare", folder, cwd=ROOT)
    git = ("git", f"--git-dir={folder}", f"--work-tree={ROOT}", "-c", "user.name=test", "-c", "user.email=test@invalid")
    tracked = {name.partition("/")[0] for name in call("git", "ls-files", cwd=ROOT).splitlines()}
    call(*git, "add", *sorted(tracked - {"tests"}), cwd=ROOT)
    call(*git, "commit", "-q", "--no-gpg-sign", "-m", "Add the working tree", cwd=ROOT)
    return f"git+{folder.as_uri()}"


@pytest.mark.parametrize("kind", ["wheel", "git"])
def test_it_installs_and_works_beside_a_users_own_modules(kind: str, tmp_path: Path) -> None:
    pytest.importorskip("hatchling")
    pytest.importorskip("pip")
    address = {"wheel": wheel_in, "git": repository_in}[kind](tmp_path / "source")
    venv.create(tmp_path / "venv", symlinks=True)
    python, gossamer = tmp_path / "venv/bin/python", tmp_path / "venv/bin/gossamer"
    (packages,) = (tmp_path / "venv").glob("lib/*/site-packages")
    # This lends the dependencies. Python does not read the .pth files among them, one of which leads to the checkout.
    (packages / "dependencies.pth").write_text("\n".join(site.getsitepackages()))
    options = (
        "--no-index",
        "--no-deps",
        "--no-build-isolation",
        "--no-compile",
        "--no-cache-dir",
        "--ignore-installed",
    )
    call(python, "-m", "pip", "install", *options, f"gossamer-twin @ {address}", cwd=tmp_path)

    assert {path.name for path in packages.iterdir() if not path.suffix} == {"gossamer", "firmware"}
    firmware = call("git", "ls-files", "firmware", cwd=ROOT).splitlines()
    assert [name for name in firmware if not (packages / name).is_file()] == []

    (work := tmp_path / "work").mkdir()
    for name in ROOMS:
        (work / f"{name}.py").write_text("raise SystemExit('the file of a user')\n")
    program = f"from gossamer import {', '.join(ROOMS)}; print(models.__file__)"
    assert Path(call(python, "-c", program, cwd=work).strip()).is_relative_to(packages)
    call(gossamer, "new", "mine", cwd=work)
    run = ("run", "mine/experiment.toml", "--set=experiment.rounds=2", "--engine=numpy", "--out=run")
    call(python, "-m", "gossamer.cli", *run, cwd=work)
    call(gossamer, "codegen", "run", "--with-core", "--out=c", cwd=work)
    assert (work / "c/gs_q8_dense.c").is_file()
