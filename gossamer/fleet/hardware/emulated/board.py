"""Run one board in the emulator, and the same board on the PC beside it.

firmware/port/esp_idf/emulator/gossamer_emulator/gs_host.h has the other end of the line.
"""

from __future__ import annotations

import struct
import subprocess
import threading
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from itertools import zip_longest
from pathlib import Path
from typing import Final

from gossamer.crashes.reports import Fault
from gossamer.errors import RunError
from gossamer.fleet.hardware.emulated import console
from gossamer.fleet.hardware.emulated.emulator import CONSOLE
from gossamer.fleet.hardware.emulated.project import ChipProgram
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.traces.trace import Trace
from gossamer.fleet.twin.boards import Board, Message, event_of
from gossamer.util.appending import append_bytes

_FRAMES: Final = "frames.bin"
_ERRORS: Final = "qemu.log"
_WORD: Final = struct.Struct("<I")
_PAUSE: Final = Line.PAUSE.pack()
_COMPARED: Final = {
    Line.WINDOW.code: "answer",
    Line.VERDICT.code: "verdict",
    Line.ANSWER.code: "answer to a question",
    Line.ROUND.code: "round",
    Line.LABEL.code: "lesson",
    Line.PIN.code: "change of an output",
    Line.FRAME.code: "frame",
}
_WHY_DIFFERENT: Final = (
    "look for uninitialized memory, code under ESP_PLATFORM, or a CONFIG_FREERTOS_HZ other than 1000"
)
_LOOK_S: Final = 0.2
_SILENT_S: Final = 600.0  # The chip's own watchdogs end a step long before, so only a stuck emulator reaches this.
_STEP_OUTPUT_BYTES: Final = 16 << 20
_TAIL_BYTES: Final = 1 << 16


@dataclass
class Margins:
    """The least free bytes of a board's heap and stacks, and how many of its answers have equalled the PC's."""

    heap_bytes: int | None = None
    stack_bytes: dict[str, int] = field(default_factory=dict)
    equal_answers: int = 0

    def note(self, task: str, free_bytes: int) -> None:
        """Take a measurement; that of the heap has no task."""
        if task:
            self.stack_bytes[task] = min(free_bytes, self.stack_bytes.get(task, free_bytes))
        else:
            self.heap_bytes = free_bytes if self.heap_bytes is None else min(free_bytes, self.heap_bytes)


