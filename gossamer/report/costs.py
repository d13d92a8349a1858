"""Show what a run would cost on boards."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from html import escape
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment.module_time import UNPRICED
from gossamer.report._assets import COLORS
from gossamer.report._chart import Series, measured_chart, scale_note, spread
from gossamer.report.comparing import run_mark
from gossamer.report.markup import grid
from gossamer.report.numbers import score_writer
from gossamer.report.tally import Tally
from gossamer.results.moments import courses
from gossamer.results.recorded import Recorded, history_of
from gossamer.spec.metric import Metric
from gossamer.timing import Cost
from gossamer.timing.cost import capacities_j
from gossamer.util.details import Detail
from gossamer.util.quantities import duration, joules, significant, time_unit

MODELLED: Final = "Modelled for the ESP32-S3, not measured."
_PREDICTED: Final = "Predicted for the ESP32-S3, partly from measured figures."
_NO_MODULE: Final = "these figures are hypothetical, because no ESP32-S3 module holds such a node"
IDEALIZED: Final = (
    'these seconds and joules are idealized: each link has its own transmitter, unless radio.kind = "wifi" or "esp_now"'
)
_FLASH_REMEDY: Final = "checkpoints wear the flash; for longer use, raise time.checkpoint_every or time.round_every_s"
_FLASH_ENOUGH_H: Final = 10 * 365 * 24
_NODES_LISTED: Final = 16


def basis(costs: Iterable[Cost | None]) -> str:
    """Return the sentence that says whether some seconds and joules rest on measurements."""
    is_measured = any(cost and cost.origins and cost.origins.has_measurements for cost in costs)
    return _PREDICTED if is_measured else MODELLED


def cost_charts(
    metric: Metric,
    by_seconds: Sequence[Series],
    by_joules: Sequence[Series],
    references: Mapping[str, float] | None = None,
    note: str = MODELLED,
) -> list[str]:
    """Return the charts of the score against the modelled time, and against the modelled energy of a node."""
    note, show = f"{note} {scale_note(metric)}", score_writer(metric)
    unit, size_s = time_unit(max((float(own.x.max(initial=0)) for own in by_seconds), default=0))
    by_time = [replace(own, x=_rounded(own.x / size_s)) for own in by_seconds]  # for round ticks in that unit

    def show_time(value: float) -> str:
        return f"{significant(value)} {unit}"

    axes = (("time", by_time, "time", show_time), ("energy", by_joules, "energy per node", joules))
    return [
        measured_chart(
            f"{metric.title} against modelled {what}",
            note,
            series,
            show,
            share=metric.is_fraction,
            log=True,
            axis=axis,
            show_x=show_x,
            references=references,
        )
        for what, series, axis, show_x in axes
    ]


def cost_section(tallies: Sequence[Tally], points: int) -> str:
    """Return charts and tables of the finished runs; pricing a growing one would slow its live page down."""
    finished = [(number, tally) for number, tally in enumerate(tallies) if tally.run.info.get("finished")]
    priced = [(number, tally, cost) for number, tally in finished if (cost := tally.run.cost) is not None]
    return _priced_section(priced, points, is_alone=len(tallies) == 1) + _airtime_section(finished)


def _airtime_section(finished: Sequence[tuple[int, Tally]]) -> str:
    """Return the table of the runs whose computing is not modelled."""
    rows = {
        run_mark(tally.name, number): {"airtime": duration(own_s.mean()), "longest airtime": duration(own_s.max())}
        for number, tally in finished
        if tally.run.cost is None and (own_s := tally.run.airtime_s) is not None
    }
    note = f"{MODELLED} The mean over the nodes, and the longest of any node. Unlike these, {UNPRICED}."
    return f"<h2>Airtime (modelled)</h2>{_table(note, 'run', rows)}" if rows else ""


def _priced_section(priced: Sequence[tuple[int, Tally, Cost]], points: int, *, is_alone: bool) -> str:
    if not priced:
        return ""
    metric = priced[0][1].run.metric
    by_seconds, by_joules = [], []
    for number, tally, _ in priced:
        if tally.run.metric == metric:
            history = history_of(tally.run)
            (course,) = courses([history], points)
            spreads = tally.spreads["score"]
            if history.is_free:
                spreads = spread(np.where(np.isfinite(course.scores), course.scores, np.nan))
            series = Series.of_spread(tally.name, number % COLORS, spreads, points)
            shown = series.x.astype(np.int64)
            by_seconds.append(replace(series, x=course.seconds[shown]))
            by_joules.append(replace(series, x=_rounded(course.joules[shown].mean(axis=1))))
    runs = {run_mark(tally.name, number): _of_run(cost) for number, tally, cost in priced}
    source = basis(cost for _, _, cost in priced)
    note = f"{source} Means over the nodes; the battery is the first to run out, and each life is the shortest."
    if any(cost.is_idealized for _, _, cost in priced):
        note += f" Over separate links, {escape(IDEALIZED)}."
    if too_large := [tally.name for _, tally, cost in priced if not cost.fits_a_module]:
        note += f" In {escape(', '.join(too_large))}, {_NO_MODULE}."
    tables = _table(note, "run", runs)
    names_by_note: dict[str, list[str]] = {}
    for _, tally, cost in priced:
        names_by_note.setdefault(". ".join([time_line(cost), *cost.notes]), []).append(tally.name)
        if cost.origins is not None:
            names_by_note.setdefault(str(cost.origins), []).append(tally.name)
    for text, names in names_by_note.items():
        name = "" if is_alone else f"{', '.join(names)}: "
        tables += f'<p class="card note">{escape(name + text)}.</p>'
    if is_alone:
        cost = priced[0][2]
        listed = np.sort(np.argsort(-cost.spent_j[-1], kind="stable")[:_NODES_LISTED]).tolist()
        note = "By node." if len(listed) == len(cost.mean_ma) else f"The {len(listed)} nodes that spend the most."
        tables += _table(note, "node", {str(node): _figures(cost, [node]) for node in listed})
    charts = [*cost_charts(metric, by_seconds, by_joules, note=source), _charge_chart(priced, points, source)]
    return f"<h2>Time and energy (modelled)</h2>{grid(charts)}{tables}"


def _charge_chart(priced: Sequence[tuple[int, Tally, Cost]], points: int, note: str) -> str:
    """Return the chart of the charge that is left after each round; nothing without batteries."""
    series = []
    for number, tally, cost in priced:
        if tally.run.experiment.energy.battery_mah is not None:
            left = np.maximum(1 - cost.spent_j / capacities_j(tally.run.experiment), 0)
            series.append(Series.of(tally.name, number % COLORS, left, points))
    return measured_chart("Charge of the batteries", note, series, lambda share: f"{share:.0%}")


def run_cost_lines(run: Recorded) -> list[str]:
    """Say in a few lines what is modelled of a run's cost, which may be only its airtime, or nothing."""
    if run.cost is not None:
        return cost_lines(run.cost)
    if run.airtime_s is None:
        return []
    lines = [f"modelled, not measured: {duration(run.airtime_s.mean())} of airtime per node"]
    if (step_s := run.experiment.time.step_s) is not None:
        lines.append(f"  the run lasted {duration(run.at_s.max())} of virtual time, with time.step_s = {step_s:g}")
    return lines


