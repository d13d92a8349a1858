"""Model the cycles of a node's local steps and test on the ESP32-S3, with and without GS_TUNED (docs/results/speed.md).

Run: python benchmarks/training_cycles.py [EXPERIMENT.toml ...] [--functions] [--calibration-set]
"""

from __future__ import annotations

import argparse
import tempfile
from collections.abc import Iterator
from pathlib import Path

from gossamer import toolchain
from gossamer.cli._check import prepare
from gossamer.job import Job
from gossamer.native import core_sources
from gossamer.spec.constants import PHASES
from gossamer.timing import Costs, predict
from gossamer.timing.calibration import BASE, CASES, HELD_OUT
from gossamer.twin_emu._cycles import IN_RAM, link, run

HERE = Path(__file__).parent
EXAMPLES = [HERE.parent / "examples" / f"{name}.toml" for name in ("digits_gist", "digits_cnn")]
UNTUNED = (*toolchain.WIDE_LOADS, "-DGS_TUNED=0")
OTHER_CYCLES = 1.25  # per instruction of the phases that are not modelled, as in the untuned local steps
FUNCTIONS_SHOWN = 10


def measure(job: Job, flags: tuple[str, ...], functions: bool) -> tuple[dict[str, int], bytes]:
    """Return the cycles of the third round's local steps and of the test, and the bytes of the weights and the loss."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        array = f"static _Alignas(16) const uint8_t image[] = {{{', '.join(map(str, job.image))}}};"
        parameters = Costs.of(job).settings.model.parameters
        (folder / "training_job.h").write_text(f"#define PARAMETERS {parameters}u\n{array}\n")
        image = link([HERE / "training_cycles.c", *core_sources()], folder / "train.elf", include=[folder], flags=flags)
        runs = {root: run(image, root, IN_RAM, profile=functions) for root in ("train", "test")}
        if not runs["train"].invocations:
            raise SystemExit("the model is too large for training_cycles.c, or its test has no more than one batch")
        by_symbol = runs["train"].invocations[-1].by_symbol(image) if functions else {}
    for symbol, counts in [*by_symbol.items()][:FUNCTIONS_SHOWN]:
        print(f"    {symbol:<28}{counts.cycles:>12,}")
    return {root: found.invocations[-1].counts.cycles for root, found in runs.items()}, runs["train"].written


def cycles_per_instruction(job: Job, cycles: dict[str, int]) -> float:
    """Return a round's cycles per instruction of the cost table; validation is taken to gain as much as the test."""
    phases = dict(zip(PHASES, predict(job).mean(axis=0), strict=True))
    computing = cycles["train"] + cycles["test"] * (1 + phases["validate"] / phases["evaluate"])
    others = sum(count for phase, count in phases.items() if phase not in ("train", "validate", "evaluate"))
    return float((computing + OTHER_CYCLES * others) / sum(phases.values()))


def calibration_set() -> Iterator[tuple[str, Job]]:
    """Yield the experiments of the cost table that differ in their training."""
    for name, options in {**CASES, **HELD_OUT}.items():
        if name in HELD_OUT or not any(option.startswith(("policy.", "experiment.")) for option in options):
            yield name, prepare(BASE, options, quiet=True)


def main() -> None:
    """Print millions of cycles, and fail if the two builds end with different bits."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("experiments", nargs="*", type=Path, default=EXAMPLES)
    parser.add_argument("--functions", action="store_true", help="also list where the tuned local steps spend cycles")
    parser.add_argument("--calibration-set", action="store_true", help="measure many small models instead")
    arguments = parser.parse_args()
    jobs = ((path.stem, prepare(path, [], quiet=True)) for path in arguments.experiments)
    print("| experiment | local steps, untuned | tuned | test, untuned | tuned | `cycles_per_instruction` |")
    print("|---" * 6 + "|")
    for name, job in calibration_set() if arguments.calibration_set else jobs:
        before, expected = measure(job, UNTUNED, False)
        after, found = measure(job, toolchain.WIDE_LOADS, arguments.functions)
        if found != expected:
            raise SystemExit(f"{name}: the tuned build ends with other weights or another loss")
        figures = [cycles[root] / 1e6 for root in ("train", "test") for cycles in (before, after)]
        figures.append(cycles_per_instruction(job, after))
        print(f"| `{name}` | {' | '.join(f'{figure:.2f}' for figure in figures)} |", flush=True)


if __name__ == "__main__":
    main()
