"""Compare the clock's table of cycles with the cycle model, or fit it anew (docs/results/speed.md).

Run: python benchmarks/cycle_table.py [EXPERIMENT.toml ...] [--fit]

It prints the table's cycles divided by the model's, for experiments that fitted nothing. With --fit, it first measures
the random models of cycle_cases.py and writes the newest table. Once that has been released, add another instead.
After a fit, run `gossamer study studies/energy.toml` and replace its files in studies/results/energy.
"""

from __future__ import annotations

import argparse
import tempfile
from collections.abc import Iterable, Sequence
from pathlib import Path

import numpy as np
from cycle_cases import fitted_cases, held_out_cases

from gossamer.experiment import load_experiment
from gossamer.job import Job
from gossamer.preparing import prepare
from gossamer.timing import Sample, Table, Work, nonnegative_least_squares
from gossamer.timing.tuned import CYCLE_TABLES, NEWEST_TABLE, board_costs, board_table
from gossamer.twin_emu.cycles.training import time_training

CASES = 240
UNMEASURED = ("check", "batch.draw")  # The cycle model's program leaves these parts of a round's training out.
TYPICAL_CYCLES = {"product": 2.5, "weight": 3.0, "value": 10.0, "row": 20.0, "channel": 60.0, "call": 100.0}
PULL = 0.03  # This weight draws a term towards its typical cycles, where the samples cannot tell it from others.


def works_of(job: Job, number: int = NEWEST_TABLE) -> tuple[Work, Work]:
    """Return the work of the local steps and of the test, in the terms of a table."""
    costs = board_costs(job, number)
    train = Work({term: count for term, count in costs.train.items() if term not in UNMEASURED})
    return train, costs.evaluation(len(job.test_y))


def cycles_of(job: Job) -> tuple[int, int]:
    """Return the cycles of the local steps and of the test on the cycle model."""
    found = time_training(job)
    return found.train, found.test


def fit_cycles(samples: Sequence[Sample]) -> Table:
    """Find the cycles of each term by least squares of the relative errors."""
    untuned = Table.load().instructions
    terms = sorted({term for sample in samples for term, count in sample.work.items() if count})
    typical = np.array([untuned.get(term) or TYPICAL_CYCLES.get(term.rpartition(".")[2], 10.0) for term in terms])
    shares = np.array([[sample.work[term] / sample.instructions for term in terms] for sample in samples]) * typical
    wanted = np.concatenate([np.ones(len(samples)), np.full(len(terms), PULL)])
    factors = nonnegative_least_squares(np.vstack([shares, PULL * np.eye(len(terms))]), wanted)
    return Table(dict(zip(terms, (factors * typical).tolist(), strict=True)), {"unit": "cycles of the cycle model"})


def write_table(jobs: Iterable[Job]) -> None:
    """Measure jobs, and write the table that fits them."""
    samples = [Sample(*pair) for job in jobs for pair in zip(works_of(job), cycles_of(job), strict=True)]
    table = fit_cycles(samples)
    CYCLE_TABLES[NEWEST_TABLE].write_text(table.dumps(), "utf-8", newline="\n")
    errors = np.abs([table.of(sample.work) / sample.instructions - 1 for sample in samples])
    print(f"{len(table.instructions)} terms fit {len(samples)} samples; the median error is {np.median(errors):.1%}")


def main() -> None:
    """Print one row for each experiment."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("experiments", nargs="*", type=Path, help="instead of the built-in ones")
    parser.add_argument("--fit", action="store_true")
    given = parser.parse_args()
    with tempfile.TemporaryDirectory() as scratch:
        if given.fit:
            write_table(fitted_cases(Path(scratch), CASES))
        named = [(path.stem, prepare(load_experiment(path))) for path in given.experiments]
        print("| experiment | local steps | test | local steps by table 1 |\n|---|---|---|---|")
        for name, job in named or held_out_cases(Path(scratch)):
            train, test = cycles_of(job)
            expected_train, expected_test = map(board_table().of, works_of(job))
            first = board_table(1).of(works_of(job, 1)[0])
            print(
                f"| {name} | {expected_train / train:.2f} | {expected_test / test:.2f} | {first / train:.2f} |",
                flush=True,
            )


if __name__ == "__main__":
    main()
