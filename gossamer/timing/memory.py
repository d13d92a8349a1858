"""Estimate how long a node waits for the parts of its memory that are in PSRAM or flash (docs/hardware/profiles.md).

A part that is larger than the data cache passes through it whenever a phase works through that part: once to be read,
and once more if it is written. No board has confirmed these estimates.
"""

from __future__ import annotations

from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment.placement import ACTIVATIONS, GRADIENT, SHARD, Placement
from gossamer.job import Job
from gossamer.spec.constants import PHASES
from gossamer.spec.settings import Settings
from gossamer.timing.phases import expected_batch, held_out

_CACHE_BYTES, _LINE_BYTES = 32 << 10, 64  # as in firmware/port/esp_idf/sdkconfig.defaults
# To fill a line from a memory at 80 MHz; the cycle model's figures at 240 MHz (docs/models/cycles.md).
LINE_S: Final = {"octal": 170 / 240e6, "quad": 473 / 240e6, "flash": 473 / 240e6}


def memory_wait_s(job: Job, round_: int = 1, *, tested: bool | None = None) -> NDArray[np.float64]:
    """Return the seconds that each node waits in each phase of a round, [N, PHASES]; 0 without `[[boards]]`.

    `tested` says whether the round ends with a test, in place of its number.
    """
    settings, boards = Settings.from_words(job.config), job.experiment.boards
    is_tested = (round_ + 1) % settings.eval_every == 0 or round_ + 1 == settings.rounds
    is_tested = is_tested if tested is None else tested
    found = np.zeros((len(job.shards), len(PHASES)))
    for node, (features, _) in enumerate(job.shards if job.placements else ()):
        if (at := boards.group_of(node)) is None:
            continue
        placement = job.placements[at]
        steps, tests = int(job.local_steps[node]), len(job.test_y) if is_tested else 0
        passes = _passes(settings, placement, len(features), steps, tests)
        found[node] = [_wait_s(placement, passes.get(phase, {})) for phase in PHASES]
    return found


def _passes(
    settings: Settings, placement: Placement, samples: int, steps: int, tests: int
) -> dict[str, dict[str, float]]:
    """Count by phase how often each part crosses the bus, if the cache cannot hold it."""
    batch = settings.batch
    is_batchwise = settings.model.is_perceptron or settings.model.statistics.size > 0
    together = batch if is_batchwise else 1  # samples that go through the layers at a time
    validated = held_out(settings, samples)
    taken = steps * expected_batch(settings, samples - validated)
    sweeps = taken / together

    def forward(count: int) -> dict[str, float]:
        return {"weights": count / together, ACTIVATIONS: 3 * count / together}

    train = {
        "weights": 2 * sweeps + 2 * steps,  # forward and backward; the update
        GRADIENT: 2 * sweeps + 3 * steps,  # summed; cleared, and read by the update
        ACTIVATIONS: 6 * sweeps,  # written and read on the way forward, and again on the way back
        "optimizer": 2 * steps,
        "score average": 2 * steps,
        SHARD: taken / max(samples, 1),
    }
    return {
        "receive": {"weights": 1, "round start": 2, "fifo": 2},
        "train": train,
        "validate": forward(validated) | {SHARD: validated / max(samples, 1)},
        "share": {"weights": 2, "round start": 2, GRADIENT: 2},
        "merge": {"weights": 2, "round start": 2, GRADIENT: 2, "fifo": 1},
        # A checkpoint is read for its CRC, and again to be written.
        "evaluate": dict.fromkeys(placement.kept, 2.0) | forward(tests) | {"weights": tests / together + 2},
    }


def _wait_s(placement: Placement, passes: dict[str, float]) -> float:
    outside = {name: placement.parts[name] for name in passes if placement.memories[name] != "RAM"}
    is_cached = sum(size_bytes for name, size_bytes in outside.items() if name != SHARD) <= _CACHE_BYTES
    wait_s = 0.0
    for name, size_bytes in outside.items():
        line_s = LINE_S["flash" if name == SHARD else placement.profile.psram_mode]
        wait_s += (min(passes[name], 1) if is_cached else passes[name]) * size_bytes / _LINE_BYTES * line_s
    return wait_s
