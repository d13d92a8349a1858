"""The levels of firmware/fleet."""

import re
import shutil
import subprocess
from graphlib import TopologicalSorter

import pytest

from gossamer.native import FIRMWARE, executable, find_compiler
from gossamer.native._build import fleet_sources
from gossamer.native.flags import NODE_FOLDERS

RUNTIME = FIRMWARE / "fleet"
FILES = sorted(path for path in RUNTIME.rglob("*.[ch]") if path.parent.name != "include")
# The folders of each level, from the top. "." is the runtime's own.
LEVELS = (
    (".", "updates"),
    ("learners",),
    ("board",),
    ("outputs", "regions", "asking"),
    ("services",),
    ("sensing", "store", "radio"),
)
# Of the folders on one level, only these pairs use each other.
PARTNERS = {".", "updates"}, {"learners/network", "learners/bursts"}


def includes(path):
    return re.findall(r'^#\s*include "([^"]+)"', path.read_text("utf-8"), re.MULTILINE)


def test_the_list_has_every_source_and_no_source_is_included():
    assert set(fleet_sources()) == {path for path in FILES if path.suffix == ".c"}
    assert [path.name for path in FILES if any(name.endswith(".c") for name in includes(path))] == []


def test_the_runtime_reaches_its_own_headers_by_relative_paths():
    names = {path.name for path in FILES}
    wanted = [(path, name) for path in FILES for name in includes(path) if name.rpartition("/")[2] in names]
    assert [(path.name, name) for path, name in wanted if (path.parent / name).resolve() not in FILES] == []


@pytest.mark.parametrize("layer", ["sensing", "store", "radio"])
def test_the_lowest_layers_use_no_other(layer):
    files = [path for path in FILES if path.parent.name == layer]
    reached = {(path.parent / name).resolve() for path in files for name in includes(path)}
    assert files and reached & set(FILES) <= set(files)
    assert [path.name for path in files if re.search(r"\bgs_fleet_t\b", path.read_text("utf-8"))] == []


@pytest.fixture(scope="module")
def references(tmp_path_factory):
    """List (user, symbol, owner) for each symbol that one of the runtime's files takes from another."""
    if not shutil.which("nm"):
        pytest.skip("nm is not installed")
    folder = tmp_path_factory.mktemp("objects")
    flags = [f"-I{path}" for path in (*NODE_FOLDERS, RUNTIME / "include", FIRMWARE / "port/bare")]
    subprocess.run(
        [*find_compiler().command, "-std=c11", "-O0", "-c", *flags, *fleet_sources()], cwd=folder, check=True
    )
    owners, uses = {}, []
    for source in fleet_sources():
        path = source.relative_to(RUNTIME)
        for line in subprocess.check_output(["nm", "-gP", folder / f"{source.stem}.o"], text=True).splitlines():
            symbol, kind, *_ = line.split()
            if kind == "U":
                uses.append((path, symbol))
            else:
                owners[symbol] = path
    found = [(user, symbol, owners[symbol]) for user, symbol in uses if symbol in owners]
    assert ("gs_pilot.c", "gs_learner_examples.c") in {(user.name, owner.name) for user, _, owner in found}
    return found


def level_of(path):
    top_folder = path.parent.as_posix().partition("/")[0]
    (level,) = (number for number, folders in enumerate(LEVELS) if top_folder in folders)
    return level


@pytest.mark.long
def test_no_file_uses_a_higher_level(references):
    upward = [
        f"{user} uses {symbol} of {owner}" for user, symbol, owner in references if level_of(owner) < level_of(user)
    ]
    assert upward == []


@pytest.mark.long
def test_the_folders_of_one_level_are_independent(references):
    sideways = []
    for user, symbol, owner in references:
        folders = {user.parent.as_posix(), owner.parent.as_posix()}
        if level_of(user) == level_of(owner) and len(folders) == 2 and folders not in PARTNERS:
            sideways.append(f"{user} uses {symbol} of {owner}")
    assert sideways == []


@pytest.mark.long
@pytest.mark.parametrize("folder", ["board", "services"])
def test_the_files_of_a_shared_level_form_no_circle(references, folder):
    order = TopologicalSorter()
    for user, _, owner in references:
        if user.parent.name == owner.parent.name == folder:
            order.add(user.name, owner.name)
    assert list(order.static_order())  # This raises CycleError with the files of a circle.


def test_the_readme_has_the_same_levels_and_names_only_what_exists():
    readme = (RUNTIME / "README.md").read_text("utf-8")
    rows = re.findall(r"^\| (\d) \| (?:`(\w+)/`|this one) \|", readme, re.MULTILINE)
    listed = {(int(level), folder or ".") for level, folder in rows}
    assert listed == {(level, folder) for level, folders in enumerate(LEVELS, 1) for folder in folders}
    paths = [f"/{path.relative_to(RUNTIME).as_posix()}" for path in RUNTIME.rglob("*.[ch]")]
    named = re.findall(r"`(?:\.\./)?([\w/]+\.[ch])`", readme.replace("gs_front_NAME", "gs_front_raw"))
    assert [name for name in named if not any(path.endswith(f"/{name}") for path in paths)] == []


def test_a_timer_of_gossip_survives_the_overflow_of_the_clock(tmp_path):
    (tmp_path / "timer.c").write_text(
        """#include <stdio.h>
        #include "gs_trickle.h"
        int main(void)
        {
            gs_trickle_t after = {.due_ms = 100}, before = {.due_ms = UINT32_MAX - 100};
            printf("%d %d ", gs_trickle_is_due(&after, UINT32_MAX - 5), gs_trickle_is_due(&after, 100));
            printf("%d %d ", gs_trickle_is_due(&before, UINT32_MAX - 101), gs_trickle_is_due(&before, 5));
            gs_trickle_restart(&before, 50);
            gs_trickle_restart(&after, UINT32_MAX - 5);
            printf("%u %u", (unsigned)before.due_ms, (unsigned)after.due_ms);
        }"""
    )
    program = executable("timer", [tmp_path / "timer.c"], ("-O0", f"-I{RUNTIME / 'radio'}"))
    assert subprocess.check_output([program], text=True).split() == ["0", "1", "0", "1", "4294967195", "4294967290"]
