"""Draw a chart of lines with bands as inline SVG.

Charts are SVG generated in Python. A report is a single file that shows its charts without network access or scripts.
The live page uses the same markup. No small chart library on PyPI had a suitable licence and dependencies.
"""

from __future__ import annotations

import math
import struct
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache
from html import escape
from typing import Any

import numpy as np
from numpy.typing import ArrayLike, NDArray

from gossamer.report.markup import for_script, points, tenths
from gossamer.report.numbers import amount, compact, percent, score_writer, size
from gossamer.results.references import reference_kind
from gossamer.spec.metric import Metric

SPREAD = 5  # numbers that sum up the nodes of a round
_QUANTILES = np.array([[0.0], [1.0], [0.1], [0.9]])
_WIDTH, _HEIGHT = 560, 280
_LEFT, _RIGHT, _TOP, _BOTTOM = 58, 14, 12, 34
ACCURACY_NOTE = "On the test samples. The axis is stretched near 100 %."
_MARKS_APART = 24  # between marks of such a scale
_LEAST_ERROR = 5e-4  # what a share of 1 is drawn as
_SHARES = (
    *(0.0, 0.5, 0.9, 0.99, 0.8, 0.95, 1.0, 0.7, 0.98, 0.6, 0.995, 0.2, 0.4, 0.1, 0.3),  # the roundest first
    *(0.94, 0.96, 0.92, 0.97, 0.93, 0.91, 0.85, 0.985, 0.998, 0.999),
)
_AXES = {"round": "round (from 0)", "sent": "bytes sent per node"}
_POINT = struct.Struct("3d")  # mean, least, greatest
_PIECE_BYTES = 8 * _POINT.size
_TOUCHING = 10  # tenths of a unit between curves that hide each other
_DASH = 80  # tenths
_LOG_SPAN = 20.0  # a log axis where the greatest is this many times the least
_FAR = 10.0  # A reference's error is left out if it is this many times the greatest of the curves.
_DRAWN_CHART, _DRAWN_LEAST = 360, 120  # points that all lines are drawn with, and one; the pointer reads every point
_LABEL_ROOM = 14  # The height that the label of a reference takes.


@dataclass(frozen=True)
class Series:
    """Hold one run's figure, summed up over its nodes; all arrays [points]."""

    name: str
    color: int
    x: NDArray[np.int64] | NDArray[np.float64]  # rounds, or what else the axis shows
    mean: NDArray[np.float64]
    least: NDArray[np.float64]
    greatest: NDArray[np.float64]
    low: NDArray[np.float64]  # 10th percentile
    high: NDArray[np.float64]  # 90th percentile
    step: int = 1  # Only one of this many measured rounds was kept.

    @classmethod
    def of(cls, name: str, color: int, values: NDArray[np.float64], points: int) -> Series:
        """Sum up values [rounds, nodes] over the nodes, at most at `points` rounds; NaN is what was not measured."""
        return cls.of_spread(name, color, spread(values), points)

    @classmethod
    def of_spread(cls, name: str, color: int, spreads: NDArray[np.float64], points: int) -> Series:
        """Keep at most `points` rounds of what `spread` returned."""
        x = measured_rounds(spreads, points)
        mean, least, greatest, low, high = spreads.T.take(x, axis=1)
        step = thinning_step(int(np.count_nonzero(~np.isnan(spreads[:, 0]))), points)
        return cls(name, color, x, mean, least, greatest, low, high, step)


def spread(values: NDArray[np.float64]) -> NDArray[np.float64]:
    """Sum up values [rounds, nodes] as [rounds, SPREAD], in the order of `Series`; NaN is what was not measured."""
    ordered, each = np.sort(values, axis=1), np.arange(len(values))  # NaN comes last
    known = ~np.isnan(values)
    counts = known.sum(axis=1)
    places = _QUANTILES * np.maximum(counts - 1, 0)  # np.nanquantile loops over rows in Python
    whole = places.astype(int)
    below, above = ordered[each, whole], ordered[each, whole + (places > whole)]
    mean = np.where(known, values, 0).sum(axis=1) / np.where(counts, counts, np.nan)
    return np.concatenate([mean[None], below + (above - below) * (places - whole)]).T


