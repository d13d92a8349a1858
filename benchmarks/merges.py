"""Compare the hand-written merges (choco, median, clipped) with the same merges written as rules.

Each pair runs the work of simulation.toml with 8-bit messages on the native engine, in turns and in one thread. The
best turn's CPU time counts. The table says whether the weights are equal to the bit, and what memory a node needs.

Run: python benchmarks/merges.py [--turns 5]
"""

from __future__ import annotations

import argparse
import tempfile
import time
from pathlib import Path

from workloads import WORKS

from gossamer import twin_sim
from gossamer.job import Job
from gossamer.twin_sim.native_nodes import node_parts

RULES = Path(__file__).parent / "rivals" / "merges_as_rules.py"
PAIRS = {"Choco": "policy.name=choco", "Median": "policy.robust=median", "Clipped": "policy.robust=clipped"}


def measure(job: Job) -> tuple[float, bytes]:
    """Return the CPU seconds of all rounds, and the last weights."""
    with tempfile.TemporaryDirectory() as folder:
        with twin_sim.open_place(job, "sim", "native", Path(folder), threads=1) as place:
            place.start(0)
            begun = time.process_time()
            for number in range(job.experiment.experiment.rounds):
                place.round(number)
            return time.process_time() - begun, place.weights().tobytes()


def main() -> None:
    """Print a row for each merge."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--turns", type=int, default=5)
    turns = parser.parse_args().turns
    print("| merge | equal bits | time as rules, times hand-written | bytes of a node, hand-written | as rules |")
    print("|---|---|---|---|---|")
    for name, setting in PAIRS.items():
        jobs = [WORKS["W1"].job("policy.bits=8", change) for change in (setting, f"policy.name={RULES}:{name}")]
        by_hand, as_rules = map(min, zip(*([measure(job) for job in jobs] for _ in range(turns)), strict=True))
        sizes = " | ".join(f"{sum(node_parts(job.image, 'GS_LANES=1').values()):,}" for job in jobs)
        print(f"| {name} | {by_hand[1] == as_rules[1]} | {as_rules[0] / by_hand[0]:.2f} | {sizes} |")


if __name__ == "__main__":
    main()
