"""Measure what lessons do to a fleet in the course of its life, on projects exactly as `gossamer new` writes them.

Run: python benchmarks/life.py TABLES [--cases life added ...] [--tables wifi ...] [--seeds 3] [--with-samples]
     python benchmarks/life.py --gestures DATA --forth FOLDER [--cases life spare ...] [--seeds 3] [--with-samples]

TABLES is the folder of benchmarks/tables.py, and DATA and FOLDER are those of benchmarks/gestures.py. The case `life`
mixes all kinds of events, and each other case measures one kind, or the pace of a fleet in daily use (life_daily.py).
The firmware runs on the timed twin, 10 % of all frames are lost, and the scored board is never taught.
docs/results/bursts.md has the results for tables, and docs/results/senses.md those for gestures.

On tables, the baseline is retrained by scikit-learn with the same rounded features as the boards. Drift adds a random
offset of up to 1.5 standard deviations to each feature; retraining on only the 30 new rows then reaches 64.0 %.
`occupancy` has only two classes, so none is added there. The constants, also those of the timing, were compared on the
training rows (--validate) and on scikit-learn's digits, but the test rows decided against two variants.
"""

from __future__ import annotations

import argparse
import tempfile
from collections.abc import Sequence
from pathlib import Path

import life_daily
import life_gestures
import life_tables
import numpy as np
from life_tables import Figures, Setting
from tables import chosen_tables, table_parser

TABLE_CASES = life_tables.CASES | life_daily.CASES


def _print(title: str, results: Sequence[Figures], with_ranges: bool = False) -> None:
    """Print each figure's mean, and perhaps its lowest and highest value."""
    cells = []
    for key in dict.fromkeys(key for result in results for key in result):
        values = [result[key] for result in results if key in result]
        cells.append(
            f"{key} {np.mean(values):.1f}" + (f" ({min(values):.1f} to {max(values):.1f})" if with_ranges else "")
        )
    if cells:
        print(f"{title:28}", ", ".join(cells), flush=True)


def _report_tables(given: argparse.Namespace, seeds: Sequence[int], cases: Sequence[str], work: Path) -> None:
    tables = chosen_tables(given)
    variant = ("with_samples" if given.with_samples else "plain") + ("_validated" if given.validate else "")
    for case in cases:
        results: list[Figures] = []
        for name, table in tables.items():
            settings = (Setting(table, seed, work / variant / name, given.with_samples) for seed in seeds)
            results += map(TABLE_CASES[case], settings)
            _print(f"{case}, {name}", results[-len(seeds) :])
        _print(f"{case}, all", results, with_ranges=True)


def main() -> None:
    """Print a line for each case and source, and each case's means and ranges."""
    parser = table_parser(__doc__)
    parser.add_argument("--gestures", type=Path, metavar="DATA", help="measure gesture projects instead of tables")
    parser.add_argument("--forth", type=Path, metavar="FOLDER", help="the everyday movement that gives false alarms")
    parser.add_argument("--cases", nargs="+")
    parser.add_argument("--with-samples", action="store_true", help="pass this option to `gossamer new`")
    parser.add_argument("--work", type=Path, help="a folder that keeps the projects for the next run")
    given = parser.parse_args()
    known = life_gestures.CASES if given.gestures else TABLE_CASES
    seeds, cases = range(given.seeds), given.cases or list(known)
    if set(cases) - set(known):
        parser.error(f"--cases takes {', '.join(known)}")
    with tempfile.TemporaryDirectory() as scratch:
        work = given.work or Path(scratch)
        if given.gestures:
            life_gestures.report(given.gestures, given.forth, seeds, given.with_samples, cases, work)
        else:
            _report_tables(given, seeds, cases, work)


if __name__ == "__main__":
    main()
