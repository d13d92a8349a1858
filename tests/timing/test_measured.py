"""Experiments and studies with `time.measured`, against calculations by hand."""

from __future__ import annotations

import json
import shutil

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.experiment import load_experiment
from gossamer.experiment.origins import describe_origins
from gossamer.preparing import prepare
from gossamer.spec.constants import PHASES, MessageType
from gossamer.timing import predict
from gossamer.timing.timeline import Timeline
from gossamer.timing.workload import Workload
from tests.messages import mentions
from tests.timing.measured import COMPUTING, PLANTED, heap, slower, write_measured
from tests.timing.pairs import FLASH_S, cost_of, outcome_of, pair

MEASURED = "time.measured=measured.toml"
CLOCK = {"clock_mhz": 240}
ESP_NOW = {"kind": "esp_now"}


def radio_pair(folder, **sections):
    return pair(folder, **{"time": CLOCK, "radio": ESP_NOW} | sections)


def job_of(file, *overrides):
    return prepare(load_experiment(file, overrides))


def run_json(capsys, file, *words):
    code = main(["run", str(file), "--out", str(file.parent / "run"), "--json", *words])
    out, err = capsys.readouterr()
    found = json.loads(out)
    assert found["exit_code"] == code
    return found, err


# --- the clock --------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("pace", "messages"), [("lockstep", 2), ("free", 1)])
def test_the_round_time_changes_as_a_calculation_by_hand_predicts(tmp_path, pace, messages):
    """Computing, the flash and the radio each take a good part of a round, so none of them can hide.

    A message has two frames of 1,024 bytes, which are five packets each, and one of 682 bytes in three. At 1 Mbit/s,
    a packet takes 1,274 us for its headers, gap, backoff and acknowledgement, and 8 us for each byte of the frame.
    That is 3,210 us for a full one, which in fact takes 2,000 bits divided by the throughput. In lockstep, a round
    waits for both nodes' messages. Free nodes drift apart until one sends while the other works.
    """
    sections = {"train": {"local_steps": 1200}, "experiment": {"pace": pace, "rounds": 12}, "policy": {"fifo": 1}}
    file = radio_pair(tmp_path, **sections)
    write_measured(tmp_path, **PLANTED)
    computing_s = cost_of(file, "policy.name=local", "time.checkpoint_every=0").seconds / 12
    full_packets = messages * (13 * 1274 + 8 * 2730) / 3210
    before_s = computing_s + FLASH_S + full_packets * 2 / 214
    after_s = 1.3 * computing_s + FLASH_S + 2 * 0.070 + full_packets * 2 / 480
    assert 0.1 < computing_s < 0.4
    assert cost_of(file).seconds / 12 == pytest.approx(before_s, rel=0.05)
    assert cost_of(file, MEASURED).seconds / 12 == pytest.approx(after_s, rel=0.05)


@pytest.mark.parametrize("pace", ["lockstep", "free"])
def test_both_times_of_the_flash_are_used(tmp_path, pace):
    file = pair(tmp_path, time=CLOCK, experiment={"pace": pace}, policy={"fifo": 1})
    write_measured(tmp_path, sector_erase_us=45_000, page_program_us=2000)
    extra_s = cost_of(file, MEASURED).seconds - cost_of(file).seconds
    assert extra_s == pytest.approx(3 * (2 * 0.045 + 23 * 0.002 - FLASH_S))
    assert cost_of(file, MEASURED, "time.checkpoint_every=0").origins.unused == ("flash_erase", "flash_write")


def test_each_activity_corrects_its_own_prices(tmp_path):
    file = pair(tmp_path, time=CLOCK, data={"validation": 0.2})
    write_measured(tmp_path, **slower(training=2, sharing=3, merging=5, inference=3))
    plain, measured = (vars(Workload.rehearsed(job_of(file, *more))) for more in ((), [MEASURED]))
    factors = {"step": 2, "before": 3, "byte_sent": 3, "checkpoint": 3}
    factors |= dict.fromkeys(("byte_received", "message_merged", "after"), 5)
    for name, values in plain.items():
        assert measured[name] == pytest.approx(factors.get(name, 1) * values), name
    write_measured(tmp_path, **slower(inference=2))
    before = [Workload.rehearsed(job_of(file, *more)).before for more in ([MEASURED], ["data.validation=0"])]
    assert before[0] - plain["before"] == pytest.approx(plain["before"] - before[1], rel=0.01)


