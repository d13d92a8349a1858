"""Teach real tables to the boards of sharing.c, and judge their answers by a random forest on the same lessons."""

import random
from functools import cache
from typing import NamedTuple

import numpy as np
from sklearn import datasets
from sklearn.ensemble import RandomForestClassifier

from gossamer.spec.constants import Trouble
from tests.fleet.sharing import House

SETTLE_MS = 70_000


class Table(NamedTuple):
    rows: np.ndarray  # as the bytes of features
    labels: np.ndarray
    test_rows: np.ndarray
    test_labels: np.ndarray


@cache
def table_of(name, by_range=False):
    """Return a table of scikit-learn, scaled by its samples or by `ranges`. Digits are shrunk to 8 by 4."""
    x, y = getattr(datasets, f"load_{name}")(return_X_y=True)
    if name == "digits":
        x = x.reshape(-1, 32, 2).sum(2)
    centre, spread = ((x.min(0) + x.max(0)) / 2, np.ptp(x, axis=0) / 6) if by_range else (x.mean(0), x.std(0))
    rows = np.clip(np.rint(128 + 32 * (x - centre) / np.maximum(spread, 1e-9)), 0, 255).astype(np.uint8)
    test, train = np.split(np.random.default_rng(0).permutation(len(y)), [min(len(y) // 3, 300)])
    return Table(rows[train], y[train], rows[test], y[test])


def derived_number(address):
    """Return the number that a sketch derives from its board's address: FNV-1a of the address in hexadecimal."""
    value = 2166136261
    for byte in f"{address:012x}".encode():
        value = (value ^ byte) * 16777619 % 2**32
    return value % 65534


class School:
    """Boards with derived numbers, on a radio that loses a tenth. `lessons` has each board's rows that count."""

    def __init__(self, folder, table, boards, seed=0, *, classes=None, numbers=None, options=(), learner="bursts"):
        self.table, self.options, self.draw = table, options, random.Random(seed)
        self.house = House(folder, learner, sanitize=False)
        self.numbers = numbers or [derived_number(0xF412FA000000 + self.draw.randrange(2**24)) for _ in range(boards)]
        self.lessons = [[] for _ in range(boards)]
        self.unused = self.draw.sample(range(len(table.labels)), len(table.labels))
        self.house.say("checkpoints", 32)
        self.house.say("tick", 20)
        self.house.say("air", 10, 0, 0, seed + 1)
        self.build(range(table.labels.max() + 1) if classes is None else classes)
        for board, number in enumerate(self.numbers):
            self.house.say("number", board, number)
            self.start(board)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.house.close()

    def build(self, classes):
        """Make the image for these classes of the table, in this order."""
        self.classes, width = list(classes), self.table.rows.shape[1]
        names = [f"class {label}" for label in self.classes]
        sizes = f"fleet.front.channels={width}", f"model.layers={[width, 32, len(names)]}", "fleet.keep=500"
        self.house.build(f"fleet.classes={names}", *sizes, *self.options)

    def start(self, board):
        for _ in range(board + 1):  # Boards with one number must differ in their nonces.
            self.house.say("nonce", board)
        self.house.on(board)

    def stop(self, board):
        self.house.say("off", board)

    def settle(self):
        self.house.run(SETTLE_MS)

    def pick(self, count, classes=None):
        return [row for row in self.unused if self.table.labels[row] in (classes or self.classes)][:count]

    def teach(self, board, rows, as_class=None):
        """Teach rows of the table. Those that get a wrong class do not count."""
        for row in rows:
            label = self.classes.index(self.table.labels[row] if as_class is None else as_class)
            while self.house.say("add", board, label, self.table.rows[row].tobytes().hex()) != ["0"]:
                self.house.run(20)
            self.unused.remove(row)
        self.lessons[board] += rows if as_class is None else []
        self.house.run(500)

    def answers(self, board, rows):
        return np.array([self.classes[self.house.show(board, row.tobytes()).likeliest] for row in rows])

    def mistakes(self, board, count):
        """Return unused rows of taught classes that a board gets wrong."""
        rows = np.array(self.pick(300, self.taught_classes()), int)
        return list(rows[self.answers(board, self.table.rows[rows]) != self.table.labels[rows]][:count])

    def taught_classes(self):
        return sorted({self.table.labels[row] for rows in self.lessons for row in rows})

    def percent(self, board, classes=None):
        asked = np.isin(self.table.test_labels, classes or self.taught_classes())
        return 100 * np.mean(self.answers(board, self.table.test_rows[asked]) == self.table.test_labels[asked])

    def forest_percent(self):
        rows = [row for rows in self.lessons for row in rows]
        forest = RandomForestClassifier(30, random_state=0).fit(self.table.rows[rows], self.table.labels[rows])
        asked = np.isin(self.table.test_labels, self.taught_classes())
        return 100 * forest.score(self.table.test_rows[asked], self.table.test_labels[asked])

    def running(self):
        return [board for board in range(len(self.numbers)) if self.house.state(board).is_on]

    def troubles(self):
        return {
            board: found for board in self.running() if (found := self.house.state(board).trouble & ~Trouble.STRANGER)
        }

    def said(self, words):
        return [line for lines in self.house.logs.values() for line in lines if words in line]
