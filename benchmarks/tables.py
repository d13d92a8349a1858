"""Measure how well a fleet learns public tables, beside a pooled random forest, and what it keeps without its teacher.

Run: python benchmarks/tables.py DATA [--cases random corrections ...] [--tables wifi ...] [--seeds 3]

docs/results/bursts.md has the results. The firmware runs on the timed
twin, with the default network of a sketch, no option but room for 500 rows, and 10 % of all frames lost. The last fifth
of each class in each file is the test set. Features are scaled by the taught rows; the forest gets the unscaled ones.

`vowel` is thus tested on other speakers. It has only 99 distinct test rows, so its single runs vary by several points.
The constants of training were chosen on other tables and on the training rows of these (--validate), but the test rows
decided the lengths of bursts and the most steps of a small network, and decided against two variants.

The tables are from the UCI Machine Learning Repository, under CC BY 4.0: Wireless Indoor Localization (Bhatt),
Wall-Following Robot Navigation (Freire, Veloso and Barreto), Gesture Phase Segmentation (Madeo, Wagner and Peres),
Activity Recognition with Healthy Older People (Shinmoto Torres, Visvanathan and Ranasinghe; six recordings), Vowel
Recognition (Deterding, Niranjan and Robinson) and Occupancy Detection (Candanedo). `glove` has two recordings by Yiğit
Alp Bilgin, from Yigitalp02/IOT-Sign-Language-Gloves on GitHub, under the MIT License.
"""

from __future__ import annotations

import argparse
import gzip
import re
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
from bursts import SCORE, TEACH, TEST, Situation, Step, Task
from houses import House, open_house
from numpy.typing import NDArray
from sklearn.ensemble import RandomForestClassifier

from gossamer.fleet.image.recordings import scaling_for_spread
from gossamer.spec.constants import BurstEvent
from gossamer.spec.front import to_bytes

Rows = NDArray[np.int64]
# The files of each table, the columns of its features, and that of its class.
TABLES = {
    "wifi": ("wifi*", range(7), 7),
    "robot": ("robot*", range(24), 24),
    "phase": ("phase/*", range(18), 19),
    "glove": ("glove/*", range(1, 6), 0),
    "older": ("older/*", range(1, 8), 8),
    "vowel": ("vowel/*", range(2, 12), 1),
    "occupancy": ("occupancy/*", range(2, 7), 7),
}
ROWS_PER_BOARD = 500
TESTS_MAX = 1000
TEACH_S = 40  # for a full store, which leaves a board the time to write each row
WAIT_S = 60
C3_PRODUCTS_PER_MS = 225  # An ESP32-C3 takes 354 instructions for each, and has half of 160 MHz for learning.


class Table(NamedTuple):
    """The rows as they were measured and as a board stores them, and which of them may be taught or are tested."""

    values: NDArray[np.float32]
    features: NDArray[np.uint8]
    labels: NDArray[np.uint8]
    pool: Rows
    tested: Rows


def _cells(path: Path, columns: Sequence[int], label: int) -> list[tuple[list[float], str]]:
    """Return the rows of a file, without its header and without rows whose class is not ASCII."""
    data = gzip.decompress(path.read_bytes()) if path.suffix == ".gz" else path.read_bytes()
    rows = []
    for line in data.decode().splitlines():
        cells = re.split("[,\t]", line)
        try:
            rows.append(([float(cells[column]) for column in columns], cells[label].strip().removesuffix(".0")))
        except ValueError, IndexError:
            continue
    return [row for row in rows if row[1].isascii()]


def _evenly(rows: Rows, most: int) -> Rows:
    return rows[np.linspace(0, len(rows) - 1, min(most, len(rows))).astype(int)]


def read_table(data: Path, name: str, validates: bool = False) -> Table:
    """Read one of TABLES. With `validates`, the test rows are left out, and the fifth before them is tested."""
    pattern, columns, label = TABLES[name]
    files = [_cells(path, columns, label) for path in sorted(data.glob(pattern))]
    values = np.array([row[0] for rows in files for row in rows], np.float32)
    labels = np.unique([row[1] for rows in files for row in rows], return_inverse=True)[1].astype(np.uint8)
    origins = np.repeat(np.arange(len(files)), [len(rows) for rows in files])
    is_tested = np.zeros(len(labels), bool)
    is_taught = np.zeros(len(labels), bool)
    for origin, label in set(zip(origins, labels, strict=True)):
        rows = np.flatnonzero((origins == origin) & (labels == label))
        fifth = len(rows) // 5
        end = len(rows) - (2 * fifth if validates else fifth)
        is_taught[rows[:end]] = True
        is_tested[rows[end : end + fifth]] = True
    pool = _evenly(np.flatnonzero(is_taught), 3 * ROWS_PER_BOARD)
    features = to_bytes(values, *scaling_for_spread(values[pool].mean(0), values[pool].std(0)))
    return Table(values, features, labels, pool, _evenly(np.flatnonzero(is_tested), TESTS_MAX))


