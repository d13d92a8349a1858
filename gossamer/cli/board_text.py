"""Show the lines of a program that sends no frames, such as a sketch, in `gossamer board monitor`."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Final

from gossamer.crashes.explaining import CrashWatcher
from gossamer.hil.listen import Voice
from gossamer.spec.constants import MTU_MAX

_ENDS_IN_TEXT: Final = re.compile(rb"(?:\A|\n)[^\x00-\x08\n-\x1a]+[\r\n]+\Z")
_NOT_TEXT: Final = re.compile(r"\x1b\[[0-9;]*[A-Za-z]|[\x00-\x08\x0b-\x1f\x7f-\x9f\ufffd]")


class TextVoice(Voice):
    """A voice whose lines do not wait for the zero byte that ends a frame, unless the board has said HELLO."""

    _unended = b""

    def __post_init__(self) -> None:
        super().__post_init__()
        self._crashes = CrashWatcher([Path()])

    def take_lines(self) -> list[str]:
        """Return the lines that were completed since the last call, with the explanation of any crash."""
        ended, newline, self.words = self.words.rpartition("\n")
        return self._crashes.annotate(ended + newline).split("\n")[:-1]

    def hear(self, data: bytes, key: bytes | None) -> None:
        """Take the bytes that have arrived."""
        ended, zero, self._unended = (self._unended + data).rpartition(b"\0")
        super().hear(ended + zero, key)
        lines = self._unended[: self._unended.rfind(b"\n") + 1]
        if self.hello is None and _ENDS_IN_TEXT.search(lines):
            self.words += _NOT_TEXT.sub("", lines.decode(errors="replace"))
            self._unended = self._unended[len(lines) :]
        elif len(self._unended) > MTU_MAX:
            super().hear(self._unended, key)
            self._unended = b""
