"""Report a failure in a node's name, where its firmware cannot: the node's own container or emulator does not start."""

from __future__ import annotations

import contextlib
import os
import socket
from collections.abc import Iterable
from typing import Final

from gossamer.link.cipher import LinkCipher
from gossamer.spec.constants import COORDINATOR, CORE_ERRORS, MTU_MIN, NONCE_BYTES, MessageType
from gossamer.spec.messages import Failure
from gossamer.spec.wire import cobs_encode, fragment_message, pack_frame
from gossamer.twin_emu.clusters.encrypted_line import EncryptedLine

_TEXT_BYTES: Final = 512  # As many as the firmware's last words.
_WAIT_S: Final = 1.0


def report_failure(nodes: Iterable[int], host: str, port: int, key: bytes, text: str) -> None:
    """Send an ERROR for each node, if the gateway can be reached. Its frames are small enough for every experiment."""
    short = text.encode()[:_TEXT_BYTES].decode(errors="ignore")
    with contextlib.suppress(OSError):
        for node in nodes:
            payload = Failure(os.urandom(NONCE_BYTES), CORE_ERRORS["OK"][0], short).pack()
            frames = fragment_message(MessageType.ERROR, node, COORDINATOR, 0, 1, payload, MTU_MIN, auth=True)
            with socket.create_connection((host, port), _WAIT_S) as connection:
                line = EncryptedLine(connection, LinkCipher(key))
                line.sendall(b"".join(b"\0" + cobs_encode(pack_frame(frame, key)) + b"\0" for frame in frames))
