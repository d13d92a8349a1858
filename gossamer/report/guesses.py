"""Draw a fleet's confusion matrix and its timeline, from the file that `gossamer fleet try` writes at its end."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from html import escape
from itertools import groupby
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.report._assets import COLORS
from gossamer.report._chart import ticks
from gossamer.report.files import read_stored
from gossamer.report.markup import card
from gossamer.report.numbers import percent
from gossamer.util.text import counted

GUESSES: Final = "guesses.json"  # in a run folder; gossamer/fleet/scoring/guess_file.py writes it
GUESSES_FORMAT: Final = 1
BLANK, NO_CLASS = -1, 255  # beside the numbers of classes: nothing to draw; "unknown", or no event
_CLASSES_MAX: Final = 20  # of a matrix; with more, the commonest mistakes are listed
_TIME_UNITS: Final = (("days", 86_400_000), ("h", 3_600_000), ("min", 60_000), ("s", 1000))


@dataclass(frozen=True)
class Timeline:
    """Hold one board's time in equal slots, each with a class: the labels it was given, the truth, and its guesses."""

    trace: str
    scored_from_ms: int
    labels: list[int]
    truth: list[int]
    guesses: list[int]


@dataclass(frozen=True)
class FleetGuesses:
    """Hold the content of `GUESSES`."""

    classes: list[str]
    quiet: int  # the class of a time when nothing happens, or NO_CLASS
    unit: str  # what `confusion` counts: "event", "window", "row" or "picture"
    confusion: list[tuple[int, int, int]]  # true class, guess and count, over all boards
    end_ms: int
    boards: int
    timelines: list[Timeline]  # of the first boards
    remark: str = ""  # about what `confusion` leaves out

    def name(self, label: int, no_class: str = "unknown") -> str:
        """Return the name of a class as markup."""
        return no_class if label == NO_CLASS else escape(self.classes[label])


def read_guesses(folder: Path) -> FleetGuesses | None:
    """Return a run's guesses, or None if it has none. Raises RunError."""
    if (found := read_stored(folder / GUESSES, GUESSES_FORMAT)) is None:
        return None
    try:
        del found["format"]
        found["timelines"] = [Timeline(**own) for own in found["timelines"]]
        return FleetGuesses(**found)
    except (TypeError, KeyError) as error:
        raise RunError(f"is damaged: {error}", str(folder / GUESSES), "delete it") from error


def confusion_card(guesses: FleetGuesses) -> str:
    """Return the confusion matrix of all boards; nothing if no guess was scored."""
    counts = Counter({(truth, guess): count for truth, guess, count in guesses.confusion})
    if not counts:
        return ""
    right = sum(count for (truth, guess), count in counts.items() if truth == guess)
    alarms = sum(count for (truth, _), count in counts.items() if truth == NO_CLASS)
    total = counts.total() - alarms
    if guesses.unit == "event":
        note = f"The boards found {right:,} of {total:,} scored events, with {counted(alarms, 'false alarm')}."
    else:
        note = (
            f"Of the {total:,} scored {guesses.unit}s, {right:,} were predicted correctly ({percent(right / total)})."
        )
    note = f"{note} {guesses.remark}".rstrip()
    classes = sorted({label for pair in counts for label in pair} - {NO_CLASS})
    if len(classes) > _CLASSES_MAX:
        return card("Most frequent mistakes", note, _mistakes(guesses, counts))
    return card("Confusion matrix", note, _matrix(guesses, counts, classes))


def _guess_name(guesses: FleetGuesses, label: int) -> str:
    return guesses.name(label, "missed" if guesses.unit == "event" else "unknown")


def _matrix(guesses: FleetGuesses, counts: Counter[tuple[int, int]], classes: list[int]) -> str:
    by_event = guesses.unit == "event"
    columns = classes + [NO_CLASS] * (by_event or any(guess == NO_CLASS for _, guess in counts))
    rows = []
    for truth in classes + [NO_CLASS] * by_event:
        total = sum(counts[truth, guess] for guess in columns)
        cells = "".join(_cell(truth, guess, counts[truth, guess], total) for guess in columns)
        rows.append(f"<tr><th scope=row>{guesses.name(truth, 'no event')}</th>{cells}</tr>")
    head = "".join(f"<th scope=col>{_guess_name(guesses, guess)}</th>" for guess in columns)
    return (
        f'<div class="scroll"><table class="matrix"><thead><tr><th></th><th colspan={len(columns)}>'
        f"<b>prediction</b></th></tr><tr><th><b>truth</b></th>{head}</tr></thead>"
        f"<tbody>{''.join(rows)}</tbody></table></div>"
    )


def _cell(truth: int, guess: int, count: int, row_total: int) -> str:
    if not count:
        return f'<td class="zero">{"-" if truth == guess == NO_CLASS else 0}</td>'
    return (
        f'<td class="{"right" if truth == guess else "wrong"}" style="--share:{count / row_total:.2f}">{count:,}</td>'
    )


