from __future__ import annotations

import contextlib
import json
import re
import tomllib
from dataclasses import replace
from random import Random

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.experiment import load_experiment
from gossamer.experiment.faults import effects
from gossamer.record import read_run
from gossamer.runs import worst
from gossamer.runs.fault_schedules import Trouble, limits_of, with_troubles
from gossamer.runs.watching import Watcher
from gossamer.trials import Outcome, TimedOutcome

EXAMPLE = "examples/digits_gist.toml"
SMALL = ["--set", "experiment.nodes=4", "--set", "experiment.rounds=6", "--set", "topology.degree=2"]


def test_what_ends_comes_ahead_of_what_begins_and_the_file_is_read_as_it_was_meant(tmp_path):
    schedule = (Trouble(1, 4, "kill", (0, 3)), Trouble(4, 6, "corrupt_link", (2,), 0.25))
    troubled = with_troubles(load_experiment(EXAMPLE), schedule)
    (tmp_path / "it.toml").write_text(troubled.dumps())
    read = load_experiment(tmp_path / "it.toml")
    found = [(event.at, event.do, event.nodes, event.rate) for event in read.faults.event]
    assert found == [
        ("round 1", "kill", (0, 3), None),
        ("round 4", "restart", (0, 3), None),
        ("round 4", "corrupt_link", (2,), 0.25),
        ("round 6", "heal", (2,), None),
    ]


@pytest.mark.long(after=1)
@pytest.mark.parametrize(("reach", "nodes", "rounds"), [(0.25, 1, 2), (1.0, 4, 8)])
def test_schedules_are_possible_however_often_they_are_varied(reach, nodes, rounds):
    experiment = load_experiment(EXAMPLE, ["experiment.nodes=5", "experiment.rounds=9"])
    limits = limits_of(experiment, 4, reach)
    random = Random(7)
    schedules = [limits.draw(random) for _ in range(20)]
    for _ in range(500):
        schedules.append(limits.vary(random, random.choice(schedules), random.choice(schedules)))
    for schedule in schedules:
        assert 1 <= len(schedule) <= 4
        assert effects(with_troubles(experiment, schedule).faults, 9).problems == []
        assert all(0 <= trouble.first < trouble.end <= 8 for trouble in schedule)
    troubles = [trouble for schedule in schedules for trouble in schedule]
    assert max(len(trouble.nodes) for trouble in troubles) == nodes
    assert max(trouble.end - trouble.first for trouble in troubles) == rounds


def simulate_by(monkeypatch, accuracy):
    class Here:
        def map(self, function, calls):
            yield from ((number, function(*call)) for number, call in enumerate(calls))

    def run_trial(experiment, _):
        scores = np.array(accuracy(experiment))[:, None]
        return Outcome(scores, *[np.ones_like(scores)] * 5)

    monkeypatch.setattr(worst, "run_trial", run_trial)
    monkeypatch.setattr(worst, "on_this_machine", lambda *_: contextlib.nullcontext(Here()))


@pytest.mark.long
def test_the_search_finds_what_does_harm_and_leaves_out_what_does_not(tmp_path, monkeypatch):
    """Node 6 suffers where it is cut off in rounds 10 to 14, a hundredth a round; nothing else matters."""

    def accuracy(experiment):
        cuts = effects(experiment.faults, 30).partitions
        lost = sum(0.01 for cut in cuts if 6 in cut.nodes for round_ in range(cut.first, cut.end) if 10 <= round_ < 15)
        return np.array([0.9 - lost])

    simulate_by(monkeypatch, accuracy)
    request = worst.WorstRequest(EXAMPLE, (), 1000, 3, "accuracy", 1, None, tmp_path / "it.toml")
    found = worst.find_worst(request, Watcher())
    assert found.harm >= 0.045 > found.random
    assert len(found.schedule) == 1 and found.schedule[0].nodes == (6,) and found.schedule[0].do == "partition"
    assert 10 <= found.schedule[0].first and found.schedule[0].end <= 15
    assert found.runs <= 1000


def test_a_target_that_is_never_reached_is_told(tmp_path, monkeypatch, capsys):
    curves = {False: np.array([0.5, 0.9, 0.9, 0.9]), True: np.array([0.5, 0.6, 0.7, 0.8])}
    simulate_by(monkeypatch, lambda experiment: curves[bool(experiment.faults.event)])
    assert (
        main(["experiment", "worst", EXAMPLE, "--hurt", "time", "--budget", "40", "-o", str(tmp_path / "it.toml")]) == 0
    )
    said = "2 rounds without faults to reach 95 % of the final accuracy; with these it is never reached"
    assert said in capsys.readouterr().out


def test_seconds_fall_short_where_nodes_are_never_good_at_the_same_time(tmp_path, monkeypatch):
    """Both nodes know all in round 0; but with faults one has forgotten it before the other reports."""
    plain = TimedOutcome(
        np.full((2, 2), 10), np.full((2, 2), 10), *np.zeros((4, 2, 2)), np.array([[1.0, 1.0], [2.0, 2.0]])
    )
    apart = replace(plain, correct=np.array([[10, 10], [0, 10]]), at_s=np.array([[1.0, 5.0], [2.0, 6.0]]))
    simulate_by(monkeypatch, None)
    monkeypatch.setattr(worst, "run_trial", lambda experiment, _: apart if experiment.faults.event else plain)
    request = worst.WorstRequest("examples/digits_free.toml", (), 40, 1, "seconds", 1, None, tmp_path / "it.toml")
    found = worst.find_worst(request, Watcher())
    assert (found.untroubled, found.harm, found.falls_short) == (1.0, 5.0, True)


