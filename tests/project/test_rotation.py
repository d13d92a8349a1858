"""Only the tests of unchanged subsystems rotate, and each of them has its turn."""

import re
import runpy
import shutil
import subprocess
import sys
from collections import defaultdict
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.project.sources import ROOT, imports, inside, module_name, parsed

RULES = """
turns = 3
shared_sources = ["pins.txt"]
growing = ["pins.txt", "radio/numbers.h"]
unrelated = ["radio/toys/*"]
[base]
sources = ["base/*"]
[radio]
builds_on = ["base"]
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
NUMBERS = "#define ONE 1\n#define ALL(X) \\\n    X(ONE)\n"
FILES = {
    FRAMES: "from tests.air import (\n    links,\n)",
    PICTURES: "def test():\n    import tests.lens",
    "tests/air/links.py": "from tests.air.noise import hiss",
    "radio/numbers.h": NUMBERS,
    **dict.fromkeys(["tests/radio/test_whole.py", "tests/other/test_a.py", "tests/air/noise.py", "tests/lens.py"], ""),
    **dict.fromkeys(["radio/deep/send.c", "pins.txt"], "a line"),
}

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
    for name, text in FILES.items():
        write(tmp_path / name, text)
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
        ("base/new.c", ["tf"]),
        ("radio/toys/new.c", [FRAMES, PICTURES, "tf"]),
        ("tests/air/noise.py", [PICTURES, "tf"]),
        ("tests/air/cases.c", [PICTURES, "tf"]),
        ("tests/air/test_other.py", [FRAMES, PICTURES, "tf"]),
        ("tests/lens.py", [FRAMES, "tf"]),
        ("tests/times.tsv", [FRAMES, PICTURES, "tf"]),
        ("tests/radio/conftest.py", ["tf"]),
    ],
)
def test_what_a_change_concerns_runs_in_every_turn_and_the_rest_in_one(clone, changed, rotating) -> None:
    write(clone / changed, "changed")
    assert left_out_in_three_turns(clone) == sorted(2 * rotating)


def test_an_added_pin_leaves_the_rotation_alone(clone: Path) -> None:
    write(clone / "pins.txt", "added==1\n" + (clone / "pins.txt").read_text())
    assert left_out_in_three_turns(clone) == sorted(2 * [FRAMES, PICTURES, "tf"])


@pytest.mark.long
@pytest.mark.parametrize(
    ("text", "rotates"),
    [
        ("#define TWO 2\n" + NUMBERS.replace("X(ONE)", "X(ONE) \\\n    X(TWO)"), True),
        (NUMBERS.replace("1", "10"), False),
        ("".join(reversed(NUMBERS.splitlines(keepends=True))), False),
        (None, False),
    ],
)
def test_only_added_constants_leave_it_alone(text: str | None, rotates: bool, clone: Path) -> None:
    (clone / "radio/numbers.h").unlink()
    if text:
        write(clone / "radio/numbers.h", text)
    assert (FRAMES in left_out_in_three_turns(clone)) == rotates


def test_a_source_that_an_earlier_commit_moved_away_is_a_change(clone: Path) -> None:
    for command in "mv radio/deep/send.c send.c", "commit -m move", "commit --allow-empty -m later":
        git(clone, *command.split())
    assert left_out_in_three_turns(clone) == ["tf", "tf"]


def test_only_changes_since_the_later_of_the_release_and_the_passed_commit_count(clone: Path) -> None:
    first = git(clone, "rev-parse", "HEAD")
    write(clone / "radio/deep/send.c", "changed")
    git(clone, "commit", "-am", "radio")
    second = git(clone, "rev-parse", "HEAD")
    write(clone / "camera/new.c", "changed")
    write(clone / ".ci/rotation.toml", RULES.replace("[radio]", f'[radio]\npassed_at = "{second}"'))
    assert left_out_in_three_turns(clone) == [FRAMES, FRAMES]

    write(clone / ".ci/rotation.toml", RULES.replace("[radio]", f'[radio]\npassed_at = "{first}"'))
    write(clone / "tests/compatibility/releases.py", f'RELEASED = (\n    "{second}",\n)\n')
    assert subprocess.check_output([sys.executable, clone / ".ci/rotation.py"], text=True).split() == [FRAMES]


# --- the project's own rules ---

ROTATION = SimpleNamespace(**runpy.run_path(str(ROOT / ".ci/rotation.py")))
OURS = ROTATION.Rules.read()
EXPORTER = {"exporter", "exporter_on_chip"}
NODE = {"layers", "node_on_chip", "training_on_chip"}
FLEETS = {"fleet_programs"}
WHOLE_NODES = {"bench", "cluster_restarts", "array_rules"}
FIRMWARE = {"firmware", *FLEETS, *WHOLE_NODES}
# No other rotating test may depend on these: a change to them would not run it, and many releases change some of them.
CHANGING = ("gossamer.fleet", "gossamer.extras", "models.files", "tests.fleet")


@pytest.fixture(scope="module")
def files() -> set[str]:
    return {file for file in git(ROOT, "ls-files").splitlines() if (ROOT / file).is_file()}


@pytest.mark.parametrize(
    ("changed", "running"),
    [
        ("codegen/emit.py", {*EXPORTER, *FLEETS, "tensorflow"}),
        ("codegen/_tools/vector_unit.py", {*EXPORTER, *FLEETS, "tensorflow"}),
        ("gossamer/exporting/new/module.py", {*EXPORTER, "tensorflow"}),
        ("gossamer/cli/codegen.py", EXPORTER),
        ("firmware/q8/new.h", EXPORTER | FIRMWARE),
        ("firmware/fleet/include/gs_picture_rows.h", EXPORTER | FIRMWARE),
        ("gossamer/native/_build.py", EXPORTER | NODE | FIRMWARE),
        ("firmware/node/base/gs_spec.h", EXPORTER | NODE | FIRMWARE),
        ("firmware/node/nn/gs_conv.c", NODE | FIRMWARE),
        (
            "gossamer/toolchain/build.py",
            {"exporter_on_chip", "node_on_chip", "training_on_chip", *FLEETS, *WHOLE_NODES},
        ),
        ("hil/choosing.py", {"bench", *FLEETS}),
        ("gossamer/link/mqtt.py", {"bench", "cluster_restarts", *FLEETS}),
        ("gossamer/rules/arrays/reductions.py", {"array_rules"}),
        ("models/files/new.py", {"tensorflow"}),
        ("tests/api/test_framework_to_board.py", {"tensorflow"}),
        ("gossamer/extras/backbones/build.py", FLEETS),
        ("gossamer/extras/esphome.py", FLEETS),
        ("gossamer/fleet/firmware/arduino/texts.py", FLEETS),
        ("gossamer/fleet/new/from_run/quantity.py", set()),
        ("firmware/fleet/board/gs_fleet.c", FIRMWARE),
        ("gossamer/experiment/data.py", set()),
    ],
)
def test_a_change_runs_the_tests_of_its_subsystems(changed: str, running: set[str]) -> None:
    tested = {name: one for name, one in OURS.subsystems.items() if one.tests or one.steps}
    assert {name for name, one in tested.items() if OURS.sources_among({changed}, one)} == running


def test_no_file_of_fleets_is_the_source_of_another_subsystem(files: set[str]) -> None:
    of_fleets = ROTATION.matching(files, ["gossamer/fleet/*", "tests/fleet/*"])
    assert {name for name, one in OURS.subsystems.items() if OURS.sources_among(of_fleets, one)} == FLEETS


def test_every_pattern_of_the_rules_matches_a_file(files: set[str]) -> None:
    """After a rename, a stale pattern would hide all changes to a subsystem."""
    patterns = [*OURS.shared_sources, *OURS.growing, *OURS.unrelated]
    for one in OURS.subsystems.values():
        patterns += [*one.sources, *one.tests, *one.always]
    assert not [pattern for pattern in patterns if not ROTATION.matching(files, [pattern])]


def rotating_modules(subsystem: object, files: set[str]) -> set[str]:
    """Return a subsystem's rotating test files, with the modules of tests/ that they import."""
    tests = ROTATION.matching(files, subsystem.tests) - ROTATION.matching(files, subsystem.always)
    return {module for test in tests if "/test_" in test for module in ROTATION.modules_of(test)} & files


