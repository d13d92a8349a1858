"""Read the file of a fleet with `fleet.target` as that of a classifier (SPEC.md 16.18).

Ranges of the target become its classes, and the target's bytes become two more features. Its network gets as many
inputs and outputs, which the user's layers do not list. `image/regression.py` converts weights likewise, and
`traces/targets.py` rows.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from gossamer.experiment._explain import Finding
from gossamer.experiment._load import Tables
from gossamer.experiment.quantity_layers import count_inputs, widened
from gossamer.fleet.config.config import FleetConfig
from gossamer.spec.constants import QUANTITY_BYTES
from gossamer.spec.learners import learner_named

RANGE_NAMES: Final = ("lowest values", "low values", "high values", "highest values")
PRECISE_FEATURES_MAX: Final = 32  # The networks of wider rows need the airtime.
_NOT_WITH_TARGET: Final = "does not apply to a fleet with fleet.target"
_PASSING: Final = ("flatten", "dropout")


def complete_target(tables: Tables) -> list[Finding]:
    """Add the classes that `fleet.target` implies, in place. After a finding, the tables are unusable."""
    fleet = tables.get("fleet")
    if not isinstance(fleet, dict) or "target" not in fleet:
        return []
    key = ("fleet", "target")
    if isinstance(fleet["target"], list):
        return [(key, "is a list, but a fleet learns one number", "name one column, and make a fleet for each other")]
    if "features" not in fleet:
        fix = "compute features of the signal in your application, and list them as fleet.features"
        return [(key, "needs fleet.features, because only rows can have a numeric target", fix)]
    if "classes" in fleet:
        return [(("fleet", "classes"), _NOT_WITH_TARGET, "remove one of the two")]
    if isinstance(fleet["features"], list) and fleet["target"] in fleet["features"]:
        return [(key, "is also one of fleet.features", "remove it from those")]
    if isinstance(model := tables.get("model"), dict) and not learner_named(model.get("kind", "network")).trains:
        return [(("model", "kind"), _NOT_WITH_TARGET, "remove it")]
    fleet["classes"] = list(RANGE_NAMES)
    return []


def has_target(tables: Tables) -> bool:
    """Tell whether the tables of a fleet file name a numeric target."""
    return isinstance(tables.get("fleet"), dict) and "target" in tables["fleet"]


def target_policy(tables: Tables) -> dict[str, int]:
    """Return the defaults of [policy] that differ with a target. 8 bits would limit a precise calibration."""
    features = tables["fleet"].get("features") if has_target(tables) else None
    count = len(features) if isinstance(features, list) else features
    return {"bits": 16} if isinstance(count, int) and count <= PRECISE_FEATURES_MAX else {}


def widen_layers(tables: Tables) -> list[Finding]:
    """Replace the user's layers by those of the boards, in place. After a finding, the tables are unusable."""
    model = tables.get("model")
    if not has_target(tables) or not isinstance(model, dict) or not isinstance(model.get("layers"), list):
        return []
    features = tables["fleet"]["front"]["channels"] // 2 - QUANTITY_BYTES
    if obstacle := obstacle_in_layers(model, features):
        return [(("model", "layers"), obstacle, f"write dense layers such as [{features}, 32, 1]")]
    tables["model"] = widened(model, features)
    return []


def obstacle_in_layers(model: Mapping[str, Any], features: int) -> str | None:
    """Say why boards cannot learn a number of so many features with these layers, if they cannot."""
    layers = model["layers"]
    kinds = [layer.get("kind") for layer in layers if isinstance(layer, dict)]
    if other := next((kind for kind in kinds if kind not in ("dense", *_PASSING)), None):
        return f"has a layer of the kind {other!r}, but a fleet learns a number only with dense layers"
    last = layers[-1] if layers else None
    if isinstance(last, dict) and (last.get("kind") != "dense" or last.get("activation", "none") != "none"):
        return "does not end in a dense layer without an activation"
    if (outputs := last.get("width") if isinstance(last, dict) else last) != 1:
        return f"has {outputs} outputs, but a fleet learns one number"
    inputs = count_inputs(model)
    return None if inputs == features else f"reads {inputs} values, but a row has {features}"


def check_target(config: FleetConfig) -> Iterator[Finding]:
    """Yield the options that need `fleet.target`, or do not work with it."""
    fleet, model = config.fleet, config.model
    if fleet.target is None:
        if fleet.target_range is not None:
            yield ("fleet", "target_range"), "needs fleet.target", "remove it"
        if fleet.feature_bytes > 1:
            yield ("fleet", "feature_bytes"), "needs fleet.target", "remove it"
        return
    for key, is_set in {
        ("model", "means"): model.means,
        ("model", "bursts"): not model.bursts,
        ("fleet", "held_out"): model.bursts and fleet.held_out > 0,
        ("fleet", "unknown_below"): fleet.unknown_below > 0,
        ("fleet", "home"): fleet.home != "off",
        ("fleet", "traces", "labels_per_class"): fleet.traces.labels_per_class is not None,
    }.items():
        if is_set:
            yield key, _NOT_WITH_TARGET, "remove it"
    if len(fleet.traces.label) > 1:
        yield ("fleet", "traces", "label"), "names several columns, but a fleet learns one number", "remove it"
