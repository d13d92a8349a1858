"""Encrypt the TCP connection between `gossamer emu node` and its gateway (SPEC.md 9.7)."""

from __future__ import annotations

import socket
import struct
from typing import Final

from gossamer.link.cipher import LinkCipher

MARK: Final = 0x81  # The first byte of a record. An unencrypted line begins with 0.
_HEAD: Final = struct.Struct("<BH")  # The mark, and the length of what follows.
_PIECE_BYTES: Final = 1 << 15
_CONTEXT: Final = b"line"


class UndecryptableError(ConnectionError):
    """A record was not encrypted with this run key."""


class EncryptedLine:
    """Present the records on a socket as a byte stream (`gossamer.link.lines.Stream`)."""

    def __init__(self, connection: socket.socket, cipher: LinkCipher) -> None:
        self._socket = connection
        self._cipher = cipher
        self._received = bytearray()
        self._unsent = bytearray()  # The rest of a record that the socket had no room for.
        self._piece_bytes = 0  # The length of that record's plaintext.

    def fileno(self) -> int:
        """Return the socket's file descriptor."""
        return self._socket.fileno()

    def setblocking(self, wanted: bool, /) -> None:
        """Choose whether reading and writing wait."""
        self._socket.setblocking(wanted)

    def send(self, data: bytearray, /) -> int:
        """Send the beginning of the data as one record, and return how many of its bytes that was.

        Raises BlockingIOError until the whole record is sent; the next call's data must then begin as before.
        """
        if not self._unsent:
            piece = bytes(data[:_PIECE_BYTES])
            encrypted = self._cipher.encrypt(piece, _CONTEXT)
            self._unsent += _HEAD.pack(MARK, len(encrypted)) + encrypted
            self._piece_bytes = len(piece)
        while self._unsent:
            del self._unsent[: self._socket.send(self._unsent)]
        return self._piece_bytes

    def sendall(self, data: bytes, /) -> None:
        """Send all of the data over a blocking socket."""
        rest = bytearray(data)
        while rest:
            del rest[: self.send(rest)]

    def recv(self, most: int, /) -> bytes:
        """Read up to `most` bytes from the socket, and return the data of the records that this completes.

        Returns nothing if the other end is closed. Raises BlockingIOError without a whole record, and ConnectionError.
        """
        if not (came := self._socket.recv(most)):
            return b""
        self._received += came
        data = bytearray()
        while (piece := self._next_piece()) is not None:
            data += piece
        if not data:
            raise BlockingIOError
        return bytes(data)

    def close(self) -> None:
        """Close the socket."""
        self._socket.close()

    def _next_piece(self) -> bytes | None:
        if len(self._received) < _HEAD.size:
            return None
        mark, length = _HEAD.unpack_from(self._received)
        if mark != MARK:
            raise UndecryptableError
        end = _HEAD.size + length
        if len(self._received) < end:
            return None
        piece = self._cipher.decrypt(bytes(self._received[_HEAD.size : end]), _CONTEXT)
        if piece is None:
            raise UndecryptableError
        del self._received[:end]
        return piece
