"""Shape links in user space, from the seeded link model alone (SPEC.md 7.5, 7.7): no kernel has a part in it."""

from __future__ import annotations

import struct
import zlib
from collections import defaultdict
from typing import Final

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
        head = Header.of(frame)
        link = head.src, head.dst
        self._free_s[link] = max(now_s, self._free_s[link]) + 8 * len(frame) / self._bandwidth(*link)
        return self._free_s[link] + float(self._plan.delays_us(*link, head.round, head.seq)) / 1e6

    def sent_s(self, frame: bytes) -> float:
        """Return when a frame's link has sent all that it was given in that direction."""
        head = Header.of(frame)
        return self._free_s[head.src, head.dst]

    def fate(self, frame: bytes) -> list[bytes]:
        """Return what arrives of a data frame of a free run: nothing, one that is corrupted, itself, or two of it."""
        head = Header.of(frame)
        way = head.src, head.dst, head.round, head.seq
        if self._plan.lost(*way):
            return []
        if self._plan.corrupted(*way):
            return [corrupt(frame)]
        return [frame] * (2 if self._plan.duplicated(*way) else 1)

    def _bandwidth(self, src: int, dst: int) -> float:
        if SERVER in (src, dst):
            return float("inf")
        link = min(src, dst), max(src, dst)
        if link not in self._bits_per_s:
            self._bits_per_s[link] = 1000.0 * float(self._plan.bandwidth(*link))
        return self._bits_per_s[link]


Shaper = LinkModel  # its name in 0.1
