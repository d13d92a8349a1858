"""Shape links in user space, from the seeded link model alone (SPEC.md 7.5, 7.7): no kernel has a part in it."""

from __future__ import annotations

import itertools
import struct
import zlib
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from operator import itemgetter
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.spec.constants import DATA_TYPE_MIN, HEADER_BYTES, SERVER
from gossamer.spec.plan import Plan
from gossamer.spec.wire import Header

ROUTE: Final = struct.Struct("<4xHHII")  # src, dst, round, seq of a header, for programs that read them so

_Route = tuple[int, int, int, int]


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
        route = ROUTE.unpack_from(frame)
        return self._send(route[:2], frame, now_s) + self.delays_s([route])[0]

    def carry(self, frames: Sequence[bytes], now_s: float) -> Iterator[tuple[int, int, float, float, list[bytes]]]:
        """Yield source, destination, `sent_s`, `arrival_s` and `fate` of each data frame; all are drawn at once."""
        routes = list(map(ROUTE.unpack_from, frames))
        drawn = zip(frames, routes, self.delays_s(routes), self.fates(frames, routes), strict=True)
        for frame, (src, dst, _, _), delay_s, copies in drawn:
            sent_s = self._send((src, dst), frame, now_s)
            yield src, dst, sent_s, sent_s + delay_s, copies

    def sent_s(self, frame: bytes) -> float:
        """Return when a frame's link has sent all that it was given in that direction."""
        head = Header.of(frame)
        return self._free_s[head.src, head.dst]

    def fate(self, frame: bytes) -> list[bytes]:
        """Return what arrives of a data frame of a free run: nothing, one that is corrupted, itself, or two of it."""
        if self._plan.leaves_frames_alone:
            return [frame]
        return self.fates([frame], [ROUTE.unpack_from(frame)])[0]

    def fates_at(self, frame: bytes, sender: int, receivers: Sequence[int]) -> list[list[bytes]]:
        """Return what arrives of a data frame at each receiver, by its link with the node that transmits it."""
        _, _, round_, seq = ROUTE.unpack_from(frame)
        return self.fates([frame] * len(receivers), [(sender, receiver, round_, seq) for receiver in receivers])

    def _send(self, link: tuple[int, int], frame: bytes, now_s: float) -> float:
        """Keep a link busy with one more frame; return when it is sent."""
        if link not in self._bits_per_s:
            self._bits_per_s[link] = self._bits_per_s[link[::-1]] = self._bandwidth(*link)
        airtime_s = 8 * len(frame) / self._bits_per_s[link]
        self.airtime_s[link[0]] += airtime_s
        self._free_s[link] = sent_s = max(now_s, self._free_s[link]) + airtime_s
        return sent_s

    def delays_s(self, routes: Sequence[_Route]) -> list[float]:
        """Return how long frames are under way after they were sent, given the `ROUTE` of each."""
        if not self._plan.delays:
            return [0.0] * len(routes)
        return [delay_us / 1e6 for delay_us in _drawn(self._plan.delays_us, routes)]

    def fates(self, frames: Sequence[bytes], routes: Sequence[_Route]) -> list[list[bytes]]:
        """Return the `fate` of several frames, given the `ROUTE` of each."""
        plan = self._plan
        if plan.leaves_frames_alone:
            return [[frame] for frame in frames]
        never = [False] * len(frames)
        lost = _drawn(plan.lost, routes)
        changed = _drawn(plan.corrupted, routes) if plan.corrupts else never
        twice = _drawn(plan.duplicated, routes) if plan.duplication24 else never
        return [
            [] if is_lost else [corrupt(frame)] if is_changed else [frame] * (1 + is_twice)
            for frame, is_lost, is_changed, is_twice in zip(frames, lost, changed, twice, strict=True)
        ]

    def _bandwidth(self, src: int, dst: int) -> float:
        if SERVER in (src, dst):
            return float("inf")
        return 1000.0 * float(self._plan.bandwidth(min(src, dst), max(src, dst)))


def _drawn(draw: Callable[[Any, Any, int, Any], NDArray[Any]], routes: Sequence[_Route]) -> list[Any]:
    """Apply a draw of the plan, which takes the frames of one round at a time."""
    found: list[Any] = []
    for round_, alike in itertools.groupby(routes, itemgetter(2)):
        src, dst, _, seq = np.array(list(alike), np.int64).T
        found += draw(src, dst, round_, seq).tolist()
    return found
