"""The part of `gossamer new --from arduino` that learns recordings, and says what boards reach on them."""

from __future__ import annotations

import tempfile
from pathlib import Path
from typing import Final

from gossamer._new.signals import Plan, Preview, preview, train, write_checks, write_project
from gossamer._new.starts import STARTS, begin
from gossamer._new.tables import listed, write_weights
from gossamer._util.text import counted
from gossamer.experiment import WEIGHTS_FILE, load_fleet

_MARGIN: Final = 0.1  # The project's checks fail this far below the simulated accuracy.
_BLANK_ACCURACY: Final = 0.5
_FAR_BEHIND: Final = 0.1


def learn_signals(fleet_file: Path, plan: Plan, is_blank: bool) -> list[str]:
    """Write the project with its starting weights, unless `is_blank`, and return the lines of the report."""
    write_project(fleet_file, plan, is_blank)
    lines = _describe(plan)
    if is_blank:
        write_checks(fleet_file, plan, _BLANK_ACCURACY)
        return [*lines, "boards start blank, so expect false alarms; `gossamer fleet try` teaches one, and scores all"]
    found = _learn(fleet_file, plan)
    write_checks(fleet_file, plan, max(0, found.board - _MARGIN))
    weights = fleet_file.with_name(WEIGHTS_FILE)
    return [*lines, *_scores(plan, found), f"boards start from what was learned, which is in {weights}"]


def fails_on_postures(plan: Plan) -> bool:
    """Tell whether no class moves, and boards learn the windows badly. Single rows can tell such classes apart."""
    if not plan.is_still:
        return False
    with tempfile.TemporaryDirectory() as scratch:
        fleet_file = Path(scratch, "trial", STARTS["arduino"].file)
        begin(fleet_file.parent, "arduino", with_data=False)
        write_project(fleet_file, plan, is_blank=False)
        found = _learn(fleet_file, plan)
    return found.forest - found.board > _FAR_BEHIND


def _learn(fleet_file: Path, plan: Plan) -> Preview:
    given = train(load_fleet(fleet_file), plan)
    write_weights(fleet_file, given.dumps())
    return preview(load_fleet(fleet_file), plan, given)


def _describe(plan: Plan) -> list[str]:
    return [
        plan.origin,
        f"If that is wrong, add --as {'states' if plan.has_events else 'events'} or --as rows.",
        *(f"note: {note}" for note in plan.notes),
        *(f"warning: {warning}" for warning in plan.warnings),
        f"{counted(len(plan.channels), 'channel')} at {plan.rate_hz} Hz: {listed(plan.channels)}",
        f"{len(plan.classes)} classes: {listed(plan.classes)}",
        f"front end: motion, on windows of {plan.window} readings ({plan.window / plan.rate_hz:.1f} s)",
        f"held out: {plan.split.method} (to choose, put files into a folder `test`)",
    ]


def _scores(plan: Plan, found: Preview) -> list[str]:
    unit = "event" if plan.has_events else "window"
    board = "an untaught board"
    if plan.has_events:
        alarms = counted(found.score.alarms, "false alarm")
        board += f" finds them in a stream, with {alarms} in {60 * found.score.quiet_h:.0f} min of rest"
    lines = [
        f"simulated accuracy on {counted(found.count, f'held-out {unit}')}:",
        f"  {found.board:6.1%}  board: {board}",
        f"  {found.forest:6.1%}  forest: a random forest has each {unit}'s means, spreads, minima and maxima",
        f"  {found.constant:6.1%}  for comparison: always answering the commonest class",
    ]
    if found.board <= found.constant:
        lines.append("warning: boards do no better than the constant answer; check the classes, or record more")
    elif found.forest - found.board > _FAR_BEHIND:
        lines.append("warning: boards are far behind the forest; record more, or try another value of --as")
    return lines