def test_counted_instructions_follow_the_measurements(tmp_path):
    file = pair(tmp_path, time=CLOCK, experiment={"pace": "free"}, data={"validation": 0.2})
    write_measured(tmp_path, **slower(training=2, sharing=3, merging=5, inference=7))
    job = job_of(file)
    plain, measured = Timeline(job), Timeline(job_of(file, MEASURED))
    counts, steps = predict(job)[1].round().astype(int).tolist(), int(job.local_steps[1])
    factors = {"train": 2, "share": 3, "receive": 5, "merge": 5, "validate": 7}
    expected_s = plain.phases_s(1, 0, counts, steps)[0] * [factors.get(name, 0) for name in PHASES]
    assert measured.phases_s(1, 0, counts, steps)[0] == pytest.approx(expected_s)
    assert measured.phases_s(1, 0, counts, steps)[1] == pytest.approx(expected_s, rel=0.05)
    long_s, longer_s = (measured.task_s(1, MessageType.ROUND, 0, (), None, n * 10**8) for n in (1, 2))
    assert longer_s - long_s == pytest.approx(3 * 1.25 * 10**8 / 240e6), "what was not foreseen is untuned code"


# --- the radio --------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("overrides", "packets"),
    [
        ((), 13 / 3),
        (["link.mtu_bytes=240"], 1),
        (["policy.bits=8"], 3),  # One frame of 704 bytes.
        (["policy.name=gist", "policy.segments=10", "policy.success=equal"], 2),  # One of 314 bytes.
        (["policy.name=topk", "policy.ratio=0.05"], 1),
    ],
)
def test_a_frame_is_lost_with_any_of_its_packets(tmp_path, overrides, packets):
    write_measured(tmp_path, **PLANTED)
    loss = load_experiment(radio_pair(tmp_path), [MEASURED, *overrides]).link.loss
    assert loss == pytest.approx(1 - 0.85**packets, abs=1e-6)


@pytest.mark.long(after=1)
@pytest.mark.parametrize("pace", ["lockstep", "free"])
def test_a_measured_loss_drops_frames_but_costs_no_retries(tmp_path, pace):
    file = radio_pair(tmp_path, experiment={"pace": pace, "rounds": 40}, policy={"fifo": 1})
    write_measured(tmp_path, unicast_loss_percent=15)
    clean, lossy, stated = (outcome_of(file, *more) for more in ((), [MEASURED], [MEASURED, "link.loss=0.5"]))
    assert lossy.frames_lost.sum() / 240 == pytest.approx(1 - 0.85 ** (13 / 3), abs=0.1)
    assert lossy.cost.airtime_s == pytest.approx(clean.cost.airtime_s, rel=0.05)
    assert stated.cost.airtime_s.sum() > 3 * clean.cost.airtime_s.sum()


def test_nodes_that_take_turns_use_the_figures_of_broadcasts(tmp_path):
    file = radio_pair(tmp_path, time=CLOCK | {"checkpoint_every": 0}, burst={"speakers": 1})
    write_measured(tmp_path, unicast_kbps=700, unicast_loss_percent=50, broadcast_kbps=107, broadcast_loss_percent=0)
    assert load_experiment(file, [MEASURED]).link.loss == 0
    assert cost_of(file, MEASURED).seconds == pytest.approx(2 * cost_of(file).seconds, rel=0.03)


@pytest.mark.parametrize("radio", ["wifi", "none"])
def test_other_networks_ignore_the_figures_of_esp_now(tmp_path, radio):
    file = radio_pair(tmp_path)
    write_measured(tmp_path, unicast_kbps=20, unicast_loss_percent=50)
    cost = cost_of(file, MEASURED, f"radio.kind={radio}")
    assert cost.seconds == cost_of(file, f"radio.kind={radio}").seconds
    assert cost.origins.unused == ("unicast_throughput", "unicast_loss") and not cost.origins.has_measurements


