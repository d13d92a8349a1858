"""Do `gossamer board calibrate`."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import numpy as np

from gossamer.cli._check import prepare
from gossamer.cli.printing import note
from gossamer.job import Job
from gossamer.runs import calibrating
from gossamer.runs.bench import BenchRequest
from gossamer.runs.calibrating import Means
from gossamer.spec.constants import PHASES
from gossamer.timing import STANDARD, Table
from gossamer.timing.memory import memory_wait_s
from gossamer.timing.tuned import board_costs, board_table

_HINT: Final = (
    "ratio: ticks / cycles. The ticks of share and evaluate include waits for the serial line and the flash. "
    "To correct the twin, repeat the command without an experiment"
)
_TOLERANCE: Final = 0.1  # The relative error of a whole round that a current table can have.
_INTERNAL_BYTES: Final = 270 * 1024  # About what a bare-metal node has free.
_SMALL: Final = 1000  # instructions: of less no ratio is told


@dataclass(frozen=True)
class Request:
    """Hold what the command line asks for."""

    experiment: Path
    overrides: tuple[str, ...]
    table: Path | None
    rounds: int
    clock_mhz: float
    cycles_per_instruction: float
    bench: BenchRequest | None = None  # measures on boards


def show(request: Request, measure: bool) -> None:
    """Print a row a phase: the mean over nodes and rounds, predicted and, where asked for, measured."""
    job = prepare(request.experiment, request.overrides)
    table = Table.load(request.table or STANDARD)
    numbers = calibrating.rounds_to_measure(job, request.rounds, str(request.experiment))
    predicted = calibrating.predicted(job, numbers, table)
    if job.privacy is not None and (measure or request.bench is not None):
        note("a private node reports 0 for the phase train; --cycles runs its steps on the cycle model")
    if request.bench is not None:
        _show_boards(job, request.bench, numbers, predicted)
        return
    measured = None
    if measure:
        measured = calibrating.emulated(job, numbers)
        # Nearly every release changes the firmware's hash, so that alone says nothing about the table.
        error = abs(predicted.sum() / measured.sum() - 1)
        if error > _TOLERANCE and job.privacy is None and not calibrating.is_current(table):
            what = f"is off by {error:.0%}, and was measured with a different firmware, compiler or emulator"
            note(f"the cost table {what}; `gossamer board calibrate --fit` makes a current one")
    print(f"{'phase':<10}{'predicted':>15}{'ms':>10}" + (f"{'measured':>15}{'ratio':>8}" if measure else ""))
    for name, expected, found in _rows(predicted, measured):
        time_ms = expected * request.cycles_per_instruction / request.clock_mhz / 1000
        line = f"{name:<10}{expected:>15,.0f}{time_ms:>10.2f}"
        if found is not None:
            line += f"{found:>15,.0f}{_ratio(expected, found):>8}"
        print(line)
    print(
        f"instructions per round of an emulated node, averaged over all nodes and rounds 1 to {numbers[-1]}; ms "
        f"assumes {request.cycles_per_instruction:g} cycles per instruction at {request.clock_mhz:g} MHz, "
        "which no board has confirmed"
    )
    waits_s = np.mean([memory_wait_s(job, number).sum(axis=1) for number in numbers], axis=0)
    for at, node in job.experiment.boards.first_nodes(len(job.shards)).items():
        if waits_s[node]:
            wait = f"about {1000 * waits_s[node]:,.2f} ms per round for PSRAM and flash"
            print(f"boards[{at}]: a node on {job.placements[at].profile} also waits {wait}")


def show_cycles(request: Request) -> None:
    """Print the cycles of the tuned local steps and test, by the clock's table and on the cycle model."""
    from gossamer.twin_emu.cycles.training import time_training

    job = prepare(request.experiment, request.overrides)
    number = job.experiment.time.cycle_table_number
    costs, found = board_costs(job, number), time_training(job)
    print(f"{'':<12}{'table':>15}{'cycle model':>15}{'ratio':>8}{'ms':>10}")
    parts = ("local steps", costs.train, found.train), ("test", costs.evaluation(len(job.test_y)), found.test)
    for name, work, cycles in parts:
        expected, time_ms = board_table(number).of(work), cycles / request.clock_mhz / 1000
        print(f"{name:<12}{expected:>15,.0f}{cycles:>15,}{_ratio(expected, cycles):>8}{time_ms:>10.2f}")
    print(
        f"modelled cycles of the tuned code, with everything in internal RAM; ms are the cycle model's at "
        f"{request.clock_mhz:g} MHz; only the table includes drawing the batches"
    )
    if found.memory_bytes > _INTERNAL_BYTES:
        slower = time_training(job, in_psram=True)
        train_ms, test_ms = (cycles / request.clock_mhz / 1000 for cycles in (slower.train, slower.test))
        print(
            f"training needs {found.memory_bytes // 1024:,} KiB, which is more than internal RAM holds; with that "
            f"memory in octal PSRAM, the local steps take {train_ms:,.2f} ms and the test {test_ms:,.2f} ms"
        )


def _rows(predicted: Means, measured: Means | None) -> Iterator[tuple[str, float, float | None]]:
    """Yield name, prediction and measurement of each phase, and of all."""
    found = [None] * len(PHASES) if measured is None else measured
    yield from zip(PHASES, predicted, found, strict=True)
    yield "in all", float(predicted.sum()), None if measured is None else float(measured.sum())


def _show_boards(job: Job, request: BenchRequest, numbers: range, instructions: Means) -> None:
    """Print the ticks that boards count, beside the cycles that the twin's clock predicts for their tuned code."""
    ticks, facts = calibrating.on_boards(job, numbers, request)
    cycles = calibrating.predicted_cycles(job, numbers, facts["ticks_mhz"])
    are_cycles = facts["ticks_unit"] == "processor cycles"
    print(f"{'phase':<10}{'instructions':>15}{'cycles':>15}{'ticks':>15}{'ms':>12}{'ratio':>8}")
    for (name, expected, found), (_, untuned, _) in zip(_rows(cycles, ticks), _rows(instructions, None), strict=True):
        assert found is not None
        time_ms, ratio = found / facts["ticks_mhz"] / 1000, _ratio(found, expected) if are_cycles and expected else "-"
        print(f"{name:<10}{untuned:>15,.0f}{expected:>15,.0f}{found:>15,.0f}{time_ms:>12.2f}{ratio:>8}")
    print(
        "instructions of an emulated node and cycles of a board: predicted per round, averaged over all nodes and "
        f"rounds 1 to {numbers[-1]}; ticks: {facts['ticks_unit']}, as counted by the boards; "
        f"{_HINT if are_cycles else 'they say nothing about a real board'}"
    )


def fit_table(out: Path) -> None:
    """Measure the calibration set, write the table, and print how it does on what it was not fitted on."""
    table, samples = calibrating.fit_table(out, _print_measured)
    print("predicted / measured, on cases that the table was not fitted to")
    print(f"{'':<16}" + "".join(f"{name:>10}" for name in PHASES))
    for name, (expected, found) in calibrating.held_out(table, _print_measured).items():
        print(f"{name:<16}" + "".join(f"{_ratio(*pair):>10}" for pair in zip(expected, found, strict=True)))  # ty: ignore[invalid-argument-type]
    print(f"{len(table.instructions)} terms of {samples} measurements: {out}")


def _ratio(predicted: float, measured: float) -> str:
    return f"{predicted / measured:.3f}" if max(predicted, measured) >= _SMALL and measured else "-"


def _print_measured(case: str) -> None:
    print(f"measured: {case}", file=sys.stderr, flush=True)