def cost_lines(cost: Cost) -> list[str]:
    """Say in a few lines what a run would cost."""
    nodes, total_j = len(cost.mean_ma), cost.joules
    shares = sorted(((own.sum() / total_j, cause) for cause, own in cost.joules_by_cause.items() if own.any()))[::-1]
    causes = ", ".join(f"{cause} {share:.0%}" for share, cause in shares if share >= 0.005)
    energy, first = joules(total_j / nodes), _first_empty(cost, range(nodes))
    figures = _figures(cost, [first])
    battery = f"{figures['battery']} last {figures['battery life']}"
    flash = f"; the flash wears out in {figures['flash life']}" if cost.flash_erases[first] else ""
    source = "modelled, not measured" if basis([cost]) == MODELLED else "predicted from measurements"
    return [
        f"{source}: {duration(cost.seconds)} and {energy} per node over {cost.network}"
        + (f" (energy: {causes})" if causes else ""),
        f"  at {figures['mean current']}, {battery}{flash}",
        *([] if cost.fits_a_module else [f"  {_NO_MODULE}"]),
        *([f"  {_FLASH_REMEDY}"] if flash and cost.flash_life_h[first] < _FLASH_ENOUGH_H else []),
        Detail(f"  {time_line(cost)}"),
        *([f"  {IDEALIZED}"] if cost.is_idealized else []),
        *(f"  {line}" for line in (cost.origins.lines() if cost.origins else ())),
    ]


def time_line(cost: Cost) -> str:
    """Say what the modelled time goes to."""
    return "shares of the time: " + ", ".join(f"{cause} {share:.0%}" for cause, share in cost.time_shares.items())


def _rounded(values: NDArray[np.float64]) -> NDArray[np.float64]:
    """Keep five digits, so that the page stays small."""
    return np.array([float(f"{value:.5g}") for value in values.tolist()])


def _of_run(cost: Cost) -> dict[str, str]:
    return {"over": cost.network, "time": duration(cost.seconds), **_figures(cost, range(len(cost.mean_ma)))}


def _first_empty(cost: Cost, nodes: Sequence[int]) -> int:
    """Return the one of some nodes whose battery has the shortest life."""
    return nodes[int(np.nan_to_num(cost.battery_life_h[nodes], nan=np.inf).argmin())]


def _figures(cost: Cost, nodes: Sequence[int]) -> dict[str, str]:
    def mean(values: NDArray[np.float64] | NDArray[np.int64]) -> float:
        return float(values[nodes].mean())

    def life(hours: NDArray[np.float64]) -> str:
        least_h = float(np.fmin.reduce(hours[nodes]))
        return duration(3600 * least_h) if math.isfinite(least_h) else "-"

    capacity_mah = cost.battery_mah[_first_empty(cost, nodes)]
    return {
        "energy": joules(mean(cost.spent_j[-1])),
        **{cause: joules(mean(own)) for cause, own in cost.joules_by_cause.items()},
        "airtime": duration(mean(cost.airtime_s)),
        "mean current": f"{significant(mean(cost.mean_ma))} mA",
        "battery": f"{capacity_mah:,g} mAh",
        "battery life": life(cost.battery_life_h),
        "sector erases": f"{mean(cost.flash_erases):,.0f}",
        "flash life": life(cost.flash_life_h),
    }


def _table(note: str, first: str, rows: Mapping[str, Mapping[str, str]]) -> str:
    """Return a table whose rows are named by markup."""
    head = "".join(f"<th class=n>{name.replace(' ', '<br>')}</th>" for name in next(iter(rows.values())))
    body = "".join(
        f"<tr><td>{name}</td>{''.join(f'<td class=n>{escape(cell)}</td>' for cell in cells.values())}</tr>"
        for name, cells in rows.items()
    )
    return (
        f'<div class="card scroll"><p class="note">{note}</p>'
        f"<table><thead><tr><th>{first}</th>{head}</tr></thead><tbody>{body}</tbody></table></div>"
    )
