"""Run boards that have a network of their own: the ESP-IDF port, at an MQTT broker (`gossamer.place.Place`)."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from functools import cached_property
from typing import Any, Final

from gossamer.errors import NodeLostError
from gossamer.experiment import RouteSection
from gossamer.hil.bench import Port
from gossamer.hil.last_words import explain_loss
from gossamer.hil.locks import Locks
from gossamer.hil.pacing import BROKER_WINDOW_FRAMES, board_patience
from gossamer.job import Job
from gossamer.link import Carrier, Patience
from gossamer.link.lines import Lines
from gossamer.link.remote_place import RemotePlace
from gossamer.util.broker import Address

IDF_CLOCK_MHZ: Final = 240  # as sdkconfig.defaults sets it


class NetworkedPlace(RemotePlace):
    """Drive boards that somebody flashed and switched on. They keep their checkpoints in their flash."""

    window_frames = BROKER_WINDOW_FRAMES

    @staticmethod
    def _default_patience(job: Job, route: RouteSection) -> Patience:
        """Allow for the time that a board may be computing."""
        return replace(board_patience(job), timeout_s=route.patience_s)

    @cached_property
    def _explained_lines(self) -> Counter[int]:
        """The number of lines of each node's log that earlier losses have used."""
        return Counter()

    @property
    def facts(self) -> dict[str, Any]:
        """Describe the nodes."""
        return {**super().facts, "ticks_unit": "processor cycles", "ticks_mhz": float(IDF_CLOCK_MHZ)}

    def carry(self, lines: Lines) -> Carrier:
        """Reach the boards, and restart those that an earlier coordinator has left in the middle of a run."""
        assert self._route.run is not None
        self._closing.enter_context(reserved(self.address, self._route.run))
        carrier = super().carry(lines)
        assert self._mqtt is not None
        self._mqtt.restart_boards()
        return carrier

    def _on_lost(self, error: NodeLostError) -> None:
        """Add the panic that a board reports when it has restarted."""
        if error.what == "it restarted":
            (node,) = error.nodes
            lines = self._logs[node].words()
            error = explain_loss(node, error, lines[self._explained_lines[node] :])
            self._explained_lines[node] = len(lines)
        super()._on_lost(error)


@contextmanager
def reserved(address: Address, run: str) -> Iterator[None]:
    """Keep this machine's other commands off the boards of a run. Raises RunError if one has them."""
    locks = Locks()
    locks.take(Port(f"gossamer/{run} at {address.host}:{address.port}"))
    try:
        yield
    finally:
        locks.release()
