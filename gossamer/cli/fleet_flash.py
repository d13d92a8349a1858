"""Do `gossamer fleet flash`, and print its outcome."""

from __future__ import annotations

from typing import Any

from gossamer.cli.judge import aside, print_object
from gossamer.errors import RunError
from gossamer.fleet.hardware.command import FlashRequest, FlashResult, flash_fleet
from gossamer.fleet.hardware.plan import Placement
from gossamer.runs.dialog import TerminalDialog
from gossamer.system import quoted
from gossamer.util.text import counted


def flash(request: FlashRequest, *, agrees: bool, as_json: bool) -> None:
    """Flash the boards and print the outcome. Raises RunError with a line for each board that failed."""
    with aside(as_json), TerminalDialog(agrees=agrees) as terminal:
        try:
            result = flash_fleet(request, terminal)
        except KeyboardInterrupt:
            terminal.say("interrupted; repeat the command to finish, because a half-written board does not start")
            raise
        running = [one for one in result.placements if one.board.port not in result.errors]
        if running and not request.dry_run:
            monitor = quoted("gossamer", "board", "monitor", str(request.out))
            terminal.say(f"{counted(len(running), 'board')} flashed and running; to teach and watch: {monitor}")
    if as_json:
        idf = None if result.idf is None else str(result.idf)
        print_object({"dry_run": request.dry_run, "esp_idf": idf, "boards": _boards(request, result)})
    if result.errors:
        raise RunError("\n".join(str(error) for _, error in sorted(result.errors.items(), key=lambda e: e[0].path)))


def _keeps_data(placement: Placement) -> bool:
    return placement.keeps and not (placement.losses or placement.is_damaged or placement.board.is_erased)


def _boards(request: FlashRequest, result: FlashResult) -> list[dict[str, Any]]:
    placed = {placement.board.port: placement for placement in result.placements}
    boards = []
    for port in placed | result.errors:
        placement, error = placed.get(port), result.errors.get(port)
        program = result.programs.get(placement.number) if placement else None
        boards.append(
            {
                "port": port.path,
                "mac": placement.board.mac if placement else port.mac or None,
                "number": placement.number if placement else None,
                "board": placement.kind.name if placement and placement.kind else None,
                "keeps_data": _keeps_data(placement) if placement else None,
                "concerns": placement.concerns if placement else (),
                "program_bytes": program.flash_bytes if program else None,
                "static_ram_bytes": program.static_bytes if program else None,
                "runs": error is None and not request.dry_run,
                "error": str(error) if error else None,
            }
        )
    return boards
