"""Modelled seconds and joules, against calculations by hand and against the event simulation."""

from __future__ import annotations

import csv
import json
import math
import signal
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import numpy as np
import pytest

import gossamer as gs
from gossamer.api.watch import Curves
from gossamer.cli import main
from gossamer.errors import ExperimentError, RunError
from gossamer.experiment import RadioSection, load_experiment
from gossamer.experiment.placement import Placement
from gossamer.native.plan import memory_plan
from gossamer.network import Channel
from gossamer.preparing import prepare
from gossamer.report import cost_lines
from gossamer.report.tally import Tally
from gossamer.runs.progress import BarProgress, LineProgress
from gossamer.runs.studying import run_trial
from gossamer.timing import Cost
from gossamer.timing.clock import Clock
from gossamer.timing.network import Counts
from gossamer.timing.workload import Workload
from gossamer.track import _curves
from gossamer.trials import TimedOutcome
from tests.conformance.test_equal import first_difference, run
from tests.link_fakes import small_job
from tests.messages import mentions
from tests.rules.test_learning import HEAD
from tests.timing.pairs import (
    FLASH_S,
    MESSAGE_S,
    POWER,
    ROUND_MAH,
    cost_of,
    on_batteries,
    outcome_of,
    pair,
)

EXAMPLE = Path(__file__).parents[2] / "examples" / "digits_gist.toml"


def per_round(cost: Cost, node: int = 0) -> dict[str, float]:
    return {cause: float(own[node]) / 3 for cause, own in cost.joules_by_cause.items()}


def run_json(capsys: pytest.CaptureFixture[str], file: Path, *words: str) -> dict[str, Any]:
    code = main(["run", str(file), "--out", str(file.parent / "run"), "--json", *words])
    found: dict[str, Any] = json.loads(capsys.readouterr().out)
    assert found["exit_code"] == code
    return found


# --- by hand ----------------------------------------------------------------------------------------------------------


def test_a_listening_node_costs_what_a_calculation_by_hand_gives(tmp_path: Path) -> None:
    cost, round_s = cost_of(pair(tmp_path)), MESSAGE_S + FLASH_S
    expected = {"sending": 0.3 * MESSAGE_S, "listening": 0.1 * FLASH_S, "flash": 0.02 * FLASH_S}
    expected = {cause: 3.0 * coulombs for cause, coulombs in expected.items()}
    assert cost.elapsed_s == pytest.approx([round_s, 2 * round_s, 3 * round_s])
    assert per_round(cost) == pytest.approx(expected | {"computing": 0, "waiting": 0}, abs=1e-8)
    assert cost.joules == pytest.approx(2 * 3 * sum(expected.values()))
    mean_ma = 1000 * sum(expected.values()) / 3.0 / round_s
    assert cost.mean_ma == pytest.approx([mean_ma] * 2) and cost.battery_life_h[0] == pytest.approx(1000 / mean_ma)
    assert cost.airtime_s[0] == pytest.approx(3 * MESSAGE_S) and cost.flash_erases.tolist() == [6, 6]
    assert cost.flash_life_h[0] == pytest.approx(100_000 * 64 * round_s / 3600), "512 KiB have 64 places"


def test_checkpoints_are_written_at_the_end_of_every_third_round(tmp_path: Path) -> None:
    cost = cost_of(pair(tmp_path, experiment={"rounds": 7}, time={"checkpoint_every": 3}))
    assert np.diff(cost.elapsed_s, prepend=0) - MESSAGE_S == pytest.approx([0, 0, FLASH_S, 0, 0, FLASH_S, 0], abs=1e-6)
    assert cost.flash_erases.tolist() == [4, 4]


def test_a_sleeping_node_pays_for_its_radio_only_during_the_exchange(tmp_path: Path) -> None:
    cost = cost_of(pair(tmp_path, time={"round_every_s": 60.0}, energy={"wait": "sleep"}, link={"delay_ms": 50.0}))
    asleep_s = 60 - MESSAGE_S - 0.05 - FLASH_S
    coulombs = {"sending": 0.3 * MESSAGE_S, "listening": 0.005, "flash": 0.05 * FLASH_S, "waiting": 0.001 * asleep_s}
    assert cost.seconds == pytest.approx(180 - asleep_s), "the run ends with its last round, not with a pause"
    coulombs["waiting"] *= 2 / 3
    assert per_round(cost) == pytest.approx({"computing": 0} | {k: 3.0 * v for k, v in coulombs.items()}, abs=1e-8)


