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
from gossamer.spec.constants import LAYERS_MAX, SECRET_BYTES
from gossamer.spec.nn import Model
from gossamer.twin_emu.cycles.board import DEFAULT, IN_RAM
from gossamer.twin_emu.cycles.chip import Counts, link, run

_PROGRAM: Final = Path(__file__).with_name("training.c")
_ROUNDS: Final = 3  # Training changes how many activations are zero, and the tuned code skips those.


@dataclass(frozen=True)
class TrainingCycles:
    """Hold the cycles of the last round's local steps and of the test."""

    train: int
    test: int
    result: bytes  # the weights and the test's loss
    by_function: Mapping[str, Counts]  # of the local steps, the slowest first; empty without `profile`
    memory_bytes: int  # of the weights, the gradient, the optimizer's state and the activations


def time_training(
    job: Job,
    flags: Sequence[str] = toolchain.WIDE_LOADS,
    profile: bool = False,
    *,
    in_psram: bool = False,
    rounds: int = _ROUNDS,
) -> TrainingCycles:
    """Run a job's model on the cycle model; the default `flags` select the tuned code.

    Everything is timed as internal RAM, however large it is. With `in_psram`, only the stack is: the node's memory
    lies in octal PSRAM, and the code and the samples in QIO flash. Raises GossamerError.
    """
    if len(job.test_y) <= job.config["batch"]:
        what = f"it trains on the test samples, and the {len(job.test_y)} of them are no more than one batch"
        raise GossamerError(what, "the cycle model", "lower train.batch, or use --predict")
    if (room := job.experiment.network.layers_room) > LAYERS_MAX:
        flags = (*flags, f"-DGS_LAYERS_ROOM={room}u")
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        numbers = {"PARAMETERS": Model.from_words(job.config).parameters, "ROUNDS": rounds, "IN_PSRAM": int(in_psram)}
        listed = 2 * int(job.config["shard_max"]) + int(job.config["batch"]) + SECRET_BYTES // 2
        numbers["PRIVATE_LISTS"] = listed if job.privacy is not None else 0
        lines = [f"#define {name} {value}\n" for name, value in numbers.items()]
        lines.append(f"static _Alignas(16) const uint8_t image[] = {{{', '.join(map(str, job.image))}}};\n")
        (folder / "training_job.h").write_text("".join(lines), "utf-8", newline="\n")
        image = link([_PROGRAM, *core_sources()], folder / "train.elf", include=[folder], flags=flags)
        found = run(image, "measured", DEFAULT if in_psram else IN_RAM, profile=profile)
        memory_bytes = int.from_bytes(found.written[:4], "little")
        if not found.invocations:
            what = f"training needs {memory_bytes / 2**20:.0f} MiB, which is more than it has"
            raise GossamerError(what, "the cycle model", "choose a smaller model or batch, or use --predict")
        *_, train, test = found.invocations
        by_function = train.by_symbol(image) if profile else {}
    return TrainingCycles(train.counts.cycles, test.counts.cycles, found.written[4:], by_function, memory_bytes)
