"""The simulator's shortcuts for whole models give numpy's weights and rows, for single nodes and for groups."""

import numpy as np
import pytest

from gossamer import twin_sim
from tests.conformance.test_equal import first_difference, prepare

RING, FULL = {"kind": "ring"}, {"kind": "full"}
BAD_LINK = {"loss": 0.2, "duplication": 0.05, "corruption": 0.05}
WITHOUT_BIAS = [{"kind": "dense", "width": 7, "bias": False, "activation": "relu"}, {"kind": "dense", "width": 10}]


def experiment(topology, nodes=11, link=None, **policy):
    return {
        "experiment": {"name": "whole", "seed": 3, "nodes": nodes, "rounds": 3},
        "data": {"set": "digits", "partition": "iid"},
        "model": {"layers": [64, 9, 10]},
        "train": {"batch": 4, "local_steps": 1, "lr": 0.3},
        "policy": {"name": "dpsgd", **policy},
        "topology": topology,
        "link": link or {},
    }


def run(job, engine, folder, threads):
    with twin_sim.open_place(job, "sim", engine, folder / f"{engine}-{threads}", threads) as place:
        place.start(0)
        rows = [place.round(number) for number in range(job.experiment.experiment.rounds)]
        return rows, place.weights().view(np.uint32)


def checked_totals(tables, folder):
    """Compare the engines, and return the sums of the columns that count messages."""
    job = prepare(tables, folder)
    expected_rows, expected_weights = run(job, "numpy", folder, 1)
    for threads in 1, 3:
        rows, weights = run(job, "native", folder, threads)
        assert first_difference(expected_rows, rows) is None
        assert np.array_equal(weights, expected_weights)
    return {fate: sum(row[f"messages_{fate}"] for own in rows for row in own) for fate in ("merged", "rejected")}


CASES = {
    "slices of floats": {},
    "slices of bytes": {"bits": 8},
    "slices of 16 bits": {"bits": 16},
    "slices of 2 bits": {"bits": 2},
    "slices that the weights fill exactly": {"link": {"mtu_bytes": 604}},
    "joined frames": {"frames": "joined"},
    "joined frames of 4 bits": {"frames": "joined", "bits": 4},
    "one slice": {"link": {"mtu_bytes": 65535}},
    "copies in one slice": {"link": {"mtu_bytes": 65535, "loss": 0.2}},
    "copies in short slices": {"link": {"mtu_bytes": 99, "loss": 0.001}},
    "copies in slices of several stretches": {"link": {"mtu_bytes": 2401, "loss": 0.1}},
    "missing slices": {"link": BAD_LINK},
    "nothing arrives of some slices": {"link": {"loss": 0.8, "mtu_bytes": 400}},
    "missing messages": {"frames": "joined", "link": BAD_LINK},
    "momentum": {"merge_momentum": 0.5, "own_weight": 0.7},
    "evicted messages": {"fifo": 9},
    "error feedback": {"bits": 8, "error_feedback": True},
}


@pytest.mark.long(after=3)
@pytest.mark.parametrize("topology", [RING, FULL], ids=["alone", "in groups"])
@pytest.mark.parametrize("case", CASES)
def test_means(case, topology, tmp_path):
    assert checked_totals(experiment(topology, **CASES[case]), tmp_path)["merged"] > 0


@pytest.mark.long
def test_more_nodes_than_fit_a_group(tmp_path):
    tables = experiment(FULL, nodes=131) | {"model": {"layers": [64, 10]}}
    tables["experiment"]["rounds"] = 1
    assert checked_totals(tables, tmp_path)["merged"] == 131 * 130


def test_groups_whose_nodes_differ_in_their_messages_and_memory(tmp_path):
    tables = experiment({"kind": "watts_strogatz", "degree": 10, "rewire": 0.5}, nodes=23)
    tables |= {"churn": {"away": 0.1, "span": 1}, "boards": {"groups": [{"nodes": "0-2", "frugal": True}]}}
    assert checked_totals(tables, tmp_path)["merged"] > 0


def test_the_checksum_of_a_layer_without_biases(tmp_path):
    tables = experiment(RING) | {"model": {"input": [8, 8, 1], "layers": WITHOUT_BIAS}}
    assert checked_totals(tables, tmp_path)["merged"] == 3 * 11 * 2


@pytest.mark.parametrize("frames", ["independent", "joined"])
@pytest.mark.parametrize("bits", [32, 16])
def test_honest_models_beyond_the_bound_are_rejected(frames, bits, tmp_path):
    tables = experiment(RING, frames=frames, bits=bits, max_norm=1.0)
    assert checked_totals(tables, tmp_path) == {"merged": 0, "rejected": 3 * 11 * 2}


