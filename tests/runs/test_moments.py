"""What a run's nodes had at a moment, in thresholds, reports, figures and studies."""

from __future__ import annotations

import csv
import json
import math
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.experiment import load_experiment
from gossamer.report import along
from gossamer.results.moments import History, courses
from gossamer.results.recorded import history_of
from gossamer.runs.studying import run_trial
from gossamer.spec.metric import ACCURACY, Metric
from gossamer.trials import Cache, TimedOutcome, load_study
from tests.link_fakes import small_job
from tests.messages import mentions
from tests.timing.pairs import FLASH_S, MESSAGE_S, cost_of, outcome_of, pair

NAN = math.nan
ERROR = Metric("rmse", "RMSE", is_fraction=False)
# Node 1 is tested late and leaves before its last round. Node 2 is never tested.
SCORES = np.array([[0.2, NAN, NAN], [NAN, 0.6, NAN], [0.9, NAN, NAN]])
AT_S = np.array([[1.0, 4.0, 1.0], [2.0, 8.0, 2.0], [3.0, 0.0, 10.0]])
SENT = np.array([[10, 40, 0], [20, 80, 0], [30, 0, 0]])
HISTORY = History(ACCURACY, SCORES, SENT, None, AT_S)
SENDING_W, LISTENING_W, ASLEEP_W = 0.9, 0.3, 0.003


def uneven_pair(folder: Path, **sections: dict[str, object]) -> Path:
    """Write a free run in which a round of node 0 takes `MESSAGE_S`, and node 1 is away for the first 10 s."""
    tables: dict[str, dict[str, object]] = {
        "experiment": {"pace": "free"},
        "policy": {"fifo": 1},
        "time": {"checkpoint_every": 0},
        "churn": {"absent": [{"node": 1, "leaves_s": 0.0, "returns_s": 10.0}]},
    }
    return pair(folder, **tables | sections)


def with_straggler(folder: Path) -> Path:
    """Write a free run of eight nodes, of which one is forty times slower."""
    slow = {"at": "round 0", "do": "slow", "nodes": [3], "factor": 40}
    head = {"pace": "free", "rounds": 16}
    time = {"checkpoint_every": 0, "clock_mhz": 20}
    train = {"lr": 0.5, "local_steps": 8}
    small_job(folder, nodes=8, experiment=head, train=train, time=time, faults={"event": [slow]})
    return folder / "small.toml"


def first_time_s(folder: Path, nodes: int, target: float) -> float:
    """Go through a run's rows in the order of their times, until the mean of the latest scores is a target."""
    latest = [0.0] * nodes
    rows = map(json.loads, (folder / "metrics.jsonl").read_text().splitlines())
    for row in sorted(rows, key=lambda row: row["at_s"]):
        latest[row["node"]] = row["test_correct"] / row["test_count"]
        if sum(latest) / nodes >= target:
            return float(row["at_s"])
    raise AssertionError("the target was not reached")


def test_each_node_counts_with_what_it_had_then() -> None:
    course = HISTORY.at(np.array([0.5, 2.0, 6.0, 99.0]))
    np.testing.assert_array_equal(course.scores, [[0, 0, NAN], [0.2, 0, NAN], [0.9, 0, NAN], [0.9, 0.6, NAN]])
    assert course.rounds.tolist() == [[0, 0, 0], [2, 0, 2], [3, 1, 2], [3, 2, 3]]
    assert course.bytes_sent.tolist() == [[5, 5, 0], [30, 20, 0], [60, 80, 0], [60, 120, 0]]
    assert course.mean_score.tolist() == [0, 0.1, 0.45, 0.75] and np.isnan(course.joules).all()


def test_a_target_is_reached_when_the_mean_of_the_latest_scores_is() -> None:
    moments = [HISTORY.reaching(target) for target in (0.1, 0.45, 0.45 + 1e-12, 0.75)]
    assert [(one.seconds, one.mean_rounds) for one in moments if one] == [(1, 1), (3, 2), (8, 3), (8, 3)]
    assert HISTORY.reaching(0.76) is None
    assert replace(HISTORY, scores=np.full((3, 3), NAN)).reaching(0.1) is None


