"""Ask boards to forget what one of them was taught (SPEC.md 15.8).

Only a board that has received a sample since the forgotten one was last erased can withdraw it, so all boards that are
online are asked.
"""

from __future__ import annotations

import struct
from typing import Final

from gossamer.fleet.protocol.owner import Here, Owner
from gossamer.spec.constants import Ask, Note

_FORGOTTEN: Final = struct.Struct("<II")  # the board, and the samples that were withdrawn
_ASK_AGAIN_MS: Final = 2000


class Forgetter:
    """Ask every board that is there, again and again, until it confirms. One is enough: boards pass it on."""

    def __init__(self, key: bytes, board: int) -> None:
        self.there: dict[int, Here] = {}
        self.withdrawn: dict[int, int] = {}  # samples, by the board that confirmed
        self._owner, self._board = Owner(key), board
        self._asked_ms: dict[int, int] = {}

    def hear(self, ms: int, frame: bytes) -> bool:
        """Take a frame; return whether it is one of this fleet's. Raises RunError."""
        heard = self._owner.hear(ms, frame)
        if heard is None:
            return False
        if heard.here is not None:
            self.there[heard.board] = heard.here
        for _, kind, data in heard.told:
            if kind is Note.FORGOTTEN and len(data) == _FORGOTTEN.size and heard.board in self._asked_ms:
                board, samples = _FORGOTTEN.unpack(data)
                if board == self._board:
                    self.withdrawn.setdefault(heard.board, samples)
        return True

    def tick(self, ms: int) -> list[tuple[int, bytes]]:
        """Return frames for the boards that are due to be asked."""
        waiting = sorted(self.there.keys() - self.withdrawn.keys())
        due = [board for board in waiting if ms >= self._asked_ms.get(board, ms - _ASK_AGAIN_MS) + _ASK_AGAIN_MS]
        self._asked_ms |= dict.fromkeys(due, ms)
        about = struct.pack("<H", self._board)
        return [(board, self._owner.ask(board, self.there[board], Ask.FORGET, about)) for board in due]
