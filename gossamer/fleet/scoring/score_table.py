"""Put the boards' scores into words, for the terminal and the page of `gossamer fleet try` alike."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from statistics import fmean
from typing import Final

from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.scoring.error_table import error_notes
from gossamer.fleet.scoring.errors import error_text
from gossamer.fleet.scoring.machines.anomalies import Faults
from gossamer.fleet.scoring.machines.notices import has_notices
from gossamer.fleet.scoring.results_wait import NO_RESULT
from gossamer.fleet.scoring.score import Score
from gossamer.fleet.scoring.scoring import SHORT_TRACE, count_unknown, follows_reports, has_events
from gossamer.results.classes import ClassScores
from gossamer.util.details import Detail, prefixed

Columns = dict[str, Callable[[Score], str]]
_NO_FAULTS: Final = Faults(None, 0, 0, 0, 0, 0, 0)
_DELAYS_LISTED: Final = 6
_MANY_UNKNOWN: Final = 0.1  # This share of a board's answers gets a warning.


def score_rows(fleet: Fleet, traces: Sequence[str], scores: Sequence[Score]) -> list[list[str]]:
    """Return the headings, and then one row per board."""
    columns = _fault_columns(fleet) if fleet.learner.learns_normal else _class_columns(fleet)
    rows = [
        [str(number), trace, *(cell(score) for cell in columns.values())]
        for number, (trace, score) in enumerate(zip(traces, scores, strict=True))
    ]
    return [["board", "input", *columns], *rows]


def scored_time(scores: Sequence[Score]) -> str:
    """Say when the boards are scored. One whose trace is too short for that has a note of its own."""
    counted = [score for score in scores if score.windows or score.by_limit] or scores
    usual = [score.scored for score in counted if score.scored != SHORT_TRACE]
    return Counter(usual).most_common(1)[0][0] if usual else SHORT_TRACE


def score_notes(fleet: Fleet, scores: Sequence[Score]) -> list[str]:
    """Return the lines below the table: how the untaught boards did, and the reasons for missing figures."""
    lines = error_notes(fleet, scores) if fleet.own.target else _class_notes(fleet, scores)
    return start_notes(fleet, scores) + lines + board_notes(scores)


def has_only_start(fleet: Fleet, scores: Sequence[Score]) -> bool:
    """Tell whether all boards answered from the starting weights, so that the scores say nothing about sharing."""
    may_have_learned = fleet.own.ask is not None or any(score.told or score.rounds for score in scores)
    return fleet.rules.model.weights is not None and not may_have_learned


def start_notes(fleet: Fleet, scores: Sequence[Score]) -> list[str]:
    """Say so if a trial has tested only the starting weights."""
    if not has_only_start(fleet, scores):
        return []
    is_from_data = fleet.own.features or fleet.own.traces.scored_from_s is not None
    how = "make a project with `gossamer new ... --blank`" if is_from_data else "give them traces with labels"
    return [
        "no board was taught, so this tests only the starting weights",
        f"to see boards learn from each other, {how}",
    ]


def _class_notes(fleet: Fleet, scores: Sequence[Score]) -> list[str]:
    lines = [] if fleet.learner.learns_normal else [*_untaught(fleet, scores), *_unknown_answers(fleet, scores)]
    lines += _constant_warning(fleet, scores)
    if not fleet.learner.learns_normal:
        by_class = class_scores(fleet, [score for score in scores if not score.lacks_result])
        unit = "events" if has_events(fleet) else unit_of(fleet)
        lines += by_class.weak_lines(unit, ", on the average board" * (by_class.models > 1))
    if fleet.own.unknown_below and any(score.accuracy >= 0 for score in scores):
        lines.append(
            Detail('"held-out" is the accuracy that on_round reports, before fleet.unknown_below rejects any answer')
        )
    return lines


def board_notes(scores: Sequence[Score]) -> list[str]:
    """Return each note of the scores once, behind the boards that have it."""
    lines = []
    for text in dict.fromkeys(text for score in scores for text in score.notes):
        who = _boards(scores, lambda score: text in score.notes)  # noqa: B023 (called at once)
        lines.append(f"warning: {who}: {text}" if text.startswith(NO_RESULT) else prefixed(f"{who}: ", text))
    return lines


def class_scores(fleet: Fleet, scores: Sequence[Score]) -> ClassScores:
    """Count by class what the scored boards of a classifying fleet found."""
    pairs = [score.confusion.events if has_events(fleet) else score.confusion.windows for score in scores]
    return ClassScores.of(sum(pairs, Counter[tuple[int, int]]()), fleet.own.classes, sum(map(bool, pairs)))


def shared_tests(fleet: Fleet, scores: Sequence[Score]) -> int:
    """Return how many boards were tested on the same rows, or 1 if they have tests of their own.

    The sums of their counts must be divided by this to be counts of rows.
    """
    tested = [[(one.name, one.tested) for one in class_scores(fleet, [score]).counts] for score in scores]
    tested = [counts for counts in tested if counts]
    is_shared = bool(fleet.own.features and tested) and all(counts == tested[0] for counts in tested)
    return len(tested) if is_shared else 1


def mean_text(count: int, boards: int) -> str:
    """Write a sum over some boards as their mean, with a decimal only if it has one."""
    return f"{count / boards:,.1f}".removesuffix(".0")


def _boards(scores: Sequence[Score], is_meant: Callable[[Score], bool]) -> str:
    boards = [str(number) for number, score in enumerate(scores) if is_meant(score)]
    return "every board" if len(boards) == len(scores) > 1 else f"board{'s' * (len(boards) > 1)} {', '.join(boards)}"


def share_text(part: int | None, whole: int) -> str:
    """Format a fraction as a percentage, or as a dash if it is unknown or nothing was counted."""
    return f"{part / whole:.1%}" if whole and part is not None else "-"


def count_text(part: int, whole: int) -> str:
    """Format a fraction as "3 of 5", or as a dash if nothing was counted."""
    return f"{part} of {whole}" if whole else "-"


def _class_columns(fleet: Fleet) -> Columns:
    columns: Columns = {"labels given": lambda score: str(score.told)}
    if fleet.learner.trains and not fleet.bursts:
        columns["rounds"] = lambda score: str(score.rounds)
    if fleet.learner.trains and (fleet.own.held_out or not fleet.bursts):
        columns["held-out"] = lambda score: f"{score.accuracy:.0%}" if score.accuracy >= 0 else "-"
    if fleet.own.target:
        return columns | {"RMSE": lambda score: error_text(score.rmse), "MAE": lambda score: error_text(score.mae)}
    if has_notices(fleet):
        columns["runs with one right notice"] = lambda s: (
            count_text(s.notices.right, s.notices.later) if s.notices else "-"
        )
        columns["stray notices"] = lambda score: str(len(score.notices.strays_ms)) if score.notices else "-"
    if not has_events(fleet):
        columns[f"{unit_of(fleet)} right"] = lambda score: share_text(score.right, score.windows)
        return columns
    columns["events found"] = lambda score: count_text(score.found, score.events)
    if follows_reports(fleet):
        columns["wrong class"] = lambda score: "-" if score.mistaken is None else str(score.mistaken)
    columns["false alarms per hour"] = lambda score: f"{score.alarms / score.quiet_h:.1f}" if score.quiet_h else "-"
    return columns


def _fault_columns(fleet: Fleet) -> Columns:
    cells: dict[str, Callable[[Faults], str]] = {
        "false alarms": lambda own: (
            f"{len(own.false_alarms_ms)} in {own.normal_ms / 60_000:.1f} min" if own.normal_ms else "-"
        ),
        'of them "louder"': lambda own: str(len(own.louder_alarms_ms)) if own.normal_ms else "-",
        "healthy time in alarm": lambda own: share_text(own.false_windows, own.normal_windows),
        "faults found": lambda own: count_text(own.faults_found, own.faults),
        "found after": lambda own: _delays_text(own.found_after_ms),
        "AUC": lambda own: "-" if own.auc is None else f"{own.auc:.1%}",
    }
    if not fleet.own.watches_vibration:
        del cells['of them "louder"']
    return {name: _of_faults(cell) for name, cell in cells.items()}


def _delays_text(delays_ms: Sequence[int | None]) -> str:
    """List the time to find each fault, or give the range if there are many."""
    found = [ms / 1000 for ms in delays_ms if ms is not None]
    if found and len(delays_ms) > _DELAYS_LISTED:
        return f"{min(found):.0f} to {max(found):.0f} s"
    return ", ".join("missed" if ms is None else f"{ms / 1000:.0f} s" for ms in delays_ms) if found else "-"


def _of_faults(cell: Callable[[Faults], str]) -> Callable[[Score], str]:
    return lambda score: cell(score.faults or _NO_FAULTS)


def unit_of(fleet: Fleet) -> str:
    """Return the plural noun for the fleet's samples: rows, pictures or windows."""
    if fleet.own.features:
        return "rows"
    return "pictures" if fleet.own.front.picture else "windows"


