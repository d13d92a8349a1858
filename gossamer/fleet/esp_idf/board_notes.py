"""Check that an application and `fleet.board` fit each other, and say what the owner of a board should know."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from gossamer.errors import RunError
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.config.named_boards import DEFAULT_BOARD, missing_part


def check_application(fleet: Fleet, app: Path) -> Iterator[str]:
    """Yield a warning if the application ignores the fleet's boards. Raises RunError if it cannot be built for them."""
    sources = _sources(app)
    if b"gossamer_board.h" not in sources:
        if fleet.own.board:
            yield (
                f"warning: {app} has pins of its own, which fleet.board does not change; "
                "to use the board's pins, copy main/ from a new project of `gossamer new`"
            )
        return
    if not fleet.own.board:
        fix = f'name it under [fleet], as in board = "{DEFAULT_BOARD}"'
        raise RunError(f"names no board, from which {app} would take its pins", str(fleet.path), fix)
    for kind in fleet.own.board:
        if b"BOARD_SENSOR_SDA" in sources and (missing := missing_part(kind, "sensor")):
            raise RunError(missing[0], str(fleet.path), missing[1])


def describe_boards(fleet: Fleet, app: Path) -> Iterator[str]:
    """Yield what `fleet try` says about the fleet's kinds of board. Raises RunError."""
    kinds = fleet.own.board
    if kinds:
        yield from check_application(fleet, app)
    if len(kinds) > 1:
        yield f"on the PC, all boards are of the first kind in fleet.board, {kinds[0].name}"


def _sources(app: Path) -> bytes:
    files = [path for pattern in ("*.[ch]", "*.[ch]pp") for path in app.rglob(pattern)] if app.is_dir() else [app]
    return b"".join(path.read_bytes() for path in files if path.is_file())