def test_an_error_that_overflows_holds_up_the_target_only_while_it_lasts() -> None:
    errors = np.array([[1.0, 9.0], [1e30, math.inf], [0.25, 0.75]])
    history = History(ERROR, errors, np.zeros((3, 2)), None, np.array([[1.0, 1.5], [2.0, 2.5], [3.0, 3.5]]))
    assert [one.seconds for one in map(history.reaching, (5.0, 0.5)) if one] == [1.5, 3.5]
    assert history.reaching(0.49) is None and history.at(np.array([1.0])).scores.tolist() == [[1.0, 1e30]]


def test_seeds_are_averaged_at_common_times_as_far_as_all_were_recorded() -> None:
    slower = replace(HISTORY, at_s=2 * AT_S)
    first, second = courses([HISTORY, slower])
    assert first.seconds.tolist() == second.seconds.tolist() == [1, 2, 3, 4, 6, 8, 10, 16, 20]
    assert second.mean_score.tolist() == [0, 0.1, 0.1, 0.1, 0.45, 0.45, 0.45, 0.75, 0.75]
    assert courses([HISTORY, replace(slower, is_whole=False)])[0].seconds.tolist() == [1, 2, 3, 4, 6]
    assert courses([HISTORY, slower], points=6)[0].seconds.tolist() == [1, 6, 10, 20]
    sent, (scores,) = along("bytes", [HISTORY])
    assert (3 * sent).round().tolist() == [20, 50, 90, 100, 180, 180] and scores[2, :2].tolist() == [0.9, 0]
    assert along("rounds", [HISTORY])[0].tolist() == [1, 2, 3]


def test_a_node_that_has_finished_listens_until_the_end(tmp_path: Path) -> None:
    run = gs.run(uneven_pair(tmp_path), out=tmp_path / "run", show=False)
    work_s = 3 * MESSAGE_S
    assert run.cost is not None and run.cost.seconds == pytest.approx(10 + work_s)
    assert run.at(1.5 * MESSAGE_S).joules[0] == pytest.approx(1.5 * MESSAGE_S * SENDING_W, rel=1e-4)
    moment = run.at(5.0)
    assert moment.rounds.tolist() == [3, 0] and moment.bytes_sent[0] == 3 * 2730 and moment.scores[1] == 0
    assert moment.joules[0] == pytest.approx(work_s * SENDING_W + (5 - work_s) * LISTENING_W)
    final_j = [work_s * SENDING_W + 10 * LISTENING_W, work_s * SENDING_W + 10 * ASLEEP_W]
    assert run.cost.spent_j[-1] == pytest.approx(final_j) == sum(run.cost.joules_by_cause.values())
    assert run.cost.after(1)[1] == pytest.approx(sum(final_j) - 2 * MESSAGE_S * (SENDING_W + LISTENING_W))
    with pytest.raises(RunError, match="0 or more"):
        run.at(-1.0)


def test_a_node_that_has_left_or_was_lost_sleeps(tmp_path: Path) -> None:
    late = {"node": 1, "leaves_s": 0.0, "returns_s": 10.0}
    file = uneven_pair(tmp_path, churn={"absent": [{"node": 0, "leaves_s": 1.5 * MESSAGE_S}, late]})
    awake_j = MESSAGE_S * SENDING_W + 0.5 * MESSAGE_S * LISTENING_W  # Its second round was never reported.
    outcome = outcome_of(file)
    assert outcome.cost and outcome.cost.spent_j[-1, 0] == pytest.approx(awake_j + (10 + 1.5 * MESSAGE_S) * ASLEEP_W)
    lost = outcome.priced(load_experiment(uneven_pair(tmp_path))).cost  # Nothing explains that node 0 falls silent.
    assert lost and lost.spent_j[-1, 0] == pytest.approx(MESSAGE_S * SENDING_W + (10 + 2 * MESSAGE_S) * ASLEEP_W)


