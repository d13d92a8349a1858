"""Branches, explicit padding, batch normalization and deep models have the same bits in every place, and export."""

import random

import numpy as np
import pytest

import gossamer as gs
from gossamer.codegen.inspection import host
from gossamer.codegen.program import Settings, compile_graph
from gossamer.codegen.quantization.quantize import quantize_network
from gossamer.fleet.config.fleet import load_fleet
from gossamer.spec import nn
from gossamer.spec.image import parse_image
from gossamer.twin_emu import EmuPlace
from tests.conformance.random_models import branching_network, random_branching_model
from tests.conformance.test_equal import assert_equal_everywhere, first_difference, prepare, run
from tests.fleet.sensors import write_fleet
from tests.messages import mentions

POLICIES = [
    *({"name": "gist", "threshold": 1, "unit": unit, "segments": 2} for unit in ("kernel", "channel", "chunk")),
    {"name": "dpsgd", "bits": 4},
    {"name": "dfedsam"},  # computes a second gradient in each step
]
NORMALIZED = {
    "input": [8, 8, 1],
    "layers": [
        {"kind": "dense", "width": 24, "bias": False},
        {"kind": "batch_norm", "activation": "relu"},
        {"kind": "dense", "width": 10},
    ],
}


def tables(seed, parts=5):
    return {
        "experiment": {"name": "branching", "seed": seed, "nodes": 2, "rounds": 2},
        "data": {"set": "digits", "validation": 0.005, "test_fraction": 0.006},
        "model": random_branching_model(random.Random(seed), (8, 8, 1), 10, parts),
        "train": {"batch": 3, "local_steps": 2, "lr": 0.01, "optimizer": "adam", "weight_decay": 0.01},
        "policy": POLICIES[seed % len(POLICIES)],
        "topology": {"kind": "full"},
    }


@pytest.mark.long
@pytest.mark.slow(after=10)
@pytest.mark.parametrize("seed", range(40))
def test_numpy_native_and_host_agree(seed, tmp_path):
    assert_equal_everywhere(tables(seed), tmp_path)


def emulated(job, folder, wide_loads=False):
    with EmuPlace(job, folder, wide_loads=wide_loads) as place:
        place.start(0)
        return [place.round(number) for number in range(2)]


@pytest.mark.long
@pytest.mark.slow(after=2)
@pytest.mark.parametrize("seed", [seed for seed in range(15) if seed % len(POLICIES) != 4])
def test_emulated_nodes_agree(seed, tmp_path):
    job = prepare(tables(seed, 7), tmp_path)
    assert first_difference(run(job, "numpy", tmp_path), emulated(job, tmp_path, wide_loads=seed % 2 == 1)) is None


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("place", ["native", "host", "emu"])
def test_a_deep_model_agrees(place, tmp_path):
    layers = [{"kind": "dense", "width": 6, "name": "sum0"}]
    for block in range(84):
        layers += [{"kind": "dense", "width": 6, "bias": False}, {"kind": "batch_norm", "activation": "relu"}]
        layers.append({"kind": "add", "from": f"sum{block}", "name": f"sum{block + 1}"})
    layers += [{"kind": "batch_norm"}, {"kind": "dropout", "rate": 0.1}, {"kind": "dense", "width": 10}]
    train = {"batch": 3, "local_steps": 2, "lr": 1e-4}  # Adam's state would not fit an emulated node.
    job = prepare(tables(4) | {"model": {"input": [8, 8, 1], "layers": layers}, "train": train}, tmp_path)
    assert parse_image(job.image).config == job.config and job.config["layers"] == 256
    found = emulated(job, tmp_path) if place == "emu" else run(job, place, tmp_path)
    assert first_difference(run(job, "numpy", tmp_path), found) is None
    assert not found[-1][0]["diverged"] and found[0][0]["weights_crc"] != found[1][0]["weights_crc"]