@pytest.mark.long
def test_the_file_replays_to_what_was_found(tmp_path, capsys):
    file = tmp_path / "worst.toml"
    assert (
        main(["experiment", "worst", EXAMPLE, *SMALL, "--budget", "40", "--faults", "2", "-o", str(file), "--json"])
        == 0
    )
    told, said = capsys.readouterr()
    found = json.loads(told)
    assert found["runs"] <= 40 and found["events"]
    assert re.search(r"^round \d: ", said, re.MULTILINE) and f"{100 * found['harm']:.2f} points less" in said
    printed = tomllib.loads(said[said.index("[faults]") : said.index("accuracy without")])
    assert printed["faults"]["event"] == tomllib.loads(file.read_text())["faults"]["event"]
    assert main(["run", str(file), "--on", "sim", "--out", str(tmp_path / "run")]) == 0
    assert read_run(tmp_path / "run").final_accuracy.mean() == pytest.approx(found["untroubled"] - found["harm"])


def test_seconds_are_those_until_the_last_reports_are_good_enough():
    correct = np.array([[5, 0, 0], [9, 6, 0], [7, 10, 0]])  # of 10; the second is tested late, the third never
    at_s = np.array([[1.0, 2.0, 1.0], [3.0, 4.0, 2.0], [5.0, 9.0, 30.0]])
    outcome = TimedOutcome(correct, 10 * (correct > 0), *np.zeros((4, 3, 3)), at_s)
    # The mean of the two is 0.25 from 1 s on, 0.45 from 3, 0.75 from 4, 0.65 from 5 and 0.85 from 9.
    found = [outcome.seconds_until(target) for target in (0.2, 0.3, 0.7, 0.8, 0.9)]
    assert found == [1.0, 3.0, 4.0, 9.0, 9.0]
    times_s, means = outcome.in_time
    assert times_s.tolist() == [1, 2, 3, 4, 5, 9, 30]
    assert means == pytest.approx([0.25, 0.25, 0.45, 0.75, 0.65, 0.85, 0.85])


@pytest.mark.long
def test_free_nodes_lose_most_seconds_when_they_are_slowed(tmp_path, capsys):
    file, sets = tmp_path / "it.toml", [*SMALL, "--hurt", "seconds", "--budget", "40", "--faults", "1"]
    assert main(["experiment", "worst", "examples/digits_free.toml", *sets, "-o", str(file), "--json"]) == 0
    found = json.loads(capsys.readouterr().out)
    assert [event["do"] for event in found["events"]] == ["slow", "heal"]
    assert found["harm"] > max(2 * found["random_harm"], found["untroubled"] / 2)
    assert main(["run", str(file), "--on", "host", "--out", str(tmp_path / "run")]) == 0
    assert main(["experiment", "replay", str(tmp_path / "run")]) == 0


@pytest.mark.parametrize(
    ("options", "what"),
    [
        (["--hurt", "seconds"], "free-running nodes; use --hurt time"),
        (["--reach", "25"], "error: --reach: is 25; use a share above 0, at most 1"),
        (["--only", "loss"], "error: --only: is 'loss'; this experiment supports kill, pause, partition, corrupt_link"),
        (["--budget", "12"], "error: --budget: is 12; use at least 40"),
        (["--set", "experiment.rounds=2"], "is too small to inject faults into; use at least 4 rounds and 2 nodes"),
    ],
)
def test_what_cannot_be_searched_is_one_line(options, what, tmp_path, capsys):
    assert main(["experiment", "worst", EXAMPLE, *options, "-o", str(tmp_path / "it.toml")]) == 2
    assert what in capsys.readouterr().err.strip().splitlines()[-1]


@pytest.mark.long
def test_it_finds_that_segmented_gossip_collapses_where_many_frames_are_spoiled(tmp_path, capsys):
    sets = ["--set", "policy.name=segmented_gossip", "--set", "policy.pulls=1", "--set", "data.partition=labels"]
    limits = ["--budget", "40", "--faults", "1", "--reach", "1", "--only", "corrupt_link"]
    assert main(["experiment", "worst", EXAMPLE, *sets, *limits, "-o", str(tmp_path / "it.toml"), "--json"]) == 0
    found = json.loads(capsys.readouterr().out)
    assert [event["do"] for event in found["events"]] == ["corrupt_link", "heal"]
    assert found["untroubled"] > 0.8 and found["harm"] > 0.3


def test_nothing_is_written_over(tmp_path, capsys):
    (tmp_path / "it.toml").write_text("mine")
    assert main(["experiment", "worst", EXAMPLE, "-o", str(tmp_path / "it.toml")]) == 2
    assert "exists; name another with --out" in capsys.readouterr().err
    assert (tmp_path / "it.toml").read_text() == "mine"
