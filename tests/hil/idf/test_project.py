"""The ESP-IDF project as it stands: all its sources compile, and its files name what there is."""

from __future__ import annotations

import csv
import re
import shutil
import struct
import subprocess
from collections.abc import Mapping
from functools import partial
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.native import FIRMWARE
from gossamer.util.keys import kept_key
from tests.hil.idf.nodes import EXPERIMENT_AT, FLASH_BYTES, IDENTITY_AT
from tests.hil.idf.project import (
    CORE,
    ETHERNET,
    FLEET_FOLDERS,
    IDF_6_FLAGS,
    IDF_FLAGS,
    NODE,
    PROJECT,
    RADIO,
    SERIAL,
    STUBS,
    command,
    fleet_sources,
    kconfig,
    sources,
)
from tests.link_fakes import small_job

pytestmark = pytest.mark.long

CMAKE = (NODE / "CMakeLists.txt").read_text("utf-8")
NEW = "-DESP_IDF_VERSION=ESP_IDF_VERSION_VAL(5, 5, 0)"
NEWEST = "-DESP_IDF_VERSION=ESP_IDF_VERSION_VAL(6, 0, 0)"
CA = "GOSSAMER_EMBED_CA"
CONFIGURATIONS: dict[str, tuple[dict[str, str], tuple[str, ...]]] = {
    "wifi": ({}, ()),
    "wifi, all": ({**RADIO, CA: "y", "GOSSAMER_AGAIN": "n"}, (NEW, "-DCONFIG_SPIRAM=1")),
    "ethernet": (ETHERNET, ("-DCONFIG_FREERTOS_UNICORE=1",)),
    "ethernet, new": (ETHERNET, (NEW,)),
    "ethernet, newest": (ETHERNET, (NEWEST,)),
    "serial": (SERIAL, ("-DGS_HAS_RULES",)),
    "usb": ({**SERIAL, "GOSSAMER_LINE_USB": "y"}, ("-DGS_LAYERS_ROOM=256u",)),
    "serial, air": ({**SERIAL, **RADIO}, ()),
}


needs_cmake = pytest.mark.skipif(shutil.which("cmake") is None, reason="no cmake: apt-get install cmake")


def registered(component: Path, options: Mapping[str, str]) -> dict[str, list[str]]:
    """Return what a component registers, by the name of the argument."""
    given = [f"-DCONFIG_{name}={value}" for name, value in options.items() if value != "n"]
    script = STUBS / "component.cmake"
    done = subprocess.run(
        ["cmake", f"-DCOMPONENT={component}", *given, "-P", script], capture_output=True, text=True, timeout=60
    )
    assert done.returncode == 0 and not done.stderr, done.stderr
    pairs = [line.removeprefix("-- ").split("=", 1) for line in done.stdout.splitlines()]
    said = {name: [value for value in values.split(";") if value] for name, values in pairs}
    assert said.pop("UNKNOWN") == []
    return said


COMPILED = [*(("gcc", name) for name in CONFIGURATIONS), ("clang", "wifi, all"), ("clang", "serial, air")]


@pytest.mark.parametrize(("compiler", "name"), COMPILED)
def test_every_configuration_compiles(compiler: str, name: str, tmp_path: Path) -> None:
    if shutil.which(compiler) is None:
        pytest.skip(f"no {compiler}")
    changes, flags = CONFIGURATIONS[name]
    words = [*command(tmp_path, changes, compiler, *flags), "-fsyntax-only", *sources(), *STUBS.glob("*.c")]
    subprocess.run(words, check=True, timeout=120)


@pytest.mark.parametrize(("version", "level"), [(5, "-Os"), (5, "-O2"), (5, "-O3"), (6, "-O2")])
@pytest.mark.parametrize("name", ["wifi, all", "serial, air"])
def test_esp_idf_would_not_stop_at_a_warning(name: str, version: int, level: str, tmp_path: Path) -> None:
    """A compiler finds some faults only while it optimizes."""
    changes, flags = CONFIGURATIONS[name]
    words = command(tmp_path, changes, "gcc", *flags, level, warnings=IDF_6_FLAGS if version == 6 else IDF_FLAGS)
    done = subprocess.run([*words, "-c", *sources()], cwd=tmp_path, capture_output=True, text=True, timeout=120)
    assert (done.returncode, done.stderr) == (0, "")


