"""Draw scores over rounds, bytes, seconds or joules as figures that fit one column of a paper."""

from __future__ import annotations

import math
import textwrap
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from importlib.util import find_spec
from itertools import cycle, islice
from pathlib import Path
from typing import TYPE_CHECKING, Final, Literal, get_args

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import GossamerError, RunError
from gossamer.results.moments import Course, History, courses
from gossamer.results.recorded import Recorded, history_of
from gossamer.results.references import labelled, reference_kind
from gossamer.spec.metric import Metric
from gossamer.util.installing import install_extra
from gossamer.util.outputs import check_outputs

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure
    from matplotlib.lines import Line2D

Axis = Literal["rounds", "bytes", "seconds", "joules"]
Values = NDArray[np.float64]

_LABELS: Final = {
    "rounds": "Rounds",
    "bytes": "{}B sent per node",
    "seconds": "Modelled seconds",
    "joules": "Modelled joules per node",
}
_WIDTH_IN: Final = 3.3  # A column of the ACM's and the IEEE's styles is a little wider.
_PLOT_HEIGHT_IN: Final = 2.0
_LEGEND_ROW_IN: Final = 0.15
_LEGEND_LETTERS: Final = 56  # So many fit the width. An entry's line takes the room of `_HANDLE_LETTERS`.
_HANDLE_LETTERS: Final = 9
_FONT_PT: Final = 8
# Colours of Okabe and Ito. Dashes and markers repeat what they say, for pages that are printed in grey.
_COLOURS: Final = ("#0072b2", "#d55e00", "#009e73", "#cc79a7", "#e69f00", "#56b4e9", "#000000")
_DASHES: Final = ("-", "--", "-.", ":")
_MARKERS: Final = "os^DvPX*<>h"
_REFERENCE_DASHES: Final = {"pooled": (7, 2), "alone": (1, 2)}
_MARKS: Final = 6  # per line


@dataclass(frozen=True)
class Curve:
    """One line with its band, all of the same length. A band that is NaN is left out."""

    name: str
    x: Values
    score: Values
    low: Values
    high: Values


def check_matplotlib() -> None:
    """Raise GossamerError if figures cannot be drawn."""
    if find_spec("matplotlib") is None:
        raise GossamerError("figures need matplotlib", None, install_extra("figures"))


def along(axis: Axis, histories: Sequence[History]) -> tuple[Values, list[Values]]:
    """Return the mean positions of some seeds' runs on an axis, [T], and each run's scores there, [T, N].

    Raises: GossamerError.
    """
    if axis not in get_args(Axis):
        raise GossamerError(f"there is no axis {axis!r}", None, f"choose one of {', '.join(get_args(Axis))}")
    if axis in ("seconds", "joules") and any(history.cost is None for history in histories):
        raise GossamerError(f"a run has no modelled {axis}", None, 'draw it over "rounds" or "bytes"')
    if axis != "rounds" and all(history.is_free for history in histories):
        found = courses(histories)
        return np.mean([_positions(axis, course) for course in found], axis=0), [course.scores for course in found]
    found = [history.by_round() for history in histories]
    is_tested = np.any([~np.isnan(history.scores).all(axis=1) for history in histories], axis=0)
    x = np.mean([_positions(axis, course) for course in found], axis=0)
    return x[is_tested], [course.scores[is_tested] for course in found]


def _positions(axis: Axis, course: Course) -> Values:
    if axis == "seconds":
        return course.seconds
    by_node = {"rounds": course.rounds, "bytes": course.bytes_sent, "joules": course.joules}[axis]
    return np.asarray(by_node.mean(axis=1))


def run_figure(run: Recorded, axis: Axis, ax: Axes | None = None) -> Figure:
    """Draw the nodes' mean score, in a band from the worst node to the best. Raises GossamerError."""
    history = history_of(run)
    if np.isnan(history.scores).all():
        raise RunError("has no scores to draw", str(run.folder), "let it run until its first evaluation")
    x, (known,) = along(axis, [history])
    name = "nodes" if ax is None else run.folder.name
    curve = Curve(name, x, np.nanmean(known, axis=1), np.nanmin(known, axis=1), np.nanmax(known, axis=1))
    return draw_curves([curve], axis, run.metric, labelled(run.references, run.metric, "privacy" in run.info), ax)


def write_run_figures(run: Recorded) -> Path:
    """Write a run's figures, and return their folder. Raises GossamerError."""
    write_figures(lambda axis: run_figure(run, axis), run.folder / "figures", run.metric.name, run.cost is not None)
    return run.folder / "figures"


def write_figures(draw: Callable[[Axis], Figure], folder: Path, name: str, has_cost: bool) -> None:
    """Write `name`-AXIS as PDF and SVG for each axis. The same results give the same files. Raises GossamerError."""
    from matplotlib import rc_context

    axes = get_args(Axis) if has_cost else ("rounds", "bytes")
    check_outputs([folder / f"{name}-{axis}.{kind}" for axis in axes for kind in ("pdf", "svg")], _is_figure)
    for axis in axes:
        figure = draw(axis)
        try:
            folder.mkdir(parents=True, exist_ok=True)
            # Publishers refuse the Type 3 fonts that matplotlib embeds by default.
            with rc_context({"pdf.fonttype": 42, "svg.hashsalt": name}):
                figure.savefig(folder / f"{name}-{axis}.pdf", metadata={"CreationDate": None})
                figure.savefig(folder / f"{name}-{axis}.svg", metadata={"Date": None})
        except OSError as error:
            raise RunError(f"cannot be written: {error.strerror or error}", str(folder), "make it writable") from error


