"""Write a release into the free half of one board, which tries it and passes it on (SPEC.md 15.20)."""

from __future__ import annotations

import re
import time
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from importlib.util import find_spec
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet.folder.register import Register
from gossamer.fleet.folder.releases.store import IMAGE, Store
from gossamer.fleet.hardware import console
from gossamer.fleet.hardware.plan import Marks
from gossamer.fleet.image.image import image_crc
from gossamer.hil.flash import write_in_order
from gossamer.hil.idf.console import START_S, lines_after_restart
from gossamer.hil.idf.contents import Board, connected, read_board
from gossamer.hil.idf.dialog import Dialog
from gossamer.hil.usb import UsbBench

_RUNNING: Final = re.compile(r"running release (\d+); the (first|second) half is free")


@dataclass(frozen=True)
class CabledBoard:
    """A fleet's board at a port, with the number of the release that it says it runs."""

    bench: UsbBench
    board: Board
    number: int
    running: int
    is_second_free: bool

    def release_in(self, store: Store) -> int:
        """Return the number of its release, or 0 if the store lacks that one or gives its number to another image."""
        if (release := store.releases.get(self.running)) is None:
            return 0
        if (digest := self.board.received.get(self.running)) is not None:
            is_same = digest == release.files[IMAGE]
        else:
            identity = self.board.identity
            is_same = identity is not None and identity.image_crc == image_crc(store.read(release, IMAGE))
        return self.running if is_same else 0

    def send(self, release: int, half: bytes, dialog: Dialog) -> None:
        """Write a release into the free half, and wait for the board's verdict. Raises RunError."""
        board, number = self.board, self.number
        at, size_bytes = board.table["experiment"]
        parts = [(at + size_bytes // 2 if self.is_second_free else at, half)]
        write_in_order(board.port, board.mac, parts, lambda done, total: dialog.progress("writing", done, total))
        with suppress(console.SensorError):  # its line is shown, and the board passes the release on all the same
            console.await_start(self.bench, board.port, number, lambda line: dialog.say(f"board {number}  {line}"))
        if _ask(self.bench, board, number)[0] != release:
            fix = "its lines above say why; if none does, its program is too old, so run `gossamer fleet flash`"
            raise RunError(f"has not accepted release {release}", f"board {number}", fix)
        dialog.say(f"board {number} runs release {release}, and passes it on")


@contextmanager
def cabled_board(out: Path, number: int, paths: Sequence[str]) -> Iterator[CabledBoard | None]:
    """Find the board with a number and ask for its release; yield None if there is no port. Raises RunError."""
    with closing(UsbBench(paths)) as bench:
        if paths or (find_spec("serial") and bench.ports()):
            board = _find(bench, paths, out, number)
            yield CabledBoard(bench, board, number, *_ask(bench, board, number))
        else:
            yield None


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
