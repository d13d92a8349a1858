"""Price a node's work in cycles of the tuned code that boards run.

A table of cycles holds the terms of training and evaluation, fitted on the cycle model. All other terms keep their
instruction counts. Batteries make results depend on a table, so one that has been released never changes:

1. `tuned.json` describes the firmware before 0.11, in the terms of `_layers.py`.
2. `cycles.json` describes 0.11.0, in the terms of `_tuned_layers.py`.
3. `cycles_3.json` has the same terms, and is written by `python benchmarks/cycle_table.py --fit`.
"""

from __future__ import annotations

from functools import cache
from pathlib import Path
from typing import Final

from gossamer.experiment import READING, Experiment, drains
from gossamer.experiment._data import CYCLES_OF_LISTS, CYCLES_REFITTED
from gossamer.job import Job
from gossamer.spec.settings import Settings
from gossamer.timing._phases import Costs
from gossamer.timing._rules import Rehearsal
from gossamer.timing._table import Table

CYCLE_TABLES: Final = {
    1: Path(__file__).with_name("tuned.json"),
    2: Path(__file__).with_name("cycles.json"),
    3: Path(__file__).with_name("cycles_3.json"),
}
NEWEST_TABLE: Final = max(CYCLE_TABLES)
OTHER_CYCLES: Final = 1.25  # per instruction of code that is not tuned, as the cycle model finds for untuned training
_TOLERANCE: Final = 0.25


def cycle_table_of(experiment: Experiment, reading: int = READING) -> int:
    """Return the number of the table that prices an experiment, in a run with this `reading`."""
    if experiment.time.cycle_table:
        return experiment.time.cycle_table
    if _keeps_first_table(experiment) or reading < CYCLES_REFITTED:
        return 1
    return 2 if reading < CYCLES_OF_LISTS else NEWEST_TABLE


def _keeps_first_table(experiment: Experiment) -> bool:
    """Batteries keep the results of earlier releases. But measurements are relative to the present firmware."""
    return drains(experiment) and experiment.time.measured is None


@cache
def board_table(number: int = NEWEST_TABLE) -> Table:
    """Return the cycles of every term on a board."""
    others = {term: OTHER_CYCLES * count for term, count in Table.load().instructions.items()}
    return Table({**others, **Table.load(CYCLE_TABLES[number]).instructions})


def board_costs(job: Job, number: int = NEWEST_TABLE, rules: Rehearsal | None = None) -> Costs:
    """Return what counts a job's work in the terms of a table."""
    return Costs(job, Settings.from_words(job.config), rules, is_tuned=number > 1)


def table_warnings(job: Job) -> list[str]:
    """Say so if batteries have kept an experiment on a table that misjudges its training."""
    if job.experiment.time.cycle_table or job.reading < CYCLES_REFITTED or not _keeps_first_table(job.experiment):
        return []
    first, newest = (board_table(number).of(board_costs(job, number).train) for number in (1, NEWEST_TABLE))
    if abs(first / newest - 1) <= _TOLERANCE:
        return []
    return [
        f"with batteries, training is priced as before version 0.11, at {first / newest:.2g} times the cycles of the "
        f"present firmware; set time.cycle_table = {NEWEST_TABLE}, or 1 to keep earlier results without this warning"
    ]
