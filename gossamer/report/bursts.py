"""Show each burst of a fleet: which board learned when, the learning rate, and the bytes."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from html import escape
from itertools import zip_longest
from pathlib import Path
from typing import Final

import numpy as np
from pydantic import TypeAdapter, ValidationError

from gossamer.errors import RunError
from gossamer.report._chart import Series, chart, ticks
from gossamer.report.files import read_stored
from gossamer.report.markup import card, grid, with_units
from gossamer.report.numbers import compact, size
from gossamer.report.review import ScoreTable, table_card
from gossamer.util.files import write_whole
from gossamer.util.text import counted

_FILE: Final = "bursts.json"
_FORMAT: Final = 1
_BURSTS_DRAWN: Final = 12
_BOARDS_DRAWN: Final = 32
_RATES_DRAWN: Final = 60
_MEANS: Final = "answers from new means"
_ROUNDS: Final = "runs rounds"
_RESULT: Final = "has a result"
_COLORS: Final = {_MEANS: "var(--c1)", _ROUNDS: "var(--c0)", _RESULT: "var(--c2)"}
_ABOUT: Final = (
    "After new lessons, the boards that have samples train together, and the others take the result. "
    "Further lessons can cut a burst short, and the next one continues its work. "
    "A board's bytes are counted until it has the final result, so they leave out what it passes on afterwards. "
    "The log gives an earlier count, from the end of the board's own rounds."
)


@dataclass
class BurstPart:
    """What one board did in a burst. `rates` has the learning rate of each round in which it trained."""

    means_ms: int | None = None
    joined_ms: int | None = None
    finished_ms: int | None = None
    adopted_ms: int | None = None
    sent_bytes: int = 0
    rates: list[float] = field(default_factory=list)
    rounds: int = 0  # Also those in which it only merged. Releases before 0.17.0 did not count them.

    @property
    def learned_ms(self) -> int | None:
        """When the board had a result of the burst, which is its own or else a neighbour's."""
        return self.adopted_ms if self.finished_ms is None else self.finished_ms


@dataclass
class Burst:
    """One burst and its parts by board. `when` is the time `began_ms` in words."""

    number: int
    began_ms: int
    when: str
    parts: dict[int, BurstPart] = field(default_factory=dict)


def write_bursts(folder: Path, bursts: list[Burst]) -> None:
    """Write a run's bursts. Raises OSError."""
    content = {"format": _FORMAT, "bursts": bursts}
    write_whole(folder / _FILE, json.dumps(content, separators=(",", ":"), default=vars))


def read_bursts(folder: Path) -> list[Burst] | None:
    """Return a run's bursts, or None if its fleet does not learn in bursts. Raises RunError."""
    if (found := read_stored(folder / _FILE, _FORMAT)) is None:
        return None
    try:
        return TypeAdapter(list[Burst]).validate_python(found.get("bursts"))
    except ValidationError as error:
        raise RunError(f"is damaged: {error.errors()[0]['msg']}", str(folder / _FILE), "delete it") from error


def bursts_section(bursts: Sequence[Burst], boards: int, has_classes: bool = True) -> str:
    """Return a table of the bursts, and the details of the latest ones. The last one with a result is unfolded."""
    if not bursts:
        condition = "; a blank classifier needs two classes" if has_classes else ""
        return f"<h2>Bursts</h2><p>No burst has begun. One follows new lessons{condition}.</p>"
    head = ["burst", "began at", "boards that trained", "boards reached", "within", "learning rate", "sent by all"]
    notes = [f"the last {_BURSTS_DRAWN} are drawn below"] if len(bursts) > _BURSTS_DRAWN else []
    table = ScoreTable([head, *(_row(burst, boards, burst is bursts[-1]) for burst in bursts)], _ABOUT, notes)
    unfolded = next((burst for burst in reversed(bursts) if _results_ms(burst)), bursts[-1])
    details = "".join(
        f'<details class="rest"{" open" if burst is unfolded else ""}>'
        f"<summary>Burst {burst.number}, at {escape(burst.when)}</summary>"
        f"{grid([_boards_card(burst), _rate_chart(burst)])}</details>"
        for burst in bursts[-_BURSTS_DRAWN:]
    )
    return f"<h2>Bursts</h2>{table_card('Latest bursts', table, left=(0, 1))}{details}"


