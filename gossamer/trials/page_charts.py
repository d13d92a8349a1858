"""Draw the charts that compare the cases of a study, within a limit on the size of its page."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.report import (
    COLORS,
    Series,
    cost_charts,
    extra_charts,
    grid,
    legend,
    measured_chart,
    scale_note,
    score_chart,
    score_writer,
    size,
    spread,
    thinned,
    thinning_step,
)
from gossamer.report.costs import basis
from gossamer.results.extra_columns import node_means
from gossamer.results.moments import courses
from gossamer.spec.metric import ACCURACY
from gossamer.trials.description import Description
from gossamer.trials.extra import side_by_side
from gossamer.trials.rank_by import ColumnMetric
from gossamer.trials.report import Found, TrialKey, trial_key
from gossamer.trials.results import extra_names
from gossamer.util.statistics import Rank, interval

# The charts get what the tables and the list of trials leave of a page.
_PAGE_BYTES: Final = 4_300_000
_TRIAL_BYTES: Final = 3_300
_LEAST_BYTES: Final = 1_000_000
_POINT_BYTES: Final = 130  # of a line with its bands and its text for the pointer
_POINTS_LEAST: Final = 30  # of a line
_POINTS_USUAL: Final = 120
_POINTS_CHART: Final = 1000  # A chart with few lines gives them more than the usual points.
_CASES_DRAWN: Final = 30
_AXES: Final = 4  # rounds, bytes, seconds and joules
_BLOWN_UP: Final = 10  # times the greatest error of the steadiest case: beyond it, a line would flatten all others
_LEGEND: Final = (
    "Lines show the mean over seeds and nodes. The inner band is its 95 % confidence interval, cut off at the worst "
    "and the best seed. The outer band and the range at the pointer add the middle 80 % of the nodes. Where cases "
    "coincide, their colours alternate."
)

type _Key = tuple[tuple[TrialKey, ...], int, float]  # A case's trials, its points, and the greatest error.


class CaseCharts:
    """Draw the situations of a page in turn. The lines of a case are kept from one page to the next."""

    def __init__(self) -> None:
        self._lines: dict[_Key, list[Series]] = {}
        self._earlier_lines: dict[_Key, list[Series]] = {}
        self._metric = ACCURACY
        self._points = _POINTS_USUAL
        self._bytes_left = 0

    def begin(self, description: Description) -> None:
        """Begin a page, and share its bytes among the lines that it will have when the study is finished."""
        planned = description.planned
        cases = Counter(where for where, _ in {(where, case) for where, case, _ in planned})
        counts = [min(count, _CASES_DRAWN) for count in cases.values()] or [1]
        lines = sum(counts) * (_AXES + len(extra_names(description.found)))
        self._bytes_left = max(_PAGE_BYTES - _TRIAL_BYTES * len(planned), _LEAST_BYTES)
        wanted = max(_POINTS_USUAL, _POINTS_CHART // max(counts))
        self._points = max(_POINTS_LEAST, min(wanted, self._bytes_left // (lines * _POINT_BYTES)))
        self._metric = description.study.metric
        self._earlier_lines = self._lines
        self._lines = {}

    @property
    def has_room(self) -> bool:
        """Whether the page may have the charts of another situation."""
        return self._bytes_left > 0

    def chosen(self, cases: Mapping[str, Found], ranks: Sequence[Rank]) -> list[str]:
        """Name the cases to draw, in the order of the study."""
        best = {place.name for place in ranks[:_CASES_DRAWN]}
        return [name for name in cases if name in best]

    def draw(self, cases: Mapping[str, Found], drawn: Sequence[str], references: Mapping[str, float]) -> str:
        """Return the legend, and the charts of the score against rounds, bytes, time and energy."""
        metric = self._metric
        is_error = not metric.is_fraction and not isinstance(metric, ColumnMetric)
        top = _BLOWN_UP * min(_greatest_mean(cases[name]) for name in drawn) if is_error else math.inf
        by_axis: list[list[Series]] = [[] for _ in range(_AXES)]
        for number, name in enumerate(drawn):
            for lines, line in zip(by_axis, self._lines_of(cases[name], top), strict=False):
                lines.append(replace(line, color=number % COLORS))
        by_round, by_bytes, by_seconds, by_joules = by_axis
        sent = measured_chart(
            f"{metric.title} against bytes",
            scale_note(metric),
            by_bytes,
            score_writer(metric),
            share=metric.is_fraction,
            log=True,
            axis="sent",
            show_x=size,
            references=references,
        )
        source = basis(outcome.cost for name in drawn for _, outcome in cases[name])
        costs = cost_charts(metric, by_seconds, by_joules, references, source)
        some = f"The best {len(drawn)} of {len(cases):,} cases are drawn. " if len(drawn) < len(cases) else ""
        samples = None if isinstance(metric, ColumnMetric) else "the test samples"
        charts = grid([score_chart(metric, by_round, samples, references), sent, *costs])
        return self._counted(legend(drawn, some + _LEGEND) + charts)

    def draw_extra(self, cases: Mapping[str, Found], drawn: Sequence[str]) -> str:
        """Return the charts of the extra metrics."""
        lines = [(case, {name: spread(own) for name, own in side_by_side(cases[case]).items()}) for case in drawn]
        return self._counted(grid(extra_charts(lines, self._points)))

    def _counted(self, markup: str) -> str:
        self._bytes_left -= len(markup)
        return markup

    def _lines_of(self, own: Found, top: float) -> list[Series]:
        key = (tuple(trial_key(trial) for trial, _ in own), self._points, top)
        self._lines[key] = self._earlier_lines.get(key) or _lines(own, self._points, top)
        return self._lines[key]


def _greatest_mean(own: Found) -> float:
    return float(np.fmax.reduce([outcome.mean_score for _, outcome in own], axis=None, initial=0))


def _lines(own: Found, points: int, top: float) -> list[Series]:
    """Return a case's score by round and by bytes, and by seconds and joules if it has them."""
    line = partial(_line, own[0][0].case, points, top)
    found = courses([outcome.history for _, outcome in own])
    places = [[course.bytes_sent.mean(axis=1) for course in found]]
    if all(outcome.cost for _, outcome in own):
        places += [[course.seconds for course in found], [course.joules.mean(axis=1) for course in found]]
    by_moment = line([course.scores for course in found])
    kept = by_moment.x.astype(np.int64)
    by_round = line([outcome.score for _, outcome in own])
    return [by_round, *(replace(by_moment, x=np.mean(x, axis=0)[kept]) for x in places)]


def _line(name: str, points: int, top: float, scores: Sequence[NDArray[np.float64]]) -> Series:
    """Sum up a case: over seeds the interval of the mean, over nodes of all seeds the spread. Errors end at `top`."""
    means = np.array([node_means(of_seed) for of_seed in scores])
    measured = np.flatnonzero((np.isfinite(means) & (means < top)).all(axis=0))
    kept = thinned(measured, points)
    mean, half = interval(means[:, kept])
    half = np.nan_to_num(half)
    # With two or three seeds, the interval would reach far beyond any possible score, and hide the curves.
    below = np.maximum(mean - half, means[:, kept].min(axis=0))
    above = np.minimum(mean + half, means[:, kept].max(axis=0))
    nodes = np.concatenate([of_seed[kept] for of_seed in scores], axis=1)
    _, _, _, low, high = spread(nodes).T
    outer = np.minimum(low, below), np.maximum(high, above).clip(max=top)
    return Series(name, 0, kept, mean, *outer, below, above, thinning_step(len(measured), points))
