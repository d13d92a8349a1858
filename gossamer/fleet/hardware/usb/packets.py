"""Pack messages for a board's USB port, and separate the board's own from its console (gs_hil_line.c)."""

from __future__ import annotations

import zlib
from collections.abc import Iterator
from typing import Final, NamedTuple

from gossamer.fleet.protocol.messages import KINDS, Line
from gossamer.fleet.twin.boards import Message
from gossamer.spec.errors import FrameError
from gossamer.spec.wire import cobs_decode, cobs_encode

COUNTS: Final = 256  # The count of a packet wraps at this number.
_CRC_BYTES: Final = 4
_PACKET_BYTES_MAX: Final = 33  # No packet from a board is longer, so more bytes without a zero are text.


class Packet(NamedTuple):
    """A message from a board, and the number of those before it."""

    number: int
    kind: Line
    data: bytes


def pack(number: int, message: Message) -> bytes:
    """Return a message as it goes over the line."""
    body = bytes([number % COUNTS]) + b"".join(message)
    return b"\0" + cobs_encode(body + _crc(body)) + b"\0"


class Splitter:
    """Takes what a board sends, in pieces of any size."""

    def __init__(self) -> None:
        self._rest = b""
        self._is_in_text = False

    def feed(self, data: bytes) -> Iterator[Packet | bytes]:
        """Yield the packets and the pieces of text, in their order."""
        *runs, self._rest = (self._rest + data).split(b"\0")
        for run in runs:
            if run:
                yield _unpack(run) or run
            self._is_in_text = False
        self._is_in_text |= len(self._rest) > _PACKET_BYTES_MAX
        if self._is_in_text and self._rest:  # No zero follows the report of a panic.
            text = self._rest
            self._rest = b""
            yield text


def _crc(body: bytes) -> bytes:
    return zlib.crc32(body).to_bytes(_CRC_BYTES, "little")


def _unpack(run: bytes) -> Packet | None:
    try:
        packet = cobs_decode(run)
    except FrameError:
        return None
    body = packet[:-_CRC_BYTES]
    kind = KINDS.get(body[1:2])
    return Packet(body[0], kind, body[2:]) if kind and packet.endswith(_crc(body)) else None
