"""Say where nodes are: at their places, or on their ways through a field."""

from __future__ import annotations

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment import FieldSection
from gossamer.util.streams import EnvironmentStream, between, fractions


class RandomWaypoints:
    """Follow nodes by random waypoints: to a point of the field at a speed, both drawn; a pause; on to the next.

    Source: Johnson, Maltz: "Dynamic source routing in ad hoc wireless networks", in Mobile Computing, 1996.
    Times are in seconds since the first round began, and never run back.
    """

    def __init__(self, seed: int, nodes: int, field: FieldSection) -> None:
        self._seed = seed
        self._field = field
        self._way = np.zeros(nodes, np.int64)  # how many each has begun
        self._from = self._to = field.first_places(seed, nodes)
        self._begun_s, self._arrives_s, self._leaves_s = np.zeros((3, nodes))
        self._now_s, self._places = -1.0, self._from

    def at(self, now_s: float) -> NDArray[np.float64]:
        """Return where all nodes are, [N, 2], in metres; not to be changed."""
        if not self._field.moves or now_s == self._now_s:
            return self._places
        while (due := np.flatnonzero(self._leaves_s <= now_s)).size:
            self._set_out(due)
        passed = np.minimum(now_s, self._arrives_s) - self._begun_s
        share = (passed / np.maximum(self._arrives_s - self._begun_s, 1e-9))[:, None]
        places = self._from * (1 - share) + self._to * share
        self._now_s, self._places = now_s, np.clip(places, 0.0, self._field.size_m)
        return self._places

    def _set_out(self, nodes: NDArray[np.int64]) -> None:
        """Draw the next ways of nodes that have waited out their pauses."""
        field = self._field
        index = 4 * self._way[nodes, None] + np.arange(4)
        x, y, speed, pause = fractions(self._seed, EnvironmentStream.WAY, nodes[:, None], index).T
        self._way[nodes] += 1
        start, end = self._to[nodes], np.stack([x, y], axis=1) * field.size_m
        step = end - start
        length_m = np.sqrt(step[:, 0] * step[:, 0] + step[:, 1] * step[:, 1])
        self._from, self._to = self._from.copy(), self._to.copy()
        self._from[nodes], self._to[nodes] = start, end
        self._begun_s[nodes] = self._leaves_s[nodes]
        self._arrives_s[nodes] = self._begun_s[nodes] + length_m / between(*field.speed_mps, speed)
        self._leaves_s[nodes] = self._arrives_s[nodes] + between(*field.pause_s, pause)
