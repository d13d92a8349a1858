"""Reading the reports of crashes, and keeping the symbols."""

import os
from pathlib import Path

import pytest

from gossamer.crashes import symbols
from gossamer.crashes.explaining import CrashWatcher, explain
from gossamer.crashes.reports import parse_line
from gossamer.crashes.symbols import Call, Symbols, find_symbols, keep_symbols
from tests.fleet.hardware.test_chip import CONSOLES
from tests.messages import mentions

pytestmark = pytest.mark.usefixtures("symbols_folder")

BOOT = "rst:0x1 (POWERON),boot:0x8\nI (190) app_init: ELF file SHA256:  0badc0de1...\n"


def trap(cause=28, address=0, build="0badc0de"):
    return parse_line(f"cause {cause}, pc 40370010, address {address:08x}, build {build}, ps 00000010, a0 40370103")


def explanations(output):
    return [line for line in CrashWatcher().annotate(output).splitlines() if line.startswith("crash: ")]


@pytest.mark.parametrize(
    ("cause", "address", "words"),
    [
        (28, 0xFFFC, "a load from a null pointer (LoadProhibited at address 0x0000fffc)"),
        (29, 0x10000, "a store to an invalid pointer (StoreProhibited at address 0x00010000)"),
        (20, 0, "a call through a null pointer (InstrFetchProhibited at address 0x00000000)"),
        (6, 0x1234, "an integer division by zero (IntegerDivideByZero)"),
        (13, 0, "exception 13"),
    ],
)
def test_a_cause_is_given_in_words(cause, address, words):
    fault = trap(cause, address)
    assert (fault.what, fault.addresses) == (words, ("0x40370010", "0x40370100"))


@pytest.mark.parametrize(
    ("frames", "place"),
    [
        ([[Call("f", "a.c:1")], [Call("g", "")]], "in f at a.c:1, called from g"),
        ([[Call("f", "a.c:1")], [Call("h", "a.h:7"), Call("f", "a.c:2")]], "in f at a.c:1"),  # a0 is outdated.
        ([[], [Call("g", "a.c:2")]], "at 0x40370010, called from g at a.c:2"),
        ([[Call("abort", "b.c:9")], [Call("g", "a.c:2")]], "in g at a.c:2"),
    ],
)
def test_only_true_callers_are_named(monkeypatch, frames, place):
    keep_symbols(Symbols(Path(__file__)), "0badc0de")
    monkeypatch.setattr(Symbols, "decode", lambda self, addresses: frames)
    assert explain(trap()).endswith(f") {place}")


def test_without_addr2line_the_address_is_given(monkeypatch, tmp_path):
    keep_symbols(Symbols(Path(__file__)), "0badc0de")
    monkeypatch.setenv("PATH", str(tmp_path))
    assert mentions(explain(trap()), "a null pointer", "0x40370010", "addr2line")


def test_a_watchdogs_warning_has_the_build_of_the_last_start():
    warning = f"{CONSOLES['spin'].partition('0x3fced800')[0]}0x3fced800\n"
    first, second, third = explanations(
        f"{BOOT}{warning}{warning}I (9) app: on\nrst:0x3 (SW)\n{warning}I (9) app: on\n"
    )
    assert first == second and mentions(first, "'faulty' never waits", "0x420246a2", "0badc0de1", "vTaskDelay")
    assert "has not said which build" in third


def test_the_watchdog_blames_the_core_that_starves():
    lines = ["Task watchdog got triggered.", " - IDLE1 (CPU 1)", "CPU 0: IDLE0", "CPU 1: busy"]
    lines += [f"Print CPU {core} backtrace\nBacktrace: 0x4200000{core}:0x3fced800" for core in (0, 1)]
    (line,) = explanations("".join(f"E (5) task_wdt: {line}\n" for line in lines) + "Rebooting...\n")
    assert mentions(line, "'busy'", "0x42000001")


@pytest.mark.parametrize(
    ("line", "call"),
    [
        ("lmacTxFrame at ??:?", ("lmacTxFrame", "")),
        ("start at start.o:0", ("start", "")),
        (" (inlined by) Lamp::set(int, bool) at lamp.cpp:7 (discriminator 2)", ("Lamp::set(int, bool)", "lamp.cpp:7")),
        ("policy_share at /home/me/project/build/mine.py:10", ("policy_share", "mine.py:10")),
    ],
)
def test_a_line_of_addr2line_is_read(line, call):
    assert symbols._parse_call(line) == call


def test_other_output_passes_unchanged():
    output = f"{BOOT}assert failed: is only quoted\nGuru Meditation Error\ncause 28, pc 4037\nRebooting...\nhalf a li"
    assert CrashWatcher().annotate(output) == output


def test_the_programs_that_were_least_recently_used_are_forgotten(monkeypatch, tmp_path, symbols_folder):
    monkeypatch.setattr(symbols, "_KEPT_BYTES", 250)
    (elf := tmp_path / "a.elf").write_bytes(bytes(100))
    builds = [digit * 8 for digit in "1234"]
    for age_s, build in enumerate(builds[:3]):
        keep_symbols(Symbols(elf, f"tool {age_s}"), build)
        os.utime(symbols_folder / f"{build}.elf", (age_s, age_s))
    keep_symbols(Symbols(elf), builds[0])
    keep_symbols(Symbols(elf), builds[3])
    assert [find_symbols(build) is not None for build in builds] == [True, False, True, True]
    assert find_symbols(builds[2]).addr2line == "tool 2" and find_symbols("1") is find_symbols("********") is None
    assert os.name == "nt" or symbols_folder.stat().st_mode & 0o077 == 0
