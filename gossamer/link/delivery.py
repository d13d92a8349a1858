"""Pass the data frames that a medium has carried to free-running nodes."""

from __future__ import annotations

from collections.abc import Sequence, Set
from functools import partial

import numpy as np

from gossamer.link.dialogue import Transport
from gossamer.link.in_process import InProcess
from gossamer.link.journal import Entry, Journal
from gossamer.link.waiting import Waiting
from gossamer.link.window import SendWindow
from gossamer.network.frames import CORRUPTED, Frames, FrameTable, joined, receivers_of
from gossamer.network.shaping import corrupt
from gossamer.spec.wire import Header


class Delivery:
    """Hand frames over in order of arrival, except to nodes for which they are held back, and to lost ones."""

    def __init__(
        self,
        table: FrameTable,
        transport: Transport,
        windows: Sequence[SendWindow],
        waiting: Waiting,
        journal: Journal | None,
    ) -> None:
        self._table = table
        self._transport = transport
        self._in_process = transport if isinstance(transport, InProcess) else None
        self._windows = windows
        self._waiting = waiting
        self._journal = journal
        self._held: dict[int, list[int]] = {}  # By node at work: the frames that arrived meanwhile.
        self._gone: set[int] = set()
        self._is_blocked = np.zeros(len(windows), np.bool_)  # Whether a node is among either of them.

    def hand_over(self, frames: Frames) -> None:
        """Pass on frames that have arrived."""
        if self._held or self._gone:
            is_blocked = self._is_blocked[receivers_of(frames)]
            if blocked := frames[is_blocked].tolist():
                for frame in blocked:
                    if (held := self._held.get(receivers_of(frame))) is not None:
                        held.append(frame)
                frames = frames[~is_blocked]
        self._send(frames)

    def hold(self, node: int) -> None:
        """Keep a node's frames back from now on."""
        if node not in self._gone:
            self._held.setdefault(node, [])
            self._is_blocked[node] = True

    def release(self, node: int) -> None:
        """Hand over what was kept back for a node, and keep back no more."""
        if (held := self._held.pop(node, None)) is not None:
            self._is_blocked[node] = False
            if held:
                self._send(np.array(held, np.int64))

    def drop(self, gone: Set[int]) -> None:
        """Discard the frames of lost nodes from now on. The set only ever grows."""
        if len(gone) > len(self._gone):
            for node in gone - self._gone:
                self._held.pop(node, None)
                self._is_blocked[node] = True
            self._gone |= gone  # ty: ignore[invalid-assignment]

    def sweep(self, under_way: Frames) -> None:
        """Let the table forget all messages that are neither under way, nor held back, nor in use."""
        self._waiting.read_frames()
        held = np.array([frame for own in self._held.values() for frame in own], np.int64)
        is_lent = self._in_process.is_lent if self._in_process else lambda message: False
        self._table.sweep(joined([under_way, held]), is_lent)

    def _send(self, frames: Frames) -> None:
        if not len(frames):
            return
        self._waiting.count(frames)
        if self._in_process is None:
            for frame in frames.tolist():
                node, data = receivers_of(frame), self._table.data_of(frame)
                sending = partial(self._send_bytes, node, corrupt(data) if frame & CORRUPTED else data)
                self._windows[node].put(sending, is_data=True)
            return
        self._in_process.deliver(self._table, frames)
        if self._journal is not None:
            for frame in frames.tolist():
                _note(self._journal, self._table.header_of(frame))

    def _send_bytes(self, node: int, frame: bytes) -> None:
        self._transport.send(node, [frame])
        if self._journal is not None:
            _note(self._journal, Header.of(frame))


def _note(journal: Journal, head: Header) -> None:
    journal.note(Entry("data", head.dst, (head.src, head.seq)))
