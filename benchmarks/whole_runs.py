"""Measure the CPU time and peak memory of whole runs on sizes that no kernel was tuned to, beside another version.

Run: python benchmarks/whole_runs.py [WORKLOAD ...] [--beside OTHER_CHECKOUT] [--turns 2] [--rounds 30]

Each workload of workloads.py runs through `gossamer run` and `gs.run` on one thread, and all together as one study.
The figures include Python's start, reading the data, a test in every tenth round, the record and the report, but no
compiler and no baselines of the study. The versions take turns, and the least figures count.
"""

from __future__ import annotations

import argparse
import json
import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

import numpy as np
from checkouts import THIS, Checkout, side_by_side
from workloads import EXPERIMENT, OTHER_SIZES, WORKS, as_toml

API: Final = "import json, sys, gossamer as gs; gs.run(sys.argv[1], set=json.loads(sys.argv[2]), out='run', threads=1)"
CLI: Final = ("-m", "gossamer.cli")
TEST_EVERY: Final = 10


def commands(options: Mapping[str, Mapping[str, Any]], study: Path) -> dict[str, list[str]]:
    """Write the study's file, and return the interpreter's arguments for each measurement."""
    found = {}
    for name, own in options.items():
        changes = [f"--set={key}={as_toml(value)}" for key, value in own.items()]
        found[f"{name}, gossamer run"] = [*CLI, "run", str(EXPERIMENT), "--threads=1", "--out=run", *changes]
        found[f"{name}, gs.run"] = ["-c", API, str(EXPERIMENT), json.dumps(own)]
    tables = {
        "study": {"name": "sizes", "experiment": str(EXPERIMENT), "seeds": 1, "references": False},
        "case": [{"name": name, "set": own} for name, own in options.items()],
    }
    study.write_text("".join(f"{key} = {as_toml(value)}\n" for key, value in tables.items()), "utf-8")
    return found | {"a study of them all": [*CLI, "study", str(study), "--jobs=1", "--out=study"]}


def main() -> None:
    """Print a row for each workload and way to run it."""
    works = WORKS | OTHER_SIZES
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("works", nargs="*", choices=list(works), metavar="WORKLOAD", help="any of %(choices)s")
    parser.add_argument("--beside", type=Checkout.at, help="a checkout of another version")
    parser.add_argument("--turns", type=int, default=2)
    parser.add_argument("--rounds", type=int, default=30)
    arguments = parser.parse_args()
    checkouts = [THIS, arguments.beside] if arguments.beside else [THIS]
    schedule = {"experiment.rounds": arguments.rounds, "experiment.eval_every": TEST_EVERY}
    options = {name: works[name].options() | schedule for name in arguments.works or OTHER_SIZES}
    for checkout in checkouts:
        checkout.compile()
        for own in options.values():  # Each kind of model may need a build.
            checkout.run("-c", API, str(EXPERIMENT), json.dumps(own | {"experiment.rounds": 1, "data.test_max": 10}))
    print("CPU seconds, and then peak MiB, of", " and ".join(str(checkout.path) for checkout in checkouts))
    with tempfile.TemporaryDirectory() as folder:
        for label, words in commands(options, Path(folder, "study.toml")).items():
            turns = [[checkout.run(*words) for checkout in checkouts] for _ in range(arguments.turns)]
            cpu_s, peak_mib = np.min([[(usage.cpu_s, usage.peak_mib) for usage in turn] for turn in turns], axis=0).T
            print(f"{label:34}{side_by_side(cpu_s, 2)}{side_by_side(peak_mib, 0)}", flush=True)


if __name__ == "__main__":
    main()
