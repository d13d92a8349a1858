"""Independent frames: the same bits and counts in every place, and what they do for learning on a lossy radio."""

import random

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.errors import ExperimentError
from gossamer.record import read_run
from tests.conformance.random_experiments import BITS, POLICIES, random_cnn_experiment, random_experiment
from tests.conformance.test_branching_models import NORMALIZED
from tests.conformance.test_equal import assert_equal_everywhere, combination, first_difference, prepare, run
from tests.messages import mentions
from tests.sim.journals import BAD_LINKS, run_free

BAD_LINK = {"loss": 0.3, "duplication": 0.1, "corruption": 0.05, "mtu_bytes": 131}
IN_PROCESS = ("numpy", "native")


def independent(tables, **policy):
    tables["link"] = tables.get("link", {}) | {"mtu_bytes": max(tables.get("link", {}).get("mtu_bytes", 1024), 86)}
    return tables | {"policy": tables["policy"] | {"frames": "independent"} | policy}


def small(name, bits, **policy):
    tables = combination(name, bits, "constant") | {"model": {"layers": [64, 5, 10]}, "link": BAD_LINK}
    tables["experiment"] |= {"nodes": 5, "rounds": 3}
    return independent(tables, **policy)


@pytest.mark.parametrize("name", POLICIES[:-1])
def test_every_policy(name, tmp_path):
    assert_equal_everywhere(small(name, BITS[POLICIES.index(name) % len(BITS)]), tmp_path, IN_PROCESS)


LIARS = {"faults": {"liars": 2, "lie": "noise", "lie_factor": 1.0}}
CASES = {
    "a unit in several frames": small("gist", 16, unit="layer", segments=2, success="verified"),
    "error feedback": small("gist", 4, unit="kernel", error_feedback=True, score="pending", head=0.3),
    "rejected by what arrived": small("gist", 8, max_norm=4.5, fifo=3, threshold=3) | LIARS,
    "a median": small("dpsgd", 32, robust="median") | LIARS,
    "a server that hears nobody": small("fedavg", 8) | {"link": BAD_LINK | {"loss": 0.7}},
    "own merge": small("tinygist_sdfa", 8, max_norm=6.5, threshold=1) | LIARS,
    "own merge with senders": small("pens", 16, max_norm=9.5) | LIARS,
    "own arrays with an index": small("jwins", 8),
    "statistics": small("gist", 2, robust="clipped", success="equal") | {"model": NORMALIZED},
    "statistics at a server": small("fedavg", 4) | {"model": NORMALIZED},
    "frugal": small("dpsgd", 32, max_norm=3.0) | LIARS | {"boards": {"groups": [{"nodes": "0-3", "frugal": True}]}},
}


@pytest.mark.long(after=3)
@pytest.mark.parametrize("case", CASES)
def test_options(case, tmp_path):
    job = prepare(CASES[case], tmp_path)
    expected, found = (run(job, name, tmp_path) for name in IN_PROCESS)
    assert first_difference(expected, found) is None
    totals = {fate: sum(row[f"messages_{fate}"] for rows in found for row in rows) for fate in ("merged", "rejected")}
    assert totals["merged"] > 0
    assert (totals["rejected"] > 0) == ("max_norm" in CASES[case]["policy"])


@pytest.mark.long
@pytest.mark.parametrize("case", ["error feedback", "rejected by what arrived", "statistics", "frugal"])
def test_processes_agree(case, tmp_path):
    assert_equal_everywhere(CASES[case], tmp_path, ("native", "host"))


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(30))
@pytest.mark.parametrize("draw", [random_experiment, random_cnn_experiment])
def test_random_experiments(draw, seed, tmp_path):
    tables = draw(seed)
    tables["link"]["mtu_bytes"] = random.Random(seed).choice([86, 87, 250, 1024, 4096])
    if "layers" in tables["model"] and "input" not in tables["model"]:
        tables["model"]["layers"] = [64, *(1 + width // 10 for width in tables["model"]["layers"][1:-1]), 10]
    assert_equal_everywhere(independent(tables), tmp_path)


@pytest.mark.long
@pytest.mark.realtime
def test_a_free_run_with_frames_that_overtake_each_other_loses_none_and_is_replayed(tmp_path):
    frames = "policy.frames=independent", "link.mtu_bytes=200", "experiment.rounds=8"
    folder = run_free(tmp_path / "run", *BAD_LINKS, "link.delay_ms=2.0", "link.jitter_ms=2.0", *frames)
    assert read_run(folder).columns["dropped_reassembly"].sum() == 0
    assert main(["experiment", "replay", str(folder)]) == 0


def learn(folder, loss, **policy):
    """Run nodes that each have three classes, and whose messages take about twenty frames."""
    tables = {
        "experiment": {"nodes": 8, "rounds": 30, "eval_every": 30},
        "data": {"set": "digits", "partition": "labels", "labels_per_node": 3},
        "model": {"layers": [64, 64, 10]},
        "train": {"batch": 16, "local_steps": 10, "lr": 0.2},
        "policy": {"name": "dpsgd", "bits": 32} | policy,
        "topology": {"kind": "full"},
        "link": {"loss": loss},
    }
    return gs.run(tables, out=folder, show=False)


def test_a_fifth_of_the_frames_lost_costs_under_two_points_and_few_bytes(tmp_path):
    whole, sliced = learn(tmp_path / "whole", 0.0, frames="joined"), learn(tmp_path / "sliced", 0.2)
    broken = learn(tmp_path / "broken", 0.2, frames="joined")
    assert sliced.final_accuracy.mean() > whole.final_accuracy.mean() - 0.02 > broken.final_accuracy.mean() + 0.2
    assert 1 < sliced.columns["bytes_sent"].sum() / whole.columns["bytes_sent"].sum() < 1.05
    assert mentions(" ".join(broken.warnings), "% of the messages arrived", 'frames = "independent"')
    assert not sliced.warnings


def test_without_loss_or_quantization_the_weights_are_those_of_joined_frames(tmp_path):
    whole, sliced = learn(tmp_path / "whole", 0.0), learn(tmp_path / "sliced", 0.0, frames="independent")
    assert np.array_equal(whole.columns["weights_crc"], sliced.columns["weights_crc"])


def test_a_frame_that_is_too_small_is_refused_with_the_size_that_works(tmp_path):
    tables = small("gist", 32, unit="kernel")
    with pytest.raises(ExperimentError, match=r"link\.mtu_bytes.*is 85.*86 or more"):
        prepare(tables | {"link": {"mtu_bytes": 85}}, tmp_path)
    assert_equal_everywhere(tables | {"link": {"mtu_bytes": 86}}, tmp_path, IN_PROCESS)


def test_rules_that_could_not_tell_what_was_lost_are_refused(tmp_path):
    with pytest.raises(ExperimentError, match=r"policy\.frames.*GradientTracking.*pack_units"):
        prepare(small("gradient_tracking", 32), tmp_path)
