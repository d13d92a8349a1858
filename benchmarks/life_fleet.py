"""The projects and running fleets of benchmarks/life.py."""

from __future__ import annotations

import contextlib
import io
import json
import re
import struct
import tempfile
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import NamedTuple

import numpy as np
from bursts import LOSS, ScriptedAir
from numpy.typing import NDArray
from tables import C3_PRODUCTS_PER_MS

from gossamer.cli import main
from gossamer.fleet.config.fleet import Fleet, load_fleet
from gossamer.fleet.folder.folder import JOURNAL
from gossamer.fleet.new.tables.writing import write_table
from gossamer.fleet.protocol.journal import read_journal
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.protocol.numbers import derived_ids
from gossamer.fleet.twin.boards import STEP_MS, build_board
from gossamer.fleet.weights.starting import image_of
from gossamer.spec.constants import BurstEvent, Note
from gossamer.util.flash_chip import SECTOR_ERASES_MAX

TEACH, UNDO, ASK = range(3)
BURST_S = 60
YEAR_S = 365 * 86_400
GONE_S = 200  # After so long, the others no longer wait for a board.
REGIONS = range(64), range(64, 190)  # The sectors of a sketch's samples and checkpoints, each of which is a ring.


class Rows(NamedTuple):
    """Features in their own units [n, F], and the numbers of their classes [n]."""

    x: NDArray[np.float32]
    y: NDArray[np.uint8]

    def __len__(self) -> int:
        return len(self.y)

    def at(self, places: NDArray[np.integer | np.bool_] | slice | list[int]) -> Rows:
        """Return some of the rows."""
        return Rows(self.x[places], self.y[places])


def joined(*parts: Rows) -> Rows:
    """Return the rows of all parts."""
    return Rows(np.concatenate([part.x for part in parts]), np.concatenate([part.y for part in parts]))


def _class_name(label: int) -> str:
    return f"class_{label:02}"


@dataclass(frozen=True)
class Project:
    """A fleet and its image. `labels` has the table's number of each of its classes, and `columns` of its features."""

    fleet: Fleet
    image: bytes
    labels: list[int]
    columns: list[int]


def make_project(folder: Path, rows: Rows, tests: Rows, with_samples: bool) -> Path:
    """Run `gossamer new` on these rows, unless the folder has its result already. Return the fleet file."""
    if not (folder / "fleet.toml").exists():
        with tempfile.TemporaryDirectory() as scratch, contextlib.redirect_stdout(io.StringIO()) as said:
            files = {Path(scratch, "rows.csv"): rows, Path(scratch, "test.csv"): tests}
            for file, (x, y) in files.items():
                write_table(file, [f"f{at}" for at in range(x.shape[1])], x, [_class_name(label) for label in y])
            options = ["--from", "arduino", "--as", "rows", *(["--with-samples"] if with_samples else [])]
            if main(["new", str(folder), *map(str, files), *options]):
                raise SystemExit(said.getvalue())
    return folder / "fleet.toml"


def load_project(file: Path, seed: int, added: int | None = None, is_blank: bool = False) -> Project:
    """Build a project, perhaps with one more class in its file, or without the lines that give it starting weights."""
    text = file.read_text()
    if is_blank:
        text = re.sub(r"^(weights|samples) = .*\n", "", text, flags=re.MULTILINE)
    options = [f"fleet.seed={seed}"]
    if added is not None:
        options.append(f"fleet.classes={json.dumps([*load_fleet(file).own.classes, _class_name(added)])}")
    with tempfile.NamedTemporaryFile("w", suffix=".toml", dir=file.parent) as variant:
        variant.write(text)
        variant.flush()
        fleet = load_fleet(Path(variant.name), options)
    assert isinstance(fleet.own.features, tuple)
    labels = [int(name[-2:]) for name in fleet.own.classes]
    columns = [int(name[1:]) for name in fleet.own.features]
    return Project(fleet, image_of(fleet, {}, say=lambda note: None), labels, columns)


@cache
def _program() -> Path:
    return build_board(Path(__file__).with_name("life_board.c"))


