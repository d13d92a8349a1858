"""Free nodes that share the air, walk, sleep and drop out, in virtual time; and what of it is refused elsewhere."""

from __future__ import annotations

import hashlib
import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.errors import ExperimentError, GossamerError, RunError
from gossamer.experiment import Experiment, load_experiment
from gossamer.job import Job
from gossamer.network import Timetable
from gossamer.preparing import prepare
from gossamer.record import read_events, read_run
from gossamer.spec.constants import MessageType
from gossamer.twin_sim import open_place
from tests.link_fakes import small_job
from tests.messages import mentions

EXAMPLE = Path(__file__).parents[2] / "examples" / "mesh_mobile.toml"
FREE = Path(__file__).parents[2] / "examples" / "digits_free.toml"


def experiment(folder: Path, **sections: dict[str, Any]) -> Experiment:
    return small_job(folder, experiment={"pace": "free", "rounds": 5}, **sections).experiment


def sums(rows: list[list[Any]], *names: str) -> list[int]:
    return [sum(row[name] for own in rows for row in own) for name in names]


def rows_of(job: Job, folder: Path) -> tuple[list[list[Any]], dict[str, Any]]:
    with open_place(job, "sim", "native", folder) as place:
        place.start(0)
        return [place.round(number) for number in range(job.experiment.experiment.rounds)], dict(place.facts)


# --- who is awake when ------------------------------------------------------------------------------------------------


def test_who_sleeps_works_on_when_awake(tmp_path: Path) -> None:
    table = Timetable(experiment(tmp_path, duty={"awake_s": 1.0, "period_s": 4.0, "phase": "together"}))
    assert [table.awake(0, time_s) for time_s in (0.0, 0.999, 1.0, 3.999, 4.0)] == [True, True, False, False, True]
    assert table.wakes_s(0, 1.5) == 4.0
    assert table.works_until(0, 0.5, 0.25) == (0.75, True)
    assert table.works_until(0, 0.5, 2.0) == (9.0 - 0.5, True)  # half a second, one, and half of one
    assert table.works_until(0, 2.0, 1.0) == (5.0, True)


def test_phases_are_drawn_evenly(tmp_path: Path) -> None:
    job = small_job(tmp_path, 200, experiment={"pace": "free"}, duty={"awake_s": 1.0, "period_s": 4.0})
    table = Timetable(job.experiment)
    awake = np.array([[table.awake(node, time_s) for node in range(200)] for time_s in np.arange(0.0, 8.0, 0.25)])
    assert awake.mean() == pytest.approx(0.25)  # each node: eight of 32 times
    assert 0.1 < awake.mean(axis=1).min() and awake.mean(axis=1).max() < 0.4


def test_absences_are_those_listed(tmp_path: Path) -> None:
    (tmp_path / "trace.csv").write_text("node,leaves_s,returns_s\n1, 5, 6  # again\n1,2,3.5\n2,7,\n", "utf-8")
    (tmp_path / "trace.toml").write_text(
        "[[absent]]\nnode = 1\nleaves_s = 5\nreturns_s = 6\n[[absent]]\nnode = 1\nleaves_s = 2\nreturns_s = 3.5\n"
        "[[absent]]\nnode = 2\nleaves_s = 7.0\n"
    )
    for trace in ("trace.csv", "trace.toml"):
        table = Timetable(load_experiment(FREE, [f"churn.trace={tmp_path / trace}"]))
        assert [table.awake(1, time_s) for time_s in (1.9, 2.0, 3.4, 3.5, 5.5, 6.0)] == [True, False, False] + [
            True,
            False,
            True,
        ]
        assert table.works_until(1, 1.0, 3.0) == (6.5, True)
        assert table.wakes_s(2, 7.0) == float("inf")
        assert table.works_until(2, 6.0, 1.5) == (7.0, False)


