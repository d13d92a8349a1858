"""Speak the owner's part of a release's delivery (SPEC.md 15.20); whoever has the frames carries them."""

from __future__ import annotations

import hmac
import struct
from collections import Counter
from dataclasses import dataclass
from typing import Final

from gossamer.fleet.folder.releases.signing import Parcel
from gossamer.fleet.protocol.owner import claims_to_be_here
from gossamer.fleet.protocol.sealing import seal, unseal
from gossamer.spec.constants import (
    COORDINATOR,
    HEADER_BYTES,
    HERE_NO_RELEASE,
    HERE_RELEASE_AT,
    HERE_VERSION,
    RELEASE_PIECE_BYTES,
    RELEASE_WINDOW,
    TAG_BYTES,
    Delivery,
    OwnerType,
    Verdict,
)
from gossamer.spec.errors import FrameError
from gossamer.spec.wire import Frame, Header, pack_frame, parse_frame

_STATUS: Final = struct.Struct("<BB3I4H")
_REQUEST: Final = struct.Struct("<BBI")  # kind, layer, offset; a piece begins in the same way
_SAMPLES_AT: Final = HEADER_BYTES + 12  # in HERE
_AGAIN_MS: Final = 1000
_UNDER_WAY: Final = (Verdict.NONE, Verdict.RECEIVING, Verdict.ON_TRIAL)


def release_key(fleet_key: bytes) -> bytes:
    """Return the key that tags and encrypts frames about releases, whatever model a board has."""
    return hmac.digest(fleet_key, b"release", "sha256")


@dataclass(frozen=True)
class Status:
    """Hold what a board runs, and its verdict on the release in question with the scores of its trial."""

    verdict: Verdict
    running: int
    image_crc: int
    room_bytes: int
    right_before: int
    asked_before: int
    right: int
    asked: int

    @property
    def is_final(self) -> bool:
        """Tell whether the board has accepted or refused the release."""
        return self.verdict not in _UNDER_WAY


class Courier:
    """Ask boards about a release, and offer it to those in `tickets` until each has accepted or refused it."""

    def __init__(self, fleet_key: bytes, parcel: Parcel) -> None:
        self.parcel = parcel
        self.tickets: dict[int, bytes] = {}
        self.statuses: dict[int, Status] = {}
        # From HERE, which is read unchecked because its key depends on a board's model.
        self.samples: dict[int, int] = {}
        self.need_cable: set[int] = set()
        self.sent_bytes: Counter[int] = Counter()
        self.ms = 0
        self.progress_ms = 0  # when a board last came further
        self._key = release_key(fleet_key)
        self._asked_ms: dict[int, int] = {}
        self._reached: dict[int, tuple[int, int]] = {}  # layer and offset of a board's last request
        self._outbox: list[tuple[int, bytes]] = []

    def hear(self, ms: int, data: bytes) -> bool:
        """Take a frame; return whether it is of use."""
        if len(data) >= HEADER_BYTES + HERE_RELEASE_AT and claims_to_be_here(board := Header.of(data).src, data):
            self.samples[board] = int.from_bytes(data[_SAMPLES_AT : _SAMPLES_AT + 4], "little")
            release = data[HEADER_BYTES + HERE_RELEASE_AT : -TAG_BYTES][:4]
            takes_releases = len(release) == 4 and int.from_bytes(release, "little") != HERE_NO_RELEASE
            here_format = int.from_bytes(data[HEADER_BYTES : HEADER_BYTES + 4], "little")
            if takes_releases and here_format == HERE_VERSION:  # Earlier firmware takes only unencrypted releases.
                self.need_cable.discard(board)
            else:
                self.need_cable.add(board)
            return True
        try:
            frame = parse_frame(data, self._key)
        except FrameError:
            return False
        if (frame.type, frame.dst, frame.round) != (OwnerType.RELEASE, COORDINATOR, self.parcel.number):
            return False
        board, payload = frame.src, unseal(frame, self._key)
        if len(payload) >= _STATUS.size and payload[0] == Delivery.STATUS and payload[1] in set(Verdict):
            _, verdict, *words = _STATUS.unpack_from(payload)
            status = Status(Verdict(verdict), *words)
            self.progress_ms = self.progress_ms if status == self.statuses.get(board) else ms
            self.statuses[board] = status
        elif len(payload) == _REQUEST.size and payload[0] == Delivery.REQUEST and board in self.tickets:
            self._serve(ms, board, *_REQUEST.unpack(payload)[1:])
        return True

    def tick(self, ms: int) -> list[tuple[int, bytes]]:
        """Return the frames that are due, each with its board."""
        self.ms = ms
        for board in sorted(self.samples.keys() - self.need_cable):
            status, ticket = self.statuses.get(board), self.tickets.get(board)
            is_wanted = status is None or (ticket is not None and not status.is_final)
            if is_wanted and ms >= self._asked_ms.get(board, ms - _AGAIN_MS) + _AGAIN_MS:
                self._asked_ms[board] = ms
                self._send(board, bytes([Delivery.OFFER]) + ticket if ticket else bytes([Delivery.QUERY]))
        frames, self._outbox = self._outbox, []
        return frames

    def _serve(self, ms: int, board: int, layer: int, begin: int) -> None:
        data = self.parcel.layers[layer] if layer < len(self.parcel.layers) else b""
        self.progress_ms = self.progress_ms if (layer, begin) == self._reached.get(board) else ms
        self._reached[board] = layer, begin
        for offset in range(begin, len(data), RELEASE_PIECE_BYTES)[:RELEASE_WINDOW]:
            piece = data[offset : offset + RELEASE_PIECE_BYTES]
            self.sent_bytes[board] += len(piece)
            self._send(board, _REQUEST.pack(Delivery.PIECE, layer, offset) + piece)

    def _send(self, board: int, payload: bytes) -> None:
        way = OwnerType.RELEASE, COORDINATOR, board
        frame = Frame(*way, self.parcel.number, 0, seal(*way, payload, self._key))
        self._outbox.append((board, pack_frame(frame, self._key)))
