"""Keep arrays of frames until they arrive."""

from __future__ import annotations

import heapq
import math
from typing import Any

from numpy.typing import NDArray

from gossamer.network.frames import URGENT, Frames, joined

type _Sorted = tuple[NDArray[Any], Frames]  # Ascending times, and the frame of each.


class FrameAgenda:
    """An `Agenda` for arrays: frames with the same time come in the order in which they were put.

    The frames are in a few sorted arrays, each much shorter than the one before, so that putting one takes logarithmic
    time in the mean. Times are either all floats or all integers.
    """

    def __init__(self) -> None:
        self.next: float = math.inf  # The time of the first frame.
        self._levels: list[_Sorted] = []  # The oldest comes first.
        self._urgent: list[float] = []  # A heap of the times of URGENT frames.

    @property
    def next_urgent(self) -> float:
        """The time of the first URGENT frame, or infinity."""
        return self._urgent[0] if self._urgent else math.inf

    def last_until(self, limit: float) -> float:
        """Return the latest time of a frame that is not after a limit, or minus infinity."""
        counts = ((times, times.searchsorted(limit, "right")) for times, _ in self._levels)
        return max((times.item(count - 1) for times, count in counts if count), default=-math.inf)

    def frames(self) -> list[Frames]:
        """Return all frames, in no particular order."""
        return [frames for _, frames in self._levels]

    def put(self, times: NDArray[Any], frames: Frames) -> None:
        """Add frames, in any order of their times."""
        if not len(frames):
            return
        for time in times[frames & URGENT != 0].tolist():
            heapq.heappush(self._urgent, time)
        merging, count = [(times, frames)], len(frames)
        while self._levels and len(self._levels[-1][1]) <= 2 * count:
            merging.insert(0, self._levels.pop())
            count += len(merging[0][1])
        self._levels.append(_merged(merging))
        self.next = min(self.next, self._levels[-1][0].item(0))

    def due(self, now: float) -> _Sorted:
        """Take out the frames up to a time, which must not be before `next`, and return them with their times."""
        while self._urgent and self._urgent[0] <= now:
            heapq.heappop(self._urgent)
        pieces, levels = [], []
        for times, frames in self._levels:
            if count := times.searchsorted(now, "right"):
                pieces.append((times[:count], frames[:count]))
            if count < len(frames):
                levels.append((times[count:], frames[count:]))
        self._levels = levels
        self.next = min([times.item(0) for times, _ in levels], default=math.inf)
        return pieces[0] if len(pieces) == 1 else _merged(pieces)


def _merged(pieces: list[_Sorted]) -> _Sorted:
    times = joined([times for times, _ in pieces])
    order = times.argsort(kind="stable")  # This is fast on sorted stretches.
    return times[order], joined([frames for _, frames in pieces])[order]
