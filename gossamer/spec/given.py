"""The blocks GIVEN and COMMANDS: what a board knows at its first start (SPEC.md 15.21, 15.22).

ESPHome loads this module by its path, so it imports only the standard library.
"""

import struct
from collections.abc import Sequence
from typing import Final, NamedTuple, Self

Row = tuple[int, bytes]  # A label and its features.
_COUNTS: Final = struct.Struct("<2I")


class GivenRows(NamedTuple):
    """Examples that count as lessons, and the prototypes of the wordings of typed commands."""

    examples: Sequence[Row] = ()
    wordings: Sequence[Row] = ()

    def pack(self) -> bytes:
        """Return the block's content, which is empty if there are no rows."""
        rows = [*sorted(self.examples), *sorted(self.wordings, key=lambda row: row[0])]
        if not rows:
            return b""
        content = b"".join(bytes([label]) + features for label, features in rows)
        return _COUNTS.pack(len(self.examples), len(self.wordings)) + content + bytes(-len(content) % 4)

    @classmethod
    def parse(cls, block: bytes, features: int) -> Self:
        """Read the content of a block, or of none."""
        examples, wordings = _COUNTS.unpack_from(block) if block else (0, 0)
        starts = (_COUNTS.size + number * (1 + features) for number in range(examples + wordings))
        rows = [(block[start], block[start + 1 : start + 1 + features]) for start in starts]
        return cls(rows[:examples], rows[examples:])


class CommandRules(NamedTuple):
    """When a board obeys a command: its lead over other classes, and the texts of rivals and of the wake word."""

    margin: float = 0.0
    rivals: Sequence[bytes] = ()
    wake_words: Sequence[bytes] = ()

    def pack(self) -> bytes:
        """Return the content of the block COMMANDS, which is empty if there are no rules."""
        if not any(self):
            return b""
        texts = b"".join([*self.rivals, *self.wake_words])
        return struct.pack("<f2I", self.margin, len(self.rivals), len(self.wake_words)) + texts + bytes(-len(texts) % 4)
