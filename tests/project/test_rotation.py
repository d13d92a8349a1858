"""Only the tests of unchanged subsystems rotate, and each of them has its turn."""

import shutil
import subprocess
import sys
import tomllib
from fnmatch import filter as matching
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
RULES = """
turns = 3
shared_sources = ["pins.txt"]
[radio]
sources = ["radio/*"]
tests = ["tests/radio/*"]
always = ["*/test_whole.py"]
[camera]
sources = ["camera/*"]
tests = ["tests/radio/test_pictures.py"]
steps = ["tf"]
"""
FRAMES = "tests/radio/test_frames.py"
PICTURES = "tests/radio/test_pictures.py"
WEIGHTS = "tests/tflite/test_weights_file.py"
PRECISION = "tests/onnx/test_precision.py"

pytestmark = pytest.mark.skipif(not shutil.which("git") or not (ROOT / ".git").exists(), reason="this is no clone")


def git(folder: Path, *arguments: str) -> str:
    options = ["-c", "user.name=test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false"]
    return subprocess.check_output(["git", *options, *arguments], cwd=folder, text=True).strip()


def write(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


@pytest.fixture
def clone(tmp_path: Path) -> Path:
    """Return a repository at its latest release."""
    for name in FRAMES, PICTURES, "tests/radio/test_whole.py", "tests/other/test_a.py", "radio/deep/send.c", "pins.txt":
        write(tmp_path / name, name)
    write(tmp_path / ".ci/rotation.toml", RULES)
    shutil.copy(ROOT / ".ci/rotation.py", tmp_path / ".ci")
    for command in "init -q", "add .", "commit -m release":
        git(tmp_path, *command.split())
    return tmp_path


def left_out_in_three_turns(clone: Path) -> list[str]:
    release = git(clone, "rev-list", "--max-parents=0", "HEAD")
    names = []
    for earlier in range(3):
        lines = "".join(f'    "{commit}",\n' for commit in [*["0000000"] * earlier, release])
        write(clone / "tests/compatibility/releases.py", f"RELEASED = (\n{lines})\n")
        names += subprocess.check_output([sys.executable, clone / ".ci/rotation.py"], text=True).split()
    return sorted(names)


@pytest.mark.long(after=2)
@pytest.mark.parametrize(
    ("changed", "rotating"),
    [
        ("README.md", [FRAMES, PICTURES, "tf"]),
        ("radio/deep/send.c", ["tf"]),
        ("camera/new.c", [FRAMES]),
        (FRAMES, [PICTURES, "tf"]),
        ("pins.txt", []),
    ],
)
def test_what_a_change_concerns_runs_in_every_turn_and_the_rest_in_one(clone, changed, rotating) -> None:
    write(clone / changed, "changed")
    assert left_out_in_three_turns(clone) == sorted(2 * rotating)


def test_an_added_pin_leaves_the_rotation_alone(clone: Path) -> None:
    write(clone / "pins.txt", "added==1\n" + (clone / "pins.txt").read_text())
    assert left_out_in_three_turns(clone) == sorted(2 * [FRAMES, PICTURES, "tf"])


def test_a_source_that_an_earlier_commit_moved_away_is_a_change(clone: Path) -> None:
    for command in "mv radio/deep/send.c send.c", "commit -m move", "commit --allow-empty -m later":
        git(clone, *command.split())
    assert left_out_in_three_turns(clone) == ["tf", "tf"]


@pytest.mark.parametrize(
    ("changed", "rotating"),
    [
        ("README.md", {WEIGHTS, PRECISION, "tf"}),
        ("codegen/emit.py", set()),
        ("gossamer/_exporting/new/module.py", set()),
        ("models/files/new.py", {WEIGHTS}),
        ("firmware/q8/new.h", {"tf"}),
    ],
)
def test_the_projects_rules_run_the_tests_of_a_changed_folder(clone: Path, changed: str, rotating: set[str]) -> None:
    shutil.copy(ROOT / ".ci/rotation.toml", clone / ".ci")
    for name in WEIGHTS, PRECISION:
        write(clone / name, name)
    for command in "add .", "commit --amend -m release":
        git(clone, *command.split())
    write(clone / changed, "changed")
    assert set(left_out_in_three_turns(clone)) == rotating


def test_every_pattern_of_the_rules_matches_a_file_and_sources_are_whole_folders() -> None:
    """After a rename, a stale pattern would hide all changes to a subsystem."""
    rules = tomllib.loads((ROOT / ".ci/rotation.toml").read_text("utf-8"))
    del rules["turns"]
    patterns = rules.pop("shared_sources")
    for table in rules.values():
        assert all(source.endswith("/*") and (ROOT / source[:-2]).is_dir() for source in table["sources"])
        patterns += [*table["sources"], *table.get("tests", ()), *table.get("always", ())]
    files = git(ROOT, "ls-files").splitlines()
    assert not [pattern for pattern in patterns if not matching(files, pattern)]
