"""Model Arduino boards that sleep, and call `sync()` beside a board on mains.

Run: PYTHONPATH=. python benchmarks/battery.py TABLE... [--seeds 3] [--wakes 10000]

The fleet's library runs on the stand-in core of tests/arduino, which needs g++ and libmbedtls-dev. Each table becomes a
blank fleet, and the first also gives the times and the battery's life. All times are modelled: a boot takes 0.3 s, the
start of Wi-Fi 0.1 s, a training step 1 ms and an erase 45 ms, and a tenth of all transmissions are lost. Other code
takes no time. The currents are the twin's for an ESP32-S3, with one core busy whenever the board is awake, and 20 µA
asleep. Sensors and the battery's own discharge are left out.
"""

from __future__ import annotations

import argparse
import contextlib
import io
import random
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Final

import numpy as np
from sklearn.neural_network import MLPClassifier
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import StandardScaler

from gossamer.experiment import RadioSection, load_fleet
from gossamer.timing import Currents
from tests.arduino.boards import Board
from tests.arduino.building import build
from tests.arduino.fleets import WAKE, write_project_library
from tests.arduino.room import Room

BATTERY_MAH: Final = 1000
ASLEEP_MA: Final = 0.02
WAKE_EVERY_S: Final = 300
WAKES_PER_SYNC: Final = 12
WAKES_PER_DAY: Final = 86_400 // WAKE_EVERY_S
LESSONS: Final = 150  # of each teacher
DAILY_LESSONS: Final = 10
SYNCS: Final = 3  # of each teacher, until the boards are scored


class Project:
    """A table's fleet, with its program and its rows as lines of text."""

    def __init__(self, table: Path, scratch: Path) -> None:
        self.name = table.name.partition(".")[0]
        self.folder = scratch / self.name
        with contextlib.redirect_stdout(io.StringIO()):
            self.program = build(write_project_library(self.folder, "--blank", table))
        self.rows = [row for path in sorted(self.folder.glob("data/board_*.csv")) for row in read_rows(path)]
        self.test_rows = read_rows(self.folder / "data/test.csv")
        experiment = load_fleet(self.folder / "fleet.toml").rules
        self.currents = Currents.of(experiment.model_copy(update={"radio": RadioSection(kind="esp_now")}))

    def deal(self, seed: int, shares_classes: bool = True) -> list[list[str]]:
        """Return the lessons of two teachers."""
        rows = random.Random(seed).sample(self.rows, 2 * LESSONS)
        if shares_classes:
            return [rows[0::2], rows[1::2]]
        classes = sorted({*map(class_of, rows)})
        return [[row for row in rows if class_of(row) in classes[half::2]] for half in range(2)]


def read_rows(path: Path) -> list[str]:
    return path.read_text("utf-8").splitlines()[1:]


def class_of(row: str) -> str:
    return row.rpartition(",")[2]


def teaching(rows: Sequence[str]) -> list[str]:
    return [f"row {row}" for row in rows]


def seconds_of(board: Board, call: str) -> float:
    began_s = board.room.now_s
    board.do(call)
    return board.room.now_s - began_s


def visit(board: Board, lessons: Sequence[str] = ()) -> float:
    """Wake a board for a sync, and return the sync's seconds."""
    board.do(*WAKE, *teaching(lessons))
    seconds = seconds_of(board, "sync")
    board.do("sleep")
    board.room.run(WAKE_EVERY_S)
    return seconds


def plug_three(room: Room, project: Project) -> list[Board]:
    """Return a board on mains, which has begun, and two that sleep. The seed of the room decides their numbers."""
    boards = [room.plug(project.program, mac=room.random.getrandbits(40)) for _ in range(3)]
    for board, call in zip(boards, ("begin", "sleep", "sleep"), strict=True):
        board.do(call)
    return boards


def print_syncs(project: Project, seeds: int) -> None:
    seconds = []
    for seed in range(2 * seeds):
        with Room(project.folder, seed) as room:
            mains, teacher, pupil = plug_three(room, project)
            seconds.append([visit(teacher, project.deal(seed)[0]), visit(pupil), visit(pupil)])
            mains.cut_power()
            pupil.do(*WAKE)
            began_s = room.now_s
            pupil.ask("sync")
            seconds[-1].append(room.now_s - began_s)
    cases = f"{LESSONS} new lessons", "new weights", "nothing new", "no peer"
    for case, times_s in zip(cases, np.transpose(seconds), strict=True):
        print(f"sync() with {case}: {times_s.min():.2f} to {times_s.max():.2f} s")


