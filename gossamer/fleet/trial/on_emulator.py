"""Run a fleet on emulated processors, beside the same fleet on this PC, and count instructions.

Each board runs on this PC with the user's application, and has a double on an emulated processor. The double receives
the same sensor readings and the same calls from the application, so it must give the same results. Doubles have their
own flash, and receive frames only from other doubles.

The counts leave out the waits for flash and network.
"""

from __future__ import annotations

import os
import struct
import subprocess
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Self

from gossamer import toolchain
from gossamer.errors import RunError
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.traces.trace import Trace
from gossamer.fleet.twin.boards import Air, Board, Event, Message
from gossamer.link.processes import die_with
from gossamer.native import FIRMWARE, core_sources
from gossamer.native._build import fleet_sources
from gossamer.spec.constants import PHASES
from gossamer.spec.fronts.tables import RATE_HZ
from gossamer.toolchain import BARE, COUNTED, INSTRUCTIONS_A_CYCLE, MACHINE, Image, find_emulator
from gossamer.twin_emu.firmware import PORT, RUN_TIME

_WORK: Final = (*PHASES, "window", "pilot")


@dataclass(frozen=True)
class Costs:
    """Tell the memory of a board, and the instructions of the longest piece of each kind of work that there was."""

    memory_bytes: int
    instructions: dict[str, int]
    listening: int | None = None  # instructions per second of sound, from the samples to the answers


def board_image(rules: Sequence[Path] = ()) -> Image:
    """Build (once per machine) a board of a fleet as a bare-metal program.

    `rules` are the generated files of the fleet's rules and backbone. Raises ToolchainError.
    """
    own = [*fleet_sources(with_api=False), BARE / "gs_flash.c", FIRMWARE / "port/xtensa_fleet/main.c"]
    include = [BARE, *(FIRMWARE / name for name in ("fleet", "fleet/include", "port/pc"))]
    sources = [*RUN_TIME, *core_sources(), *own, *rules]  # The vectors jump into RUN_TIME, and a jump reaches 128 KB.
    symbols = {"GS_CODE_BYTES": (384 if rules else 310) * 1024}  # under ESP-IDF it runs from flash
    return toolchain.build_cached(
        toolchain.find(), sources, PORT / "link.ld", "gossamer-board.elf", include=include, symbols=symbols
    )


class EmulatedAir(Air):
    """Run boards and their doubles; raise RunError as soon as a frame, a report or an answer differs in a bit."""

    _options = ("calls",)

    def __init__(
        self, program: Path, image: bytes, key: bytes, traces: Sequence[Trace], folder: Path, rules: Sequence[Path] = ()
    ) -> None:
        super().__init__(program, image, key, traces, folder)
        self._rules = rules
        self.doubles = [
            Board(board.number, folder / "state" / str(board.number), board.trace, is_double=True)
            for board in self.boards
        ]
        self._unread = [deque[bytes]() for _ in self.boards]  # a board may rest for longer than a short step

    def __enter__(self) -> Self:
        command = [find_emulator(), *MACHINE, *COUNTED, "-display", "none", "-monitor", "none", "-serial", "stdio"]
        command += ["-no-reboot", "-kernel", str(board_image(self._rules).elf)]
        try:
            for double in self.doubles:
                double.process = subprocess.Popen(
                    command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, preexec_fn=die_with(os.getpid())
                )
                double.hear()  # it listens
            return super().__enter__()
        except BaseException:
            self.__exit__()
            raise

    def __exit__(self, *_: object) -> None:
        super().__exit__()
        for double in self.doubles:
            double.cut()

    def stop(self, board: Board) -> None:
        """Take the power of a board and of its double."""
        super().stop(board)
        self.doubles[board.number].coming.clear()
        self._unread[board.number].clear()

    def costs(self, board: int) -> Costs:
        """Return what a board took so far."""
        self.doubles[board].say([(Line.COSTS.code, bytes(4))])
        memory_bytes, *cycles, samples, heard = struct.unpack(f"<{2 + len(_WORK)}IQ", self.doubles[board].hear()[1])
        counts = {name: round(INSTRUCTIONS_A_CYCLE * count) for name, count in zip(_WORK, cycles, strict=True) if count}
        return Costs(memory_bytes, counts, round(INSTRUCTIONS_A_CYCLE * heard * RATE_HZ / samples) if samples else None)

    def _hand(self, number: int, frame: bytes) -> None:
        super()._hand(number, frame)
        if self.boards[number].process is not None:
            self.doubles[number].coming.append(frame)

    def _step(self) -> list[Event]:
        events = super()._step()
        running = [self.doubles[board.number] for board in self.boards if board.process is not None]
        answers = self._let_go(running, self._calls, lambda ms, frame: None)
        for double in running:
            here, there = (
                [e for e in told if e.board == double.number and e.kind in (Line.WINDOW, Line.ANSWER)]
                for told in (events, answers)
            )
            if repr(here) != repr(there) or double.sent_crc != self.boards[double.number].sent_crc:  # NaN is NaN
                raise RunError(
                    f"gives different results on the emulated processor, {self.ms / 1000:.2f} s",
                    f"board {double.number}",
                )
        return events

    def _calls(self, double: Board) -> list[Message]:
        board, frames, calls = self.boards[double.number], self._unread[double.number], []
        frames.extend(double.coming)
        for kind, data in board.calls:
            more = frames.popleft() if kind == Line.CALL_FRAME.code and frames else b""
            if kind == Line.CALL_INIT.code:
                more = b"".join((board.folder / name).read_bytes() for name in ("identity.bin", "experiment.bin"))
            calls.append((kind, data + more))
        board.calls.clear()
        return calls
