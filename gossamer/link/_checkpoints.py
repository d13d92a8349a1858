"""Decide when nodes write checkpoints, and log what they need to repeat the rounds in between (SPEC.md 12).

A round is a function of a node's state and of the messages that it receives. With a log of those, a node that restarts
catches up alone. No other node has to go back, which one that is lost or has older firmware could not do.

Source: Elnozahy et al., "A survey of rollback-recovery protocols in message-passing systems", ACM Computing Surveys 34
(2002), on pessimistic logging.
"""

from __future__ import annotations

import os
import tempfile
import weakref
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.experiment import TimeSection
from gossamer.link._exchange import Delivery
from gossamer.spec.plan import Plan

_SLOTS: Final = 2  # A node holds this many checkpoints.


class CheckpointSchedule:
    """The rounds after which nodes save: one in each interval of `every` rounds, or none if that is 0."""

    def __init__(self, plan: Plan, time: TimeSection) -> None:
        self.every = time.checkpoint_interval
        self.ends_interval = time.is_checkpoint_due
        self._plan = plan

    def savers(self, number: int) -> NDArray[np.bool_]:
        """Tell which nodes save if they take part in a lockstep round, [N].

        A node that will miss the rest of the interval saves early, or a run with churn would have no common checkpoint.
        """
        end = (number // self.every + 1) * self.every if self.every else 0
        saves = np.full(self._plan.nodes, 0 < end <= self._plan.rounds)
        for later in range(number + 1, end):
            if not saves.any():
                break
            saves &= ~self._plan.present(later)
        return saves


class _Spool:
    """An unnamed file for frames, which lasts as long as anything refers to it."""

    def __init__(self, folder: Path | None) -> None:
        self.file = tempfile.TemporaryFile(dir=folder)  # noqa: SIM115
        weakref.finalize(self, self.file.close)


class StoredDelivery:
    """A delivery whose frames are on disk, since those of many rounds and nodes may not fit the memory."""

    def __init__(self, delivery: Delivery, spool: _Spool) -> None:
        self._spool = spool
        self._offset = spool.file.seek(0, os.SEEK_END)
        self._lengths = np.array([len(frame) for frame in delivery.frames], np.uint32)
        self._counts = np.array(delivery.counts, np.bool_)
        spool.file.writelines(delivery.frames)
        spool.file.flush()

    def load(self) -> Delivery:
        """Read the frames back."""
        file = self._spool.file
        file.seek(self._offset)
        return Delivery([file.read(length) for length in self._lengths.tolist()], self._counts.tolist())


@dataclass(frozen=True)
class LoggedRound:
    """What one node was given in a round that it committed, and the result."""

    number: int
    peers: NDArray[np.uint16]
    round_payload: bytes
    deliveries: Sequence[StoredDelivery]
    is_saved: bool
    weights_crc: int


class MessageLog:
    """Each node's rounds since the older of its checkpoints. The frames are stored in `folder`."""

    def __init__(self, folder: Path | None) -> None:
        self._folder = folder
        self._spool: _Spool | None = None
        self._checkpoints: dict[int, list[int]] = {}  # By node: the rounds in each, ascending.
        self._rounds: dict[int, list[LoggedRound]] = {}

    def __contains__(self, node: int) -> bool:
        return node in self._rounds

    def begin(self, node: int, checkpoint: int) -> None:
        """Start the log of a node that continues from so many rounds."""
        self._checkpoints[node] = [checkpoint]
        self._rounds[node] = []

    def store(self, deliveries: Sequence[Delivery]) -> list[StoredDelivery]:
        """Write frames to disk. Raises RunError."""
        try:
            self._spool = self._spool or _Spool(self._folder)
            return [StoredDelivery(delivery, self._spool) for delivery in deliveries]
        except OSError as error:
            what = f"the messages since the last checkpoint cannot be logged: {error.strerror or error}"
            mend = "make room on the disk, or set time.checkpoint_every = 1"
            raise RunError(what, str(self._folder or tempfile.gettempdir()), mend) from error

    def rotate(self) -> None:
        """Go on in a new file, so that the present one is removed once its rounds are dropped."""
        self._spool = None

    def append(self, node: int, logged: LoggedRound) -> None:
        """Add a round, and drop those that precede both of the node's checkpoints."""
        self._rounds[node].append(logged)
        if logged.is_saved:
            self._checkpoints[node] = [*self._checkpoints[node], logged.number + 1][-_SLOTS:]
            self._rounds[node] = self.since(node, self._checkpoints[node][0])

    def restart_point(self, node: int, offered: Collection[int]) -> int:
        """Return the newest of a node's checkpoints that it offers, or else the one that it should have offered.

        Any other that it offers is from an unfinished round, or from rounds that a resumed run has discarded.
        """
        known = self._checkpoints[node]
        return max((rounds for rounds in known if rounds in offered), default=known[-1])

    def since(self, node: int, checkpoint: int) -> list[LoggedRound]:
        """Return the rounds that a node has committed after a checkpoint."""
        return [logged for logged in self._rounds.get(node, ()) if logged.number >= checkpoint]

    def unsaved(self) -> dict[int, int]:
        """Return the last round of each node that has not saved it."""
        return {node: rounds[-1].number for node, rounds in self._rounds.items() if rounds and not rounds[-1].is_saved}
