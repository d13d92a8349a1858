"""The firmware as a library of others' projects: what each manifest names is whole, and compiles by itself."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest

import gossamer
from gossamer import cli
from gossamer.codegen.arduino import main
from gossamer.native import FIRMWARE
from gossamer.native.flags import NODE_FOLDERS
from tests.hil.idf.project import CORE, HEADERS, NODE, WARNINGS, kconfig, sources
from tests.hil.idf.test_project import needs_cmake, registered
from tests.link_fakes import small_job
from tests.rules.test_array_memory import ROBUST

MANIFEST = FIRMWARE / "idf_component.yml"
PIO = json.loads((FIRMWARE / "library.json").read_text("utf-8"))
PIO_RULES = FIRMWARE / "port" / "platformio" / "gs_authors_rules.c"
ARDUINO = FIRMWARE / "port" / "arduino"
OWN = [path for path in sources() if path.name != "main.c"]


def compile_all(paths: list[Path], folder: Path, *flags: str) -> None:
    """Compile, with a configuration as of somebody who has no Kconfig of ours."""
    (folder / "sdkconfig.h").write_text("#pragma once\n#define CONFIG_FREERTOS_HZ 1000\n")
    words = ["gcc", *WARNINGS, "-fsyntax-only", f"-I{folder}", *(f"-I{path}" for path in HEADERS), *flags, *paths]
    subprocess.run(words, check=True, timeout=120)


@pytest.mark.long
@needs_cmake
def test_what_esp_idf_copies_of_the_folder_is_whole(tmp_path: Path) -> None:
    """`idf.py add-dependency --git` copies one folder of a repository, and of that what the manifest lists."""
    listed = MANIFEST.read_text("utf-8").partition("include:\n")[2]
    copy = tmp_path / "managed_components" / "gossamer_node"
    for pattern in re.findall(r"- (\S+)", listed):
        found = [path for path in FIRMWARE.glob(pattern) if path.is_file()]
        assert found, pattern
        for path in found:
            target = copy / path.relative_to(FIRMWARE)
            target.parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(path, target)
    said = registered(copy, {})
    assert len(said["SRCS"]) == len(CORE) + len(OWN)
    assert all(Path(path).is_relative_to(copy) for path in (*said["SRCS"], *said["KCONFIG"]))
    folders = [f"-I{folder}" for folder in (*said["INCLUDE_DIRS"], *said["PRIV_INCLUDE_DIRS"])]
    compile_all(said["SRCS"], tmp_path, *folders)


def test_the_recipe_for_a_new_project_first_selects_a_target_of_the_manifest() -> None:
    """ESP-IDF's default target is the classic ESP32, for which the component manager refuses the component."""
    page = (FIRMWARE.parent / "docs/hardware/esp-idf.md").read_text("utf-8")
    first = re.search(r"### In a project of your own\s+```console\n\$ idf.py set-target (\w+)", page)
    assert first is not None and re.search(rf"targets:\W+{first[1]}\b", MANIFEST.read_text("utf-8"))


def test_both_manifests_of_esp_idf_say_the_same() -> None:
    inner = (NODE / "idf_component.yml").read_text("utf-8")
    assert MANIFEST.read_text("utf-8").startswith(inner)
    assert 'idf: ">=5.3"' in inner and "espressif/mqtt" in inner and 'if: "idf_version >=6.0"' in inner


@pytest.mark.long
def test_platformio_builds_the_same(tmp_path: Path) -> None:
    taken: set[Path] = set()
    for sign, pattern in (re.fullmatch(r"([+-])<(.*)>", each).groups() for each in PIO["build"]["srcFilter"]):  # type: ignore[union-attr]
        found = set(FIRMWARE.rglob(pattern) if pattern == "*" else FIRMWARE.glob(pattern))
        taken = taken | found if sign == "+" else taken - found
    assert taken == {*CORE, *OWN, PIO_RULES}
    exported = [FIRMWARE / name for name in PIO["export"]["include"]]
    assert all(any(path.is_relative_to(each) for each in exported) for path in taken)
    assert PIO["version"] == gossamer.__version__
    assert "-ffp-contract=off" in PIO["build"]["flags"]
    folders = [flag.split()[1] for flag in PIO["build"]["flags"] if flag.startswith("-I")]
    compile_all(OWN, tmp_path, *(f"-I{FIRMWARE / folder}" for folder in (PIO["build"]["includeDir"], *folders)))


