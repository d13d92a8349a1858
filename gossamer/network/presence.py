"""Tell the media which nodes are there to send and to receive."""

from __future__ import annotations

from typing import Final, Protocol

import numpy as np
from numpy.typing import NDArray

_NEVER: Final = int(np.iinfo(np.int64).max)


class Presence(Protocol):
    """Tell when nodes are there. Times count from the beginning of the first round."""

    def awake(self, node: int, now_s: float) -> bool:
        """Whether a node hears and can send."""
        ...

    def wakes_s(self, node: int, now_s: float) -> float:
        """Return when it does, from a time on; infinity: never again."""
        ...

    def state(self, node: int, at_ns: int) -> tuple[bool, int]:
        """Return whether a node is awake, and a later time before which that does not change."""
        ...


class AlwaysThere:
    """The presence of nodes that never sleep and never leave."""

    def awake(self, node: int, now_s: float) -> bool:
        """Say yes."""
        return True

    def wakes_s(self, node: int, now_s: float) -> float:
        """Return the time itself."""
        return now_s

    def state(self, node: int, at_ns: int) -> tuple[bool, int]:
        """Say that the node stays awake."""
        return True, _NEVER


class PresenceCache:
    """A `Presence` for arrays of nodes, which asks about each only when it may have changed. Time must not run back."""

    def __init__(self, presence: Presence, nodes: int) -> None:
        self.is_awake = np.zeros(nodes, np.bool_)  # When each node was last asked about.
        self.until_ns = np.zeros(nodes, np.int64)  # Before this time, that stays true.
        self._presence = presence
        self.is_always_awake = bool(self.awake(np.arange(nodes), 0).all() and (self.until_ns == _NEVER).all())

    def awake(self, nodes: NDArray[np.int64], times_ns: NDArray[np.int64] | int) -> NDArray[np.bool_]:
        """Tell which of some nodes are awake at one time, or each at its own of ascending times."""
        awake = self.is_awake[nodes]
        while (stale := (self.until_ns[nodes] <= times_ns).nonzero()[0]).size:
            asked_ns = times_ns[stale].tolist() if isinstance(times_ns, np.ndarray) else [times_ns] * len(stale)
            earliest_ns = dict(zip(reversed(nodes[stale].tolist()), reversed(asked_ns), strict=True))
            for node, at_ns in earliest_ns.items():
                self.is_awake[node], until_ns = self._presence.state(node, at_ns)
                self.until_ns[node] = min(until_ns, _NEVER)
            awake[stale] = self.is_awake[nodes[stale]]
        return awake
