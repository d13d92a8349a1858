"""Count the cycles of a node's local steps and of its test on the cycle model."""

from __future__ import annotations

import tempfile
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from gossamer import toolchain
from gossamer.errors import GossamerError
from gossamer.job import Job
from gossamer.native import core_sources
from gossamer.spec.nn import Model
from gossamer.twin_emu._cycles.board import IN_RAM
from gossamer.twin_emu._cycles.chip import Counts, link, run

_PROGRAM: Final = Path(__file__).with_name("training.c")


@dataclass(frozen=True)
class TrainingCycles:
    """Hold the cycles of the third round's local steps and of the test, with everything in internal RAM."""

    train: int
    test: int
    result: bytes  # the weights and the test's loss
    by_function: Mapping[str, Counts]  # of the local steps, the slowest first; empty without `profile`


def time_training(job: Job, flags: Sequence[str] = toolchain.WIDE_LOADS, profile: bool = False) -> TrainingCycles:
    """Run a job's model on the cycle model; the default `flags` select the tuned code. Raises GossamerError."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        array = f"static _Alignas(16) const uint8_t image[] = {{{', '.join(map(str, job.image))}}};"
        parameters = Model.from_words(job.config).parameters
        (folder / "training_job.h").write_text(f"#define PARAMETERS {parameters}u\n{array}\n", "utf-8", newline="\n")
        image = link([_PROGRAM, *core_sources()], folder / "train.elf", include=[folder], flags=flags)
        train = run(image, "train", IN_RAM, profile=profile)
        if not train.invocations:
            what = "its activations take more than 64 kB, or its test has no more than one batch"
            raise GossamerError(what, "the cycle model", "lower train.batch, or use --predict")
        test = run(image, "test", IN_RAM, invocations=1)
        last = train.invocations[-1]
        by_function = last.by_symbol(image) if profile else {}
    return TrainingCycles(last.counts.cycles, test.invocations[-1].counts.cycles, train.written, by_function)
