"""Let frames take the time that links take, over any transport."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence

from gossamer.link.dialogue import Carrier
from gossamer.network.agenda import Agenda
from gossamer.network.shaping import LinkModel


class DelayedCarrier:
    """Hand frames to nodes when they arrive (`gossamer.link.Carrier`): what links delay waits here."""

    def __init__(self, carrier: Carrier, shaper: LinkModel, clock_s: Callable[[], float] = time.monotonic) -> None:
        self._carrier = carrier
        self._links = shaper
        self._clock_s = clock_s
        self._waiting: Agenda[tuple[int, bytes]] = Agenda()  # by arrival: node, frame

    def send(self, node: int, frames: Sequence[bytes]) -> None:
        """Put frames under way."""
        now_s = self._clock_s()
        for frame in frames:
            for arrival_s, data in self._links.offer(frame, now_s):
                self._waiting.put(arrival_s, (node, data))
        self._release(now_s)

    def receive(self, timeout_s: float) -> Sequence[tuple[int, bytes]]:
        """Return frames that came; frames under way are handed over meanwhile."""
        deadline_s = self._clock_s() + timeout_s
        while True:
            now_s = self._clock_s()
            self._release(now_s)
            if now_s >= deadline_s and not self._waiting:
                return ()
            next_s = self._waiting.next_s if self._waiting else deadline_s
            until_s = next_s if now_s >= deadline_s else min(next_s, deadline_s)
            came = self._carrier.receive(max(0.0, until_s - now_s))
            if came or self._clock_s() < until_s:  # nothing before its time: somebody rang
                return came

    def hear_out(self, timeout_s: float) -> None:
        """Hand over what is under way at once, and listen to the nodes until they end."""
        self._release(float("inf"))
        self._carrier.hear_out(timeout_s)

    def _release(self, now_s: float) -> None:
        for node, frame in self._waiting.due(now_s):
            self._carrier.send(node, [frame])