@pytest.mark.long
def test_platformio_takes_an_authors_rules_by_the_flags_of_the_page(tmp_path: Path) -> None:
    small_job(tmp_path, policy=ROBUST)
    assert (
        cli.main(["board", "build", str(tmp_path / "small.toml"), "--target", "esp_idf", "-o", str(tmp_path / "out")])
        == 0
    )
    (given,) = re.findall(
        r"build_flags = (.*RULES.*)", (FIRMWARE.parent / "docs" / "hardware" / "esp-idf.md").read_text("utf-8")
    )
    for flags, has_rules in ((given.split(), True), ([], False)):
        words = ["gcc", *WARNINGS, *(f"-I{folder}" for folder in NODE_FOLDERS), *flags, "-S", "-o", "-", PIO_RULES]
        made = subprocess.run(words, cwd=tmp_path, check=True, capture_output=True, text=True).stdout
        assert ("\ngs_rules:" in made) == has_rules


def test_defaults_without_kconfig_are_its_own() -> None:
    text = (NODE / "src" / "gs_options.h").read_text("utf-8")
    defaults = {name: value.strip("()") for name, value in re.findall(r"#define CONFIG_(GOSSAMER_\w+) (\S+)", text)}
    expected = {name: "1" if value == "y" else value for name, value in kconfig().items()}
    assert defaults == {name: expected[name] for name in defaults}


@pytest.mark.long
def test_the_arduino_library_is_whole(tmp_path: Path) -> None:
    """The IDE compiles all of `src`, with that folder and the platform's own to include from."""
    folder = tmp_path / "Gossamer"
    assert main([str(folder)]) == 0
    assert main([str(folder)]) == 0  # over the one before
    made = sorted((folder / "src").glob("*.c"))
    assert {path.name for path in made} == {path.name for path in (*CORE, *OWN)}
    compile_all(made, tmp_path, f"-I{folder / 'src'}")
    words = ["gcc", "-std=gnu17", "-O2", "-march=haswell", "-S", f"-I{folder / 'src'}", folder / "src" / "gs_dense.c"]
    subprocess.run([*words, "-o", tmp_path / "dense.s"], check=True, timeout=60)
    text = (tmp_path / "dense.s").read_text()
    assert "mulss" in text and "fmadd" not in text  # of a processor that has both, and a compiler that prefers one


@pytest.mark.long
def test_the_arduino_library_has_an_authors_rules(tmp_path: Path) -> None:
    small_job(tmp_path, policy=ROBUST)
    assert main([str(tmp_path / "Gossamer"), str(tmp_path / "small.toml")]) == 0
    source = tmp_path / "Gossamer" / "src"
    compile_all([source / "rules.c", source / "gossamer_node.c"], tmp_path, f"-I{source}")
    assert "const gs_rules_t gs_rules" in (source / "rules.c").read_text()


def test_the_arduino_librarys_properties() -> None:
    lines = (ARDUINO / "library.properties").read_text("utf-8").splitlines()
    said = dict(line.split("=", 1) for line in lines)
    required = {"name", "version", "author", "maintainer", "sentence", "paragraph", "category", "architectures"}
    assert required <= said.keys() and all(said.values())
    assert said["version"] == gossamer.__version__ and said["includes"] == "gossamer_node.h"
    rows = [line.split(",") for line in (ARDUINO / "examples/Node/partitions.csv").read_text("utf-8").splitlines()[2:]]
    places = {row[0]: (int(row[3], 0), int(row[4], 0)) for row in rows}
    assert places["otadata"] == (0xE000, 0x2000) and places["app0"][0] == 0x10000  # where the IDE writes
    assert {"identity", "experiment", "checkpoints", "nvs"} <= places.keys()
    ends = [(at, at + size) for at, size in sorted(places.values())]
    assert all(end <= begin for (_, end), (begin, _) in zip(ends, ends[1:], strict=False)) and ends[-1][1] <= 4 << 20


def test_the_arduino_librarys_command_line(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "file").write_text("")
    assert main([]) == main(["--help"]) == main([str(tmp_path / "file")]) == 2
    assert capsys.readouterr().err.count("\n") == 3


@pytest.mark.long
@pytest.mark.parametrize("way", ["", "-DCONFIG_GOSSAMER_WAY_UART=1", "-DCONFIG_GOSSAMER_RADIO=1"])
def test_options_without_kconfig(way: str, tmp_path: Path) -> None:
    folders = [*NODE_FOLDERS, FIRMWARE / "port" / "bare", NODE / "portable", NODE / "src", NODE / "include"]
    compile_all(
        OWN, tmp_path, "-DCONFIG_UART_ISR_IN_IRAM=1", *([way] if way else []), *(f"-I{each}" for each in folders)
    )
