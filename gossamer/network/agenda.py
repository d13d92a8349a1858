"""Keep what is to happen, by its time."""

from __future__ import annotations

import heapq
import itertools
from collections.abc import Iterator


class Agenda[Item]:
    """Hold items until their time; what is due at the same time comes in the order in which it was put."""

    def __init__(self) -> None:
        self._heap: list[tuple[float, int, Item]] = []  # no two numbers are equal: items are never compared
        self._number = itertools.count()

    def __len__(self) -> int:
        return len(self._heap)

    def __iter__(self) -> Iterator[Item]:
        """Yield all items, in no particular order."""
        return (item for _, _, item in self._heap)

    @property
    def next_s(self) -> float:
        """Return the time of the next item; infinity if there is none."""
        return self._heap[0][0] if self._heap else float("inf")

    def ticket(self) -> int:
        """Reserve a place in the order of simultaneous items, for one whose time is not known yet."""
        return next(self._number)

    def put(self, when_s: float, item: Item, ticket: int | None = None) -> None:
        """Add an item; with a `ticket`, as if it had been added when that was taken."""
        heapq.heappush(self._heap, (when_s, next(self._number) if ticket is None else ticket, item))

    def due(self, now_s: float) -> Iterator[Item]:
        """Take out, one by one, what is due; also what is put meanwhile."""
        while self._heap and self._heap[0][0] <= now_s:
            yield heapq.heappop(self._heap)[2]