def _is_figure(path: Path) -> bool:
    """Tell a figure of `write_figures` from others: matplotlib dates its files unless it is told not to."""
    data = path.read_bytes()
    return b"Matplotlib v" in data and b"/CreationDate" not in data and b"<dc:date>" not in data


def draw_curves(
    curves: Sequence[Curve], axis: Axis, metric: Metric, references: Mapping[str, float], ax: Axes | None = None
) -> Figure:
    """Draw curves with the references as level lines, into `ax` or else a new figure. Raises GossamerError."""
    check_matplotlib()
    from matplotlib.ticker import MaxNLocator

    from gossamer.report.shown_figure import ShownFigure

    plot = ShownFigure(layout="constrained", dpi=200).add_subplot() if ax is None else ax
    figure = plot.get_figure(root=True)
    assert figure is not None
    prefix, unit = _byte_unit(curves, plot) if axis == "bytes" else ("", 1.0)
    lines = _draw_lines(plot, curves, unit, metric)
    for name, score in references.items():
        if dashes := _REFERENCE_DASHES.get(reference_kind(name)):
            level = metric.factor * score
            lines.append(plot.axhline(level, color="0.35", linewidth=0.7, dashes=dashes, label=name))
    plot.autoscale(axis="x")  # Setting a limit ends this, and `ax` may get the curves of a longer run later.
    plot.set_xlim(left=0)
    plot.xaxis.set_major_locator(MaxNLocator(6, steps=[1, 2, 5, 10], integer=axis == "rounds"))
    percent = " (%)" if metric.is_fraction else ""
    labels = plot.set_xlabel(_LABELS[axis].format(prefix)), plot.set_ylabel(metric.title + percent)
    if ax is not None:  # The caller's figure keeps its size and style.
        for text in ax.legend().get_texts():
            text.set_parse_math(False)
        return figure
    for label in labels:
        label.set_fontsize(_FONT_PT)
    plot.tick_params(labelsize=_FONT_PT, length=2.5, width=0.6)
    plot.grid(color="0.9", linewidth=0.5)
    plot.spines[["top", "right"]].set_visible(False)
    _add_legend(figure, lines)
    return figure


def _draw_lines(plot: Axes, curves: Sequence[Curve], unit: float, metric: Metric) -> list[Line2D]:
    lines = []
    drawn = sum(line.get_marker() in set(_MARKERS) for line in plot.lines)  # by earlier calls with the same axes
    styles = islice(zip(cycle(_COLOURS), cycle(_DASHES), cycle(_MARKERS), strict=False), drawn, None)
    for number, (curve, (colour, dashes, marker)) in enumerate(zip(curves, styles, strict=False)):
        x, top = curve.x / unit, 1 if metric.is_fraction else math.inf
        bottom = -math.inf if (curve.score < 0).any() else 0
        score, low, high = (metric.factor * one.clip(bottom, top) for one in (curve.score, curve.low, curve.high))
        step = max(1, len(x) // _MARKS)
        first = number * step // len(curves)  # The markers of lines that coincide stay apart.
        plot.fill_between(x, low, high, color=colour, alpha=0.15, linewidth=0)
        (line,) = plot.plot(x, score, color=colour, linestyle=dashes, linewidth=1.1, label=curve.name)
        line.set(marker=marker, markersize=3.2, markevery=(first, step))
        lines.append(line)
    return lines


def _add_legend(figure: Figure, lines: Sequence[Line2D]) -> None:
    """Put the legend above the plot, where it hides no line, and make the figure as high as both need."""
    names = [textwrap.fill(str(line.get_label()), _LEGEND_LETTERS - _HANDLE_LETTERS) for line in lines]
    columns = max(1, min(3, _LEGEND_LETTERS // (max(map(len, names)) + _HANDLE_LETTERS)))
    legend = figure.legend(
        lines,
        names,
        loc="outside upper center",
        ncols=columns,
        fontsize=_FONT_PT - 1,
        frameon=False,
        handlelength=3,
        columnspacing=1,
        labelspacing=0.3,
    )
    for text in legend.get_texts():
        text.set_parse_math(False)
    rows = math.ceil(sum(name.count("\n") + 1 for name in names) / columns)
    figure.set_size_inches(_WIDTH_IN, _PLOT_HEIGHT_IN + rows * _LEGEND_ROW_IN)


def _byte_unit(curves: Sequence[Curve], plot: Axes) -> tuple[str, float]:
    """Choose the prefix and its factor. Axes that show bytes already keep theirs."""
    units = (("G", 1e9), ("M", 1e6), ("k", 1e3))
    most = max(float(curve.x.max(initial=0)) for curve in curves)
    shown = [(prefix, unit) for prefix, unit in units if plot.get_xlabel() == _LABELS["bytes"].format(prefix)]
    return [*shown, *((prefix, unit) for prefix, unit in units if most >= unit), units[-1]][0]
