"""Teach real tables to the boards of sharing.c, and judge their answers by a random forest on the same lessons."""

import json
import random
from functools import cache
from typing import NamedTuple

import numpy as np
from sklearn import datasets
from sklearn.ensemble import RandomForestClassifier
from sklearn.neural_network import MLPClassifier

from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.weights_file import Given
from gossamer.fleet.protocol.numbers import _number_of
from gossamer.fleet.weights.starting import image_of
from gossamer.spec.constants import Trouble
from tests.fleet.sharing import House

SETTLE_MS = 70_000
UNKNOWN = -1
GIVEN = [0, 1, 2, 3, 4, 5]
FLEET = (
    'name = "rows"\n[model]\nbursts = true\n{model}\n[fleet]\nclasses = {classes}\nfeatures = 32\nscaling = "data"\n'
)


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


class School:
    """Boards with derived numbers, on a radio that loses a tenth. `lessons` has each board's rows that count."""

    def __init__(self, folder, table, boards, seed=0, *, classes=None, numbers=None, options=(), learner="bursts"):
        self.table, self.options, self.draw = table, options, random.Random(seed)
        self.house = House(folder, learner, sanitize=False)
        self.numbers = numbers or [_number_of(0xF412FA000000 + self.draw.randrange(2**24)) for _ in range(boards)]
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
        """Return the classes that an application gets."""
        guesses = (self.house.show(board, row.tobytes()) for row in rows)
        names = dict(enumerate(self.classes))
        return np.array([names.get(guess.label, UNKNOWN) if guess.round else UNKNOWN for guess in guesses])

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


class GivenSchool(School):
    """Its boards start from weights that scikit-learn has trained on the digits in GIVEN."""

    def __init__(self, folder, boards, is_outlined=False):
        self.is_outlined = is_outlined
        self.file = folder / "rows.toml"
        table = table_of("digits")
        self.trained = list(np.flatnonzero(np.isin(table.labels, GIVEN))[:300])
        self.give(table, seed=0)
        super().__init__(folder, table, boards, classes=GIVEN)
        self.unused = [row for row in self.unused if row not in self.trained]

    def load(self, classes, model):
        self.file.write_text(FLEET.format(model=model, classes=json.dumps([f"class {label}" for label in classes])))
        return load_fleet(self.file)

    def give(self, table, seed):
        network = MLPClassifier([32], learning_rate_init=0.01, random_state=seed)
        network.fit((table.rows[self.trained] - 128.0) / 32, table.labels[self.trained])
        layers = zip(network.coefs_, network.intercepts_, strict=True)
        weights = np.concatenate([part for matrix, biases in layers for part in (matrix.T.ravel(), biases)])
        unchanged = np.repeat(np.float32([[128], [1]]), 32, axis=1)
        given = Given.of_fleet(self.load(GIVEN, "layers = [32, 32, 6]"), unchanged, weights.astype(np.float32))
        if self.is_outlined:
            given = given.with_outlines(table.rows[self.trained], np.array(given.classes)[table.labels[self.trained]])
        self.file.with_name("weights.npz").write_bytes(given.dumps())

    def build(self, classes):
        self.classes = list(classes)
        self.house.fleet = self.load(classes, 'weights = "weights.npz"')
        self.house.install(image_of(self.house.fleet, {}))

    def upload(self, classes, boards):
        self.build(classes)
        for board in boards:
            self.start(board)
