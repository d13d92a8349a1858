"""Answer an owner's questions about a fleet, from the file that `gossamer fleet try` writes at its end."""

from __future__ import annotations

from collections.abc import Container, Mapping, Sequence
from dataclasses import dataclass
from html import escape
from pathlib import Path
from typing import Any, Final

from pydantic import TypeAdapter, ValidationError

from gossamer.errors import RunError
from gossamer.report.clips import ClipGroup
from gossamer.report.files import read_stored
from gossamer.report.markup import card, grid, tiles, with_code, with_units
from gossamer.report.region import RegionView, region_card
from gossamer.report.scatter import Scatter, scatter_card
from gossamer.report.spread_chart import Spread, spread_card

REVIEW: Final = "review.json"  # in a run folder; gossamer/fleet/trial/review_file.py writes it
REVIEW_FORMAT: Final = 1
_ROWS_LISTED: Final = 50
_COLUMNS_BESIDE: Final = 6  # a table with more has a row of its own

Headline = tuple[str, str, str]  # a figure's name, its value, and a remark


@dataclass(frozen=True)
class ScoreTable:
    """Hold a table whose first row has the headings, with a line above it and some below. `marked` is a row."""

    rows: list[list[str]]
    basis: str
    notes: list[str]
    marked: int | None = None


@dataclass(frozen=True)
class Review:
    """Hold the content of `REVIEW`. `teach_next` is the name of a class, or empty, and `reason` says why."""

    headlines: list[Headline]
    teach_next: str
    reason: str
    boards: ScoreTable
    classes: ScoreTable | None
    limits: ScoreTable | None
    groups: list[ClipGroup]
    runs: ScoreTable | None = None  # of an appliance, with their notices
    spread: Spread | None = None
    caveat: str = ""  # Why the scores say little about real use.
    region: RegionView | None = None
    lessons: ScoreTable | None = None  # The scores before and after them, in a fleet with starting weights.
    harm: str = ""  # How the lessons made the fleet worse, and what helps.
    scatter: Scatter | None = None  # of a fleet that answers with a number


def read_review(folder: Path) -> Review | None:
    """Return the review of a run, or None if it has none. Raises RunError."""
    if (found := read_stored(folder / REVIEW, REVIEW_FORMAT)) is None:
        return None
    try:
        return TypeAdapter(Review).validate_python(found)
    except ValidationError as error:
        first = error.errors()[0]
        what = f"is damaged: {'.'.join(map(str, first['loc']))}: {first['msg']}"
        raise RunError(what, str(folder / REVIEW), "delete it, or run `gossamer fleet try` again") from error


def headline_tiles(headlines: Sequence[Headline]) -> str:
    """Return a row of figures, each with its remark."""
    figures = {
        escape(name): f"{with_units(value)}<small>{with_units(remark)}</small>" for name, value, remark in headlines
    }
    return tiles(figures)


def answers_section(review: Review) -> str:
    """Return the main result, the headline figures, what to teach next, and the tables of scores."""
    boards = table_card("Score of each board", review.boards, left=(0, 1), most=_ROWS_LISTED)
    cards = [
        table_card("Lessons and score of each class", review.classes, left=(0,)) if review.classes else "",
        table_card("Events found against false alarms", review.limits, left=(0,)) if review.limits else "",
    ]
    cards += [scatter_card(review.scatter)] if review.scatter else []
    is_narrow = not review.limits and all(len(row) <= _COLUMNS_BESIDE for row in review.boards.rows)
    tables = grid([boards, *cards], "lists") if is_narrow else boards + grid(cards, "lists")
    if review.runs:
        tables += table_card("Notices", review.runs, left=range(len(review.runs.rows[0])), most=_ROWS_LISTED)
    region = region_card(review.region) if review.region else ""
    caveat = _verdict("Not a real test", review.caveat) if review.caveat else ""
    picture = spread_card(review.spread) if review.spread else ""
    headlines = headline_tiles(review.headlines) if review.headlines else ""
    harm = _verdict("Warning", f"{review.harm[0].upper()}{review.harm[1:]}.", "parts") if review.harm else ""
    lessons = table_card("Before and after the lessons", review.lessons, left=(0,)) if review.lessons else ""
    advice = _advice(review.teach_next, review.reason)
    return caveat + harm + picture + headlines + lessons + advice + region + tables


def unscored_section(status: Mapping[str, Any]) -> str:
    """Return what `BOARDS` tells of a fleet that has no review: its limit, and the lessons so far if they are known."""
    limit = headline_tiles([status["limit"]]) if status.get("limit") else ""
    if not (lessons := dict(status.get("lessons") or ())):
        return limit
    basis, advice = "Scores and clips follow when the traces end.", ""
    if not status.get("is_tried"):
        basis = "Counted since watching began. Boards do not report earlier lessons."
        fewest = min(lessons, key=lessons.__getitem__)
        if lessons[fewest] < max(lessons.values()):
            advice = _advice(fewest, "It has had the fewest lessons since watching began.")
    table = ScoreTable([["class", "lessons"], *([name, str(count)] for name, count in lessons.items())], basis, [])
    return limit + advice + grid([table_card("Lessons so far", table, left=(0,))])


def _advice(teach_next: str, reason: str) -> str:
    title = f"Teach next: {escape(teach_next)}" if teach_next else "Nothing to teach"
    return _verdict(title, reason) if reason else ""


def _verdict(title: str, text: str, kind: str = "other") -> str:
    return f'<p class="card verdict {kind}"><b>{title}</b><span>{with_code(text)}</span></p>'


def table_card(title: str, table: ScoreTable, left: Container[int], most: int | None = None) -> str:
    """Return a table in a card, with at most `most` rows. The columns in `left` hold text, and the others numbers."""

    def cells(row: Sequence[str], tag: str) -> str:
        return "".join(
            f"<{tag}{'' if at in left else ' class=n'}>{with_units(cell)}</{tag}>" for at, cell in enumerate(row)
        )

    rows, notes = table.rows[1:], table.notes
    if most is not None and len(rows) > most:
        rows, notes = rows[:most], [f"the first {most} of {len(rows)} are listed", *notes]
    head = "".join(f"<tr>{cells(row, 'th')}</tr>" for row in table.rows[:1])
    lines = "".join(
        f"<tr{' class=marked' if at == table.marked else ''}>{cells(row, 'td')}</tr>" for at, row in enumerate(rows, 1)
    )
    below = "".join(f'<p class="note">{with_code(note[:1].upper() + note[1:])}.</p>' for note in notes)
    inside = f'<div class="scroll"><table class="scores"><thead>{head}</thead><tbody>{lines}</tbody></table></div>'
    return card(title, table.basis, inside + below)
