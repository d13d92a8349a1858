"""Model Arduino boards that sleep, and call `sync()` beside a teacher on mains.

Run: PYTHONPATH=. python benchmarks/life_batteries.py TABLES [--cases battery ...] [--tables robot] [--blank]

TABLES is the folder of benchmarks/tables.py. The project is what `gossamer new` writes for 300 rows, and each teacher
gets 150 further rows. Its library runs on the stand-in core of tests/arduino, which needs g++ and libmbedtls-dev.

- `battery`: two teachers wake every five minutes, and sync once an hour, in each of the --routines.
- `limits`: one teacher syncs its new lessons, with each of the --limits and --chips.
- `apart`: the accuracy of two teachers that only sync, and are never awake together, and of two that stay on.
- `ageing`: how long begin() takes after many wakes.

All times are modelled (tests/arduino/boards.py), and a tenth of all transmissions are lost. The currents are the twin's
for an ESP32-S3, with one core busy whenever the board is awake, and 20 µA asleep. Sensors and the battery's own
discharge are left out.
"""

from __future__ import annotations

import argparse
import contextlib
import io
import itertools
import re
import tempfile
from collections.abc import Callable, Iterator, Sequence
from functools import cache, partial
from pathlib import Path
from typing import Final, NamedTuple

import numpy as np
from bursts import LOSS
from life_fleet import Rows, make_project
from life_tables import FEW_ROWS, Figures, Setting
from tables import chosen_tables, print_means, table_parser

from gossamer import cli
from gossamer.experiment import RadioSection
from gossamer.fleet.config.fleet import load_fleet
from gossamer.timing.power import Currents
from tests.arduino.boards import C3, DEFAULT_SCHEME, S3, Board
from tests.arduino.building import build
from tests.arduino.fleets import WAKE
from tests.arduino.room import Room

BATTERY_MAH: Final = 1000
ASLEEP_MA: Final = 0.02
WAKE_EVERY_S: Final = 300
WAKES_PER_SYNC: Final = 12
WAKES_PER_DAY: Final = 86_400 // WAKE_EVERY_S
LESSONS: Final = 150  # that each teacher gets at first
DAILY_LESSONS: Final = 10
SETTLING_HOURS: Final = 2  # The first lessons are shared in this time, which is not counted.
BURST_S: Final = 90
AGEING_WAKES: Final = 10_000
CHIPS: Final = {"S3": S3, "C3": C3}
CASES: Final = ("battery", "limits", "apart", "ageing")
ENDS: Final = ("done", "no peer", "timeout", "failed")


class Routine(NamedTuple):
    """What happens once the first lessons are shared."""

    hourly_lessons: int = 0  # of the teacher on mains
    daily_lessons: int = 0  # of the first sleeping teacher
    is_by_class: bool = False  # The teachers have different classes.
    has_peer: bool = True


ROUTINES: Final = {
    "quiet": Routine(),
    "hourly": Routine(hourly_lessons=1),
    "by_class": Routine(hourly_lessons=1, is_by_class=True),
    "daily": Routine(daily_lessons=DAILY_LESSONS),
    "alone": Routine(has_peer=False),
}


@cache
def _library(file: Path) -> Path:
    """Write a project's library with the present firmware. Objects of unchanged files come from Gossamer's cache."""
    library = file.parent.with_name(f"{file.stem}_library")
    with contextlib.redirect_stdout(io.StringIO()) as said:
        if cli.main(["fleet", "build", str(file), "--package=arduino", "--replace", "-o", str(library)]):
            raise SystemExit(said.getvalue())
    return library


@cache
def _program(file: Path, chip: str) -> Path:
    return build(_library(file), chip=f"ESP32{chip}")


class Home:
    """A room with boards that run tests/arduino/Calls.ino."""

    def __init__(self, setting: Setting, file: Path, room: Room) -> None:
        fleet = load_fleet(file)
        assert isinstance(fleet.own.features, tuple)
        self.room = room
        self.rows = setting.shuffled(setting.pool.at(slice(FEW_ROWS, None)))  # that the project has not seen
        self._file = file
        self._tests = setting.tests
        self._columns = [int(name[1:]) for name in fleet.own.features]
        self._currents = Currents.of(fleet.rules.model_copy(update={"radio": RadioSection(kind="esp_now")}))

    def plug(self, chip: str = "S3") -> Board:
        """Add a board, which sleeps. The room's seed decides its number."""
        mac = self.room.random.getrandbits(40)
        board = self.room.plug(_program(self._file, chip), DEFAULT_SCHEME, mac=mac, **CHIPS[chip])
        board.do("sleep")
        return board

    def plug_mains(self, lessons: Rows) -> Board:
        """Add a teacher that stays on, and let it learn."""
        board = self.plug()
        board.do("begin", *self.calls("row", lessons))
        self.room.skim(BURST_S)
        return board

    def calls(self, command: str, rows: Rows) -> list[str]:
        """Return a line for the sketch for each row."""
        return [f"{command} {','.join(map(str, x[self._columns]))},class_{y:02}" for x, y in zip(*rows, strict=True)]

    def percent(self, board: Board) -> float:
        """Return the accuracy of a board that has begun."""
        return 100 * board.send(self.calls("knows", self._tests)).count("1") / len(self._tests)

    def awake_charge_mas(self, board: Board) -> float:
        """Return what a board has drawn so far beyond the current of sleep."""
        chip, currents = board.chip, self._currents
        parts = (
            chip.awake_us * (currents.compute - ASLEEP_MA),
            chip.radio_us * (currents.listen - currents.idle),
            chip.send_us * (currents.send - currents.listen),
            chip.flash_us * currents.flash,
        )
        return float(sum(parts)) / 1e6


