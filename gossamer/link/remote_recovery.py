"""Bound what a run spends on nodes that somebody else restarts: the wait for them, and the log that they repeat."""

from __future__ import annotations

import math
import time
from collections import defaultdict
from collections.abc import Callable, Iterable
from typing import Final

from gossamer.errors import NodeLostError
from gossamer.experiment import ranges
from gossamer.link.dialogue import Dialogue
from gossamer.place import Tell

_MIB: Final = 1 << 20
_LOG_MARGIN: Final = 1.25  # Rounds differ in size.
_GATHERING_S: Final = 0.5  # The nodes of one container are lost within this time.


def failed_too_often(node: int, error: NodeLostError, times: int) -> NodeLostError:
    """Describe a node that was lost again whenever it had returned."""
    return NodeLostError([node], f"{error.what}; it failed {times} times in this round", error.where, error.mend)


class RemoteRecovery:
    """Wait up to `return_s` from each node's loss, so that nodes that are lost together share one wait and one event.

    A node that was given up gets no further wait until it has completed a round. Nodes whose flash lasts have no
    `log_mib`, and are logged like local ones.
    """

    def __init__(
        self, return_s: float, log_mib: int | None, tell: Tell, clock_s: Callable[[], float] = time.monotonic
    ) -> None:
        self.log_bytes = None if log_mib is None else log_mib * _MIB
        self._return_s = return_s
        self._tell = tell
        self._clock_s = clock_s
        self._deadlines_s: dict[int, float] = {}  # By lost node.
        self._untold: defaultdict[str, set[int]] = defaultdict(set)  # Lost nodes, by the reason.
        self._given_up: set[int] = set()
        self._has_warned = False

    def note_loss(self, error: NodeLostError) -> None:
        """Start the wait for some nodes."""
        self._untold[error.what].update(error.nodes)
        for node in error.nodes:
            self._deadlines_s[node] = self._clock_s() + (0 if node in self._given_up else self._return_s)

    def note_present(self, nodes: Iterable[int]) -> None:
        """Note that some nodes have completed a round."""
        self._given_up.difference_update(nodes)

    def await_return(self, dialogue: Dialogue) -> None:
        """Wait until each lost node has sent HELLO, or its time is over. Raises RunError."""
        tell_at_s = self._clock_s() + _GATHERING_S
        while awaited := self._awaited(dialogue):
            if self._clock_s() >= tell_at_s:
                tell_at_s = math.inf
                self._tell_losses()
                nodes = ranges(sorted(awaited))
                self._tell("progress", why=f"waiting up to {self._return_s:g} s for node {nodes} (emu.return_s)")
            dialogue.idle(min(tell_at_s, max(awaited.values())) - self._clock_s())
        self._tell_losses()
        if back := self._deadlines_s.keys() & dialogue.returned.keys():
            self._tell("back", nodes=sorted(back))
        if missing := self._deadlines_s.keys() - back:
            self._tell("given up", nodes=sorted(missing))
            self._given_up |= missing
        self._deadlines_s.clear()

    def give_up(self, node: int, why: str) -> None:
        """Note that the run goes on without a node although it has returned."""
        self._tell("given up", nodes=[node], why=why)
        self._given_up.add(node)

    def check_log(self, needed_bytes: int) -> None:
        """Warn once if the log of the whole run would exceed its bound."""
        if self.log_bytes and needed_bytes > self.log_bytes and not self._has_warned:
            self._has_warned = True
            enough_mib = math.ceil(_LOG_MARGIN * needed_bytes / _MIB)
            why = (
                f"note: the run's messages will not fit into {self.log_bytes // _MIB} MiB, so a node that loses its "
                f"disk late in the run cannot return; set emu.log_mib = {enough_mib}"
            )
            self._tell("progress", why=why)

    def _awaited(self, dialogue: Dialogue) -> dict[int, float]:
        """Return the deadlines that still run. A node that was never heard has had its wait at the start."""
        now_s = self._clock_s()
        nodes = (self._deadlines_s.keys() & dialogue.hellos.keys()) - dialogue.returned.keys()
        deadlines_s = {node: self._deadlines_s[node] for node in nodes if not dialogue.is_refused(node)}
        return {node: deadline_s for node, deadline_s in deadlines_s.items() if deadline_s > now_s}

    def _tell_losses(self) -> None:
        for why, nodes in self._untold.items():
            self._tell("lost", nodes=sorted(nodes), why=why)
        self._untold.clear()