class ChipBoard(Board):
    """A board in Espressif's QEMU. Its `double` on the PC gets the same input, and must give the same output."""

    def __init__(self, number: int, folder: Path, trace: Trace, program: ChipProgram, *, is_compared: bool) -> None:
        super().__init__(number, folder, trace)
        self.program = program
        self.double = Board(number, folder, trace) if is_compared else None
        self.margins = Margins()
        self._step: Iterator[Message] = iter(())
        self._step_ms = (0, 0)  # The present step's beginning and end.
        self._booted_ms = 0  # The times in the log count from here.
        self._waiting_since_s: float | None = None
        self._read_bytes = 0  # So much of the console has been passed on.
        self._has_started = False
        self._last_line = ""
        self._ending: Fault | None = None  # The reason why the emulator was ended, if the console does not give it.

    def boot(self, ms: int) -> None:
        """Start the emulator, with the flash as it is."""
        self.starts += 1
        (self.folder / _FRAMES).write_bytes(b"")
        (self.folder / CONSOLE).touch()
        self._read_bytes = (self.folder / CONSOLE).stat().st_size
        self._has_started = False
        self._step_ms = (ms, ms)
        self._booted_ms = ms
        start = self.starts << 16 | self.number
        # Without a seed, QEMU asks libgcrypt at each of esp_random's many reads, which makes a start take far longer.
        command = [*self.program.command, "-seed", str(start)]
        with (self.folder / _ERRORS).open("ab") as errors:
            self.process = subprocess.Popen(
                command, cwd=self.folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors
            )
        super().say([Line.START.pack(number=start, ms=ms)])
        threading.Thread(target=self._watch, args=(self.process,), daemon=True).start()

    def cut(self) -> None:
        """End the emulator and the double, at once."""
        super().cut()
        if self.double is not None:
            self.double.cut()

    def say(self, messages: Sequence[Message]) -> None:
        """Begin a step, whose last message gives its end. Frames wait in a file, so they take none of the heap."""
        if frames := b"".join(_WORD.pack(len(data)) + data for kind, data in messages if kind == Line.FRAME.code):
            append_bytes(self.folder / _FRAMES, frames)
        super().say([message for message in messages if message[0] != Line.FRAME.code])
        (until_ms,) = Line.GO.unpack(messages[-1][1])
        self._step_ms = (self._step_ms[1], until_ms)
        self._step = self._finish_step(messages)

    def hear(self) -> Message:
        """Return the next message of this step. Raises RunError: the board has a fault, or differs from its double."""
        return next(self._step)

    def await_callbacks(self, ms: int) -> None:
        """Let the double show whether the waiting callbacks return, which the emulator would take minutes for."""
        if self.double is not None:
            self.double.await_callbacks(ms)

    def _finish_step(self, given: Sequence[Message]) -> Iterator[Message]:
        said, fault = self._listen()
        yield from self._new_lines()
        if fault is not None:
            raise self._error(fault)
        has_failed = any(kind == Line.FAILED.code for kind, _ in said)
        if self.double is not None and not has_failed:
            self.double.say(given)  # Only now, so that a fault which both have is reported with the chip's backtrace.
            self._compare(said, list(iter(self.double.hear, _PAUSE)))
        for kind, data in said:
            yield kind, (data + self._last_line.partition(": ")[2].encode() if kind == Line.FAILED.code else data)
        yield _PAUSE

    def _listen(self) -> tuple[list[Message], Fault | None]:
        """Return the chip's messages up to its pause, or up to a fault."""
        said: list[Message] = []
        self._waiting_since_s = time.monotonic()
        try:
            for kind, data in iter(self._read, _PAUSE):
                if kind == Line.FAULT.code:
                    task, what = data.decode("utf-8", "replace").split("\0")
                    problem, _, fix = what.partition("; ")
                    return said, Fault(
                        f"task {task!r} {problem}", fix or None, console.backtrace_of(self._tail(), task)
                    )
                if kind == Line.MARGIN.code:
                    self.margins.note(data[_WORD.size :].decode("utf-8", "replace"), *_WORD.unpack_from(data))
                else:
                    said.append((kind, data))
        except RunError as error:
            errors = console.last_lines(console.plain((self.folder / _ERRORS).read_bytes()[-_TAIL_BYTES:]))
            ending = Fault(f"{error.what.replace('its program', 'the emulator')}: {errors or self._last_line}")
            return said, console.find_fault(self._tail()) or self._ending or ending
        finally:
            self._waiting_since_s = None
        return said, None

    def _watch(self, process: subprocess.Popen[bytes]) -> None:
        """End an emulator that will never reach its pause, so that reading its line ends."""
        while process.poll() is None:
            time.sleep(_LOOK_S)
            if (since_s := self._waiting_since_s) is None or process is not self.process:
                continue
            if (self.folder / CONSOLE).stat().st_size - self._read_bytes > _STEP_OUTPUT_BYTES:
                self._ending = Fault("prints without end", "call vTaskDelay with at least one tick in its loop")
            elif time.monotonic() - since_s > _SILENT_S:
                self._ending = Fault(f"the emulator hangs after: {console.last_lines(self._tail())}")
            if self._ending is not None or console.has_stopped(self._tail()):
                process.kill()

    def _tail(self) -> str:
        """Return the end of what the chip has printed in this step; a reset within it shows as a second start."""
        with (self.folder / CONSOLE).open("rb") as file:
            file.seek(max(self._read_bytes, file.seek(0, 2) - _TAIL_BYTES))
            text = console.plain(file.read())
        return f"rst:0x1 (POWERON)\n{text}" if self._has_started else text

    def _new_lines(self) -> Iterator[Message]:
        """Yield the whole lines that the application has printed since the last step."""
        with (self.folder / CONSOLE).open("rb") as file:
            file.seek(self._read_bytes)
            output = file.read(_STEP_OUTPUT_BYTES)
        output = output[: output.rfind(b"\n") + 1]
        self._read_bytes += len(output)
        text = console.plain(output)
        if not self._has_started:
            _, found, text = text.partition(console.STARTED)
            self._has_started = bool(found)
        ms, end_ms = self._step_ms
        for logged_ms, line in console.log_lines(text):
            ms = min(max(ms, self._booted_ms + (logged_ms or 0)), end_ms)
            self._last_line = line
            yield Line.TEXT.code, _WORD.pack(ms) + line.encode()

    def _compare(self, on_chip: Sequence[Message], on_pc: Sequence[Message]) -> None:
        for kind, name in _COMPARED.items():
            chip, pc = ([data for told, data in said if told == kind] for said in (on_chip, on_pc))
            for first, second in zip_longest(chip, pc):
                if first != second:
                    what = f"its {name} differs: {_show(kind, first)} on the chip, and {_show(kind, second)} on the PC"
                    raise self._error(Fault(what, _WHY_DIFFERENT))
        self.margins.equal_answers += sum(kind == Line.WINDOW.code for kind, _ in on_chip)

    def _error(self, fault: Fault) -> RunError:
        what = console.explain(fault, self.program.symbols)
        where = f"board {self.number} ({self.trace.name}) at {self._step_ms[1] / 1000:g} s"
        return RunError(f"{what}\n  its console is in {self.folder / CONSOLE}", where)


def _show(kind: bytes, data: bytes | None) -> str:
    if data is None:
        return "none"
    if kind == Line.FRAME.code:
        return f"{len(data)} bytes that end with {data[-4:].hex()}"
    event = event_of(0, kind.decode(), data)
    return f"{(*event.values, *event.more)} at {event.ms} ms"
