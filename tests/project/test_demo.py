"""The demo goes on without optional parts, and stops at a failure. tests/docs/test_readme.py runs the real commands."""

import importlib.util
import sys
from pathlib import Path

import pytest

# This stands in for the commands. It fails if its arguments contain $FAILING.
COMMAND = """
import json, os, sys
words = sys.argv[1:]
if os.environ["FAILING"] in " ".join(words):
    print("detail\\n" * 100 + "the cause\\n{}")
    sys.exit(2)
if words[0] == "compare":
    places = [("sim", "numpy", 0.5), ("host", "native", 0.25), ("emu", "native", 0.125)][: len(words) - 4]
    runs = [dict(place=place, engine=engine, nodes=3, accuracy=score) for place, engine, score in places]
    runs[0]["references"] = dict(alone=0.375, pooled=0.75)
    print(json.dumps(dict(runs=runs, comparisons=[dict(equal_rounds=6, rounds=7)] * (len(runs) - 1))))
if words[0] == "codegen":
    print("detail\\nwarning: too coarse\\naccuracy on 9 test samples: float 2%, int8 1%")
"""
SLOW_COMMAND = """
import os, sys, time
print("first\\ncompiled 7 of 9 files, which is too long")
for _ in range(3000):
    if not os.path.exists("seen"):
        time.sleep(0.01)
sys.exit(3)
"""


@pytest.fixture
def demo(tmp_path, monkeypatch):
    spec = importlib.util.spec_from_file_location("demo", Path(__file__).parents[2] / "scripts/demo.py")
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("FAILING", "nothing")
    monkeypatch.setitem(sys.modules, "tflite_micro", None)
    Path("command.py").write_text(COMMAND)
    module.GOSSAMER = (sys.executable, "-S", "command.py")
    module.INSTALL_CHECKER = (*module.GOSSAMER, "checker")
    return module


def test_results_and_warnings_are_shown_and_details_logged(demo, capsys):
    assert demo.main() == 0
    shown = " ".join(capsys.readouterr().out.split())
    assert "numpy 3 50.0% - C processes 3 25.0% 6 of 7 emulated chips 3 12.5% 6 of 7" in shown
    assert "together 50.0%, each alone 37.5%, and with all samples in one place 75.0%" in shown
    assert "(float 2%, int8 1%)" in shown and "--check" in shown and "--on host" in shown
    assert shown.count("warning: too coarse") == 1
    assert "detail" not in shown and "detail" in Path("runs/demo.log").read_text()


@pytest.mark.parametrize(("failing", "part"), [("toolchain", "the emulated chips"), ("checker", "checking the C")])
def test_a_missing_part_is_named_and_left_out(failing, part, demo, monkeypatch, capsys):
    monkeypatch.setenv("FAILING", failing)
    assert demo.main() == 0
    shown = capsys.readouterr().out
    assert f"demo: going on without {part}" in shown and "the cause" in shown
    assert ("runs/demo-emu" in shown) == (failing == "checker")
    assert "--check" not in shown and "Arduino library:" in shown
    assert len(shown.splitlines()) <= 40


def test_a_terminal_shows_the_newest_line_of_a_slow_command_and_then_erases_it(demo, monkeypatch, capsys):
    monkeypatch.setenv("COLUMNS", "31")
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    demo.REDRAW_S = 0.01
    demo.remove_earlier_results()

    def show(text, **options):
        print(text, **options)
        if "compiled" in text:
            Path("seen").touch()

    demo.print = show
    with pytest.raises(demo.CommandError, match="first"):
        demo.logged(sys.executable, "-S", "-c", SLOW_COMMAND)
    *_, shown, erased, rest = capsys.readouterr().out.split("\r")
    assert len(shown) == 30 and " s  compiled 7 of 9" in shown and (erased, rest) == (" " * 30, "")


def test_windows_runs_the_c_in_the_simulator(demo, capsys):
    demo.HAS_PROCESSES = False
    assert demo.main() == 0
    assert "--engine native" in capsys.readouterr().out


@pytest.mark.parametrize("failing", ["--on host", "--on emu", "compare", "--check", "fleet build"])
def test_a_failure_ends_with_its_cause_and_no_summary(failing, demo, monkeypatch, capsys):
    monkeypatch.setenv("FAILING", failing)
    assert demo.main() == 1
    shown, error = capsys.readouterr()
    assert failing in shown.splitlines()[-1]
    assert error.endswith("the cause\ndemo: failed; see runs/demo.log\n")


def test_only_its_own_results_are_replaced(demo):
    for name in "demo-emu", "demo-library", "demo-mine":
        Path("runs", name).mkdir(parents=True)
    for name in "demo.log", "demo.html":
        Path("runs", name).write_text("earlier")
    assert demo.main() == 0
    assert {path.name for path in Path("runs").iterdir()} == {"demo-mine", "demo.log"}
    assert "earlier" not in Path("runs/demo.log").read_text()