def test_options_that_the_user_set_win(tmp_path):
    options = ["radio.throughput_kbps=100", "link.loss=0", "time.cycles_per_instruction=2"]
    file = radio_pair(tmp_path, experiment={"pace": "free"})
    write_measured(tmp_path, **PLANTED | {"sector_erase_us": None})
    cost = cost_of(file, MEASURED, *options)
    assert cost.elapsed_s.tolist() == cost_of(file, *options).elapsed_s.tolist()
    expected = dict.fromkeys(COMPUTING, "time.cycles_per_instruction")
    expected |= {"unicast_throughput": "radio.throughput_kbps", "unicast_loss": "link.loss"}
    assert cost.origins.values()["options"] == expected and not cost.origins.taken
    assert mentions(list(cost.origins.lines()), "set by options", "unicast loss (link.loss)")
    assert load_experiment(radio_pair(tmp_path, link={"loss": 0}), [MEASURED]).link.loss == 0


# --- records and reports ----------------------------------------------------------------------------------------------


def test_without_a_file_nothing_mentions_one(tmp_path, capsys):
    file = radio_pair(tmp_path)
    plain = load_experiment(file)
    file.write_text(file.read_text().replace("[time]\n", '[time]\nmeasured = "gone.toml"\n'))
    removed = load_experiment(file, ["time.measured=none"])
    assert removed.dumps() == plain.dumps() and "measured" not in plain.dumps() + str(plain.identity())
    found, said = run_json(capsys, file, "--set=time.measured=none")
    assert "figures" not in found and "modelled, not measured:" in said and "measured on" not in said
    assert describe_origins([("a", None), ("b", None)]) == []
    assert describe_origins([("a", "x"), ("b", "x")]) == ["Figures: x."]


def test_the_image_does_not_depend_on_the_file(tmp_path):
    write_measured(tmp_path, **PLANTED, **heap(170_000))
    file = radio_pair(tmp_path)
    assert job_of(file, MEASURED).image == job_of(file).image


def test_a_run_repeats_and_resumes_from_its_copy(tmp_path, capsys):
    file, measured = radio_pair(tmp_path), write_measured(tmp_path, **PLANTED)
    whole = gs.run(file, set={"time.measured": measured, "experiment.rounds": 6}, out=tmp_path / "whole", show=False)
    run_json(capsys, file, f"--set={MEASURED}")
    write_measured(tmp_path, **PLANTED | {"sector_erase_us": 100_000})
    assert main(["run", str(file), f"--set={MEASURED}", "--out", str(tmp_path / "run"), "--resume"]) == 2
    assert "time.measured" in capsys.readouterr().err
    measured.unlink()
    moved = shutil.move(tmp_path / "run", tmp_path / "moved")
    assert main(["run", f"{moved}/experiment.toml", "--set=experiment.rounds=6", "--out", str(moved), "--resume"]) == 0
    resumed = gs.load(moved)
    assert resumed.experiment.time == whole.experiment.time and resumed.experiment.link.loss > 0.4
    assert resumed.cost.elapsed_s.tolist() == whole.cost.elapsed_s.tolist()
    assert np.array_equal(resumed.weights(), whole.weights())
    other = write_measured(tmp_path, unicast_loss_percent=0)
    assert load_experiment(tmp_path / "moved/experiment.toml", [f"time.measured={other}"]).link.loss == 0


@pytest.mark.parametrize("value", ["measured.toml", "none", "table"])
def test_an_experiment_made_in_python_names_the_file_from_the_current_folder(tmp_path, monkeypatch, value):
    monkeypatch.chdir(tmp_path)
    sections = load_experiment(radio_pair(tmp_path)).written_values()
    write_measured(tmp_path, **PLANTED)
    expected = load_experiment("small.toml", [MEASURED]).time.measured
    sections["time"]["measured"] = expected.model_dump(exclude_none=True) if value == "table" else value
    run = gs.run(sections, out=tmp_path / "run", show=False)
    assert run.experiment.time.measured == (None if value == "none" else expected)