def _mistakes(guesses: FleetGuesses, counts: Counter[tuple[int, int]]) -> str:
    rows = [
        f"<tr><td>{guesses.name(truth, 'no event')}</td><td>{_guess_name(guesses, guess)}</td>"
        f"<td class=n>{count:,}</td></tr>"
        for (truth, guess), count in counts.most_common()
        if truth != guess
    ]
    head = f"<tr><th>truth</th><th>prediction</th><th class=n>{guesses.unit}s</th></tr>"
    table = f"<table><thead>{head}</thead><tbody>{''.join(rows[:_CLASSES_MAX])}</tbody></table>"
    return f'<div class="scroll">{table}</div>' if rows else ""


def timeline_card(guesses: FleetGuesses) -> str:
    """Return each board's labels, truth and guesses over time; nothing if all are blank."""
    used = {label for own in guesses.timelines for strip in (own.labels, own.truth, own.guesses) for label in strip}
    colors = _colors(sorted(used - {BLANK}), guesses.quiet)
    if not colors:
        return ""
    key = "".join(
        f'<span style="color:{color}"><i></i><b>{guesses.name(label)}</b></span>' for label, color in colors.items()
    )
    boards = "".join(_board(guesses, number, own, colors) for number, own in enumerate(guesses.timelines))
    note = "The labels that each board was given, what really happened, and what the board predicted."
    note += " Scoring begins at the dashed line." * any(_has_line(guesses, own) for own in guesses.timelines)
    if len(guesses.timelines) < guesses.boards:
        note += f" The first {len(guesses.timelines)} of {guesses.boards} boards are shown."
    strips = f'<div class="strip timeline">{boards}<span></span>{_time_axis(guesses.end_ms)}</div>'
    return card("Predictions over time", note, f'<div class="legend classes">{key}</div>{strips}', "wide")


def _colors(labels: Sequence[int], quiet: int) -> dict[int, str]:
    """Give classes the page's colours, or evenly spaced hues if there are more; "nothing" and "unknown" are grey."""
    greys = {NO_CLASS: "var(--soft)", quiet: "var(--quiet)"}
    named = [label for label in labels if label not in greys]
    colors = {
        label: f"var(--c{at})" if len(named) <= COLORS else f"oklch({58 + 18 * (at % 2)}% .14 {360 * at // len(named)})"
        for at, label in enumerate(named)
    }
    return {label: color for label, color in greys.items() if label in labels} | colors


def _has_line(guesses: FleetGuesses, timeline: Timeline) -> bool:
    return bool(guesses.confusion) and 0 < timeline.scored_from_ms < guesses.end_ms


def _board(guesses: FleetGuesses, number: int, timeline: Timeline, colors: Mapping[int, str]) -> str:
    facts = [f"input {escape(timeline.trace)}"] * (timeline.trace != str(number))
    if max(timeline.labels) == BLANK and any(max(other.labels) != BLANK for other in guesses.timelines):
        facts.append("no labels given")
    rows = [f"<h4>Board {number} <span>{', '.join(facts)}</span></h4>"]
    slots = len(timeline.guesses)
    at = slots * timeline.scored_from_ms / guesses.end_ms
    line = f'<line x1="{at:.1f}" x2="{at:.1f}" y2="1"/>' * _has_line(guesses, timeline)
    for name, strip in (("labels", timeline.labels), ("truth", timeline.truth), ("prediction", timeline.guesses)):
        if max(strip) != BLANK:
            rows.append(
                f'<span>{name}</span><svg class="{name}" viewBox="0 0 {slots} 1" preserveAspectRatio="none" role="img" '
                f'aria-label="board {number}: {name} over time">{_paths(guesses, strip, colors)}{line}</svg>'
            )
    return "".join(rows)


def _paths(guesses: FleetGuesses, strip: Sequence[int], colors: Mapping[int, str]) -> str:
    """Draw one path per class, in the order of `colors`, so that short events lie above the background."""
    boxes: dict[int, list[str]] = {}
    start = 0
    for label, group in groupby(strip):
        width = len(list(group))
        boxes.setdefault(label, []).append(f"M{start} 0h{width}v1h-{width}z")
        start += width
    return "".join(
        f'<path style="color:{color}" d="{"".join(boxes[label])}"><title>{guesses.name(label)}</title></path>'
        for label, color in colors.items()
        if label in boxes
    )


def _time_axis(end_ms: int) -> str:
    unit, unit_ms = next((pair for pair in _TIME_UNITS if end_ms >= 3 * pair[1]), _TIME_UNITS[-1])
    end = end_ms / unit_ms
    marks = [
        f'<text class="x" x="{100 * mark / end:.2f}%" y="15">{mark:g} {unit}</text>'
        for mark in ticks(0, end, 8)
        if mark < 0.97 * end
    ]
    return f'<svg aria-hidden="true">{"".join(marks)}</svg>'
