"""Name the scores that show how good a result is."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from gossamer.results.guarantee import NOT_PRIVATE
from gossamer.spec.metric import Metric

REFERENCES: Final = (
    "pooled",
    "alone",
    "constant",
)  # The keys of `Run.references`, in the order in which they are shown.
_TRAINED: Final = {"pooled": "pooled samples", "alone": "nodes alone"}
_CONSTANT: Final = {"accuracy": "majority class", "rmse": "predicting the mean"}
_MARK: Final = f", {NOT_PRIVATE}"


def constant_meaning(metric: Metric) -> str:
    """Name the baseline that ignores the input, as the subject of a sentence."""
    meanings = {"accuracy": "predicting the majority class", "rmse": "predicting the mean"}
    return meanings.get(metric.name, "the best constant prediction")


def stored_references(values: object) -> dict[str, float]:
    """Return the references among the JSON values of a file, which may be older or damaged."""
    if not isinstance(values, Mapping):
        return {}
    return {name: float(values[name]) for name in REFERENCES if isinstance(values.get(name), int | float)}


def reference_label(key: str, metric: Metric, beside_private: bool = False) -> str:
    """Return what people read for a baseline. Beside private results, the trained ones get a mark."""
    if key in _TRAINED:
        return _TRAINED[key] + (_MARK if beside_private else "")
    return _CONSTANT.get(metric.name.removeprefix("local_"), "constant prediction")


def reference_kind(label: str) -> str:
    """Return the key of the baseline that has this label."""
    return next((key for key, own in _TRAINED.items() if label.startswith(own)), "constant")


def labelled[T](references: Mapping[str, T], metric: Metric, beside_private: bool) -> dict[str, T]:
    """Return baselines by their labels, for a table or a chart."""
    return {reference_label(key, metric, beside_private): references[key] for key in REFERENCES if key in references}
