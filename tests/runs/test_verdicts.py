"""One way to judge a run, its folder, a cluster's coordinator and a study."""

from __future__ import annotations

import csv
import json
import shutil
import tomllib
from pathlib import Path
from xml.etree import ElementTree

import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.experiment import load_experiment
from gossamer.pytest_plugin import _gossamer_bench, gossamer_run  # noqa: F401
from gossamer.record import Recorder, read_run
from tests.archives import unpack
from tests.fakes import FakePlace
from tests.messages import mentions

STORED = Path(__file__).parents[1] / "stored"
TINY = STORED / "tiny.toml"  # ends at 0.9440 and 6,515 bytes
RUN = ["run", str(TINY), "--engine", "numpy"]
REMOTE = ["emu.backend=remote", "emu.run=gone", "emu.broker=mqtt://127.0.0.1:1"]  # never contacted
EARLIER_REPORT = '<?xml version="1.0"?>\n<testsuite name="gossamer run" tests="1"><testcase name="old"/></testsuite>'


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def outcomes(path: str = "junit.xml") -> dict[str, str | None]:
    """Return the message of each JUnit case; None if it passed."""
    suite = ElementTree.parse(path).getroot()
    assert int(suite.attrib["failures"]) == len(suite.findall("*/failure"))
    problems = {case.attrib["name"]: [*case.findall("failure"), *case.findall("error")] for case in suite}
    return {name: found[0].get("message") if found else None for name, found in problems.items()}


def record_cluster(file: Path, *sets: str, lost: tuple[int, ...] = (), returned: int | None = None) -> None:
    """Record a finished run on emu in `run`. Node 0 misses round 1, as in every fake run."""
    experiment = load_experiment(file, sets)
    with Recorder.create(Path("run"), experiment, "emu", "native") as recorder:
        place = FakePlace(experiment, Path("run"))
        for number in range(experiment.experiment.rounds):
            if number == 2 and returned is not None:
                recorder.event("returned", nodes=[returned])
            recorder.append(place.round(number))
        recorder.facts({"lost": list(lost)})
        recorder.finish()


@pytest.mark.long
def test_the_fixture_says_which_nodes_were_lost_and_can_allow_it(gossamer_run) -> None:  # noqa: F811
    record_cluster(TINY, *REMOTE, lost=(1, 2))
    options = {"set": dict(option.split("=") for option in REMOTE), "out": "run", "resume": True}
    for allowed in None, 1:
        with pytest.raises(AssertionError) as raised:
            gossamer_run(TINY, "emu", max_lost=allowed, **options)
        assert mentions(str(raised.value), "nodes 1, 2", "2 of 3", "max_lost=2")
    assert gossamer_run(TINY, "emu", max_lost=2, **options).is_finished


@pytest.mark.long
def test_a_folder_is_judged_like_its_run(capsys: pytest.CaptureFixture[str]) -> None:
    limits = ["--min-accuracy", "0.95", "--max-bytes", "6515", "--json"]
    assert main([*RUN, "--out", "a", *limits, "--junit", "first.xml"]) == 4
    first = json.loads(capsys.readouterr().out)
    before = {path: path.read_bytes() for path in Path("a").iterdir() if path.is_file()}
    assert main(["run", "a", *limits, "--junit", "junit.xml"]) == 4
    assert json.loads(capsys.readouterr().out) == first
    assert before == {path: path.read_bytes() for path in before}
    missed = "accuracy is 0.9440, below --min-accuracy 0.95"
    expected = {"finished": None, "nodes": None, "--min-accuracy": missed, "--max-bytes": None}
    assert outcomes() == outcomes("first.xml") == expected
    assert [(check["measured"], check["limit"]) for check in first["checks"][2:]] == [
        (pytest.approx(0.9440, abs=5e-5), 0.95),
        (6515, 6515),
    ]
    assert gs.judge("a", min_accuracy=0.94, equal_to=shutil.copytree("a", "copy"))
    assert not (verdict := gs.judge(gs.load("a"), min_accuracy=0.95)) and verdict.failures == [missed]
    with pytest.raises(gs.GossamerError, match="`min_found`: does not apply to a run"):
        gs.judge("a", min_found=0.5)
    assert main(["run", "a", "--set", "train.lr=1"]) == 2


def test_an_error_replaces_the_report_of_an_earlier_success() -> None:
    Path("junit.xml").write_text(EARLIER_REPORT)
    assert main([*RUN, "--set", "train.lr=\x1b", "--junit", "junit.xml"]) == 2
    assert list(outcomes()) == ["finished"] and "train.lr" in str(outcomes()["finished"])


