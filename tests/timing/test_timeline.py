"""A free run has one clock: its seconds and joules, calculated by hand, are those in which its nodes learned."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.experiment import load_experiment
from gossamer.network import Timetable
from gossamer.report import cost_lines
from gossamer.spec.constants import COORDINATOR, METRIC_WORDS, PHASES, MessageType
from gossamer.spec.messages import Metrics
from gossamer.spec.wire import fragment_message, pack_frame
from gossamer.timing import predict
from gossamer.timing.timeline import Timeline
from gossamer.timing.workload import Workload
from tests.archives import unpack
from tests.link_fakes import KEY
from tests.messages import mentions
from tests.sim.free_runs import free_job
from tests.timing.pairs import FLASH_S, MESSAGE_S, cost_of, outcome_of, pair

ROOT = Path(__file__).parents[2]
STARTER = ROOT / "examples/start/digits/gist.toml"
ROUND, COMMIT = MessageType.ROUND, MessageType.COMMIT


def free_pair(folder: Path, **sections: dict[str, Any]) -> Path:
    return pair(folder, experiment={"pace": "free"}, policy={"fifo": 1}, **sections)


def frames(type_: int, payload: bytes) -> list[bytes]:
    return [pack_frame(frame, KEY) for frame in fragment_message(type_, 1, COORDINATOR, 0, 1, payload, 100, True)]


def report(test_ticks: int = 0, **words: int) -> list[bytes]:
    ticks = [test_ticks if name == "evaluate" else 0 for name in PHASES]
    return frames(MessageType.METRICS, Metrics.of(dict.fromkeys(METRIC_WORDS, 0) | words, [0, 0], ticks).pack())


def test_each_unit_of_work_is_charged_at_its_price(tmp_path: Path) -> None:
    time = {"clock_mhz": 4, "cycles_per_instruction": 2, "slowest": 4, "checkpoint_every": 3}  # 1 us on node 1
    job = free_job(tmp_path, time=time, faults={"event": [{"at": "round 2", "do": "slow", "nodes": [1], "factor": 3}]})
    prices = {
        **{"steps": 2, "step": 1000, "before": 500, "byte_sent": 3, "step_wait_s": 10e-6, "round_wait_s": 7e-6},
        **{"byte_received": 5, "message_merged": 200, "after": 40, "checkpoint": 900, "checkpoint_bytes": 5400},
    }
    timeline = Timeline(job, replace(Workload.rehearsed(job), **{key: np.full(4, n) for key, n in prices.items()}))
    sent = frames(MessageType.SEGMENT, bytes(62)) + frames(MessageType.DONE, bytes(4))
    merged = report(bytes_received=70, messages_merged=3, bytes_sent=100)
    assert timeline.task_s(1, ROUND, 0, sent) == pytest.approx(2827e-6)
    assert timeline.task_s(1, COMMIT, 0, merged) == pytest.approx(990e-6)
    assert timeline.task_s(1, COMMIT, 1, ()) == 0
    assert timeline.task_s(1, ROUND, 2, sent, local_steps=5) == pytest.approx(3 * 5857e-6)
    assert timeline.task_s(1, COMMIT, 2, merged) == pytest.approx(3 * 1890e-6 + FLASH_S)
    assert timeline.spent_s(1, 2) == pytest.approx((3 * (5857e-6 + 1890e-6), FLASH_S))


def test_the_expected_time_includes_each_checkpoint(tmp_path: Path) -> None:
    job = free_job(tmp_path, time={"checkpoint_every": 3})
    timeline = Timeline(job, replace(Workload.rehearsed(job), checkpoint_bytes=np.full(4, 5400)))
    assert timeline.expected_s(1, 7) - 7 * timeline.expected_s(1, 1) == pytest.approx(2 * FLASH_S)


def test_the_largest_of_overlapping_slowdowns_counts(tmp_path: Path) -> None:
    events = [{"at": f"round {at}", "do": "slow", "nodes": [1], "factor": n} for at, n in ((1, 2), (2, 5), (2, 3))]
    timeline = Timeline(free_job(tmp_path, faults={"event": events}))
    usual_s, *slowed_s = (timeline.task_s(1, ROUND, number, ()) for number in range(3))
    assert slowed_s == pytest.approx([2 * usual_s, 5 * usual_s])


def test_counts_become_a_boards_cycles_without_the_test(tmp_path: Path) -> None:
    job = free_job(tmp_path, time={"clock_mhz": 1}, policy={"name": "local"})
    timeline, counts = Timeline(job), predict(job)[1].round().astype(int).tolist()
    training = sum(counts[PHASES.index(name)] for name in ("train", "validate", "share"))
    foreseen_s, double_s, triple_s = (timeline.task_s(1, ROUND, 0, (), None, n * training) for n in (1, 2, 3))
    assert foreseen_s == pytest.approx(timeline.task_s(1, ROUND, 0, ()), rel=0.05)
    assert triple_s - double_s == pytest.approx(1.25e-6 * training), "what was not foreseen is untuned code"
    tests = (0, 10**6, 2**32 + 5)
    (merging_s,) = {timeline.task_s(1, COMMIT, 0, report(test % 2**32), None, 10**7 + test) for test in tests}
    assert merging_s == pytest.approx(12.5, rel=0.01)
    steps = int(job.local_steps[1])
    predicted_s, counted_s = timeline.phases_s(1, 0, counts, steps)
    assert counted_s == pytest.approx(predicted_s, rel=0.02) and not counted_s[PHASES.index("evaluate")]
    assert timeline.phases_s(1, 0, counts, 3 * steps)[0, 1] == pytest.approx(3 * predicted_s[1])
    round_s = foreseen_s + timeline.task_s(1, COMMIT, 0, report())
    assert [predicted_s.sum(), timeline.expected_s(1, 7) / 7] == pytest.approx([round_s] * 2, rel=0.01)


def test_seconds_and_joules_are_read_from_the_timeline(tmp_path: Path) -> None:
    gs.run(free_pair(tmp_path, time={"checkpoint_every": 2}), out=tmp_path / "run", show=False)
    run = gs.load(tmp_path / "run")
    assert run.cost is not None and run.cost.elapsed_s.tolist() == run.at_s[:, 0].tolist()
    assert run.cost.elapsed_s == pytest.approx([MESSAGE_S, 2 * MESSAGE_S + FLASH_S, 3 * MESSAGE_S + FLASH_S])
    assert run.cost.spent_j[-1] == pytest.approx(3.0 * (0.3 * 3 * MESSAGE_S + 0.12 * FLASH_S))
    assert run.cost.flash_erases.tolist() == [2, 2] and not mentions(run.warnings, "virtual clock")


def test_the_experimenters_test_changes_neither_times_nor_weights(tmp_path: Path) -> None:
    file = free_pair(tmp_path, time={"clock_mhz": 1, "slowest": 3})
    often, once = outcome_of(file), outcome_of(file, "experiment.eval_every=3")
    assert np.array_equal(often.at_s, once.at_s) and np.array_equal(often.weights_crc, once.weights_crc)


def test_a_period_spaces_the_rounds_and_a_sleeping_node_draws_less(tmp_path: Path) -> None:
    duty = {"awake_s": 2.0, "period_s": 10.0, "phase": "together"}
    file, round_s = free_pair(tmp_path, time={"round_every_s": 10.0}, duty=duty), MESSAGE_S + FLASH_S
    cost, work_mas = cost_of(file), 200 * MESSAGE_S + 20 * FLASH_S  # beyond listening
    assert cost.elapsed_s == pytest.approx(np.array([0, 10, 20]) + round_s) and not cost.warnings
    assert cost.spent_j[-1] == pytest.approx(3e-3 * (3 * work_mas + 100 * (4 + round_s) + 16))
    assert cost_of(file, "duty.awake_s=10").mean_ma == pytest.approx(100 + work_mas / 10)
    late = cost_of(file, "time.round_every_s=0.3", "time.checkpoint_every=2")
    assert late.seconds == pytest.approx(0.3 + round_s + MESSAGE_S) and mentions(late.warnings, "1 of 3", "377 ms")
    always_late = cost_of(file, "time.round_every_s=0.1", "time.checkpoint_every=2")
    assert [mentions(cost.warnings, "time.checkpoint_every") for cost in (late, always_late)] == [True, False]


def test_a_node_is_awake_only_while_it_is_there(tmp_path: Path) -> None:
    churn = {"absent": [{"node": 1, "leaves_s": 4.25, "returns_s": 12.5}]}
    duty = {"awake_s": 1.0, "period_s": 4.0, "phase": "together"}
    assert Timetable(free_job(tmp_path, churn=churn).experiment).awake_s(1, 0.5, 18) == 9.25
    both = Timetable(free_job(tmp_path, churn=churn, duty=duty).experiment)
    assert [both.awake_s(node, 0.5, 18) for node in (0, 1)] == [4.5, 2.25]
    drawn = Timetable(free_job(tmp_path, duty=duty | {"phase": "drawn"}).experiment)
    for node in range(4):
        sampled_s = sum(drawn.awake(node, ms / 1000) for ms in range(500, 6200)) / 1000
        assert drawn.awake_s(node, 0.5, 6.2) == pytest.approx(sampled_s, abs=0.003)


def test_a_delay_follows_the_radio_and_holds_up_only_those_who_wait(tmp_path: Path) -> None:
    file, delay = free_pair(tmp_path, radio={"kind": "wifi"}, time={"checkpoint_every": 0}), "link.delay_ms=700"
    prompt_s = cost_of(file).seconds
    assert cost_of(file, delay).seconds == pytest.approx(prompt_s, abs=0.001)
    for waiting in (["experiment.pace=lockstep"], ["time.wait_messages=1", "time.wait_s=5"]):
        assert cost_of(file, delay, *waiting).seconds == pytest.approx(2.1 + prompt_s, abs=0.01)
    away = "churn.absent=[{node = 1, leaves_s = 0.5, returns_s = 0.9}]"
    assert outcome_of(file, delay, away, "time.round_every_s=1").frames_lost.sum(axis=0).tolist() == [3, 0]


def test_only_runs_that_send_over_separate_links_are_idealized(tmp_path: Path) -> None:
    file = pair(tmp_path, radio={"kind": "wifi"})
    options = [], ["radio.kind=none"], ["radio.kind=none", "policy.name=local"]
    assert [mentions(cost_lines(cost_of(file, *sets)), "idealized") for sets in options] == [False, True, False]


@pytest.mark.long
def test_a_study_runs_each_interval_and_caches_its_timeline(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    free_pair(tmp_path)
    head = '[study]\nname = "s"\nexperiment = "small.toml"\nseeds = 1\nreferences = false\n'
    (tmp_path / "study.toml").write_text(head + '[grid]\n"time.checkpoint_every" = [0, 1]\n')
    for cached in (0, 2):
        assert main(["study", str(tmp_path / "study.toml"), "--out", str(tmp_path), "--jobs", "1"]) == 0
        assert mentions("".join(capfd.readouterr()), "idealized", f"{cached} of them cached")
        seconds = np.genfromtxt(tmp_path / "table.csv", delimiter=",", names=True)["modelled_seconds"]
        assert seconds == pytest.approx([3 * MESSAGE_S, 3 * (MESSAGE_S + FLASH_S)])
    assert all("idealized" in (tmp_path / name).read_text("utf-8") for name in ("summary.md", "report.html"))


@pytest.mark.long
@pytest.mark.parametrize("name", ["digits/experiment", "digits/gist", "rules/experiment", "csv/experiment"])
def test_a_starter_spends_its_time_on_learning_at_either_pace(name: str) -> None:
    file = ROOT / f"examples/start/{name}.toml"
    rounds = f"experiment.rounds={load_experiment(file).resolved().time.checkpoint_every}"
    lockstep, free = cost_of(file, rounds), cost_of(file, rounds, "experiment.pace=free")
    assert free.seconds == pytest.approx(lockstep.seconds, rel=0.25)
    for cost in (lockstep, free):
        flash_s = cost.joules_by_cause["flash"].max() / (3.3 * 0.020)
        assert 0 < flash_s <= cost.seconds / 5 and cost.mean_ma.max() < 283 and not cost.is_idealized
    if file == STARTER:
        assert lockstep.seconds <= cost_of(file, rounds, "time.checkpoint_every=1").seconds / 5


def test_a_run_with_two_clocks_has_no_cost_and_says_why(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    unpack(ROOT / "tests/stored/two-clocks.tar.gz", tmp_path)
    folder = tmp_path / "two-clocks"
    run = gs.load(folder)
    assert (run.rounds, run.cost) == (4, None) and mentions(run.warnings, "virtual clock")
    assert 0 < run.reached(0.9).seconds <= run.at_s.max()
    for words in (["run", str(folder), "--min-accuracy", "0.9"], ["compare", str(folder), str(folder)]):
        capsys.readouterr()
        assert main(words) == 0 and mentions(capsys.readouterr().err, "virtual clock")
