"""`fleet try --on chip` against mocks of ESP-IDF and QEMU. test_chip_real.py uses the real ones."""

import json
import os
import re
import shutil
import sys
from pathlib import Path
from xml.etree import ElementTree

import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.fleet.hardware.emulated import console, emulator
from gossamer.fleet.twin.boards import build_board
from gossamer.fleet.weights.recorded_lessons import IDLE_APP
from gossamer.hil.idf import idf
from gossamer.pytest_plugin import _gossamer_bench, gossamer_fleet  # noqa: F401
from tests.fleet.flashing import PROGRAM, install_idf
from tests.fleet.sensors import write_fleet
from tests.messages import mentions

HERE = Path(__file__).parent
TRY = ["fleet", "try", "fleet.toml", "--on", "chip", "--seconds", "30"]
# ESP-IDF 5.5.4 printed these for the faults of chip_faults.c. Some registers and tasks are left out.
CONSOLES = dict(part.split("\n", 1) for part in (HERE / "chip_consoles.txt").read_text().split("=== ")[1:])

QEMU = "qemu-under-test"  # With this name, one that is really installed is not found.


def write_script(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)


@pytest.fixture
def project(tmp_path, monkeypatch):
    """Lay out a fleet of two boards and an ESP-IDF without QEMU."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("IDF_PATH", str(install_idf(tmp_path / "idf")))
    monkeypatch.setenv("IDF_TOOLS_PATH", str(tmp_path / "espressif"))
    monkeypatch.delenv("IDF_PYTHON_ENV_PATH", raising=False)
    monkeypatch.setattr(emulator, "_PROGRAM", QEMU)
    write_script(tmp_path / "bin" / QEMU, "echo kc705 lx60")  # A distribution's QEMU has no ESP32-S3.
    monkeypatch.setenv("PATH", str(tmp_path / "bin"), prepend=os.pathsep)
    write_fleet(tmp_path, 30, (0,), lessons=4)
    Path("CMakeLists.txt").write_text("include(gossamer.cmake)\n")
    Path("main").mkdir()
    shutil.copy(HERE.parent / "lamp_app.c", "main")
    return tmp_path


@pytest.fixture
def plan(project, monkeypatch):
    """Install the mock of QEMU, and return the function that says what goes wrong on board 1 after 2 s."""
    write_script(
        project / "espressif/tools/qemu-xtensa/9/qemu/bin" / QEMU,
        f'exec "{sys.executable}" -I "{HERE}/mock_qemu.py" "$@"',
    )
    decode = 'shift 7; for address; do echo "$address: function_$address at main.c:1"; done'
    write_script(project / "idf/xtensa-esp32s3-elf-addr2line", decode)
    program = str(build_board(HERE.parent / "lamp_app.c"))

    def set_plan(**what):
        monkeypatch.setenv("MOCK_QEMU", json.dumps({"program": program, "at_ms": 2000, **what}))

    set_plan()
    return set_plan


def qemu_commands():
    gs.try_fleet("fleet.toml", "chip", seconds=1, out="tried")
    commands = [json.loads(Path(f"tried/{board}/arguments.json").read_text()) for board in (0, 1)]
    shutil.rmtree("tried")  # The mock's own files would stop the next try.
    return commands


def qemu_options():
    return " ".join(qemu_commands()[0])


def failure(capsys, *options):
    assert main([*TRY, *options]) == 2
    return capsys.readouterr().err


def test_a_missing_emulator_is_named_with_its_command(project, capsys):
    assert mentions(failure(capsys), "Espressif's QEMU is not installed", "idf/tools/idf_tools.py install qemu-xtensa")
    missing = "echo 'qemu: error while loading shared libraries: libslirp.so.0' >&2; exit 127"
    write_script(project / "espressif/tools/qemu-xtensa/9/qemu/bin" / QEMU, missing)
    assert mentions(failure(capsys), "does not start", "libslirp.so.0", "apt install", "libslirp0")


def test_a_missing_esp_idf_is_named_even_if_docker_runs(project, monkeypatch, capsys):
    monkeypatch.delenv("IDF_PATH")
    monkeypatch.setattr(idf, "installed", list)
    monkeypatch.setattr(idf, "_has_docker", lambda: True)
    assert mentions(failure(capsys), "ESP-IDF is not installed", "install ESP-IDF")


@pytest.mark.long
def test_the_chip_is_scored_as_the_pc_and_tells_its_margins(plan, capsys):
    results = {}
    for place in "here", "chip":
        assert main([*TRY, "--on", place, "--json"]) == 0
        results[place] = json.loads(capsys.readouterr().out)
    margins = [board.pop("chip") for board in results["chip"]["boards"]]
    assert results["chip"] == results["here"]
    for board in margins:
        assert board["equal_answers"] > 20 and (board["heap_bytes"], board["stack_bytes"]) == (81_234, {"main": 1799})
    flash = Path("runs/shaker-try/0/chip-flash.bin").read_bytes()
    assert len(flash) == 4 << 20 and flash.startswith(b"bootloader..") and flash.startswith(PROGRAM, 0x200000)
    assert not Path("out").exists() and not Path("sdkconfig").exists(), "the owner's own build is left alone"


@pytest.mark.long
def test_an_answer_that_differs_from_the_pc_fails(plan, capsys):
    plan(changes="W")
    assert mentions(failure(capsys), "board 1", "answer differs", "on the chip", "on the PC")


@pytest.mark.long
def test_an_output_that_differs_from_the_pc_fails(plan, capsys):
    plan(changes="O", at_ms=0)
    said = failure(capsys, "--set", 'fleet.actions=[{ pin = 6, toggle = "shaken" }]')
    assert mentions(said, "board 1", "change of an output differs", "on the chip", "on the PC")


@pytest.mark.long
def test_a_panic_fails_the_job_with_its_backtrace(plan, capsys):
    plan(prints=CONSOLES["null"])
    cause = "board 1", "at 2 s", "panic", "StoreProhibited", "function_0x42024695", "main.c:1", "1/console.log"
    assert mentions(failure(capsys, "--junit", "chip.xml"), *cause)
    assert mentions(ElementTree.parse("chip.xml").findtext(".//error"), *cause)


@pytest.mark.long
@pytest.mark.parametrize(
    ("what", "cause"),
    [
        (
            {"prints": CONSOLES["stack"], "fault": "faulty\0has nearly used up its stack; enlarge it"},
            ("task 'faulty' has nearly used up its stack", "function_0x400559DD", "function_0x42024709"),
        ),
        (
            {"prints": "I (2000) lamp: last\nESP-ROM:esp32s3\nrst:0x7 (TG0WDT_SYS_RST)\n"},
            ("reset", "TG0WDT", "lamp: last"),
        ),
        ({"crash": "qemu: fatal"}, ("the emulator", "qemu: fatal")),
    ],
    ids=["stack", "reset", "crash"],
)
def test_other_faults_fail_the_job(plan, capsys, what, cause):
    plan(**what)
    assert mentions(failure(capsys), "board 1", *cause)


@pytest.mark.parametrize(
    ("name", "cause", "innermost"),
    [
        ("null", ("panic", "a store to a null pointer", "StoreProhibited", "address 0x00000000"), "0x42024695"),
        ("check", ("panic", "ESP_ERR_NOT_FOUND"), "0x4037b98d"),
        ("spin", ("task watchdog", "'faulty' never waits"), "0x420246a2"),
        ("critical", ("interrupt watchdog", "core 0"), "0x420246a5"),
        ("overflow", ("'faulty'", "overflowed its stack"), "0x4037b98d"),
    ],
)
def test_a_console_is_explained(name, cause, innermost):
    fault = console.find_fault(CONSOLES[name])
    assert mentions(fault.what, *cause) and fault.addresses[0] == innermost


@pytest.mark.long
def test_the_fixture_drives_the_chip(plan, project, gossamer_fleet):  # noqa: F811
    fleet = gossamer_fleet(project / "fleet.toml", "chip", boards=1)
    (board,) = fleet.boards
    assert board.expect_log("I lamp: starts", within_s=1) == 0
    board.power_off()
    fleet.run(2)
    board.power_on()
    assert board.expect_log("I lamp: starts", within_s=1) >= 2
    board.press(hold_s=0.5)
    board.expect_log("pressed for 500 ms", within_s=1)
    assert board.pins == {4: False} and not [line for line in board.log if "boot" in line]


@pytest.mark.long
def test_an_application_that_only_esp_idf_builds_runs_uncompared(plan, capsys):
    Path("main/more.c").write_text('#include "esp_wifi.h"\n')
    assert main([*TRY, "--seconds", "3"]) == 0
    out = capsys.readouterr().out
    assert mentions(out, "warning", "not compared", "81,234") and "PC's bits" not in out


@pytest.mark.long
def test_each_board_has_a_seed_of_its_own(plan):
    assert len({command[command.index("-seed") + 1] for command in qemu_commands()}) == 2


@pytest.mark.long
def test_changed_defaults_take_effect(plan):
    assert "-m 8M" not in qemu_options()
    Path("sdkconfig.defaults").write_text("CONFIG_SPIRAM=y\nCONFIG_SPIRAM_MODE_OCT=y\n")
    assert mentions(qemu_options(), "-m 8M", "is_octal")


@pytest.mark.long
@pytest.mark.parametrize(("module", "sizes"), [("", ["8M"]), (', module = "n8r2"', ["2M"]), (', module = "n8"', [])])
def test_a_board_has_the_usual_psram_unless_it_names_its_module(plan, module, sizes):
    board = f'[fleet]\nboard = {{ like = "esp32-s3-devkitc-1"{module} }}\n'
    Path("fleet.toml").write_text(Path("fleet.toml").read_text().replace("[fleet]\n", board))
    Path("sdkconfig.defaults").write_text("CONFIG_SPIRAM=y\n")
    assert re.findall(r" -m (\w+)", qemu_options()) == sizes


@pytest.mark.long
def test_an_old_emulator_runs_all_but_programs_with_octal_psram(plan, capsys):
    plan(version="9.0.0")
    assert "nvram.esp32c3.efuse" in qemu_options()
    Path("sdkconfig.defaults").write_text("CONFIG_SPIRAM=y\nCONFIG_SPIRAM_MODE_OCT=y\n")
    assert mentions(failure(capsys), "QEMU 9.0.0", "octal PSRAM", "5.4.3", "5.5.2")


def test_an_old_emulator_on_the_path_does_not_hide_a_newer_one(project):
    newer = project / "espressif/tools/qemu-xtensa/10/qemu/bin" / QEMU
    write_script(newer, "echo esp32s3 version 10.0.0")
    write_script(project / "bin" / QEMU, "echo esp32s3 version 9.0.0")
    assert emulator.find_qemu(idf.find_idf()).path == newer


def test_an_esp_idf_whose_emulator_lacks_the_chip_is_told_to_upgrade(project):
    with pytest.raises(RunError, match=r"QEMU 8\.2\.0.*5\.4\.3, 5\.5\.2"):
        emulator.find_qemu(idf.Idf(project / "idf", (5, 3, 0)))


@pytest.mark.long
def test_a_callback_that_never_returns_fails_after_the_last_step(plan, monkeypatch, capsys):
    shutil.copy(HERE.parent / "busy_app.c", "main/lamp_app.c")
    monkeypatch.setenv("LOOP", "suspended callback")
    plan(program=str(build_board(HERE.parent / "busy_app.c")))
    assert mentions(failure(capsys), "board 0", "on_window", "does not return")


@pytest.mark.long
def test_a_fleet_without_an_application_gets_the_idle_one(plan, capsys):
    """Projects of `gossamer new --from arduino` have no `main`, and their `.gitignore` does not cover a build."""
    shutil.rmtree("main")
    Path("CMakeLists.txt").unlink()
    plan(program=str(build_board(IDLE_APP)))
    assert main([*TRY, "--seconds", "3", "--set=fleet.traces.scored_from_s=0", "--verbose"]) == 0
    assert mentions(capsys.readouterr().out, "derive from their addresses"), "the chips must have those numbers too"
    assert (IDLE_APP / "main.c").as_posix() in Path("build-chip-app/main/CMakeLists.txt").read_text()
    assert "*" in Path("build-chip-app/.gitignore").read_text().splitlines()
