"""Predict and measure the instructions of a node's phases, and fit the cost table: `gossamer board calibrate`."""

from __future__ import annotations

import os
import sys
import tempfile
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import GossamerError, NodeLostError
from gossamer.job import Job
from gossamer.runs.bench import BenchRequest, check_bench, open_hil
from gossamer.runs.jobs import prepare
from gossamer.runs.progress import print_board
from gossamer.spec.constants import PHASES
from gossamer.timing import Sample, Table, fit, predict, round_work
from gossamer.timing.calibration import BASE, CASES, HELD_OUT
from gossamer.timing.measured import modelled_cycles
from gossamer.timing.memory import memory_wait_s
from gossamer.util.outputs import check_outputs, starting_with

_ROUNDS: Final = 3  # of the calibration set; the first is not measured

Counts = NDArray[np.int64]  # [rounds, N, PHASES]
Means = NDArray[np.float64]  # [PHASES], over rounds and the nodes that are present
Tell = Callable[[str], None]


def rounds_to_measure(job: Job, most: int, where: str) -> range:
    """Return the rounds to look at, which leave out the first. Raises GossamerError if there is no other."""
    last = min(most, int(job.config["rounds"]) - 1)
    if last < 1:
        raise GossamerError(
            "has only one round, and the first round cannot be measured because it includes loading the shard",
            where,
            "--set experiment.rounds=3",
        )
    return range(1, last + 1)


def predicted(job: Job, rounds: range, table: Table) -> Means:
    """Return the instructions of each phase according to a cost table."""
    return _mean(job, rounds, np.array([predict(job, number, table) for number in rounds]))


def predicted_cycles(job: Job, rounds: range, clock_mhz: float) -> Means:
    """Return the cycles of each phase on a board, with its waits for PSRAM."""
    cycles = [modelled_cycles(job, number) + memory_wait_s(job, number) * clock_mhz * 1e6 for number in rounds]
    return _mean(job, rounds, np.array(cycles))


def emulated(job: Job, rounds: range) -> Means:
    """Return the instructions of each phase as emulated nodes count them."""
    from gossamer.twin_emu.checks.counting import count_phases

    return _mean(job, rounds, count_phases(job, rounds.stop)[1:].astype(np.float64))


def on_boards(job: Job, rounds: range, request: BenchRequest) -> tuple[Means, Mapping[str, Any]]:
    """Return the clock ticks of each phase on boards, and the boards' facts, which describe that clock.

    Raises NodeLostError if a board misses a round, even where `hil.on_loss` lets a run continue.
    """
    check_bench(request, job.experiment)
    with tempfile.TemporaryDirectory(prefix="gossamer-") as folder:
        with open_hil(job, request, Path(folder), _print_warnings, print_board) as place:
            place.start(0)
            recorded = [place.round(number) for number in range(rounds.stop)]
            facts = place.facts
    for number, rows in enumerate(recorded):
        planned = job.plan.present(number)
        if lost := [row["node"] for row in rows if planned[row["node"]] and not row["present"]]:
            what = f"it was lost in round {number}, so its times are missing"
            raise NodeLostError(lost, what, mend="check its connection, and measure again")
    return _mean(job, rounds, np.array([[row["ticks"] for row in rows] for rows in recorded[1:]], np.float64)), facts


def _print_warnings(kind: str, **details: Any) -> None:
    if kind == "progress" and details["why"].startswith("warning: "):
        print(details["why"], file=sys.stderr, flush=True)


def is_current(table: Table) -> bool:
    """Tell whether a table was fitted with this firmware, compiler and emulator."""
    from gossamer.twin_emu.checks.counting import made_with

    return dict(table.made_with) == made_with()


def fit_table(out: Path, tell: Tell) -> tuple[Table, int]:
    """Measure the calibration set and write a cost table; `tell` gets the name of each finished case.

    Returns the table as it was written, and the number of measurements.
    """
    from gossamer.twin_emu.checks.counting import made_with

    check_outputs([out], starting_with(rb'\{\s*"format": \d+,\s*"made_with": \{.*"instructions": '))
    facts = made_with()
    samples = [sample for job, counts in _measure(CASES, tell).values() for sample in _samples(job, counts)]
    text = fit(samples, facts).dumps()
    out.parent.mkdir(parents=True, exist_ok=True)
    out.write_text(text, "utf-8", newline="\n")
    return Table.load(out), len(samples)


def held_out(table: Table, tell: Tell) -> dict[str, tuple[Means, Means]]:
    """Return predicted and measured instructions of the cases that no table is fitted on."""
    rounds = range(1, _ROUNDS)
    return {
        name: (predicted(job, rounds, table), _mean(job, rounds, counts[1:].astype(np.float64)))
        for name, (job, counts) in _measure(HELD_OUT, tell).items()
    }


def _measure(cases: Mapping[str, tuple[str, ...]], tell: Tell) -> dict[str, tuple[Job, Counts]]:
    """Run experiments of the calibration set, as many at once as there are cores."""
    from gossamer.twin_emu.checks.counting import count_phases

    def measure(case: tuple[str, tuple[str, ...]], tell: Tell) -> tuple[Job, Counts]:
        job = prepare(BASE, case[1], lambda _: None)
        counts = count_phases(job, _ROUNDS)
        tell(case[0])
        return job, counts

    with ThreadPoolExecutor(os.cpu_count()) as pool:
        return dict(zip(cases, pool.map(measure, cases.items()), strict=True))


def _samples(job: Job, counts: Counts) -> list[Sample]:
    return [
        Sample(work, float(found))
        for number in range(1, len(counts))
        for phases, row in zip(round_work(job, number), counts[number], strict=True)
        for work, found in zip(phases, row, strict=True)
        if work
    ]


def _mean(job: Job, rounds: range, values: NDArray[np.float64]) -> Means:
    """Average [rounds, N, PHASES] over the nodes that are present."""
    here = np.array([job.plan.present(number) for number in rounds])
    return np.asarray(values[here].mean(axis=0)) if here.any() else np.zeros(len(PHASES))