@contextlib.contextmanager
def _home(setting: Setting, is_blank: bool) -> Iterator[Home]:
    file = make_project(setting.work / "few", setting.pool.at(slice(FEW_ROWS)), setting.tests, setting.with_samples)
    if is_blank:
        text = re.sub(r"^weights = .*\n", "", file.read_text(), flags=re.MULTILINE)
        file = file.with_name("blank.toml")
        file.write_text(text)
    with tempfile.TemporaryDirectory() as folder, Room(Path(folder), setting.seed, LOSS) as room:
        yield Home(setting, file, room)


def _deal(rows: Rows, teachers: int, is_by_class: bool) -> list[Rows]:
    owners = (rows.y if is_by_class else np.arange(len(rows))) % teachers
    return [rows.at(owners == teacher) for teacher in range(teachers)]


def _sync(board: Board, limit_s: int = 0) -> tuple[str, float]:
    """Return how a sync ends, and for how many seconds the radio was on. Without a limit, it has the default."""
    before_us = board.chip.radio_us
    end = board.ask(f"sync-within {1000 * (limit_s or 300)}")
    return ENDS[end], (board.chip.radio_us - before_us) / 1e6


def _hour(home: Home, sleepers: Sequence[Board], lessons: Sequence[Sequence[str]]) -> list[tuple[str, float]]:
    """Let an hour pass, in which each board syncs at another wake, and takes its lessons then. Return the syncs."""
    syncs = []
    for wake in range(WAKES_PER_SYNC):
        next_s = home.room.now_s + WAKE_EVERY_S
        for turn, (board, calls) in enumerate(zip(sleepers, lessons, strict=True), 1):
            board.do(*WAKE)
            if wake == turn * WAKES_PER_SYNC // (len(sleepers) + 1):
                board.do(*calls)
                syncs.append(_sync(board))
            board.do("sleep")
        home.room.skim(max(next_s - home.room.now_s, 0))
    return syncs


def _settle(home: Home, sleepers: Sequence[Board], lessons: Sequence[Sequence[str]]) -> None:
    """Give the boards their first lessons, and the time to share them."""
    for hour in range(SETTLING_HOURS):
        _hour(home, sleepers, [[] if hour else calls for calls in lessons])


def battery(home: Home, routine: Routine, hours: int) -> Figures:
    """Return what a routine costs the sleeping teachers, and how well they and the one on mains answer in the end."""
    hours = 24 if routine.daily_lessons else hours
    own, *shares = _deal(home.rows, 3, routine.is_by_class)
    mains = home.plug_mains(own.at(slice(LESSONS)))
    sleepers = [home.plug() for _ in shares]
    _settle(home, sleepers, [home.calls("row", share.at(slice(LESSONS))) for share in shares])
    if not routine.has_peer:
        mains.cut_power()
    for board in mains, *sleepers:
        board.chip.erases = 0
    before_mas = [home.awake_charge_mas(board) for board in sleepers]
    hourly = home.calls("row", own.at(slice(None, None, -1)))
    daily = home.calls("row", shares[0].at(slice(LESSONS, LESSONS + routine.daily_lessons)))
    syncs = []
    for hour in range(hours):
        if routine.hourly_lessons:
            mains.do(*hourly[hour * routine.hourly_lessons :][: routine.hourly_lessons])
        syncs += _hour(home, sleepers, [[] if hour else daily, []])
    most_mas = max(home.awake_charge_mas(board) - mas for board, mas in zip(sleepers, before_mas, strict=True))
    daily_mah = 24 * (ASLEEP_MA + most_mas / 3600 / hours)
    figures = {
        "days": BATTERY_MAH / daily_mah,
        "mAh a day": daily_mah,
        "s a sync": float(np.mean([seconds for _, seconds in syncs])),
        "longest": max(seconds for _, seconds in syncs),
        "% done": 100 * float(np.mean([end == "done" for end, _ in syncs])),
        "erases a day": 24 * max(board.chip.erases for board in sleepers) / hours,
        "erases on mains": 24 * mains.chip.erases / hours,
    }
    sleepers[0].do(*WAKE)
    mains.do("begin")
    return figures | {"% right asleep": home.percent(sleepers[0]), "% right on mains": home.percent(mains)}