def _has_many_unknown(score: Score) -> bool:
    return not score.lacks_result and count_unknown(score) >= max(2, _MANY_UNKNOWN * score.windows)


def _unknown_answers(fleet: Fleet, scores: Sequence[Score]) -> Iterator[str]:
    """Tell a board that declines to answer from one that is wrong; both lower the share of right answers."""
    unknown = sum(map(count_unknown, scores))
    if not unknown or has_events(fleet):
        return
    unit = unit_of(fleet)
    right = sum(score.right for score in scores)
    wrong = sum(score.windows for score in scores) - right - unknown
    counted_as = (
        f"the answers of {sharing} boards" if (sharing := shared_tests(fleet, scores)) > 1 else f"scored {unit}"
    )
    yield f"of all {counted_as}: {right} right, {unknown} unknown, {wrong} wrong"
    if affected := list(filter(_has_many_unknown, scores)):
        share = share_text(sum(map(count_unknown, affected)), sum(score.windows for score in affected))
        settings = {
            "raise fleet.unknown_beyond": fleet.own.unknown_beyond,
            "lower fleet.unknown_below": fleet.own.unknown_below,
            "lower fleet.hold_s": fleet.own.hold_ms,
        }
        fixes = ", or ".join([f"teach {unit} like them", *(fix for fix, value in settings.items() if value)])
        who = _boards(scores, _has_many_unknown)
        yield f"warning: {who} answered unknown to {share} of the {unit}, which count as misses; {fixes}"


