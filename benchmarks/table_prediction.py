"""Measure how well an experiment on a fleet's file predicts the score and the seconds of that fleet's burst.

Run: python benchmarks/table_prediction.py DATA [--cases default ...] [--teachers 3 16] [--tables wifi ...] [--seeds 3]
     python benchmarks/table_prediction.py DATA --lessons all few "one class" none [--tables wifi ...] [--seeds 3]

The tables and their test rows are those of benchmarks/tables.py. Each teacher
gets a CSV file, and the fleet runs in `fleet try` on the timed twin. The experiment names only the fleet's file, its
seed and the number of nodes. A burst lasts from its first teacher's joining until that teacher has finished it.

With --lessons, the fleet is a project of `gossamer new`, whose starting weights have learned the first third of each
class. Three teachers then get all other rows, 60 of them, 60 of one class, or none.
"""

from __future__ import annotations

import argparse
import re
import shutil
import subprocess
import sys
import tempfile
from collections import defaultdict
from pathlib import Path

import numpy as np
from crowds import at_random, by_class
from tables import ROWS_PER_BOARD, Rows, Table, chosen_tables, print_means, table_parser

import gossamer as gs
from gossamer.report import read_bursts
from gossamer.runs.running import sealed_bytes

RULE = """from gossamer.rules import Rules


class Everybody(Rules):
    def share(self):
        self.pack(1.0)
        for place in range(self.peers):
            self.send(place)
"""
CASES = {
    "default": "",
    "rate": "[train]\nlr = 0.1\n",
    "dpsgd": '[policy]\nname = "dpsgd"\n',
    "rule": '[policy]\nname = "rule.py:Everybody"\n',
    "adaloss": '[schedule]\npolicy = "adaloss"\n',
}
LESSONS = ("all", "few", "one class", "none")
FEW = 60
TEACHERS = 3  # `gossamer new` deals a single table to so many boards.

Figures = dict[str, float]


def write_rows(file: Path, table: Table, rows: Rows) -> None:
    """Append rows to a CSV file, which gets a header if it is new."""
    header = [] if file.exists() else [",".join([*(f"f{at}" for at in range(table.values.shape[1])), "label"])]
    lines = [",".join([*map(str, table.values[row]), f"c{table.labels[row]}"]) for row in rows]
    with file.open("a") as out:
        out.writelines(f"{line}\n" for line in header + lines)


def write_fleet(folder: Path, table: Table, shares: list[Rows], options: str) -> Path:
    """Write a fleet file, and a table for each teacher. Return the file."""
    features, classes = table.values.shape[1], [f"c{label}" for label in range(int(table.labels.max()) + 1)]
    (folder / "data").mkdir()
    files = {f"p{board:02}": rows for board, rows in enumerate(shares)} | {"test": table.tested}
    for name, rows in files.items():
        write_rows(folder / f"data/{name}.csv", table, rows)
    (folder / "rule.py").write_text(RULE)
    (file := folder / "fleet.toml").write_text(
        f'name = "table"\n[fleet]\nclasses = {classes}\nfeatures = {features}\nscaling = "data"\n'
        f'keep = {ROWS_PER_BOARD}\ntraces.test_file = "test.csv"\ntrial.timed = true\n{options}'
    )
    return file


