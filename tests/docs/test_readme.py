"""The front page's commands print what it shows, its figures are those of their pages, and `run --help` is grouped."""

import re
import shutil
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

import pytest

import gossamer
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


@pytest.fixture(scope="module")
def ported(tmp_path_factory):
    """A clone in which the draft and its port have run."""
    folder = tmp_path_factory.mktemp("ported")
    shutil.copytree(ROOT / "examples", folder / "examples")
    output = follow_text(between("## Draft an algorithm", "## Run it").replace(ACTIVATE, ""), folder)
    assert "warning:" not in output
    assert [gossamer.load(folder / "runs" / name).untranslated for name in ("draft", "c")] == [("FedProx",), ()]
    return folder


@pytest.mark.long
def test_the_check_names_what_the_port_has_changed(ported, capsys):
    experiment = str(ported / "examples/fedprox.toml")
    assert main(["experiment", "check", experiment, "--set", "policy.name=draft.py:FedProx"]) == 2
    assert set(re.findall(r"draft\.py:\d+: [^`]*`(\w+)`", capsys.readouterr().err)) == {"anchor"}
    port = (ported / "examples/rules/fed_prox.py").read_text("utf-8")
    assert "self.start" in port and "anchor" not in port


@pytest.mark.long
@pytest.mark.usefixtures("chain")
def test_the_commands_take_the_port_to_emulators_and_boards(ported):
    steps = between("## Run it", "## Let boards")
    assert "omit the first `--set`" in steps and "add `--virtual 8`" in steps
    output = follow_text(steps.replace(DOCKER, "").replace(" --on hil ", " --on hil --virtual 8 "), ported)
    assert "warning:" not in output and output.count("passed: the same bits") == 2


@pytest.mark.long
@pytest.mark.usefixtures("chain", "daemon")
def test_the_cluster_runs_in_docker(ported):
    steps = between("## Run it", "## Flash boards")
    (ported / "runs/cluster.xml").unlink(missing_ok=True)
    assert DOCKER in steps and "warning:" not in follow_text(steps, ported)
    assert ElementTree.parse(ported / "runs/cluster.xml").getroot().get("failures") == "0"


@pytest.mark.long
def test_a_fleet_learns_the_digits_of_the_run(ported):
    new = re.search("`(gossamer new digits .*?)`", README)[1]
    then = "".join(f"{line}\n" for line in code_lines(README) if "wand/" in line).replace("wand/", "digits/")
    output = follow_text(f"```console\n$ {new}\n{then}```", ported)
    right, rows = map(int, re.findall(r"never taught.*? (\d+) of (\d+)", output)[-1])
    assert "warning:" not in output and right / rows > 0.85  # Each teacher has only four of the ten digits.
    assert "fed_prox.py:FedProx" in (ported / "digits/fleet.toml").read_text("utf-8")
    assert (ported / "libraries/digits_fleet/library.properties").is_file()


def test_the_gestures_have_lines_of_their_tutorial_in_their_order():
    shown = code_lines(between("## Let boards", "## Results"))
    tested = iter(code_lines((ROOT / "docs/start/arduino.md").read_text("utf-8")))
    assert len(shown) == 3 and [line for line in shown if line not in tested] == []


def test_the_results_have_the_figures_of_their_sections():
    rows = re.findall(r"^\| \[.*?\]\((\S+)\).*? \| (.*) \|$", between("## Results", "## Limits"), re.MULTILINE)
    assert len(rows) >= 6
    for address, result in rows:
        assert set(numbers(result)) <= set(numbers(section(address))), address
    page = (ROOT / "docs/results/real-boards.md").read_text("utf-8")
    assert sorted(numbers(between("Our simulation ends", "\n"))) == sorted(numbers(between("DFA ends", "A test", page)))


def test_the_range_on_tables_reaches_from_the_worst_to_the_best():
    pairs = re.findall(r"^\| `\w+` \| (\S+) \| (\S+)", section("docs/results/bursts.md#tables"), re.MULTILINE)
    leads = [float(board) - float(forest) for board, forest in pairs]
    assert len(leads) == 7
    assert re.search(f"from {-min(leads):.1f} points behind a random forest .* to {max(leads):.1f} ahead", README)


def test_the_options_of_run_stand_under_their_purposes(capsys):
    assert main(["run", "--help"]) == 0
    order = ["Options:", "--engine", "Results:", "--junit", "Thresholds:", "--max-joules", "Boards (", "--no-flash"]
    assert re.search(".*".join(map(re.escape, order)), capsys.readouterr().out, re.DOTALL)