class Boards:
    """Teachers that are numbered from 0, and a last board that is never taught."""

    def __init__(self, project: Project, teachers: int, seed: int, work: Path) -> None:
        count = teachers + 1
        self.project = project
        self.logged: list[str] = []  # The runtime's messages, of which a healthy fleet has none.
        self.air = ScriptedAir.over_esp_now(
            project.fleet, project.image, count, work, derived_ids(count * (seed + 1))[-count:]
        )
        self.air._program = _program()
        self.air.is_timed = True
        self.air.idle_step_ms = 4 * STEP_MS
        random = np.random.default_rng(seed)
        self.air.fate = lambda frame: [] if random.random() < LOSS else [frame]

    @property
    def now_s(self) -> float:
        """The time since the fleet's start."""
        return self.air.ms / 1000

    def wait(self, seconds: float) -> None:
        """Let time pass."""
        events = self.air.run(self.air.ms + round(1000 * seconds))
        self.logged += (event.text for event in events if event.kind == Line.TEXT and "gossamer: " in event.text)

    def switch(self, board: int, is_on: bool) -> None:
        """Give a board power, or cut it."""
        if is_on != (self.air.boards[board].process is not None):
            (self.air.start if is_on else self.air.stop)(self.air.boards[board])

    def order(self, action: int, rows_by_board: Mapping[int, Rows]) -> None:
        """Make a call for each row, and wait until the boards have made all."""
        files = []
        for board, (x, y) in rows_by_board.items():
            labels = [self.project.labels.index(label) if action == TEACH else 0 for label in y]
            heads = (struct.pack("<BBH", action, label, len(self.project.columns)) for label in labels)
            rows = x[:, self.project.columns].astype("<f4")
            files.append(self.air.boards[board].folder / "script")
            files[-1].write_bytes(b"".join(head + row.tobytes() for head, row in zip(heads, rows, strict=True)))
        while any(file.exists() for file in files):
            self.wait(0.25)

    def teach(self, rows_by_board: Mapping[int, Rows]) -> None:
        """Give lessons, and wait for their burst."""
        self.order(TEACH, rows_by_board)
        self.wait(BURST_S)

    def is_right(self, rows: Rows) -> NDArray[np.bool_]:
        """Return which rows the untaught board answers with their class."""
        self.order(ASK, {len(self.air.boards) - 1: rows})
        answers = np.fromfile(self.air.boards[-1].folder / "script.answers", np.uint8)
        labels = np.array([*self.project.labels, -1])
        is_right: NDArray[np.bool_] = labels[np.minimum(answers, len(labels) - 1)] == rows.y
        return is_right

    def percent(self, rows: Rows) -> float:
        """Return the untaught board's accuracy."""
        return float(100 * self.is_right(rows).mean())

    def results_s(self) -> list[float]:
        """Return when the untaught board took its results."""
        entries = read_journal(self.air.boards[-1].folder / JOURNAL).entries
        bursts = (entry for entry in entries if entry.kind is Note.BURST)
        return [entry.ms / 1000 for entry in bursts if entry.data[0] == BurstEvent.ADOPTED]

    def erases(self) -> list[Counter[int]]:
        """Return how often each board has erased each sector."""
        return [board.erases.copy() for board in self.air.boards]

    def flash_years(self, before: Sequence[Counter[int]], since_s: float) -> float:
        """Return how long the most worn flash would last, at the pace since those erases."""
        laps = max(
            sum(count for sector, count in (now - then).items() if sector in region) / len(region)
            for now, then in zip(self.erases(), before, strict=True)
            for region in REGIONS
        )
        return SECTOR_ERASES_MAX / laps * (self.now_s - since_s) / YEAR_S


@contextlib.contextmanager
def running(project: Project, teachers: int, seed: int, is_slow: bool = False) -> Iterator[Boards]:
    """Start a project's boards, and let them meet. Slow boards train as an ESP32-C3 does."""
    with tempfile.TemporaryDirectory() as work:
        boards = Boards(project, teachers, seed, Path(work))
        boards.air.products_per_ms = dict.fromkeys(range(teachers if is_slow else 0), C3_PRODUCTS_PER_MS)
        with boards.air:
            boards.wait(10)
            yield boards
