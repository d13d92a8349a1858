"""Check a release against the pins that boards were flashed with.

A release has no program, so one serves all kinds of board. But its actions name pins, which were checked only against
the boards in its own fleet file.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.folder.register import Flashed, Register

_FIX: Final = "a board's pins are part of its program, which only `gossamer fleet flash` changes"


def check_wiring(fleet: Fleet, folder: Path, where: str) -> Iterator[str]:
    """Yield a warning for each board that the fleet file misdescribes. Raises RunError if it has outputs there."""
    if not fleet.own.board and not fleet.own.actions:
        return
    for number, flashed in sorted(Register.read(folder).kinds.items()):
        if (difference := _difference(fleet, flashed)) is None:
            continue
        what = f"board {number} {difference}"
        if any(action.boards is None or number in action.boards for action in fleet.own.actions):
            fix = f"correct fleet.board and build again, or flash the board by cable; {_FIX}"
            raise RunError(f"{what}, so fleet.actions might switch a pin that it uses", where, fix)
        yield f"warning: {what}; {_FIX}"


def _difference(fleet: Fleet, flashed: Flashed) -> str | None:
    kind = next((kind for kind in fleet.own.board if kind.name == flashed.board), None)
    if kind is None:
        return f"was flashed as {flashed.board}, which this release's fleet.board does not name"
    accepted = [kind]
    if kind.microphone is not None and kind.microphone.setup is not None:
        accepted.append(kind.model_copy(update={"bus": None}))  # Up to 0.8.0, the Voice PE did not use its bus.
    if all(version.wiring(fleet.own.sense) != flashed.wiring for version in accepted):
        return f"was flashed with other pins than this release gives {kind.name}"
    return None
