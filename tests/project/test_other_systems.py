"""What Windows and macOS need, as far as Linux can show it, and the script that runs tests/systems on them."""

from __future__ import annotations

import json
import os
import resource
import runpy
import subprocess
from unittest.mock import Mock

import pytest

from gossamer.errors import describe_ending
from gossamer.hil.idf.idf import installed
from gossamer.system import system
from gossamer.toolchain.finding import _in_idf_tools
from tests.fleet.flashing import install_idf
from tests.project.sources import ROOT


def test_a_port_of_a_mac_has_one_name(monkeypatch):
    monkeypatch.setattr(system, "_IS_MACOS", True)
    assert {system.real_port(f"/dev/{kind}.usbmodem101") for kind in ("tty", "cu")} == {"/dev/cu.usbmodem101"}


def test_a_refused_limit_of_open_files_stays_as_it_was(monkeypatch):
    def refuse(*_):
        raise ValueError("current limit exceeds maximum limit")

    monkeypatch.setattr(resource, "getrlimit", lambda _: (256, resource.RLIM_INFINITY))
    monkeypatch.setattr(resource, "setrlimit", refuse)
    assert system.allow_open_files(100_000) == 256


def test_a_crash_on_windows_has_its_usual_code():
    assert "0xC0000005" in describe_ending(3221225477) and "status 3" in describe_ending(3)


@pytest.mark.parametrize("named", ["Espressif", "Espressif/tools"])
def test_the_compiler_is_found_with_either_meaning_of_idf_tools_path(named, tmp_path, monkeypatch):
    compiler = tmp_path / "Espressif/tools/xtensa-esp-elf/esp-14.2.0/xtensa-esp-elf/bin/xtensa-esp32s3-elf-gcc"
    compiler.parent.mkdir(parents=True)
    compiler.touch()
    monkeypatch.setenv("IDF_TOOLS_PATH", str(tmp_path / named))
    assert _in_idf_tools(compiler.name) == str(compiler)


def test_the_record_of_the_older_installer_is_read(tmp_path, monkeypatch):
    idf = install_idf(tmp_path / "frameworks/esp-idf-v5.5.4")
    (tmp_path / "esp_idf.json").write_text(json.dumps({"idfInstalled": {"esp-idf-1": {"path": f"{idf}/"}}}))
    monkeypatch.setenv("IDF_TOOLS_PATH", str(tmp_path))
    monkeypatch.delenv("IDF_PATH", raising=False)
    assert idf in [found.path for found in installed()]


def test_a_system_that_fails_does_not_hide_the_others(tmp_path, capsys):
    script = runpy.run_path(str(ROOT / "scripts/check_systems.py"))
    checks = {"one": lambda: script["call"]("false", cwd=tmp_path), "two": lambda: 1 / 0, "three": lambda: None}
    assert not script["side_by_side"](checks)
    said = capsys.readouterr().out
    assert "one: failed: false" in said and "two: failed" in said and "three: passed" in said
    assert script["side_by_side"]({"three": checks["three"]})


@pytest.mark.parametrize(
    ("arguments", "is_program"),
    [("a.c -o out", True), ("-o out a.c", True), ("-S -o out a.c", False), ("a.c -c -o out", False)],
)
def test_the_compiler_for_arm_replaces_only_programs_by_scripts(arguments, is_program, tmp_path):
    wrapper = runpy.run_path(str(ROOT / "scripts/check_systems.py"))["ARM_CC"]
    source, built = "int main(void) { return 7; }\n", "#!/bin/sh\nexit 7\n"
    files = {"cc.sh": wrapper.format(qemu="env", programs="."), "a.c": source, "built": built}
    for name, text in (files | {"aarch64-linux-gnu-gcc": "#!/bin/sh\ncp built out\n"}).items():
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)
    path = f"{tmp_path}{os.pathsep}{os.environ['PATH']}"
    subprocess.run(["./cc.sh", *arguments.split()], cwd=tmp_path, env=os.environ | {"PATH": path}, check=True)
    assert (tmp_path / "a.c").read_text() == source
    assert ((tmp_path / "out").read_text() != built) == is_program
    if is_program:
        assert subprocess.run(["./out"], cwd=tmp_path, check=False).returncode == 7


@pytest.mark.parametrize(("before", "after"), [("SCHED_OTHER", "SCHED_BATCH"), ("SCHED_IDLE", None)])
def test_only_a_child_with_the_usual_policy_becomes_a_batch_job_and_a_refusal_is_harmless(before, after, monkeypatch):
    refuse = Mock(side_effect=PermissionError)
    monkeypatch.setattr(os, "sched_getscheduler", lambda pid: getattr(os, before))
    monkeypatch.setattr(os, "sched_setscheduler", refuse)
    system.schedule_as_batch(Mock(pid=123))
    assert [call.args[:2] for call in refuse.call_args_list] == ([(123, getattr(os, after))] if after else [])
