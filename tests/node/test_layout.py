"""The layers of firmware/node, and the forwarders in firmware/core."""

import re
import subprocess

import pytest

from gossamer._bundling import with_includes
from gossamer.codegen._tools.source_lists import texts
from gossamer.native import FIRMWARE, core_sources, find_compiler
from tests.compatibility.releases import archive_of

NODE = FIRMWARE / "node"
CORE = FIRMWARE / "core"
FILES = sorted(NODE.rglob("*.[ch]"))


def code_of(path):
    return re.sub(r"/\*.*?\*/", "", path.read_text("utf-8"), flags=re.DOTALL)


def includes(path):
    names = re.findall(r'^#\s*include "([^"]+)"', code_of(path), re.MULTILINE)
    return [name for name in names if name != "gs_layers_room.h"]  # Builds of deep models generate that one.


def included_files(path):
    return [(path.parent / name).resolve() for name in includes(path)]


def files_in(*layers):
    return {path for path in FILES if path.relative_to(NODE).parts[0] in layers}


def test_the_list_has_every_source():
    assert sorted(core_sources()) == [path for path in FILES if path.suffix == ".c"]


def test_files_include_only_headers_and_need_no_include_path():
    headers = {path for path in FILES if path.suffix == ".h"}
    assert {included for path in FILES for included in included_files(path)} <= headers
    assert [path.name for path in FILES if re.search(r"\b(GS_PARTS|weak)\b", code_of(path))] == []


@pytest.mark.parametrize("layer", ["base", "wire", "nn"])
def test_the_lowest_layers_use_only_the_base(layer):
    files, allowed = files_in(layer), files_in(layer, "base")
    assert files and {included for path in files for included in included_files(path)} <= allowed
    above = "\n".join(code_of(path) for path in set(FILES) - allowed)
    functions_above = set(re.findall(r"^\w[\w ]*[ *](gs_\w+)\(", above, re.MULTILINE))
    assert "gs_merge_commit" in functions_above
    without_strings = re.sub(r'".*"', "", "\n".join(map(code_of, files)))
    assert set(re.findall(r"\w+", without_strings)) & functions_above == set()


def test_the_readme_names_only_what_exists():
    known = {path.stem for path in FILES} | {word for path in FILES for word in re.findall(r"\w+", code_of(path))}
    assert set(re.findall(r"`(\w+_\w+)`", (NODE / "README.md").read_text("utf-8"))) <= known


def test_a_flat_copy_has_every_header_beside_its_sources():
    files = with_includes({path.name: path.read_bytes() for path in core_sources()}, FIRMWARE)
    wanted = {name.decode() for text in files.values() for name in re.findall(rb'#include "(.+?)"', text)}
    assert files.keys() == {path.name for path in FILES}
    assert wanted - files.keys() == {"gs_layers_room.h"}


def test_core_has_only_generated_files_which_include_each_source_once():
    generated = {path: text for path, text in texts().items() if path.is_relative_to(CORE)}
    assert {path: path.read_text("utf-8") for path in CORE.rglob("*.[ch]")} == generated
    included = [source for path in CORE.glob("*.c") for source in included_files(path) if source in FILES]
    assert sorted(included) == sorted(core_sources())


def test_core_has_the_names_of_the_last_release_that_had_code_there():
    with archive_of("d831f449", "firmware/core") as archive:
        released = {FIRMWARE.parent / member.name for member in archive if member.isfile()}
    assert set(CORE.rglob("*.[ch]")) == released


def test_other_firmware_finds_its_headers_with_only_core_on_the_include_path():
    """Older builds have no other folder of the node there, so a new header must be included by its relative path."""
    without_forwarder = {path.name for path in FILES if not (CORE / path.name).exists()}
    others = {*FIRMWARE.rglob("*.[ch]"), *FIRMWARE.rglob("*.cpp")} - set(FILES)
    assert "gs_gist.h" in without_forwarder
    assert [(path.name, name) for path in others for name in includes(path) if name in without_forwarder] == []


@pytest.mark.long
def test_a_glob_of_core_builds_a_node_without_gossamers_tools(tmp_path):
    sources = [*CORE.glob("*.c"), FIRMWARE / "port/host/main.c"]
    flags = ["-std=c11", "-Wall", "-Wextra", "-Wshadow", "-Wpedantic", "-Werror", f"-I{CORE}"]
    subprocess.run([*find_compiler().command, *flags, *sources, "-o", tmp_path / "node"], check=True)