@pytest.mark.long
def test_times_up_and_down_are_exponential(tmp_path: Path) -> None:
    job = small_job(tmp_path, 300, experiment={"pace": "free"}, churn={"up_s": 30.0, "down_s": 10.0})
    table = Timetable(job.experiment)
    first_s = np.array([table.works_until(node, 0.0, 1e-9)[0] for node in range(300)])
    assert (first_s < 1e-6).all()  # all begin up
    up = np.array([[table.awake(node, time_s) for node in range(300)] for time_s in np.arange(0.0, 400.0, 0.5)])
    assert up[400:].mean() == pytest.approx(0.75, abs=0.02)
    falls = np.argmax(~up, axis=0) * 0.5
    assert falls.mean() == pytest.approx(30.0, rel=0.15) and falls.std() == pytest.approx(30.0, rel=0.2)
    assert np.median(falls) == pytest.approx(30.0 * np.log(2), rel=0.25)


def test_a_source_that_never_returns_ends_the_others(tmp_path: Path) -> None:
    churn = {"absent": [{"node": 0, "leaves_s": 2.5}]}
    duty = {"awake_s": 0.001, "period_s": 0.002, "phase": "together"}
    table = Timetable(experiment(tmp_path, churn=churn, duty=duty))
    assert table.wakes_s(0, 100.0) == float("inf")
    assert table.works_until(0, 2.0, 0.5) == (2.499, False)  # it slept when it left


# --- whole runs -------------------------------------------------------------------------------------------------------


@pytest.mark.long
def test_what_becomes_of_every_frame_is_counted(tmp_path: Path) -> None:
    rows, facts = rows_of(prepare(load_experiment(EXAMPLE, ["experiment.rounds=8"])), tmp_path)
    medium = facts["medium"]
    troubles = [medium.get(name, 0) for name in ("collided", "asleep", "out_of_range", "lost")]
    assert sum(value > 0 for value in troubles) == 4
    sent, lost, received, dropped = sums(rows, "frames_sent", "frames_lost", "frames_received", "dropped_peer")
    assert medium["sent"] == medium["arrived"] + medium["repeated"] + sum(troubles)
    assert sent == medium["sent"] - medium["repeated"]  # a node goes on when all it said is on the air
    assert 0 <= sum(troubles) - lost < 0.1 * sent  # what came to light after the last row
    assert 0 < received <= received + dropped <= medium["arrived"]
    assert all(row["present"] for own in rows for row in own)


@pytest.mark.long
def test_the_same_experiment_gives_the_same_rows_in_any_process(tmp_path: Path) -> None:
    sets = ["experiment.rounds=4"]
    code = (
        "import sys; from pathlib import Path; from gossamer.experiment import load_experiment; "
        "from gossamer.preparing import prepare; from tests.sim.test_mesh import EXAMPLE, digest; "
        f"print(digest(prepare(load_experiment(EXAMPLE, {sets})), Path(sys.argv[1])))"
    )
    found = {digest(prepare(load_experiment(EXAMPLE, sets)), tmp_path)}
    for seed in ("1", "2"):
        environment = {**os.environ, "PYTHONHASHSEED": seed, "PYTHONPATH": str(EXAMPLE.parents[1])}
        command = [sys.executable, "-c", code, str(tmp_path / seed)]
        found.add(subprocess.run(command, env=environment, check=True, capture_output=True, text=True).stdout.strip())
    assert len(found) == 1
    assert digest(prepare(load_experiment(EXAMPLE, [*sets, "experiment.seed=2"])), tmp_path) not in found


def digest(job: Job, folder: Path) -> str:
    return hashlib.sha256(json.dumps(rows_of(job, folder)[0]).encode()).hexdigest()


def test_peers_are_those_in_range_when_a_round_begins(tmp_path: Path) -> None:
    """Nodes 0 and 1 meet, 2 and 3 meet; dpsgd sends whole models, of ten frames each, to all peers."""
    sections: dict[str, Any] = {
        "radio": {"range_m": 10.0},
        "field": {"places_m": [[0.0, 0.0], [5.0, 0.0], [50.0, 0.0], [58.0, 0.0]]},
        "policy": {"name": "dpsgd"},
    }
    head = {"pace": "free", "rounds": 3}
    near, _ = rows_of(small_job(tmp_path, experiment=head, **sections), tmp_path)
    sections["radio"] |= {"neighbours": "topology"}
    all_, facts = rows_of(small_job(tmp_path, experiment=head, **sections), tmp_path)
    assert sums(all_, "frames_sent")[0] == 3 * sums(near, "frames_sent")[0]
    assert facts["medium"]["out_of_range"] * 3 == sums(all_, "frames_sent")[0] * 2