def measured_rounds(spreads: NDArray[np.float64], most: int) -> NDArray[np.int64]:
    """Return rounds that have a value, evenly from the first to the last."""
    return thinned((~np.isnan(spreads[:, 0])).nonzero()[0], most)


def thinned(rounds: NDArray[np.int64], most: int) -> NDArray[np.int64]:
    """Return at most `most` of some rounds, evenly from the first to the last."""
    return np.concatenate([rounds[: -1 : thinning_step(len(rounds), most)], rounds[-1:]])[:most]


def thinning_step(count: int, most: int) -> int:
    """Return the step by which `thinned` goes. It is whole, so that points stay while a run grows."""
    return 1 if count <= most else math.ceil((count - 1) / max(most - 1, 1))


def _plain(values: Any) -> Any:
    return values


def _by_errors(shares: Any) -> Any:
    """Spread shares by what they lack to 1: 0.94 and 0.95 are as far apart as 0.4 and 0.5."""
    return -np.log(np.maximum(1 - shares, _LEAST_ERROR))


@dataclass(frozen=True)
class Axis:
    """Map values to places on the page, on a scale that may be bent."""

    first: float
    last: float
    at_first: float
    at_last: float
    ticks: tuple[float, ...]
    bend: Callable[[Any], Any] = _plain  # of a number or an array

    def __call__(self, values: ArrayLike) -> NDArray[np.float64]:
        first, last = self.bend(self.first), self.bend(self.last)
        bent = np.asarray(values) if self.bend is _plain else self.bend(np.maximum(values, self.first))
        places: NDArray[np.float64] = self.at_first + (bent - first) * ((self.at_last - self.at_first) / (last - first))
        return places

    def marks(self) -> Iterator[tuple[float, float]]:
        """Yield each tick and its place."""
        return zip(self.ticks, self(self.ticks).tolist(), strict=True)


def score_chart(
    metric: Metric,
    series: Sequence[Series],
    samples: str | None = "the test samples",
    references: Mapping[str, float] | None = None,
) -> str:
    """Return the figure of a task's scores by round; nothing if none was measured."""
    note = f"On {samples}. {scale_note(metric)}" if samples else scale_note(metric)
    show = score_writer(metric)
    return measured_chart(metric.title, note, series, show, share=metric.is_fraction, log=True, references=references)


def scale_note(metric: Metric) -> str:
    """Say how to read the axis of scores."""
    if metric.is_fraction:
        return "The axis is stretched near 100 %."
    return "Higher is better." if metric.higher_is_better else "Lower is better."


def measured_chart(title: str, note: str, series: Sequence[Series], show: Callable[[float], str], **how: Any) -> str:
    """Return `chart`, or nothing if there is no point to draw."""
    return chart(title, note, series, show, **how) if any(len(s.x) for s in series) else ""


