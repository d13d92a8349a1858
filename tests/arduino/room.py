"""Run boards in virtual time, and carry their ESP-NOW packets.

Boards run in turns. A turn ends before anything that another board does could reach this one, so runs are repeatable.
The twin's model decides when a packet gets its channel, for how long, and whether it collides. Each transmission may
also be lost, and a packet with an address is repeated.
"""

from __future__ import annotations

import ctypes
import heapq
import itertools
import os
import random
from collections import defaultdict, deque
from collections.abc import Callable
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Final, Self

from gossamer.experiment import RadioSection
from gossamer.fleet.twin.radio.medium import Medium, Turn, audiences_of
from gossamer.network import Channel
from tests.arduino.boards import DEFAULT_SCHEME, NEVER, PATIENCE_S, Board

EVERYBODY: Final = 2**48 - 1
_FIRST_MAC: Final = 0xF412FA000001
_SKIM_US: Final = 500_000
_ATTEMPTS: Final = 4


@dataclass
class _Packet:
    channel: int
    to: int
    data: bytes
    addressed: list[Board]
    attempts: int = 0


@cache
def _airtime_us(length: int, is_broadcast: bool) -> tuple[int, int]:
    """Return how long a packet is transmitted, and how long it takes the channel."""
    channel = Channel.of(RadioSection(kind="esp_now"))
    channel = channel.broadcast() if is_broadcast else channel
    transmit_ns, turn_ns = channel.turn_ns(max(length - channel.protocol.own_bytes, 1))
    return transmit_ns // 1000, turn_ns // 1000


class Room:
    """Boards that are within reach of each other. Their files are kept in `folder`."""

    def __init__(self, folder: Path, seed: int = 0, loss: float = 0.1) -> None:
        self.folder = folder
        self.loss = loss
        self.now_us = 0
        self.boards: list[Board] = []
        self.random = random.Random(seed)
        self._skims_until_us = 0
        self._media: defaultdict[int, Medium[_Packet]] = defaultdict(lambda: Medium(seed))  # by channel
        self._unsent: defaultdict[int, deque[Turn[_Packet]]] = defaultdict(deque)  # A radio sends them one by one.
        self._ends: list[tuple[int, int, Turn[_Packet]]] = []  # of the transmissions that are under way
        self._order = itertools.count()
        self._quiet_from_us = 0

    def __enter__(self) -> Self:
        # Only one process runs at a time, and turns are twice as fast if all share a processor.
        self._processors = os.sched_getaffinity(0)
        os.sched_setaffinity(0, {ctypes.CDLL(None).sched_getcpu()})
        return self

    def __exit__(self, *_: object) -> None:
        os.sched_setaffinity(0, self._processors)
        for board in self.boards:
            board.close()
            board.flash.unlink()

    @property
    def now_s(self) -> float:
        return self.now_us / 1e6

    def plug(self, program: Path | None = None, scheme: str = DEFAULT_SCHEME, **hardware: int) -> Board:
        """Add a board with erased flash, and start a program on it. `hardware` sets fields of core/chip.h."""
        own = {"mac": _FIRST_MAC + 4 * len(self.boards), "noise": self.random.getrandbits(63)}
        board = Board(self, scheme, own | hardware)
        self.boards.append(board)
        if program is not None:
            board.upload(program)
        return board

    def run(self, seconds: float, is_done: Callable[[], object] = lambda: False) -> None:
        """Let time pass, or stop as soon as `is_done`, which must not talk to a board."""
        end_us = self.now_us + round(1e6 * seconds)
        while not is_done():
            first, *others = sorted(self.boards, key=lambda board: board.due_us)
            arrival_us = self._ends[0][0] if self._ends else NEVER
            if min(first.due_us, arrival_us) > end_us:
                self.now_us = end_us
                return
            if arrival_us <= first.due_us:
                self.now_us = max(self.now_us, arrival_us)
                self._end(heapq.heappop(self._ends)[-1], arrival_us)
            else:
                horizon_us = min(end_us, arrival_us, others[0].due_us + self._lead_us() if others else NEVER)
                first.take_turn(horizon_us)
                self.now_us = max(self.now_us, min(first.chip.now_us, horizon_us))

    def skim(self, seconds: float) -> None:
        """Let time pass with fewer turns. The first packet after a silence may be received half a second late."""
        self._skims_until_us = self.now_us + round(1e6 * seconds) - _SKIM_US
        self.run(seconds)

    def until(self, holds: Callable[[], object], seconds: float = PATIENCE_S) -> None:
        """Check a condition once a second, until it holds. It may talk to boards."""
        end_s = self.now_s + seconds
        while not holds():
            assert self.now_s < end_s, "\n".join(["the time is up", *(board.said[-1000:] for board in self.boards)])
            self.run(1)

    def transmit(self, sender: Board, to: int, data: bytes) -> None:
        """Put a packet on the sender's channel."""
        chip = sender.chip
        tuned = [board for board in self.boards if board is not sender and board.chip.channel == chip.channel]
        addressed = [board for board in tuned if to in (EVERYBODY, board.chip.mac)]
        transmit_us, turn_us = _airtime_us(len(data), to == EVERYBODY)
        packet = _Packet(chip.channel, to, data, addressed)
        turn = Turn(packet, self.boards.index(sender), turn_us, transmit_us, chip.now_us, to == EVERYBODY)
        chip.packets += 1
        self._unsent[turn.sender].append(turn)
        if len(self._unsent[turn.sender]) == 1:
            self._request(turn, chip.now_us)
            self._grant(chip.now_us)

    def _lead_us(self) -> int:
        """Return how far a board may run ahead of the others."""
        if self._quiet_from_us + _SKIM_US < self.now_us < self._skims_until_us:
            return _SKIM_US
        return _airtime_us(1, is_broadcast=True)[1]

    def _request(self, turn: Turn[_Packet], now_us: int) -> None:
        turn.packet.attempts += 1
        self.boards[turn.sender].chip.send_us += turn.signal_us
        self._media[turn.packet.channel].request(turn, now_us)

    def _grant(self, now_us: int) -> None:
        """Begin the transmissions that find their channel free."""
        for medium in self._media.values():
            for turn in medium.grant(now_us, audiences_of(len(self.boards), ())):
                end_us = max(now_us, turn.sent_us) + turn.length_us  # Its sender may be ahead of the others.
                self._quiet_from_us = max(self._quiet_from_us, end_us)
                heapq.heappush(self._ends, (end_us, next(self._order), turn))

    def _end(self, turn: Turn[_Packet], now_us: int) -> None:
        """Repeat a packet, or deliver it and go on with its sender's next."""
        packet, unsent = turn.packet, self._unsent[turn.sender]
        self._media[packet.channel].end(turn)
        # All boards hear each other, so a collision reaches them all.
        receivers = [board for board in packet.addressed if not turn.jammed and self.random.random() >= self.loss]
        if receivers or packet.to == EVERYBODY or packet.attempts == _ATTEMPTS:
            self._deliver(unsent.popleft().packet, self.boards[turn.sender], receivers)
        if unsent:
            self._request(unsent[0], now_us)
        self._grant(now_us)

    def _deliver(self, packet: _Packet, sender: Board, reached: list[Board]) -> None:
        receivers = [board for board in reached if board.chip.channel == packet.channel != 0]
        for board in receivers:
            board.tell("packet", sender.chip.mac, packet.data)
        if sender.chip.channel:
            sender.tell("delivered" if receivers or packet.to == EVERYBODY else "lost", packet.to)