def test_every_report_says_what_is_measured(tmp_path, capsys):
    write_measured(tmp_path, **PLANTED, broadcast_kbps=500)
    found, said = run_json(capsys, radio_pair(tmp_path), f"--set={MEASURED}")
    figures = found["figures"]
    assert figures["measured"] == [*COMPUTING, "flash_erase", "unicast_throughput", "unicast_loss"]
    assert figures["modelled"] == ["flash_write", "free_heap", "collisions", "currents"]
    assert (figures["emulated"], figures["unused"]) == ([], ["broadcast_throughput"])
    assert figures["file"]["unicast_kbps"] == 480
    for text in said, (tmp_path / "run/report.html").read_text("utf-8"):
        assert "measured on 3 boards (firmware 0.24.0): training, sharing" in text and "not measured" not in text
        assert "modelled: flash write, free heap" in text and "link.loss = 0.506" in text
        assert "not used here: broadcast throughput" in text


def test_the_figures_of_an_emulator_never_pass_for_measurements(tmp_path, capsys):
    write_measured(tmp_path, **PLANTED, source="emulator")
    found, said = run_json(capsys, radio_pair(tmp_path), f"--set={MEASURED}", "--check-boards")
    assert found["exit_code"] == 0 and mentions(found["not_evidence"], "time.measured", "emulated boards")
    assert found["figures"]["measured"] == [] and "training" in found["figures"]["emulated"]
    assert mentions(found["warnings"], "time.measured", "emulated boards", "measure real boards")
    for text in said, (tmp_path / "run/report.html").read_text("utf-8"):
        assert "not measured, but taken from 3 emulated boards" in text
        assert "measured on" not in text and "redicted" not in text


def test_the_check_of_the_period_uses_the_measurements(tmp_path, capsys):
    """A round takes 0.39 s. With a radio that is half as fast, it takes 0.62 s, and 0.46 s without its checkpoint."""
    file = radio_pair(tmp_path, time=CLOCK | {"round_every_s": 0.42})
    write_measured(tmp_path, unicast_kbps=107)
    assert run_json(capsys, file, "--check-boards")[0]["exit_code"] == 0
    shutil.rmtree(tmp_path / "run")
    found, _ = run_json(capsys, file, "--check-boards", f"--set={MEASURED}")
    assert found["exit_code"] == 4 and mentions(found["unmet"], "period", "time.round_every_s")


def test_the_check_of_the_memory_uses_the_measured_heap(tmp_path, capsys):
    file = radio_pair(tmp_path, model={"layers": [64, 64, 10]}, experiment={"rounds": 1})
    write_measured(tmp_path, **heap(140_000))
    assert run_json(capsys, file, "--check-boards")[0]["exit_code"] == 0
    shutil.rmtree(tmp_path / "run")
    found, _ = run_json(capsys, file, "--check-boards", f"--set={MEASURED}")
    assert found["exit_code"] == 4 and mentions(found["unmet"], "ram", "40,000")


@pytest.mark.long
def test_a_study_runs_again_when_the_contents_change(tmp_path, capfd):
    pair(tmp_path, time=CLOCK)
    head = '[study]\nname = "s"\nexperiment = "small.toml"\nseeds = 1\nreferences = false\n'
    (tmp_path / "study.toml").write_text(head + '[grid]\n"time.measured" = ["none", "measured.toml"]\n')

    def study(cached, *words):
        assert main(["study", str(tmp_path / "study.toml"), "--out", str(tmp_path), "--jobs", "1", *words]) == 0
        out, err = capfd.readouterr()
        assert f"{cached} of them cached" in out + err
        return out

    for cached, erase_us in (0, 140_000), (2, 140_000), (1, 35_000):
        write_measured(tmp_path, sector_erase_us=erase_us)
        said = study(cached)
        plain_s, measured_s = np.genfromtxt(tmp_path / "table.csv", delimiter=",", names=True)["modelled_seconds"]
        assert measured_s - plain_s == pytest.approx(3 * 2 * (erase_us / 1e6 - 0.070), abs=1e-4)
    for text in said, *((tmp_path / name).read_text("utf-8") for name in ("summary.md", "report.html")):
        assert "all are modelled" in text and "flash erase; modelled: training" in text
    cases = json.loads(study(2, "--json"))["situations"][0]["cases"]
    assert sorted(case.get("figures", {}).get("measured", []) for case in cases) == [[], ["flash_erase"]]
