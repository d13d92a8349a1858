"""The engine torch runs the experiments of the other engines, and agrees with the firmware core."""

import numpy as np
import pytest

import gossamer as gs
from gossamer.rules import Rules

pytest.importorskip("torch")
pytestmark = pytest.mark.long

BASE = {
    "experiment": {"nodes": 4, "rounds": 3},
    "data": {"set": "digits", "test_max": 20, "samples_per_node": 20},
    "model": [64, 6, 10],
    "train": {"batch": 4, "local_steps": 2, "lr": 0.1},
    "policy": "dpsgd",
    "topology": "ring",
}
LAYERS = [
    {"kind": "conv", "filters": 4, "kernel": [3, 2], "stride": 2, "padding": "same", "name": "first"},
    {"kind": "batch_norm", "activation": "relu"},
    {"kind": "depthwise", "kernel": 3, "padding": "same"},
    {"kind": "hard_swish"},
    {"kind": "add", "from": "first"},
    {"kind": "channel_dropout", "rate": 0.25},
    {"kind": "max_pool", "size": 3, "stride": 1, "padding": "same"},
    {"kind": "group_norm", "groups": 2},
    {"kind": "average_pool", "size": 3, "stride": 2, "padding": "same"},
    {"kind": "tanh"},
    {"kind": "flatten"},
    {"kind": "dropout", "rate": 0.25},
    {"kind": "dense", "width": 10},
]
CNN = {"input": [8, 8, 1], "layers": LAYERS}
CASES = {
    "layers": {"model": CNN, "train": {**BASE["train"], "weight_decay": 0.01, "momentum": 0.5}},
    "frozen layers": {"model": CNN, "train": {**BASE["train"], "trainable": 2}},
    "a second gradient with the same dropout": {"model": CNN, "policy": "dfedsam"},
    "a second model": {"model": CNN, "policy": "ditto"},
    "gist": {"policy": {"name": "gist", "score": "fisher", "success": "verified"}, "schedule": "adastair"},
    "scores of samples": {"policy": {"name": "gist", "score": "sample_fisher"}},
    "a server": {"policy": "fedavg", "link": {"loss": 0.2}, "churn": {"away": 0.3}},
    "an attack": {"policy": {"name": "dpsgd", "robust": "median"}, "faults": {"liars": 1, "attack": "alie"}},
    "free pace": {"experiment": {**BASE["experiment"], "pace": "free"}},
    "autoencoder": {"model": [64, 6, 64], "train": {**BASE["train"], "task": "autoencoder"}},
    "divergence": {"train": {**BASE["train"], "weight_decay": 1e30}},
}


class Smoothing(Rules):
    def see_gradient(self):
        self.targets[:] = 0.9 * self.targets + 0.01
        self.compute()


@pytest.mark.parametrize("name", [*CASES, "targets"])
def test_pytorch_agrees_with_the_core(name, tmp_path):
    tables = BASE | CASES.get(name, {"schedule": Smoothing})
    core, own = (gs.run(tables, engine=one, out=tmp_path / one, show=False, threads=1) for one in ("native", "torch"))
    assert own.info["engine"] == "torch"
    np.testing.assert_allclose(own.weights(), core.weights(), atol=2e-5)
    for column in ("train_loss", "val_loss", "test_loss", "bytes_sent", "messages_merged", "diverged"):
        np.testing.assert_allclose(own.columns[column], core.columns[column], rtol=1e-4, err_msg=column)
    assert gs.compare(core, own).agree
