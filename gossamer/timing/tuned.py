"""Price a node's work in cycles of the tuned code that boards run.

A table of cycles holds the terms of training and evaluation, fitted on the cycle model. All other terms keep their
instruction counts. Batteries make results depend on a table, so one that has been released never changes:

1. `tuned.json` describes the firmware before 0.11, in the terms of `layers.py`.
2. `cycles.json` describes 0.11.0, in the terms of `tuned_layers.py`.
3. `cycles_3.json` has the same terms, and is written by `python benchmarks/cycle_table.py --fit`.
"""

from __future__ import annotations

from functools import cache
from pathlib import Path
from typing import Final

from gossamer.job import Job
from gossamer.spec.settings import Settings
from gossamer.timing.phases import Costs
from gossamer.timing.rules import Rehearsal
from gossamer.timing.table import Table

CYCLE_TABLES: Final = {
    1: Path(__file__).with_name("tuned.json"),
    2: Path(__file__).with_name("cycles.json"),
    3: Path(__file__).with_name("cycles_3.json"),
}
NEWEST_TABLE: Final = max(CYCLE_TABLES)
OTHER_CYCLES: Final = 1.25  # per instruction of code that is not tuned, as the cycle model finds for untuned training


@cache
def board_table(number: int = NEWEST_TABLE) -> Table:
    """Return the cycles of every term on a board."""
    others = {term: OTHER_CYCLES * count for term, count in Table.load().instructions.items()}
    return Table({**others, **Table.load(CYCLE_TABLES[number]).instructions})


def board_costs(job: Job, number: int = NEWEST_TABLE, rules: Rehearsal | None = None) -> Costs:
    """Return what counts a job's work in the terms of a table."""
    return Costs(job, Settings.from_words(job.config), rules, is_tuned=number > 1)
