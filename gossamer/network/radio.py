"""Let free nodes share one channel: carrier sense, backoff, and collisions (docs/experiments/faults.md).

A sender waits for `gap_us` of silence, and counts down a random backoff while it senses no carrier. Two nodes that
start in the same slot collide. Each retry doubles the window, and a frame that [link] drops uses all its retries. The
receiver must be within `range_m` when the frame starts, and awake at its start and end. Neither it nor another node
within `sense_m` of it may transmit meanwhile. The delays of [link] follow the transmission, and occupy neither the
channel nor the sender.

In virtual time, `facts.medium` in `run.json` has the total `airtime_s`, and counts the frames that were `sent`,
`repeated` and `arrived`. A frame that failed its last attempt counts under the first of `collided`, `asleep` and
`out_of_range` that applied. `lost` frames were dropped by `[link]`, and `unsent` ones had a sender that left for good.

Source: Bianchi, "Performance analysis of the IEEE 802.11 distributed coordination function", JSAC 18 (2000), whose
throughput and collision rate this model reaches.

Discovery and control messages take no airtime, and acknowledgements take some only with `radio.kind`. None of them is
ever lost.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cache
from typing import Any, Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment import Experiment, RadioSection
from gossamer.experiment.measured_radio import has_measured_loss
from gossamer.network.agenda import Agenda
from gossamer.network.channel import Channel
from gossamer.network.frames import LOST, NO_FRAMES, Batch, Frames, receivers_of
from gossamer.network.mobility import RandomWaypoints
from gossamer.network.presence import Presence
from gossamer.network.shaping import LinkModel
from gossamer.spec import rng
from gossamer.util.streams import EnvironmentStream

_NEVER: Final = np.iinfo(np.int64).max
_DRAWN: Final = 64  # backoffs at once


class _Queued(NamedTuple):
    """A frame in its sender's queue."""

    frame: int  # Its handle.
    airtime_ns: int
    busy_ns: int
    delay_ns: int


@dataclass(eq=False)
class _Sending:
    """Hold a frame on the air."""

    node: int
    to: int
    end_ns: int
    heard: NDArray[np.bool_]  # by whom, [N]; the node itself among them
    trouble: str | None  # why it will not be read