def test_the_core_and_the_fleet_are_valid_c23(tmp_path: Path) -> None:
    """C23 has new keywords, and an empty list of parameters means none."""
    words = command(tmp_path, {}, "gcc", *FLEET_FOLDERS, "-fsyntax-only", warnings=IDF_6_FLAGS)
    done = subprocess.run([*words, *CORE, *fleet_sources()], capture_output=True, text=True, timeout=120)
    assert (done.returncode, done.stderr) == (0, "")


def test_uart_2_needs_pins(tmp_path: Path) -> None:
    way = [path for path in sources() if path.name == "gs_way_uart.c"]
    words = command(tmp_path, {**SERIAL, "GOSSAMER_UART_PORT": "2"}, "gcc", "-fsyntax-only")
    done = subprocess.run([*words, *way], capture_output=True, text=True, timeout=60)
    assert done.returncode == 1 and "set GOSSAMER_UART_TX and GOSSAMER_UART_RX" in done.stderr
    pins = {"GOSSAMER_UART_TX": "4", "GOSSAMER_UART_RX": "5"}
    words = command(tmp_path, {**SERIAL, **pins, "GOSSAMER_UART_PORT": "2"}, "gcc", "-fsyntax-only")
    subprocess.run([*words, *way], check=True, timeout=60)


def test_the_console_leaves_uart_0_only_where_frames_need_it(tmp_path: Path) -> None:
    moved = [path.name for path in PROJECT.glob("sdkconfig.*") if "CONSOLE_USB_SERIAL_JTAG=y" in path.read_text()]
    assert moved == ["sdkconfig.serial"]
    for console, collides in ((0, True), (1, False)):
        flags = ("-DCONFIG_ESP_CONSOLE_UART=1", f"-DCONFIG_ESP_CONSOLE_UART_NUM={console}", "-fsyntax-only")
        words = [*command(tmp_path, SERIAL, "gcc", *flags, warnings=IDF_FLAGS), NODE / "src/gs_way_uart.c"]
        said = subprocess.run(words, capture_output=True, text=True, check=True, timeout=60).stderr
        assert ("build with sdkconfig.serial" in said) == collides


def test_the_radio_has_a_channel_whichever_way_leads_to_the_coordinator() -> None:
    entry = (NODE / "Kconfig").read_text("utf-8").split("config GOSSAMER_RADIO_CHANNEL")[1]
    assert re.findall(r"depends on (.*)", entry)[0] == "GOSSAMER_RADIO"


@needs_cmake
@pytest.mark.parametrize("component", [NODE], ids=lambda path: path.name)
def test_cmake_registers_what_every_configuration_needs(component: Path) -> None:
    for changes, _ in CONFIGURATIONS.values():
        said = registered(component, kconfig() | changes)
        own = [path for path in sources() if path.name != "main.c"]
        assert set(said["SRCS"]) == {str(path) for path in (*CORE, *own)}
        assert all(Path(folder).is_dir() for key in ("INCLUDE_DIRS", "PRIV_INCLUDE_DIRS") for folder in said[key])
        assert said["KCONFIG"] == [str(NODE / "Kconfig")]
        assert [Path(path).name for path in said["EMBED_TXTFILES"]] == ["ca.pem"] * (changes.get(CA) == "y")


@needs_cmake
def test_what_is_required_does_not_hang_on_the_configuration() -> None:
    """ESP-IDF asks before there is one."""
    asked = registered(NODE, {})
    for changes, _ in CONFIGURATIONS.values():
        said = registered(NODE, kconfig() | changes)
        assert (said["REQUIRES"], said["PRIV_REQUIRES"]) == (asked["REQUIRES"], asked["PRIV_REQUIRES"])


@needs_cmake
@pytest.mark.parametrize(
    ("name", "folder"), [("gossamer_node", "node"), ("gossamer_fleet", "fleet"), ("gossamer_fleet", "q8")]
)
def test_an_existing_build_finds_a_source_that_an_upgrade_adds(name: str, folder: str, tmp_path: Path) -> None:
    component = tmp_path / "firmware/port/esp_idf/components" / name
    component.mkdir(parents=True)
    shutil.copy(NODE.with_name(name) / "CMakeLists.txt", component)
    added = tmp_path / "firmware" / folder / "gs_added.c"
    added.parent.mkdir()
    for tree in (tmp_path / "firmware/node", tmp_path / "firmware/fleet"):
        tree.mkdir(exist_ok=True)
        (tree / "sources.txt").write_text("# The sources.\n")
    shutil.copy(FIRMWARE / "node/sources.cmake", tmp_path / "firmware/node")
    (tmp_path / "CMakeLists.txt").write_text(
        f'cmake_minimum_required(VERSION 3.16)\nproject(owner NONE)\ninclude("{STUBS / "component.cmake"}")\n'
    )
    run = partial(subprocess.check_output, cwd=tmp_path, text=True, timeout=60)
    run(["cmake", f"-DCOMPONENT={component}", "-DGOSSAMER_BACKBONE=out/backbone.c", "-B", "build"])
    assert "SRCS=" not in run(["cmake", "--build", "build"])
    added.touch()
    if (listed := added.with_name("sources.txt")).exists():
        listed.write_text(f"{added.name}\n")
    assert str(added) in run(["cmake", "--build", "build"])


