"""Decide when boards get the radio channel, and which of their packets collide.

A packet's turn is as long as Espressif's measured throughput implies. Its signal fills only about a third of that, at a
random place, and other networks take the rest. Boards that hear each other take turns in the order in which they began
to wait. Boards that do not hear each other send at the same time, and overlapping signals are lost wherever both are
heard.

Two boards that wait together draw the same backoff with a chance of one in the 32 slots of the contention window, and
then send at once. Only pairs with a broadcast of data are drawn, because addressed packets and greetings are repeated.

`link.loss` is drawn for each receiver of a broadcast, and reports count it as lost by the share of the boards in reach
that miss it.

Source: IEEE 802.11b has CWmin = 31, and never doubles it for broadcasts, which nobody acknowledges. A board that always
has a packet meets each rival twice per packet, which gives about the 2 / 33 per rival of G. Bianchi, Performance
analysis of the IEEE 802.11 distributed coordination function, JSAC 18 (2000).
"""

from __future__ import annotations

import random
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final

_SLOTS: Final = 32
# A board between two busy rooms hardly ever finds both turns over, but a real one sends between their signals. So its
# neighbours let it go first once it has waited this long.
_PATIENCE_US: Final = 30_000


@dataclass(slots=True, eq=False)
class Turn[Packet]:
    """One attempt to send a packet."""

    packet: Packet
    sender: int
    length_us: int
    signal_us: int
    sent_us: int  # When the firmware sent the packet's frame.
    is_data_broadcast: bool
    waits_from_us: int = 0
    contends_from_us: int = 0
    signal_from_us: int = 0
    jammed: int = 0  # A bit for each board at which another signal overlaps this one.


def audiences_of(boards: int, unheard: Iterable[tuple[int, int]]) -> tuple[int, ...]:
    """Return for each sender a bit for each board that hears it."""
    audiences = [(1 << boards) - 1 - (1 << sender) for sender in range(boards)]
    for sender, receiver in unheard:
        if sender < boards and receiver < boards:
            audiences[sender] &= ~(1 << receiver)
    return tuple(audiences)


class Medium[Packet]:
    """The turns that are under way, and those that wait for the channel.

    A packet only contends from a random moment within `spread_us` after its frame was sent.
    """

    def __init__(self, seed: int, spread_us: int = 0) -> None:
        self._spread_us = spread_us
        self.has_changed = False  # A turn has been requested or has ended since the last `grant`.
        self._draw = random.Random(seed).random
        self._waiting: list[Turn[Packet]] = []
        self._active: list[Turn[Packet]] = []

    def request(self, turn: Turn[Packet], now_us: int) -> None:
        """Let a turn wait for the channel."""
        turn.waits_from_us = now_us
        turn.contends_from_us = turn.sent_us + int(self._draw() * self._spread_us)
        turn.jammed = 0
        self._waiting.append(turn)
        self.has_changed = True

    def end(self, turn: Turn[Packet]) -> None:
        """Free the channel of a turn, whose `jammed` is now final."""
        self._active.remove(turn)
        self.has_changed = True

    def grant(self, now_us: int, audiences: tuple[int, ...]) -> list[Turn[Packet]]:
        """Begin and return the turns whose senders find the channel free."""
        self.has_changed = False
        deferring = 0
        for turn in self._active:
            deferring |= audiences[turn.sender]
        begun: list[Turn[Packet]] = []
        for at, turn in enumerate(self._waiting):
            if not deferring >> turn.sender & 1 and turn not in begun:
                rivals = self._in_same_slot(turn, self._waiting[at + 1 :], audiences[turn.sender] & ~deferring, now_us)
                together = [turn, *(rival for rival in rivals if rival not in begun)]
                slack_us = min(each.length_us - each.signal_us for each in together)
                signal_from_us = now_us + int(self._draw() * slack_us)
                for each in together:
                    self._begin(each, signal_from_us, audiences)
                    deferring |= audiences[each.sender]
                begun += together
            elif now_us - turn.waits_from_us > _PATIENCE_US:
                deferring |= audiences[turn.sender]
        for turn in begun:
            self._waiting.remove(turn)
        return begun

    def _in_same_slot(
        self, turn: Turn[Packet], others: list[Turn[Packet]], listening: int, now_us: int
    ) -> list[Turn[Packet]]:
        """Draw which of the turns of the `listening` boards have the same backoff as this one."""
        if turn.contends_from_us > now_us:
            return []
        return [
            other
            for other in others
            if (turn.is_data_broadcast or other.is_data_broadcast)
            and other.contends_from_us <= now_us
            and listening >> other.sender & 1
            and self._draw() * _SLOTS < 1
        ]

    def _begin(self, turn: Turn[Packet], signal_from_us: int, audiences: tuple[int, ...]) -> None:
        turn.signal_from_us = signal_from_us
        for other in self._active:
            if -turn.signal_us < signal_from_us - other.signal_from_us < other.signal_us:
                # A radio cannot receive while it sends.
                turn.jammed |= audiences[other.sender] | 1 << other.sender
                other.jammed |= audiences[turn.sender] | 1 << turn.sender
        self._active.append(turn)
