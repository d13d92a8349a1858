"""Lay out a study as one self-contained page: learning curves, scores against bytes, ranking."""

from __future__ import annotations

import math
import re
from collections.abc import Mapping, Sequence
from functools import partial
from html import escape

import numpy as np
from numpy.typing import NDArray

from gossamer._results.extra_columns import node_means
from gossamer._results.guarantee import GUARANTEE_HEADING, guarantee_cell
from gossamer._results.learning import pooled_warnings
from gossamer._results.moments import courses
from gossamer._results.references import as_shown, reference_label
from gossamer._study._extra import extra_cell, extra_heading, side_by_side
from gossamer._study._file import Study, Trial, options_line
from gossamer._study._privacy import has_privacy, weakest_guarantee
from gossamer._study._references import REFERENCES_NOTE, References, reference_intervals, reference_means
from gossamer._study._results import Outcome, extra_names
from gossamer._study._text import in_line
from gossamer._study.fixed import fixed_notes
from gossamer._util.statistics import Interval, Rank, interval, one_interval, rank
from gossamer._util.text import counted
from gossamer.experiment import shared_idle_options
from gossamer.experiment._origins import describe_origins, origins_of
from gossamer.report import (
    COLORS,
    IDEALIZED,
    SCRIPT,
    Series,
    cost_charts,
    document,
    extra_charts,
    grid,
    heading,
    legend,
    measured_chart,
    scale_note,
    score_chart,
    score_writer,
    size,
    spread,
    warning_card,
)
from gossamer.report._costs import basis
from gossamer.spec._metric import ACCURACY, Metric

Found = Sequence[tuple[Trial, Outcome]]
Groups = dict[str, dict[str, list[tuple[Trial, Outcome]]]]  # situation -> case -> what its seeds found

ONE_SEED = "The best case is in bold. With one seed, the differences cannot be tested and may be due to chance."

_NAMED = 4  # The most cases that a note names.
_POINTS = 120  # of a line
_BLOWN_UP = 10  # times the greatest error of the steadiest case: beyond it, a line would flatten all others
_HUGE = 1e12  # the error of a run that blew up


def page(study: Study, found: Found, references: References = ()) -> str:
    """Return the page as HTML."""
    return document(study.name, body(study, found, ended=True, references=references), script=SCRIPT)


