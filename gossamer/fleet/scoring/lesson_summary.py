"""Put what lessons did into words, for the terminal, the page and the JSON of `gossamer fleet try` alike."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from gossamer.experiment import ranges
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.scoring.error_table import is_clearly_worse
from gossamer.fleet.scoring.errors import Estimates, error_text
from gossamer.fleet.scoring.lesson_effect import AlarmChange, Alarms, LessonEffect, Share, ShareChange
from gossamer.fleet.scoring.limits import duration_text
from gossamer.fleet.scoring.score import Score
from gossamer.fleet.scoring.score_table import share_text, unit_of
from gossamer.fleet.scoring.scoring import has_events
from gossamer.util.text import aligned, counted

_STRICT_LIMIT: Final = 0.75
_CLASSES_NAMED: Final = 6
_TOO_FEW: Final = "note: the tests are too few to tell this loss from chance; check the lessons' labels, or test more"


@dataclass(frozen=True)
class LessonSummary:
    """A table under a title, a warning or nothing, and the same figures for JSON."""

    title: str
    rows: list[list[str]]
    warning: str
    figures: dict[str, Any]
    may_be_worse: bool = False  # The score fell, but perhaps by chance.
    untested: str = ""  # Which added classes were taught but not tested, and how to test them.
    before: Mapping[int, Score] = field(default_factory=dict)  # By board, what the starting weights score on its tests.

    def __str__(self) -> str:
        warnings = [f"warning: {self.warning}"] if self.warning else []
        notes = [_TOO_FEW] if self.may_be_worse and not self.warning else []
        notes += [f"note: {self.untested}"] if self.untested else []
        return "\n".join([f"{self.title}:", *aligned(self.rows, left=(0,)), *warnings, *notes])


def summarize_lessons(fleet: Fleet, effect: LessonEffect, lessons: Counter[int], has_samples: bool) -> LessonSummary:
    """Describe an effect. `lessons` counts them by class, and `has_samples` tells that the image holds samples."""
    scored = "events found" if has_events(fleet) else f"{unit_of(fleet)} right"
    shares = {scored: effect.total, "of the old classes": effect.old, "of the added classes": effect.added}
    rows = [["", "before", "after"]]
    rows += [[name, _share_cell(one.before), _share_cell(one.after)] for name, one in shares.items() if one]
    if effect.alarms:
        rows.append(["false alarms per hour", _alarm_cell(effect.alarms.before), _alarm_cell(effect.alarms.after)])
    warning = ""
    if effect.is_worse:
        remedies = "; ".join(_remedies(fleet, effect, lessons, has_samples))
        warning = f"the lessons made the fleet clearly worse: {', and '.join(_harms(effect, scored))}; {remedies}"
    figures = {
        "count": lessons.total(),
        "boards": list(effect.boards),
        "worse": effect.is_worse,
        "total": _figures(effect.total),
        "old_classes": _figures(effect.old),
        "added_classes": _figures(effect.added),
        "false_alarms": _figures(effect.alarms),
    }
    has_fallen = any(change and change.has_fallen for change in (effect.total, effect.old))
    return LessonSummary(_title(lessons.total(), effect.boards), rows, warning, figures, has_fallen)


def summarize_errors(boards: Sequence[int], before: Estimates, after: Estimates, lessons: int) -> LessonSummary:
    """Describe what lessons did to some boards of a fleet with a numeric target."""
    is_worse = is_clearly_worse(before, after)
    growth = f"the RMSE rose from {error_text(before.rmse)} to {error_text(after.rmse)}"
    fix = "check their targets and units, and remove or undo wrong ones; after a drift, test on newer rows"
    return LessonSummary(
        _title(lessons, boards),
        [["", "before", "after"], ["RMSE", error_text(before.rmse), error_text(after.rmse)]],
        f"the lessons made the fleet clearly worse: {growth}; {fix}" if is_worse else "",
        {
            "count": lessons,
            "boards": list(boards),
            "worse": is_worse,
            "rmse": {"before": before.rmse, "after": after.rmse},
        },
    )


def _title(lessons: int, boards: Sequence[int]) -> str:
    return f"what {counted(lessons, 'lesson')} did to {'board' if len(boards) == 1 else 'boards'} {ranges(boards)}"


def describe_untested(fleet: Fleet, names: Sequence[str]) -> str:
    """Say that the scores show nothing of these added classes. Returns an empty text if there are none."""
    if not names:
        return ""
    which = f"the added class{'es' if len(names) > 1 else ''} {', '.join(map(repr, names))}"
    if fleet.own.features:
        fix = f"add such rows to {fleet.own.traces.test_file or 'the tables'} in {fleet.own.scaling}"
    else:
        fix = "add a trace that has it in its column truth"
    return f"the tests have no {unit_of(fleet)} of {which}, so these scores say nothing about it; {fix}"


def _share_cell(share: Share) -> str:
    return f"{share_text(*share)} ({share.right:,} of {share.scored:,})"


def _rate_text(count: Alarms) -> str:
    return f"{count.alarms / count.quiet_h:.1f}"


def _alarm_cell(count: Alarms) -> str:
    return f"{_rate_text(count)} ({count.alarms:,} in {duration_text(count.quiet_h)})"


def _figures(change: ShareChange | AlarmChange | None) -> dict[str, Any] | None:
    if change is None:
        return None
    return {"before": change.before._asdict(), "after": change.after._asdict(), "worse": change.is_worse}


def _harms(effect: LessonEffect, scored: str) -> Iterator[str]:
    for name, change in (f"{scored} of the old classes", effect.old), (scored, effect.total):
        if change and change.is_worse:
            yield f"{name} fell from {share_text(*change.before)} to {share_text(*change.after)}"
            break
    if effect.alarms and effect.alarms.is_worse:
        yield f"false alarms rose from {_rate_text(effect.alarms.before)} to {_rate_text(effect.alarms.after)} per hour"


def _remedies(fleet: Fleet, effect: LessonEffect, lessons: Counter[int], has_samples: bool) -> Iterator[str]:
    own = fleet.own
    yield "check their labels, and remove or undo wrong ones"
    if untaught := [name for label, name in enumerate(own.classes) if not lessons[label] and name != own.background]:
        names = ", ".join(map(repr, untaught)) if len(untaught) <= _CLASSES_NAMED else "the other classes"
        yield f"also teach {names}"
    if effect.alarms and effect.alarms.is_worse:
        if own.background:
            yield f"teach what causes the false alarms as {own.background!r}"
        if own.unknown_below < _STRICT_LIMIT:
            yield f"set unknown_below = {_STRICT_LIMIT} under [fleet]"
    if fleet.bursts and not (has_samples or fleet.bursts.declines_outlines):
        yield "start again with `gossamer new --with-samples`, which puts training samples on the boards"
