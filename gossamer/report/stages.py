"""Show runs in virtual time side by side, such as a simulation and its emulation: as text, and as HTML."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from html import escape
from typing import Final

import numpy as np

from gossamer.report._assets import COLORS
from gossamer.report._chart import Series, measured_chart, scale_note
from gossamer.report.comparing import run_mark
from gossamer.report.markup import grid
from gossamer.report.numbers import score_writer
from gossamer.results.recorded import Recorded, history_of
from gossamer.results.stages import phases_of
from gossamer.util.quantities import significant
from gossamer.util.text import aligned

_SHARES_LISTED: Final = np.array([0.125, 0.25, 0.5, 0.75, 1.0])  # Of the time, for the table of scores.
_POINTS: Final = 60
_PHASES_HEAD: Final = ["phase", "predicted, ms", "counted, ms", "ratio"]


def stage_lines(first: Recorded, second: Recorded) -> list[str]:
    """Return the tables of two runs for a terminal; nothing unless one was emulated in virtual time."""
    lines = []
    if len(runs := _in_virtual_time([first, second])) == 2:
        times_s = _SHARES_LISTED * _end_s(list(runs.values()))
        rows = [[f"{first.metric.label} at virtual time", *(f"{significant(time_s)} s" for time_s in times_s)]]
        for run in runs.values():
            means = history_of(run, is_priced=False).at(times_s).mean_score
            rows.append([str(run.folder), *("-" if np.isnan(score) else run.metric.show(score) for score in means)])
        lines += ["", *aligned(rows, left={0})]
    for run in (first, second):
        if rows := _phase_rows(run):
            lines += ["", f"a node's mean round in {run.folder}:", *aligned([_PHASES_HEAD, *rows], left={0})]
    return [f"  {line}" if line else line for line in lines]


def stages_section(runs: Sequence[Recorded], names: Sequence[str]) -> str:
    """Return the same as a chart and tables for the report."""
    timed = _in_virtual_time(runs)
    if not timed:
        return ""
    metric = next(iter(timed.values())).metric
    times_s = np.linspace(0, _end_s(list(timed.values())), _POINTS + 1)[1:]
    series = []
    for number, run in timed.items():
        scores = history_of(run, is_priced=False).at(times_s).scores
        own = Series.of(names[number], number % COLORS, scores, _POINTS)
        series.append(replace(own, x=times_s[own.x.astype(np.int64)].round(6)))
    chart = measured_chart(
        f"{metric.title} against virtual time",
        f"Each node counts with its newest score. {scale_note(metric)}",
        series,
        score_writer(metric),
        share=metric.is_fraction,
        log=True,
        axis="time",
        show_x=lambda time_s: f"{significant(time_s)} s",
    )
    tables = [_phase_table(run_mark(names[number], number), _phase_rows(run)) for number, run in timed.items()]
    return f"<h2>Virtual time</h2>{grid([chart, *tables])}"


def _in_virtual_time(runs: Sequence[Recorded]) -> dict[int, Recorded]:
    """Return by position the runs that share a time axis and a metric with the first one that counted its phases."""
    counted = next((run for run in runs if phases_of(run.info["facts"])), None)
    return {
        number: run
        for number, run in enumerate(runs)
        if counted is not None and run.rounds and run.clock in ("modelled", "counted") and run.metric == counted.metric
    }


def _end_s(runs: Sequence[Recorded]) -> float:
    return max(float(run.at_s.max()) for run in runs)


def _phase_rows(run: Recorded) -> list[list[str]]:
    phases = phases_of(run.info["facts"])
    total = "all", sum(phase.predicted_s for phase in phases), sum(phase.counted_s for phase in phases)
    return [
        [
            name,
            f"{1000 * predicted_s:.2f}",
            f"{1000 * counted_s:.2f}",
            f"{counted_s / predicted_s:.2f}" if predicted_s else "-",
        ]
        for name, predicted_s, counted_s in ([*phases, total] if phases else [])
    ]


def _phase_table(mark: str, rows: Sequence[Sequence[str]]) -> str:
    if not rows:
        return ""
    head = f"<th>{_PHASES_HEAD[0]}</th>" + "".join(f"<th class=n>{name}</th>" for name in _PHASES_HEAD[1:])
    body = "".join(
        f"<tr><td>{escape(name)}</td>{''.join(f'<td class=n>{cell}</td>' for cell in cells)}</tr>"
        for name, *cells in rows
    )
    note = f"{mark}: a node's mean round, by the cost model and by the instructions that its emulator counted."
    return (
        f'<div class="card scroll"><p class="note">{note}</p>'
        f"<table><thead><tr>{head}</tr></thead><tbody>{body}</tbody></table></div>"
    )