def test_curves_count_each_free_node_at_its_own_end_of_a_round(tmp_path: Path) -> None:
    """Node 0 leaves in its third round, and node 1 sleeps for the first 10 s."""
    absent = [{"node": 0, "leaves_s": 2.5 * MESSAGE_S}, {"node": 1, "leaves_s": 0.0, "returns_s": 10.0}]
    uneven_pair(tmp_path, churn={"absent": absent})
    study = gs.study(write_study(tmp_path), out=tmp_path / "study", jobs=1, show=False)
    rows = list(csv.DictReader((study.folder / "curves.csv").read_text().splitlines()))
    seconds, joules = ([float(row[name]) for row in rows] for name in ("modelled_seconds", "joules"))
    assert seconds == pytest.approx([5 + MESSAGE_S, 5 + 2 * MESSAGE_S, 10 + 3 * MESSAGE_S], rel=1e-5)
    assert joules == pytest.approx([10 * ASLEEP_W + sent * MESSAGE_S * SENDING_W for sent in (2, 4, 5)], rel=1e-4)


def test_only_a_battery_that_was_overdrawn_for_a_round_hides_the_cost(tmp_path: Path) -> None:
    def history(joules: float) -> History:
        """Only stored runs can have free-running nodes with batteries."""
        stored = load_experiment(
            uneven_pair(tmp_path), [f"energy.battery_mah=[{joules / 10.8}, 1000]"], run_files=False
        )
        return run_trial(stored, "sim").priced(stored).history

    drained_waiting, drained_early = history(1.0), history(1.5 * MESSAGE_S * SENDING_W)
    assert drained_waiting.cost and drained_waiting.cost.joules_by_cause["listening"][0] == pytest.approx(
        1 - 3 * MESSAGE_S * SENDING_W
    )
    moments = drained_early.at(np.array([1.9 * MESSAGE_S, 2.1 * MESSAGE_S, 10.5]))
    assert drained_waiting.modelled(moments.moment(2))[0] == 10.5
    assert [math.isnan(drained_early.modelled(moments.moment(index))[0]) for index in (0, 1)] == [False, True]


def test_lockstep_nodes_share_their_moments(tmp_path: Path) -> None:
    run = gs.run(pair(tmp_path), out=tmp_path / "run", show=False)
    moment = run.at(1.5 * (MESSAGE_S + FLASH_S))
    assert moment.rounds.tolist() == [1, 1] and moment.scores.tolist() == run.score[0].tolist()
    assert moment.joules == pytest.approx([1.5 * (SENDING_W * MESSAGE_S + 0.36 * FLASH_S)] * 2)
    assert type(run.rounds_to(0)) is int


