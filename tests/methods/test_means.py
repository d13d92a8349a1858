"""A merge is a mean in every policy and method, also where a slow node gets several messages from one peer."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from gossamer.experiment._load import _CHOICES
from gossamer.rules import load
from gossamer.rules.author import Message
from gossamer.rules.methods import METHODS, source_of

NODES, PARAMETERS = 6, 68
# Each parameter is 1 on one node and 0 on the others, so it shows the weight of that node in every mean.
STARTS = np.eye(NODES)[np.arange(PARAMETERS) % NODES]
LOCKSTEP_ONLY = ("segmented_gossip", "gossipfl", "fedavg", "pens")
# These send differences or projections, in lockstep only, except jwins, which has a test below.
NO_MEAN_OF_MODELS = ("choco", "sparq", "power_gossip", "jwins")
OPTIONS: dict[str, dict[str, Any]] = {
    "dp_gaussian": {"noise": 0.0},
    "clipped_gossip": {"radius": 100.0},
    "gist": {"threshold": 1},
    # These extrapolate on purpose, outside their merge; the options switch that off.
    "quasi_global": {"beta": 0.0},
    "beer": {"gamma": 0.0},
    "d2": {"gamma": 0.0},
}


def weights_seen(folder: Path, name: str, **options: Any) -> np.ndarray:
    """Run without training; return the weights after each round, [R, P, N]."""
    seen: list[np.ndarray] = []
    is_free = name not in LOCKSTEP_ONLY
    slow = {"event": [{"at": "round 0", "do": "slow", "nodes": [5], "factor": 8.0}]}
    experiment = {
        "experiment": {"nodes": NODES, "rounds": 12, "pace": "free" if is_free else "lockstep"},
        "data": {"set": "breast_cancer", "test_max": 8},
        "model": {"layers": [30, 2, 2], "node_weights": STARTS},
        "train": {"batch": 8, "local_steps": 40, "lr": 1e-30},
        "policy": {"name": name, **options},
        "topology": {"kind": "file", "links": [[0, 1], [0, 2], [0, 3], [0, 4], [4, 5]]},
        "time": {"checkpoint_every": 0},  # They would take equally long on all nodes.
        "faults": slow if is_free else {},
    }
    gs.run(experiment, out=folder, show=False, threads=1, callback=lambda view: seen.append(view.weights_after_merge))
    return np.array(seen)


def cases() -> list[Any]:
    names = [name for name in (*_CHOICES["policy"], *METHODS) if name not in NO_MEAN_OF_MODELS]
    return [pytest.param(name, marks=() if name == "dpsgd" else pytest.mark.long) for name in names]


@pytest.mark.long
@pytest.mark.parametrize("name", cases())
def test_means_of_0_and_1_stay_between_them(name: str, tmp_path: Path) -> None:
    seen = weights_seen(tmp_path, name, **OPTIONS.get(name, {}))
    assert seen.min() >= -1e-6 and seen.max() <= 1 + 1e-6
    assert name in ("local", "beer", "d2") or np.abs(seen[-1] - STARTS).max() > 0.01, "something was merged"


def test_jwins_takes_the_mean_of_wavelet_coefficients() -> None:
    """Four models from a node's only peer, each of weight 1/2, leave none for its own. The wavelets are orthonormal."""
    program = load(source_of("jwins"))
    node = program.node({}, nodes=2, peers=1, parameters=32, rounds=1, seed=1, id=0)
    weights, sent = np.ones(32, np.float32), np.float32(np.arange(32) == 7)
    node.begin(peers=1, round=0, w=weights)
    node.call("merge", [Message(0, np.float32(1), k * sent, np.ones(32, np.bool_)) for k in (1, 2, 3, 6)])
    assert np.linalg.norm(weights) == pytest.approx(3.0)
