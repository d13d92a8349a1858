"""Lay out the description of a study as one self-contained page, for its report and for its live page."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from html import escape
from itertools import chain
from typing import Final

from gossamer.report import SCRIPT, asset, document, heading, notice, warning_card
from gossamer.results.references import labelled
from gossamer.trials.columns import EXPERIMENT_COLUMNS
from gossamer.trials.description import Description
from gossamer.trials.extra import built_in_headings
from gossamer.trials.file import Trial
from gossamer.trials.page_charts import CaseCharts
from gossamer.trials.page_tables import extra_table, html_legend, ranking_headings, ranking_tables, references_table
from gossamer.trials.page_trials import TrialList
from gossamer.trials.privacy import has_privacy
from gossamer.trials.references import reference_intervals, reference_means
from gossamer.trials.report import KnownWarnings, grouped, has_several_seeds, ranking, setting_lines, warnings_of
from gossamer.util.text import counted

_ENDINGS: Final = {"running": "", "finished": "Finished", "interrupted": "Stopped", "failed": "Stopped"}
_UNFOLDED: Final = 8  # warnings, or errors
_LISTED: Final = 500
_NAMED: Final = 4  # trials that have the same error
_NO_CHARTS: Final = (
    '<p class="card note">To keep the page small, the following grid points have only tables. '
    "The curves of each trial are at the end of the page, and in curves.csv.</p>"
)


def page(description: Description) -> str:
    """Return the report as HTML."""
    return document(description.study.name, StudyPage().body(description), script=SCRIPT + asset("trials.js"))


class StudyPage:
    """Draw one study again and again. The curves and warnings of trials that were drawn before are kept."""

    def __init__(self) -> None:
        self._charts = CaseCharts()
        self._trials = TrialList()
        self._warnings: KnownWarnings = {}

    def body(self, description: Description) -> str:
        """Return what the page shows."""
        planned, found = description.planned, description.found
        facts = [
            counted(len(planned), "run"),
            counted(len({(where, case) for where, case, _ in planned}), "experiment"),
            counted(len({seed for _, _, seed in planned}), "seed"),
        ]
        warnings = [warning_card(text) for text in warnings_of(found, description.references, self._warnings)]
        parts = [
            heading(description.study.name, facts, _ENDINGS[description.state]),
            _progress(description),
            _folded(list(_failures(description.failures)), "errors"),
            _folded(warnings, "warnings"),
            *self._situations(description),
            _legend(description),
            self._trials.section(description),
            _footer(description),
        ]
        return "".join(parts)

    def _situations(self, description: Description) -> Iterator[str]:
        study, references = description.study, description.references
        is_private = has_privacy(description.found)
        self._charts.begin(description)
        has_room = True
        for where, cases in grouped(description.found).items():
            if has_room and not self._charts.has_room:
                has_room = False
                yield _NO_CHARTS
            if where:
                yield f"<h2>{escape(where)}</h2>"
            ranks = ranking(cases)
            drawn: list[str] = []
            if has_room:
                drawn = self._charts.chosen(cases, ranks)
                yield self._charts.draw(
                    cases, drawn, labelled(reference_means(references, where), study.metric, is_private)
                )
            baselines = labelled(reference_intervals(references, where), study.metric, is_private)
            yield references_table(baselines, study.metric, with_note=has_room)
            yield ranking_tables(study, cases, ranks, drawn, is_private)
            yield from (f'<p class="card note">{escape(line)}.</p>' for line in setting_lines(cases))
            yield extra_table(cases, with_note=has_room)
            yield self._charts.draw_extra(cases, drawn)


def _progress(description: Description) -> str:
    """Say how far a study is that has not finished, and why it has stopped."""
    study, state = description.study, description.state
    if state == "finished":
        return ""
    done = f"{len(description.found)} of {len(description.planned)} runs are done"
    note = "The tables use the seeds that every case has completed."
    if study.validation:
        done = f"{description.validated} of {len(study.validation)} validation runs are done"
        note = "They choose the settings of the cases that have a grid."
    elif study.references and description.found and not description.pending:
        note = "The baselines are being trained."
    if state == "running":
        return notice(done, note, is_bad=False)
    what = "has failed" if state == "failed" else "was interrupted"
    why = f": {_without_folders(description.error, study.trials[:1])}" if description.error else ""
    text = f"The study {what}{why}. {done}; repeat the command to continue."
    return notice(state.capitalize(), text, is_bad=state == "failed")


def _failures(failures: Sequence[tuple[Trial, str]]) -> Iterator[str]:
    """Yield a card for each error, with the trials that had it."""
    labels: dict[str, list[str]] = {}
    for trial, error in failures:
        labels.setdefault(_without_folders(error, [trial]), []).append(trial.label)
    for error, own in labels.items():
        more = f"; and {len(own) - _NAMED} more" if own[_NAMED:] else ""
        yield notice(f"{counted(len(own), 'run')} failed", f"{'; '.join(own[:_NAMED])}{more}: {error}", is_bad=True)


def _without_folders(error: str, trials: Sequence[Trial]) -> str:
    """Name the files in an error as the trials' experiments do, since a report is passed on to others."""
    for trial in trials:
        if (folder := trial.source.resolve().parent).name:
            error = error.replace(f"{folder}{os.sep}", "")
    return error


def _folded(cards: Sequence[str], noun: str) -> str:
    """Show the first cards, and fold the others so that the results stay in view."""
    shown, others = "".join(cards[:_UNFOLDED]), cards[_UNFOLDED:]
    if not others:
        return shown
    inside = f"<summary>More {noun} ({len(others):,})</summary>{''.join(others[:_LISTED])}"
    if others[_LISTED:]:
        inside += f'<p class="card note">{len(others) - _LISTED:,} are left out. The command prints all of them.</p>'
    return f'{shown}<details class="rest" id="more-{noun}">{inside}</details>'


def _legend(description: Description) -> str:
    """Define the columns of the tables, once there are any."""
    found = description.found
    if not found:
        return ""
    names = chain(*ranking_headings(description.study, has_privacy(found)), built_in_headings(found))
    return html_legend(names, EXPERIMENT_COLUMNS)


def _footer(description: Description) -> str:
    if not has_several_seeds(description.found):
        return ""
    return (
        "<footer>Intervals are 95 % confidence intervals of the mean over seeds (Student&#8217;s t). Each p-value is "
        "from a paired t-test against the best case, with Holm&#8217;s correction.</footer>"
    )
