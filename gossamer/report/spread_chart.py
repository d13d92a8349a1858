"""Draw a fleet's boards, and the way of the lessons from those that were taught to the others."""

from __future__ import annotations

from dataclasses import dataclass
from itertools import pairwise, product
from typing import Final

from gossamer.report._assets import asset
from gossamer.report.markup import with_units

_BOARDS_DRAWN: Final = 6


@dataclass(frozen=True)
class SpreadBoard:
    """One board of the picture. `score` is a short text, and is empty if the board was not scored."""

    number: int
    lessons: int
    score: str


@dataclass(frozen=True)
class Spread:
    """The boards of a fleet in which lessons are shared, and the result in one sentence."""

    result: str
    boards: list[SpreadBoard]


def spread_card(spread: Spread) -> str:
    """Return the result and the picture. Of a large fleet, it shows some boards of both kinds."""
    taught = [board for board in spread.boards if board.lessons]
    untaught = [board for board in spread.boards if not board.lessons]
    taught = taught[: max(_BOARDS_DRAWN // 2, _BOARDS_DRAWN - len(untaught))]
    drawn = (taught + untaught)[:_BOARDS_DRAWN]
    if untaught:
        links = list(product(range(len(taught)), range(len(taught), len(drawn))))
    else:
        links = list(pairwise(range(len(drawn))))
    arrow = "<i></i>" if untaught else ""  # Boards that were all taught pass their lessons in both directions.
    air = "".join(f'<div class="link travels c0" style="--from:{a};--to:{b}">{arrow}</div>' for a, b in links)
    note = ""
    if len(drawn) < len(spread.boards):
        note = f'<p class="note">{len(drawn)} of {len(spread.boards)} boards are shown.</p>'
    return (
        f'<div class="card result"><h3>{with_units(spread.result)}</h3>{note}'
        f'<div class="spread" style="--boards:{len(drawn)}"><div class="air">{air}</div>'
        f"{''.join(map(_figure, drawn))}</div></div>"
    )


def _figure(board: SpreadBoard) -> str:
    if board.lessons:
        kind = "taught"
        role = "taught once" if board.lessons == 1 else f"taught {board.lessons:,} times"
    else:
        kind = "untaught"
        role = "never taught"
    caption = f"<b>Board {board.number}</b><span>{role}</span>{with_units(board.score)}"
    return f'<figure class="{kind}">{asset("board.svg")}<figcaption>{caption}</figcaption></figure>'
