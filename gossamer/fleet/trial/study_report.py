"""Rank the cases of a study of a fleet, and write the ranking as text, CSV, Markdown and HTML."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from html import escape
from pathlib import Path
from statistics import fmean
from typing import Any, Final

from gossamer.experiment.origins import describe_origins
from gossamer.fleet.as_data.best_settings import Winner
from gossamer.fleet.trial.study_file import FleetOutcome, FleetStudy, FleetTrial
from gossamer.report import document, heading, warning_card
from gossamer.trials.columns import FLEET_COLUMNS, markdown_legend
from gossamer.trials.page_tables import html_legend, html_row, html_table
from gossamer.trials.report import ONE_SEED, level_with_best, write_interval, write_p
from gossamer.trials.results import as_csv
from gossamer.trials.text import in_line, in_markdown
from gossamer.util.statistics import Interval, Rank, one_interval, rank
from gossamer.util.text import counted

# Each figure has a heading and a factor for display. They break ties in this order.
_COLUMNS: Final = {
    "accuracy": ("accuracy %", 100),
    "found": ("found %", 100),
    "false_alarms_per_hour": ("false alarms per hour", 1),
    "rmse": ("RMSE", 1),
    "bytes_node": ("kB sent per board", 1e-3),
}
_TERMS: Final = ("rounds", "adapted")
_MORE_IS_BETTER: Final = ("accuracy", "found")
_ROUNDS_RATIO_MAX: Final = 1.1  # Busy boards skip a few rounds, so even equal plans differ.


@dataclass(frozen=True)
class FleetEnding:
    """What a study of a fleet found, and the errors of the trials that failed."""

    study: FleetStudy
    found: Sequence[tuple[FleetTrial, FleetOutcome]]
    failed: tuple[str, ...]
    folder: Path

    @cached_property
    def _outcomes(self) -> dict[str, dict[str, dict[int, FleetOutcome]]]:
        """The outcomes by situation, case and seed."""
        groups: dict[str, dict[str, dict[int, FleetOutcome]]] = {}
        for trial, outcome in self.found:
            groups.setdefault(trial.where, {}).setdefault(trial.case, {})[trial.seed] = outcome
        return groups

    def _values(self, where: str, case: str, figure: str) -> list[float]:
        """Return a figure for each seed. If one seed lacks it, all are NaN, because leaving it out would flatter."""
        seeds = len({trial.seed for trial in self.study.trials})
        values = [getattr(outcome, figure) for outcome in self._outcomes.get(where, {}).get(case, {}).values()]
        return values if len(values) == seeds and None not in values else [math.nan] * seeds

    def mean(self, where: str, case: str, figure: str) -> Interval:
        """Return a figure's mean over the seeds."""
        return one_interval(self._values(where, case, figure))

    @cached_property
    def ranking(self) -> dict[str, list[Rank]]:
        """The cases of each situation, from best to worst."""
        return {where: self._rank(where) for where in self._outcomes}

    def _rank(self, where: str) -> list[Rank]:
        def demerits(case: str) -> Iterator[float]:
            for figure in _COLUMNS:
                mean = self.mean(where, case, figure).mean
                yield math.inf if math.isnan(mean) else -mean if figure in _MORE_IS_BETTER else mean

        cases = sorted(self._outcomes[where], key=lambda case: list(demerits(case)))  # Ties keep this order.
        figure = self.study.rank_by
        return rank({case: self._values(where, case, figure) for case in cases}, most_is_best=figure in _MORE_IS_BETTER)

    def winners(self) -> list[Winner]:
        """Return the best case of each situation in which any was measured."""
        trials = {(trial.where, trial.case): trial for trial in self.study.trials}
        best = [trials[where, first.name] for where, (first, *_) in self.ranking.items() if first.level]
        return [Winner(trial.case, trial.where, trial.source, trial.changed) for trial in best]

    @cached_property
    def warnings(self) -> list[str]:
        """Each warning of the trials once, and the reasons to doubt the ranking."""
        cases_of: dict[str, list[str]] = {}
        for trial, outcome in self.found:
            for text in outcome.warnings:
                cases_of.setdefault(text, []).append(trial.case)
        lines = [f"{', '.join(dict.fromkeys(cases))}: {text}" for text, cases in cases_of.items()]
        lines += dict.fromkeys(doubt for where in self._outcomes for doubt in self._doubts(where))
        return list(map(in_line, lines))

    @cached_property
    def origin_notes(self) -> list[str]:
        """Which figures are measured and which are modelled, if any trial has `fleet.trial.measured`."""
        return describe_origins(
            (", ".join(filter(None, (trial.case, trial.where))), (outcome.origins or {}).get("text"))
            for trial, outcome in self.found
        )

    def _doubts(self, where: str) -> Iterator[str]:
        cases, figure = self._outcomes[where], self.study.rank_by
        ways = {outcome.scored: case for case, seeds in cases.items() for outcome in seeds.values()}
        if len(ways) > 1:
            yield "the cases are not scored alike: " + "; ".join(f"{case} {way}" for way, case in ways.items())
        yield from self._unequal_terms(where)
        ranks = self.ranking[where]
        if unranked := [place.name for place in ranks if math.isnan(place.value.mean)]:
            yield f"{', '.join(unranked)}: not ranked, because {figure} was not measured with every seed"
        if any(place.p < 1 and place.behind.half < 1e-12 for place in ranks):
            yield "some gaps are the same with every seed, so their p says nothing; confirm them on other recordings"

    def _terms(self, where: str, case: str) -> tuple[int | None, bool | None]:
        """Return the mean rounds of a case's longest bursts, and whether its boards adapted their training."""
        outcomes = list(self._outcomes[where][case].values())
        rounds = [outcome.rounds for outcome in outcomes if outcome.rounds]
        return round(fmean(rounds)) if rounds else None, outcomes[0].adapted

    def _unequal_terms(self, where: str) -> Iterator[str]:
        terms = {case: self._terms(where, case) for case in self._outcomes[where]}
        rounds = {case: count for case, (count, _) in terms.items() if count}
        if rounds and max(rounds.values()) > _ROUNDS_RATIO_MAX * min(rounds.values()):
            listed = ", ".join(f"{case} {count}" for case, count in rounds.items())
            yield (
                f"the cases' bursts have different numbers of rounds ({listed}), which affects the ranking; "
                "for equal terms, give all the same model.burst_rounds"
            )
        adapted = [case for case, (_, has_adapted) in terms.items() if has_adapted]
        if adapted and any(has_adapted is False for _, has_adapted in terms.values()):
            yield (
                f"only the boards of {', '.join(adapted)} adapted their rate, steps and decay, which affects the "
                "ranking; for equal terms, set train.lr in all cases"
            )

    def _terms_cells(self, where: str, case: str) -> list[str]:
        rounds, adapted = self._terms(where, case)
        return [str(rounds or "-"), {True: "yes", False: "no", None: "-"}[adapted]]

    @cached_property
    def _measured(self) -> list[str]:
        return [name for name in _COLUMNS if any(getattr(outcome, name) is not None for _, outcome in self.found)]

    @cached_property
    def _has_bursts(self) -> bool:
        return any(outcome.adapted is not None for _, outcome in self.found)

    def _headings(self) -> list[str]:
        return ["case", *(_COLUMNS[name][0] for name in self._measured), *(_TERMS if self._has_bursts else ()), "p"]

    def cells(self, where: str) -> list[list[str]]:
        """Return the headings, and a row for each case of a situation from best to worst."""
        rows = [self._headings()]
        for place in self.ranking[where]:
            means = (_write_mean(self.mean(where, place.name, name), name) for name in self._measured)
            terms = self._terms_cells(where, place.name) if self._has_bursts else []
            rows.append([in_line(place.name), *means, *terms, write_p(place.p)])
        return rows

    def situations(self) -> list[dict[str, Any]]:
        """Return the rankings as `--json` prints them."""

        def describe(where: str, place: Rank) -> dict[str, Any]:
            means = {name: self.mean(where, place.name, name).mean for name in _COLUMNS}
            half = {f"{self.study.rank_by}_half": place.value.half}
            verdict = {"p": place.p, "level_with_best": level_with_best(place)}
            terms = dict(zip(_TERMS, self._terms(where, place.name), strict=True))
            origins = next(iter(self._outcomes[where][place.name].values())).origins
            figures = {"figures": {key: own for key, own in origins.items() if key != "text"}} if origins else {}
            return {"case": place.name, **means, **half, **verdict, **terms, **figures}

        return [
            {"situation": where, "cases": [describe(where, place) for place in ranks]}
            for where, ranks in self.ranking.items()
        ]

    def rows(self) -> list[dict[str, Any]]:
        """Return the rows of table.csv, one for each trial."""
        return [
            {"case": trial.case, **trial.situation, "seed": trial.seed}
            | {
                name: math.nan if value is None else value
                for name, value in outcome
                if name in _COLUMNS and (name != "rmse" or self.study.rank_by == name)
            }
            | {"digest": trial.digest}
            | {name: math.nan if value is None else int(value) for name, value in outcome if name in _TERMS}
            for trial, outcome in self.found
        ]

    def files(self) -> dict[str, str]:
        """Return the text of each file of results."""
        return {"table.csv": as_csv(self.rows()), "summary.md": self.summary(), "report.html": self.page()}

    @property
    def _note(self) -> str:
        figure = self.study.rank_by.replace("_", " ")
        if len({trial.seed for trial in self.study.trials}) == 1:
            return f"Ranked by {figure}. {ONE_SEED}"
        return (
            f"Means over the seeds with 95 % intervals, ranked by {figure}. Cases in "
            "bold are not significantly worse than the best at 5 % (paired t-test, Holm)."
        )

    def summary(self) -> str:
        """Return the rankings as Markdown."""
        lines = [f"# {self.study.name}", "", self._note]
        for text in self.origin_notes:
            lines += ["", in_markdown(text)]
        for text in (*self.failed, *self.warnings):
            lines += ["", f"**Warning:** {in_markdown(text)}"]
        for where, ranks in self.ranking.items():
            names, *rows = self.cells(where)
            lines += [
                "",
                f"## {in_markdown(where) or 'All'}",
                "",
                f"| {' | '.join(names)} |",
                "|---" * len(names) + "|",
            ]
            for place, (case, *cells) in zip(ranks, rows, strict=True):
                name = f"**{in_markdown(case)}**" if place.level else in_markdown(case)
                lines.append(f"| {name} | {' | '.join(cells)} |")
        return "\n".join(lines + markdown_legend(self._headings(), FLEET_COLUMNS)) + "\n"

    def page(self) -> str:
        """Return the rankings as a self-contained page."""
        parts = [heading(self.study.name, [counted(len(self.study.trials), "run")], "Finished")]
        parts += map(warning_card, (*self.failed, *self.warnings))
        for where, ranks in self.ranking.items():
            names, *rows = self.cells(where)
            body = [
                html_row(escape(case), list(map(escape, cells)), place.level)
                for place, (case, *cells) in zip(ranks, rows, strict=True)
            ]
            parts += [f"<h2>{escape(where)}</h2>" if where else "", html_table(self._note, names, body)]
        parts += (f'<p class="card note">{escape(text)}</p>' for text in self.origin_notes)
        parts.append(html_legend(self._headings(), FLEET_COLUMNS))
        return document(self.study.name, "".join(parts))


def _write_mean(mean: Interval, figure: str) -> str:
    """An error may have any size, so it gets four digits."""
    decimals = max(1, 3 - math.floor(math.log10(mean.mean))) if figure == "rmse" and mean.mean > 0 else 1
    return write_interval(mean, _COLUMNS[figure][1], decimals)
