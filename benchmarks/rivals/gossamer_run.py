"""Time the rounds of an experiment in the Gossamer of this interpreter, which may be another version.

Each line of standard input is a JSON object with `experiment`, `overrides` and `engine`. The answer is a line of JSON.
"""

from __future__ import annotations

import json
import resource
import statistics
import sys
import tempfile
import time
import zlib
from pathlib import Path
from typing import Any

import gossamer
from gossamer import twin_sim
from gossamer.experiment import load_experiment
from gossamer.job import Job
from gossamer.preparing import prepare


def measure(job: Job, engine: str, threads: int | None = None) -> dict[str, Any]:
    """Run a job of at least three rounds, and return its speed, peak memory, mean accuracy and a checksum of weights.

    `rate`, `seconds` and `cpu_s` cover all rounds. `cpu_rate` and `round_s` come from the median round, without the
    first, which warms up, and the last, which always has a test. The rates are node-rounds per second.
    """
    head = job.experiment.experiment
    cpu_s, wall_s = [], []
    with (
        tempfile.TemporaryDirectory() as folder,
        twin_sim.open_place(job, "sim", engine, Path(folder), threads) as place,
    ):
        place.start(0)
        for number in range(head.rounds):
            begun_s, used_s = time.perf_counter(), time.process_time()
            rows = place.round(number)
            cpu_s.append(time.process_time() - used_s)
            wall_s.append(time.perf_counter() - begun_s)
    return {
        "rate": head.nodes * head.rounds / sum(wall_s),
        "cpu_rate": head.nodes / statistics.median(cpu_s[1:-1]),
        "round_s": statistics.median(wall_s[1:-1]),
        "seconds": sum(wall_s),
        "cpu_s": sum(cpu_s),
        "peak_mib": resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024,
        "accuracy": statistics.fmean(row["test_correct"] / row["test_count"] for row in rows),
        "checksum": zlib.crc32(json.dumps([row["weights_crc"] for row in rows]).encode()),
        "version": gossamer.__version__,
    }


def main() -> None:
    """Answer the requests, on one thread."""
    for line in sys.stdin:
        request = json.loads(line)
        job = prepare(load_experiment(request["experiment"], request["overrides"]))
        print(json.dumps(measure(job, request["engine"], threads=1)), flush=True)


if __name__ == "__main__":
    main()