def test_cmake_keeps_the_bits() -> None:
    [options] = re.findall(r"target_compile_options\(\$\{COMPONENT_LIB\} PRIVATE([^)]*)\)", CMAKE)
    assert {"-ffp-contract=off", "-fno-fast-math"} <= set(options.split())
    assert (
        'set_source_files_properties(${GOSSAMER_NODE_SOURCES} ${rules} PROPERTIES COMPILE_OPTIONS "-std=c11")' in CMAKE
    )


def test_every_option_is_declared_once() -> None:
    used = set()
    for path in [*NODE.glob("*/*.[ch]"), PROJECT / "main" / "main.c"]:
        used |= set(re.findall(r"\bCONFIG_(GOSSAMER_\w+)", path.read_text("utf-8")))
    used |= set(re.findall(r"\bCONFIG_(GOSSAMER_\w+)", CMAKE))
    for path in PROJECT.glob("sdkconfig.*"):
        used |= set(re.findall(r"\bCONFIG_(GOSSAMER_\w+)", path.read_text("utf-8")))
    assert used <= kconfig().keys()
    assert kconfig().keys() - used == set()


def test_partitions_lie_where_docs_and_tools_have_them() -> None:
    rows = [row for row in csv.reader((PROJECT / "partitions.csv").read_text("utf-8").splitlines()) if row[0][0] != "#"]
    places = {row[0].strip(): (int(row[3], 0), int(row[4], 0)) for row in rows}
    assert places["identity"][0] == IDENTITY_AT and places["experiment"][0] == EXPERIMENT_AT
    ends = [(at, at + size) for at, size in sorted(places.values())]
    assert all(end <= begin for (_, end), (begin, _) in zip(ends, ends[1:], strict=False))
    assert ends[0][0] >= 0x9000 and ends[-1][1] <= FLASH_BYTES  # bootloader and table before
    assert all(at % 0x1000 == size % 0x1000 == 0 for at, size in places.values())
    assert places["factory"][0] % 0x10000 == 0


def test_the_example_of_nvs_has_every_key_that_is_read_and_no_secret() -> None:
    rows = list(csv.DictReader((PROJECT / "nvs.example.csv").read_text("utf-8").splitlines()))
    source = (NODE / "src" / "gs_settings.c").read_text("utf-8")
    read = re.findall(r'(?:load_text|nvs_get_blob|nvs_get_str)\(nvs, "(\w+)"', source)
    assert {row["key"] for row in rows[1:]} == set(read) and len(set(read)) == 8
    assert rows[0] == {"key": "gossamer", "type": "namespace", "encoding": "", "value": ""}
    assert all(len(row["key"]) <= 15 for row in rows)  # NVS's limit
    for row in rows:
        if row["key"] in ("wifi_pass", "mqtt_pass", "run_key"):
            assert row["value"] in ("ITS-PASSWORD", "SIXTY-FOUR-HEXADECIMAL-DIGITS")


def test_build_writes_the_partitions(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.delenv("GOSSAMER_KEY_FILE", raising=False)
    job = small_job(tmp_path)
    words = ["board", "build", str(tmp_path / "small.toml"), "--target", "esp_idf", "-o", str(tmp_path / "out")]
    assert main(words) == 0
    assert (tmp_path / "out" / "experiment.bin").read_bytes() == job.image
    kept = kept_key(job.image)  # as `--no-flash` looks for it
    for node in range(4):
        path = tmp_path / "out" / f"identity-{node}.bin"
        assert struct.unpack("<4sII32s", path.read_bytes()) == (b"GSID", node, len(job.image), kept)
        assert path.stat().st_mode & 0o77 == 0
    (tmp_path / "run.key").write_text("ab" * 32)
    monkeypatch.setenv("GOSSAMER_KEY_FILE", str(tmp_path / "run.key"))
    assert main(words) == 0
    assert (tmp_path / "out" / "identity-2.bin").read_bytes()[12:] == b"\xab" * 32
    said = capsys.readouterr()
    assert "ab" * 32 not in said.out + said.err and kept.hex() not in said.out + said.err