@pytest.mark.parametrize("junit", [["--junit", "junit.xml"], ["--junit=junit.xml"]])
@pytest.mark.parametrize("mistake", ["--min-accuracy", "--min-acuracy"])
def test_a_refused_command_line_replaces_the_report_too(junit: list[str], mistake: str) -> None:
    Path("junit.xml").write_text(EARLIER_REPORT)
    assert main([*RUN, mistake, "90", *junit]) == 2
    assert list(outcomes()) == ["finished"] and mistake in str(outcomes()["finished"])


def test_a_forgotten_name_of_the_report_does_not_cost_the_experiment() -> None:
    shutil.copy(TINY, "own.toml")
    assert main(["run", "--junit", "own.toml"]) == 2
    assert Path("own.toml").read_bytes() == TINY.read_bytes()


@pytest.mark.long
def test_a_run_is_not_compared_with_itself(capsys: pytest.CaptureFixture[str]) -> None:
    assert main([*RUN, "--out", "a"]) == 0
    for command in ["run", "a"], [*RUN, "--out", "a"], [*RUN, "--out", "a", "--resume"]:
        assert main([*command, "--equal-to", str(Path("a").absolute())]) == 2
        assert mentions(capsys.readouterr().err, "--equal-to", "itself")
    with pytest.raises(gs.GossamerError, match="itself"):
        gs.judge("a", equal_to=gs.load("a"))