def importers(files: set[str], modules: tuple[str, ...]) -> list[str]:
    """Name the files that import any of some modules or packages."""
    paths = [ROOT / file for file in sorted(files) if file.endswith(".py") and not file.startswith("firmware/")]
    return [f"{path}: {name}" for path in paths for _, name in imports(parsed(path), path) if inside(name, modules)]


@pytest.mark.long
def test_no_source_imports_what_is_called_unrelated_and_no_rotating_test_what_changes_often(files: set[str]) -> None:
    unrelated = tuple(module_name(ROOT / file) for file in ROTATION.matching(files, OURS.unrelated))
    for name, one in OURS.subsystems.items():
        if one.tests:
            assert not importers(OURS.sources_among(files, one), unrelated)
            assert not importers(rotating_modules(one, files), unrelated + (() if name in FLEETS else CHANGING))


@pytest.mark.long
def test_the_c_of_a_subsystem_includes_only_its_sources(files: set[str]) -> None:

    # Exported models run on the chip without these parts of the programs that train.
    of_node = ROTATION.matching(files, ["*/bare/main.c", "*/bare/gs_driver.h", "*/gs_meter.c", "*/cycles/training.c"])
    homes = defaultdict(set)
    for file in ROTATION.matching(files, ["firmware/*"]):
        homes[Path(file).name].add(file)
    outside = []
    for name, one in OURS.subsystems.items():
        sources = OURS.sources_among(files, one) if one.tests else set()
        for file in ROTATION.matching(sources, ["*.[chS]"]) - (of_node if name in EXPORTER else set()):
            headers = re.findall(r'#\s*include "(?:.*/)?(gs_.+?)"', (ROOT / file).read_text("utf-8"))
            outside += [
                f"{name} {file} {header}" for header in headers if homes[header] and not homes[header] & sources
            ]
    assert not outside, "\n".join(outside)
