"""Check the boards on serial lines, and open the bench that flashes them with one of the two firmwares."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import closing

from gossamer.hil import Contents, Port
from gossamer.hil._idf.nodes import fleet_concerns, plan_nodes, write_nodes
from gossamer.hil.flash import Told
from gossamer.hil.networked import IDF_CLOCK_MHZ
from gossamer.hil.place import assign
from gossamer.hil.usb import UsbBench
from gossamer.job import Job
from gossamer.runs._dialog import TerminalDialog


def bare_bench(
    job: Job, paths: Sequence[str], wanted: Mapping[int, str], dialog: TerminalDialog, told: Told
) -> UsbBench:
    """Return the bench for the bare-metal firmware, after naming any boards of a fleet. Raises RunError."""
    bench = UsbBench(paths, list(wanted.values()), told=told, clock_mhz=job.experiment.hil.clock_mhz)
    with closing(bench):  # This only releases the boards; flashing takes them again.
        concerns = fleet_concerns(bench, assign(bench.ports(), wanted, job.experiment.experiment.nodes).values())
    if concerns and dialog.can_ask:
        dialog.confirm(concerns)
    else:  # Scripts for released versions borrow such boards without --yes.
        for concern in concerns:
            dialog.say(f"warning: {concern}")
    return bench


class IdfBench(UsbBench):
    """Boards that get the ESP-IDF node. Creating it reads them and builds their programs. Raises RunError, OSError."""

    def __init__(self, job: Job, paths: Sequence[str], wanted: Mapping[int, str], dialog: TerminalDialog) -> None:
        super().__init__(paths, list(wanted.values()), clock_mhz=IDF_CLOCK_MHZ)
        self._dialog = dialog
        with closing(self):
            self._nodes = plan_nodes(job, self, wanted, dialog, uses_wifi=False)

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