@pytest.mark.long
def test_a_straggler_does_not_decide_the_time_to_a_target(tmp_path: Path) -> None:
    file, folder = with_straggler(tmp_path), tmp_path / "run"
    run = gs.run(file, out=folder, show=False)
    expected_s = first_time_s(folder, 8, 0.7)
    by_round = int((run.score.mean(axis=1) >= 0.7).argmax())
    assert run.cost is not None and run.at_s[by_round].max() > 3 * expected_s
    moment = run.reached(0.7)
    assert moment is not None and moment.seconds == expected_s
    assert run.cost.after(run.rounds_to(0.7)) == (expected_s, moment.joules.sum())
    for factor, code in ((1.01, 0), (0.99, 4)):
        assert main(["run", str(folder), "--target", "0.7", "--max-seconds", str(factor * expected_s)]) == code
    seconds, (scores,) = along("seconds", [history_of(run)])
    assert seconds[np.argmax(scores.mean(axis=1) >= 0.7)] == pytest.approx(expected_s, rel=0.15)

    stopped = gs.run(file, out=tmp_path / "stopped", stop_at=0.7, show=False)
    assert stopped.rounds < 16 and stopped.cost and stopped.cost.after(stopped.rounds_to(0.7))[0] == expected_s
    with pytest.raises(RunError, match="resume"):
        stopped.at(stopped.cost.seconds)
    (stopped.folder / "run.json").write_text(json.dumps({**stopped.info, "reading": 10}))
    assert [mentions(one.warnings, "--stop-at-target") for one in (stopped, gs.load(stopped.folder))] == [False, True]

    head = {"name": "s", "experiment": str(file), "seeds": [run.experiment.experiment.seed], "target": 0.7}
    for _ in ("run", "cached"):
        study = gs.study({"study": head | {"references": False}}, out=tmp_path / "study", jobs=1, show=False)
        assert study.table["modelled_seconds_to_target"][0] == expected_s
        assert study.table["bytes_to_target"][0] == moment.bytes_sent.mean()
    rows = list(csv.DictReader((study.folder / "moments.csv").read_text().splitlines()))
    first = next(row for row in rows if float(row["accuracy"]) >= 0.7)
    assert float(first["modelled_seconds"]) == pytest.approx(expected_s, rel=0.15)
    rows = list(csv.DictReader((study.folder / "curves.csv").read_text().splitlines()))
    assert [float(row["modelled_seconds"]) for row in rows] == pytest.approx(run.at_s.mean(axis=1))


def write_study(folder: Path, grid: str = "") -> Path:
    head = '[study]\nname = "s"\nexperiment = "small.toml"\nseeds = 1\nreferences = false\n'
    (folder / "study.toml").write_text(f"{head}[grid]\n{grid}")
    return folder / "study.toml"


def test_a_trial_in_real_time_keeps_its_times(tmp_path: Path) -> None:
    uneven_pair(tmp_path)
    (trial,) = load_study(write_study(tmp_path)).trials
    outcome, cache = run_trial(trial.experiment, "sim"), Cache(tmp_path)
    assert isinstance(outcome, TimedOutcome)
    cache.save(trial, replace(outcome, usage=None))
    loaded = cache.load(trial)
    assert loaded is not None and loaded.figures(0.01)["bytes_to_target"] < 2730


def test_the_shares_of_the_time(tmp_path: Path) -> None:
    flash = FLASH_S / (3 * MESSAGE_S + FLASH_S)
    expected = {"computing": 0, "checkpoints": flash, "radio and waiting": 1 - flash}
    for pace in ("lockstep", "free"):
        cost = cost_of(pair(tmp_path, policy={"fifo": 1}), "time.checkpoint_every=2", f"experiment.pace={pace}")
        assert cost.time_shares == pytest.approx(expected, abs=1e-4) and not cost.notes
    slow = cost_of(pair(tmp_path), "time.clock_mhz=1", "time.slowest=1000")
    assert slow.time_shares["computing"] > 0.99, "the slowest node sets the pace"


@pytest.mark.long
def test_python_says_when_checkpoints_take_most_of_the_time(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    file = pair(tmp_path, link={"bandwidth_kbps": [1000, 1000]})
    words = (f"{FLASH_S / (FLASH_S + MESSAGE_S / 10):.0%}", "checkpoints", "time.checkpoint_every = 0")
    run = gs.run(file, out=tmp_path / "run")
    assert mentions(capsys.readouterr().err, *words)
    assert mentions(run._repr_html_(), *words) and "time on the PC" in run._repr_html_()
    without = gs.run(file, set={"time.checkpoint_every": 0}, out=tmp_path / "without")
    assert not mentions(capsys.readouterr().err, "checkpoints")
    compared = str(gs.compare(without, run))
    assert mentions(compared, *words) and mentions(compared, "PC seconds", "modelled seconds")
    study = gs.study(write_study(tmp_path, '"time.checkpoint_every" = [0, 1]'), out=tmp_path / "study", jobs=1)
    for text in (capsys.readouterr().err, str(study).replace("\\", ""), study._repr_html_()):
        assert mentions(text, "1 of 2 runs", *words)
