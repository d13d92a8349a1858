"""Sum up a study in a Markdown table and a picture, to keep beside the study file."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from html import escape

from gossamer.report import asset, score_writer, ticks
from gossamer.results.guarantee import GUARANTEE_HEADING, guarantee_cell
from gossamer.results.references import REFERENCES, labelled, reference_label
from gossamer.spec.metric import ACCURACY, Metric
from gossamer.trials.columns import EXPERIMENT_COLUMNS, markdown_legend
from gossamer.trials.extra import built_in_headings, extra_cell, extra_heading
from gossamer.trials.file import Study, Trial
from gossamer.trials.privacy import has_privacy, weakest_guarantee
from gossamer.trials.references import REFERENCES_NOTE, References, reference_intervals, reference_means
from gossamer.trials.report import (
    ONE_SEED,
    Found,
    checkpoint_note,
    grouped,
    has_several_seeds,
    modelled_costs,
    network_note,
    origin_notes,
    ranking,
    ranking_note,
    score_beside,
    setting_lines,
    warnings_of,
    with_common_seeds,
    worst_heading,
    write_cost,
    write_p,
    write_score,
)
from gossamer.trials.results import Outcome, extra_names
from gossamer.trials.text import in_line, in_markdown
from gossamer.util.statistics import Interval, Rank, one_interval

_LABELS, _PLOT, _PANEL_GAP, _COLUMNS = 150, 260, 26, 2  # px, and panels side by side
_ROW, _HEAD, _FOOT = 17, 26, 24
_FAR = 5.0  # times as far behind the best case as the middle one is: beyond the axis
_STYLE = " ".join(asset("summary.css").split())


def summary(study: Study, found: Found, references: References = ()) -> str:
    """Return a table for each situation as Markdown, best case first, with its statistical ties in bold."""
    seeds = ", ".join(map(str, sorted({trial.seed for trial, _ in found})))
    note = "Means with 95 % intervals over seeds; "
    note += "bold: not significantly worse than the best at 5 % (paired t-test, Holm)."
    lines = [
        f"# {study.name}",
        "",
        f"{len(found)} runs, seeds {seeds}. {note if has_several_seeds(found) else ONE_SEED}",
    ]
    if ranked_by := ranking_note(study):
        lines += ["", ranked_by]
    for text in warnings_of(found, references):
        lines += ["", f"**Warning:** {in_markdown(text)}"]
    names = ["case", study.ranking_metric.heading, "p", *score_beside(study), worst_heading(study.metric)]
    names.append("kB per node and round")
    if is_private := has_privacy(found):
        names.insert(2, GUARANTEE_HEADING)
    if study.target is not None:
        names += [f"rounds to {score_writer(study.metric)(study.target)}", "kB per node until then", "met by"]
    until = "" if study.target is None else " until then"
    names += [f"modelled seconds{until}", f"modelled J per node{until}"]
    shown = [*names, *built_in_headings(found)]
    extra = extra_names(found)
    names += map(extra_heading, extra)
    across = len({trial.place for trial, _ in found}) > 1
    for where, all_seeds in grouped(found).items():
        cases = with_common_seeds(all_seeds)
        first = next(iter(cases))
        own_names = [*names, f"same bits as {in_markdown(first)}"] if across else names
        shown += own_names[len(names) :]
        lines += ["", f"## {in_markdown(where)}" if where else "## All", ""]
        lines += [f"| {' | '.join(own_names)} |", f"|{'---|' * len(own_names)}"]
        for rank in ranking(cases):
            cells = [*_cells(rank, cases[rank.name], study)]
            if is_private:
                cells.insert(2, guarantee_cell(weakest_guarantee(cases[rank.name])))
            cells += [extra_cell(name, cases[rank.name]) for name in extra]
            cells += [_same_bits(cases[first], cases[rank.name])] if across else []
            lines.append(f"| {' | '.join(cells)} |")
        for text in setting_lines(cases):
            lines += ["", f"{in_markdown(text)}."]
    if idealized := network_note(found):
        lines += ["", idealized]
    if checkpoints := checkpoint_note(found):
        lines += ["", in_markdown(checkpoints)]
    for text in origin_notes(found):
        lines += ["", in_markdown(text)]
    lines += _reference_table(list(grouped(found)), references, study.metric, is_private)
    lines += markdown_legend(shown, EXPERIMENT_COLUMNS)
    return "\n".join(lines) + "\n"


def _reference_table(situations: Sequence[str], references: References, metric: Metric, is_private: bool) -> list[str]:
    """Return the lines of a section with one row for each situation that has references."""
    rows = []
    for where in situations:
        if values := reference_intervals(references, where):
            cells = [write_score(values[name], metric) if name in values else "-" for name in REFERENCES]
            rows.append(f"| {' | '.join([in_markdown(where) or 'all', *cells])} |")
    if not rows:
        return []
    names = [metric.heading, *(reference_label(key, metric, is_private) for key in REFERENCES)]
    return ["", "## Baselines", "", REFERENCES_NOTE, "", f"| {' | '.join(names)} |", f"|{'---|' * len(names)}", *rows]


def _same_bits(first: Found, own: Found) -> str:
    """Count the seeds of which every weight of every node after every round has the same bits."""
    bits = {trial.seed: outcome.weights_crc.tobytes() for trial, outcome in first}
    return f"{sum(bits.get(trial.seed) == outcome.weights_crc.tobytes() for trial, outcome in own)} of {len(own)}"


def _cells(rank: Rank, own: Sequence[tuple[Trial, Outcome]], study: Study) -> Iterator[str]:
    target = study.target
    figures = [outcome.figures(target) for _, outcome in own]
    rounds, metric = own[0][0].experiment.experiment.rounds, own[0][1].metric

    def over(name: str) -> Interval:
        return one_interval([row[name] for row in figures if not math.isnan(row[name])])

    name = in_markdown(rank.name)
    yield f"**{name}**" if rank.level else name
    yield write_score(rank.value, study.ranking_metric)
    yield write_p(rank.p)
    yield from score_beside(study, own)
    yield write_score(over(f"{metric.name}_worst"), metric, 1)
    yield f"{over('bytes_node').mean / rounds / 1000:.2f}"
    if target is not None:
        met = sum(not math.isnan(row["rounds_to_target"]) for row in figures)
        yield f"{over('rounds_to_target').mean:.1f}" if met else "-"
        yield f"{over('bytes_to_target').mean / 1000:.0f}" if met else "-"
        yield f"{met} of {len(figures)}"
    yield from map(write_cost, list(modelled_costs(own, target).values())[-2:])


def figure(study: Study, found: Found, references: References = ()) -> str:
    """Return the final scores with their intervals as SVG, a panel for each situation."""
    groups = grouped(found)
    levels = {where: labelled(reference_means(references, where), study.metric, has_privacy(found)) for where in groups}
    rows = max(len(cases) + len(levels[where]) for where, cases in groups.items())
    width, height = _LABELS + _PLOT + _PANEL_GAP, _HEAD + rows * _ROW + _FOOT
    panels = []
    for number, (where, cases) in enumerate(groups.items()):
        x, y = number % _COLUMNS * width, number // _COLUMNS * height
        panel = _panel(where or study.name, ranking(cases), study.ranking_metric, levels[where])
        panels.append(f'<g transform="translate({x},{y})">{"".join(panel)}</g>')
    across, down = min(_COLUMNS, len(groups)) * width, -(-len(groups) // _COLUMNS) * height
    head = f'<svg xmlns="http://www.w3.org/2000/svg" width="{across}" height="{down}" viewBox="0 0 {across} {down}">'
    return f'{head}<style>{_STYLE}</style><rect width="100%" height="100%" fill="#fff"/>{"".join(panels)}</svg>\n'


def _panel(title: str, cases: list[Rank], metric: Metric, references: Mapping[str, float]) -> Iterator[str]:
    """Draw merits, so that better is further to the right whatever the metric."""
    is_signed = any(case.value.mean < 0 for case in cases)
    cases = [replace(case, value=Interval(metric.merit(case.value.mean), case.value.half)) for case in cases]
    title += "" if metric == ACCURACY else f": {metric.label}"
    spans = [_span(case.value) for case in cases]
    least = _least_shown([case.value.mean for case in cases], metric)
    shown = [span for case, span in zip(cases, spans, strict=True) if least <= case.value.mean < math.inf]
    shown = shown or [(0.0, 1.0) if metric.higher_is_better else (-1.0, 0.0)]
    levels = {name: float(metric.merit(score)) for name, score in references.items()}
    shown += [(level, level) for level in levels.values() if level >= least]
    bounds = (-math.inf if is_signed else 0.0, 1.0 if metric.is_fraction else math.inf)
    first, last = sorted(map(metric.merit, bounds))
    marks = ticks(max(first, min(low for low, _ in shown)), min(last, max(high for _, high in shown)))
    bottom = _HEAD + (len(cases) + len(levels)) * _ROW

    def show(merit: float) -> str:
        return score_writer(metric)(metric.merit(merit) + 0.0)  # The sum has no negative zero.

    def place(value: float) -> float:
        inside = min(max(value, marks[0]), marks[-1])
        return round(_LABELS + _PLOT * (inside - marks[0]) / (marks[-1] - marks[0]), 1)

    def beyond_the_axis(merit: float, y: int) -> str:
        arrow = f'<path class="d" d="M{_LABELS},{y}l7,-4v8z"/>'
        return f'{arrow}<text x="{_LABELS + 11}" y="{y + 4}">{show(merit)}</text></g>'

    yield f'<text class="t" x="8" y="14">{escape(in_line(title))}</text>'
    for mark in marks:
        yield f'<line x1="{place(mark)}" x2="{place(mark)}" y1="{_HEAD - 4}" y2="{bottom}"/>'
        yield f'<text class="m" x="{place(mark)}" y="{bottom + 14}">{show(mark)}</text>'
    for row, (case, (low, high)) in enumerate(zip(cases, spans, strict=True)):
        y = _HEAD + row * _ROW + _ROW // 2
        shade = "" if case.level else ' class="f"'
        yield f'<g{shade}><text class="n" x="{_LABELS - 8}" y="{y + 4}">{escape(in_line(case.name))}</text>'
        if math.isnan(case.value.mean):
            yield "</g>"
            continue
        if case.value.mean < marks[0]:
            yield beyond_the_axis(case.value.mean, y)
            continue
        yield f'<line class="i" x1="{place(low)}" x2="{place(high)}" y1="{y}" y2="{y}"/>'
        yield f'<circle class="d" cx="{place(case.value.mean)}" cy="{y}" r="3.5"/></g>'
    for row, (name, level) in enumerate(levels.items(), len(cases)):
        y = _HEAD + row * _ROW + _ROW // 2
        yield f'<g class="f"><text class="n" x="{_LABELS - 8}" y="{y + 4}">({name})</text>'
        if level < marks[0]:
            yield beyond_the_axis(level, y)
            continue
        yield f'<line class="r" x1="{place(level)}" x2="{place(level)}" y1="{_HEAD - 4}" y2="{bottom}"/>'
        yield f'<rect class="d" x="{place(level) - 3:.1f}" y="{y - 3}" width="6" height="6"/></g>'


def _least_shown(means: Sequence[float], metric: Metric) -> float:
    """Return how low the axis reaches: who is far behind is named at its edge, so that the others can be told apart."""
    known = sorted(mean for mean in means if math.isfinite(mean))
    if not known:
        return 0.0
    least_gap = 0.01 * (1 if metric.is_fraction else abs(known[-1]))
    return known[-1] - _FAR * max(known[-1] - known[len(known) // 2], least_gap)


def _span(value: Interval) -> tuple[float, float]:
    half = 0.0 if math.isnan(value.half) else value.half
    return value.mean - half, value.mean + half
