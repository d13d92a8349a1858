"""Model how long a board computes without sending anything."""

from __future__ import annotations

from gossamer.experiment.measurements import FlashTimes
from gossamer.job import Job
from gossamer.timing.memory import memory_wait_s
from gossamer.timing.tuned import board_costs, board_table
from gossamer.timing.workload import Workload
from gossamer.util.flash_chip import PAGE_BYTES, SECTOR_BYTES


def longest_work_s(job: Job, clock_mhz: float) -> float:
    """Return the seconds that the busiest node needs to train, merge, test and write its checkpoint in one round.

    This is 0 if the experiment's rules cannot be rehearsed.
    """
    work = Workload.of(job)
    if work is None:
        return 0.0
    test = board_costs(job).evaluation(len(job.test_y))
    cycles = work.steps * work.step + work.before + job.config["fifo"] * work.message_merged + work.after
    cycles += work.checkpoint + board_table().of(test)
    flash = FlashTimes.of(job.experiment.time.measured)
    flash_s_per_byte = (flash.erase_us / SECTOR_BYTES + flash.program_us / PAGE_BYTES) / 1e6
    waits_s = memory_wait_s(job, tested=True).sum(axis=1) + work.checkpoint_bytes * flash_s_per_byte
    return float((cycles / (clock_mhz * 1e6) + waits_s).max())