def _results_ms(burst: Burst) -> list[int]:
    return [part.learned_ms for part in burst.parts.values() if part.learned_ms is not None]


def _row(burst: Burst, boards: int, is_last: bool) -> list[str]:
    trained = [part.rates for part in burst.parts.values() if part.rates]
    rates = max(trained, key=len, default=[])
    results_ms = _results_ms(burst)
    unfinished = "not finished" if is_last else "cut short"
    return [
        str(burst.number),
        burst.when,
        str(len(trained)),
        f"{len(results_ms)} of {boards}" if results_ms else unfinished,
        f"{(max(results_ms) - burst.began_ms) / 1000:,.1f} s" if results_ms else "-",
        " to ".join(dict.fromkeys(map(compact, (rates[0], rates[-1])))) if rates else "-",
        size(sum(part.sent_bytes for part in burst.parts.values())),
    ]


def _stages(burst: Burst, part: BurstPart) -> list[tuple[float, str]]:
    """Return the stages of a board in order, each after the seconds from the start of the burst."""
    stages = (part.means_ms, _MEANS), (part.joined_ms, _ROUNDS), (part.learned_ms, _RESULT)
    return [((ms - burst.began_ms) / 1000, name) for ms, name in stages if ms is not None]


def _facts(burst: Burst, part: BurstPart) -> Iterator[str]:
    if part.rates:
        yield f"trained for {counted(len(part.rates), 'round')}"
    if part.learned_ms is not None:
        how = "took the result" if part.finished_ms is None else "finished"
        yield f"{how} after {(part.learned_ms - burst.began_ms) / 1000:,.1f} s"
    yield f"sent {size(part.sent_bytes)}"


def _boards_card(burst: Burst) -> str:
    stages = {board: _stages(burst, burst.parts[board]) for board in sorted(burst.parts)[:_BOARDS_DRAWN]}
    times_s = [0.0, 1.0, *(at_s for own in stages.values() for at_s, _ in own)]
    first_s = min(times_s)
    span_s = 1.1 * (max(times_s) - first_s)  # The last stage needs some width.

    def place(at_s: float) -> float:
        return 100 * (at_s - first_s) / span_s

    rows = []
    for board, own in stages.items():
        facts = with_units(", ".join(_facts(burst, burst.parts[board])))
        bars = "".join(
            f'<rect style="color:{_COLORS[name]}" x="{place(at_s):.1f}%" width="{100 - place(at_s):.1f}%" '
            f'height="100%"><title>{name} from {at_s:.1f} s</title></rect>'
            for at_s, name in own
        )
        rows.append(f'<h4>Board {board} <span>{facts}</span></h4><svg class="part" aria-hidden="true">{bars}</svg>')
    marks = "".join(
        f'<text class="x" x="{place(mark):.1f}%" y="15">{mark:g} s</text>'
        for mark in ticks(first_s, first_s + span_s, 8)
        if 0 <= place(mark) < 97
    )
    used = {name for own in stages.values() for _, name in own}
    key = "".join(
        f'<span style="color:{_COLORS[name]}"><i></i><b>{name}</b></span>' for name in _COLORS if name in used
    )
    note = "The burst begins at 0 s."
    if len(stages) < len(burst.parts):
        note += f" The first {len(stages)} of {len(burst.parts)} boards are shown."
    strips = f'<div class="strip timeline burst">{"".join(rows)}<svg aria-hidden="true">{marks}</svg></div>'
    return card("Who learned when", note, f'<div class="legend classes">{key}</div>{strips}')


def _rate_chart(burst: Burst) -> str:
    rates = np.array(list(zip_longest(*(part.rates for part in burst.parts.values()), fillvalue=np.nan)))
    if not rates.size:
        return ""
    series = Series.of(f"burst {burst.number}", 0, rates, _RATES_DRAWN)
    note = "The mean over the boards that trained. The schedule starts again in each burst."
    return chart("Learning rate", note, [series], compact, log=True, steps=True)