@pytest.mark.parametrize("link", [{}, {"mtu_bytes": 65535}], ids=["slices", "one frame"])
@pytest.mark.parametrize("lie_factor", [0.01, 100.0])
def test_lent_weights_beside_the_copies_of_liars(lie_factor, link, tmp_path):
    tables = experiment(FULL, link=link, max_norm=50.0)
    tables["faults"] = {"liars": 2, "lie": "noise", "lie_factor": lie_factor}
    assert checked_totals(tables, tmp_path)["rejected"] == (3 * 2 * 10 if lie_factor > 1 else 0)


@pytest.mark.parametrize("name", ["epidemic", "segmented_gossip"])
def test_other_policies_that_lend_their_weights(name, tmp_path):
    tables = experiment(FULL, name=name, **{"segments": 1} if name == "segmented_gossip" else {"fanout": 2})
    assert checked_totals(tables | {"churn": {"away": 0.3, "span": 1}}, tmp_path)["merged"] > 0


@pytest.mark.parametrize("saved", [1, 2])
def test_a_checkpoint_holds_the_weights_whichever_array_they_are_in(saved, tmp_path):
    job = prepare(experiment(RING), tmp_path)
    with twin_sim.open_place(job, "sim", "native", tmp_path, 1) as place:
        place.start(0)
        for number in range(saved):
            place.round(number)
        place.save()
    with twin_sim.open_place(job, "sim", "native", tmp_path, 1) as place:
        assert place.start(saved) == saved
        for number in range(saved, 3):
            place.round(number)
        assert np.array_equal(place.weights().view(np.uint32), run(job, "numpy", tmp_path, 1)[1])


@pytest.mark.long(after=1)
@pytest.mark.parametrize("optimizer", [{}, {"momentum": 0.9}, {"optimizer": "adam"}], ids=["plain", "momentum", "adam"])
@pytest.mark.parametrize(("batch", "steps", "lr"), [(1, 9, 1e30), (2, 1, 3.4e38), (16, 3, 1e30)])
def test_a_diverged_perceptron_goes_back_to_the_weights_of_its_start(optimizer, batch, steps, lr, tmp_path):
    """The simulator saves those weights only once it sees that the round may diverge."""
    tables = experiment(RING, nodes=3) | {"model": {"layers": [64, 100, 10]}}
    tables["train"] = {"batch": batch, "local_steps": steps, "lr": lr, **optimizer}
    job = prepare(tables, tmp_path)
    expected_rows, expected_weights = run(job, "numpy", tmp_path, 1)
    rows, weights = run(job, "native", tmp_path, 1)
    assert any(row["diverged"] for of_round in expected_rows for row in of_round)
    assert first_difference(expected_rows, rows) is None
    assert np.array_equal(weights, expected_weights)


ROBUST = {
    "median": {"robust": "median"},
    "trimmed mean of joined frames": {"robust": "trimmed", "trim": 2, "frames": "joined"},
    "clipped": {"robust": "clipped"},
    "krum": {"name": "krum"},
}


@pytest.mark.long(after=2)
@pytest.mark.parametrize("link", [{}, BAD_LINK], ids=["clean links", "bad links"])
@pytest.mark.parametrize("case", ROBUST)
def test_robust_merges_read_the_weights_as_they_were_sent(case, link, tmp_path):
    tables = experiment(FULL, nodes=7, link=link, **ROBUST[case])
    assert checked_totals(tables | {"faults": {"liars": 1, "lie": "noise"}}, tmp_path)["merged"] > 0


def test_a_message_with_missing_slices_takes_the_place_of_a_rejected_one(tmp_path):
    tables = experiment(FULL, link={"loss": 0.3, "mtu_bytes": 400}, max_norm=50.0)
    tables["faults"] = {"liars": 3, "lie": "noise", "lie_factor": 100.0}
    totals = checked_totals(tables, tmp_path)
    assert totals["rejected"] > 0
    assert totals["merged"] > 0


SHARING = """
from gossamer.rules import *

class Mine(Rules):
    other = scratch(f32, "parameters")

    def share(self):
        self.pack(1.0)
        self.send(0)
        {change}
        self.send(1)
"""


@pytest.mark.parametrize(
    "change", ["self.w *= 0.5", "self.other = 0.5 * self.w; self.pack(1.0, self.other)"], ids=["weights", "message"]
)
def test_rules_that_go_on_after_sending_their_weights(change, tmp_path):
    (tmp_path / "mine.py").write_text(SHARING.format(change=change))
    assert checked_totals(experiment(RING, name="mine.py:Mine"), tmp_path)["merged"] == 3 * 11 * 2


HEARING = """
from gossamer.rules import *

class Mine(Rules):
    fields = kept(f32, 1.0)

    def share(self):
        self.pack(self.node + 1.0)
        self.send_all()

    def heard(self, place, field):
        self.fields += field

    def own_weight(self, others):
        return self.fields
"""


def test_rules_hear_the_field_of_lent_weights_whose_first_slice_is_lost(tmp_path):
    (tmp_path / "mine.py").write_text(HEARING)
    tables = experiment(RING, link={"loss": 0.5, "mtu_bytes": 400}, name="mine.py:Mine", frames="independent")
    assert checked_totals(tables, tmp_path)["merged"] > 0
