"""Check the boards on serial lines, and open the bench that flashes them with one of the two firmwares.

The chosen boards stay locked until their bench is closed, so that no other job takes them in between.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import ExitStack

from gossamer.hil import Contents, Port
from gossamer.hil.choosing import Choice
from gossamer.hil.flash import Told
from gossamer.hil.idf.nodes import confirm_overwriting, plan_nodes, read_boards, write_nodes
from gossamer.hil.networked import IDF_CLOCK_MHZ
from gossamer.hil.usb import UsbBench
from gossamer.job import Job
from gossamer.runs.dialog import TerminalDialog


def bare_bench(
    job: Job, paths: Sequence[str], choice: Choice, dialog: TerminalDialog, told: Told
) -> tuple[UsbBench, dict[int, str]]:
    """Return the bench for the bare-metal firmware, and which board is which node. Raises RunError."""
    bench = UsbBench(paths, list(choice.wanted.values()), told=told, clock_mhz=job.experiment.hil.clock_mhz)
    with ExitStack() as on_error:
        on_error.callback(bench.close)
        boards = read_boards(job, bench, choice, dialog)
        confirm_overwriting(boards.values(), dialog)
        on_error.pop_all()
    return bench, {node: board.port.id for node, board in boards.items()}


class IdfBench(UsbBench):
    """Boards that get the ESP-IDF node. Creating it reads them and builds their programs. Raises RunError, OSError."""

    def __init__(self, job: Job, paths: Sequence[str], choice: Choice, dialog: TerminalDialog) -> None:
        super().__init__(paths, list(choice.wanted.values()), clock_mhz=IDF_CLOCK_MHZ)
        self._dialog = dialog
        with ExitStack() as on_error:
            on_error.callback(self.close)
            self._nodes = plan_nodes(job, self, choice, dialog, uses_wifi=False)
            on_error.pop_all()

    @property
    def assignment(self) -> dict[int, str]:
        """Return which board is which node."""
        return {node.number: node.board.port.id for node in self._nodes}

    def flash(self, contents: Mapping[Port, Contents]) -> None:
        """Write the boards of `assignment`. Raises RunError, which names every board that failed."""
        for port in contents:
            self.take(port)
        shared = next(iter(contents.values()))
        with self._dialog:
            write_nodes(self._nodes, self, shared.image, shared.key, None, self._dialog)
