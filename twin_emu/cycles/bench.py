"""Build the program of `gossamer board bench`, and compare what a board reports with the cycle model's prediction."""

from __future__ import annotations

import re
import zlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from typing import Any, Final

from gossamer import toolchain
from gossamer.codegen.emit import emit
from gossamer.codegen.ir import shape_text
from gossamer.codegen.program import Program
from gossamer.errors import RunError
from gossamer.native import FIRMWARE
from gossamer.toolchain import BARE, BARE_RUN_TIME, INSTRUCTIONS_A_CYCLE, Image
from gossamer.twin_emu.cycles import probes
from gossamer.twin_emu.cycles.board import CLOCK_MHZ, IN_RAM
from gossamer.twin_emu.cycles.chip import link, run
from gossamer.twin_emu.cycles.job import Samples, packed, write_job

END: Final = b"bench ends"
_MAIN: Final = FIRMWARE / "port" / "bench" / "main.c"
_BOARD: Final = FIRMWARE / "port" / "esp32s3"
_COBS: Final = FIRMWARE / "node" / "wire" / "gs_cobs.c"
_RAM_BYTES: Final = 0x3FCE9700 - 0x3FC88000  # the internal RAM below the ROM's stack and variables
_BOARD_CODE_BYTES, _BOARD_DATA_BYTES = 6 << 10, 4 << 10  # that a board's drivers take more than the emulator's
_EMULATED_S: Final = 1800.0
_MARK: Final = '__asm__ volatile("rsr a9, ccount; s32i a9, %0" : "=m"(gs_bench_marks[{}]) : : "a9", "memory");'


@dataclass(frozen=True)
class Measurement:
    """Hold what one run of the program reported."""

    probes: Sequence[float]  # cycles per repetition
    layers: Sequence[int]  # cycles in the last invocation
    checksums: Sequence[int]  # of each invocation's outputs
    clock_khz: int | None


