"""The front page's commands print what it shows, its figures are those of their pages, and `run --help` is grouped."""

import re
import shutil
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

import pytest

from gossamer.cli import main
from tests.docs.tutorials import follow_text
from tests.emu.conftest import chain, daemon  # noqa: F401

ROOT = Path(__file__).parents[2]
README = (ROOT / "README.md").read_text("utf-8")
ACTIVATE = "$ . .venv/bin/activate\n"
DOCKER = " --set emu.backend=docker"


def code_lines(text):
    return [line for block in re.findall(r"```\w+\n(.*?)```", text, re.DOTALL) for line in block.splitlines()]


def between(start, stop, text=README):
    return text.split(start, 1)[1].split(stop, 1)[0]


def section(address):
    page, anchor = address.split("#")
    parts = re.split(r"^#+ ", (ROOT / page).read_text("utf-8"), flags=re.MULTILINE)
    return next(part for part in parts if part.split("\n")[0].lower().replace("'", "").replace(" ", "-") == anchor)


def numbers(text):
    return re.findall(r"\d+(?:[.,]\d+)*", text)


@pytest.fixture
def clone(tmp_path):
    shutil.copytree(ROOT / "examples", tmp_path / "examples")
    return tmp_path


@pytest.mark.long
@pytest.mark.usefixtures("chain")
def test_the_demo_ends_with_the_shown_summary(clone):
    pytest.importorskip("tflite_micro")
    done = subprocess.run([sys.executable, ROOT / "scripts/demo.py"], cwd=clone, capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.split("\n\n", 1)[1] == between("...\n", "$ make test")
    assert len(done.stdout.splitlines()) <= 40  # This leaves ten lines for the set-up.
    log = (clone / "runs/demo.log").read_text("utf-8")
    assert "over ESP-NOW" in log and "equal to the portable C and tflite-micro on the emulated chip" in log
    assert not re.findall("warning:|too much for|are idealized|wear the flash", log)
    for file in "demo.html", "demo-model/digits.c", "demo-library/examples/Learn/Learn.ino":
        assert (clone / "runs" / file).is_file()


@pytest.mark.long
@pytest.mark.usefixtures("chain")
def test_the_commands_take_an_algorithm_to_emulators_and_boards(clone):
    steps = between("## Write an algorithm", "## Let boards").replace(ACTIVATE, "")
    assert "omit `--set`" in steps and "add `--virtual 8`" in steps
    output = follow_text(steps.replace(DOCKER, "").replace(" --on hil ", " --on hil --virtual 8 "), clone)
    assert "warning:" not in output and output.count("passed: the same bits") == 2


@pytest.mark.long
@pytest.mark.usefixtures("chain", "daemon")
def test_the_cluster_runs_in_docker(clone):
    steps = between("## Write an algorithm", "## Flash boards").replace(ACTIVATE, "")
    assert DOCKER in steps and "warning:" not in follow_text(steps, clone)
    assert ElementTree.parse(clone / "runs/cluster.xml").getroot().get("failures") == "0"


@pytest.mark.long
def test_a_fleet_learns_the_digits_of_the_run(clone):
    simulate = between("## Write an algorithm", "## Run it").replace(ACTIVATE, "")
    new = re.search("`(gossamer new digits .*?)`", README)[1]
    then = "".join(f"{line}\n" for line in code_lines(README) if "wand/" in line).replace("wand/", "digits/")
    output = follow_text(f"{simulate}```console\n$ {new}\n{then}```", clone)
    right, rows = map(int, re.findall(r"never taught.*? (\d+) of (\d+)", output)[-1])
    assert "warning:" not in output and right / rows > 0.85  # Each teacher has only four of the ten digits.
    assert "fed_prox.py:FedProx" in (clone / "digits/fleet.toml").read_text("utf-8")
    assert (clone / "libraries/digits_fleet/library.properties").is_file()


def test_the_shown_algorithm_is_that_of_its_file():
    shown = between("```python", "```").split()
    assert (ROOT / "examples/rules/fed_prox.py").read_text("utf-8").split()[-len(shown) :] == shown


def test_the_gestures_have_lines_of_their_tutorial_in_their_order():
    shown = code_lines(between("## Let boards", "## Results"))
    tested = iter(code_lines((ROOT / "docs/start/arduino.md").read_text("utf-8")))
    assert len(shown) == 3 and [line for line in shown if line not in tested] == []


def test_the_results_have_the_figures_of_their_sections():
    rows = re.findall(r"^\| \[.*?\]\((\S+)\).*? \| (.*) \|$", between("## Results", "| [lessons]"), re.MULTILINE)
    assert len(rows) >= 6
    for address, result in rows:
        assert set(numbers(result)) <= set(numbers(section(address))), address
    page = (ROOT / "docs/results/real-boards.md").read_text("utf-8")
    assert sorted(numbers(between("Our simulation ends", "\n"))) == sorted(numbers(between("DFA ends", "A test", page)))


def test_the_lessons_have_whole_rows_of_their_section():
    rows = re.findall(r"^\| [a-z][^|]*(\|.*\|)$", between("| [lessons]", "## Limits"), re.MULTILINE)
    page = section("docs/results/bursts.md#a-fleets-life")
    assert len(rows) == 4 and [row for row in rows if f"{row}\n" not in page] == []


def test_the_range_on_tables_reaches_from_the_worst_to_the_best():
    pairs = re.findall(r"^\| `\w+` \| (\S+) \| (\S+)", section("docs/results/bursts.md#tables"), re.MULTILINE)
    leads = [float(board) - float(forest) for board, forest in pairs]
    assert len(leads) == 7
    assert re.search(f"from {-min(leads):.1f} points behind a random forest .* to {max(leads):.1f} ahead", README)


def test_the_options_of_run_stand_under_their_purposes(capsys):
    assert main(["run", "--help"]) == 0
    order = ["Options:", "--engine", "Results:", "--junit", "Thresholds:", "--max-joules", "Boards (", "--no-flash"]
    assert re.search(".*".join(map(re.escape, order)), capsys.readouterr().out, re.DOTALL)
