"""Decide how long a free-running node waits for messages before it merges (SPEC.md 10.5)."""

from __future__ import annotations

import heapq
import math
from collections import defaultdict

import numpy as np

from gossamer.experiment.frames import has_independent_frames
from gossamer.job import Job
from gossamer.network.frames import CORRUPTED, URGENT, Frames, FrameTable, WholeMessage, joined
from gossamer.spec.errors import FrameError
from gossamer.spec.wire import Frame, Header, Reassembler, ReplayWindow, parse_frame


class Waiting:
    """Count the messages that reach each node, and end its wait at `time.wait_messages` or after `time.wait_s`.

    Frames are checked and joined as in a node, so one that is corrupted, repeated or out of order completes nothing.
    The `table` must mark the ends of messages.
    """

    def __init__(self, job: Job, key: bytes, table: FrameTable) -> None:
        self._table = table
        experiment = job.experiment
        nodes = range(experiment.experiment.nodes)
        self._wanted = experiment.time.wait_messages or 0
        self._limit_s = experiment.time.wait_s or 0.0
        self._key = key if experiment.link.corruption else None
        self._has_slices = has_independent_frames(experiment)
        self._seen: dict[tuple[int, int], ReplayWindow] = defaultdict(ReplayWindow)  # by receiver and sender
        self._reassemblers = [Reassembler(int(job.config["reassembly"])) for _ in nodes]
        self._messages = [0 for _ in nodes]  # since each node's last wait ended
        self._unread: list[Frames] = []
        self._ends_s: dict[int, float] = {}  # by waiting node

    @property
    def next_s(self) -> float:
        """Return when the next wait ends unless messages arrive, or infinity if no node waits."""
        return min(self._ends_s.values()) if self._ends_s else math.inf

    def count(self, frames: Frames) -> None:
        """Note data frames that are passed to their nodes in this order."""
        if self._wanted:
            self._unread.append(frames)
            if np.count_nonzero(frames & URGENT):  # No other frame completes a message.
                self.read_frames()

    def read_frames(self) -> None:
        """Follow up the frames that were noted, after which the table may forget them."""
        frames, self._unread = joined(self._unread), []
        if not len(frames):
            return
        if self._key is not None:
            frames = frames[frames & CORRUPTED == 0]
        # Fragments that follow each other on their link count at once, with the first of them. The last one of a
        # message has a flag, so it keeps its own place.
        order = self._table.links_of(frames).argsort(kind="stable")
        frames = frames[order]
        starts = np.flatnonzero(np.diff(frames, prepend=-2) != 1)
        counts = np.diff(starts, append=len(frames))
        runs = sorted(zip(order[starts].tolist(), starts.tolist(), counts.tolist(), strict=True))
        while runs:
            _, at, count = heapq.heappop(runs)
            frame = frames.item(at)
            head = self._table.header_of(frame)
            seen = self._seen[head.dst, head.src]
            if count > 1 and not seen.is_ahead(head.seq):
                heapq.heappush(runs, (order.item(at + 1), at + 1, count - 1))
                count = 1
            if seen.is_new(head.seq) and self._is_valid(self._table.data_of(frame)):
                seen.note(head.seq, count)
                self._messages[head.dst] += self._completes(head, count)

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

    def _is_valid(self, data: bytes) -> bool:
        try:
            return isinstance(data, WholeMessage) or bool(parse_frame(data, self._key))
        except FrameError:
            return False

    def _completes(self, head: Header, count: int) -> bool:
        """Tell whether `count` fragments from a header on complete their message."""
        if self._has_slices:
            return head.fragment == head.fragments - 1
        frame = Frame(head.type, head.src, head.dst, head.round, head.seq, b"", head.fragment, head.fragments)
        return self._reassemblers[head.dst].take(frame, count) is not None