def body(study: Study, found: Found, *, ended: bool, references: References = ()) -> str:
    """Return what the page shows; what is missing of a study that has `ended` has failed."""
    seeds = len({trial.seed for trial in study.trials})
    missing = len(study.trials) - len(found)
    facts = [
        counted(len(study.trials), "run"),
        counted(len(study.trials) // seeds, "experiment"),
        counted(seeds, "seed"),
    ]
    parts = [heading(study.name, facts, "Finished" if ended or not missing else "")]
    if missing and ended:
        failed, note = f"{counted(missing, 'run')} failed", "The results below leave them out."
        parts.append(f'<p class="card verdict parts"><b>{failed}</b><span>{note}</span></p>')
    elif missing:
        done = f"{len(found)} of {len(study.trials)} runs are done"
        note = "The ranking uses the seeds that every case has completed."
        parts.append(f'<p class="card verdict other"><b>{done}</b><span>{note}</span></p>')
    parts += map(warning_card, warnings_of(found, references) if ended else ())
    is_private = has_privacy(found)
    for where, cases in grouped(found).items():
        if where:
            parts.append(f"<h2>{escape(where)}</h2>")
        parts += [
            _legend(list(cases)),
            _charts(cases, study.metric, as_shown(reference_means(references, where), is_private)),
            _references(as_shown(reference_intervals(references, where), is_private), study.metric),
            _ranking(cases, study.target, study.metric, is_private),
            *(f'<p class="card note">{escape(line)}.</p>' for line in (setting_lines(cases) if ended else ())),
            _extra(cases),
        ]
    statistics = (
        "Intervals are 95 % confidence intervals of the mean over seeds (Student&#8217;s t). Each p-value is "
        "from a paired t-test against the best case, with Holm&#8217;s correction. "
    )
    parts.append(
        f"<footer>{statistics if has_several_seeds(found) else ''}Fairness is Jain&#8217;s index of the nodes&#8217; "
        f"{'accuracies' if study.metric == ACCURACY else study.metric.label}.</footer>"
    )
    return "".join(parts)


def grouped(found: Found) -> Groups:
    """Sort what was found by situation and case, in the order of the study."""
    groups: Groups = {}
    for trial, outcome in found:
        groups.setdefault(trial.where, {}).setdefault(trial.case, []).append((trial, outcome))
    return groups


def warnings_of(found: Found, references: References = ()) -> list[str]:
    """Say which cases may not have done what was meant; of a case's seeds, the first with a kind of warning speaks."""
    lines: list[str] = []
    speakers: dict[tuple[str, str, str], int] = {}
    shared = shared_idle_options(trial.experiment for trial, _ in found)
    for (trial, outcome), needless in zip(found, shared, strict=True):
        for text in (*trial.experiment.warnings(), *outcome.warnings(trial.experiment)):
            if text in needless:
                continue
            kind = re.sub(r"nodes?|[^a-z]", "", text)  # without counts and lists of nodes
            if speakers.setdefault((trial.case, trial.where, kind), trial.seed) == trial.seed:
                lines.append(f"{trial.label}: {text}")
    for where, cases in grouped(found).items() if references else ():
        best = ranking(cases)[0]
        trial, _ = cases[best.name][0]
        if not trial.is_local:  # Personal models are meant to beat one model for all.
            texts = pooled_warnings(trial.experiment, reference_means(references, where), best.value.mean)
            lines += [f"{in_line(', '.join(filter(None, (best.name, where))))}: {text}" for text in texts]
    return lines


def setting_lines(cases: Mapping[str, Found]) -> list[str]:
    """Say which setting each case with a grid of its own has."""
    settings = {name: own[0][0].setting for name, own in cases.items()}
    return [f"{name} validated best with {options_line(setting)}" for name, setting in settings.items() if setting]


def ranking(cases: dict[str, list[tuple[Trial, Outcome]]]) -> list[Rank]:
    """Rank the cases of a situation by final score, over the seeds that all of them have."""
    common = _common_seeds(cases)
    metric = next(iter(cases.values()))[0][1].metric
    scores: dict[str, Sequence[float]] = {
        name: [outcome.figures(None)[metric.name] for trial, outcome in own if trial.seed in common]
        for name, own in cases.items()
    }
    with np.errstate(invalid="ignore"):  # errors may be infinite
        return rank(scores, most_is_best=metric.higher_is_better)


def _common_seeds(cases: Mapping[str, Found]) -> set[int]:
    return set.intersection(*({trial.seed for trial, _ in own} for own in cases.values()))


def has_several_seeds(found: Found) -> bool:
    """Tell whether the cases of any situation have enough seeds in common for intervals and tests."""
    return any(len(_common_seeds(cases)) > 1 for cases in grouped(found).values())


def level_with_best(place: Rank) -> bool | None:
    """Return `Rank.level` for programs, or None if no test has decided it."""
    return place.level if place.is_best or place.is_tested or not math.isfinite(place.value.mean) else None


def write_interval(value: Interval, scale: float = 1.0, digits: int = 2) -> str:
    """Write a mean with its interval: 95.31 ± 0.42."""
    if math.isnan(value.mean):
        return "-"
    half = "" if math.isnan(value.half) else f" ± {scale * value.half:.{digits}f}"
    return f"{scale * value.mean:.{digits}f}{half}"


def write_score(value: Interval, metric: Metric, digits: int = 2) -> str:
    """Write a mean of scores under `metric.heading`: fractions in percent with so many decimals."""
    if abs(value.mean) >= _HUGE:
        return f"{value.mean:.3g}"
    return write_interval(value, metric.factor, metric.decimals(value.mean, digits))


def network_note(found: Found) -> str:
    """Return a sentence on the seconds and joules of trials over separate links; nothing if there are none."""
    is_idealized = any(outcome.cost is not None and outcome.cost.is_idealized for _, outcome in found)
    return f"Over separate links, {IDEALIZED}." if is_idealized else ""


def origin_notes(found: Found) -> list[str]:
    """Say which figures are measured and which are modelled, and what the seeds do not vary."""
    origins = describe_origins(
        (", ".join(filter(None, (trial.case, trial.where))), origins_of(trial.experiment)) for trial, _ in found
    )
    return [*origins, *fixed_notes([trial for trial, _ in found])]


def checkpoint_note(found: Found) -> str:
    """Name the cases whose modelled time is mostly that of checkpoints; nothing if there are none."""
    costs = [(trial, outcome.cost) for trial, outcome in found if outcome.cost is not None and outcome.cost.notes]
    if not costs:
        return ""
    shares = [cost.time_shares["checkpoints"] for _, cost in costs]
    span = " to ".join(dict.fromkeys(f"{share:.0%}" for share in (min(shares), max(shares))))
    runs = "all runs"
    if len(costs) < len(found):
        names = list(dict.fromkeys(in_line(trial.case) for trial, _ in costs))
        runs = f"{len(costs)} of {len(found)} runs ({', '.join(names[:_NAMED])}{', ...' if names[_NAMED:] else ''})"
    mend = "to compare methods, set time.checkpoint_every = 0"
    return f"In {runs}, {span} of the modelled time goes to writing checkpoints to flash; {mend}."


def modelled_costs(own: Found, target: float | None) -> dict[str, Interval]:
    """Return a case's modelled seconds and joules per node, and those until the target over the seeds that met it."""
    figures, nodes = [outcome.figures(target) for _, outcome in own], own[0][0].experiment.experiment.nodes
    found = {}
    for until in ("", "_to_target") if target is not None else ("",):
        for name, column, count in (("modelled_seconds", "modelled_seconds", 1), ("joules_node", "joules", nodes)):
            values = (row[column + until] / count for row in figures)
            found[name + until] = one_interval([value for value in values if not math.isnan(value)])
    return found


def write_cost(value: Interval) -> str:
    """Write a mean of seconds or joules with three digits, and its interval."""
    digits = max(0, 2 - math.floor(math.log10(value.mean))) if value.mean > 0 else 0
    return write_interval(value, 1, digits)


def worst_heading(metric: Metric) -> str:
    """Head the column of the worst node's score."""
    return metric.heading.replace(metric.label, "worst node")


def write_p(p: float) -> str:
    """Write a p-value: 0.031, or < 0.001."""
    return "-" if math.isnan(p) else "< 0.001" if p < 0.001 else f"{p:.3f}"


def _legend(names: Sequence[str]) -> str:
    note = (
        "Lines show the mean over seeds and nodes. The inner band is its 95 % confidence interval, and the outer band "
        "spans the middle 80 % of the nodes. Where cases coincide, their colours alternate."
    )
    return legend(names, note)


def _references(values: Mapping[str, Interval], metric: Metric) -> str:
    rows = [html_row(reference_label(name), [write_score(value, metric)], False) for name, value in values.items()]
    return html_table(escape(REFERENCES_NOTE), ["baseline", metric.heading], rows) if rows else ""


def _charts(cases: dict[str, list[tuple[Trial, Outcome]]], metric: Metric, references: Mapping[str, float]) -> str:
    top = math.inf if metric.is_fraction else _BLOWN_UP * min(_greatest_mean(own) for own in cases.values())
    by_round, by_bytes, by_seconds, by_joules = [], [], [], []
    for number, (name, own) in enumerate(cases.items()):
        by_round.append(_series(number, name, [outcome.score for _, outcome in own], None, top))
        found = courses([outcome.history for _, outcome in own])
        series = partial(_series, number, name, [course.scores for course in found], top=top)
        by_bytes.append(series(np.mean([course.bytes_sent.mean(axis=1) for course in found], axis=0)))
        if all(outcome.cost for _, outcome in own):
            by_seconds.append(series(np.mean([course.seconds for course in found], axis=0)))
            by_joules.append(series(np.mean([course.joules.mean(axis=1) for course in found], axis=0)))
    title, note = f"{metric.title} against bytes", scale_note(metric)
    sent = measured_chart(
        title,
        note,
        by_bytes,
        score_writer(metric),
        share=metric.is_fraction,
        log=True,
        axis="sent",
        show_x=size,
        references=references,
    )
    first = score_chart(metric, by_round, references=references)
    source = basis(outcome.cost for own in cases.values() for _, outcome in own)
    return grid([first, sent, *cost_charts(metric, by_seconds, by_joules, references, source)])


def _greatest_mean(own: list[tuple[Trial, Outcome]]) -> float:
    return float(np.fmax.reduce([outcome.mean_score for _, outcome in own], axis=None, initial=0))


def _series(
    number: int, name: str, scores: Sequence[NDArray[np.float64]], x: NDArray[np.float64] | None, top: float
) -> Series:
    """Sum up a case: over seeds the interval of the mean, over nodes of all seeds the spread. Errors end at `top`."""
    means = np.array([node_means(of_seed) for of_seed in scores])
    measured = np.nonzero((means < top).all(axis=0))[0]
    keep = measured[np.unique(np.linspace(0, max(len(measured) - 1, 0), _POINTS).astype(int))[: len(measured)]]
    mean, half = interval(means[:, keep])
    half = np.nan_to_num(half)
    nodes = np.concatenate([of_seed[keep] for of_seed in scores], axis=1)
    low, high = np.nanpercentile(nodes, [10, 90], axis=1) if len(keep) else (mean, mean)
    places = keep if x is None else x[keep]
    below, above = mean - half, mean + half
    lowest, highest = np.minimum(low, below), np.maximum(high, above)
    bands = np.array([lowest, highest, below, above])
    return Series(name, number % COLORS, places, mean, *(bands if math.isinf(top) else bands.clip(0, top)))


def _ranking(
    cases: dict[str, list[tuple[Trial, Outcome]]], target: float | None, metric: Metric, is_private: bool
) -> str:
    """Write two tables, which each fit a small screen: how good the cases are, and what they cost."""
    good = ["case", metric.heading, "gap to the best", "p", worst_heading(metric), "SD over nodes", "fairness"]
    if is_private:
        good.insert(2, GUARANTEE_HEADING)
    cost = ["case", "MB sent per node"]
    if target is not None:
        cost += [f"rounds to {score_writer(metric)(target)}", "MB per node until then", "seeds that reached it"]
    order = list(cases)
    good_rows, cost_rows, modelled_rows = [], [], []
    for place in ranking(cases):
        own = [outcome.figures(target) for _, outcome in cases[place.name]]

        def over(name: str, own: list[dict[str, float | int]] = own) -> Interval:
            known = [figures[name] for figures in own if figures[name] == figures[name]]
            return one_interval(known)

        cells = [
            write_score(place.value, metric),
            "-" if math.isnan(place.p) else write_score(place.behind, metric),
            write_p(place.p),
            write_score(over(f"{metric.name}_worst"), metric),
            write_score(over(f"{metric.name}_std"), metric),
            write_interval(over("fairness"), 1, 4),
        ]
        if is_private:
            cells.insert(1, guarantee_cell(weakest_guarantee(cases[place.name])))
        costs = [write_interval(over("bytes_node"), 1e-6, 3)]
        if target is not None:
            met = sum(figures["rounds_to_target"] == figures["rounds_to_target"] for figures in own)
            costs += [write_interval(over("rounds_to_target"), 1, 1), write_interval(over("bytes_to_target"), 1e-6, 3)]
            costs.append(f"{met} of {len(own)}")
        mark = f'<span class="c{order.index(place.name) % COLORS}">■</span> {escape(place.name)}'
        good_rows.append(html_row(mark, cells, place.level))
        cost_rows.append(html_row(mark, costs, place.level))
        spent = modelled_costs(cases[place.name], target)
        modelled_rows.append(html_row(mark, [write_cost(value) for value in spent.values()], place.level))
    note = "Ranking. Cases in bold are the best one and those not significantly worse at the 5 % level."
    if len(_common_seeds(cases)) < 2:
        note = f"Ranking. {ONE_SEED}"
    modelled = ["case", "modelled seconds", "J per node"]
    if target is not None:
        modelled += [f"seconds to {score_writer(metric)(target)}", "J per node until then"]
    tables = html_table(note, good, good_rows) + html_table("Cost, in the same order.", cost, cost_rows)
    found = [trial for own in cases.values() for trial in own]
    note = " ".join(filter(None, (network_note(found), *map(escape, (checkpoint_note(found), *origin_notes(found))))))
    source = basis(outcome.cost for _, outcome in found)
    return tables + html_table(f"Time and energy. {source} {note}".rstrip(), modelled, modelled_rows)


def _extra(cases: dict[str, list[tuple[Trial, Outcome]]]) -> str:
    """Draw the extra metrics, and list their last values."""
    names = extra_names(pair for own in cases.values() for pair in own)
    if not names:
        return ""
    lines = [(case, {name: spread(v) for name, v in side_by_side(own).items()}) for case, own in cases.items()]
    rows = [html_row(escape(case), [extra_cell(name, own) for name in names], False) for case, own in cases.items()]
    note = "Extra metrics in the last round. The bands below span the middle 80 % of all seeds' nodes, and all of them."
    table = html_table(note, ["case", *map(extra_heading, names)], rows)
    return table + grid(extra_charts(lines, _POINTS))


def html_row(mark: str, cells: Sequence[str], level: bool) -> str:
    kind = ' class="level"' if level else ""
    return f"<tr{kind}><td>{mark}</td>{''.join(f'<td class=n>{cell}</td>' for cell in cells)}</tr>"


def html_table(note: str, names: Sequence[str], rows: Sequence[str]) -> str:
    head = "".join(f"<th{' class=n' if i else ''}>{escape(name)}</th>" for i, name in enumerate(names))
    return (
        f'<div class="card scroll"><p class="note">{note}</p>'
        f"<table><thead><tr>{head}</tr></thead><tbody>{''.join(rows)}</tbody></table></div>"
    )
