"""Complete and check the file of a fleet whose application computes the features (docs/fleets/rows.md)."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

from gossamer.experiment._explain import Finding
from gossamer.experiment._load import Tables
from gossamer.fleet.config.config import FleetSection
from gossamer.spec.constants import QUANTITY_BYTES
from gossamer.spec.fronts.rows import ROW_FEATURES_MAX
from gossamer.spec.learners import learner_named

_RATE_HZ: Final = 10  # `fleet try` plays this many rows per second.
_HIDDEN: Final = 32
_FLOAT_MAX: Final = 1e37
_SPAN_MIN: Final = 1e-30
_FOR_SENSORS: Final = (
    "background",
    "hold_s",
    "debounce_s",
    "spacing_s",
    "ask",
    "actions",
    "device",
    "lessons",
    "typed",
)
_FOR_TRACES: Final = ("counts_per_unit", "time", "time_unit", "rate_hz", "truth", "rows", "teach")


def complete_rows(tables: Tables) -> list[Finding]:
    """Add what `fleet.features` implies, in place. After a finding, the tables are unusable."""
    fleet = tables.get("fleet")
    if not isinstance(fleet, dict):
        return []
    if "features" not in fleet:
        if isinstance(fleet.get("front"), dict) and fleet["front"].get("kind") == "rows":
            return [(("fleet", "front"), "cannot name the front end 'rows'", "write features = N in its place")]
        return []
    features = fleet["features"]
    count = len(features) if isinstance(features, list) else features
    target_bytes = QUANTITY_BYTES if "target" in fleet else 0
    if type(count) is not int or not 1 <= count <= ROW_FEATURES_MAX - target_bytes:
        fix = f"write the number of values in a row, 1 .. {ROW_FEATURES_MAX - target_bytes}, or a list of their names"
        return [(("fleet", "features"), f"is {count!r}", fix)]
    if "front" in fleet:
        return [(("fleet", "front"), "does not apply to a fleet with fleet.features", "remove one of the two")]
    if "learn_normal_s" in fleet:
        fix = "describe the sensor with fleet.front instead, as `gossamer new NAME --from machine` does"
        return [(("fleet", "learn_normal_s"), "does not apply to a fleet with fleet.features", fix)]
    fleet["front"] = {
        "kind": "rows",
        "channels": 2 * (count + target_bytes),
        "rate_hz": _RATE_HZ,
        "window": 1,
        "step": 1,
    }
    fleet.setdefault("labels", "state")
    if isinstance(features, list) and isinstance(traces := fleet.setdefault("traces", {}), dict):
        traces.setdefault("channels", [name for name in features if isinstance(name, str) and name])
    _add_network(tables.setdefault("model", {}), count, [fleet["target"]] if target_bytes else fleet.get("classes"))
    return []


def _add_network(model: Any, features: int, classes: Any) -> None:
    if not isinstance(model, dict) or not learner_named(model.get("kind", "network")).trains:
        return
    model.setdefault("bursts", True)
    if "weights" not in model and not model.get("means") and isinstance(classes, list):
        model.setdefault("layers", [features, _HIDDEN, len(classes)])


def check_rows(fleet: FleetSection) -> Iterator[Finding]:
    """Yield the options that need `fleet.features`, or do not work with it."""
    if fleet.features is None:
        if fleet.ranges:
            yield ("fleet", "ranges"), "needs fleet.features", "remove it"
        if fleet.unknown_beyond:
            yield ("fleet", "unknown_beyond"), "needs fleet.features", "remove it"
        if fleet.traces.untaught:
            yield ("fleet", "traces", "untaught"), "needs fleet.features", "remove it"
        return
    what = "does not apply to a fleet with fleet.features"
    for name in _FOR_SENSORS:
        if name in fleet.model_fields_set:
            yield ("fleet", name), what, "remove it"
    for name in _FOR_TRACES:
        if name in fleet.traces.model_fields_set:
            yield ("fleet", "traces", name), what, "remove it"
    if fleet.labels != "state":
        yield ("fleet", "labels"), what, "remove it"
    if isinstance(fleet.features, tuple) and len(set(fleet.features)) < len(fleet.features):
        yield ("fleet", "features"), "has a name twice", "name each once"
    if len(fleet.ranges) not in (0, 1, count := fleet.row_values):
        fix = "write one for each feature, or one for all"
        yield ("fleet", "ranges"), f"has {len(fleet.ranges)} pairs, but a row has {count} features", fix
    for name, pairs in ("ranges", fleet.ranges), ("target_range", [fleet.target_range] if fleet.target_range else []):
        for low, high in pairs:
            if not (low >= -_FLOAT_MAX and high <= _FLOAT_MAX and high - low >= _SPAN_MIN):
                yield ("fleet", name), f"has [{low:g}, {high:g}]", "write the least value, and then a greater one"
