"""Hear what boards tell their owner, and ask them (SPEC.md 15.5, 15.8); whoever has the frames carries them."""

from __future__ import annotations

import struct
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from gossamer.fleet.protocol.journal import Entry, Joiner
from gossamer.fleet.protocol.sealing import unseal
from gossamer.spec.constants import (
    COORDINATOR,
    HEADER_BYTES,
    HERE_VERSION,
    NONCE_BYTES,
    SEALED,
    Ask,
    MessageType,
    OwnerType,
    Trouble,
)
from gossamer.spec.errors import FrameError
from gossamer.spec.wire import Frame, Header, pack_frame, parse_frame
from gossamer.util.formats import check_format

TROUBLES: Final = {
    Trouble.SENSOR: "silent sensor",
    Trouble.TWIN: "another board has its number",
    Trouble.SAMPLES: "flash keeps no samples",
    Trouble.DAMAGED: "stored samples were damaged",
    Trouble.CHECKPOINTS: "flash keeps no checkpoints",
    Trouble.FULL: "store is full, so old samples give way",
    Trouble.CROWDED: "too many boards teach",
    Trouble.ONE_CLASS: "all samples are of one class",
    Trouble.AT_REST: "learned a machine that was off",
    Trouble.WAITING: "waits for the machine to run",
    Trouble.SATURATED: "sensor saturates",
    Trouble.STUCK: "sensor is stuck",
    Trouble.MOVED: "sensor has turned or fallen off",
    Trouble.CIPHER: "cannot encrypt, so it shares nothing",
    Trouble.STRANGER: "hears another fleet",
    Trouble.ACTIONS: "another board has different shared outputs",
    Trouble.UNMERGED: "cannot merge its weights with all teachers",
    Trouble.NONSENSE: "a neighbour sends nonsense",
    Trouble.RATE: "audio at a wrong sample rate",
    Trouble.CLIPPED: "clipped audio",
    Trouble.DARK: "too dark",
    Trouble.NEW_LIGHT: "needs lessons in this light",
    Trouble.BLOCKED: "view is blocked or unlike every lesson",
    Trouble.RULES: "its rules made a mistake",
}
_HERE: Final = struct.Struct(f"<6I{NONCE_BYTES}s")
_PIECE_NONCE: Final = slice(11, 11 + NONCE_BYTES)  # SPEC.md 15.7


@dataclass(frozen=True)
class Here:
    """Hold what a board says of itself every minute."""

    format: int
    image_crc: int
    rounds: int
    samples: int
    trouble: int
    ask_seq: int
    nonce: bytes


@dataclass(frozen=True)
class Heard:
    """Hold what a frame of a board came to: HERE, notes that it tells, or a piece of its journal."""

    board: int
    here: Here | None = None
    told: tuple[Entry, ...] = ()
    piece: bytes | None = None
    is_replayed: bool = False  # then it says nothing about the board


def claims_to_be_here(board: int, data: bytes) -> bool:
    """Tell whether bytes have the form of a board's HERE, whatever their tag."""
    if len(data) < HEADER_BYTES:
        return False
    head = Header.of(data)
    return (head.type, head.src, head.frame_bytes) == (MessageType.HELLO, board, len(data))


class Owner:
    """Read and write frames with the boards' key."""

    def __init__(self, key: bytes) -> None:
        self._key = key
        self._joiners: dict[int, Joiner] = {}
        self._newest: dict[tuple[int, bytes], dict[int, int]] = {}  # sequence numbers, by board and nonce, and by type

    def hear(self, ms: int, data: bytes) -> Heard | None:
        """Read a frame; None: it is none of this fleet's. Raises RunError: the board is newer than this gossamer."""
        try:
            frame = parse_frame(data, self._key)
        except FrameError:
            return None
        board = frame.src
        payload = bytes(frame.payload)
        if (joiner := self._joiners.get(board)) is None:
            joiner = self._joiners[board] = Joiner(Path(f"board {board}"))
        if frame.type == MessageType.HELLO and len(payload) >= _HERE.size:
            here = Here(*_HERE.unpack_from(payload))
            check_format(here.format, HERE_VERSION, joiner.where)
            return Heard(board, here=here) if self._is_new(frame, here.nonce) else Heard(board, is_replayed=True)
        if frame.type not in (OwnerType.TELL, OwnerType.JOURNAL):
            return None
        if payload[:1] == bytes([SEALED]) and not (payload := unseal(frame, self._key)):
            return None
        if not self._is_new(frame, payload[_PIECE_NONCE]):
            return Heard(board, is_replayed=True)
        if frame.type == OwnerType.TELL:
            return Heard(board, told=tuple(joiner.take(ms, payload)))
        return Heard(board, piece=payload)

    def ask(self, board: int, here: Here, what: Ask, about: bytes = b"") -> bytes:
        """Return the frame that asks a board, once, after its last HERE; FORGET is `about` a board, a u16."""
        frame = Frame(OwnerType.ASK, COORDINATOR, board, 0, here.ask_seq + 1, here.nonce + bytes([what]) + about)
        return pack_frame(frame, self._key)

    def _is_new(self, frame: Frame, nonce: bytes) -> bool:
        """Note a frame; a board numbers all frames for its owner consecutively from each start, which the nonce names.

        Types are compared separately, because a retained HERE can arrive after newer frames of another topic. The
        first HERE of a start also rules out all earlier pieces, which were sent before anybody listened here.
        """
        newest = self._newest.setdefault((frame.src, nonce), {})
        if frame.seq <= newest.get(frame.type, -1):
            return False
        if frame.type == MessageType.HELLO and frame.type not in newest:
            newest |= {kind: max(frame.seq, newest.get(kind, 0)) for kind in (OwnerType.TELL, OwnerType.JOURNAL)}
        newest[frame.type] = frame.seq
        return True