@pytest.mark.long
def test_the_datasheet_is_the_default_and_a_node_that_shares_nothing_has_no_radio(tmp_path: Path) -> None:
    small_job(tmp_path, nodes=1, policy={"name": "local"}, time={"checkpoint_every": 0})
    assert cost_of(tmp_path / "small.toml").mean_ma[0] == pytest.approx(51.2)
    slower = cost_of(tmp_path / "small.toml", "time.clock_mhz=160")
    assert slower.mean_ma[0] == pytest.approx(39.9) and slower.flash_life_h[0] == math.inf
    small_job(tmp_path, nodes=2, time={"round_every_s": 1e6})
    assert cost_of(tmp_path / "small.toml").mean_ma[0] == pytest.approx(88, rel=1e-5)
    assert cost_of(tmp_path / "small.toml", "energy.wait=sleep").mean_ma[0] == pytest.approx(0.24, rel=1e-3)


@pytest.mark.long
def test_a_round_waits_for_its_slowest_node_and_not_for_the_test(tmp_path: Path) -> None:
    small_job(tmp_path, nodes=3, policy={"name": "local"}, time={"checkpoint_every": 0})
    file, slow = tmp_path / "small.toml", 'faults.event=[{at="round 2", do="slow", nodes=[0], factor=5.0}]'
    plain = outcome_of(file)
    assert plain.cost is not None
    slowest = outcome_of(file, "time.slowest=4")
    assert slowest.cost and slowest.cost.seconds == pytest.approx(4 * plain.cost.seconds, rel=0.01)
    assert (slowest.weights_crc == plain.weights_crc).all()
    assert np.diff(cost_of(file, slow).elapsed_s) / plain.cost.elapsed_s[0] == pytest.approx([1, 5], rel=0.01)
    assert cost_of(file, "experiment.eval_every=3").seconds == plain.cost.seconds


