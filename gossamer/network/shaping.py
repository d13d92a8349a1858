"""Shape links in user space, from the seeded link model alone (SPEC.md 7.5, 7.7): no kernel has a part in it."""

from __future__ import annotations

import operator
import struct
import zlib
from collections import defaultdict
from collections.abc import Sequence
from functools import reduce
from itertools import accumulate, repeat
from typing import Final

import numpy as np
from numpy.typing import ArrayLike, NDArray

from gossamer.network.frames import CORRUPTED, DUPLICATED, LOST, Batch, Frames, Train, train_of
from gossamer.spec.constants import DATA_TYPE_MIN, HEADER_BYTES, SERVER
from gossamer.spec.plan import Plan
from gossamer.spec.wire import Header

ROUTE: Final = struct.Struct("<4xHHII")  # src, dst, round, seq of a header, for programs that read them so


def is_data(frame: bytes) -> bool:
    """Whether a frame is one of those that links carry; all others go their way unshaped."""
    return len(frame) >= HEADER_BYTES and frame[1] >= DATA_TYPE_MIN


def corrupt(frame: bytes) -> bytes:
    """Return a data frame with a wrong byte behind its header; the same for the same frame."""
    number = zlib.crc32(frame)
    at = HEADER_BYTES + number % (len(frame) - HEADER_BYTES)
    return frame[:at] + bytes([frame[at] ^ (1 + (number >> 16) % 255)]) + frame[at + 1 :]


class LinkModel:
    """Say when frames arrive that are handed to a cluster's links, and what is left of them. Owns no clock."""

    def __init__(self, plan: Plan) -> None:
        self._plan = plan
        self.changes_frames = not plan.leaves_frames_alone  # Whether any is lost, corrupted or duplicated.
        self.delays = plan.delays
        self.airtime_s: defaultdict[int, float] = defaultdict(float)  # by source, summed over its links
        self._bits_per_s: dict[tuple[int, int], float] = {}  # by link
        self._free_s: defaultdict[tuple[int, int], float] = defaultdict(float)  # by link and way: when it is idle
        self._last_s: defaultdict[int, float] = defaultdict(float)  # by destination: its newest arrival

    def offer(self, frame: bytes, now_s: float) -> list[tuple[float, bytes]]:
        """Return when a frame of a lockstep run arrives, and its bytes.

        The coordinator has drawn losses, corruption and order already: only time is added, and a node gets its frames
        in the order they were offered, control frames among them.
        """
        head = Header.of(frame)
        arrival_s = self.arrival_s(frame, now_s) if is_data(frame) else now_s
        self._last_s[head.dst] = arrival_s = max(self._last_s[head.dst], arrival_s)
        return [(arrival_s, frame)]

    def arrival_s(self, frame: bytes, now_s: float) -> float:
        """Return when a data frame would arrive; its link is busy until it is sent."""
        [sent_s] = self.send(train_of(frame), now_s)
        return sent_s + int(self._plan.delays_us(*ROUTE.unpack_from(frame))) / 1e6 if self.delays else sent_s

    def send(self, train: Train, now_s: float) -> list[float]:
        """Keep a link busy with more frames; return when each of them is sent."""
        link = train.src, train.dst
        if link not in self._bits_per_s:
            self._bits_per_s[link] = self._bits_per_s[link[::-1]] = self._bandwidth(*link)
        bits_per_s = self._bits_per_s[link]
        airtimes_s = [*repeat(8 * train.frame_bytes / bits_per_s, train.frames - 1), 8 * train.last_bytes / bits_per_s]
        # The times are rounded after each frame, which neither a product nor `sum` does.
        self.airtime_s[train.src] = reduce(operator.add, airtimes_s, self.airtime_s[train.src])
        airtimes_s[0] += max(now_s, self._free_s[link])
        sent_s = list(accumulate(airtimes_s))
        self._free_s[link] = sent_s[-1]
        return sent_s

    def draw(self, batch: Batch) -> tuple[Frames, NDArray[np.int64] | None]:
        """Return the frames with the flags of their fates, and their delays in microseconds if any link has one."""
        if not (self.changes_frames or self.delays):
            return batch.frames, None
        src, dst, rounds, seq = batch.routes()
        frames, delays_us = batch.frames.copy(), np.zeros(len(seq), np.int64) if self.delays else None
        distinct = {train.round for train in batch.trains}
        for round_ in distinct:
            which = rounds == round_ if len(distinct) > 1 else slice(None)
            route = src[which], dst[which], round_, seq[which]
            if self.changes_frames:
                frames[which] |= self._flags(*route)
            if delays_us is not None:
                delays_us[which] = self._plan.delays_us(*route)
        return frames, delays_us

    def fate(self, frame: bytes) -> list[bytes]:
        """Return what arrives of a data frame of a free run: nothing, one that is corrupted, itself, or two of it."""
        src, dst, _, _ = ROUTE.unpack_from(frame)
        return self.fates_at(frame, src, [dst])[0]

    def fates_at(self, frame: bytes, sender: int, receivers: Sequence[int]) -> list[list[bytes]]:
        """Return what arrives of a data frame at each receiver, by its link with the node that transmits it."""
        if not self.changes_frames:
            return [[frame] for _ in receivers]
        _, _, round_, seq = ROUTE.unpack_from(frame)
        return [
            [] if flags == LOST else [corrupt(frame)] if flags == CORRUPTED else [frame] * (2 if flags else 1)
            for flags in self._flags(sender, receivers, round_, seq).tolist()
        ]

    def _flags(self, src: ArrayLike, dst: ArrayLike, round_: int, seq: ArrayLike) -> NDArray[np.int64]:
        """Draw for each frame one of LOST, CORRUPTED and DUPLICATED, in this order of precedence, or 0."""
        plan, route = self._plan, (src, dst, round_, seq)
        flags = np.where(plan.duplicated(*route), DUPLICATED, 0) if plan.duplication24 else 0
        if plan.corrupts:
            flags = np.where(plan.corrupted(*route), CORRUPTED, flags)
        return np.where(plan.lost(*route), LOST, flags)

    def _bandwidth(self, src: int, dst: int) -> float:
        if SERVER in (src, dst):
            return float("inf")
        return 1000.0 * float(self._plan.bandwidth(min(src, dst), max(src, dst)))
