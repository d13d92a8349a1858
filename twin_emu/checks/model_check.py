"""Run a model's C for the ESP32-S3 on the cycle model, compare its outputs, and report its time."""

from __future__ import annotations

import importlib.util
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

import numpy as np

from gossamer.codegen.camera.text import camera_of
from gossamer.codegen.export import compile_file
from gossamer.codegen.inspection import host, oracle
from gossamer.codegen.inspection.check import Outcome, calls_functions, checked_inputs, judged_bytes, random_inputs
from gossamer.codegen.inspection.judge_limits import clear_unwritten, undefined_results
from gossamer.codegen.ir import Array
from gossamer.codegen.program import Program, Settings
from gossamer.twin_emu.cycles import DEFAULT, IN_RAM, Board, time_model
from gossamer.twin_emu.cycles.frame import time_frames
from gossamer.twin_emu.cycles.job import Samples, build_job
from gossamer.twin_emu.cycles.models import time_job
from gossamer.twin_emu.cycles.report import Report, report

SAMPLES_MOST: Final = 10
_TIMED: Final = 3  # invocations, of which the last counts
# The cycle model runs some 10 million instructions per second, so a model beyond this gets two inputs.
_LARGE_INSTRUCTIONS: Final = 20_000_000
_COMPARED_INSTRUCTIONS: Final = 1_000_000  # the portable C takes up to 40 times as many


@dataclass(frozen=True)
class ChipOutcome(Outcome):
    """Hold a comparison and, if the outputs are equal, the modelled times."""

    report: Report | None = None


def check_on_chip(
    model: Path,
    settings: Settings,
    samples: int,
    board: Board = DEFAULT,
    camera: str | None = None,
    boxes: str | None = None,
) -> ChipOutcome:
    """Compare the outputs for random inputs with the portable C's and, where it is installed, tflite-micro's.

    With the values of --camera and --boxes, the report also has the time of a whole frame.
    Raises ModelError, BuildError, ToolchainError, OracleError.
    """
    settings = replace(settings, name="model")  # so that no name of the user's meets one of the main program's
    program = compile_file(model, settings)
    portable = compile_file(model, Settings(weight_bits=settings.weight_bits))
    inputs = checked_inputs(program.graph, max(_TIMED, min(samples, SAMPLES_MOST)))
    with tempfile.TemporaryDirectory(prefix="gossamer-") as folder:
        job = build_job(program, inputs, Path(folder))
        first = time_job(job, IN_RAM, invocations=1).counts
        most = 2 if first.instructions > _LARGE_INSTRUCTIONS else SAMPLES_MOST
        inputs = inputs[: min(samples, most)]
        found = time_job(job, board, invocations=len(inputs)).outputs
        judges = judged(model, portable, inputs)
        elements = sum(output.size for outputs in found for output in outputs)
        if wrong := [f"{model}: {line}" for line in differences(found, judges)]:
            return ChipOutcome(False, elements, (*wrong, *undefined_results(portable)))
        times = report(job, board, min(_TIMED, most))
    if camera is not None:
        (frame,) = time_frames(program, camera_of(program, camera, boxes), found[0][0], board)
        times = replace(times, frame=frame)
    counted = f"instructions {first.instructions:>11,} with vectors"
    if first.instructions <= _COMPARED_INSTRUCTIONS:
        plain = time_model(portable, IN_RAM, inputs[:1]).counts.instructions
        counted += f", {plain:,} in portable C ({plain / first.instructions:.1f} times as many)"
    lines = [f"equal to {' and '.join(judges)} on the emulated chip: {len(inputs)} inputs, {elements:,} elements"]
    lines += [counted, *times.lines()]
    if settings.cores == 2:
        lines.insert(3, _gain(replace(settings, cores=1), model, times))
    return ChipOutcome(True, elements, tuple(lines), times)


def _gain(settings: Settings, model: Path, two_cores: Report) -> str:
    board = two_cores.board
    program = compile_file(model, settings)
    one = time_model(program, board, random_inputs(program.graph, 2)).counts.cycles
    gain = one / two_cores.timings[board].counts.cycles
    return f"{'':<10}{board.ms(one):>11,.2f} ms with --cores 1, so two cores are an estimated {gain:.2f} times as fast"


def judged(model: Path, portable: Program, inputs: Samples) -> dict[str, Samples]:
    """Return the outputs that a model must have, by who computed them. Raises BuildError, OracleError."""
    (here,) = host.build([portable])
    outputs = [here.invoke(given) for given in inputs]
    if calls_functions(portable):  # tflite-micro has those of the C library
        return {"the C run here": outputs}
    judges: dict[str, Samples] = {"the portable C": outputs}
    if importlib.util.find_spec("tflite_micro") is not None and portable.settings.weight_bits == 8:
        judges["tflite-micro"] = oracle.run(judged_bytes(model, portable), inputs).outputs
        clear_unwritten(portable.graph, judges["tflite-micro"])
    return judges


def differences(found: Samples, judges: dict[str, Samples]) -> Iterator[str]:
    """Say from whom the outputs differ, bit for bit."""
    for who, samples in judges.items():
        pairs = [pair for both in zip(found, samples, strict=True) for pair in zip(*both, strict=True)]
        wrong = sum(int((_bits(ours) != _bits(theirs)).sum()) for ours, theirs in pairs)
        if wrong:
            yield f"{wrong:,} of {sum(ours.size for ours, _ in pairs):,} elements differ from {who}"


def _bits(array: Array) -> Array:
    return np.frombuffer(array.tobytes(), f"u{array.itemsize}")