class Radio:
    """Be a channel with carrier sense (`gossamer.network.medium.Medium`). Counts time in whole nanoseconds.

    A node that has something to send waits for silence of `gap_us`, then counts a drawn number of slots down while the
    silence lasts, and sends. It notices another's carrier after one slot: who begins within the same slot collides.
    Without `collides`, a node waits instead of sending a frame that would collide. That models Wi-Fi with a range.
    """

    def __init__(
        self,
        experiment: Experiment,
        shaper: LinkModel,
        presence: Presence,
        collides: bool = True,
    ) -> None:
        self._collides = collides
        self._retries_losses = not has_measured_loss(experiment)  # A measured throughput includes the retries.
        self._channel = Channel.between_nodes(experiment)
        head, self._options = experiment.experiment, self._channel.options
        nodes = head.nodes
        self.lost: list[Frames] = []
        self.idle: list[int] = []
        self._seed = head.seed
        self._links = shaper
        self._presence = presence
        self._ways = RandomWaypoints(head.seed, nodes, experiment.field)
        self._range2, self._sense2 = _squares(self._options)
        self._gap_ns, self._slot_ns = 1000 * self._options.gap_us, 1000 * self._options.slot_us
        self._queues: list[deque[_Queued]] = [deque() for _ in range(nodes)]  # the first is being sent
        self._tries = [0] * nodes  # of the first frame, that failed
        self._backoffs = [_Backoffs(head.seed, node) for node in range(nodes)]
        self._waits = np.zeros(nodes, np.bool_)  # has a frame, and does not send it yet
        self._slots = np.zeros(nodes, np.int64)  # to count down
        self._counts_ns = np.zeros(nodes, np.int64)  # since when it counts
        self._sends_ns = np.full(nodes, _NEVER)  # when it has counted down; never: it is silent, or hears another
        self._hears = np.zeros(nodes, np.int64)  # how many carriers
        self._on_air: list[_Sending] = []
        self._arrived: list[int] = []
        self._delayed: Agenda[int] = Agenda()  # Frames, by the nanosecond at which they arrive.
        self._frame_ns = cache(self._channel.frame_ns)
        self._everybody = np.ones(nodes, np.bool_)
        self._next_ns: float = _NEVER  # of the next event
        self._sending_ns = [0] * nodes
        self._airtime_ns = 0
        self._count: Counter[str] = Counter()

    def next_s(self, skip_until_s: float = 0.0) -> float:
        """Return when somebody begins or ends sending; 0 where a frame has arrived. No event is skipped."""
        if self._arrived:
            return 0.0
        return float("inf") if self._next_ns == _NEVER else self._next_ns / 1e9

    @property
    def facts(self) -> Mapping[str, Any]:
        """Count frames by what became of them, and the time on the air of all senders together."""
        return {"airtime_s": self._airtime_ns / 1e9, **dict(sorted(self._count.items()))}

    def offer(self, batch: Batch, now_s: float) -> None:
        """Put frames at the ends of their sources' queues."""
        now_ns = round(now_s * 1e9)
        frames, delays_us = self._links.draw(batch)
        delays_ns = np.zeros_like(frames) if delays_us is None else 1000 * delays_us
        queued = map(_Queued._make, np.vstack([frames, batch.by_length(self._frame_ns), delays_ns]).T.tolist())
        for node, one in zip(batch.routes()[0].tolist(), queued, strict=True):
            self._go_on(now_ns)
            self._queues[node].append(one)
            if len(self._queues[node]) == 1:
                self._contend(node, now_ns, tries=0)
                self._next_ns = min(self._next_ns, int(self._sends_ns[node]))

    def skipped(self, before_s: float) -> Frames:
        """Return no frames."""
        return NO_FRAMES

    def arrivals(self, now_s: float) -> Frames:
        """Go on until now; return what has arrived."""
        self._go_on(round(now_s * 1e9))
        arrived, self._arrived = self._arrived, []
        return np.array(arrived, np.int64) if arrived else NO_FRAMES

    def under_way(self) -> Frames:
        """Return the frames that are in a queue, or wait for the end of their delay."""
        queued = [one.frame for queue in self._queues for one in queue]
        return np.array([*queued, *self._delayed, *self._arrived], np.int64)

    def holds(self, node: int) -> bool:
        """Whether a node's queue is not empty."""
        return bool(self._queues[node])

    def take_sending_s(self, node: int) -> tuple[float, float]:
        """Return how long a node has transmitted since the last call, twice: it has one transmitter for all links."""
        sending_s = self._sending_ns[node] / 1e9
        self._sending_ns[node] = 0
        return sending_s, sending_s

    def peers(self, listed: NDArray[np.uint16], node: int, now_s: float) -> NDArray[np.uint16]:
        """Return those in range, if the experiment says so."""
        if self._options.neighbours == "topology":
            return listed
        self._go_on(round(now_s * 1e9))  # the ways of nodes are not asked for times before
        return listed[self._distances2(node, now_s)[listed] <= self._range2]

    def _distances2(self, node: int, now_s: float) -> NDArray[np.float64]:
        """Return the squares of all nodes' distances from one, in square metres."""
        away = self._ways.at(now_s) - self._ways.at(now_s)[node]
        return np.asarray(away[:, 0] * away[:, 0] + away[:, 1] * away[:, 1])

    # --- what happens in time -----------------------------------------------------------------------------------------

    def _go_on(self, now_ns: int) -> None:
        """Let begin and end what is due, in order; who ends comes first."""
        while self._next_ns <= now_ns:
            begin_ns = int(self._sends_ns.min())
            end_ns = min((sending.end_ns for sending in self._on_air), default=_NEVER)
            self._next_ns = min(begin_ns, end_ns, self._delayed.next_s)
            if self._next_ns > now_ns:
                return
            if self._delayed.next_s == self._next_ns:
                for frame in self._delayed.due(self._next_ns):
                    self._arrive(frame, self._next_ns)
            elif end_ns <= begin_ns:
                for sending in [sending for sending in self._on_air if sending.end_ns == end_ns]:
                    self._end(sending)
            else:
                for node in (self._sends_ns == begin_ns).nonzero()[0].tolist():
                    self._begin(node, begin_ns)

    def _contend(self, node: int, now_ns: int, tries: int) -> None:
        """Let a node wait for its turn to send its first frame, which failed so often."""
        self._tries[node] = tries
        window = min((self._options.window + 1 << tries) - 1, max(self._options.window, self._options.window_max))
        self._slots[node] = slots = self._backoffs[node].draw(window + 1)
        self._waits[node] = True
        if not self._hears[node]:
            self._counts_ns[node] = now_ns + self._gap_ns
            self._sends_ns[node] = now_ns + self._gap_ns + slots * self._slot_ns

    def _count_down(self, nodes: NDArray[np.int64], silent_ns: int) -> None:
        """Let nodes count on, if they hear nobody; silence began, or begins, then."""
        nodes = nodes[self._hears[nodes] == 0]
        self._counts_ns[nodes] = silent_ns + self._gap_ns
        self._sends_ns[nodes] = silent_ns + self._gap_ns + self._slots[nodes] * self._slot_ns

    def _begin(self, node: int, now_ns: int) -> None:
        self._sends_ns[node] = _NEVER
        now_s = now_ns / 1e9
        if not self._presence.awake(node, now_s):
            self._postpone(node, now_ns)
            return
        frame, airtime_ns, busy_ns, _ = self._queues[node][0]
        to = receivers_of(frame)
        sending = _Sending(node, to, now_ns + busy_ns, self._everybody, None)
        if self._options.range_m is not None:
            distances2 = self._distances2(node, now_s)
            sending.heard = distances2 <= self._sense2
            if distances2[to] > self._range2:
                sending.trouble = "out_of_range"
        if sending.trouble is None and not self._presence.awake(to, now_s):
            sending.trouble = "asleep"
        if not self._collides and (clear_ns := self._clear_ns(sending)):
            self._contend(node, clear_ns, self._tries[node])
            return
        for other in self._on_air:
            if other.heard[to]:
                sending.trouble = sending.trouble or "collided"
            if sending.heard[other.to]:
                other.trouble = other.trouble or "collided"
        self._on_air.append(sending)
        self._waits[node] = False
        self._airtime_ns += airtime_ns
        self._sending_ns[node] += airtime_ns
        self._count["sent"] += 1
        self._fall_silent(sending.heard, now_ns)

    def _clear_ns(self, sending: _Sending) -> int:
        """Return when the frames on the air that conflict with another have ended, or 0 if there are none."""
        ends_ns = (
            other.end_ns
            for other in self._on_air
            if other.heard[sending.node] or other.heard[sending.to] or sending.heard[other.to]
        )
        return max(ends_ns, default=0)

    def _fall_silent(self, heard: NDArray[np.bool_], now_ns: int) -> None:
        """Stop the countdown of those who notice a carrier in time; only slots that were silent to their end count."""
        stopped = (heard & self._waits & (self._hears == 0) & (self._sends_ns >= now_ns + self._slot_ns)).nonzero()[0]
        self._slots[stopped] -= np.maximum(0, now_ns - self._counts_ns[stopped]) // self._slot_ns
        self._sends_ns[stopped] = _NEVER
        self._hears += heard

    def _end(self, sending: _Sending) -> None:
        node, now_ns = sending.node, sending.end_ns
        self._on_air.remove(sending)
        self._hears -= sending.heard
        self._count_down((sending.heard & self._waits & (self._sends_ns == _NEVER)).nonzero()[0], now_ns)
        trouble = sending.trouble
        if trouble is None and not self._presence.awake(sending.to, now_ns / 1e9):
            trouble = "asleep"
        is_dropped = bool(self._queues[node][0].frame & LOST)
        has_failed = trouble is not None or (self._retries_losses and is_dropped)
        if has_failed and self._tries[node] < self._options.retries:
            self._count["repeated"] += 1
            self._contend(node, now_ns, self._tries[node] + 1)
            return
        frame, _, _, delay_ns = self._queues[node].popleft()
        if trouble or is_dropped:
            self._lose([frame], trouble or "lost")
        elif delay_ns:
            self._delayed.put(now_ns + delay_ns, frame)
        else:
            self._arrive(frame, now_ns)
        if self._queues[node]:
            self._contend(node, now_ns, tries=0)
        else:
            self.idle.append(node)

    def _arrive(self, frame: int, now_ns: float) -> None:
        if self._presence.awake(receivers_of(frame), now_ns / 1e9):
            self._count["arrived"] += 1
            self._arrived.append(frame)
        else:
            self._lose([frame], "asleep")

    def _lose(self, frames: list[int], reason: str) -> None:
        self._count[reason] += len(frames)
        self.lost.append(np.array(frames, np.int64))

    def _postpone(self, node: int, now_ns: int) -> None:
        """Let a node that sleeps, or has left, contend when it is back; what it would never send is lost."""
        wakes_s = self._presence.wakes_s(node, now_ns / 1e9)
        if wakes_s == float("inf"):
            self._waits[node] = False
            self._lose([one.frame for one in self._queues[node]], "unsent")
            self._queues[node].clear()
            self.idle.append(node)
        else:
            self._contend(node, max(now_ns + 1, round(wakes_s * 1e9)), self._tries[node])


class _Backoffs:
    """Draw a node's backoffs."""

    def __init__(self, seed: int, node: int) -> None:
        self._seed = seed
        self._node = node
        self._taken = 0
        self._drawn: list[int] = []

    def draw(self, count: int) -> int:
        """Return a number below `count`."""
        at = self._taken % _DRAWN
        if at == 0:
            index = np.arange(self._taken, self._taken + _DRAWN)
            self._drawn = rng.draws(self._seed, EnvironmentStream.BACKOFF, 0, self._node, index).tolist()
        self._taken += 1
        return self._drawn[at] * count >> 32  # This is `rng.below`, which takes long for one number.


def _squares(options: RadioSection) -> tuple[float, float]:
    """Return the squares of the ranges of reading and of sensing."""
    if options.range_m is None:
        return float("inf"), float("inf")
    sense_m = options.range_m if options.sense_m is None else options.sense_m
    return options.range_m**2, sense_m**2