class Bench:
    """Hold the program for one model in a folder. Raises ToolchainError."""

    def __init__(self, program: Program, inputs: Samples, folder: Path) -> None:
        self.program = program
        self._count = len(inputs)
        self._folder = folder
        files = emit(program, _MARK.format)
        source = f"{program.settings.name}.c"
        files[source] = f"#include <stdint.h>\nextern uint32_t gs_bench_marks[];\n{files[source]}"
        files["probes.S"] = "\n".join(probes.assembly()) + "\n"
        self._sources = [_MAIN, FIRMWARE / "node/base/gs_crc.c", *write_job(program, files, inputs, folder)]
        self._modelled = self._for_emulator(toolchain.Target.ESP32S3)

    def predicted(self) -> Measurement:
        """Run the program on the cycle model."""
        root = f"{self.program.settings.name}_invoke"
        return self.read(run(self._modelled, root, IN_RAM, loop_jumps=True).written, "cycle model")

    def emulated(self) -> Measurement:
        """Run the program on QEMU, whose counter takes every instruction for one cycle."""
        written = toolchain.run_image(self._for_emulator(toolchain.Target.QEMU), timeout_s=_EMULATED_S, counted=True)
        return self.read(written, "emulator", INSTRUCTIONS_A_CYCLE)

    def for_board(self, clock_mhz: int = CLOCK_MHZ) -> Image:
        """Link the program for the chip's ROM to load. Raises RunError if it does not fit into the internal RAM."""
        sizes = self._modelled
        code_bytes = -(-(sizes.text_bytes + _BOARD_CODE_BYTES) // 1024) * 1024
        data_bytes = sizes.constant_bytes + sizes.data_bytes + sizes.bss_bytes + sizes.stack_bytes + _BOARD_DATA_BYTES
        if code_bytes + data_bytes > _RAM_BYTES:
            what = (
                f"the bench runs from {_RAM_BYTES:,} bytes of internal RAM, and this model's code, constants, arena"
                f" and inputs take {code_bytes + data_bytes:,}"
            )
            raise RunError(what, self.program.file, "measure a smaller model, or a part of it (codegen --cut)")
        self._configure(is_board=True)
        return toolchain.build_image(
            toolchain.find(),
            [*sorted(_BOARD.glob("*.[cS]")), _COBS, *BARE_RUN_TIME, *self._sources],
            _BOARD / "link.ld",
            self._folder / "bench.elf",
            target=toolchain.Target.ESP32S3,
            include=[BARE, _BOARD, self._folder],
            symbols={"gs_clock_mhz": clock_mhz},
        )

    def read(self, written: bytes, where: str, scale: float = 1.0) -> Measurement:
        """Read the first complete report among what a machine wrote. Raises RunError."""
        text = written.replace(b"\0", b"").partition(END)[0].decode("latin-1").rpartition("bench begins")[2]
        timed, marks, outputs = (reported_rows(text, name, where) for name in ("probes", "marks", "outputs"))
        expected = [len(probes.PROBES), *[len(self.program.calls) + 1] * self._count, *[1] * self._count]
        if END not in written or [len(row) for row in (*timed, *marks, *outputs)] != expected:
            raise RunError("its report is incomplete", where, "try again, or use another cable or port of the board")
        return Measurement(
            [cycles * scale / probes.REPEATS for cycles in timed[0]],
            [round((end - begin) % (1 << 32) * scale) for begin, end in pairwise(marks[-1])],
            [row[0] for row in outputs],
            reported_khz(text),
        )

    def _for_emulator(self, target: toolchain.Target) -> Image:
        self._configure(is_board=False)
        return link(self._sources, self._folder / f"{target}.elf", include=[self._folder], target=target)

    def _configure(self, *, is_board: bool) -> None:
        numbers = {"MARKS": len(self.program.calls) + 1, "PROBES": len(probes.PROBES), "ON_BOARD": int(is_board)}
        numbers["MEMORY_BYTES"] = probes.MEMORY_BYTES
        text = "".join(f"#define BENCH_{name} {number}\n" for name, number in numbers.items())
        (self._folder / "bench.h").write_text(text, "utf-8", newline="\n")


def reported_rows(text: str, name: str, where: str) -> list[list[int]]:
    """Return the words of the lines with a name (gs_report.h). Raises RunError if the program reported a fault."""

    def rows(wanted: str) -> list[list[int]]:
        found = re.findall(rf"^{wanted}((?: [0-9a-f]{{8}})+)\r?$", text, re.MULTILINE)
        return [[int(word, 16) for word in row.split()] for row in found]

    for cause, address in (row for row in rows("fault") if len(row) == 2):
        raise RunError(f"the program faulted with cause {cause} at {address:#x}", where, "please report this")
    return rows(name)


def reported_khz(text: str) -> int | None:
    """Return the clock frequency that a board has measured against its crystal."""
    clock = re.search(r"(\d+) kHz measured", text)
    return int(clock[1]) if clock else None


@dataclass(frozen=True, eq=False)
class Comparison:
    """Hold a prediction beside a measurement, and the outputs that the model must give."""

    program: Program
    predicted: Measurement
    measured: Measurement
    outputs: Samples

    @property
    def equal(self) -> bool:
        """Tell whether the machine computed the right outputs for every input."""
        wanted = [zlib.crc32(packed(self.program.graph.outputs, arrays)) for arrays in self.outputs]
        return list(self.measured.checksums) == wanted

    def values(self) -> dict[str, Any]:
        """Return everything for the file to send in; it has no weights and does not identify the board."""
        predicted, measured = self.predicted, self.measured
        operators = [call.operator for call in self.program.calls]
        return {
            "model": Path(self.program.file).name,
            "sha256": self.program.graph.sha256,
            "clock_khz": measured.clock_khz,
            "equal": self.equal,
            "predicted_cycles": sum(predicted.layers),
            "measured_cycles": sum(measured.layers),
            "layers": [
                {"operator": one.index, "kind": one.kind, "shape": one.output.shape, "predicted": ours, "measured": its}
                for one, ours, its in zip(operators, predicted.layers, measured.layers, strict=True)
            ],
            "probes": [
                {"name": name, "predicted": round(ours, 2), "measured": round(its, 2)}
                for name, ours, its in zip(probes.PROBES, predicted.probes, measured.probes, strict=True)
            ],
        }

    def lines(self) -> Iterator[str]:
        """Write the tables for people."""
        values = self.values()
        yield _heading("cycles per sequence")
        for probe in values["probes"]:
            yield _row(probe["name"], probe["predicted"], probe["measured"], ".1f")
        yield _heading("cycles per layer")
        for layer in values["layers"]:
            name = f"{layer['operator']:>3} {layer['kind']} {shape_text(layer['shape'])}"
            yield _row(name, layer["predicted"], layer["measured"], ",")
        yield _row("total", values["predicted_cycles"], values["measured_cycles"], ",")


def _heading(name: str) -> str:
    return f"{name:<44}{'predicted':>12}{'measured':>12}{'ratio':>8}"


def _row(name: str, predicted: float, measured: float, style: str) -> str:
    ratio = f"{measured / predicted:.2f}" if predicted else ""
    return f"{name:<44}{predicted:>12{style}}{measured:>12{style}}{ratio:>8}"