def limits(home: Home, chip: str, limit_s: int) -> Figures:
    """Return how a sync with new lessons ends, and how well the teacher on mains answers before it and later."""
    mains = home.plug_mains(home.rows.at(slice(LESSONS)))
    before = home.percent(mains)
    board = home.plug(chip)
    board.do(*WAKE, *home.calls("row", home.rows.at(slice(LESSONS, 2 * LESSONS))))
    end, seconds = _sync(board, limit_s)
    asleep = home.percent(board)
    board.do("sleep")
    home.room.skim(BURST_S)
    return {f"% {name}": 100.0 * (end == name) for name in ("done", "timeout")} | {
        "s": seconds,
        "% right before": before,
        "% right asleep": asleep,
        "% right on mains": home.percent(mains),
    }


def apart(home: Home, is_by_class: bool, stays_on: bool) -> Figures:
    """Return the mean accuracy of two teachers beside an untaught board on mains."""
    home.plug().do("begin")
    teachers = [home.plug(), home.plug()]
    lessons = [home.calls("row", rows) for rows in _deal(home.rows.at(slice(2 * LESSONS)), 2, is_by_class)]
    if stays_on:
        for board, calls in zip(teachers, lessons, strict=True):
            board.do("begin", *calls)
        home.room.skim(WAKE_EVERY_S)
    else:
        _settle(home, teachers, lessons)
        for board in teachers:
            board.do(*WAKE)
    return {"% right": float(np.mean([home.percent(board) for board in teachers]))}


def ageing(home: Home, daily_lessons: int) -> Figures:
    """Wake a teacher again and again, without the time of its sleeps."""
    home.plug_mains(home.rows.at(slice(LESSONS)))
    board = home.plug()
    lessons = home.calls("row", home.rows.at(slice(LESSONS, None)))
    board.do(*WAKE, *lessons[:LESSONS], "sync", "sleep")
    board.chip.writes = board.chip.erases = 0
    for wake in range(AGEING_WAKES):
        board.do(*WAKE, *home.room.random.sample(lessons, 0 if wake % WAKES_PER_DAY else daily_lessons))
        if wake % WAKES_PER_SYNC == 0:
            board.do("sync")
        board.do("sleep")
    board.do("battery")
    began_s = home.room.now_s
    board.do("begin")
    return {"ms": 1000 * (home.room.now_s - began_s), "writes": board.chip.writes, "erases": board.chip.erases}


def _lines(given: argparse.Namespace) -> Iterator[tuple[str, Callable[[Home], Figures]]]:
    """Yield the title and the measurement of each line that the options ask for."""
    if "battery" in given.cases:
        for name in given.routines:
            yield f"battery, {name}", partial(battery, routine=ROUTINES[name], hours=given.hours)
    if "limits" in given.cases:
        for chip in given.chips:
            for limit_s in given.limits:
                title = f"{limit_s} s" if limit_s else "none"
                yield f"limits, {chip}, {title}", partial(limits, chip=chip, limit_s=limit_s)
    if "apart" in given.cases:
        for is_by_class, stays_on in itertools.product((False, True), repeat=2):
            title = f"apart, {'by class' if is_by_class else 'mixed'}, {'on' if stays_on else 'syncing'}"
            yield title, partial(apart, is_by_class=is_by_class, stays_on=stays_on)
    if "ageing" in given.cases:
        for lessons in 0, DAILY_LESSONS:
            yield f"ageing, {lessons} a day", partial(ageing, daily_lessons=lessons)


def main() -> None:
    """Print the means over the seeds, in a line for each table and situation."""
    parser = table_parser(__doc__)
    parser.set_defaults(tables=["robot"])
    parser.add_argument("--cases", nargs="+", choices=CASES, default=["battery", "limits"])
    parser.add_argument("--routines", nargs="+", choices=ROUTINES, default=list(ROUTINES))
    parser.add_argument("--hours", type=int, default=6, help="of each routine but `daily`, which takes a day")
    parser.add_argument("--limits", nargs="+", type=int, default=[5, 10, 15, 20, 30, 0], help="in seconds; 0 for none")
    parser.add_argument("--chips", nargs="+", choices=CHIPS, default=list(CHIPS))
    parser.add_argument("--blank", action="store_true", help="leave the starting weights out, so that lessons matter")
    parser.add_argument("--work", type=Path, help="a folder that keeps the projects for the next run")
    given = parser.parse_args()
    with tempfile.TemporaryDirectory() as scratch:
        work = (given.work or Path(scratch)).resolve() / ("plain_validated" if given.validate else "plain")
        for name, table in chosen_tables(given).items():
            settings = [Setting(table, seed, work / name, with_samples=False) for seed in range(given.seeds)]
            for title, measure in _lines(given):
                results = []
                for setting in settings:
                    with _home(setting, given.blank) as home:
                        results.append(measure(home))
                print_means(f"{title}, {name}", results)


if __name__ == "__main__":
    main()
