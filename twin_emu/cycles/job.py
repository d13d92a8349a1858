"""Link a generated model with a main program that invokes it on given inputs."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer import toolchain
from gossamer.codegen.emit import emit, weights_file
from gossamer.codegen.ir import Tensor
from gossamer.codegen.kernels import sources_of
from gossamer.codegen.program import Program
from gossamer.native import FIRMWARE
from gossamer.toolchain import Image, ToolchainError
from gossamer.twin_emu.cycles.chip import MODEL, link

Samples = Sequence[Sequence[NDArray[Any]]]  # for each invocation, one array per input or output of the model
_MAIN: Final = FIRMWARE / "port" / "xtensa_infer" / "main.c"
INPUTS: Final = "in"  # the main program's variable from which the model reads
_MARK: Final = "gs_job_call"  # labels, which take no time, tell where each call of a kernel begins
_COUNTER_BYTES: Final = 4  # that the main program writes ahead of each invocation's outputs


@dataclass(frozen=True, eq=False)
class Job:
    """Hold a linked model and the number of its invocations."""

    program: Program
    image: Image
    count: int

    @property
    def marks(self) -> list[int]:
        """List the addresses at which the calls of kernels begin, and the one at which the last ends."""
        return [self.image.symbols[f"{_MARK}{number}"][0] for number in range(len(self.program.calls) + 1)]

    def outputs(self, written: bytes, count: int) -> Samples:
        """Cut what the job wrote into the outputs of `count` invocations. Raises ToolchainError if it ended early."""
        tensors = self.program.graph.outputs
        *offsets, size = _offsets(tensors)
        step = _COUNTER_BYTES + size
        if len(written) != count * step:
            raise ToolchainError(f"the model did not finish; it wrote {written[-16:]!r}", self.image.elf.name)
        return [
            [
                np.frombuffer(written[begin + offset :][: tensor.bytes], tensor.dtype.numpy).reshape(tensor.shape)
                for tensor, offset in zip(tensors, offsets, strict=True)
            ]
            for begin in range(_COUNTER_BYTES, len(written), step)
        ]


def build_job(
    program: Program, inputs: Samples, folder: Path, target: toolchain.Target = toolchain.Target.ESP32S3
) -> Job:
    """Write a model's C into a folder and link it there. The inputs lie in RAM, so that they leave the caches alone.

    Raises ToolchainError.
    """
    files = emit(program, _mark)
    source = f"{program.settings.name}.c"
    on_model = "#define GS_ON_CYCLE_MODEL\n" * (target is toolchain.Target.ESP32S3)
    files[source] = f"#define ESP_PLATFORM\n{on_model}{files[source]}"
    sources = [_MAIN, *write_job(program, files, inputs, folder)]
    image = link(sources, folder / f"{target}.elf", include=[folder, MODEL / "idf"], target=target)
    return Job(program, image, len(inputs))


def _mark(number: int) -> str:
    """Define a label once, even if the compiler unrolls a loop around it."""
    label = f"{_MARK}{number}"
    return f'__asm__ volatile(".ifndef {label}; {label}:; .endif" ::: "memory");'


def write_job(program: Program, files: Mapping[str, str], inputs: Samples, folder: Path) -> list[Path]:
    """Write a model's files, its inputs and job.h; return all the sources but the main program."""
    data = folder / "job_inputs.bin"
    data.write_bytes(b"".join(packed(program.graph.inputs, given) for given in inputs))
    included = f".data\n{_included(data)}"
    if program.settings.weights_file:
        (folder / "job_weights.bin").write_bytes(weights_file(program))
        included += f".section .rodata\n.balign 16\n{_included(folder / 'job_weights.bin')}"
    files = {"job.h": "\n".join(_header(program, len(inputs))) + "\n", "job_inputs.S": included, **files}
    for name, text in files.items():
        (folder / name).write_text(text, "utf-8", newline="\n")
    own = [folder / name for name in files if not name.endswith(".h")]
    return [*own, *sources_of(call.kernel for call in program.calls)]


def _included(file: Path) -> str:
    """Return assembly that defines a file's bytes under the stem of its name."""
    path = str(file).replace("\\", "\\\\").replace('"', '\\"')
    return f'.global {file.stem}\n{file.stem}:\n.incbin "{path}"\n'


def packed(tensors: Sequence[Tensor], arrays: Sequence[NDArray[Any]]) -> bytes:
    """Lay the arrays of several inputs or outputs one behind the other, each at a multiple of 16."""
    *offsets, size = _offsets(tensors)
    data = bytearray(size)
    for tensor, offset, array in zip(tensors, offsets, arrays, strict=True):
        assert array.nbytes == tensor.bytes, tensor.name
        data[offset : offset + tensor.bytes] = array.tobytes()
    return bytes(data)


def _offsets(tensors: Sequence[Tensor]) -> list[int]:
    """List where each tensor begins, and then where the last one ends."""
    offsets = [0]
    for tensor in tensors:
        offsets.append(offsets[-1] + -(-tensor.bytes // 16) * 16)
    return offsets


def _header(program: Program, count: int) -> Iterator[str]:
    """Define what firmware/port/xtensa_infer/main.c asks for."""
    name, graph = program.settings.name, program.graph
    *inputs, in_bytes = _offsets(graph.inputs)
    *outputs, out_bytes = _offsets(graph.outputs)
    memories = "arena, job_psram" if program.settings.psram else "arena"
    ends = [*(f"(const void *)(in + {at})" for at in inputs), *(f"(void *)(out + {at})" for at in outputs)]
    yield f'#include "{name}.h"'
    yield f"#define JOB_COUNT {count}u"
    yield f"#define JOB_IN_BYTES {in_bytes}u"
    yield f"#define JOB_OUT_BYTES {out_bytes}u"
    yield f"#define JOB_ARENA_BYTES {name.upper()}_ARENA_BYTES"
    yield "#define JOB_OFFSET 0u"
    yield "#define JOB_INVOKE job_invoke"
    yield "extern const int8_t job_inputs[JOB_COUNT][JOB_IN_BYTES];"
    if program.settings.psram:
        yield f'__attribute__((section(".psram"))) static _Alignas(16) uint8_t job_psram[{name.upper()}_PSRAM_BYTES];'
    yield "static int job_invoke(const int8_t *in, int8_t *out, void *arena)"
    yield "{"
    if program.settings.weights_file:
        yield "    extern const uint8_t job_weights[];"
        yield "    static int is_loaded;"
        yield f"    if (!is_loaded) {{ is_loaded = 1; {name}_load(job_weights, SIZE_MAX); }}"
    if program.layout.state_bytes:
        yield "    static int has_begun;"
        yield f"    if (!has_begun) {{ has_begun = 1; {name}_reset({memories}); }}"
    yield f"    return {name}_invoke({', '.join(ends)}, {memories});"
    yield "}"
