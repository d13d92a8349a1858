"""Model the cycles of a node's local steps and test on the ESP32-S3, with and without GS_TUNED (docs/results/speed.md).

Run: python benchmarks/training_cycles.py [EXPERIMENT.toml ...] [--functions] [--calibration-set]

It trains on the test samples in their stored order. Samples that are sorted by class can take a tenth fewer cycles.
"""

from __future__ import annotations

import argparse
from collections.abc import Iterator
from pathlib import Path

from gossamer import toolchain
from gossamer.cli._check import prepare
from gossamer.job import Job
from gossamer.timing.calibration import BASE, CASES, HELD_OUT
from gossamer.twin_emu.cycles.training import time_training

EXAMPLES = [Path(__file__).parents[1] / "examples" / f"{name}.toml" for name in ("digits_gist", "digits_cnn")]
UNTUNED = (*toolchain.WIDE_LOADS, "-DGS_TUNED=0")
FUNCTIONS_SHOWN = 10


def calibration_set() -> Iterator[tuple[str, Job]]:
    """Yield the experiments of the cost table that differ in their training."""
    for name, options in CASES.items():
        if not any(option.startswith(("policy.", "experiment.")) for option in options):
            yield name, prepare(BASE, options, quiet=True)


def held_out() -> Iterator[tuple[str, Job]]:
    """Yield the experiments that no table is fitted on."""
    return ((name, prepare(BASE, options, quiet=True)) for name, options in HELD_OUT.items())


def main() -> None:
    """Print millions of cycles, and fail if the two builds end with different bits."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("experiments", nargs="*", type=Path, default=EXAMPLES)
    parser.add_argument("--functions", action="store_true", help="also list where the tuned local steps spend cycles")
    parser.add_argument("--calibration-set", action="store_true", help="measure many small models instead")
    arguments = parser.parse_args()
    jobs = ((path.stem, prepare(path, [], quiet=True)) for path in arguments.experiments)
    print("| experiment | local steps, untuned | tuned | test, untuned | tuned |")
    print("|---" * 5 + "|")
    for name, job in (*calibration_set(), *held_out()) if arguments.calibration_set else jobs:
        before, after = time_training(job, UNTUNED), time_training(job, profile=arguments.functions)
        for symbol, counts in [*after.by_function.items()][:FUNCTIONS_SHOWN]:
            print(f"    {symbol:<28}{counts.cycles:>12,}")
        if after.result != before.result:
            raise SystemExit(f"{name}: the tuned build ends with other weights or another loss")
        figures = [cycles / 1e6 for cycles in (before.train, after.train, before.test, after.test)]
        print(f"| `{name}` | {' | '.join(f'{figure:.2f}' for figure in figures)} |", flush=True)


if __name__ == "__main__":
    main()