def first_third(table: Table) -> Rows:
    """Return the first third of each class's rows. Later rows are often of other persons or places."""
    by_label = [table.pool[table.labels[table.pool] == label] for label in np.unique(table.labels[table.pool])]
    return np.sort(np.concatenate([rows[: -(-len(rows) // 3)] for rows in by_label]))


def write_project(folder: Path, table: Table) -> Path:
    """Make a project whose starting weights have learned the first third of a table, and return its folder."""
    write_rows(folder / "first.csv", table, first_third(table))
    write_rows(folder / "test.csv", table, table.tested)
    words = ["new", "start", "--from", "arduino", "--as", "rows", "first.csv", "test.csv"]
    words += [f"--column=+f{at}" for at in range(table.values.shape[1])]
    subprocess.run([sys.executable, "-m", "gossamer.cli", *words], cwd=folder, check=True, capture_output=True)
    file = folder / "start/fleet.toml"
    file.write_text(re.sub(r"(?m)^keep = \d+", f"keep = {ROWS_PER_BOARD}", file.read_text()))
    return file.parent


def add_lessons(folder: Path, project: Path, table: Table, lessons: str, seed: int) -> Path:
    """Copy a project, and add new rows to its teachers' tables. Return the fleet file."""
    rows = np.random.default_rng(seed).permutation(np.setdiff1d(table.pool, first_third(table)))
    if lessons == "one class":
        rows = rows[table.labels[rows] == table.labels[rows[0]]]
    rows = rows[: {"all": len(rows), "none": 0}.get(lessons, FEW)]
    copy = Path(shutil.copytree(project, folder / "project"))
    for board in range(TEACHERS):
        write_rows(copy / f"data/board_{board}.csv", table, rows[board::TEACHERS])
    return copy / "fleet.toml"


def compare(file: Path, nodes: int, seed: int) -> Figures:
    """Run the experiment and the fleet, and return the figures of both."""
    experiment = {"experiment": {"seed": seed, "nodes": nodes}, "data": {"file": str(file)}}
    run = gs.run(experiment, set={"experiment.eval_every": 1000}, out=file.parent / "runs/run", show=False)
    tried = gs.try_fleet(file, set={"fleet.seed": seed}, out=file.parent / "runs/try", show=False)
    bursts = read_bursts(tried.folder) or []
    parts = [part for burst in bursts[-1:] for part in burst.parts.values() if part.finished_ms and part.joined_ms]
    assert run.cost is not None
    return {
        "experiment %": 100 * float(run.final_accuracy.mean()),
        "fleet %": 100 * (tried.accuracy or 0),
        "experiment s": run.cost.seconds,
        "fleet s": max(((part.finished_ms or 0) - (part.joined_ms or 0) for part in parts), default=0) / 1000,
        "experiment kB": run.bytes_sent / 1000,
        "with encryption": sealed_bytes(run) / 1000,
        "fleet kB": sum(part.sent_bytes for part in parts) / 1000,
        "experiment's rounds": run.rounds,
        "fleet's rounds": max((part.rounds for part in parts), default=0),
        "bursts": len(bursts),
        "warned": any("predict" in warning for warning in run.warnings),
    }


def compare_blank(given: argparse.Namespace, tables: dict[str, Table]) -> None:
    """Print a line for each number of teachers, case and table, and each case's means."""
    deal = by_class if given.few_classes else at_random
    for teachers in given.teachers:
        for case in given.cases:
            results: list[Figures] = []
            for name, table in tables.items():
                for seed in range(1, given.seeds + 1):
                    with tempfile.TemporaryDirectory() as scratch:
                        file = write_fleet(Path(scratch), table, deal(table, teachers, seed), CASES[case])
                        results.append(compare(file, teachers, seed))
                print_means(f"{teachers}, {case}, {name}", results[-given.seeds :])
            print_means(f"{teachers}, {case}, mean", results)


def compare_started(given: argparse.Namespace, tables: dict[str, Table]) -> None:
    """Print a line for each table and kind of lessons, and each kind's means."""
    results: defaultdict[str, list[Figures]] = defaultdict(list)
    for name, table in tables.items():
        with tempfile.TemporaryDirectory() as home:
            project = write_project(Path(home), table)
            for lessons in given.lessons:
                for seed in range(1, given.seeds + 1):
                    with tempfile.TemporaryDirectory() as scratch:
                        file = add_lessons(Path(scratch), project, table, lessons, seed)
                        results[lessons].append(compare(file, TEACHERS + 1, seed))
                print_means(f"{lessons}, {name}", results[lessons][-given.seeds :])
    for lessons, own in results.items():
        print_means(f"{lessons}, mean", own)


def main() -> None:
    """Compare experiments with fleets that start blank, or from weights."""
    parser = table_parser(__doc__)
    parser.add_argument("--cases", nargs="+", choices=CASES, default=list(CASES))
    parser.add_argument("--teachers", nargs="+", type=int, default=[3, 16])
    parser.add_argument("--few-classes", action="store_true", help="deal the rows in the order of their classes")
    parser.add_argument("--lessons", nargs="+", choices=LESSONS, help="compare fleets with starting weights instead")
    given = parser.parse_args()
    (compare_started if given.lessons else compare_blank)(given, chosen_tables(given))


if __name__ == "__main__":
    main()
