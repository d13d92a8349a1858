"""Draw the cases of a study for a paper, with their intervals over seeds."""

from __future__ import annotations

import re
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, get_args

import numpy as np

from gossamer.errors import GossamerError
from gossamer.report import Axis, Curve, along, draw_curves, write_figures
from gossamer.results.extra_columns import node_means
from gossamer.results.references import labelled
from gossamer.spec.metric import Metric
from gossamer.trials.file import Study
from gossamer.trials.privacy import has_privacy
from gossamer.trials.references import References, reference_means
from gossamer.trials.report import Found, grouped
from gossamer.trials.text import in_line
from gossamer.util.statistics import interval

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

_NAME_LETTERS = 80


def study_figure(
    study: Study, found: Found, references: References, where: str | None, axis: Axis, ax: Axes | None = None
) -> Figure:
    """Draw one situation, which need not be named if it is the only one. Raises GossamerError."""
    groups = grouped(found)
    if where is None and len(groups) == 1:
        (where,) = groups
    if where is None or where not in groups:
        fix = f"name one of {', '.join(map(repr, groups))}" if groups else "correct the trials that failed"
        raise GossamerError("a figure shows one grid point that has results", study.name, fix)
    curves = [_curve(name, own, axis) for name, own in groups[where].items()]
    baselines = labelled(reference_means(references, where), study.metric, has_privacy(found))
    return draw_curves(curves, axis, study.metric, baselines, ax)


def write_study_figures(study: Study, found: Found, references: References, folder: Path) -> None:
    """Write the figures of each situation. With several, each has a subfolder. Raises GossamerError."""
    groups = grouped(found)
    for (where, cases), own in zip(groups.items(), _folders(list(groups), folder), strict=True):
        has_cost = all(outcome.cost for own in cases.values() for _, outcome in own)
        write_figures(partial(study_figure, study, found, references, where), own, study.metric.name, has_cost)


def figure_files(situations: Sequence[str], metric: Metric, folder: Path) -> list[Path]:
    """List the files that `write_study_figures` may write."""
    names = [f"{metric.name}-{axis}.{kind}" for axis in get_args(Axis) for kind in ("pdf", "svg")]
    return [own / name for own in _folders(situations, folder) for name in names]


def _folders(situations: Sequence[str], folder: Path) -> list[Path]:
    if len(situations) == 1:
        return [folder]
    # LaTeX would take a dot in a path for the beginning of its extension.
    names = (re.sub(r"[^A-Za-z0-9]+", "-", where)[:_NAME_LETTERS].strip("-") for where in situations)
    return [folder / f"{number}-{name}" for number, name in enumerate(names, 1)]


def _curve(name: str, own: Found, axis: Axis) -> Curve:
    """Average over seeds."""
    x, scores = along(axis, [outcome.history for _, outcome in own])
    mean, half = interval(np.array([node_means(of_seed) for of_seed in scores]))
    return Curve(in_line(name), x, mean, mean - half, mean + half)
