"""Print the CPU seconds per 100 rounds of an experiment in the native engine, on one thread.

Run: python benchmarks/round_time.py [EXP.toml [KEY=VALUE ...]]

first_steps.py runs this with two versions of Gossamer. The first ten rounds are repeated for two seconds, and the
least time of each counts, so that other work on the machine disturbs little.
"""

from __future__ import annotations

import sys
import tempfile
import time
from pathlib import Path
from typing import Final

import numpy as np

from gossamer import twin_sim
from gossamer.experiment import load_experiment
from gossamer.job import Job
from gossamer.preparing import prepare

_MEASURED_S: Final = 2.0
_ROUNDS_MAX: Final = 10


def round_times_s(job: Job) -> list[float]:
    """Return the CPU time of each of the first rounds."""
    times_s = []
    with tempfile.TemporaryDirectory() as folder, twin_sim.open_place(job, "sim", "native", Path(folder), 1) as place:
        place.start(0)
        for number in range(min(_ROUNDS_MAX, job.experiment.experiment.rounds)):
            begun_s = time.process_time()
            place.round(number)
            times_s.append(time.process_time() - begun_s)
    return times_s


def main() -> None:
    """Print the time."""
    file, *changes = sys.argv[1:] or [str(Path(__file__).with_name("simulation.toml"))]
    job = prepare(load_experiment(Path(file), changes))
    turns = [round_times_s(job)]
    while np.sum(turns) < _MEASURED_S:
        turns.append(round_times_s(job))
    print(100 * np.min(turns, axis=0).mean())


if __name__ == "__main__":
    main()
