"""Write a release into the free half of one board, which tries it and passes it on (SPEC.md 15.20)."""

from __future__ import annotations

import re
import time
from collections.abc import Sequence
from contextlib import closing, suppress
from importlib.util import find_spec
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet._folder.register import Register
from gossamer.fleet._hardware import console
from gossamer.fleet._hardware.plan import Marks
from gossamer.hil._idf.console import START_S, lines_after_restart
from gossamer.hil._idf.contents import Board, connected, read_board
from gossamer.hil._idf.dialog import Dialog
from gossamer.hil.flash import write_in_order
from gossamer.hil.usb import UsbBench

_RUNNING: Final = re.compile(r"running release (\d+); the (first|second) half is free")


def send_by_cable(out: Path, number: int, release: int, half: bytes, paths: Sequence[str], dialog: Dialog) -> bool:
    """Write `half` to the board with a number; return False if no port can be found. Raises RunError."""
    with closing(UsbBench(paths)) as bench:
        if not paths and not (find_spec("serial") and bench.ports()):
            return False
        board = _find(bench, paths, out, number)
        running, is_second_free = _ask(bench, board, number)
        if running >= release:
            dialog.say(f"board {number} already runs release {running}")
            return True
        at, size_bytes = board.table["experiment"]
        parts = [(at + size_bytes // 2 if is_second_free else at, half)]
        write_in_order(board.port, board.mac, parts, lambda done, total: dialog.progress("writing", done, total))
        with suppress(console.SensorError):  # its line is shown, and the board passes the release on all the same
            console.await_start(bench, board.port, number, lambda line: dialog.say(f"board {number}  {line}"))
        if _ask(bench, board, number)[0] != release:
            raise RunError(f"has not accepted release {release}", f"board {number}", "its lines above say why")
        dialog.say(f"board {number} runs release {release}, and passes it on")
    return True


def _find(bench: UsbBench, paths: Sequence[str], out: Path, number: int) -> Board:
    """Return the board with a number. Ports that show another board's MAC address are left alone."""
    mac = Register.read(out).macs.get(number)
    marks = Marks.read(out)
    failures = []
    for port in connected(bench, paths):
        if mac and port.mac and port.mac != mac:
            continue
        try:
            bench.take(port)
            board = read_board(port)
        except RunError as error:
            failures.append(error)
            continue
        if marks.proven_number(board) == number and (not mac or board.mac == mac):
            return board
    raise failures[0] if failures else RunError("is not connected", f"board {number}", "plug it in, or change --node")


def _ask(bench: UsbBench, board: Board, number: int) -> tuple[int, bool]:
    """Restart a board; return the release that it runs after any trial, and whether its second half is free."""
    end_s, found = time.monotonic() + START_S, None
    for line in lines_after_restart(bench, board.port, lambda: time.monotonic() > end_s):
        found = _RUNNING.search(line) or found
        if found and console.RUNS.search(line):
            break
    if found is None:
        raise RunError("does not say which release it runs", f"board {number}", "update it with `gossamer fleet flash`")
    return int(found[1]), found[2] == "second"
