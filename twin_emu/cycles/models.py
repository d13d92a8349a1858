"""Time a generated model on the cycle model, as a whole and by operator."""

from __future__ import annotations

import tempfile
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path

from gossamer.codegen.inspection.check import random_inputs
from gossamer.codegen.lower import Call
from gossamer.codegen.program import Program
from gossamer.twin_emu.cycles.board import DEFAULT, Board
from gossamer.twin_emu.cycles.chip import Counts, Invocation, run
from gossamer.twin_emu.cycles.job import INPUTS, Job, Samples, build_job


@dataclass(frozen=True, eq=False)
class Layer:
    """Hold the counts of one call of a kernel."""

    call: Call
    counts: Counts


@dataclass(frozen=True, eq=False)
class Timing:
    """Hold what a model computed and how long that took."""

    outputs: Samples
    counts: Counts  # of the last invocation, which finds the caches as the earlier ones left them
    cold: Counts  # of the first invocation
    layers: Sequence[Layer]  # of the last; what `counts` has beyond them is spent between the calls
    routines: Mapping[str, Counts]  # of the last, by function; empty without `profile`


def time_model(
    program: Program, board: Board = DEFAULT, inputs: Samples | None = None, *, profile: bool = False
) -> Timing:
    """Build a model and invoke it on each of `inputs`, by default on three random ones.

    Raises BuildError, ToolchainError.
    """
    with tempfile.TemporaryDirectory(prefix="gossamer-") as folder:
        job = build_job(program, random_inputs(program.graph, 3) if inputs is None else inputs, Path(folder))
        return time_job(job, board, profile=profile)


def time_job(
    job: Job,
    board: Board = DEFAULT,
    *,
    profile: bool = False,
    invocations: int = 0,
    second_core: bool = False,
    preloads: bool = True,
    inputs_in_psram: bool = False,
) -> Timing:
    """Time a model that is already linked, which saves the build when several boards are compared.

    `second_core` estimates a model of --cores 2 by leaving out the other core's work, so its outputs mean nothing.
    Without it, one core computes both halves of each layer. `invocations` ends the job early.
    """
    found = run(
        job.image,
        f"{job.program.settings.name}_invoke",
        board,
        profile=profile,
        invocations=invocations,
        second_core=second_core,
        preloads=preloads,
        in_psram=INPUTS if inputs_in_psram else None,
    )
    outputs = job.outputs(found.written, invocations or job.count)
    first, last = found.invocations[0], found.invocations[-1]
    return Timing(outputs, last.counts, first.counts, _layers(job, last), last.by_symbol(job.image))


def _layers(job: Job, invocation: Invocation) -> list[Layer]:
    """Add up what the model's function called between each mark and the next."""
    return [
        Layer(call, sum((counts for address, counts in invocation.calls if begin <= address < end), Counts()))
        for call, (begin, end) in zip(job.program.calls, pairwise(job.marks), strict=True)
    ]
