"""List the experiments that the cost table is fitted on (CASES), and others that it is judged on (HELD_OUT).

All are changes of `calibration.toml`. Those of CASES have two or three nodes that all know each other, and draws that
can only end in one way: so the work of every phase is known.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Final

BASE: Final = Path(__file__).with_name("calibration.toml")


def _picture(*layers: str) -> tuple[str, ...]:
    listed = ", ".join(f"{{{layer}}}" for layer in (*layers, 'kind="dense", width=10'))
    return "model.input=[8, 8, 1]", f"model.layers=[{listed}]"


def _policy(name: str, *options: str) -> tuple[str, ...]:
    return (f'policy.name="{name}"', *(f"policy.{option}" for option in options))


_CONV: Final = 'kind="conv", filters=8, kernel=3, padding="same", activation="relu"'

CASES: Final[Mapping[str, tuple[str, ...]]] = {
    # Perceptrons.
    "dense": (),
    "dense deep": ("model.layers=[64, 48, 24, 10]",),
    "dense odd": ("model.layers=[64, 17, 13, 10]", "train.batch=5"),
    "dense one": ("model.layers=[64, 10]", "train.batch=1", "train.local_steps=9"),
    "dense two": ("model.layers=[64, 22, 10]", "train.batch=2"),
    "dense batch": ("model.layers=[64, 12, 10]", "train.batch=24"),
    "dense float": ('data.set="breast_cancer"', "model.layers=[30, 9, 2]"),
    "dense float odd": ('data.set="breast_cancer"', "model.layers=[30, 21, 2]", "train.batch=13"),
    "momentum": ("train.momentum=0.9",),
    "decay": ("train.weight_decay=0.01", "model.layers=[64, 20, 10]"),
    "momentum and decay": ("train.momentum=0.9", "train.weight_decay=0.01", "train.batch=3"),
    "adam": ('train.optimizer="adam"', "train.lr=0.01"),
    "adam wide": ('train.optimizer="adam"', "train.lr=0.01", "model.layers=[64, 40, 10]", "train.batch=2"),
    "rare test": ("experiment.eval_every=2",),
    # Layers, sample by sample.
    "flat": _picture('kind="flatten"', 'kind="dense", width=19, activation="relu"'),
    "flat float": (
        'data.set="breast_cancer"',
        "model.input=[1, 1, 30]",
        'model.layers=[{kind="flatten"}, {kind="dense", width=2}]',
    ),
    "flat wide": _picture('kind="flatten"', 'kind="dense", width=40, activation="relu"', 'kind="dense", width=11'),
    "conv": _picture(_CONV),
    "conv deep": _picture(_CONV, 'kind="conv", filters=6, kernel=3'),
    "conv odd": _picture(
        'kind="conv", filters=5, kernel=3, stride=2, padding="same"', 'kind="conv", filters=7, kernel=2'
    ),
    "conv point": _picture(
        _CONV, 'kind="conv", filters=12, kernel=1, activation="relu"', 'kind="conv", filters=3, kernel=1'
    ),
    "conv large": _picture('kind="conv", filters=4, kernel=5, padding="same"', 'kind="conv", filters=9, kernel=5'),
    "conv groups": _picture(
        _CONV, 'kind="conv", filters=8, kernel=3, groups=2', 'kind="conv", filters=12, kernel=3, groups=4'
    ),
    "depthwise": _picture(_CONV, 'kind="conv", filters=8, kernel=3, groups=8'),
    "depthwise wide": _picture(
        'kind="conv", filters=14, kernel=1',
        'kind="conv", filters=14, kernel=3, groups=14, padding="same", stride=2',
        'kind="conv", filters=14, kernel=2, groups=14',
    ),
    "norm": _picture(_CONV, 'kind="group_norm", groups=2'),
    "norm wide": _picture(
        'kind="group_norm", groups=1', 'kind="conv", filters=12, kernel=2, stride=2', 'kind="group_norm", groups=12'
    ),
    "max pool": _picture(_CONV, 'kind="max_pool", size=2'),
    "max pool large": _picture(_CONV, 'kind="max_pool", size=4'),
    "max pool wide": _picture(
        'kind="max_pool", size=3, stride=1', _CONV, 'kind="max_pool", size=3, stride=2, padding="same"'
    ),
    "average pool": _picture(_CONV, 'kind="average_pool", size=2'),
    "average pool wide": _picture(
        'kind="conv", filters=3, kernel=2',
        'kind="average_pool", size=3, stride=1',
        'kind="average_pool", size=2, stride=2',
    ),
    "add": _picture(f'{_CONV}, name="first"', 'kind="conv", filters=8, kernel=1', 'kind="add", from="first"'),
    "dropout": _picture(_CONV, 'kind="dropout", rate=0.2', 'kind="flatten"', 'kind="dropout", rate=0.5'),
    # Policies.
    "dpsgd 32": _policy("dpsgd", "bits=32"),
    "dpsgd 16": (*_policy("dpsgd", "bits=16"), "model.layers=[64, 11, 10]"),
    "dpsgd 8": _policy("dpsgd", "bits=8"),
    "dpsgd 4": (*_policy("dpsgd", "bits=4"), "model.layers=[64, 40, 10]"),
    "dpsgd 1": _policy("dpsgd", "bits=1"),
    "dpsgd feedback": _policy("dpsgd", "bits=8", "error_feedback=true"),
    "dpsgd three": (*_policy("dpsgd", "bits=16"), "experiment.nodes=3"),
    "dpsgd small frames": (*_policy("dpsgd", "bits=8"), "link.mtu_bytes=128"),
    "dpsgd open": (*_policy("dpsgd", "bits=32"), "link.auth=false", "link.mtu_bytes=256"),
    "fedavg": (*_policy("fedavg", "bits=8"), "model.layers=[64, 10]"),
    "gossipfl": _policy("gossipfl", "ratio=0.3", "reuse_after=1"),
    "gossipfl half": (*_policy("gossipfl", "ratio=0.6", "bits=8", "reuse_after=1"), "model.layers=[64, 40, 10]"),
    "topk": _policy("topk", "ratio=0.05", "bits=8"),
    "topk half": (*_policy("topk", "ratio=0.5"), "model.layers=[64, 12, 10]"),
    "gist": _policy("gist", "segments=4", "sends=1", "threshold=1", "bits=8"),
    "gist whole": (*_policy("gist", "segments=1", "sends=3", "threshold=1"), "model.layers=[64, 12, 10]"),
    "gist kernels": _policy("gist", 'unit="kernel"', "segments=3", "sends=1", "threshold=1", "bits=8"),
    "gist channels": _policy("gist", 'unit="channel"', "segments=1", "sends=1", "threshold=1"),
    "gist average": _policy("gist", 'score="fisher"', "segments=1", "sends=2", "threshold=1", "bits=16"),
    "gist verified": _policy("gist", 'success="verified"', "segments=1", "sends=2", "threshold=1", "bits=8"),
    "segmented": _policy("segmented_gossip", "segments=5", "pulls=1", "bits=8"),
    "segmented fine": (*_policy("segmented_gossip", "segments=20", "pulls=1"), "model.layers=[64, 20, 10]"),
}

HELD_OUT: Final[Mapping[str, tuple[str, ...]]] = {
    "wide dense": ("model.layers=[64, 60, 30, 10]", "train.batch=12", *_policy("dpsgd", "bits=8")),
    "narrow dense": ("model.layers=[64, 7, 10]", "train.batch=32", "train.momentum=0.5", *_policy("topk", "ratio=0.2")),
    "gist": (
        "experiment.nodes=6",
        "model.layers=[64, 32, 10]",
        "train.batch=16",
        *_policy("gist", "segments=5", "sends=7", "threshold=1", "bits=8"),
    ),
    "segmented": (
        "experiment.nodes=5",
        *_policy("segmented_gossip", "segments=8", "pulls=2", "bits=16"),
    ),
    "cnn": (
        *_picture(
            _CONV,
            'kind="max_pool", size=2',
            'kind="conv", filters=16, kernel=3, padding="same", activation="relu"',
            'kind="max_pool", size=2',
            'kind="dropout", rate=0.1',
        ),
        'train.optimizer="adam"',
        "train.lr=0.01",
        "train.batch=16",
        *_policy("gist", 'unit="kernel"', "segments=1", "sends=2", "threshold=1", "bits=8"),
    ),
    "separable": (
        *_picture(
            'kind="conv", filters=10, kernel=3, stride=2, padding="same"',
            'kind="group_norm", groups=5',
            'kind="conv", filters=10, kernel=3, groups=10, padding="same", activation="relu"',
            'kind="conv", filters=20, kernel=1, activation="relu"',
            'kind="average_pool", size=4',
        ),
        "train.batch=6",
        *_policy("epidemic", "fanout=1", "bits=4"),
    ),
}
