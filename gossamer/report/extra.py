"""Draw the extra metrics of runs and studies."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from gossamer.report._assets import COLORS
from gossamer.report._chart import Series, measured_chart
from gossamer.report.numbers import amount, percent
from gossamer.results.extra_columns import Values, is_share

_MEAN_MODEL = "The mean of all nodes' weights, evaluated on the common test samples."
_LOCAL = "Each node on its own test samples."
_TITLES = {
    "consensus_distance": ("Consensus distance", "Squared Euclidean distance from a node's weights to the mean model."),
    "macro_f1": ("Macro F1", "Unweighted mean of the classes' F1 scores, on the common test samples."),
    "mean_model_accuracy": ("Accuracy of the mean model", _MEAN_MODEL),
    "mean_model_f1": ("F1 of the mean model", _MEAN_MODEL),
    "mean_model_rmse": ("RMSE of the mean model", _MEAN_MODEL),
    "mean_model_loss": ("Loss of the mean model", _MEAN_MODEL),
    "local_accuracy": ("Local accuracy", _LOCAL),
    "local_f1": ("Local F1", _LOCAL),
    "local_rmse": ("Local RMSE", _LOCAL),
    "local_loss": ("Local loss", _LOCAL),
}


def extra_writer(name: str) -> Callable[[float], str]:
    """Return the function that writes a column's values."""
    return percent if is_share(name) else amount


def extra_charts(lines: Sequence[tuple[str, Mapping[str, Values]]], points: int) -> list[str]:
    """Return a chart for each column; `lines` hold a label and, by name, the `spread` of its columns."""
    charts = []
    for name in dict.fromkeys(name for _, spreads in lines for name in spreads):
        series = [
            Series.of_spread(label, number % COLORS, spreads[name], points)
            for number, (label, spreads) in enumerate(lines)
            if name in spreads
        ]
        title, note = _TITLES.get(name, (name, "A custom metric."))
        charts.append(measured_chart(title, note, series, extra_writer(name), log=not is_share(name)))
    return charts