def test_a_node_goes_on_when_its_frames_are_sent(tmp_path: Path) -> None:
    slow = {"radio": {"range_m": 200.0, "rate_kbps": 10, "window": 0, "gap_us": 0, "preamble_us": 0}}
    rows, _ = rows_of(
        small_job(
            tmp_path, 2, experiment={"pace": "free", "rounds": 2}, time={"slowest": 50.0, "checkpoint_every": 0}, **slow
        ),
        tmp_path,
    )
    bytes_sent, at_s = rows[0][0]["bytes_sent"], rows[0][0]["at_s"]
    assert bytes_sent * 8 / 10e3 <= at_s < bytes_sent * 8 / 10e3 + 0.1


@pytest.mark.long
def test_who_leaves_for_good_is_lost_when_it_does(tmp_path: Path) -> None:
    file, out = tmp_path / "exp.toml", tmp_path / "run"
    file.write_text(EXAMPLE.read_text("utf-8"), "utf-8")
    (tmp_path / "trace.csv").write_text("node,leaves_s,returns_s\n3,6.0,\n4,0.0,1.5\n", "utf-8")
    words = ["run", str(file), "--out", str(out), "--set", "churn.trace=trace.csv", "--set", "experiment.rounds=10"]
    assert main(words) == 0
    run = read_run(out)
    assert run.columns["present"][0].all()
    assert run.columns["present"][-1].tolist() == [node != 3 for node in range(30)]
    assert run.at_s[run.columns["present"][:, 3], 3].max() <= 6.0
    assert run.at_s[0, 4] > 1.5 > np.median(run.at_s[0])
    (lost,) = [event for event in read_events(out) if event["event"] == "lost"]
    assert lost["nodes"] == [3] and lost["why"] == "it left, and does not return"
    assert "trace" not in (out / "experiment.toml").read_text("utf-8")  # the record needs no other file


@pytest.mark.long
def test_a_run_in_virtual_time_that_was_interrupted_comes_to_the_same_rows(tmp_path: Path) -> None:
    job = prepare(load_experiment(EXAMPLE, ["experiment.rounds=2"]))
    with open_place(job, "sim", "native", tmp_path) as place:
        assert place.start(1) == 0
        again = [place.round(number) for number in range(2)]
    assert again == rows_of(job, tmp_path)[0]


