"""Say what an option meant where a record lacks it. Rows may be added to this table, but none ever changes.

A record never gets today's defaults, and a trial's digest leaves out exactly these values. So a default can change
without altering a stored run, or reusing a trial that was computed with the former one. An option without a row was
either always recorded, or is off when it is missing. Give it a row before it gets a default.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from contextlib import suppress
from typing import Any, Final

from gossamer.errors import GossamerError
from gossamer.experiment.frames import can_have_independent_frames, scales_statistics
from gossamer.experiment.rules_needs import drains
from gossamer.experiment.setup import Setup

_CONSTANT: Final[Mapping[str, Any]] = {
    "data.decimal": "auto",
    "data.score_on": "test",
    "model.width": 1.0,
    "model.norm": "group",
    "model.blocks": 6,
    "model.layers.bias": True,
    "model.layers.epsilon": 1e-5,
    "model.layers.momentum": 0.1,
    "model.layers.slope": 0.0,
    "train.task": "classification",
    "topology.one_peer": False,
    "radio.kind": None,
    "time.checkpoint_every": 1,
    "time.measured.format": 1,
    "boards.groups.merge_among": "all",
    "energy.wait": "listen",
    "energy.volts": 3.3,
    "emu.on_loss": "continue",
    "emu.patience_s": 600.0,
    "emu.broker": "none",
    "emu.shaping": "none",
    "emu.backend": "process",
    "emu.machine": "kc705",
    "emu.clock": "real",
    "emu.memory_mib": 128,
    "emu.cpus": 1.0,
    "emu.return_s": 300.0,
    "emu.log_mib": 1024,
    "hil.on_loss": "stop",
    "hil.patience_s": 60.0,
    "hil.broker": "none",
    "hil.shaping": "none",
    "hil.backend": "lines",
    "hil.return_s": 60.0,
    "hil.clock_mhz": 160,
}
_TASK_OPTIONS: Final[Mapping[str | None, Mapping[str, Any]]] = {
    "regression": {"standardize": True},
    "multi_label": {"positive_weight": 1.0},
    "detection": {"object_weight": 10.0, "tolerance": 1.0},
}
_CYCLE_TABLES: Final[Mapping[int | None, int]] = {1: 1, 2: 1, 3: 1, 4: 1, 5: 2}  # By revision; later ones had 3.
_BATTERIES_REPRICED: Final = 14
# These defaults changed with this revision. Earlier records state the limit, so a record without it has none.
NEW_DEFAULTS_REVISION: Final = 15
_CHANGED: Final = ("policy.frames", "radio.kind", "time.checkpoint_every", "emu.clock")
FORMER_MAX_NORM: Final = 1000.0


def revision_of(record: Mapping[str, Any]) -> int:
    """Return the revision that computed a run or a trial, from its `run.json` or its arrays."""
    return int(record.get("reading", 1))


def unstated(experiment: Setup, revision: int | None = None) -> dict[str, Any]:
    """Return what the missing options of a record mean, by full name; without a `revision`, in a trial's digest."""
    found = {
        **_CONSTANT,
        "data.test_max": max(1, 20_000_000 // experiment.experiment.nodes),
        **{f"train.task_options.{key}": value for key, value in _TASK_OPTIONS.get(experiment.train.task, {}).items()},
        "policy.frames": "joined",
        "time.cycle_table": _CYCLE_TABLES.get(revision, 3),
    }
    if revision and revision < _BATTERIES_REPRICED and drains(experiment) and experiment.time.measured is None:
        found["time.cycle_table"] = 1
    with suppress(GossamerError):  # A run can be looked at without its rule files.
        if scales_statistics(experiment) and can_have_independent_frames(experiment):
            found["policy.frames"] = "independent"
    if "hold_out" not in experiment.data.unused():
        found["data.hold_out"] = "random"
    if experiment.data.kind == "fleet":
        found["data.fleet_weights"] = False
    if experiment.train.is_private:
        found |= {"train.dp_delta": 1e-5, "train.dp_clip": 1.0}
    # Other policies may have options of these names, with their own meanings.
    if experiment.policy.name == "gist":
        found["policy.probes"] = 10
    if "everybody" in type(experiment.policy).model_fields:
        found |= {"policy.everybody": False, "policy.asks": False}
    return found


def former_defaults(experiment: Setup) -> dict[str, Any]:
    """Return the values that the options which an experiment does not state had before `NEW_DEFAULTS_REVISION`."""
    table = unstated(experiment)
    former = {key: table[key] for key in _CHANGED} | {"policy.max_norm": FORMER_MAX_NORM, "faults.lie": "flip"}
    if experiment.radio.throughput_kbps is not None:
        del former["radio.kind"]

    def is_changed(key: str) -> bool:
        name, _, option = key.partition(".")
        section = getattr(experiment, name)
        return option not in section.model_fields_set and getattr(section, option) != former[key]

    return {key: former[key] for key in filter(is_changed, former)}


def without(values: Mapping[str, Any], table: Mapping[str, Any], kept: Collection[str] = (), at: str = "") -> Any:
    """Return nested values without those that equal a table's, unless they are `kept`, and without emptied tables."""
    found = {}
    for name, value in values.items():
        key = f"{at}{name}"
        if isinstance(value, Mapping) and value:
            if inner := without(value, table, kept, f"{key}."):
                found[name] = inner
        elif isinstance(value, tuple | list):
            found[name] = [without(one, table, kept, f"{key}.") if isinstance(one, Mapping) else one for one in value]
        elif key in kept or key not in table or value != table[key]:
            found[name] = value
    return found


def full_names(values: Any, at: str = "") -> set[str]:
    """Return the full names of the options in nested values."""
    if isinstance(values, Mapping):
        return {name for key, value in values.items() for name in {at + key, *full_names(value, f"{at}{key}.")}}
    return {name for one in values for name in full_names(one, at)} if isinstance(values, tuple | list) else set()
