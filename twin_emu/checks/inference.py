"""Run generated C of int8 models on the emulated processor, and count the instructions it takes."""

from __future__ import annotations

import struct
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer import toolchain
from gossamer.codegen.emit import emit
from gossamer.codegen.ir import DType
from gossamer.codegen.kernels import sources_of
from gossamer.codegen.program import Program
from gossamer.native import FIRMWARE
from gossamer.toolchain import BARE, INSTRUCTIONS_A_CYCLE, Image, ToolchainError, build_image, run_image
from gossamer.twin_emu import cycles as cycle_model
from gossamer.twin_emu.firmware import PORT, RUN_TIME

_INFER: Final = FIRMWARE / "port" / "xtensa_infer"
_FLASH_CODE_BYTES: Final = 288 << 10  # calls of the stand-in for the vector unit reach no farther
_TIMEOUT_S: Final = 900.0  # for each input: an image model has millions of vector instructions, of microseconds each


@dataclass(frozen=True, eq=False)
class Inference:
    """Hold what a model computed, int8 [n, *shape] or bytes [n, bytes], and the mean instructions of one invocation."""

    outputs: NDArray[np.int8]
    instructions: float
    image: Image

    def shaped(self, shape: tuple[int, ...]) -> Inference:
        """Return the same with outputs of this shape, its first dimension 1."""
        return replace(self, outputs=self.outputs.reshape(-1, *shape[1:]))


def run_model(program: Program, inputs: NDArray[Any], *, offset: int = 0, modelled: bool = False) -> Inference:
    """Run a model of one input and one output over `inputs`, int8 [n, *shape]; other types as their bytes [n, bytes].

    The caller's buffers begin `offset` bytes behind an aligned address: the processor faults at a word that is not
    aligned. `modelled` runs it on the cycle model instead of QEMU, which traps at every vector instruction.
    Raises ToolchainError: it does not fit the board, or faults.
    """
    name = program.settings.name
    source = program.graph.outputs[0]
    invoke = (
        f'#include "{name}.h"\n#define JOB_INVOKE {name}_invoke\n#define JOB_ARENA_BYTES {name.upper()}_ARENA_BYTES\n'
    )
    if program.layout.state_bytes or {program.graph.inputs[0].dtype, source.dtype} != {DType.INT8}:
        invoke = invoke.replace(f"JOB_INVOKE {name}_invoke", "JOB_INVOKE job_invoke") + _wrapped(program)
    with tempfile.TemporaryDirectory(prefix="gossamer-") as folder:
        files = emit(program)
        for file, text in files.items():
            (Path(folder) / file).write_text(text, "utf-8", newline="\n")
        sources = [Path(folder) / file for file in files if not file.endswith(".h")]
        sources += sources_of(call.kernel for call in program.calls)
        root = f"{name}_invoke" if modelled else None
        found = run_sources(Path(folder), sources, invoke, inputs, source.bytes, offset, modelled_root=root)
        return found.shaped(source.shape) if source.bytes == source.size else found


def _wrapped(program: Program) -> str:
    """Write a function that takes int8 whatever the ends are, and first resets the state, if there is one."""
    name = program.settings.name
    begin = f"if (!begun) {{ begun = 1; {name}_reset(arena); }}" if program.layout.state_bytes else "(void)begun;"
    return (
        "static int job_invoke(const int8_t *in, int8_t *out, void *arena)\n"
        f"{{\n    static int begun;\n    {begin}\n"
        f"    return {name}_invoke((const void *)in, (void *)out, arena);\n}}\n"
    )


def run_sources(
    folder: Path,
    sources: Sequence[Path],
    invoke: str,
    inputs: NDArray[Any],
    output_bytes: int,
    offset: int = 0,
    *,
    from_flash: bool = False,
    modelled_root: str | None = None,
) -> Inference:
    """Run C files; `invoke` defines JOB_INVOKE and JOB_ARENA_BYTES (firmware/port/xtensa_infer/main.c).

    Code must fit the chip's own memory, unless it runs `from_flash`. With `modelled_root` the program runs on the
    cycle model, and the instructions are those of that function.
    """
    flat = np.ascontiguousarray(inputs, np.int8).reshape(len(inputs), -1)
    rows = ",\n".join("{" + ", ".join(map(str, row)) + "}" for row in flat.tolist())
    (folder / "job.h").write_text(
        f"#include <stdint.h>\n{invoke}#define JOB_COUNT {len(flat)}u\n#define JOB_IN_BYTES {flat.shape[1]}u\n"
        f"#define JOB_OUT_BYTES {output_bytes}u\n#define JOB_OFFSET {offset}u\n"
        f"static const int8_t job_inputs[{len(flat)}][{flat.shape[1]}] = {{\n{rows}}};\n",
        encoding="utf-8",
        newline="\n",
    )
    image = build_image(
        toolchain.find(),
        [*RUN_TIME, _INFER / "main.c", *sources],  # last: no jump leads over 128 KB of them
        PORT / "link.ld",
        folder / "infer.elf",
        include=[BARE, folder],
        symbols={"GS_CODE_BYTES": _FLASH_CODE_BYTES} if from_flash else {},
    )
    modelled = cycle_model.run(image, modelled_root) if modelled_root else None
    written = modelled.written if modelled else run_image(image, timeout_s=_TIMEOUT_S * len(flat), counted=True)
    if len(written) != len(flat) * (4 + output_bytes):
        raise ToolchainError(f"the model did not finish; it wrote {written[-16:]!r}", image.elf.name)
    found = np.frombuffer(written, np.uint8).reshape(len(flat), -1)
    if modelled:
        instructions = float(np.mean([call.counts.instructions for call in modelled.invocations]))
    else:
        cycles = [struct.unpack_from("<I", row)[0] for row in found[:, :4].copy()]
        instructions = INSTRUCTIONS_A_CYCLE * float(np.mean(cycles))
    return Inference(found[:, 4:].view(np.int8), instructions, image)