def chart(
    title: str,
    note: str,
    series: Sequence[Series],
    show: Callable[[float], str],
    *,
    log: bool = False,
    share: bool = False,
    steps: bool = False,
    axis: str = "round",
    show_x: Callable[[float], str] | None = None,
    references: Mapping[str, float] | None = None,
) -> str:
    """Return a figure: title, SVG, and the numbers for the pointer.

    `show` writes a value. `log` has decades where values span enough of them, `share` more room near 1. `steps` draws
    values that hold until the next. `axis` names what x is; whole numbers, unless `show_x` writes it.
    `references` are the baselines' scores by their labels, which are drawn as level lines.
    """
    drawn = [s for s in series if len(s.x)]
    if axis == "round" and (step := max((s.step for s in drawn), default=1)) > 1:
        note += f" Only 1 in {step} rounds is shown."
    head = f'<h3>{escape(title)}</h3><p class="note">{escape(note)}</p>'
    if not drawn:
        return f'<figure class="card">{head}<p class="empty">Not measured in this run.</p></figure>'
    x = _x_axis(min(s.x[0].item() for s in drawn), max(s.x[-1].item() for s in drawn), whole=show_x is None)
    least, greatest = min(float(s.least.min()) for s in drawn), max(float(s.greatest.max()) for s in drawn)
    levels = references or {}
    # The constant answer is drawn only where it fits: it would squeeze the curves of a good run.
    trained = [
        score
        for name, score in levels.items()
        if reference_kind(name) != "constant" and (share or score < _FAR * greatest)
    ]
    least, greatest = min([least, *trained]), max([greatest, *trained])
    y = _share_axis(least, greatest) if share else _y_axis(least, greatest, log)
    grid = _grid(x, y, show, axis, show_x or (lambda value: str(int(value))))
    curves = _curves(drawn, [_places(s, x, y, max(_DRAWN_LEAST, _DRAWN_CHART // len(drawn))) for s in drawn], steps)
    cursor = f'<line class="cursor" y1="{_TOP}" y2="{_HEIGHT - _BOTTOM}"/>'
    data = {
        "left": _LEFT,
        "right": _WIDTH - _RIGHT,
        "first": x.first,
        "last": x.last,
        "axis": axis,
        "series": [_pointer_data(s, show, show_x) for s in drawn],
    }
    label = "; ".join([title, *(f"{s.name}: from {show(s.mean[0])} to {show(s.mean[-1])}" for s in drawn)])
    return (
        f'<figure class="card chart">{head}<div class="plot">'
        f'<svg viewBox="0 0 {_WIDTH} {_HEIGHT}" role="img" tabindex="0" aria-label="{escape(label)}">'
        f'{grid}<g transform="scale(.1)">{curves}</g>{_reference_lines(levels, y, show)}{cursor}</svg>'
        '<div class="tip" role="status" hidden></div></div>'
        f"{for_script(data)}</figure>"
    )


def ticks(least: float, greatest: float, about: int = 5) -> tuple[float, ...]:
    """Return round numbers that span a range."""
    span = greatest - least or abs(greatest) or 1.0
    magnitude = 10.0 ** math.floor(math.log10(span / about))
    step = next(m for m in (1, 2, 2.5, 5, 10) if m * magnitude >= span / about) * magnitude
    first, last = math.floor(least / step + 1e-9), math.ceil(greatest / step - 1e-9)
    return tuple(step * i for i in range(first, max(last, first + 1) + 1))


@lru_cache(8, typed=True)
def _x_axis(first: float, last: float, *, whole: bool) -> Axis:
    last = max(last, first + 1) if whole or last <= first else last
    marks = tuple(t for t in ticks(first, last, 6) if first <= t <= last and (not whole or t == int(t)))
    return Axis(first, last, _LEFT, _WIDTH - _RIGHT, marks)


def log_axes(first: float, last: float, least: float, greatest: float) -> tuple[Axis, Axis]:
    """Return a logarithmic x axis from `first` to `last`, and a linear y axis."""
    marks = tuple(float(f"{mark:.2g}") for mark in np.geomspace(first, last, 6)[1:-1])
    return Axis(first, last, _LEFT, _WIDTH - _RIGHT, marks, np.log), _y_axis(least, greatest, log=False)


def equal_axes(least: float, greatest: float) -> tuple[Axis, Axis]:
    """Return an x and a y axis that both span a range, with a small margin."""
    margin = 0.03 * (greatest - least or abs(greatest) or 1.0)
    first, last = least - margin, greatest + margin
    marks = tuple(mark for mark in ticks(first, last, 7) if first <= mark <= last)
    return Axis(first, last, _LEFT, _WIDTH - _RIGHT, marks), Axis(first, last, _HEIGHT - _BOTTOM, _TOP, marks)


def framed_plot(
    label: str,
    x: Axis,
    y: Axis,
    axis: str,
    show_x: Callable[[float], str],
    shapes: str,
    show: Callable[[float], str] = percent,
) -> str:
    """Return the SVG of a caller's shapes on a grid. `show` writes the values of its y axis."""
    grid = _grid(x, y, show, axis, show_x)
    return f'<svg viewBox="0 0 {_WIDTH} {_HEIGHT}" role="img" aria-label="{label}">{grid}{shapes}</svg>'


def _y_axis(least: float, greatest: float, log: bool) -> Axis:
    top, bottom = _TOP, _HEIGHT - _BOTTOM
    if log and least > 0 and greatest / least >= _LOG_SPAN:
        decades = range(math.floor(math.log10(least) + 1e-9), math.ceil(math.log10(greatest) - 1e-9) + 1)
        marks = tuple(10.0**d for d in decades)
        return Axis(marks[0], marks[-1], bottom, top, marks, np.log)
    marks = ticks(min(least, 0.0) if least < 0.5 * greatest else least, greatest)
    return Axis(marks[0], marks[-1], bottom, top, marks)


@lru_cache(8)
def _share_axis(least: float, greatest: float) -> Axis:
    """Span shares of 0 to 1; marks are the roundest numbers that there is room for."""
    first = max(0.0, math.floor(10 * least + 1e-9) / 10) if least < 0.9 else min(0.99, least - (1 - least) / 10)
    last = min(1.0, greatest + (1 - greatest) / 10)
    axis = Axis(first, max(last, first + 1e-3), _HEIGHT - _BOTTOM, _TOP, _SHARES, _by_errors)
    marks: dict[float, float] = {}
    for mark, at in axis.marks():
        if axis.first <= mark <= axis.last and all(abs(at - other) >= _MARKS_APART for other in marks.values()):
            marks[mark] = at
    return replace(axis, ticks=tuple(sorted(marks)))


def _grid(x: Axis, y: Axis, show: Callable[[float], str], axis: str, show_x: Callable[[float], str]) -> str:
    rows = _rows(y).format(*[escape(show(tick)) for tick in y.ticks])
    columns = _columns(x).format(*[escape(show_x(tick)) for tick in x.ticks])
    name = f'<text class="x name" x="{_WIDTH - _RIGHT}" y="{_HEIGHT - 2}">{escape(_AXES.get(axis, axis))}</text>'
    return f'<g class="grid">{rows}{columns}{name}</g>'


@lru_cache(8)
def _rows(y: Axis) -> str:
    return "".join(
        f'<line x1="{_LEFT}" x2="{_WIDTH - _RIGHT}" y1="{at:.1f}" y2="{at:.1f}"/>'
        f'<text class="y" x="{_LEFT - 8}" y="{at + 3.5:.1f}">{{}}</text>'
        for _, at in y.marks()
    )


@lru_cache(8)
def _columns(x: Axis) -> str:
    return "".join(f'<text class="x" x="{at:.1f}" y="{_HEIGHT - _BOTTOM + 18}">{{}}</text>' for _, at in x.marks())


def _reference_lines(references: Mapping[str, float], y: Axis, show: Callable[[float], str]) -> str:
    """Draw the references that lie within the axis. Each has its own place for its label, since lines may coincide."""
    right = _WIDTH - _RIGHT
    places = {"pooled": (_LEFT + 6, "start"), "alone": ((_LEFT + right) // 2, "middle"), "constant": (right - 6, "end")}
    shapes = []
    for name, score in references.items():
        if not y.first <= score <= y.last:
            continue
        at = float(y(score))
        label_x, anchor = places[reference_kind(name)]
        label_y = at - 4 if at > _LABEL_ROOM else at + _LABEL_ROOM - 2
        label = escape(f"{name} {show(score)}")
        shapes.append(
            f'<g class="reference"><line x1="{_LEFT}" x2="{right}" y1="{at:.1f}" y2="{at:.1f}"/>'
            f'<text x="{label_x}" y="{label_y:.1f}" text-anchor="{anchor}">{label}</text></g>'
        )
    return "".join(shapes)


def _places(s: Series, x: Axis, y: Axis, most: int) -> NDArray[np.int32]:
    """Return where a series is drawn, [SPREAD, points, 2]."""
    kept = thinned(np.arange(len(s.x)), most)
    values = np.array([s.mean, s.least, s.greatest, s.low, s.high])[:, kept]
    return tenths(x(s.x[kept]), y(values))


def _curves(series: Sequence[Series], places: Sequence[NDArray[np.int32]], steps: bool) -> str:
    """Draw bands and means from `places`, each [SPREAD, points, 2].

    Curves that would hide each other take turns along the line. Their bands are grey, since colours would mix.
    """
    bands: dict[str, None] = {}  # equal ones are drawn once
    means = []
    for group in _coinciding([own[0] for own in places]):
        for turn, number in enumerate(group):
            color = series[number].color
            mean, least, greatest, low, high = _stepped(places[number]) if steps else places[number]
            tint = "shared" if len(group) > 1 else f"c{color}"
            bands |= dict.fromkeys([_band(f"outer {tint}", least, greatest), _band(f"inner {tint}", low, high)])
            is_repeated = any(earlier.color == color for earlier in series[:number])
            means.append(_line(color, mean, turn, len(group), is_repeated))
    return "".join([*bands, *means])


def _stepped(places: NDArray[np.int32]) -> NDArray[np.int32]:
    """Return curves [curves, points, 2] that keep each value up to the next point."""
    doubled = places.repeat(2, axis=1)
    doubled[:, :-1, 0] = doubled[:, 1:, 0]
    return doubled


def _coinciding(curves: Sequence[NDArray[np.int32]]) -> list[list[int]]:
    """Group the numbers of curves [points, 2]: a curve joins the first one that it covers for a quarter of its way."""
    groups: list[list[int]] = []
    for number, curve in enumerate(curves):
        for group in groups:
            first = curves[group[0]]
            beneath = np.interp(curve[:, 0], first[:, 0], first[:, 1], left=np.inf, right=np.inf)
            if (np.abs(beneath - curve[:, 1]) <= _TOUCHING).mean() >= 0.25:
                group.append(number)
                break
        else:
            groups.append([number])
    return groups


def _band(kind: str, low: NDArray[np.int32], high: NDArray[np.int32]) -> str:
    if low.tobytes() == high.tobytes():
        return ""
    return f'<polygon class="band {kind}" points="{points(high)},{points(low[::-1])}"/>'


def _line(color: int, places: NDArray[np.int32], turn: int, turns: int, is_repeated: bool) -> str:
    """Draw a mean. Of `turns` lines that coincide, each has its own dashes and its own ring of the end mark."""
    style = f'class="mean c{color}"' + ' stroke-dasharray="22 33"' * is_repeated
    if turns > 1:
        dashes = f"0 {_DASH * turn} {_DASH} {_DASH * (turns - 1 - turn)}"
        style = f'class="mean shared c{color}" stroke-dasharray="{dashes}"'
    radius = 30 + min(20, 50 // turns) * (turns - 1 - turn)
    end = f'<circle class="c{color}" cx="{places[-1, 0]}" cy="{places[-1, 1]}" r="{radius}"/>'
    return f'<polyline {style} points="{points(places)}"/>{end}'


@lru_cache(1024)
def _texts(piece: bytes, show: Callable[[float], str]) -> str:
    """Write points, with tabs between them. Of a live page's pieces only the last is new."""
    numbers = _POINT.iter_unpack(piece)
    return "\t".join([show(m) if a == b else f"{show(m)} ({show(a)} to {show(b)})" for m, a, b in numbers])


def _pointer_data(s: Series, show: Callable[[float], str], show_x: Callable[[float], str] | None) -> dict[str, object]:
    texts = _texts if show in (percent, amount, compact, size) else _texts.__wrapped__  # a caller's may have a state
    packed = np.array([s.mean, s.least, s.greatest], np.float64).T.tobytes()
    text = "\t".join([texts(packed[at : at + _PIECE_BYTES], show) for at in range(0, len(packed), _PIECE_BYTES)])
    data: dict[str, object] = {"name": s.name, "color": s.color, "x": s.x.tolist(), "text": text}
    if show_x is not None:
        data["at"] = list(map(show_x, s.x.tolist()))
    return data