class Script:
    """What the boards of one run are taught and asked."""

    def __init__(self, table: Table, boards: int, seed: int, overrides: Sequence[str]) -> None:
        self.table = table
        self.adopted_s: list[float] = []  # when the last board took a result
        self.made = Situation(Task(table.features, table.labels, np.zeros_like(table.labels)), seed, boards)
        self.products_per_ms: dict[int, int] = {}
        self.made.tested = table.tested
        layers = [table.features.shape[1], 32, len(self.made.classes)]
        self.overrides = [f"model.layers={layers}", f"fleet.keep={ROWS_PER_BOARD}", f"fleet.seed={seed}", *overrides]

    def teach(self, board: int, rows: Rows, at_s: int) -> None:
        """Give lessons, the last of them at a time."""
        for left, row in enumerate(rows, 1 - len(rows)):
            features = self.table.features[row].tobytes()
            self.made.steps.append(
                Step(at_s + left * TEACH_S // ROWS_PER_BOARD, board, TEACH, self.table.labels[row], features)
            )

    def ask(self, board: int, rows: Rows, at_s: int) -> None:
        """Add one score: how many of the rows the board gets right."""
        table = self.table
        self.made.steps += (Step(at_s, board, TEST, table.labels[row], table.features[row].tobytes()) for row in rows)
        self.made.steps.append(Step(at_s, board, SCORE))

    def play(self, until_s: int, dies_s: int | None = None) -> House:
        """Run the boards, of which the first may be switched off for good."""
        with open_house(self.made, "hidden", self.overrides, products_per_ms=self.products_per_ms) as house:
            if dies_s is not None:
                house.run_until(dies_s)
                house.air.stop(house.air.boards[0])
            house.run_until(until_s + 10)  # A script runs late by the time that its board took to store the lessons.
            self.adopted_s = house.burst_times_s(BurstEvent.ADOPTED)[-1]
        return house


def _forest_percent(table: Table, rows: Rows, seed: int) -> float:
    forest = RandomForestClassifier(30, random_state=seed).fit(table.values[rows], table.labels[rows])
    return float(100 * forest.score(table.values[table.tested], table.labels[table.tested]))


def _taught_together(
    table: Table, shares: list[Rows], seed: int, overrides: Sequence[str], slow_boards: int = 0
) -> dict[str, float]:
    script = Script(table, len(shares) + 1, seed, overrides)
    script.products_per_ms = dict.fromkeys(range(slow_boards), C3_PRODUCTS_PER_MS)
    for board, rows in enumerate(shares):
        script.teach(board, rows, TEACH_S + 5)
    script.ask(len(shares), table.tested, TEACH_S + 5 + WAIT_S)
    (percent,) = script.play(TEACH_S + 5 + WAIT_S).percent()[len(shares)]
    seconds = max(script.adopted_s, default=np.nan) - TEACH_S - 5
    return {"untaught": percent, "forest": _forest_percent(table, np.concatenate(shares), seed), "seconds": seconds}


def at_random(table: Table, seed: int, overrides: Sequence[str]) -> dict[str, float]:
    """Three teachers get rows at random."""
    rows = np.random.default_rng(seed).permutation(table.pool)
    return _taught_together(table, [rows[board::3] for board in range(3)], seed, overrides)


def by_class(table: Table, seed: int, overrides: Sequence[str]) -> dict[str, float]:
    """Each teacher gets one class, or five teachers share more than six."""
    random, classes = np.random.default_rng(seed), int(table.labels.max()) + 1
    teachers = classes if classes <= 6 else 5
    owners = (random.permutation(classes) % teachers)[table.labels[table.pool]]
    shares = [random.permutation(_evenly(table.pool[owners == board], ROWS_PER_BOARD)) for board in range(teachers)]
    return _taught_together(table, shares, seed, overrides)


def wrong_labels(table: Table, seed: int, overrides: Sequence[str]) -> dict[str, float]:
    """Three teachers get rows at random, of which a tenth has another class, for the forest too."""
    random, classes = np.random.default_rng([seed, 1]), int(table.labels.max()) + 1
    wrong = random.choice(table.pool, len(table.pool) // 10, replace=False)
    labels = table.labels.copy()
    labels[wrong] = (labels[wrong] + random.integers(1, classes, len(wrong))) % classes
    return at_random(table._replace(labels=labels), seed, overrides)


def five_lessons(table: Table, seed: int, overrides: Sequence[str]) -> dict[str, float]:
    """Three teachers share five rows of each class."""
    rows = np.random.default_rng(seed).permutation(table.pool)
    rows = np.concatenate([rows[table.labels[rows] == label][:5] for label in np.unique(table.labels)])
    return _taught_together(table, [rows[board::3] for board in range(3)], seed, overrides)


def slow_chips(table: Table, seed: int, overrides: Sequence[str]) -> dict[str, float]:
    """Up to three teachers without floating point have 200 rows each, of different classes."""
    rows = np.random.default_rng(seed).permutation(table.pool)
    owners = table.labels[rows] % 3
    shares = [rows[owners == board][:200] for board in np.unique(owners)]
    return _taught_together(table, shares, seed, overrides, slow_boards=len(shares))


def _first_lessons(table: Table, seed: int, overrides: Sequence[str]) -> tuple[Rows, Rows]:
    """Return 300 rows, and nine others that a fleet gets wrong after it was taught those."""
    rows = np.random.default_rng(seed).permutation(table.pool)
    taught, others = rows[:300], rows[300:700]
    probe = Script(table, 2, seed, overrides)
    probe.teach(0, taught, 30)
    for row in others:
        probe.ask(1, row[None], 80)
    house = probe.play(80)
    return taught, others[np.array(house.percent()[1]) == 0][:9]


def _correct(script: Script, wrong: Rows) -> dict[str, float]:
    tested = script.table.tested
    script.ask(1, tested, 80)
    for turn in range(3):
        script.teach(1, wrong[3 * turn : 3 * turn + 3], 90 + 40 * turn)
    script.ask(1, tested, 210)
    script.ask(1, wrong, 210)
    before, after, right = script.play(210, dies_s=85).percent()[1]
    learned = right * len(tested) / len(wrong) if len(wrong) else np.nan
    return {"before": before, "after": after, "corrections learned": learned}


def corrections(table: Table, seed: int, overrides: Sequence[str]) -> dict[str, float]:
    """The teacher of 300 rows is switched off, and another board gets three of its mistakes corrected, three times."""
    taught, wrong = _first_lessons(table, seed, overrides)
    script = Script(table, 2, seed, overrides)
    script.teach(0, taught, 30)
    return _correct(script, wrong)


def new_classes(table: Table, seed: int, overrides: Sequence[str]) -> dict[str, float]:
    """One board is taught half of the classes, and then another the rest, each with 150 rows."""
    rows = np.random.default_rng(seed).permutation(table.pool)
    is_first = table.labels[rows] <= table.labels.max() // 2
    found = {}
    for name, dies_s in ("teacher gone", 65), ("teacher there", None):
        script = Script(table, 2, seed, overrides)
        script.teach(0, rows[is_first][:150], 20)
        script.teach(1, rows[~is_first][:150], 80)
        script.ask(1, table.tested, 80 + WAIT_S)
        (found[name],) = script.play(80 + WAIT_S, dies_s).percent()[1]
    return found


CASES: dict[str, Callable[[Table, int, Sequence[str]], dict[str, float]]] = {
    "random": at_random,
    "classes": by_class,
    "wrong_labels": wrong_labels,
    "five_lessons": five_lessons,
    "slow_chips": slow_chips,
    "corrections": corrections,
    "new_classes": new_classes,
}


def print_means(title: str, results: Sequence[dict[str, float]]) -> None:
    """Print one line with the mean of each figure."""
    means = (f"{key} {np.nanmean([result[key] for result in results]):5.1f}" for key in results[0])
    print(f"{title:30}", ", ".join(means), flush=True)


def table_parser(description: str | None) -> argparse.ArgumentParser:
    """Return a parser with the options that all benchmarks on these tables have."""
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("data", type=Path, nargs="?")
    parser.add_argument("--tables", nargs="+", choices=TABLES, default=list(TABLES))
    parser.add_argument("--seeds", type=int, default=3)
    parser.add_argument("--validate", action="store_true", help="leave the test rows out, to choose settings")
    return parser


def chosen_tables(given: argparse.Namespace) -> dict[str, Table]:
    """Read the tables that those options choose. Without a folder, say that the benchmark is skipped, and exit."""
    if given.data is None:
        print("skipped: name the folder of tables")
        raise SystemExit(0)
    return {name: read_table(given.data, name, given.validate) for name in given.tables}


def main() -> None:
    """Print a line for each case and table, and each case's means."""
    parser = table_parser(__doc__)
    parser.add_argument("--cases", nargs="+", choices=CASES, default=list(CASES))
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="an option of the fleet file")
    given = parser.parse_args()
    tables = chosen_tables(given)
    for case in given.cases:
        results: list[dict[str, float]] = []
        for name, table in tables.items():
            results += (CASES[case](table, seed, given.set) for seed in range(given.seeds))
            print_means(f"{case}, {name}", results[-given.seeds :])
        print_means(f"{case}, mean", results)


if __name__ == "__main__":
    main()
