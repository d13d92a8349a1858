"""Rank the cases of a study, and write the figures and notes that its page, summary and tables share."""

from __future__ import annotations

import math
import re
from collections.abc import Mapping, Sequence

import numpy as np

from gossamer.experiment import idle_options, shared_idle_options
from gossamer.experiment.origins import describe_origins, origins_of
from gossamer.report import IDEALIZED
from gossamer.results.learning import pooled_warnings
from gossamer.spec.metric import Metric
from gossamer.trials.combinations import options_line
from gossamer.trials.file import Study, Trial
from gossamer.trials.fixed import fixed_notes
from gossamer.trials.references import References, reference_means
from gossamer.trials.results import Outcome
from gossamer.trials.text import in_line
from gossamer.util.statistics import Interval, Rank, one_interval, rank

Found = Sequence[tuple[Trial, Outcome]]
Groups = dict[str, dict[str, list[tuple[Trial, Outcome]]]]  # situation -> case -> what its seeds found
TrialKey = tuple[str, str, str]
KnownWarnings = dict[TrialKey, tuple[list[str], dict[str, str]]]  # each trial's warnings, and its idle options

ONE_SEED = "The best case is in bold. With one seed, the differences cannot be tested and may be due to chance."

_NAMED = 4  # The most cases that a note names.
_HUGE = 1e12  # the error of a run that blew up


def trial_key(trial: Trial) -> TrialKey:
    """Tell a trial from all others of its study. Those that differ only in their modelled cost share a digest."""
    return trial.where, trial.case, trial.digest


def grouped(found: Found) -> Groups:
    """Sort what was found by situation and case, in the order of the study."""
    groups: Groups = {}
    for trial, outcome in found:
        groups.setdefault(trial.where, {}).setdefault(trial.case, []).append((trial, outcome))
    return groups


def warnings_of(found: Found, references: References = (), known: KnownWarnings | None = None) -> list[str]:
    """Say which cases may not have done what was meant; of a case's seeds, the first with a kind of warning speaks.

    A trial's own warnings take long to find. A caller that asks again and again keeps them in `known`.
    """
    known = {} if known is None else known
    for trial, outcome in found:
        if trial_key(trial) not in known:
            experiment = trial.experiment
            known[trial_key(trial)] = [*experiment.warnings(), *outcome.warnings(experiment)], idle_options(experiment)
    own = [known[trial_key(trial)] for trial, _ in found]
    shared = shared_idle_options([(trial.experiment, idle) for (trial, _), (_, idle) in zip(found, own, strict=True)])
    lines: list[str] = []
    speakers: dict[tuple[str, str, str], int] = {}
    for (trial, _), (texts, _), needless in zip(found, own, shared, strict=True):
        for text in texts:
            if text in needless:
                continue
            kind = re.sub(r"nodes?|[^a-z]", "", text)  # without counts and lists of nodes
            if speakers.setdefault((trial.case, trial.where, kind), trial.seed) == trial.seed:
                lines.append(f"{trial.label}: {text}")
    for where, cases in grouped(found).items():
        for name, seeds in with_common_seeds(cases).items():
            if (lacking := _seeds_without_value(seeds)) and (column := seeds[0][0].rank_by.other):
                what = f"is ranked last, because it has no {column.name} with seed {', '.join(map(str, lacking))}"
                lines.append(f"{in_line(', '.join(filter(None, (name, where))))}: {what}")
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
    """Rank the cases of a situation by the study's column, over the seeds that all of them have."""
    trial, outcome = next(iter(cases.values()))[0]
    compared = with_common_seeds(cases)
    if trial.rank_by.figure is not None:  # The score decides among cases that tie, or that lack the figure.
        merits = {name: outcome.metric.merit(final_score(own).mean) for name, own in compared.items()}
        compared = dict(sorted(compared.items(), key=lambda case: (math.isnan(merits[case[0]]), -merits[case[0]])))
    values: dict[str, Sequence[float]] = {}
    for name, own in compared.items():
        values[name] = [outcome.ranking_value(trial) for trial, outcome in own]
        if _seeds_without_value(own):  # The mean of the other seeds would flatter the case.
            values[name] = [math.nan] * len(own)
    with np.errstate(invalid="ignore"):  # errors may be infinite
        return rank(values, most_is_best=(trial.rank_by.figure or outcome.metric).higher_is_better)


def final_score(own: Found) -> Interval:
    """Return a case's final score over its seeds."""
    return one_interval([outcome.mean_score[-1] for _, outcome in own])


def _seeds_without_value(own: Found) -> list[int]:
    """List the seeds of a case that have no value in the ranking column, unless that is the task's score."""
    return [trial.seed for trial, outcome in own if trial.rank_by.other and math.isnan(outcome.ranking_value(trial))]


def ranking_note(study: Study) -> str:
    """Say which column ranks the cases and in which direction; nothing if it is the task's score."""
    column = study.rank_by.other
    if column is None:
        return ""
    return f"Ranked by {column.name}, of which {'higher' if column.higher_is_better else 'lower'} is better."


def score_beside(study: Study, own: Found | None = None) -> list[str]:
    """Return the heading, or a case's cell, that shows the score in a table which is ranked by another figure."""
    if study.rank_by.figure is None:
        return []
    return [study.metric.heading if own is None else write_score(final_score(own), study.metric)]


def with_common_seeds(cases: Mapping[str, Found]) -> dict[str, list[tuple[Trial, Outcome]]]:
    """Keep the seeds that `ranking` uses, so that all figures beside a score are of the same runs."""
    common = _common_seeds(cases)
    return {name: [(trial, outcome) for trial, outcome in own if trial.seed in common] for name, own in cases.items()}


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
