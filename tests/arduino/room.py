"""Run boards in virtual time, and carry their ESP-NOW packets.

Boards run in turns. A turn ends before anything that another board does could reach this one, so runs are repeatable. A
channel carries one packet at a time, for as long as the twin's model says. Each transmission may be lost, and a packet
with an address is repeated.
"""

from __future__ import annotations

import ctypes
import heapq
import os
import random
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from typing import Final, Self

from gossamer._network import Channel
from gossamer.experiment import RadioSection
from tests.arduino.boards import DEFAULT_SCHEME, NEVER, PATIENCE_S, Board

EVERYBODY: Final = 2**48 - 1
_FIRST_MAC: Final = 0xF412FA000001
_SKIM_US: Final = 500_000
_ATTEMPTS: Final = 4


@dataclass(order=True)
class _Packet:
    arrival_us: int
    channel: int
    sender: Board = field(compare=False)
    to: int
    data: bytes
    receivers: list[Board] = field(compare=False)


@cache
def _airtime_us(length: int) -> tuple[int, int]:
    """Return how long a packet is transmitted, and how long it takes the channel."""
    channel = Channel.of(RadioSection(kind="esp_now"))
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
        self._packets: list[_Packet] = []
        self._free_us: dict[int, int] = {}  # by channel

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
            arrival_us = self._packets[0].arrival_us if self._packets else NEVER
            if min(first.due_us, arrival_us) > end_us:
                self.now_us = end_us
                return
            if arrival_us <= first.due_us:
                self.now_us = max(self.now_us, arrival_us)
                self._deliver(heapq.heappop(self._packets))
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
        transmit_us, turn_us = _airtime_us(len(data))
        arrival_us = max(chip.now_us, self._free_us.get(chip.channel, 0))
        for _ in range(1 if to == EVERYBODY else _ATTEMPTS):
            arrival_us += turn_us
            chip.send_us += transmit_us
            if receivers := [board for board in addressed if self.random.random() >= self.loss]:
                break
        chip.packets += 1
        self._free_us[chip.channel] = arrival_us
        heapq.heappush(self._packets, _Packet(arrival_us, chip.channel, sender, to, data, receivers))

    def _lead_us(self) -> int:
        """Return how far a board may run ahead of the others."""
        if max(self._free_us.values(), default=0) + _SKIM_US < self.now_us < self._skims_until_us:
            return _SKIM_US
        return _airtime_us(1)[1]

    def _deliver(self, packet: _Packet) -> None:
        receivers = [board for board in packet.receivers if board.chip.channel == packet.channel != 0]
        for board in receivers:
            board.tell("packet", packet.sender.chip.mac, packet.data)
        if packet.sender.chip.channel:
            packet.sender.tell("delivered" if receivers or packet.to == EVERYBODY else "lost", packet.to)
