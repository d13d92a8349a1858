"""Record how free-running nodes spend their virtual time, from which their energy follows."""

from __future__ import annotations

from gossamer.network import Timetable, WifiQueue
from gossamer.network.medium import Links
from gossamer.network.radio import Radio
from gossamer.timing.timeline import Timeline


class StateLog:
    """Collect the seconds of `gossamer.place.STATES` between the reports of each node."""

    def __init__(self, nodes: int, timeline: Timeline, medium: Links | Radio | WifiQueue, timetable: Timetable) -> None:
        self._timeline = timeline
        self._medium = medium
        self._timetable = timetable
        self._reported_s = [0.0] * nodes

    def end_round(self, node: int, round_: int, began_s: float, now_s: float) -> list[float]:
        """Return the states since a node's previous report. Its round began at `began_s`, after any pause."""
        previous_s = self._reported_s[node]
        self._reported_s[node] = now_s
        return [
            *self._timeline.spent_s(node, round_),
            *self._medium.take_sending_s(node),
            self._timetable.awake_s(node, previous_s, now_s),
            began_s - previous_s,
        ]