@pytest.mark.parametrize(
    ("command", "advice"),
    [
        ([*RUN, "--min-accuracy", "90"], "for 90 %, write 0.9;"),
        (["study", str(TINY), "--min-accuracy", "99.9"], "for 99.9 %, write 0.999;"),
        (["fleet", "try", str(TINY), "--min-found", "100"], "for 100 %, write 1;"),
        ([*RUN, "--min-accuracy", "900"], "from 0 to 1;"),
    ],
)
def test_a_percentage_is_refused_with_its_share(
    command: list[str], advice: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(command) == 2
    assert mentions(capsys.readouterr().err, command[-2], advice)


def test_a_folder_without_a_run_is_explained() -> None:
    Path("study").mkdir()
    assert main(["run", "study", "--min-accuracy", "0.9", "--junit", "junit.xml"]) == 2
    assert mentions(str(outcomes()["finished"]), "holds no run", "gossamer study")


def test_a_threshold_without_a_measurement_fails() -> None:
    record_cluster(TINY)  # It has no workload, and so no modelled cost.
    assert main(["run", "run", "--max-joules", "1e9", "--junit", "junit.xml"]) == 4
    assert "no modelled cost" in str(outcomes()["--max-joules"])


@pytest.mark.long
@pytest.mark.parametrize(
    ("sets", "flags", "code"),
    [
        ([], [], 3),
        ([], ["--min-accuracy", "0.99"], 3),
        ([], ["--max-lost", "1"], 3),
        ([], ["--max-lost", "2"], 0),
        (["emu.on_loss=continue"], [], 0),
        (["emu.on_loss=continue"], ["--max-lost", "1"], 3),
        (["emu.on_loss=continue"], ["--min-accuracy", "0.99"], 4),
    ],
)
def test_lost_nodes_fail_a_coordinator_unless_they_are_allowed(
    sets: list[str], flags: list[str], code: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    Path("run.key").write_text("5a" * 32)
    monkeypatch.setenv("GOSSAMER_KEY_FILE", "run.key")
    Path("cluster.toml").write_text(load_experiment(TINY, [*REMOTE, *sets]).resolved().dumps())
    record_cluster(Path("cluster.toml"), lost=(1, 2))
    assert main(["run", "run", *flags]) == code
    assert main(["emu", "coordinator", "cluster.toml", "--out", "run", *flags, "--junit", "junit.xml"]) == code
    assert mentions(outcomes()["nodes"] or "", "nodes 1, 2", "2 of 3", "--max-lost 2") == (code == 3)


@pytest.mark.parametrize(("node", "code"), [(0, 3), (1, 0)], ids=["it missed a round", "its rounds were repeated"])
def test_a_node_that_came_back_was_lost(node: int, code: int) -> None:
    record_cluster(TINY, returned=node)
    assert gs.judge("run").exit_code == code


def test_a_default_that_an_earlier_version_wrote_allows_no_loss() -> None:
    unpack(STORED / "cut-emu.tar.gz")
    old = Path("cut-emu/experiment.toml")
    assert tomllib.loads(old.read_text())["emu"]["on_loss"] == "continue"
    assert not load_experiment(old).may_lose_nodes("emu")
    assert load_experiment(old, ["emu.on_loss=continue"]).may_lose_nodes("emu")
    assert main(["run", "cut-emu", "--junit", "junit.xml"]) == 130 and outcomes()["finished"]


@pytest.mark.parametrize("is_chosen", [False, True])
def test_the_choice_survives_an_experiment_object(is_chosen: bool) -> None:
    experiment = load_experiment(TINY, ["emu.on_loss=continue"] if is_chosen else [])
    assert gs.check(experiment).may_lose_nodes("emu") == is_chosen


@pytest.mark.long
def test_a_manifest_gives_the_thresholds_to_its_coordinator() -> None:
    yaml = pytest.importorskip("yaml")
    assert main(["emu", "manifest", str(TINY), "swarm", "--min-accuracy", "0.9", "--max-lost", "1"]) == 0
    coordinator = yaml.safe_load(Path("cluster/stack.yaml").read_text())["services"]["coordinator"]
    assert coordinator["command"][-2:] == ["--min-accuracy=0.9", "--max-lost=1"]
    assert coordinator["deploy"]["restart_policy"]["max_attempts"] < 10, "a failed run would be started for ever"
    assert not load_experiment("cluster/experiment.toml").may_lose_nodes("emu")


@pytest.mark.long
@pytest.mark.parametrize("how", [["--engine", "numpy"], [], ["--set", "experiment.pace=free"], ["--on", "host"]])
def test_a_run_stops_at_its_target_and_can_go_on(how: list[str]) -> None:
    run = ["run", str(TINY), "--set", "experiment.rounds=12", *how]
    assert main([*run, "--out", "whole"]) == 0
    whole = read_run(Path("whole"))
    needed = 1 + int((whole.accuracy.mean(axis=1) >= 0.93).argmax())
    assert 1 < needed < 12
    for again in ([], ["--resume"]):
        assert main([*run, "--out", "a", "--min-accuracy", "0.93", "--stop-at-target", *again]) == 0
        stopped = read_run(Path("a"))
        assert stopped.rounds == needed and gs.judge(stopped, min_accuracy=0.93)
        assert stopped.weights() is not None or "--on" in how or "--set" in how
    assert main([*run, "--out", "a", "--resume", "--equal-to", "whole"]) == 0
    assert main([*run, "--out", "b", "--min-accuracy", "1", "--stop-at-target"]) == 4
    assert main([*run, "--out", "c", "--stop-at-target"]) == 2


@pytest.mark.long
def test_each_case_of_a_study_is_judged_by_its_mean(capfd: pytest.CaptureFixture[str]) -> None:
    """The seeds of `good` end at 0.55 and 0.90, and those of `slow` below 0.52."""
    shutil.copy(TINY, ".")
    Path("s.toml").write_text(
        '[study]\nname = "s"\nexperiment = "tiny.toml"\nseeds = 2\n'
        '[[case]]\nname = "good"\n[[case]]\nname = "slow"\nset = { "train.lr" = 1e-6 }\n'
    )
    study = ["study", "s.toml", "--out", "s", "--jobs", "1", "--junit", "junit.xml", "--min-accuracy", "0.7"]
    assert main([*study, "--case", "god"]) == 2 and not Path("s").exists()
    assert main([*study, "--max-seconds", "1000", "--json"]) == 4
    found = json.loads(capfd.readouterr().out)
    with open("s/table.csv") as file:
        slow = sum(float(row["accuracy"]) for row in csv.DictReader(file) if row["case"] == "slow") / 2
    failed = {name: message for name, message in outcomes().items() if message}
    assert list(failed) == ["good: --max-seconds", "slow: --min-accuracy", "slow: --max-seconds"]
    assert len(outcomes()) == 5
    assert mentions(failed["slow: --min-accuracy"], f"{slow:.4f}", "0.7")
    assert mentions(failed["good: --max-seconds"], "never reached 0.7", "1 of 2 seeds")
    assert found["unmet"] == list(failed.values()) and found["exit_code"] == 4
    assert main([*study, "--case", "good"]) == 0
    assert gs.judge(gs.study("s.toml", out="s", show=False), min_accuracy=0.7).exit_code == 4
