"""Our packages are imported by names that a user's files cannot take; their older names go on working."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from gossamer.older_names import _MOVED

ROOMS = ("models", "codegen", "hil", "twin_sim", "twin_emu")
EXAMPLE = Path(__file__).parents[2] / "examples" / "digits_gist.toml"


def python(folder: Path, *arguments: str) -> str:
    done = subprocess.run([sys.executable, *arguments], cwd=folder, capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.long
def test_files_of_a_user_take_no_place_of_ours(tmp_path: Path) -> None:
    for room in ROOMS:
        (tmp_path / f"{room}.py").write_text("raise SystemExit('the file of a user')\n")
    small = ["--set", "experiment.nodes=5", "--set", "experiment.rounds=2", "--engine", "numpy", "--out", "run"]
    python(tmp_path, "-m", "gossamer.cli", "run", str(EXAMPLE), *small)
    python(tmp_path, "-m", "gossamer.cli", "quantize-run", "run")
    python(tmp_path, "-c", "from gossamer import codegen, hil, models, twin_emu, twin_sim")


OLDER = """
import {room}.{module}                  # the older name first, and a module of it
from {room} import {module} as again
import gossamer.{room}.{module} as new
import {room}, sys, pickle
from gossamer import {room} as package
assert {room} is package and {room}.{module} is new is again is sys.modules["{room}.{module}"]
assert new.__name__ == new.__spec__.name == "gossamer.{room}.{module}", new.__spec__
own = next(value for value in vars(new).values() if getattr(value, "__module__", "") == new.__name__)
assert pickle.loads(pickle.dumps(own)) is own
{room}.{module}.patched = 1             # what a program changes is changed for us
assert new.patched == 1
try:
    import {room}.no_such_module
except ModuleNotFoundError as error:
    assert "{room}.no_such_module" in str(error)
else:
    raise AssertionError
"""


@pytest.mark.long
@pytest.mark.parametrize(
    ("room", "module"),
    [("models", "data"), ("codegen", "emit"), ("hil", "bench"), ("twin_sim", "host"), ("twin_emu", "place")],
)
def test_an_older_name_gives_the_same_modules(tmp_path: Path, room: str, module: str) -> None:
    python(tmp_path, "-c", OLDER.format(room=room, module=module))


@pytest.mark.long
def test_a_module_runs_by_its_older_name(tmp_path: Path) -> None:
    assert "--check" in python(tmp_path, "-m", "codegen.cards", "--help")


@pytest.mark.long
def test_a_users_package_is_imported_beside_ours(tmp_path: Path) -> None:
    (tmp_path / "models").mkdir()
    (tmp_path / "models" / "data.py").write_text("mine = 1\n")
    (tmp_path / "models" / "__init__.py").touch()
    python(tmp_path, "-c", "import codegen.emit, gossamer.models.data, models.data; assert models.data.mine == 1")


@pytest.mark.long
@pytest.mark.parametrize(
    ("older", "newer", "names"),
    [
        ("gossamer.link.agenda", "gossamer.air.agenda", ["Agenda"]),
        ("gossamer.link.medium", "gossamer.air.medium", ["Links", "Medium"]),
        ("gossamer.link.radio", "gossamer.air.radio", ["Radio"]),
        ("gossamer.link.shaped", "gossamer.link.delayed", ["Shaped"]),
        ("gossamer.link.shaping", "gossamer.air.shaping", ["ROUTE", "Shaper", "corrupt"]),
        ("gossamer.link.ways", "gossamer.air.mobility", ["Ways"]),
    ],
)
def test_a_module_that_moved_is_found_by_its_older_name(older: str, newer: str, names: list[str]) -> None:
    taken = f"from {older} import {', '.join(names)}; import {older}, {newer}, sys"
    python(Path.cwd(), "-c", f"{taken}; assert sys.modules['{older}'] is {newer} is {older}")


@pytest.mark.long
@pytest.mark.parametrize("first", ["import gossamer.models", "import models", "pass"])
def test_an_older_name_of_a_module_hides_no_function_of_that_name(tmp_path: Path, first: str) -> None:
    taken = "from models.prepare import prepare; import models, gossamer.models"
    python(tmp_path, "-c", f"{first}; {taken}; assert models.prepare is gossamer.models.prepare is prepare")


@pytest.mark.long
def test_every_moved_module_is_the_same_module_by_both_names(tmp_path: Path) -> None:
    rows = {older: newer for older, newer in _MOVED.items() if not older.endswith("_child")}  # a child is a script
    script = f"""
from importlib import import_module
for older, newer in {rows}.items():
    try:
        module = import_module(newer)
    except ModuleNotFoundError as error:
        assert not error.name.startswith("gossamer"), error  # an extra may be missing
        continue
    assert import_module(older) is module and module.__spec__.name == newer, older
"""
    python(tmp_path, "-c", script)


@pytest.mark.long(after=1)
@pytest.mark.parametrize(
    "program",
    [
        "from gossamer.words import counted; import gossamer._util.text as text; assert counted is text.counted",
        "import gossamer; assert gossamer.starts.STARTS and not hasattr(gossamer, 'nothing')",
        "import gossamer.air.radio as old, gossamer._network.radio as new; assert old is new",
        "import pickle; assert pickle.loads(b'cgossamer.trials._file\\nStudy\\n.').__name__ == 'Study'",
        "from gossamer import door; import gossamer; assert door.run is gossamer.run",
    ],
)
def test_what_left_the_top_of_the_package_is_found_as_the_first_import(tmp_path: Path, program: str) -> None:
    python(tmp_path, "-c", program)


def test_importing_the_package_loads_only_its_small_finder(tmp_path: Path) -> None:
    program = "import sys, __future__; before = set(sys.modules); import gossamer; print(*set(sys.modules) - before)"
    assert set(python(tmp_path, "-c", program).split()) == {"gossamer", "gossamer._moved"}


MOVED = """
import pickle
import gossamer.codegen.export, gossamer.twin_emu
assert gossamer.codegen.read.read_model is gossamer.codegen.export.read_model  # loaded by the import above
assert gossamer.twin_emu.containers.ContainerBody
assert not hasattr(gossamer.codegen, "no_such_module")
assert pickle.loads(b"cgossamer.codegen.memory\\nPlan\\n.") is gossamer.codegen._arena.memory.Plan
from codegen import oracle
from twin_emu.manifest import build_nodes
assert oracle is gossamer.codegen._inspection.oracle
"""


@pytest.mark.long
def test_a_moved_module_is_an_attribute_of_its_older_package_and_is_found_by_pickles(tmp_path: Path) -> None:
    python(tmp_path, "-c", MOVED)


def test_a_moved_module_runs_by_its_older_name(tmp_path: Path) -> None:
    assert "--check" in python(tmp_path, "-m", "gossamer.codegen.spec_headers", "--help")
