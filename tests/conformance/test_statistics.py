"""Running statistics, which are in the units of the inputs, count in no scale or norm of the weights (SPEC.md 6.17)."""

import numpy as np
import pytest

import gossamer as gs
from tests.conformance.test_branching_models import NORMALIZED
from tests.conformance.test_equal import assert_equal_everywhere, combination
from tests.messages import mentions

DRAW = np.random.default_rng(1)
Y = DRAW.integers(0, 4, 300)
X = DRAW.normal(0, 1, (300, 1, 16, 6)).astype(np.float32)
X[np.arange(300), :, :, Y] *= 3  # The class is the channel that moves most.
LAYERS = [
    {"kind": "conv", "filters": 8, "kernel": [1, 3]},
    {"kind": "batch_norm", "activation": "relu"},
    {"kind": "global_average_pool"},
    {"kind": "dense", "width": 4},
]


def learn(folder, unit, **policy):
    tables = {
        "experiment": {"nodes": 4, "rounds": 20, "eval_every": 20},
        "data": {"x": np.rint(X * unit), "y": Y, "scaling": "none"},
        "model": {"input": [1, 16, 6], "layers": LAYERS},
        "train": {"batch": 12, "local_steps": 8, "lr": 0.2},
        "policy": {"name": "gist"} | policy,
        "topology": {"kind": "ring"},
    }
    return gs.run(tables, out=folder, show=False)


@pytest.mark.parametrize(
    ("unit", "policy"),
    [
        (20, {"bits": 8}),
        (1000, {"bits": 32}),
        (1000, {"name": "topk", "ratio": 0.3, "bits": 8}),
        (1000, {"name": "dpsgd", "robust": "clipped"}),
        (1000, {"name": "dp_gaussian", "noise": 0.0}),
    ],
)
def test_unscaled_inputs_are_learned_without_an_option(unit, policy, tmp_path):
    run = learn(tmp_path, unit, **policy)
    assert run.final_accuracy.mean() > 0.95
    assert run.columns["messages_merged"].sum() > 0 and run.columns["messages_rejected"].sum() == 0


def test_joined_frames_with_8_bits_ruin_the_model_and_get_a_warning(tmp_path):
    run = learn(tmp_path, 20, bits=8, frames="joined")
    assert run.final_accuracy.mean() < 0.8
    assert mentions(" ".join(run.experiment.warnings()), "policy.bits", "statistics", 'frames = "independent"')


def test_a_private_node_keeps_its_statistics_to_itself(tmp_path):
    """Nothing is learned, so a node's statistics must be those that it has without neighbours."""
    tables = combination("dp_gaussian", 32, "constant") | {"model": NORMALIZED, "link": {}}
    tables["policy"]["noise"] = 0.0
    tables["train"]["lr"] = 1e-30
    private = gs.run(tables, out=tmp_path / "private", show=False)
    alone = gs.run(tables | {"policy": {"name": "local"}}, out=tmp_path / "alone", show=False)
    statistics = private.experiment.network.statistics
    assert private.weights(0)[statistics] == pytest.approx(alone.weights(0)[statistics], rel=1e-4, abs=1e-6)
    assert private.weights(0)[statistics] != pytest.approx(private.weights(1)[statistics], rel=1e-2)


@pytest.mark.parametrize("policy", [{"max_norm": 9.0}, {"robust": "clipped", "success": "equal"}])
def test_numpy_and_the_core_agree_with_joined_frames(policy, tmp_path):
    tables = combination("gist", 16, "constant") | {"model": NORMALIZED}
    tables["policy"] |= policy
    tables["experiment"] |= {"nodes": 5, "rounds": 3}
    assert_equal_everywhere(tables, tmp_path, ("numpy", "native"))
