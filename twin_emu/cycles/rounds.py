"""Build the program that times a node's phases (firmware/selftest/rounds.c), and read its report."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer import toolchain
from gossamer.errors import RunError
from gossamer.job import Job
from gossamer.native import FIRMWARE, core_sources
from gossamer.spec.constants import PHASES
from gossamer.spec.image import shard_bytes
from gossamer.toolchain import BARE, BARE_RUN_TIME, INSTRUCTIONS_A_CYCLE, Image
from gossamer.twin_emu.cycles.bench import reported_khz, reported_rows
from gossamer.twin_emu.cycles.chip import link

_MAIN: Final = FIRMWARE / "selftest" / "rounds.c"
_BOARD: Final = FIRMWARE / "port" / "esp32s3"
_NODES: Final = 2
_EMULATED_S: Final = 300.0


@dataclass(frozen=True)
class RoundsReport:
    """Hold what one run of the program reported."""

    cycles: NDArray[np.float64]  # [cases, PHASES], the mean over the nodes and all rounds but the first
    checksums: Sequence[Sequence[int]]  # of the final weights, by case and node
    clock_khz: int | None


class RoundsProgram:
    """Hold the program for some jobs in a folder. They have two nodes, and the same number of rounds."""

    END: Final = b"rounds end"

    def __init__(self, jobs: Sequence[Job], folder: Path) -> None:
        self._cases, self._rounds, self._folder = len(jobs), int(jobs[0].config["rounds"]), folder
        cases = folder / "rounds_cases.S"
        cases.write_text("\n".join(_assembly(jobs)) + "\n", "ascii", newline="\n")
        self._sources = [_MAIN, cases, *core_sources()]

    def for_board(self, clock_mhz: int) -> Image:
        """Link the program for the chip's ROM to load, with the node's own objects. Raises ToolchainError."""
        self._configure(is_board=True)
        return toolchain.build_image(
            toolchain.find(),
            [*sorted(_BOARD.glob("*.[cS]")), *BARE_RUN_TIME, *self._sources],
            _BOARD / "link.ld",
            self._folder / "rounds.elf",
            target=toolchain.Target.ESP32S3,
            include=[BARE, _BOARD, self._folder],
            flags=toolchain.WIDE_LOADS,
            symbols={"gs_clock_mhz": clock_mhz},
        )

    def for_emulator(self, target: toolchain.Target) -> Image:
        """Link the program for the cycle model, or for QEMU, which lacks the wide loads. Raises ToolchainError."""
        self._configure(is_board=False)
        flags = toolchain.WIDE_LOADS if target is toolchain.Target.ESP32S3 else ("-DGS_TUNED=1",)
        output = self._folder / f"rounds-{target}.elf"
        return link(self._sources, output, include=[self._folder], flags=flags, target=target)

    def emulated(self) -> RoundsReport:
        """Run the program on QEMU, whose counter takes every instruction for one cycle."""
        written = toolchain.run_image(self.for_emulator(toolchain.Target.QEMU), timeout_s=_EMULATED_S, counted=True)
        return self.read(written, "emulator", INSTRUCTIONS_A_CYCLE)

    def read(self, written: bytes, where: str, scale: float = 1.0) -> RoundsReport:
        """Read the first report among what a machine wrote. Raises RunError."""
        text = written.replace(b"\0", b"").partition(self.END)[0].decode("latin-1").rpartition("rounds begin")[2]
        rows = reported_rows(text, "case", where)
        if self.END not in written or [len(row) for row in rows] != [len(PHASES) + _NODES] * self._cases:
            raise RunError("its report is incomplete", where, "try again, or use another cable or port of the board")
        cycles = np.array(rows, np.float64)[:, : len(PHASES)] * scale / (_NODES * (self._rounds - 1))
        return RoundsReport(cycles, [row[len(PHASES) :] for row in rows], reported_khz(text))

    def _configure(self, *, is_board: bool) -> None:
        numbers = {"ROUNDS": self._rounds, "CASES": self._cases, "ROUNDS_ON_BOARD": int(is_board)}
        text = "".join(f"#define {name} {number}\n" for name, number in numbers.items())
        (self._folder / "rounds_cases.h").write_text(text, "ascii", newline="\n")


def _assembly(jobs: Sequence[Job]) -> Iterator[str]:
    """Define `gs_rounds_cases`. Jobs with the same data share their shards."""
    labels: dict[bytes, str] = {}
    yield from (".section .rodata", ".balign 4", ".global gs_rounds_cases", "gs_rounds_cases:")
    for job in jobs:
        shards = [shard_bytes(node, x, y, int(job.config["feature_type"])) for node, (x, y) in enumerate(job.shards)]
        for blob in (job.image, *shards):
            yield f".word {labels.setdefault(blob, f'.Lblob{len(labels)}')}, {len(blob)}"
    for blob, label in labels.items():
        yield from (".balign 16", f"{label}:", f".byte {','.join(map(str, blob))}")
