"""Exit codes, JSON objects and JUnit reports: what programs read of a run."""

from __future__ import annotations

import csv
import json
import os
import shutil
import signal
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import pytest

from gossamer import toolchain
from gossamer.cli import main
from gossamer.errors import GossamerError
from gossamer.experiment import load_experiment
from gossamer.place import Row
from gossamer.twin_emu import EmuPlace
from tests.fakes import record_run
from tests.messages import mentions

TINY = Path(__file__).parents[1] / "stored" / "tiny.toml"  # ends at 0.9440 and 6,515 bytes
RUN = ["run", str(TINY), "--engine", "numpy"]


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


@pytest.mark.long
def test_a_run_is_held_to_limits(capsys: pytest.CaptureFixture[str]) -> None:
    assert main([*RUN, "--out", "a", "--min-accuracy", "0.94", "--max-bytes", "6515"]) == 0
    assert main([*RUN, "--out", "b", "--equal-to", "a"]) == 0
    assert mentions(capsys.readouterr().out, "same bits as --equal-to a", "4 rounds", "3 nodes")
    assert main([*RUN, "--out", "c", "--min-accuracy", "0.95", "--max-bytes", "6514"]) == 4
    assert capsys.readouterr().err.splitlines()[-2:] == [
        "failed: accuracy is 0.9440, below --min-accuracy 0.95",
        "failed: 6,515 bytes were sent, more than --max-bytes 6514",
    ]
    assert main([*RUN, "--out", "d", "--equal-to", "a", "--set", "train.lr=0.2"]) == 4
    assert mentions(capsys.readouterr().err, "failed", "--equal-to a", "round 0, node 0")
    assert main([*RUN, "--out", "e", "--equal-to", "none"]) == 2
    assert not Path("e").exists(), "what cannot be compared with is told before the run"


def test_a_run_prints_one_object(capsys: pytest.CaptureFixture[str]) -> None:
    assert main([*RUN, "--out", "a", "--json", "--min-accuracy", "0.95"]) == 4
    found = json.loads(capsys.readouterr().out)
    assert found["accuracy"] == pytest.approx(0.9440, abs=5e-5)
    assert (found["bytes_sent"], found["rounds"], found["finished"], found["exit_code"]) == (6515, 4, True, 4)
    assert found["unmet"] == ["accuracy is 0.9440, below --min-accuracy 0.95"]


@pytest.mark.long
def test_runs_are_compared_for_programs(capsys: pytest.CaptureFixture[str]) -> None:
    experiment = load_experiment(TINY)
    record_run(Path("a"), experiment)
    record_run(Path("b"), experiment)
    record_run(Path('c "<&'), experiment, differ=(2, 1, 0))
    assert main(["compare", "a", "b", 'c "<&', "--json", "--junit", "out/junit.xml"]) == 1
    found = json.loads(capsys.readouterr().out)
    assert [one["agree"] for one in found["comparisons"]] == [True, False] and not found["agree"]
    assert found["comparisons"][1]["parting"] == {"round": 2, "node": 1, "tensor": "layer 1 weights", "nodes": 1}
    suite = ElementTree.parse("out/junit.xml").getroot()
    same, parted = suite.findall("testcase")
    assert (suite.get("tests"), suite.get("failures")) == ("2", "1")
    assert same.find("failure") is None and parted.get("name") == 'c "<&'
    failure = parted.find("failure")
    assert failure is not None and "round 2, node 1, layer 1 weights" in str(failure.get("message"))


@pytest.mark.long
def test_a_study_and_a_build_print_one_object(capfd: pytest.CaptureFixture[str]) -> None:
    shutil.copytree(TINY.parent, "stored")  # what is not known there is added to it
    assert main(["study", "stored/study.toml", "--cache", "stored/trials", "--out", "s", "--json"]) == 0
    (situation,) = json.loads(capfd.readouterr().out)["situations"]
    with open("s/table.csv") as file:
        found = {row["case"]: float(row["accuracy"]) for row in csv.DictReader(file)}
    best = situation["cases"][0]
    assert len(found) == 6 and best["accuracy"] == pytest.approx(max(found.values())) == found[best["case"]]
    assert main(["board", "build", str(TINY), "--target", "esp_idf", "--out", "parts", "--json"]) == 0
    files = json.loads(capfd.readouterr().out)["files"]
    assert files[0] == "parts/experiment.bin" and all(map(os.path.exists, files))


@pytest.mark.long
@pytest.mark.parametrize(("on_loss", "code"), [(None, 3), ("continue", 0), ("revive", 0)])
def test_a_run_that_ends_without_a_node_says_so(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], on_loss: str | None, code: int
) -> None:
    try:
        toolchain.find()
        toolchain.find_emulator()
    except GossamerError as error:
        pytest.skip(str(error))
    real = EmuPlace.round

    def round_(place: EmuPlace, r: int) -> list[Row]:
        if r == 1:
            os.kill(place.lines[2].body.pid, signal.SIGKILL)
        return real(place, r)

    monkeypatch.setattr(EmuPlace, "round", round_)
    chosen = [] if on_loss is None else ["--set", f"emu.on_loss={on_loss}"]
    assert main(["run", str(TINY), "--on", "emu", "--out", "a", "--json", *chosen]) == code
    said = capsys.readouterr()
    found: dict[str, Any] = json.loads(said.out)
    assert found["missing_nodes"] == ([2] if code else [])
    assert ("the run ended without node 2" in said.err) == bool(code)
    assert "lost node 2: it was ended by SIGKILL" in said.err
    assert ("back node 2" in said.err) == (on_loss == "revive") == (found["bytes_sent"] == 6515)
