"""Plan many turns on a round-robin channel at once, with arrays."""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.network.frames import LOST, URGENT, Frames, receivers_of
from gossamer.network.presence import Presence, PresenceCache

type Ints = NDArray[np.int64]

_ROWS: Final = 4  # A frame's handle, its time of transmission, the length of a turn for it, and its delay.
_TURN_ROW: Final = 2

# What becomes of a frame at the end of a turn. These are plain integers, because numpy converts an enum slowly.
FORWARDED: Final = 0
REPEATED: Final = 1
DROPPED: Final = 2
UNHEARD: Final = 3


@dataclass(slots=True)
class Turns:
    """The next turns, in order. The arrays have an element per turn, and may go on beyond `count`."""

    count: int
    senders: Ints
    frames: Frames
    transmit_ns: Ints
    ends_ns: Ints
    delays_ns: Ints
    outcomes: Ints | None  # None if all frames are forwarded.
    failures: Ints | None  # How often the sender's first frame has failed after the turn.
    emptying: deque[int]  # The turns that empty their sender's queue.
    stops: deque[int]  # Those, and the turns of URGENT frames.
    ended: int = 0
    dequeued: int = 0  # So many turns are reflected in the queues.
    charged: int = 0  # So many turns are in the senders' times of transmission.


class SenderQueues:
    """The frames that wait for a channel, in one array in which each sender has a stretch of columns.

    A frame that [link] drops, or whose receiver is away, takes another turn for each of its `retries`.
    """

    def __init__(self, nodes: int, retries: int, presence: Presence, *, may_drop: bool) -> None:
        self._retries = retries
        self._presence = presence
        self._cache = PresenceCache(presence, nodes)
        self._may_fail = may_drop or not self._cache.is_always_awake
        self._pool = np.zeros((_ROWS, 0), np.int64)
        self._used = 0
        self._tails = np.zeros(nodes, np.int64)  # Where each queue ends in the pool.
        self._lengths = np.zeros(nodes, np.int64)
        self._failures = np.zeros(nodes, np.int64)  # Of the first frame in each queue.

    def append(self, sender: int, columns: Ints) -> None:
        """Add frames to a queue: their handles, and their transmissions, turns and delays in nanoseconds, [4, n].

        What the queue had before must have had its last turn, even if it has not been dequeued yet.
        """
        count = columns.shape[1]
        if self._used + count > self._pool.shape[1]:
            self._compact(count)
        self._pool[:, self._used : self._used + count] = columns
        self._used += count
        self._tails[sender] = self._used
        self._lengths[sender] += count

    def take(self, sender: int) -> Ints:
        """Empty a queue, and return its columns."""
        tail = self._tails.item(sender)
        columns = self._pool[:, tail - self._lengths.item(sender) : tail]
        self._lengths[sender] = 0
        return columns

    def frames(self) -> Frames:
        """Return the frames of all queues."""
        return self._pool[0][self._places()]

    def dequeue(self, turns: Turns) -> None:
        """Remove the frames that have had their last turn."""
        if turns.dequeued == turns.ended:
            return
        span = slice(turns.dequeued, turns.ended)
        turns.dequeued = turns.ended
        senders = turns.senders[span]
        if turns.failures is not None:
            self._failures[senders] = turns.failures[span]  # The last of a sender's values stays.
            senders = senders[turns.failures[span] == 0]
        np.subtract.at(self._lengths, senders, 1)

    def plan(self, senders: Ints, cycles: int, now_ns: int) -> Turns:
        """Let some senders, the first of which is awake, take turns for at most so many cycles.

        The plan ends with the cycle in which a queue becomes empty, and before a change of presence has an effect.
        """
        lengths = self._lengths[senders]
        heads = self._tails[senders] - lengths
        # Presence is looked up for the end of the first turn, so that only this turn can span a change.
        first_ends_ns = now_ns + self._pool.item(_TURN_ROW, heads.item(0))
        if not self._cache.is_always_awake:
            count, cycles = self._while_awake(senders, cycles, now_ns, first_ends_ns)
            senders, lengths, heads = senders[:count], lengths[:count], heads[:count]
        outcomes = failures = None
        if self._may_fail:
            positions, outcomes, failures = self._attempts(senders, heads, lengths, cycles, (now_ns, first_ends_ns))
        if outcomes is None or failures is None:
            positions = np.arange(min(cycles, int(lengths.min())))[:, None]
            is_emptied = lengths == len(positions)
        else:
            is_emptied = (positions[-1] == lengths - 1) & (failures[-1] == 0)
            outcomes, failures = outcomes.ravel(), failures.ravel()
        places = (heads + positions).ravel()
        frames, transmit_ns, turns_ns, delays_ns = (row[places] for row in self._pool)
        ends_ns = now_ns + turns_ns.cumsum()
        count = len(frames)
        emptying = (is_emptied.nonzero()[0] + (count - len(senders))).tolist()
        stops = sorted({*emptying, *(frames & URGENT != 0).nonzero()[0].tolist()})
        senders = senders[None].repeat(len(positions), axis=0).ravel()
        if not self._cache.is_always_awake:
            until_ns = self._cache.until_ns
            is_unsure = (ends_ns >= until_ns[receivers_of(frames)]) | (ends_ns - turns_ns >= until_ns[senders])
            is_unsure[0] = False
            count = int(is_unsure.argmax()) or count
        return Turns(
            count, senders, frames, transmit_ns, ends_ns, delays_ns, outcomes, failures, deque(emptying), deque(stops)
        )

    def _while_awake(self, senders: Ints, cycles: int, now_ns: int, first_ends_ns: int) -> tuple[int, int]:
        """Return how many of the senders come before the first that sleeps, and how many cycles are worth planning."""
        is_awake = self._cache.awake(senders, first_ends_ns)
        if not is_awake.all():
            is_awake[0] = True  # Its turn has begun.
            return int(is_awake.argmin()) or len(senders), 1
        awake_ns = int(self._cache.until_ns[senders].min()) - now_ns
        return len(senders), min(cycles, 2 + awake_ns // (len(senders) * (first_ends_ns - now_ns)))

    def _attempts(
        self, senders: Ints, heads: Ints, lengths: Ints, cycles: int, first_turn_ns: tuple[int, int]
    ) -> tuple[Ints, Ints | None, Ints | None]:
        """Return for each turn the frame's position in its queue, the outcome and the failures, [cycles, senders]."""
        steps = np.arange(min(cycles, int(lengths.min()) * (self._retries + 1)))[:, None]
        frames = self._pool[0][heads + np.minimum(steps, lengths - 1)]
        is_unheard = np.zeros(frames.shape, np.bool_)
        if not self._cache.is_always_awake:
            begins_ns, ends_ns = first_turn_ns
            receivers = receivers_of(frames)
            is_unheard = ~self._cache.awake(receivers.ravel(), ends_ns).reshape(frames.shape)
            if not is_unheard[0, 0] and not self._presence.awake(receivers.item(0), begins_ns / 1e9):
                steps, frames, is_unheard = steps[:1], frames[:1], is_unheard[:1]  # Only this attempt comes too early.
                is_unheard[0, 0] = True
        fails = is_unheard | (frames & LOST != 0)
        failed = self._failures[senders]
        is_troubled = failed > 0
        is_troubled[fails.ravel().nonzero()[0] % len(senders)] = True
        troubled = is_troubled.nonzero()[0]  # The other senders get one frame through in each turn.
        if not len(troubled):
            return steps, None, None
        fails, is_unheard, failed = fails[:, troubled], is_unheard[:, troubled], failed[troubled]
        tries = (1 + self._retries * fails) * (steps < lengths[troubled])
        tries[0] -= failed * fails[0]
        last_turns = tries.cumsum(axis=0) - 1
        turns = lengths.copy()
        turns[troubled] = last_turns[-1] + 1
        steps = steps[: turns.min()]
        columns = np.arange(len(troubled))
        is_last = np.zeros((len(steps) + 1, len(troubled)), np.bool_)  # The extra row takes all later turns.
        is_last[np.minimum(last_turns, len(steps)), columns] = True
        is_last = is_last[:-1]
        positions = steps.repeat(len(senders), axis=1)
        positions[:, troubled] = own = is_last.cumsum(axis=0) - is_last
        final_outcomes = DROPPED * fails + (UNHEARD - DROPPED) * is_unheard
        outcomes, failures = np.zeros((2, *positions.shape), np.int64)
        outcomes[:, troubled] = np.where(is_last, final_outcomes[own, columns], REPEATED)
        failures[:, troubled] = steps - np.maximum.accumulate(np.where(is_last, steps, -1 - failed), axis=0)
        return positions, outcomes, failures

    def _places(self) -> Ints:
        """Return the columns of all queues, one queue after the other."""
        ends = self._lengths.cumsum()
        return np.asarray((self._tails - ends).repeat(self._lengths) + np.arange(ends[-1]))

    def _compact(self, more: int) -> None:
        kept = self._pool.take(self._places(), axis=1)
        self._used = kept.shape[1]
        self._pool = np.empty((_ROWS, 2 * (self._used + more + len(self._tails))), np.int64)
        self._pool[:, : self._used] = kept
        self._tails = self._lengths.cumsum()