def _constant_warning(fleet: Fleet, scores: Sequence[Score]) -> Iterator[str]:
    """Name the boards that gain nothing over the constant answer, in a fleet that is scored by its windows."""
    if fleet.learner.learns_normal or has_events(fleet):
        return
    unit = unit_of(fleet)
    scored = [(score, class_scores(fleet, [score])) for score in scores if not score.lacks_result]
    affected = [(score, own) for score, own in scored if len(own.counts) > 1 and not own.beats_constant]
    if blind := [(score, own) for score, own in affected if not own.tells_classes_apart]:
        fix = f"check that the {unit} tell the classes apart, teach more of each class, and test on more {unit}"
        yield f"warning: {_beside_constant(scores, blind)}; {fix}"
    if others := [(score, own) for score, own in affected if own.tells_classes_apart]:
        balanced = fmean(own.balanced for _, own in others)
        yield (
            f"note: {_beside_constant(scores, others)}; but the answers do tell the classes apart, "
            f"with a balanced accuracy of {balanced:.1%}"
        )


def _beside_constant(scores: Sequence[Score], affected: Sequence[tuple[Score, ClassScores]]) -> str:
    who = _boards(scores, lambda score: any(score is one for one, _ in affected))
    windows = sum(score.windows for score, _ in affected)
    right = share_text(sum(score.right for score, _ in affected), windows)
    constant = share_text(sum(max(one.tested for one in own.counts) for _, own in affected), windows)
    return f"{who} got {right} right, which is not clearly above predicting the majority class ({constant})"


def _untaught(fleet: Fleet, scores: Sequence[Score]) -> Iterator[str]:
    """Say how the boards did that know only what the others told them."""
    untaught = [score for score in scores if not score.told]
    if not has_events(fleet):
        counts, what = [(score.right, score.windows) for score in untaught], f"{unit_of(fleet)} right"
    else:
        counts, what = [(score.found, score.events) for score in untaught], "events found"
    part, whole = sum(part for part, _ in counts), sum(whole for _, whole in counts)
    if whole and len(untaught) < len(scores):
        who = _boards(scores, lambda score: any(score is one for one in untaught))
        sharing = shared_tests(fleet, untaught)
        mean = f"{mean_text(part, sharing)} of {mean_text(whole, sharing)} {what}{' on average' if sharing > 1 else ''}"
        yield f"never taught: {who}; {mean} ({part / whole:.1%})"
