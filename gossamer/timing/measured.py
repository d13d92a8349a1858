"""Give the modelled value of each figure that `gossamer board calibrate --on hil` measures."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment import Experiment, RadioSection
from gossamer.experiment.free_memory import modelled_heap_bytes
from gossamer.experiment.measurements import FlashTimes
from gossamer.experiment.origins import cycle_ratios
from gossamer.job import Job
from gossamer.network import Channel
from gossamer.spec.constants import PHASES
from gossamer.timing.phases import traffic_of
from gossamer.timing.rules import Rehearsal
from gossamer.timing.tuned import board_costs, board_table

# The phase `evaluate` is in none of them, because it includes the waits for the flash.
ACTIVITY_PHASES: Final[Mapping[str, tuple[str, ...]]] = {
    "training": ("train",),
    "sharing": ("share", "answer"),
    "merging": ("receive", "merge"),
    "inference": ("validate",),
}


def modelled_cycles(job: Job, round_: int = 1) -> NDArray[np.float64]:
    """Return the cycles of each node's phases in a round of the present firmware, [N, PHASES], without measurements."""
    costs, table, present = board_costs(job, rules=Rehearsal.of(job)), board_table(), job.plan.present(round_)
    cycles = [
        [table.of(work) for work in costs.phases(node, traffic, costs.tested(round_))]
        for node, traffic in enumerate(traffic_of(job, round_))
    ]
    return np.array(cycles) * np.asarray(present)[:, None]


def by_activity(by_phase: NDArray[np.float64]) -> dict[str, NDArray[np.float64]]:
    """Add up the last axis, which is PHASES, for each activity."""
    return {name: by_phase[..., [*map(PHASES.index, own)]].sum(axis=-1) for name, own in ACTIVITY_PHASES.items()}


def phase_ratios(experiment: Experiment) -> NDArray[np.float64]:
    """Return the factor of `time.measured` on the cycles of each phase, [PHASES]."""
    ratios = cycle_ratios(experiment)
    by_phase = {phase: ratios[name] for name, phases in ACTIVITY_PHASES.items() for phase in phases}
    return np.array([by_phase.get(phase, ratios["inference"]) for phase in PHASES])


def modelled_figures(heap_program_bytes: int | None = None) -> dict[str, float]:
    """Return the figures of flash and radio under the file's keys; with a program's static RAM, also the heap's."""
    channel = Channel.of(RadioSection(kind="esp_now"))
    figures = {
        "sector_erase_us": FlashTimes().erase_us,
        "page_program_us": FlashTimes().program_us,
        "unicast_kbps": channel.single_kbps,
        "unicast_loss_percent": 0.0,
        "broadcast_kbps": channel.broadcast().single_kbps,
        "broadcast_loss_percent": 0.0,
    }
    if heap_program_bytes is not None:
        figures["heap_free_bytes"], figures["heap_block_bytes"] = modelled_heap_bytes(heap_program_bytes)
    return figures
