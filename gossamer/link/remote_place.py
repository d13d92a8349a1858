"""Run an experiment on nodes that others started, at a broker: behind gateways, or with a network of their own."""

from __future__ import annotations

import contextlib
from collections.abc import Sequence
from pathlib import Path
from types import TracebackType
from typing import Any, Final

from gossamer.errors import GossamerError, NodeLostError, RunError
from gossamer.experiment import Experiment, RouteSection
from gossamer.job import Job
from gossamer.link import Carrier, Patience
from gossamer.link.line_place import REVIVALS_MAX
from gossamer.link.lines import Line, Lines, NodeLog
from gossamer.link.mqtt import open_carrier
from gossamer.link.remote_recovery import RemoteRecovery, failed_too_often
from gossamer.link.routed_place import RoutedPlace
from gossamer.place import Row, Tell, tell_nobody
from gossamer.util.broker import Address

DONE_TO_NODES: Final = ("kill", "restart", "pause", "resume")


def check_remote_faults(experiment: Experiment) -> None:
    """Raise RunError if an experiment has faults that cannot be applied through a broker."""
    if any(fault.do in DONE_TO_NODES for fault in experiment.fault_schedule()):
        what = f"the faults {', '.join(DONE_TO_NODES)} cannot be applied to nodes on other machines"
        raise RunError(what, "faults.event", "leave them out, or let the nodes run here")


class RemotePlace(RoutedPlace):
    """Drive nodes that others started (`gossamer.place.Place`); they are reached by a broker alone.

    They keep their checkpoints, and start again when a coordinator leaves: so the next one can go on with the run.
    In lockstep, one that restarts repeats the logged rounds that it lacks, while the others wait.
    Raises RunError: the experiment does to nodes what cannot be done from here.
    """

    forgetful = False  # for programs that ask: nodes elsewhere keep their checkpoints

    def __init__(
        self,
        job: Job,
        run_dir: Path,
        route: RouteSection,
        key: bytes,
        patience: Patience | None = None,
        tell: Tell = tell_nobody,
        address: Address | None = None,
    ) -> None:
        super().__init__(job, run_dir, route, patience, tell)
        self._run_key = key
        self._address = address
        self._logs: list[NodeLog] = []
        self._has_gateway = route is job.experiment.emu  # Boards with a network of their own have none.
        check_remote_faults(job.experiment)
        if job.experiment.experiment.pace == "lockstep":
            if self._has_gateway:
                emu = job.experiment.emu
                self.revives = emu.on_loss != "stop" and not job.experiment.may_lose_nodes("emu")
                self._remote = RemoteRecovery(emu.return_s, emu.log_mib, tell)
            else:  # A board is lost by its new HELLO, or after a silence that was its wait.
                self.revives = True
                self._remote = RemoteRecovery(0.0, None, tell)

    @property
    def address(self) -> Address:
        """Return the broker's address, which is the route's unless another was given."""
        return self._address or Address.parse(self._route.broker)

    @property
    def facts(self) -> dict[str, Any]:
        """Describe the nodes."""
        facts = {"engine": "remote", "backend": "remote", "lost": self.lost, "arena_bytes": self.arena_bytes}
        return facts | self._clock_facts if self._has_gateway else facts

    def carry(self, lines: Lines) -> Carrier:
        """Reach the nodes by the broker."""
        route, mtu = self._route, int(self._job.config["mtu"])
        assert route.run is not None  # the experiment was checked
        opened = open_carrier(self.address, route.run, self._run_key, self._nodes, mtu, self._tell)
        self._mqtt = self._closing.enter_context(opened)
        if self._has_gateway:
            self._mqtt.watch_gateway()
        self._logs = [NodeLog.of(self._folder / "nodes", node) for node in range(self._nodes)]
        for log in self._logs:
            self._closing.callback(log.flush)
        self._mqtt.keep_logs(lambda node, text: self._logs[node].note(text.encode(errors="replace"), is_whole=True))
        self._mqtt.announce()
        self._closing.callback(self._mqtt.announce)
        return self._mqtt

    def start(self, committed: int) -> int:
        """Wait for the nodes, and start them. Raises RunError."""
        try:
            return super().start(committed)
        except RunError as error:
            if self._mqtt is not None and self._mqtt.other_keys:
                what = f"the messages of {', '.join(self._mqtt.other_keys)} cannot be decrypted"
                raise RunError(what, str(self.address), "give all parts of the run the same run key") from error
            if not (
                isinstance(error, NodeLostError) and self._has_gateway and error.what.startswith("experiment image")
            ):
                raise
            what = f"it was started with another experiment: {error.what}"
            mend = "give all services the same file, and restart the gateway and the nodes"
            raise NodeLostError(error.nodes, what, mend=mend) from error

    def new_key(self) -> bytes:
        """Return the key that the nodes have."""
        return self._run_key

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """Stop the nodes also where the run failed: they do not see that we are gone."""
        try:
            if error is not None and self._coordinator is not None and not self._awaits_successor:
                with contextlib.suppress(GossamerError):
                    self._coordinator.stop()
        finally:
            super().__exit__(kind, error, trace)

    @property
    def _awaits_successor(self) -> bool:
        """Tell whether nodes must stay for the next coordinator. A gateway restarts them, and STOP could end them."""
        return self._remote is not None and self._mqtt is not None and self._mqtt.has_gateway

    def _stop_nodes(self) -> None:
        if self._has_all_rounds or not self._awaits_successor:
            super()._stop_nodes()

    def cut(self, node: int) -> None:
        """Make a lost node restart if it is to return, since it may hang or have halted."""
        if self._has_gateway and self.revives and self._mqtt is not None:
            self._mqtt.hang_up(node)

    def _revive(self, node: int, error: NodeLostError, times: int) -> bool:
        """Tell whether a lost node has returned by itself. Raises NodeLostError if the run cannot do without it."""
        assert self._coordinator is not None and self._remote is not None
        if node in self._coordinator.returned:
            if times <= REVIVALS_MAX:
                return True
            error = failed_too_often(node, error, times)
            self._remote.give_up(node, error.what)
        if not self.tolerant:
            raise error
        return False

    def round(self, r: int) -> Sequence[Row]:
        """Run one round; the nodes keep it themselves."""
        rows = super().round(r)
        if self._remote is not None:
            self._remote.note_present(row["node"] for row in rows if row["present"])
        self.keep()
        return rows

    def start_all(self) -> None:
        """Do nothing: they start elsewhere."""

    def open_line(self, node: int, log: NodeLog) -> Line:
        """Raise RunError: a node cannot be started from here."""
        raise RunError("it runs on another machine", f"node {node}", "start it there again")

    def forget(self) -> None:
        """Do nothing."""

    def save(self) -> None:
        """Do nothing: nothing of the nodes is here."""
