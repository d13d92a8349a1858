"""Say what carries data frames between free nodes, and who is there to take them."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Protocol

import numpy as np
from numpy.typing import NDArray

from gossamer._network.agenda import Agenda
from gossamer._network.shaping import LinkModel


class Presence(Protocol):
    """Tell when nodes are there, in seconds since the first round began."""

    def awake(self, node: int, now_s: float) -> bool:
        """Whether a node hears and can send."""
        ...

    def wakes_s(self, node: int, now_s: float) -> float:
        """Return when it does, from a time on; infinity: never again."""
        ...


class AlwaysThere:
    """Be the presence of nodes that never sleep and never leave."""

    def awake(self, node: int, now_s: float) -> bool:
        """Say yes."""
        return True

    def wakes_s(self, node: int, now_s: float) -> float:
        """Return the time itself."""
        return now_s


class Medium(Protocol):
    """Carry data frames. Owns no clock: times are in seconds since the first round began, and never run back.

    `lost` are the frames that will not arrive, `idle` the nodes that held frames and have sent the last of them;
    whoever heeds them clears them.
    """

    lost: list[bytes]
    idle: list[int]

    @property
    def next_s(self) -> float:
        """Return when `arrivals` is to be asked next; infinity if nothing is under way."""
        ...

    @property
    def facts(self) -> Mapping[str, Any]:
        """Tell what became of the frames (JSON values)."""
        ...

    def offer(self, frame: bytes, now_s: float) -> None:
        """Take a frame from its source."""
        ...

    def arrivals(self, now_s: float) -> Iterator[tuple[int, bytes]]:
        """Go on until now; yield the frames that have arrived, each with its node, in order of arrival."""
        ...

    def holds(self, node: int) -> bool:
        """Whether a node has frames that are not sent yet: it goes on with its round when they are."""
        ...

    def peers(self, listed: NDArray[np.uint16], node: int, now_s: float) -> NDArray[np.uint16]:
        """Return those of the listed peers of a node that it shall know now."""
        ...


class Links:
    """Be the links of the experiment (`Medium`): each pair of nodes has its own, with bandwidth, delay and losses.

    A node holds its frames until its slowest link has sent them; their delay is not waited for.
    """

    def __init__(self, shaper: LinkModel, presence: Presence) -> None:
        self.lost: list[bytes] = []
        self.idle: list[int] = []
        self._links = shaper
        self._presence = presence
        self._under_way: Agenda[tuple[int, list[bytes]]] = Agenda()  # node, copies of a frame
        self._missed = 0
        self._sending: Agenda[int] = Agenda()  # the source of each frame that is not sent yet
        self._unsent: Counter[int] = Counter()  # by source
        self._began_s: dict[int, float] = {}  # by source that is sending
        self._sending_s: defaultdict[int, float] = defaultdict(float)  # by source

    @property
    def next_s(self) -> float:
        """Return when the next frame is sent, or arrives."""
        return min(self._sending.next_s, self._under_way.next_s)

    @property
    def facts(self) -> Mapping[str, Any]:
        """Count the frames that came while their node was away."""
        return {"frames_missed": self._missed}

    def offer(self, frame: bytes, now_s: float) -> None:
        """Put a frame under way, or lose it."""
        self.offer_all([frame], now_s)

    def offer_all(self, frames: Sequence[bytes], now_s: float) -> None:
        """Do the same with several frames, which takes hardly longer than with one if their fates are drawn."""
        for frame, (src, dst, sent_s, arrival_s, copies) in zip(frames, self._links.carry(frames, now_s), strict=True):
            self._sending.put(sent_s, src)
            self._unsent[src] += 1
            self._began_s.setdefault(src, now_s)
            if copies:
                self._under_way.put(arrival_s, (dst, copies))
            else:
                self.lost.append(frame)

    def arrivals(self, now_s: float) -> Iterator[tuple[int, bytes]]:
        """Yield what has arrived; what comes to nobody is lost."""
        for node in self._sending.due(now_s):
            self._unsent[node] -= 1
            if not self._unsent[node]:
                self.idle.append(node)
                self._sending_s[node] += now_s - self._began_s.pop(node)
        for node, copies in self._under_way.due(now_s):
            if self._presence.awake(node, now_s):
                for frame in copies:
                    yield node, frame
            else:
                self._missed += 1
                self.lost.append(copies[0])

    def holds(self, node: int) -> bool:
        """Whether a link of the node is still sending."""
        return self._unsent[node] > 0

    def take_sending_s(self, node: int) -> tuple[float, float]:
        """Return how long any of a node's links has transmitted since the last call, and the sum over them."""
        return self._sending_s.pop(node, 0.0), self._links.airtime_s.pop(node, 0.0)

    def peers(self, listed: NDArray[np.uint16], node: int, now_s: float) -> NDArray[np.uint16]:
        """Return all of them."""
        return listed