def test_links_bring_nothing_to_who_is_away(tmp_path: Path) -> None:
    away = [{"node": 2, "leaves_s": 0.0, "returns_s": 5e6}]
    job = small_job(tmp_path, experiment={"pace": "free", "rounds": 3}, churn={"absent": away})
    rows, facts = rows_of(job, tmp_path)
    lost, sent = (np.array([[row[name] for row in own] for own in rows]) for name in ("frames_lost", "frames_sent"))
    assert lost[:, 2].tolist() == [0, 0, 0]  # it comes back when all others are done
    assert lost[:, [0, 1, 3]].tolist() == (sent[:, [0, 1, 3]] // 3).tolist()
    assert facts["medium"] == {"frames_missed": lost.sum()}
    assert rows[0][2]["at_s"] > 5e6 > rows[2][3]["at_s"]


def test_a_node_that_fails_ends_the_run(tmp_path: Path) -> None:
    place = open_place(small_job(tmp_path, experiment={"pace": "free"}), "sim", "native", tmp_path)
    with place, pytest.raises(RunError, match=r"node 1, round 0: STATE \(-9\)"):
        place.start(0)
        place._coordinator._dialogue.send_of(1, 0, MessageType.COMMIT)  # of a round that it has not had
        place.round(0)


@pytest.mark.long
def test_speeds_are_spread(tmp_path: Path) -> None:
    jobs = [
        small_job(
            tmp_path,
            40,
            experiment={"pace": "free"},
            policy={"name": "local"},
            time={"spread": spread, "checkpoint_every": 0},
        )
        for spread in (1.0, 3.0)
    ]
    plain, spread = (np.array([row["at_s"] for row in rows_of(job, tmp_path)[0][0]]) for job in jobs)
    slower = spread / plain
    assert 1.0 <= slower.min() < 1.3 and 2.7 < slower.max() <= 3.0 and slower.mean() == pytest.approx(2.0, abs=0.3)


def test_a_radio_carries_in_real_time_too(tmp_path: Path) -> None:
    sections = {"radio": {"range_m": 60.0, "rate_kbps": 5000}, "link": {"loss": 0.1}}
    job = small_job(tmp_path, experiment={"pace": "free", "rounds": 4}, **sections)
    with open_place(job, "host", "native", tmp_path) as place:
        place.start(0)
        rows = [place.round(number) for number in range(4)]
    assert min(sums(rows, "frames_lost", "frames_received")) > 0


def test_a_link_of_its_own_is_slow_and_loses(tmp_path: Path) -> None:
    """Of a line of three, the first link loses all; the second takes a minute, which only lockstep waits for."""
    own = [{"nodes": [1, 0], "loss": 1.0}, {"nodes": [1, 2], "delay_ms": 60_000.0}]
    sections: dict[str, Any] = {"link": {"between": own}, "topology": {"kind": "line"}}
    for pace, merged in (("free", [0, 0, 0]), ("lockstep", [0, 3, 3])):
        job = small_job(tmp_path, 3, experiment={"pace": pace, "rounds": 3}, **sections)
        rows, _ = rows_of(job, tmp_path)
        assert [sum(own[node]["messages_merged"] for own in rows) for node in range(3)] == merged
        assert sum(own[0]["frames_lost"] for own in rows) == sum(own[0]["frames_sent"] for own in rows) > 0


def test_nodes_that_stand_out_of_range_are_named(tmp_path: Path) -> None:
    places = [[0.0, 0.0], [90.0, 0.0], [9.0, 0.0], [99.0, 5.0], [50.0, 50.0]]
    sets = ["experiment.nodes=5", f"field.places_m={places}", "radio.range_m=12.0"]
    assert load_experiment(EXAMPLE, sets).warnings() == []  # they walk
    still = tmp_path / "still.toml"
    text = EXAMPLE.read_text("utf-8")
    still.write_text(text[: text.index("speed_mps = ")] + text[text.index("[time]\n") :], "utf-8")
    (warning,) = load_experiment(still, sets).warnings()
    assert mentions(warning, "3 groups", "{0, 2}, {1, 3}, {4}", "radio.range_m")
    (warning,) = load_experiment(still, [*sets, "topology.kind=line"]).warnings()
    assert "5 groups" in warning
    assert load_experiment(still, [*sets, "radio.range_m=80.0", "radio.sense_m=80.0"]).warnings() == []


# --- what is refused --------------------------------------------------------------------------------------------------


def test_real_time_stops_no_nodes(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    out = tmp_path / "run"
    assert main(["run", str(EXAMPLE), "--on", "host", "--out", str(out)]) == 2
    said = capsys.readouterr().err
    assert mentions(said, "duty.awake_s, churn.up_s", "--on sim")
    assert not out.exists()
    with pytest.raises(GossamerError, match=r"churn\.absent"):
        open_place(
            small_job(tmp_path, experiment={"pace": "free"}, churn={"absent": [{"node": 1, "leaves_s": 1.0}]}),
            "host",
            "native",
            tmp_path,
        )


@pytest.mark.parametrize(
    ("sets", "says"),
    [
        (["radio.sense_m=20.0"], "radio.sense_m: is 20, below range_m 35"),
        (["radio.window_max=7"], "radio.window_max: is 7, below window 31"),
        (["radio.retries=0"], "radio.window_max: has no effect without radio.retries"),
        (["link.bandwidth_kbps=[1, 2]"], "link.bandwidth_kbps: has no effect when radio.range_m is set"),
        (["field.speed_mps=[0.0, 2.0]"], "field.speed_mps: is [0, 2]; set the minimum above 0"),
        (["field.speed_mps=[3.0, 2.0]"], "field.speed_mps: [3, 2] is in descending order"),
        (["field.speed_mps=[0.0, 0.0]"], "field.pause_s: has no effect without field.speed_mps"),
        (["field.places_m=[[1.0, 1.0]]"], "field.places_m: has 1 positions for 30 nodes"),
        (["experiment.nodes=2", "field.places_m=[[1.0, 1.0], [1.0, 101.0]]"], "field.places_m[1]: [1, 101] is outside"),
        (["duty.awake_s=3.0"], "duty.awake_s: is 3, above period_s 2"),
        (["churn.absent=[{node=30, leaves_s=1.0}]"], "churn.absent[0]: there is no node 30; allowed 0 .. 29"),
        (
            ["churn.absent=[{node=1, leaves_s=1.0}, {node=1, leaves_s=2.0, returns_s=3.0}]"],
            "churn.absent[1]: node 1 leaves at 2 s, but has been away since 1 s",
        ),
        (["link.between=[{nodes=[1, 1], loss=0.1}]"], "link.between[0].nodes: node 1 is linked to itself"),
        (["link.between=[{nodes=[0, 30]}]"], "link.between[0].nodes: there is no node 30; allowed 0 .. 29"),
        (
            ["link.between=[{nodes=[0, 3]}, {nodes=[3, 0]}]"],
            "link.between[1].nodes: the link between 0 and 3 is already in entry 0",
        ),
        (
            ["link.between=[{nodes=[0, 3], bandwidth_kbps=1}]"],
            "link.between[0].bandwidth_kbps: has no effect when radio.range_m is set",
        ),
        (
            ["link.jitter_ms=2.0", "link.between=[{nodes=[0, 3], delay_ms=1.0}]"],
            "delay_ms: is 1, below link.jitter_ms 2",
        ),
        (["experiment.pace=lockstep"], "field.speed_mps: has no effect in lockstep"),
        (["experiment.pace=lockstep"], "churn.up_s: has no effect in lockstep"),
        (
            ["churn.away=0.1"],
            "churn.away: needs rounds that all nodes begin together; free-running nodes support trace, absent, up_s",
        ),
    ],
)
def test_what_is_refused(sets: list[str], says: str) -> None:
    with pytest.raises(ExperimentError) as caught:
        load_experiment(EXAMPLE, ["radio.retries=2", "radio.window_max=63", *sets])
    assert says in str(caught.value)


def test_all_that_is_wrong_is_said_at_once(tmp_path: Path) -> None:
    trace = tmp_path / "trace.csv"
    trace.write_text("# who, when\nnode,leaves_s,returns_s\n1,6,5\n9,0,1\nx,0,1,2\n", "utf-8")
    with pytest.raises(ExperimentError) as caught:
        load_experiment(FREE, [f"churn.trace={trace}", "churn.up_s=1.0", "duty.phase=together", "field.pause_s=[1, 2]"])
    assert [line.partition("; ")[0] for line in str(caught.value).splitlines()] == [
        f"{FREE}:1: churn.down_s: is missing",
        "--set duty.phase=together: duty.phase: has no effect without awake_s and period_s",
        "--set field.pause_s=[1, 2]: field.pause_s: has no effect without radio.range_m",
        f"{trace}:5: node: is 'x'",
        f"{trace}:5: column 4: unknown key",
        f"{trace}:4: there is no node 9",
        f"{trace}:3: node 1 returns at 5 s, not after it leaves at 6 s",
    ]


def test_a_resolved_experiment_is_the_same_again(tmp_path: Path) -> None:
    found = load_experiment(EXAMPLE, ["churn.absent=[{node=1, leaves_s=1}, {node=2, leaves_s=2, returns_s=3.5}]"])
    path = tmp_path / "again.toml"
    path.write_text(found.resolved().dumps(), "utf-8")
    assert load_experiment(path).resolved() == found.resolved()