@pytest.mark.long
def test_steps_are_charged_as_they_ran(tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text(HEAD + "    def begin_round(self): self.local_steps = 100 * self.round\n")
    small_job(tmp_path, nodes=1, policy={"name": "local"}, time={"checkpoint_every": 0})
    file = tmp_path / "small.toml"
    fixed_s = [cost_of(file, f"train.local_steps={steps}").elapsed_s[0] for steps in (100, 200)]
    chosen = cost_of(file, "schedule.policy=mine.py:Mine", "train.local_steps=100")
    assert np.diff(chosen.elapsed_s, prepend=0) == pytest.approx([2 * fixed_s[0] - fixed_s[1], *fixed_s], rel=0.02)


@pytest.mark.long
@pytest.mark.parametrize(
    "policy",
    [
        *({"name": name} for name in ("gist", "topk", "gossipfl", "choco", "fedavg", "push_sum", "jwins")),
        {"name": "gist", "head": 0.5, "score": "pending", "merge_momentum": 0.4},
        {"name": "gist", "unit": "layer"},
    ],
)
def test_a_checkpoint_is_as_large_as_the_firmware_makes_it(policy: dict[str, Any], tmp_path: Path) -> None:
    job = small_job(tmp_path, policy=policy)
    workload, real = Workload.of(job), Placement(None, memory_plan(job.image), 0).checkpoint_bytes  # type: ignore[arg-type]
    assert workload is not None and workload.checkpoint_bytes[0] == pytest.approx(real, abs=128)


# --- the network ------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("given", "kbps"), [(None, 214), (555.0, 555)])
def test_one_sender_reaches_the_throughput_that_espressif_measured(given: float | None, kbps: float) -> None:
    channel = Channel.of(RadioSection(kind="esp_now", throughput_kbps=given))
    airtime_s, taken_s = channel.carry_s(np.array([[100.0]]), np.array([[24_200.0]]), 242, np.array([1]))
    assert 100 * 250 * 8 / taken_s.item() == pytest.approx(1000 * kbps)
    assert airtime_s.item() == pytest.approx(100 * (192 + 8 * (250 + 43)) / 1e6)


@pytest.mark.long
def test_wifi_carries_a_frame_twice_unless_it_is_for_the_server(tmp_path: Path) -> None:
    file = pair(tmp_path, radio={"kind": "wifi"}, time={"checkpoint_every": 0})
    between_peers_s, with_server_s = (cost_of(file, f"policy.name={name}").seconds for name in ("dpsgd", "fedavg"))
    assert between_peers_s == pytest.approx(with_server_s, rel=0.15), "four trips through the air in both"
    assert 1 < with_server_s / (3 * 4 * 2730 * 8 / 20e6) < 1.5, "short frames are less efficient than full ones"


@pytest.mark.long(after=1)
@pytest.mark.parametrize(
    "network",
    [
        ["link.bandwidth_kbps=[100, 1000]", "policy.name=dpsgd"],
        ["radio.kind=none"],
        ["link.bandwidth_kbps=[100, 1000]"],
        ["link.bandwidth_kbps=[100, 1000]", "policy.name=epidemic", "policy.fanout=1"],
        ["time.slowest=4", "radio.kind=none"],
        ["radio.kind=esp_now"],
        ["radio.kind=wifi"],
        ["radio.range_m=150", "radio.retries=7"],
    ],
)
def test_the_clock_agrees_with_free_running_nodes_that_start_together(network: list[str]) -> None:
    common = ["experiment.nodes=8", "experiment.rounds=1", "data.test_fraction=0.01", "time.checkpoint_every=0"]
    common += network
    free = outcome_of(EXAMPLE, *common, "experiment.pace=free")
    # Over Wi-Fi, receiving takes an eighth of this round. Free nodes pay for it afterwards, as sleeping ones do.
    is_wifi = "radio.kind=wifi" in network
    lockstep = cost_of(EXAMPLE, *common, "energy.wait=sleep" if is_wifi else "energy.wait=listen")
    assert lockstep.seconds == pytest.approx(free.at_s.max(), rel=0.02 if is_wifi else 0.1)
    assert free.cost is not None and free.cost.seconds == pytest.approx(lockstep.seconds, rel=0.1)
    # On other radios, the free run has the collisions that it drew, and lockstep their mean.
    assert free.cost.airtime_s.sum() == pytest.approx(
        lockstep.airtime_s.sum(), rel=0.01 if lockstep.is_idealized or is_wifi else 0.15
    )


def test_links_that_one_radio_could_not_serve_are_named(tmp_path: Path) -> None:
    assert not cost_of(pair(tmp_path, time={"checkpoint_every": 0})).needs_several_radios
    cost = cost_of(tmp_path / "small.toml", "experiment.nodes=3", "topology.kind=full")
    assert cost.seconds == pytest.approx(3 * MESSAGE_S) and cost.airtime_s[0] == pytest.approx(6 * MESSAGE_S)
    assert mentions(cost_lines(cost), "idealized", "radio.kind") and cost.needs_several_radios


@pytest.mark.long
def test_a_radio_that_lockstep_flatters_is_named(tmp_path: Path) -> None:
    small_job(tmp_path, nodes=8, rounds=1, radio={"range_m": 150.0})
    warnings = cost_of(tmp_path / "small.toml").warnings
    assert mentions(warnings, "8 nodes", "collisions", "radio.retries")
    assert not cost_of(tmp_path / "small.toml", "radio.retries=7").warnings


# --- batteries --------------------------------------------------------------------------------------------------------


@pytest.mark.long
def test_a_node_reads_its_charge_and_leaves_when_it_is_spent(tmp_path: Path) -> None:
    result = gs.run(on_batteries(tmp_path), engine="numpy", out=tmp_path / "run", show=False)
    assert result.columns["present"].T.tolist() == [[True] * 3 + [False] * 2, [True] * 5]
    assert result.extra["seen"][:3].T == pytest.approx(np.array([[1, 0.6, 0.2], [1, 0.9, 0.8]]), rel=1e-5)
    assert result.extra["local_steps"][:3, 0].tolist() == [1, 1, 0]
    assert result.cost is not None and result.cost.empty_after == {0: 3}
    assert result.cost.spent_j[2, 0] == result.cost.spent_j[4, 0]
    assert mentions(result.warnings, "node 0", "round 2")


@pytest.mark.long
def test_batteries_give_the_same_bits_everywhere_and_when_resumed(tmp_path: Path) -> None:
    file = on_batteries(tmp_path)
    job = prepare(load_experiment(file))
    expected = run(job, "numpy", tmp_path)
    for place in ("native", "host"):
        assert first_difference(expected, run(job, place, tmp_path)) is None

    def interrupt(view: gs.Evaluation) -> None:
        if view.round in (1, 3):
            signal.raise_signal(signal.SIGINT)

    for resume in (False, True):
        with pytest.raises(KeyboardInterrupt):
            gs.run(file, out=tmp_path / "cut", resume=resume, callback=interrupt, show=False)
    resumed = gs.run(file, out=tmp_path / "cut", resume=True, show=False)
    assert resumed.columns["weights_crc"].tolist() == [[row["weights_crc"] for row in rows] for rows in expected]
    assert resumed.extra["seen"][:, 1].tolist() == [rows[1]["extra"]["seen"] for rows in expected]


@pytest.mark.long
def test_a_resumed_run_pays_once_for_the_rounds_that_it_repeats(tmp_path: Path) -> None:
    """Without its saved state, the simulator goes back to the start, although two rounds are on record."""

    def interrupt(view: gs.Evaluation) -> None:
        if view.round == 1:
            signal.raise_signal(signal.SIGINT)

    file = on_batteries(tmp_path)
    with pytest.raises(KeyboardInterrupt):
        gs.run(file, engine="numpy", out=tmp_path / "run", callback=interrupt, show=False)
    for saved in (tmp_path / "run/state").iterdir():
        saved.unlink()
    resumed = gs.run(file, engine="numpy", out=tmp_path / "run", resume=True, show=False)
    assert resumed.extra["seen"][:3].T == pytest.approx(np.array([[1, 0.6, 0.2], [1, 0.9, 0.8]]), rel=1e-5)
    assert resumed.columns["present"][:, 0].tolist() == [True] * 3 + [False] * 2


@pytest.mark.long
@pytest.mark.parametrize("where", ["sim", "host"])
def test_a_run_and_a_trial_work_out_their_workload_once(
    where: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The record and the batteries need it, and so does the simulation that serves callbacks beside other places."""
    counted = Mock(wraps=Workload.of)
    monkeypatch.setattr(Workload, "of", counted)
    file = pair(tmp_path, energy={"battery_mah": 9}, metrics={"built_in": ["macro_f1"]})
    assert main(["run", str(file), "--on", where, "--out", str(tmp_path / "run")]) == 0
    assert counted.call_count == 1
    assert isinstance(run_trial(load_experiment(file), where), TimedOutcome)
    assert counted.call_count == 2


@pytest.mark.long
@pytest.mark.parametrize("policy", ["gossipfl", "segmented_gossip", "fedavg"])
def test_an_empty_battery_is_an_absence(policy: str, tmp_path: Path) -> None:
    small_job(tmp_path, nodes=4, policy={"name": policy})
    drained = outcome_of(tmp_path / "small.toml", "energy.battery_mah=[1, 1e-9, 1, 1]")
    absent = outcome_of(tmp_path / "small.toml", "churn.leave=[{node=1, from=1, to=3}]")
    assert (drained.weights_crc == absent.weights_crc).all() and not drained.bytes_sent[1:, 1].any()


@pytest.mark.long
def test_gossipfl_pairs_only_nodes_with_power(tmp_path: Path) -> None:
    small_job(
        tmp_path, nodes=6, policy={"name": "gossipfl"}, topology={"kind": "full"}, link={"bandwidth_kbps": [100, 1000]}
    )
    drained = cost_of(tmp_path / "small.toml", "energy.battery_mah=[1, 1e-9, 1e-9, 1, 1, 1]", "time.cycle_table=3")
    absent = cost_of(tmp_path / "small.toml", "churn.leave=[{node=1, from=1, to=3}, {node=2, from=1, to=3}]")
    assert drained.airtime_s.tolist() == absent.airtime_s.tolist() and drained.seconds == absent.seconds


@pytest.mark.long
@pytest.mark.parametrize("policy", ["gist", "gossipfl"])
def test_rounds_cost_the_same_one_by_one(policy: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("gossamer.timing.links._AHEAD", 24)
    small_job(tmp_path, nodes=4, policy={"name": policy}, link={"bandwidth_kbps": [100, 1000]})
    experiment = load_experiment(tmp_path / "small.toml", ["experiment.rounds=9"])
    usage = outcome_of(tmp_path / "small.toml", "experiment.rounds=9").usage
    assert usage is not None
    clock, columns = Clock(experiment, usage.workload), {name: getattr(usage.counts, name) for name in Counts.COLUMNS}
    rounds = [Counts(**{name: own[r : r + 1] for name, own in columns.items()}) for r in range(9)]
    each = [clock.price(counts, r).all_joules[0].tolist() for r, counts in enumerate(rounds)]
    assert each == Clock(experiment, usage.workload).price(usage.counts).all_joules.tolist()


@pytest.mark.long
def test_a_run_outlives_all_its_batteries(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    found = run_json(capsys, pair(tmp_path, energy={"battery_mah": ROUND_MAH / 2}))
    assert found["exit_code"] == 0 and found["modelled"]["empty_after"] == {"0": 1, "1": 1}
    assert found["modelled_seconds"] == pytest.approx(MESSAGE_S + FLASH_S)
    assert found["joules"] == pytest.approx(ROUND_MAH * 3.6 * 3.0), "two batteries of half a round"
    assert "Charge of the batteries" in (tmp_path / "run" / "report.html").read_text()


def test_the_clock_stops_with_the_last_battery(tmp_path: Path) -> None:
    # A minute of listening at 100 mA takes 1.67 mAh.
    file = pair(tmp_path, experiment={"rounds": 4}, time={"round_every_s": 60.0}, energy={"battery_mah": [1, 3]})
    cost = cost_of(file)
    round_s = MESSAGE_S + FLASH_S
    last_s = 2 * round_s + (3 - 2 * ROUND_MAH) * 3600 / 100
    assert cost.empty_after == {0: 1, 1: 2} and cost.elapsed_s == pytest.approx([round_s, 60 + round_s, last_s, last_s])
    assert cost.spent_j[-1].tolist() == pytest.approx([1 * 3.6 * 3.0, 3 * 3.6 * 3.0]), "no more than the batteries hold"
    assert sum(cost.joules_by_cause.values()) == pytest.approx(cost.spent_j[-1])


@pytest.mark.long
@pytest.mark.parametrize("leaving", ["energy.battery_mah=[1e-9, 9]", "churn.leave=[{node=0, from=1, to=6}]"])
def test_curves_keep_the_last_score_of_a_node_that_left(leaving: str, tmp_path: Path) -> None:
    file = pair(tmp_path, experiment={"rounds": 6}, data={"test_fraction": 0.2})
    assert main(["run", str(file), "--out", str(tmp_path / "run"), "--set", leaving]) == 0
    result = gs.load(tmp_path / "run")
    expected = (result.score[0, 0] + result.score[:, 1]) / 2
    assert np.isnan(result.score[1:, 0]).all() and expected[-1] != result.score[-1, 1]
    early = {name: own[:2] for name, own in result.columns.items()}
    growing = Tally(replace(result, columns=early, tensor_crcs=result.tensor_crcs[:2], ticks=result.ticks[:2]), "")
    growing.grow(result)
    for tally in (Tally(result, ""), growing):
        assert tally.spreads["score"][:, 0] == pytest.approx(expected) and tally.mean == pytest.approx(expected[-1])
    assert _curves(result)["accuracy"] == pytest.approx(expected)


@pytest.mark.parametrize("kind", [LineProgress, BarProgress, Curves])
def test_progress_keeps_the_last_score_of_a_node_that_left(kind: Any, capsys: pytest.CaptureFixture[str]) -> None:
    def row(correct: int | None) -> dict[str, Any]:
        here = correct is not None
        return {"present": here, "train_loss": 1.0, "test_correct": correct or 0, "test_count": 10 * here}

    progress = kind(2, 0)
    progress.advance(1, [row(2), row(8)])
    progress.advance(2, [row(None), row(9)])
    if kind is BarProgress:
        progress.__enter__().__exit__(None, None, None)
    assert "0.5500" in (shown := progress._repr_html_() if kind is Curves else capsys.readouterr().err)
    assert "0.9000" not in shown and "1 of 2 nodes" in shown


@pytest.mark.long
def test_resumed_progress_ends_at_the_final_score(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    file = pair(tmp_path, experiment={"rounds": 4}, data={"test_fraction": 0.2}, energy={"battery_mah": [1e-9, 9]})
    with pytest.raises(KeyboardInterrupt):
        gs.run(file, out=tmp_path / "run", callback=lambda view: signal.raise_signal(signal.SIGINT), show=False)
    result = gs.run(file, out=tmp_path / "run", resume=True)
    (line,) = (line for line in capsys.readouterr().err.splitlines() if line.startswith("4 of 4 rounds"))
    assert abs(result.score[0, 0] - result.score[3, 1]) > 0.001
    assert f"{(result.score[0, 0] + result.score[3, 1]) / 2:.4f}" in line


def test_the_lives_in_the_summary_are_those_of_one_node(tmp_path: Path) -> None:
    lives = {"mean_ma": [50.0, 100.0], "battery_mah": [1000.0, 200.0], "flash_life_h": [5.0, 7.0]}
    cost = replace(cost_of(pair(tmp_path)), **{name: np.array(own) for name, own in lives.items()})  # type: ignore[arg-type]
    assert mentions(cost_lines(cost)[1], "100 mA", "200 mAh", "flash wears out in 7")
    assert mentions(cost_lines(cost)[2], "flash", "time.round_every_s")
    assert not mentions(cost_lines(replace(cost, flash_life_h=np.array([1e6, 1e6]))), "time.round_every_s")


def test_a_charge_that_never_changes_is_named(tmp_path: Path) -> None:
    file = on_batteries(tmp_path)
    assert not load_experiment(file).warnings()
    without_battery = pair(tmp_path, policy={"name": "mine.py:Mine"})
    assert mentions(load_experiment(without_battery).warnings(), "charge", "battery_mah")


# --- what users see ---------------------------------------------------------------------------------------------------


@pytest.mark.long
@pytest.mark.parametrize(
    ("words", "code", "to_target_s"),
    [
        (["--max-seconds", "1.2", "--max-joules", "1.6"], 0, None),
        (["--max-seconds", "1.1"], 4, None),
        (["--max-joules", "1.5"], 4, None),
        (["--target", "0", "--max-seconds", "0.4"], 0, MESSAGE_S + FLASH_S),
        (["--target", "1", "--max-seconds", "1000"], 4, None),
    ],
)
def test_thresholds_and_json(
    words: list[str], code: int, to_target_s: float | None, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    found = run_json(capsys, pair(tmp_path), *words)
    assert found["exit_code"] == code and found.get("modelled_seconds_to_target") == pytest.approx(to_target_s)
    assert (found["modelled_seconds"], found["joules"]) == pytest.approx((1.1304, 1.521504))
    assert sum(found["modelled"]["joules_by_node"]) == pytest.approx(found["joules"])
    page = (tmp_path / "run" / "report.html").read_text()
    assert mentions(page, "against modelled time", "against modelled energy", "1.13 s", "0.761 J")


@pytest.mark.long
def test_a_target_that_was_reached_and_lost_again(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    file = pair(tmp_path, experiment={"rounds": 4}, data={"test_fraction": 0.2}, train={"lr": 5.0})
    means = gs.run(file, out=tmp_path / "run", show=False).score.mean(axis=1)
    assert means.max() > means[-1]
    for target, code in ((means.max() - 1e-9, 4), (means[-1] - 1e-9, 0)):
        assert main(["run", str(file), "--out", str(tmp_path / "run"), "--resume", "--target", str(target)]) == code
        (line,) = (line for line in capsys.readouterr().out.splitlines() if "reached after" in line)
        assert mentions(line, f"{means[-1]:.4f}", "--target") == bool(code)


def test_a_pause_is_not_billed_to_a_target_that_was_reached_before_it(tmp_path: Path) -> None:
    cost = cost_of(pair(tmp_path, time={"round_every_s": 3600.0}))
    round_s, round_j = MESSAGE_S + FLASH_S, 2 * ROUND_MAH * 3.6 * 3.0
    assert cost.after(1) == pytest.approx((round_s, round_j))
    assert cost.after(2) == pytest.approx((3600 + round_s, 2 * round_j + 2 * 0.1 * 3.0 * (3600 - round_s)))


@pytest.mark.long
@pytest.mark.parametrize("pace", ["lockstep", "free"])
def test_a_lost_frame_has_used_all_its_retries(pace: str, tmp_path: Path) -> None:
    file = pair(tmp_path, experiment={"pace": pace}, radio={"kind": "esp_now"}, time={"checkpoint_every": 0})
    clear, weak = cost_of(file), cost_of(file, "link.loss=1")
    # Nine frames fill 39 packets, each with a preamble and 51 more bytes. Lockstep adds the mean of the collisions.
    once_s = clear.airtime_s if pace == "lockstep" else 39 * (192 + 8 * 51) / 1e6 + 3 * 2730 * 8 / 1e6
    assert weak.airtime_s == pytest.approx(8 * once_s)
    assert weak.seconds == pytest.approx(8 * clear.seconds, rel=1e-6 if pace == "lockstep" else 0.2)


@pytest.mark.long
def test_stored_free_running_nodes_spend_no_more_than_their_batteries_hold(tmp_path: Path) -> None:
    record = (
        gs.run(pair(tmp_path, experiment={"pace": "free"}), out=tmp_path / "run", show=False).folder / "experiment.toml"
    )
    record.write_text(record.read_text().replace("[energy]", f"[energy]\nbattery_mah = {ROUND_MAH / 10}"))
    run = gs.load(record.parent)
    assert run.cost and run.cost.spent_j[-1].tolist() == pytest.approx([ROUND_MAH / 10 * 3.6 * 3.0] * 2)
    verdict = gs.judge(run, max_joules=1000)
    assert verdict.exit_code == 4 and mentions(verdict.failures, "--max-joules", "batteries")


@pytest.mark.long
def test_a_throughput_needs_a_bit_rate_that_carries_it(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    file = pair(tmp_path, radio={"kind": "esp_now"})
    # A fragment of 250 bytes takes 192 us, 293 bytes at 1 Mbit/s and a gap of 50 us: 773 kbit/s.
    assert gs.check(file, set={"radio.throughput_kbps": 773})
    with pytest.raises(ExperimentError, match=r"radio\.throughput_kbps.*774.*773.*radio\.rate_kbps"):
        gs.check(file, set={"radio.throughput_kbps": 774})
    faster = {"radio.throughput_kbps": 2800, "radio.rate_kbps": 11_000}
    gs.run(file, set=faster, out=tmp_path / "run", show=False)
    cost = gs.load(tmp_path / "run").cost
    assert cost and cost.airtime_s.sum() < cost.seconds and not cost.needs_several_radios
    for kbps, code in ((214, 0), (2800, 2)):  # The second finds the trial of the first in the cache.
        text = f'[study]\nname = "s"\nexperiment = "small.toml"\nseeds = 1\n[grid]\n"radio.throughput_kbps" = [{kbps}]'
        (tmp_path / "study.toml").write_text(text)
        assert main(["study", str(tmp_path / "study.toml"), "--out", str(tmp_path / "s"), "--jobs", "1"]) == code
    assert "at most 773" in capfd.readouterr().err


def test_a_period_that_rounds_overrun_is_named(tmp_path: Path) -> None:
    file = pair(tmp_path)
    assert mentions(cost_of(file, "time.round_every_s=0.3").warnings, "time.round_every_s", "0.3", "3 of 3", "377 ms")
    assert not cost_of(file, "time.round_every_s=0.4").warnings


def test_only_recorded_rounds_have_a_cost(tmp_path: Path) -> None:
    cost = cost_of(pair(tmp_path))
    assert cost.after(0) == (0, 0) and cost.after(3) == pytest.approx((1.1304, 1.521504))
    for rounds in (-1, 4):
        with pytest.raises(RunError, match="0 to 3"):
            cost.after(rounds)


@pytest.mark.long
def test_an_earlier_run_has_no_cost_until_it_is_resumed(tmp_path: Path) -> None:
    file, folder = pair(tmp_path), tmp_path / "run"
    rows = (gs.run(file, out=folder, show=False).folder / "metrics.jsonl").read_bytes()
    for damaged in ('{"steps": "many"}', '{"steps": [1.', "", "[" * 100_000):
        (folder / "workload.json").write_text(damaged)
        with pytest.raises(RunError, match=r"workload\.json: is damaged.*resume"):
            _ = gs.load(folder).cost
    assert gs.run(file, out=folder, resume=True, show=False).cost.seconds == pytest.approx(1.1304)
    (folder / "workload.json").unlink()
    assert gs.load(folder).cost is None and "modelled" not in gs.load(folder).report().read_text()
    cost = gs.run(file, out=folder, resume=True, show=False).cost
    assert cost and cost.seconds == pytest.approx(1.1304) and (folder / "metrics.jsonl").read_bytes() == rows


@pytest.mark.long
def test_a_study_prices_its_trials_without_running_them_again(
    tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    def rows(target: float, grid: str) -> list[dict[str, str]]:
        head = f'[study]\nname = "s"\nexperiment = "small.toml"\nseeds = 1\ntarget = {target}\n'
        (tmp_path / "study.toml").write_text(f"{head}[grid]\n{grid}\n")
        assert main(["study", str(tmp_path / "study.toml"), "--out", str(tmp_path / "out"), "--jobs", "1"]) == 0
        return list(csv.DictReader((tmp_path / "out" / "table.csv").read_text().splitlines()))

    pair(tmp_path)
    with_flash, without = rows(0.0, '"time.checkpoint_every" = [1, 0]')
    assert float(with_flash["modelled_seconds_to_target"]) == pytest.approx(MESSAGE_S + FLASH_S)
    assert float(without["joules_to_target"]) == pytest.approx(2 * 0.3 * 3.0 * MESSAGE_S)
    (trial,) = (tmp_path / "out" / "trials").iterdir()
    with np.load(trial) as stored:  # as version 0.4 wrote it
        arrays = {name: own for name, own in stored.items() if not name.startswith(("count.", "workload"))}
    np.savez(trial, **arrays)
    capfd.readouterr()
    (doubled,) = rows(1.0, '"energy.volts" = [6.0]')
    assert mentions(capfd.readouterr().err, "1 runs, 1 of them cached")
    assert float(doubled["joules"]) == pytest.approx(2 * float(with_flash["joules"]))
    assert doubled["modelled_seconds_to_target"] == doubled["joules_to_target"] == ""
    np.savez(trial, **{name: own for name, own in arrays.items() if name != "traffic"})
    (unpriced,) = rows(0.0, '"energy.volts" = [6.0]')
    assert unpriced["joules"] == "" and mentions(capfd.readouterr().err, "1 cached run", "--out")


def test_only_a_battery_makes_the_cost_part_of_an_experiments_identity() -> None:
    plain = load_experiment(EXAMPLE).identity()
    options = ["radio.kind=wifi", "time.slowest=2", "energy.wait=sleep"]
    assert load_experiment(EXAMPLE, options).identity() == plain
    drained = load_experiment(EXAMPLE, ["energy.battery_mah=1"]).identity()
    assert plain != drained != load_experiment(EXAMPLE, ["energy.battery_mah=1", *options]).identity()


def power(**changes: Any) -> list[str]:
    return [f"energy.power.{state}={json.dumps(given)}" for state, given in (POWER | changes).items() if given]


@pytest.mark.parametrize(
    ("sets", "parts"),
    [
        (power(sleep=None), ("energy.power.sleep", "missing")),
        (power(listen="290 mW"), ("energy.power.listen", "290 mW", "mA")),
        (power(listen=88), ("energy.power.listen", "88", "unit")),
        (power(listen="88 A"), ("energy.power.listen", "unit")),
        (power(sleep="240 mA"), ("energy.power.idle", "240 mA", "units")),
        (power(send="-340 mA"), ("energy.power.send", "negative")),
        (power(slep="1 mA"), ("energy.power.slep", "did you mean 'sleep'")),
        (["energy.battery_mah=-5"], ("energy.battery_mah", "-5", "positive")),
        (["energy.battery_mah=2 Ah"], ("energy.battery_mah", "2 Ah", "mAh")),
        (["energy.battery_mah=[1, 2]"], ("energy.battery_mah", "2", "16 nodes")),
        (["energy.wait=sleep", "experiment.pace=free"], ("energy.wait", "[duty]")),
        (["time.cycles_per_instruction=2"], ("time.cycles_per_instruction", "lockstep")),
        (["radio.kind=wifi", "radio.rate_kbps=5"], ("radio.rate_kbps", "radio.kind")),
        (["radio.kind=wifi", "link.bandwidth_kbps=[5, 5]"], ("link.bandwidth_kbps", 'radio.kind = "none"')),
        (["radio.kind=none", "radio.throughput_kbps=555"], ("radio.throughput_kbps", "radio.kind")),
        (["energy.battery_mah=5", "experiment.pace=free"], ("energy.battery_mah", 'pace = "lockstep"')),
        (["radio.range_m=5"], ("radio.range_m", "m apart", 'pace = "free"')),
    ],
)
def test_what_is_refused(sets: list[str], parts: tuple[str, ...]) -> None:
    with pytest.raises(ExperimentError) as caught:
        load_experiment(EXAMPLE, sets)
    assert len(caught.value.problems) == 1 and mentions(str(caught.value), *parts), str(caught.value)
