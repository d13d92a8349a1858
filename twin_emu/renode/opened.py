"""Drive nodes in a Renode that its user started, with the files of `gossamer emu renode`."""

from __future__ import annotations

import re
import socket
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

from gossamer.errors import NodeLostError, RunError
from gossamer.job import Job
from gossamer.link import Patience
from gossamer.link.lines import Line, NodeLog
from gossamer.link.remote_place import DONE_TO_NODES
from gossamer.link.routed_place import RoutedPlace
from gossamer.place import Row, Tell, tell_nobody
from gossamer.twin_emu.clusters.gateway import Elsewhere
from gossamer.twin_emu.renode import KEY, SCRIPT
from gossamer.util.keys import read_key

_HOST: Final = "127.0.0.1"


class OpenedRenodePlace(RoutedPlace):
    """Drive nodes in a Renode that goes on after the run (`gossamer.place.Place`).

    A node starts anew when its line is opened, as boards do; its flash keeps checkpoints. Raises RunError: the folder
    is none of ours, or the experiment does to nodes what only their Renode can.
    """

    def __init__(self, job: Job, run_dir: Path, patience: Patience | None = None, tell: Tell = tell_nobody) -> None:
        super().__init__(job, run_dir, job.experiment.emu, patience, tell)
        assert job.experiment.emu.renode is not None
        files = Path(job.experiment.emu.renode)
        mend = "write it with `gossamer emu renode`"
        try:
            script = (files / SCRIPT).read_text("utf-8")
        except OSError as error:
            raise RunError(f"has no {SCRIPT}: {error.strerror}", f"emu.renode = {files}", mend) from error
        self._ports = [int(port) for port in re.findall(r"^uart0 ListenAt (\d+)$", script, re.MULTILINE)]
        if len(self._ports) != self._nodes:
            what = f"has {len(self._ports)} nodes, the experiment {self._nodes}"
            raise RunError(what, f"emu.renode = {files}", mend)
        self._files_key = read_key(files / KEY, mend)
        if any(fault.do in DONE_TO_NODES for fault in self._faults):
            what = f"the faults {', '.join(DONE_TO_NODES)} cannot be applied to nodes in a Renode that you started"
            raise RunError(what, "faults.event", "leave them out, or leave out emu.renode")

    @property
    def facts(self) -> dict[str, Any]:
        """Describe the nodes."""
        return {
            "engine": "emu",
            "machine": "renode",
            "backend": "opened",
            "lost": self.lost,
            "ticks_unit": "cycles of virtual time",
            "arena_bytes": self.arena_bytes,
        }

    def new_key(self) -> bytes:
        """Return the key that the nodes' flash has."""
        return self._files_key

    def open_line(self, node: int, log: NodeLog) -> Line:
        """Connect to a node, which starts anew. Raises NodeLostError: nobody listens."""
        port = self._ports[node]
        try:
            line = socket.create_connection((_HOST, port))
        except OSError as error:
            what = f"nothing is listening on port {port}: {error.strerror}"
            mend = f"in the folder {self._job.experiment.emu.renode}, start it: renode {SCRIPT}"
            raise NodeLostError([node], what, mend=mend) from error
        line.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return Line(node, line, Elsewhere(), log, int(self._job.config["mtu"]))

    def round(self, r: int) -> Sequence[Row]:
        """Run one round; the nodes' flash keeps it."""
        rows = super().round(r)
        self.keep()
        return rows

    def forget(self) -> None:
        """Do nothing: nodes are told to start anew, which is as good."""

    def save(self) -> None:
        """Do nothing: the nodes' flash is in files already."""
