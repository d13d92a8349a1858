"""Name the scores that show how good a result is."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from gossamer.results.guarantee import NOT_PRIVATE
from gossamer.spec.metric import Metric

# The keys of `Run.references`, in the order in which they are shown, and what people read in their place.
REFERENCES: Final = {"pooled": "pooled samples", "alone": "nodes alone", "constant": "constant answer"}
_MARK: Final = f", {NOT_PRIVATE}"


def constant_meaning(metric: Metric) -> str:
    """Say what the constant answer is."""
    meanings = {"accuracy": "always the most common class", "rmse": "always the mean"}
    return meanings.get(metric.name, "the best answer that ignores the input")


def stored_references(values: object) -> dict[str, float]:
    """Return the references among the JSON values of a file, which may be older or damaged."""
    if not isinstance(values, Mapping):
        return {}
    return {name: float(values[name]) for name in REFERENCES if isinstance(values.get(name), int | float)}


def as_shown[T](references: Mapping[str, T], beside_private: bool) -> dict[str, T]:
    """Prepare references for a table or a chart. Beside private results, the keys of the trained ones get a mark."""
    mark = _MARK if beside_private else ""
    return {name if name == "constant" else name + mark: references[name] for name in REFERENCES if name in references}


def reference_kind(key: str) -> str:
    """Return the key of `REFERENCES` for a key from `as_shown`."""
    return key.removesuffix(_MARK)


def reference_label(key: str) -> str:
    """Return what people read for a key from `as_shown`."""
    kind = reference_kind(key)
    return REFERENCES[kind] + key.removeprefix(kind)


def labelled[T](references: Mapping[str, T], beside_private: bool) -> dict[str, T]:
    """Return references by the names that people read."""
    return {reference_label(key): value for key, value in as_shown(references, beside_private).items()}
