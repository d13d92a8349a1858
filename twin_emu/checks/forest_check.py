"""Run a forest's C on the emulated chip, and hold it against the same C on this machine."""

from __future__ import annotations

import tempfile
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.forests.check import run_forest
from gossamer.codegen.forests.emit import emit_forest
from gossamer.codegen.forests.program import ForestProgram
from gossamer.codegen.forests.trees import ForestError, Link
from gossamer.codegen.inspection.check import Outcome
from gossamer.twin_emu.checks.inference import Inference, run_sources

_SAMPLES_MOST: Final = 500
_SAMPLE_BYTES_MOST: Final = 256 << 10  # they lie in its flash
# The emulated chip has no C library. Only probabilities need expf, and the linker leaves them out.
_MATH: Final = "#define INFINITY __builtin_inff()\nfloat expf(float);\n"


def run_on_chip(program: ForestProgram, x: NDArray[Any], function: str = "predict") -> Inference:
    """Call predict, proba or margins for each sample; outputs are int32 or float32. Raises ToolchainError."""
    forest, name = program.forest, program.settings.name
    x = np.ascontiguousarray(x, program.settings.input.value)
    is_class = function == "predict" and forest.classes
    count = {"predict": 1, "proba": forest.classes, "margins": forest.outputs}[function]
    call = f"{name}_{function}((const void *)(in), (void *)(out))"
    if function == "predict":
        call = f"*({'int' if is_class else 'float'} *)(void *)(out) = {name}_predict((const void *)(in))"
    invoke = f'#include "{name}.h"\n#define JOB_ARENA_BYTES 1\n'
    invoke += f"#define JOB_INVOKE(in, out, arena) ((void)(arena), {call})\n"
    with tempfile.TemporaryDirectory(prefix="gossamer-") as folder:
        for file, text in (emit_forest(program) | {"math.h": _MATH}).items():
            (Path(folder) / file).write_text(text, "utf-8", newline="\n")
        source = Path(folder) / f"{name}.c"
        run = run_sources(Path(folder), [source], invoke, x.view(np.int8), 4 * count, from_flash=True)
    return replace(run, outputs=run.outputs.copy().view(np.int32 if is_class else np.float32))


def refuse_expf(program: ForestProgram) -> None:
    """Refuse a forest whose prediction the emulated chip cannot run. Raises ForestError."""
    forest = program.forest
    if not forest.classes and forest.link in (Link.EXP, Link.SIGMOID):
        what = "its prediction needs expf, which the emulated chip lacks"
        raise ForestError(what, program.file, "give --check and --target one at a time")


def check_on_chip(program: ForestProgram, x: NDArray[Any]) -> Outcome:
    """Compare the first samples' predictions and count instructions. Raises ForestError, ToolchainError."""
    refuse_expf(program)
    x = x[: _SAMPLE_BYTES_MOST // (4 * program.forest.features)][:_SAMPLES_MOST]
    run, here = run_on_chip(program, x), run_forest(program, x)
    differs = run.outputs[:, 0] != (here.numbers if here.classes is None else here.classes)
    if program.paths:
        differs |= (run_on_chip(program, x, "proba").outputs != here.numbers).any(axis=1)
    different = int(differs.sum())
    if different:
        return Outcome(False, len(x), (f"{program.file}: {different} of {len(x)} predictions differ on the chip",))
    return Outcome(
        True,
        len(x),
        (
            f"equal on the emulated chip: {len(x)} samples",
            f"{'instructions':<12}{run.instructions:>9,.0f} a prediction",
        ),
    )
