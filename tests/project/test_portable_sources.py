"""What keeps the code portable, read from the sources. tests/systems runs it on the other systems."""

from __future__ import annotations

import ast
import re
import shutil
import subprocess
import sys

import pytest

from tests.project.sources import ROOT, SOURCES, imports, module_name, parsed

POSIX = {"fcntl", "resource", "termios", "pty", "tty", "pwd", "grp"}
SPEECH_MODEL = """
import pathlib, gossamer.experiment
print(gossamer.__file__)
print(gossamer.experiment.load_fleet(pathlib.Path("mine/words.toml")).own.front.file.path.name)
"""


def functions(name: str) -> dict[str, str]:
    tree = parsed(ROOT / f"gossamer/system/{name}.py")
    found = (node for node in tree.body if isinstance(node, ast.FunctionDef))
    return {node.name: ast.unparse(node.args) for node in found if not node.name.startswith("_")}


def test_both_systems_have_the_same_functions() -> None:
    assert functions("windows") == functions("posix") and "locked" in functions("posix")


def test_only_emulated_boards_use_posix_modules_themselves() -> None:
    naming = [path for path in SOURCES if POSIX & set(re.findall(r"\w+", path.read_text("utf-8")))]
    found = {module_name(path) for path in naming for _, name in imports(parsed(path), path) if name in POSIX}
    assert found == {"gossamer.system.posix", "twin_emu.machines.virtual"}


def writes_text(call: ast.Call) -> bool:
    name = ast.unparse(call.func)
    modes = {argument.value for argument in call.args[:2] if isinstance(argument, ast.Constant)}
    is_file = name.endswith("open") and not name.startswith(("tarfile.", "archive."))
    return name.endswith(".write_text") or (is_file and bool(modes & {"w", "a", "x"}))


@pytest.mark.long
def test_text_is_written_with_the_same_line_ends_everywhere() -> None:
    calls = [(path, node) for path in SOURCES for node in ast.walk(parsed(path)) if isinstance(node, ast.Call)]
    writing = [(path, call) for path, call in calls if writes_text(call) and "devnull" not in ast.unparse(call)]
    lacking = [f"{path}:{call.lineno}" for path, call in writing if "newline" not in {own.arg for own in call.keywords}]
    assert len(writing) > 30 and lacking == [], 'add newline="\\n", or Windows writes CRLF'


@pytest.mark.long
def test_a_clone_without_symbolic_links_runs(tmp_path) -> None:
    shutil.copytree(ROOT / "gossamer", tmp_path / "gossamer", symlinks=True)
    for link in [path for path in (tmp_path / "gossamer").iterdir() if path.is_symlink()]:
        link.unlink()
        link.write_text(f"../{link.name}")
        (tmp_path / link.name).symlink_to(ROOT / link.name)
    for line in (
        "new mine --from words",
        "experiment examples --out copied",
        "run copied/examples/digits_gist.toml --engine numpy --set experiment.rounds=1",
    ):
        subprocess.run([sys.executable, "-m", "gossamer.cli", *line.split()], cwd=tmp_path, check=True)
    loaded = subprocess.check_output([sys.executable, "-c", SPEECH_MODEL], cwd=tmp_path, text=True).splitlines()
    assert loaded == [str(tmp_path / "gossamer/__init__.py"), "english_3.tflite"]
    assert (tmp_path / "copied/studies/beer.toml").is_file()