@pytest.mark.long
@pytest.mark.slow(after=6)
@pytest.mark.parametrize("seed", range(30))
def test_the_int8_export_follows_the_float_model(seed):
    network, flat = branching_network(seed, frozen_share=0)
    x = np.random.default_rng(seed).normal(size=(30, network.model.input.numbers)).astype(np.float32)
    graph = quantize_network(network, flat, x, "model")
    (model,) = host.build([compile_graph(graph, Settings(name="model"), "model")])
    (given,), (output,) = graph.inputs, graph.outputs
    stored = np.clip(np.rint(x / given.scale) + given.zero_point, -128, 127).astype(np.int8)
    found = np.stack([model.invoke([row.reshape(given.shape)])[0].ravel() for row in stored]).astype(float)
    expected = nn.forward(network, flat[:, None], x.T[:, :, None])[..., 0].T
    assert np.linalg.norm((found - output.zero_point) * output.scale - expected) < 0.08 * np.linalg.norm(expected)


@pytest.mark.long
@pytest.mark.parametrize("policy", ["dpsgd", "fedbn"])
def test_only_fedbn_keeps_the_normalization_local(policy, tmp_path):
    sections = tables(0) | {"model": NORMALIZED, "policy": {"name": policy}}
    assert_equal_everywhere(sections, tmp_path, ("numpy", "native"))
    first, second = gs.run(sections, out=tmp_path / "run", show=False).weights().T
    local = range(64 * 24, 68 * 24) if policy == "fedbn" else ()
    assert np.flatnonzero(first != second).tolist() == list(local)


@pytest.mark.parametrize(
    ("policy", "warns"),
    [
        ({"name": "dpsgd", "bits": 4}, False),
        ({"name": "dpsgd", "bits": 8, "frames": "joined"}, True),
        ({"name": "dpsgd", "bits": 16, "frames": "joined"}, False),
        ({"name": "fedbn", "bits": 4, "frames": "joined"}, False),
        ({"name": "beer", "bits": 8, "frames": "joined"}, True),
    ],
)
def test_statistics_that_share_a_scale_are_warned_of(policy, warns):
    experiment = gs.check(tables(0) | {"model": NORMALIZED, "policy": policy})
    assert any("share a scale" in warning for warning in experiment.warnings()) == warns


def test_statistics_never_share_a_scale_by_default():
    with pytest.raises(gs.GossamerError, match=r"policy\.bits.*share a scale.*16 bits"):
        gs.check(tables(0) | {"model": NORMALIZED, "policy": {"name": "beer", "bits": 8}})  # It needs whole messages.


def test_batch_normalization_folds_away_in_an_export():
    model = gs.check(tables(0) | {"model": NORMALIZED}).network
    flat = np.random.default_rng(1).normal(size=model.parameters).astype(np.float32)  # with negative variances
    graph = quantize_network(nn.Network(model), flat, np.eye(64, dtype=np.float32), "model")
    assert [operator.kind for operator in graph.operators] == ["RESHAPE", "FULLY_CONNECTED", "FULLY_CONNECTED"]
    assert np.isfinite(graph.outputs[0].scale)


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({"train": {"batch": 1, "local_steps": 1, "lr": 0.1}}, ("train.batch", "one number per channel")),
        ({"boards": [{"frugal": True}], "policy": {"name": "dpsgd"}}, ("frugal", "whole batch")),
    ],
)
def test_batch_normalization_needs_a_batch(changes, said):
    with pytest.raises(gs.ExperimentError) as caught:
        gs.check(tables(0) | {"model": NORMALIZED} | changes)
    assert mentions(str(caught.value), *said, "group_norm")


@pytest.mark.parametrize(
    ("layer", "said"), [('{kind="batch_norm"}', "group_norm"), ('{kind="dense",width=4,bias=false}', "bias")]
)
def test_a_fleet_refuses_the_layers_of_experiments(layer, said, tmp_path):
    with pytest.raises(gs.ExperimentError, match=said):
        load_fleet(write_fleet(tmp_path / "fleet", 10, ()), [f'model.layers=[{layer},{{kind="dense",width=3}}]'])
