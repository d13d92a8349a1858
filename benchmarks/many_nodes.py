"""Show how the native engine's time and memory grow with up to 5,000 nodes, on all cores.

Run: python benchmarks/many_nodes.py [--most 5000]

It runs W1 of workloads.py, and the digits example, which tests in every round, on made-up samples. Each measurement
has a process of its own, and the best of three counts.
"""

from __future__ import annotations

import argparse
import json
from typing import Final

import engines
from checkouts import THIS
from rivals import gossamer_run
from workloads import EXPERIMENT

NODES: Final = (100, 300, 1000, 3000, 5000)


def measure(work: str, nodes: int, rounds: int) -> dict[str, float]:
    """Measure in this process."""
    if work == "W1":
        return gossamer_run.measure(
            engines.job_of(nodes, rounds, EXPERIMENT, [f"experiment.eval_every={rounds}"]), "native"
        )
    return gossamer_run.measure(engines.job_of(nodes, rounds), "native")


def in_process(work: str, nodes: int, rounds: int) -> dict[str, float]:
    """Measure in a process of its own."""
    result: dict[str, float] = json.loads(THIS.run(__file__, "--child", work, str(nodes), str(rounds)).output)
    return result


def main() -> None:
    """Print the tables."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--most", type=int, default=NODES[-1], help="the greatest number of nodes")
    parser.add_argument("--child", nargs=3, help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if arguments.child:
        work, nodes, rounds = arguments.child
        print(json.dumps(measure(work, int(nodes), int(rounds))))
        return
    for work in ("W1", "gist"):
        print(f"{work + ' by nodes':24}{'node-rounds/s':>14}{'time, x 100':>12}{'peak MiB':>10}")
        first = None
        for nodes in (nodes for nodes in NODES if nodes <= arguments.most):
            turns = [in_process(work, nodes, max(60, 60_000 // nodes)) for _ in range(3)]
            found = max(turns, key=lambda turn: turn["rate"])
            first = first or found["rate"]
            print(f"{nodes:24}{found['rate']:14,.0f}{first / found['rate']:12.2f}{found['peak_mib']:10.0f}", flush=True)
    if arguments.most >= 1000:
        found = in_process("gist", 1000, 200)
        print(f"gist, 1,000 nodes, 200 rounds: {found['seconds']:.0f} s, {found['peak_mib']:.0f} MiB")


if __name__ == "__main__":
    main()
