"""A task that never waits, blocks or crashes is named, and one that is merely slow is not."""

import os
import re
import sys
from pathlib import Path
from xml.etree import ElementTree

import pytest

from gossamer.cli import main
from gossamer.fleet.twin.boards import build_board
from tests.fleet.sensors import write_fleet
from tests.messages import mentions

APP = Path(__file__).parents[1] / "busy_app.c"


@pytest.fixture
def try_loop(tmp_path, monkeypatch, capfd):
    def run(loop, limit_s="0.5", boards=2):
        monkeypatch.setenv("LOOP", loop)
        monkeypatch.setenv("GOSSAMER_WATCHDOG_S", limit_s)
        file = write_fleet(tmp_path / "fleet", 8, (), boards)
        code = main(["fleet", "try", str(file), "--app", str(APP), "--out", str(tmp_path / "run")])
        return code, *capfd.readouterr()

    return run


@pytest.mark.long
@pytest.mark.parametrize(
    ("loop", "limit_s", "task", "evidence"),
    [
        ("silent", "0.3", "worker", "0.3 s of processor time"),
        ("keyboard", "0.3", "worker", "processor time"),
        ("zero and compute", "0.3", "worker", "processor time"),
        ("callback", "0.3", "sense", "in on_window"),
        ("log", "4", "worker", "floods"),
        ("stderr", "4", "worker", "floods"),
        ("pin", "4", "worker", "polled"),
        ("clock", "4", "worker", "polled"),
        ("zero", "4", "worker", "0 ticks"),
        ("yield", "4", "worker", "0 ticks"),
        ("zero and log", "4", "worker", "0 ticks"),
    ],
)
def test_a_task_that_never_waits_is_named(try_loop, loop, limit_s, task, evidence):
    code, out, err = try_loop(loop, limit_s)
    assert code == 2
    assert mentions(err, "board 0", f"task '{task}' never waits", evidence)
    assert "app: begins" in out or loop == "log"
    assert len(out) + len(err) < 200_000


@pytest.mark.long
@pytest.mark.parametrize("loop", ["lock", "sleep"])
def test_a_task_that_blocks_outside_virtual_time_is_named(try_loop, loop):
    code, _, err = try_loop(loop, "0.2")
    assert code == 2 and mentions(err, "board 0", "task 'worker' has been blocked for 0.4 s")


@pytest.mark.long
@pytest.mark.parametrize("loop", ["waiting callback", "suspended callback"])
def test_a_callback_that_waits_for_ever_fails(try_loop, loop):
    code, out, err = try_loop(loop, boards=1)
    assert out.count("on_window has not returned") == 1
    assert code == 2 and mentions(err, "board 0", "on_window", "does not return", "task 'sense'")


@pytest.mark.long
def test_a_callback_that_returns_after_the_end_only_gets_a_warning(try_loop):
    code, out, _ = try_loop("slow callback", boards=1)
    assert code == 0 and out.count("on_window has not returned") == 1


@pytest.mark.long
@pytest.mark.skipif(sys.platform != "linux", reason="needs Linux")
@pytest.mark.parametrize(
    ("loop", "cause", "statement"),
    [
        ("null", "SIGSEGV: on_window in task 'sense' used a null pointer", "*nowhere = 1"),
        ("assert", "SIGABRT: task 'worker' aborted", "assert(!"),
        ("recurse", "task 'worker' overflowed its stack", "recurse(depth + 1)"),
    ],
)
def test_a_crash_is_named_with_its_line(try_loop, tmp_path, capfd, loop, cause, statement):
    (line,) = (number for number, text in enumerate(APP.read_text().splitlines(), 1) if statement in text)
    code, _, err = try_loop(loop)
    assert code == 2 and mentions(err, "board 0", cause, f"busy_app.c:{line} in ")
    assert main(["logs", str(tmp_path / "run"), "--node", "0"]) == 0
    assert mentions(capfd.readouterr().out, cause, f"busy_app.c:{line} in ")


@pytest.mark.long
def test_a_loop_that_allocates_is_ended(try_loop):
    code, _, err = try_loop("allocate", "60", boards=1)  # A virtual machine can take seconds to supply the pages.
    assert code == 2 and mentions(err, "board 0", "512 MB", "'worker'")


@pytest.mark.long
def test_the_other_boards_do_not_spin_until_the_verdict(try_loop):
    build_board(APP)
    before_s = sum(os.times()[2:4])
    assert try_loop("silent", "1.5", boards=4)[0] == 2
    assert sum(os.times()[2:4]) - before_s < 4  # Without the suspension, each board takes about 1.5 s.


@pytest.mark.long
def test_slow_work_short_polls_and_sleeps_are_no_fault(try_loop):
    code, out, _ = try_loop("honest", "0.45", boards=1)  # A turn takes 0.5 s, of which the task computes for half.
    assert code == 0 and "has not returned" not in out
    assert re.findall(r"([\d.]+) s  board 0  I app: (polled|slept)", out) == [("0.60", "polled"), ("4.10", "slept")]


@pytest.mark.long
def test_the_report_of_a_failed_build_names_the_mistake(tmp_path, capfd):
    app, junit = tmp_path / "main.c", tmp_path / "junit.xml"
    app.write_text("void app_main(void) { misspelt = 1; }\n")
    file = write_fleet(tmp_path / "fleet", 8, (), 1)
    assert main(["fleet", "try", str(file), f"--app={app}", f"--out={tmp_path / 'run'}", f"--junit={junit}"]) == 2
    assert mentions(ElementTree.parse(junit).find("*/error").get("message"), "main.c:1", "misspelt")
    assert "error: the PC has no" in capfd.readouterr().err


@pytest.mark.long
def test_a_limit_that_is_no_number_is_refused(try_loop):
    code, _, err = try_loop("none", "soon")
    assert code == 2 and mentions(err, "GOSSAMER_WATCHDOG_S", "positive number")
