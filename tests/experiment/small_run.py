"""The options of a small run, and the first lines of a file of rules."""

from __future__ import annotations

from typing import Any

BASE: dict[str, dict[str, Any]] = {
    "experiment": {"name": "t", "seed": 1, "nodes": 4, "rounds": 3},
    "data": {"set": "blobs", "test_fraction": 0.02},
    "model": {"layers": [32, 10]},
    "train": {"batch": 4, "local_steps": 1, "lr": 0.1},
    "policy": {"name": "dpsgd"},
    "topology": {"kind": "full"},
}
HEAD = "from gossamer.rules import *\nclass Mine(Rules):\n"
