"""Exchange messages with the process of one board on this PC (firmware/port/pc/gs_line.h)."""

from __future__ import annotations

import struct
import subprocess
import zlib
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import Final, cast

from gossamer.errors import RunError, describe_ending
from gossamer.fleet.folder.folder import JOURNAL
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.protocol.sealing import serve
from gossamer.fleet.traces.trace import Trace
from gossamer.fleet.twin.crashes import crash_error
from gossamer.fleet.twin.heap import Shortage

Message = tuple[bytes, bytes]  # The code of a member of `Line`, and the data.
STEP_MS: Final = 250  # frames are under way for up to so long; boards go on side by side meanwhile
_OF_PROCESS: Final = {
    kind.code
    for kind in (Line.ERROR, Line.CRASH, Line.SLOW, Line.WAITS, Line.ERASED, Line.JOURNAL_ERASED, Line.SHORTAGE)
}
_AEAD: Final = Line.AEAD.code
PAUSE: Final = Line.PAUSE.pack()
_HEAD: Final = struct.Struct("<cI")
_PAUSE_HEAD: Final = _HEAD.pack(Line.PAUSE.code, 0)


@dataclass
class Board:
    """Hold one running board."""

    number: int
    folder: Path
    trace: Trace
    process: subprocess.Popen[bytes] | None = None
    starts: int = 0
    sent_crc: int = 0  # of all its frames so far
    coming: list[bytes] = field(default_factory=list)  # frames, for the next step
    calls: list[Message] = field(default_factory=list)  # that it told, and nobody took yet
    is_double: bool = False  # it gets the results of the cipher with the calls of the board that it repeats
    inputs: dict[int | Line | None, Message] = field(default_factory=dict)  # Held pins, the device, and a played trace.
    unsent_inputs: list[Message] = field(default_factory=list)
    on_slow: Callable[[], None] = lambda: None  # It is called when a task has computed for long.
    waiting_since_ms: set[int] = field(default_factory=set)  # When the callbacks that are waiting were called.
    device_messages: list[Message] = field(default_factory=list)  # They wait here for the audit of its driver.
    has_device: bool = True  # Its simulated device is neither unplugged nor stalled.
    gaps: int = 0  # Writes to flash have cost it readings so often, or would have if it were timed.
    # A timed board counts its erases over all starts: by the sector of flash.bin, and in all for the journal's ring.
    erases: Counter[int] = field(default_factory=Counter)
    journal_erases: int = 0
    shortages: list[Shortage] = field(default_factory=list)  # The first of each start, if it had any.

    def say(self, messages: Sequence[Message]) -> None:
        """Write to its line; if its program has ended, `hear` says so."""
        assert self.process is not None and self.process.stdin is not None
        self.waiting_since_ms.clear()  # The next pause reports them again.
        line = self.process.stdin
        try:
            for kind, data in messages:
                line.write(_HEAD.pack(kind, len(data)) + data)
            line.flush()
        except OSError:  # a broken pipe, which Windows calls an invalid argument
            pass

    def hear(self) -> Message:
        """Wait for the next message of its line, and be its cipher meanwhile. Raises RunError: it has ended."""
        while (message := self._read())[0] == _AEAD:
            job, data = message[1], self._read()[1]
            self.sent_crc = zlib.crc32(job + data, self.sent_crc)
            if not self.is_double:
                self.say([(_AEAD, serve(job, data))])
        return message

    def _read(self) -> Message:
        assert self.process is not None and self.process.stdout is not None
        line = self.process.stdout
        while len(head := line.read(_HEAD.size)) == _HEAD.size:
            if head == _PAUSE_HEAD:
                return PAUSE
            kind, length = _HEAD.unpack(head)
            if kind not in _OF_PROCESS:
                return kind, line.read(length)
            self._attend(self.process, kind, line.read(length))
        raise RunError(f"its program {describe_ending(self.process.wait())}", self._where, "see its output above")

    def _attend(self, process: subprocess.Popen[bytes], kind: bytes, data: bytes) -> None:
        """Act on a message that concerns only the board's process. Raises RunError."""
        if kind == Line.ERROR.code:
            raise RunError(data.decode("utf-8", "replace"), self._where)
        if kind == Line.CRASH.code:
            raise crash_error(data, process.wait(), Path(cast("list[str]", process.args)[0]), self._where)
        if kind == Line.SLOW.code:
            self.on_slow()
        elif kind == Line.ERASED.code:
            self.erases.update(Line.ERASED.unpack(data))
        elif kind == Line.JOURNAL_ERASED.code:
            self.journal_erases += 1
        elif kind == Line.SHORTAGE.code and data:
            self.shortages.append(Shortage.unpack(data))
        elif kind == Line.SHORTAGE.code:
            self.shortages.pop()
        else:
            self.waiting_since_ms.update(Line.WAITS.unpack(data))

    @cached_property
    def _journal(self) -> Path:
        return self.folder / JOURNAL

    @property
    def _where(self) -> str:
        return f"board {self.number} ({self.trace.name})"

    def await_callbacks(self, ms: int) -> None:
        """Run on alone from a time, unrecorded, until the waiting callbacks return. Raises RunError if one does not."""
        awaited = set(self.waiting_since_ms)
        while self.process is not None and awaited & self.waiting_since_ms:
            ms += STEP_MS
            self.say([Line.GO.pack(until_ms=ms)])
            if any(kind == Line.RESET.code for kind, _ in iter(self.hear, PAUSE)):
                return

    def cut(self) -> None:
        """End its program, at once."""
        if self.process is not None:
            self.process.kill()
            self.process.wait()
            for stream in (self.process.stdin, self.process.stdout):
                if stream is not None:
                    with suppress(OSError):  # of what an ended program never read
                        stream.close()
        self.process = None
        self.coming.clear()