def awake_charge_mas(board: Board, currents: Currents) -> float:
    """Return what a board has drawn so far beyond the current of sleep."""
    chip = board.chip
    parts = (
        chip.awake_us * (currents.compute - ASLEEP_MA),
        chip.radio_us * (currents.listen - currents.idle),
        chip.send_us * (currents.send - currents.listen),
        chip.flash_us * currents.flash,
    )
    return float(sum(parts)) / 1e6


def print_days(project: Project) -> None:
    first, later = project.deal(0)
    with Room(project.folder) as room:
        mains, board, _ = plug_three(room, project)
        visit(board, first)
        for case in "no news", f"{DAILY_LESSONS} lessons a day", "no peer":
            if case == "no peer":
                mains.cut_power()
            began_s, before_mas = room.now_s, awake_charge_mas(board, project.currents)
            for wake in range(WAKES_PER_DAY):
                board.do(*WAKE, *teaching(later[:DAILY_LESSONS] if "lessons" in case and wake == 0 else ()))
                if wake % WAKES_PER_SYNC == 0:
                    assert board.ask("sync") == mains.is_awake
                board.send([f"knows {first[0]}", "sleep"])
                room.run(began_s + (wake + 1) * WAKE_EVERY_S - room.now_s)
            mean_ma = ASLEEP_MA + (awake_charge_mas(board, project.currents) - before_mas) / (room.now_s - began_s)
            print(f"{BATTERY_MAH} mAh with {case}: {BATTERY_MAH / mean_ma / 24:.0f} days at {1000 * mean_ma:.0f} µA")


def print_ageing(project: Project, wakes: int) -> None:
    """Wake a teacher again and again, without the time of its sleeps."""
    for daily in 0, DAILY_LESSONS:
        with Room(project.folder) as room:
            _, board, _ = plug_three(room, project)
            visit(board, project.deal(0)[0])
            board.chip.writes = board.chip.erases = 0
            for wake in range(wakes):
                lessons = room.random.sample(project.rows, daily if wake % WAKES_PER_DAY == 0 else 0)
                board.do(*WAKE, *teaching(lessons), *["sync"] * (wake % WAKES_PER_SYNC == 0), "sleep")
            board.do("battery")
            print(
                f"begin() after {wakes} wakes with {daily} lessons a day: {seconds_of(board, 'begin'):.3f} s; "
                f"the wakes made {board.chip.writes} writes and {board.chip.erases} erases"
            )


def score_boards(project: Project, lessons: Sequence[Sequence[str]], seed: int, only_sync: bool) -> float:
    """Return the mean accuracy of two teachers. If they only sync, they are never awake together."""
    with Room(project.folder, seed) as room:
        _, *teachers = plug_three(room, project)
        if only_sync:
            for turn in range(2 * SYNCS):
                visit(teachers[turn % 2], lessons[turn] if turn < 2 else ())
        else:
            for board, rows in zip(teachers, lessons, strict=True):
                board.do("begin", *teaching(rows))
            room.run(WAKE_EVERY_S)
        answers = []
        for board in teachers:
            board.do(*WAKE if only_sync else ())
            answers += board.send([f"knows {row}" for row in project.test_rows])
        return answers.count("1") / len(answers)


def score_pooled(project: Project, lessons: Sequence[Sequence[str]], seed: int) -> float:
    """Return the accuracy of scikit-learn's network with 32 hidden units, which has the lessons of both."""

    def split(rows: Sequence[str]) -> tuple[list[list[float]], list[str]]:
        return [[*map(float, row.split(",")[:-1])] for row in rows], [*map(class_of, rows)]

    model = make_pipeline(StandardScaler(), MLPClassifier((32,), max_iter=3000, random_state=seed))
    return float(model.fit(*split([*lessons[0], *lessons[1]])).score(*split(project.test_rows)))


def print_accuracy(project: Project, seeds: int) -> None:
    for shares_classes in True, False:
        scores = []
        for seed in range(seeds):
            lessons = project.deal(seed, shares_classes)
            boards = [score_boards(project, lessons, seed, only_sync) for only_sync in (True, False)]
            scores.append([*boards, score_pooled(project, lessons, seed)])
        print(f"{project.name}, teachers of {'the same' if shares_classes else 'different'} classes:")
        for name, percent in zip(("only sync", "always on", "scikit-learn"), 100 * np.transpose(scores), strict=True):
            print(f"  {name:13}{percent.mean():5.1f} %  {percent.round(1)}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("tables", nargs="+", type=Path)
    parser.add_argument("--seeds", type=int, default=3)
    parser.add_argument("--wakes", type=int, default=10_000)
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as scratch:
        projects = [Project(table, Path(scratch)) for table in arguments.tables]
        for project in projects:
            print_accuracy(project, arguments.seeds)
        print_syncs(projects[0], arguments.seeds)
        print_days(projects[0])
        print_ageing(projects[0], arguments.wakes)


if __name__ == "__main__":
    main()
