"""Decide how long a free-running node waits for messages before it merges (SPEC.md 10.5)."""

from __future__ import annotations

import math
from collections import defaultdict

from gossamer.experiment._frames import has_independent_frames
from gossamer.job import Job
from gossamer.spec.errors import FrameError
from gossamer.spec.wire import Reassembler, ReplayWindow, parse_frame


class Waiting:
    """Count the messages that reach each node, and end its wait at `time.wait_messages` or after `time.wait_s`.

    Frames are checked and joined as in a node, so one that is corrupted, repeated or out of order completes nothing.
    """

    def __init__(self, job: Job, key: bytes) -> None:
        experiment = job.experiment
        nodes = range(experiment.experiment.nodes)
        self._wanted = experiment.time.wait_messages or 0
        self._limit_s = experiment.time.wait_s or 0.0
        self._key = key if experiment.link.corruption else None
        self._has_slices = has_independent_frames(experiment)
        self._seen: dict[tuple[int, int], ReplayWindow] = defaultdict(ReplayWindow)  # by receiver and sender
        self._reassemblers = [Reassembler(int(job.config["reassembly"])) for _ in nodes]
        self._messages = [0 for _ in nodes]  # since each node's last wait ended
        self._ends_s: dict[int, float] = {}  # by waiting node

    @property
    def next_s(self) -> float:
        """Return when the next wait ends unless messages arrive, or infinity if no node waits."""
        return min(self._ends_s.values()) if self._ends_s else math.inf

    def count(self, node: int, data: bytes) -> None:
        """Note a data frame that is passed to a node."""
        if not self._wanted:
            return
        try:
            frame = parse_frame(data, self._key)
        except FrameError:
            return
        seen = self._seen[node, frame.src]
        if not seen.is_new(frame.seq):
            return
        seen.note(frame.seq)
        if self._has_slices:
            is_complete = frame.fragment == frame.fragments - 1
        else:
            is_complete = self._reassemblers[node].take(frame) is not None
        if is_complete:
            self._messages[node] += 1

    def begin(self, node: int, now_s: float) -> None:
        """Start the wait of a node that has sent its messages, unless it waits already."""
        self._ends_s.setdefault(node, now_s + self._limit_s)

    def end_due(self, now_s: float) -> list[int]:
        """End the waits that are over, and return their nodes in the order in which they began to wait."""
        if not self._ends_s:
            return []
        due = [node for node, end_s in self._ends_s.items() if self._messages[node] >= self._wanted or end_s <= now_s]
        for node in due:
            del self._ends_s[node]
            self._messages[node] = 0
        return due
