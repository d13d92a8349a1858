"""The layers of firmware/node."""

import re

import pytest

from gossamer.bundling import with_includes
from gossamer.native import FIRMWARE, core_sources

NODE = FIRMWARE / "node"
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
    assert [path.name for path in FILES if re.search(r"\bweak\b", code_of(path))] == []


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
