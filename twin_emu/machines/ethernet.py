"""Carry a node's byte stream over the Ethernet controller of its emulator, which is much faster than its UART.

The controller is wired to one socket and to no network, so packets need no addresses. A packet has two little-endian
words, the number of its bytes of data and a number of credits, and then the data. QEMU puts a big-endian length ahead.

The controller drops what it has no room for. Each side therefore pays one credit for a packet with data, and gets it
back when the other side has read the packet. firmware/port/xtensa_qemu/gs_ethernet.c is the node's side.
"""

from __future__ import annotations

import contextlib
import selectors
import socket
import struct
from typing import Final, Protocol

from gossamer.link.lines import Stream

_LENGTH: Final = struct.Struct(">I")
_HEADER: Final = struct.Struct("<II")
# All that may be under way fits into a socket's buffer. So no write waits, and an emulator that ends has lost nothing.
_DATA_BYTES: Final = 32 << 10
_GRANT: Final = 24  # credits that the node gets at a time; it starts with twice as many
_READ_BYTES: Final = 1 << 16


class EthernetStream:
    """Present the packets on an emulator's socket as a `Stream`, which must be read for sending to go on."""

    def __init__(self, wire: Stream) -> None:
        self._wire = wire
        self._received = bytearray()
        self._unsent = bytearray()
        self._credits = 1
        self._owed = 2 * _GRANT
        self._transmit()

    def fileno(self) -> int:
        """Return the socket's file descriptor."""
        return self._wire.fileno()

    def setblocking(self, wanted: bool, /) -> None:
        """Choose whether reading waits."""
        self._wire.setblocking(wanted)

    def send(self, data: bytearray, /) -> int:
        """Take all of the data, and send it as the node makes room."""
        self._unsent += data
        self._transmit()
        return len(data)

    def recv(self, most: int, /) -> bytes:
        """Read up to `most` bytes from the socket, and return the data of the packets that this completes.

        Returns nothing if the emulator has ended. Raises BlockingIOError if no data has come, and ConnectionError.
        """
        if not (came := self._wire.recv(most)):
            return b""
        self._received += came
        data = bytearray()
        while packet := self._next_packet():
            size, granted = _HEADER.unpack_from(packet)
            data += packet[_HEADER.size : _HEADER.size + size]
            self._credits += granted
            self._owed += size > 0
        self._transmit()
        if not data:
            raise BlockingIOError
        return bytes(data)

    def close(self) -> None:
        """Close the socket."""
        self._wire.close()

    def _next_packet(self) -> bytearray | None:
        end = _LENGTH.size + int.from_bytes(self._received[: _LENGTH.size], "big")
        if len(self._received) < end:
            return None
        packet = self._received[_LENGTH.size : end]
        del self._received[:end]
        return packet

    def _transmit(self) -> None:
        data = self._unsent[: _DATA_BYTES if self._credits else 0]
        granted = self._owed if self._owed >= _GRANT else 0
        if not data and not granted:
            return
        del self._unsent[: len(data)]
        self._credits -= bool(data)
        self._owed -= granted
        packet = bytearray(_LENGTH.pack(_HEADER.size + len(data)) + _HEADER.pack(len(data), granted)) + data
        with contextlib.suppress(ConnectionError):  # reading reports the end, after the node's last words
            while packet:
                del packet[: self._wire.send(packet)]


class BlockingStream(Protocol):
    """The methods of a blocking socket that `relay` uses."""

    def fileno(self) -> int:
        """Return the file descriptor."""
        ...

    def recv(self, most: int, /) -> bytes:
        """Read what has come, or nothing at the end. Raises BlockingIOError if that is no data yet."""
        ...

    def sendall(self, data: bytes, /) -> None:
        """Write all of the data."""
        ...


def relay(wire: socket.socket, plain: BlockingStream) -> bytes:
    """Copy between an emulator's socket and a plain byte stream until one of them ends, and close the former.

    Returns the last piece that the plain stream has sent.
    """
    last = b""
    with wire, selectors.PollSelector() as selector, contextlib.suppress(OSError):
        stream = EthernetStream(wire)
        selector.register(plain, selectors.EVENT_READ, (plain.recv, stream.send))
        selector.register(wire, selectors.EVENT_READ, (stream.recv, plain.sendall))
        while True:
            for key, _ in selector.select():
                read, write = key.data
                with contextlib.suppress(BlockingIOError):
                    if not (data := read(_READ_BYTES)):
                        return last
                    if key.fileobj is plain:
                        last = data
                    write(data)
    return last
