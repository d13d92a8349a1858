"""Show what the boards of a fleet sense, from the file that `gossamer fleet watch` and `try` keep up to date."""

from __future__ import annotations

from collections.abc import Mapping
from html import escape
from pathlib import Path
from typing import Any, Final

from gossamer.report.files import read_stored
from gossamer.report.guesses import BLANK, FleetGuesses
from gossamer.report.markup import card

BOARDS: Final = "boards.json"  # in a run folder; gossamer/fleet/broker/status.py writes it
BOARDS_FORMAT: Final = 1
REQUESTS: Final = "requests"  # a folder beside it: one file per button that was pressed on the live page
REFUSED: Final = "refused"  # This ends the text of a request that is only to be logged.
BUTTONS: Final = {"normal": "This is normal, too", "undo": "Undo last lesson", "forget": "Forget"}
_LISTED: Final = 50
TRACE_ENDED: Final = "its trace has ended"
_SILENT: Final = "silent sensor"


def read_boards(folder: Path) -> dict[str, Any] | None:
    """Return the content of a run's `BOARDS`, or None if it has none. Raises RunError."""
    return read_stored(folder / BOARDS, BOARDS_FORMAT)


def mend_ended(found: dict[str, Any], guesses: FleetGuesses) -> None:
    """Correct what an earlier version stored of a try: it took a board whose trace had ended for a silent sensor."""
    for board, timeline in zip(found["boards"], guesses.timelines, strict=False):
        if _SILENT in board["troubles"] and timeline.guesses[-1] == BLANK < max(timeline.guesses):
            board["troubles"].remove(_SILENT)
            board.update(now=TRACE_ENDED, alarm=False, distance=None)


def boards_section(found: Mapping[str, Any], has_buttons: bool) -> str:
    """Return the table of boards and their last events; boards with an anomaly or trouble come first."""
    offers = found["offers"] if has_buttons else []
    boards = sorted(found["boards"], key=lambda board: not (board["alarm"] or board["troubles"]))
    names = ("board", "current prediction", "distance", "last event", "events", "samples", *["actions"] * bool(offers))
    head = "".join(f"<th>{name}</th>" for name in names)
    rows = "".join(_row(board, offers) for board in boards[:_LISTED])
    more = f'<p class="note">{_LISTED} of {len(boards)} boards are listed.</p>' if len(boards) > _LISTED else ""
    hint = f'<p class="note">{escape(found["hint"])}</p>' if found["hint"] else ""
    table = f'<table class="boards"><thead><tr>{head}</tr></thead><tbody>{rows}</tbody></table>'
    lines = "".join(
        f"<tr><td>{escape(time)}</td><td>board {board}</td><td>{escape(text)}</td></tr>"
        for time, board, text in reversed(found["sensed"])
    )
    sensed = card("Detections", "Newest first.", f'<table class="said">{lines}</table>') if lines else ""
    requests = "".join(
        f'<p class="note request">{escape(board["request"])}</p>' for board in boards if offers and board.get("request")
    )
    return f'<h2>Boards</h2><div class="card scroll">{hint}{more}{table}{requests}</div>{sensed}'


def _row(board: Mapping[str, Any], offers: list[str]) -> str:
    now = escape("; ".join([board["now"], *board["troubles"]]))
    cells = [
        board["board"],
        f'<b class="alarm">{now}</b>' if board["alarm"] or board["troubles"] else now,
        "-" if board["distance"] is None else f"{board['distance']:.2f}",
        escape(board["event"] or "-"),
        board["events"],
        board["samples"],
    ]
    buttons = [f'<button value="{board["board"]} {offer}">{BUTTONS[offer]}</button>' for offer in offers]
    return f"<tr>{''.join(f'<td>{cell}</td>' for cell in cells + [' '.join(buttons)] * bool(offers))}</tr>"
