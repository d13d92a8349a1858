"""Write the tables of a study's page."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence
from html import escape

from gossamer.report import COLORS, score_writer
from gossamer.report.costs import basis
from gossamer.results.guarantee import GUARANTEE_HEADING, guarantee_cell
from gossamer.spec.metric import Metric
from gossamer.trials.columns import Column, legend
from gossamer.trials.extra import extra_cell, extra_heading
from gossamer.trials.file import Study
from gossamer.trials.privacy import weakest_guarantee
from gossamer.trials.references import REFERENCES_NOTE
from gossamer.trials.report import (
    ONE_SEED,
    Found,
    checkpoint_note,
    modelled_costs,
    network_note,
    origin_notes,
    ranking_note,
    score_beside,
    with_common_seeds,
    worst_heading,
    write_cost,
    write_interval,
    write_p,
    write_score,
)
from gossamer.trials.results import extra_names
from gossamer.util.statistics import Interval, Rank, one_interval


def references_table(values: Mapping[str, Interval], metric: Metric, *, with_note: bool) -> str:
    """Return the table of a situation's baselines; nothing if it has none."""
    rows = [html_row(name, [write_score(value, metric)], False) for name, value in values.items()]
    return html_table(escape(REFERENCES_NOTE) if with_note else "", ["baseline", metric.heading], rows) if rows else ""


def ranking_headings(study: Study, is_private: bool) -> tuple[list[str], list[str], list[str]]:
    """Return the headings of the three ranking tables."""
    metric = study.metric
    good = ["case", study.ranking_metric.heading, "gap to the best", "p", *score_beside(study)]
    good += [worst_heading(metric), "SD over nodes", "fairness"]
    if is_private:
        good.insert(2, GUARANTEE_HEADING)
    sent = ["case", "MB sent per node"]
    spent = ["case", "modelled seconds", "J per node"]
    if study.target is not None:
        goal = score_writer(metric)(study.target)
        sent += [f"rounds to {goal}", "MB per node until then", "seeds that reached it"]
        spent += [f"modelled seconds to {goal}", "J per node until then"]
    return good, sent, spent


def ranking_tables(
    study: Study, cases: Mapping[str, Found], ranks: Sequence[Rank], drawn: Sequence[str], is_private: bool
) -> str:
    """Return three tables, which each fit a small screen: how good the cases are, what they send, and what they spend.

    The cases that are `drawn` get the colours of their lines. Without any, the tables do not repeat their notes.
    """
    compared = with_common_seeds(cases)
    seeds = [trial.seed for trial, _ in compared[ranks[0].name]]
    if not seeds:
        return '<p class="card note">There is no ranking, because the cases have no completed seed in common.</p>'
    rows = []
    for place in ranks:
        mark = escape(place.name)
        if place.name in drawn:
            mark = f'<span class="c{drawn.index(place.name) % COLORS}">&#9632;</span> {mark}'
        cells = _cells(place, compared[place.name], study, is_private)
        rows.append([html_row(mark, own, place.level) for own in cells])
    notes = _notes(study, cases, len(seeds)) if drawn else ("", "", "")
    if any(len(own) > len(seeds) for own in cases.values()):
        common = f"Only the seeds that all cases have completed count: {', '.join(map(str, seeds))}."
        notes = (f"{notes[0]} {common}", *notes[1:])
    return "".join(map(html_table, notes, ranking_headings(study, is_private), zip(*rows, strict=True), strict=True))


def _cells(place: Rank, own: Found, study: Study, is_private: bool) -> tuple[list[str], list[str], list[str]]:
    """Return a case's cells in each of the three tables."""
    metric, target = study.metric, study.target
    figures = [outcome.figures(target) for _, outcome in own]

    def over(name: str) -> Interval:
        return one_interval([row[name] for row in figures if not math.isnan(row[name])])

    good = [
        write_score(place.value, study.ranking_metric),
        "-" if math.isnan(place.p) else write_score(place.behind, study.ranking_metric),
        escape(write_p(place.p)),
        *score_beside(study, own),
        write_score(over(f"{metric.name}_worst"), metric),
        write_score(over(f"{metric.name}_std"), metric),
        write_interval(over("fairness"), 1, 4),
    ]
    if is_private:
        good.insert(1, guarantee_cell(weakest_guarantee(own)))
    sent = [write_interval(over("bytes_node"), 1e-6, 3)]
    if target is not None:
        met = sum(not math.isnan(row["rounds_to_target"]) for row in figures)
        sent += [write_interval(over("rounds_to_target"), 1, 1), write_interval(over("bytes_to_target"), 1e-6, 3)]
        sent.append(f"{met} of {len(figures)}")
    return good, sent, [write_cost(value) for value in modelled_costs(own, target).values()]


def _notes(study: Study, cases: Mapping[str, Found], seeds: int) -> tuple[str, str, str]:
    bold = "Cases in bold are the best one and those not significantly worse at the 5 % level."
    found = [pair for own in cases.values() for pair in own]
    source = basis(outcome.cost for _, outcome in found)
    spent = ["Time and energy.", source, network_note(found), checkpoint_note(found), *origin_notes(found)]
    return (
        f"{escape(ranking_note(study)) or 'Ranking.'} {bold if seeds > 1 else ONE_SEED}",
        "Cost, in the same order.",
        escape(" ".join(filter(None, spent))),
    )


def extra_table(cases: Mapping[str, Found], *, with_note: bool) -> str:
    """Return the last values of the extra metrics; nothing if there are none."""
    names = extra_names(pair for own in cases.values() for pair in own)
    if not names:
        return ""
    rows = [
        html_row(escape(case), [extra_cell(name, own) for name in names], False)
        for case, own in with_common_seeds(cases).items()
    ]
    note = "Extra metrics in the last round. The bands below span the middle 80 % of all seeds' nodes, and all of them."
    return html_table(note if with_note else "", ["case", *map(extra_heading, names)], rows)


def html_row(mark: str, cells: Sequence[str], level: bool) -> str:
    """Return a row of markup under its name, which is bold if the case is `level` with the best."""
    kind = ' class="level"' if level else ""
    figures = "".join(f"<td class=n>{cell}</td>" for cell in cells)
    return f"<tr{kind}><td><span class=label>{mark}</span></td>{figures}</tr>"


def html_legend(names: Iterable[str], columns: Sequence[Column]) -> str:
    """Return the section of a page that defines its headings."""
    meanings = legend(names, columns).items()
    items = "".join(f"<dt>{escape(name)}</dt><dd>{escape(meaning)}</dd>" for name, meaning in meanings)
    return f'<h2>Columns</h2><dl class="card meanings">{items}</dl>'


def html_table(note: str, names: Sequence[str], rows: Sequence[str]) -> str:
    """Return a card with a table; `note` and `rows` are markup."""
    head = "".join(f"<th{' class=n' if i else ''}>{escape(name)}</th>" for i, name in enumerate(names))
    above = f'<p class="note">{note}</p>' if note else ""
    table = f"<table><thead><tr>{head}</tr></thead><tbody>{''.join(rows)}</tbody></table>"
    return f'<div class="card scroll">{above}{table}</div>'
