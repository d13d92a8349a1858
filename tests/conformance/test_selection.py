"""Ranking, sparse means, medians and Krum give numpy's bits on models of many tiles, with frames lost or not."""

import pytest

from tests.conformance.test_equal import first_difference, prepare, run

LOSSY = {"link": {"loss": 0.05, "mtu_bytes": 300}}
JOINED = {"frames": "joined"}
CASES = {
    "gist": ({"name": "gist", "threshold": 1}, {}),
    "topk": ({"name": "topk", "ratio": 0.1}, {}),
    "a median of slices that arrived": ({"name": "dpsgd", "robust": "median"}, LOSSY),
    "krum": ({"name": "krum"}, {}),
    "krum with lost messages": ({"name": "krum", "keep": 2, "bits": 8}, {"link": {"loss": 0.05}}),
    "krum among liars": ({"name": "krum", **JOINED}, {"faults": {"liars": 1, "attack": "alie"}}),
    "gist with gaps": ({"name": "gist", "threshold": 1, "bits": 4, "head": 0.3}, LOSSY),
    "gist that waits": ({"name": "gist", "threshold": 9, **JOINED}, {}),
    "gist in kernels": ({"name": "gist", "threshold": 1, "unit": "kernel"}, {}),
    "gist that diverges": ({"name": "gist", "threshold": 1}, {"train": {"lr": 1e20}}),
    "topk in one piece": ({"name": "topk", "ratio": 0.3, **JOINED}, {}),
    "topk among zeros": ({"name": "topk", "ratio": 0.97}, LOSSY),
    "topk of very few": ({"name": "topk", "ratio": 0.002, "bits": 8}, {}),
    "choco": ({"name": "choco", "ratio": 0.1, "bits": 16}, {}),
    "a mask": ({"name": "gossipfl"}, LOSSY),
    "a median of whole models": ({"name": "dpsgd", "robust": "median", **JOINED}, {}),
    "a median of ranges": ({"name": "segmented_gossip", "robust": "median", "bits": 8}, {}),
    "a trimmed mean of segments": ({"name": "gist", "threshold": 1, "robust": "trimmed", "success": "equal"}, {}),
}


@pytest.mark.long(after=4)
@pytest.mark.parametrize("case", CASES)
def test_the_core_and_numpy_agree(case, tmp_path):
    policy, changes = CASES[case]
    tables = {
        "experiment": {"name": "selection", "seed": 3, "nodes": 6, "rounds": 3},
        "data": {"set": "digits", "partition": "iid"},
        "model": {"layers": [64, 37, 10]},
        "train": {"batch": 4, "local_steps": 2, "lr": 0.1},
        "policy": policy,
        "topology": {"kind": "regular", "degree": 4},
    }
    job = prepare({name: tables.get(name, {}) | changes.get(name, {}) for name in tables | changes}, tmp_path)
    expected, found = (run(job, name, tmp_path) for name in ("numpy", "native"))
    assert first_difference(expected, found) is None
    assert sum(row["messages_merged"] + row["messages_rejected"] for rows in found for row in rows) > 0
