"""Count the instructions of each operator of an audio front end on the emulated chip, portable and with vectors.

Run: python benchmarks/sound.py audio_preprocessor_int8.tflite

The inputs are those of `gossamer codegen --check`. Instructions of an emulator are not cycles of a board.
"""

from __future__ import annotations

import argparse
import re
import tempfile
from pathlib import Path

import numpy as np

from gossamer.codegen.emit import emit
from gossamer.codegen.export import compile_file
from gossamer.codegen.inspection.check import random_inputs
from gossamer.codegen.kernels import sources_of
from gossamer.codegen.program import Program, Settings, Target
from gossamer.toolchain import INSTRUCTIONS_A_CYCLE
from gossamer.twin_emu.checks.inference import run_model, run_sources
from gossamer.twin_emu.checks.model_check import SAMPLES_MOST

# In place of its output, the model gives the cycles of each call. Its state begins as zeros, as the arena does.
JOB = """\
static uint32_t *cycles;
static _Alignas(16) int8_t output[{output_bytes}];
#define COUNTED(call) (*cycles = gs_board_cycles(), call, *cycles = gs_board_cycles() - *cycles, ++cycles)
#include "model.c"
#define JOB_INVOKE(in, out, arena) (cycles = (void *)(out), model_invoke((void *)(in), (void *)output, arena))
#define JOB_ARENA_BYTES MODEL_ARENA_BYTES
"""


def profile(program: Program, inputs: np.ndarray) -> np.ndarray:
    """Return the mean instructions of each call, with the few that count them."""
    files = emit(program)
    files["model.c"] = re.sub(r"(gs_\w+\(&op.*);", r"COUNTED(\1);", files["model.c"])
    job = JOB.format(output_bytes=program.graph.outputs[0].bytes)
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        for file, text in files.items():
            (folder / file).write_text(text)
        sources = [*folder.glob("*.S"), *sources_of(call.kernel for call in program.calls)]
        found = run_sources(folder, sources, job, inputs, 4 * len(program.calls))
    return INSTRUCTIONS_A_CYCLE * found.outputs.copy().view("<u4").mean(axis=0)


def main() -> None:
    """Print one row an operator, and one for the whole."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("model", type=Path)
    model = parser.parse_args().model
    programs = [compile_file(model, Settings(target=target)) for target in Target]
    inputs = np.array(random_inputs(programs[0].graph, SAMPLES_MOST)).view(np.int8)
    columns = [[*profile(program, inputs), run_model(program, inputs).instructions] for program in programs]
    names = [*(call.operator.kind for call in programs[0].calls), "a frame"]
    print(f"{'':<36}{'portable C':>12}{'vectors':>12}")
    for name, portable, vectors in zip(names, *columns, strict=True):
        print(f"{name:<36}{portable:>12,.0f}{vectors:>12,.0f}")


if __name__ == "__main__":
    main()
