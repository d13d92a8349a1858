"""Measure ESP-NOW between boards that run firmware/port/esp_idf/measure, whose main.c describes the requests.

One board sends at a time. It first broadcasts, which also tells the others its address, and later sends to one peer.
"""

from __future__ import annotations

import contextlib
import re
import select
import struct
import time
import zlib
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Final

from gossamer.errors import RunError
from gossamer.hil.diagnosis import readable
from gossamer.link.lines import Stream
from gossamer.spec.constants import EVERYBODY
from gossamer.spec.wire import CobsStream, cobs_encode

BOARDS_MAX: Final = 128  # of the program
_PACKET_BITS: Final = 8 * 250
_PACKETS: Final = 2000  # of each kind from all boards together, which take 19 s at the modelled rate
_PACKETS_MIN: Final = 50  # from one board
_SENDING_US: Final = 45e6  # for one kind from all boards together, if the radio is slow
_MESSAGE: Final = struct.Struct("<III")
_START_S: Final = 15.0
_JOIN_AGAIN_S: Final = 0.5
_ANSWER_S: Final = 10.0
_SETTLE_S: Final = 0.1  # for the last packets to reach the receivers' tasks
_KEPT_BYTES: Final = 2000
_REFUSAL: Final = re.compile("does not start: (.*)\n")  # From gs_way_uart.c.


class RadioBoard:
    """Talk to the program on one board. Every method raises RunError if the board does not answer."""

    def __init__(self, stream: Stream, name: str, number: int, session: int) -> None:
        self.name, self.number = name, number
        self._stream = stream
        self._text = b""  # The last bytes that were no frame, such as a panic's message.
        self._frames = CobsStream(_MESSAGE.size + 4)
        deadline_s = time.monotonic() + _START_S
        while (heap := self._try("j", number, session, _JOIN_AGAIN_S)) is None:
            if time.monotonic() > deadline_s or _REFUSAL.search(self._text.decode("latin-1")):
                raise self._silence()
        self.free_bytes, self.block_bytes = heap

    def send(self, destination: int, count: int) -> tuple[int, int]:
        """Send up to `count` packets; return how many were sent, and in how many microseconds."""
        return self._ask("s", destination, count)

    def received(self, source: RadioBoard) -> tuple[int, int]:
        """Return the unicasts and the broadcasts that have come from a board."""
        return self._ask("c", source.number, 0)

    def _ask(self, letter: str, first: int, second: int) -> tuple[int, int]:
        if (answer := self._try(letter, first, second, _ANSWER_S)) is None:
            raise self._silence()
        return answer

    def _try(self, letter: str, first: int, second: int, time_s: float) -> tuple[int, int] | None:
        request = _MESSAGE.pack(ord(letter), first, second)
        deadline_s = time.monotonic() + time_s
        try:
            with contextlib.suppress(BlockingIOError):
                self._stream.send(bytearray(b"\0" + cobs_encode(_with_crc(request)) + b"\0"))
            while select.select([self._stream], [], [], max(deadline_s - time.monotonic(), 0))[0]:
                for frame in self._receive():
                    if frame == _with_crc(frame[: _MESSAGE.size]) and frame[0] == ord(letter):
                        return _MESSAGE.unpack_from(frame)[1:]
                if time.monotonic() > deadline_s:
                    break
        except ConnectionError as error:
            hint = "check its cable and its power supply, since the radio draws the most current"
            raise RunError("its connection was lost", self.name, hint) from error
        return None

    def _receive(self) -> list[bytes]:
        if not (data := self._stream.recv(_KEPT_BYTES)):
            raise ConnectionError
        self._text = (self._text + data)[-_KEPT_BYTES:]
        frames = [frame for frame in self._frames.feed(data) if len(frame) == self._frames.max_frame_bytes]
        if frames:
            self._text = b""
        return frames

    def _silence(self) -> RunError:
        text = self._text.decode("latin-1")
        if refusal := _REFUSAL.search(text):
            return RunError(f"the radio's program does not start: {refusal[1]}", self.name)
        what = f"the radio's program does not answer; seen: {readable(text) or 'nothing'}"
        return RunError(what, self.name, "check its power supply, since the radio draws the most current")


def _with_crc(message: bytes) -> bytes:
    return message + zlib.crc32(message).to_bytes(4, "little")


@dataclass(frozen=True)
class Transfer:
    """Hold what one board has sent, and how much of it each receiver got."""

    packets: int
    time_us: int
    received: dict[RadioBoard, int]

    @property
    def kbps(self) -> float:
        """The sender's rate, including the packets that were lost."""
        return 1000 * _PACKET_BITS * self.packets / max(self.time_us, 1)

    @property
    def loss_percent(self) -> float:
        """The mean over the receivers."""
        return 100 * (1 - sum(self.received.values()) / (len(self.received) * self.packets))


def measure_broadcasts(boards: Sequence[RadioBoard], tell: Callable[[RadioBoard], None]) -> dict[RadioBoard, Transfer]:
    """Let each of two or more boards broadcast in turn; `tell` gets the next sender. Raises RunError."""
    transfers = {}
    for sender in boards:
        tell(sender)
        packets, time_us = _send(sender, EVERYBODY, len(boards))
        received = {other: other.received(sender)[1] for other in boards if other is not sender}
        transfers[sender] = Transfer(packets, time_us, received)
    return transfers


def measure_unicasts(
    broadcasts: dict[RadioBoard, Transfer], tell: Callable[[RadioBoard], None]
) -> dict[RadioBoard, Transfer]:
    """Let each board send to the next one whose broadcasts it has received. Raises RunError.

    A board that has received none is left out: without a peer's address, it would broadcast again.
    """
    boards, transfers = list(broadcasts), {}
    for at, sender in enumerate(boards):
        known = (other for other in boards[at + 1 :] + boards[:at] if broadcasts[other].received[sender])
        if (peer := next(known, None)) is not None:
            tell(sender)
            packets, time_us = _send(sender, peer.number, len(boards))
            transfers[sender] = Transfer(packets, time_us, {peer: peer.received(sender)[0]})
    return transfers


def _send(sender: RadioBoard, destination: int, boards: int) -> tuple[int, int]:
    wanted, packets, time_us = max(_PACKETS // boards, _PACKETS_MIN), 0, 0
    while packets < wanted and time_us < _SENDING_US / boards:
        more, more_us = sender.send(destination, wanted - packets)
        packets, time_us = packets + more, time_us + more_us
    time.sleep(_SETTLE_S)
    return packets, time_us
