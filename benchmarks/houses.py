"""Measure how fleets cope with a real house: walls, outages, a crowded channel, and years of lessons.

Run: python benchmarks/houses.py [DATA] [--cases houses corridor ...] [--houses 200] [--draws 3] [--features DIR]

Each case prints its figures and its target. The firmware runs on the timed twin of `gossamer fleet try`, with no option
set, and 10 % of all frames are lost. Times are modelled. With DATA, the folder of benchmarks/bursts.py, boards learn
spoken digits and are tested on a person who taught none of them. Without it, they learn made-up clusters.
"""

from __future__ import annotations

import argparse
import itertools
import struct
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import numpy as np
from bursts import LEARNERS, LOSS, TEACH, ScriptedAir, Situation, Step, Task, read_task, write_fleet
from numpy.typing import NDArray

from gossamer.api.fleet_trial import try_request
from gossamer.fleet.folder.folder import JOURNAL
from gossamer.fleet.image.image import build_fleet_image
from gossamer.fleet.image.wear import journal_years_at, noted_bytes, steady_years
from gossamer.fleet.protocol.journal import read_journal
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.traces.playing import true_spans
from gossamer.fleet.traces.rows import blank_rows
from gossamer.fleet.traces.trace import trace_of
from gossamer.fleet.trial.trial import open_try
from gossamer.fleet.twin.boards import STEP_MS, Event
from gossamer.fleet.twin.energy import Meter
from gossamer.fleet.weights.starting import image_of
from gossamer.hil.idf.partition_tables import TABLES, places_of
from gossamer.spec.constants import BurstEvent, Note
from gossamer.starters import begin
from gossamer.util.flash_chip import SECTOR_BYTES, SECTOR_ERASE_US, SECTOR_ERASES_MAX

YEAR_S = 365 * 86_400
STEADY_S = 30  # A program gives each teacher a label at this interval.
PACED_S = 3600  # At this interval on each teacher, each lesson gets its own burst, even with a journal.
SETTLE_S = 600  # So long after its last lesson, a fleet counts as idle.


@dataclass(frozen=True)
class Setting:
    """What the command line has chosen."""

    task: Task
    houses: int
    draws: int
    hours: int
    labels: int
    learners: Sequence[str]
    overrides: Sequence[str]


class _Counter(Meter):
    erases = 0

    def count(self, frame_bytes: int, flash_us: int) -> None:
        self.sent_bytes += frame_bytes
        self.erases += flash_us == SECTOR_ERASE_US


class _LossyAir(ScriptedAir):
    def _fate_of(self, frame: bytes) -> list[bytes]:
        return self.fate(frame)  # Greetings are lost too.


class House:
    """Timed boards that follow the steps of a situation. `air.unheard` may be changed while they run."""

    def __init__(
        self,
        made: Situation,
        learner: str,
        work: Path,
        overrides: Sequence[str],
        rate_hz: int = 1,
        products_per_ms: dict[int, int] | None = None,
        ids: Sequence[int] = (),
    ) -> None:
        features, classes = made.task.x.shape[1], len(made.classes)
        front = f'kind = "raw", channels = 1, rate_hz = {rate_hz}, window = {features}, step = {features}'
        model = LEARNERS[learner].format(features=features, classes=classes)
        fleet = write_fleet(work, model, classes, front, overrides)
        unchanged = np.repeat(np.array([[128], [1]], np.float32), features, axis=1)
        self.made = made
        self.fleet = fleet
        self.image = image_of(fleet, {}) if fleet.rules.model.weights else build_fleet_image(fleet, scaling=unchanged)
        self.air = _LossyAir.over_esp_now(fleet, self.image, made.boards, work, ids)
        self.air.is_timed = True
        self.air.products_per_ms = products_per_ms or {}
        self.air.idle_step_ms = 4 * STEP_MS
        self.air.meters = self.counters = [_Counter(over_esp_now=True) for _ in range(made.boards)]
        random = np.random.default_rng(made.draw)
        self.air.fate = lambda frame: [] if random.random() < LOSS else [frame]
        self.events: list[Event] = []

    def run_until(self, time_s: float) -> None:
        """Let time pass."""
        self.events += (event for event in self.air.run(round(1000 * time_s)) if event.kind in (Line.TEXT, Line.PIN))

    def hear_only(self, pairs: Iterable[tuple[int, int]]) -> None:
        """Let only these pairs of boards hear each other."""
        self.air.unheard.update(itertools.permutations(range(self.made.boards), 2))
        for pair in pairs:
            self.air.unheard.difference_update((pair, pair[::-1]))

    def percent(self) -> dict[int, list[float]]:
        """Return the accuracy in each test so far, by board."""
        found = defaultdict(list)
        for event in self.events:
            if event.kind == Line.TEXT and "score:" in event.text:
                found[event.board].append(100 * int(event.text.split()[-1]) / len(self.made.tested))
        return found

    def burst_times_s(self, *events: BurstEvent) -> list[list[float]]:
        """Return for each board when it noted one of these events."""
        return [_burst_times_s(board.folder, events) for board in self.air.boards]

    @property
    def load(self) -> float:
        """The busy share of the channel in its busiest minute."""
        assert self.air.radio is not None
        return self.air.radio.report().load


def _burst_times_s(folder: Path, events: Sequence[BurstEvent]) -> list[float]:
    notes = (entry for entry in read_journal(folder / JOURNAL).entries if entry.kind is Note.BURST)
    return [entry.ms / 1000 for entry in notes if struct.unpack_from("<I", entry.data)[0] in events]


@contextmanager
def open_house(
    made: Situation,
    learner: str,
    overrides: Sequence[str],
    rate_hz: int = 1,
    products_per_ms: dict[int, int] | None = None,
    ids: Sequence[int] = (),
) -> Iterator[House]:
    """Start the boards of a situation in a temporary folder."""
    with tempfile.TemporaryDirectory() as work:
        house = House(made, learner, Path(work), overrides, rate_hz, products_per_ms, ids)
        house.air.write_scripts(made.steps)
        with house.air:
            yield house


def clusters() -> Task:
    """Make up ten overlapping classes, which each of six people shows a little differently."""
    random = np.random.default_rng(0)
    y, g = np.arange(1200) % 10, np.arange(1200) // 200
    x = random.normal(0, 14, (10, 48))[y] + random.normal(0, 10, (6, 10, 48))[g, y] + random.normal(128, 24, (1200, 48))
    return Task(x.clip(0, 255).astype(np.uint8), y.astype(np.uint8), g.astype(np.uint8))


def random_house(number: int, boards: int = 12) -> list[tuple[int, int]]:
    """Return who hears whom on two floors of 20 by 10 m. The radio reaches 8 m, and a ceiling counts as 6 m."""
    random = np.random.default_rng(number)
    while True:
        places = random.random((boards, 3)) * (20, 10, 2)
        places[:, 2] = 6 * np.floor(places[:, 2])
        hears = np.linalg.norm(places[:, None] - places, axis=2) < 8
        if np.linalg.matrix_power(hears, boards).all():
            return [(int(first), int(second)) for first, second in np.argwhere(np.triu(hears, 1))]


def houses(setting: Setting) -> Iterator[str]:
    """In each random connected house, every board has learned two minutes after the last lesson."""
    for learner in setting.learners:
        percent = np.array([_teach_house(setting, learner, number) for number in range(setting.houses)])
        lags = percent[:, 0] - percent.min(1)
        untaught = np.flatnonzero(percent.min(1) == 0).tolist()
        yield f"{learner}: of {setting.houses} houses, these have a board without an answer: {untaught or 'none'}"
        yield f"  in {np.sum(lags > 5)}, a board is over 5 points behind the teacher, and at most {lags.max():.0f}"


def _teach_house(setting: Setting, learner: str, number: int) -> list[float]:
    """Return the accuracy of each board, of which the first is taught."""
    made = Situation(setting.task, number, boards=12)
    made.teach(0, made.classes, 1)
    made.tested = made.tested[:: len(made.tested) // 40]
    made.test(made.last_s + 120, range(made.boards))
    with open_house(made, learner, setting.overrides) as house:
        house.hear_only(random_house(number))
        house.run_until(made.steps[-1].at_s + 10)
    return [house.percent()[board][0] for board in range(made.boards)]


def _two_teachers(setting: Setting, obstruct: Callable[[House, int], None]) -> float:
    """Return the mean accuracy of five boards, of which the first and the last are each taught half of the classes."""
    percent = []
    for draw in range(setting.draws):
        made = Situation(setting.task, draw, boards=5)
        made.teach(0, made.classes[: len(made.classes) // 2])
        made.teach(4, made.classes[len(made.classes) // 2 :])
        made.test(made.last_s + 300, range(made.boards))
        with open_house(made, "hidden", setting.overrides) as house:
            obstruct(house, made.last_s)
            house.run_until(made.steps[-1].at_s + 10)
        percent += [scores[0] for scores in house.percent().values()]
    return float(np.mean(percent))


def _beside_reach(setting: Setting, obstruct: Callable[[House, int], None]) -> str:
    return f"{_two_teachers(setting, obstruct):.1f} %, and {_two_teachers(setting, lambda *_: None):.1f} % in reach"


def corridor(setting: Setting) -> Iterator[str]:
    """Teachers at the ends of a corridor end within 5 points of teachers in reach, with a hidden layer."""
    yield _beside_reach(setting, lambda house, _: house.hear_only(itertools.pairwise(range(5))))


def one_way(setting: Setting) -> Iterator[str]:
    """So do teachers of which only one hears the other."""
    yield _beside_reach(setting, lambda house, _: house.air.unheard.add((0, 4)))


def outage(setting: Setting) -> Iterator[str]:
    """So do teachers whose burst falls into an outage of 25 s."""

    def obstruct(house: House, taught_s: int) -> None:
        house.run_until(taught_s + 12)
        house.hear_only(())
        house.run_until(taught_s + 37)
        house.air.unheard.clear()

    yield _beside_reach(setting, obstruct)


def power_cut(setting: Setting) -> Iterator[str]:
    """A minute after 48 boards start together, a command switches all lamps within 3 s."""
    levels: NDArray[np.uint8] = np.repeat(np.array([[60], [200]], np.uint8), 4, axis=1)
    task = Task(np.tile(levels, (6, 1)), np.arange(12, dtype=np.uint8) % 2, np.arange(12, dtype=np.uint8) // 6)
    made = Situation(task, 0, boards=48)
    made.teach(0, made.classes)
    lamp = ["fleet.share_outputs=true", 'fleet.actions=[{pin=4, on="class 1", off="class 0"}]']
    with open_house(made, "means", [*lamp, *setting.overrides], rate_hz=10) as house:
        air = house.air
        for board in air.boards[1:]:  # Only the first board has to know the command.
            air.stop(board)
        house.run_until(made.last_s + 30)
        air.stop(air.boards[0])
        air.write_scripts(())
        for board in air.boards:
            air.start(board)
        house.run_until(air.ms / 1000 + 60)
        rows = blank_rows(12, 1)
        rows["ms"], rows["readings"], rows["is_read"] = air.ms + 100 * np.arange(len(rows)), levels[1, 0], True
        air.play(air.boards[0], trace_of("command", rows))
        house.run_until(air.ms / 1000 + 10)
    on_ms = {event.board: event.ms for event in reversed(house.events) if event.kind == Line.PIN and event.is_on}
    delays_s = [(ms - on_ms[0]) / 1000 for ms in on_ms.values()]
    lamps = f"{sum(delay_s <= 3 for delay_s in delays_s)} of 48 lamps within 3 s"
    yield f"{lamps}, and {len(delays_s)} within {max(delays_s):.1f} s; channel {house.load:.0%}"


def idle(setting: Setting) -> Iterator[str]:
    """Among 48 idle boards with two shared outputs, each sends less than 1 MB a day, at the pace of one hour."""
    made = Situation(setting.task, 0, boards=48)
    made.teach(0, made.classes, 1)
    actions = 'fleet.actions=[{pin=4, on="class 1", off="class 0"}, {pin=5, on="class 3", off="class 2"}]'
    with open_house(made, "means", ["fleet.share_outputs=true", actions, *setting.overrides]) as house:
        house.run_until(made.last_s + SETTLE_S)
        before = np.array([counter.sent_bytes for counter in house.counters])
        house.run_until(made.last_s + SETTLE_S + 3600)
    daily_mb = 24 * (np.array([counter.sent_bytes for counter in house.counters]) - before) / 1e6
    yield f"the busiest board sends {daily_mb.max():.2f} MB a day, and the mean is {daily_mb.mean():.2f} MB"


def teachers(setting: Setting) -> Iterator[str]:
    """Twelve teachers among 32 boards settle within two minutes of the last lesson."""
    for learner, draw in itertools.product(setting.learners, range(setting.draws)):
        made = Situation(setting.task, draw, boards=32)
        for board in range(12):
            made.teach(board, made.classes, 1)
        made.test(made.last_s + 200, range(made.boards))
        with open_house(made, learner, setting.overrides) as house:
            house.run_until(made.steps[-1].at_s + 10)
            journals = [read_journal(board.folder / JOURNAL).entries for board in house.air.boards]
        ends_s = [max((one.ms / 1000 for one in own if one.kind is Note.REPORT), default=np.inf) for own in journals]
        percent = [scores[0] for scores in house.percent().values()]
        outcome = f"{min(percent):.1f} to {max(percent):.1f} %; channel {house.load:.0%}"
        yield f"{learner}: the last new weights came after {max(ends_s) - made.last_s:.0f} of 200 s; {outcome}"


def knocks(setting: Setting) -> Iterator[str]:
    """The starter `sensor` finds as many knocks during bursts as between them."""
    with tempfile.TemporaryDirectory() as work:
        project = Path(work) / "doors"
        begin(project, "sensor")
        for driver, app in ("FIFO", None), ("polled", Path(__file__).parents[1] / "examples/door/main"):
            found, gaps = _find_knocks(project, app)
            counts = [f"{sum(found[when])} of {len(found[when])} {when} bursts" for when in ("during", "between")]
            yield f"{driver}: {', '.join(counts)}; {gaps} gaps"


def _find_knocks(project: Path, app: Path | None) -> tuple[dict[str, list[bool]], int]:
    """Return whether each knock after the first burst was found, and the gaps in the readings."""
    request = try_request(project / "door.toml", "here", {"link.loss": LOSS}, app, None, project / "run")
    with open_try(request, lambda line: None) as trying:
        reports = [event for event in trying.run(600_000) if event.kind == Line.TEXT and "knocks" in event.text]
        gaps = sum(trying.strain().gaps)
    folders = [board.folder for board in trying.air.boards]
    joined_s = [at_s for folder in folders for at_s in _burst_times_s(folder, [BurstEvent.JOINED])]
    ended_s = sorted(at_s for folder in folders for at_s in _burst_times_s(folder, [BurstEvent.FINISHED]))
    bursts_s = [(at_s, next((end_s for end_s in ended_s if end_s > at_s), 600) + 2) for at_s in joined_s]
    found = defaultdict(list)
    for board in trying.air.boards:
        for first_ms, last_ms in true_spans(board.trace, 1):
            if ended_s[0] < first_ms / 1000 < 597:
                is_during = any(from_s <= first_ms / 1000 <= to_s for from_s, to_s in bursts_s)
                own_ms = (event.ms for event in reports if event.board == board.number)
                found["during" if is_during else "between"].append(
                    any(first_ms <= ms <= last_ms + 2000 for ms in own_ms)
                )
    return found, gaps


def _steady(setting: Setting, draw: int, wrong: float, every_s: int, labels: int) -> Situation:
    """Return three teachers whose labels come from a program, beside an untaught board."""
    made = Situation(setting.task, draw)
    x, y, g = setting.task
    random = np.random.default_rng(draw)
    for board in range(3):
        own = np.flatnonzero(g == (draw + 1 + board) % made.groups)
        for number, row in enumerate(random.choice(own, labels)):
            label = random.choice(made.classes) if random.random() < wrong else y[row]
            made.steps.append(Step(round(5 + (number + board / 3) * every_s), board, TEACH, label, x[row].tobytes()))
    return made


def flash_life(setting: Setting) -> Iterator[str]:
    """With a label every 30 s on three boards, the flash lasts ten years, at the pace of the run's second half."""
    for learner in setting.learners:
        made = _steady(setting, 0, 0, STEADY_S, setting.hours * 3600 // STEADY_S)
        half_s = made.last_s / 2
        with open_house(made, learner, setting.overrides) as house:
            house.run_until(half_s)
            erases = [counter.erases for counter in house.counters]
            house.run_until(2 * half_s)
            journals = [read_journal(board.folder / JOURNAL).entries for board in house.air.boards]
            bursts = sum(at_s > half_s for at_s in house.burst_times_s(BurstEvent.FINISHED)[0])
        noted = max(sum(noted_bytes(len(one.data)) for one in own if one.ms > 1000 * half_s) for own in journals)
        erased = max(counter.erases - before for counter, before in zip(house.counters, erases, strict=True))
        # The twin does not tell the erases of samples from those of checkpoints, so the smaller part is given all.
        sectors = places_of(TABLES[4])["samples"][1] // SECTOR_BYTES
        others = f"samples and checkpoints at least {SECTOR_ERASES_MAX * sectors * half_s / erased / YEAR_S:.1f}"
        pace = f"{3600 * bursts / half_s:.1f} bursts per hour"
        yield f"{learner}: {pace}; the journal lasts {journal_years_at(noted / half_s):.1f} years, {others}"
        yield "  the build estimates {:.1f} and {:.1f} years".format(*steady_years(house.fleet, house.image, 3))


def wrong_labels(setting: Setting) -> Iterator[str]:
    """With 10 % random labels, 300 bursts cost at most 5 points beside the same lessons in quick succession."""
    for learner in setting.learners:
        outcomes = []
        for every_s in 1, PACED_S:
            results = [_learn_noisily(setting, learner, draw, every_s) for draw in range(setting.draws)]
            percent, bursts = np.mean(results, axis=0)
            outcomes.append(f"{percent:.1f} % after {bursts:.0f} bursts")
        yield f"{learner}: {', and '.join(outcomes)}"


def _learn_noisily(setting: Setting, learner: str, draw: int, every_s: int) -> tuple[float, int]:
    """Return the untaught board's accuracy, and the bursts."""
    made = _steady(setting, draw, 0.1, every_s, setting.labels)
    made.test(made.last_s + 120, [3])
    end_s = made.steps[-1].at_s + 10
    with open_house(made, learner, setting.overrides) as house:
        house.air.radio = None  # Only the number of bursts matters here, so frames and erases take no time.
        house.air.is_timed = False
        house.run_until(end_s)
        return house.percent()[3][0], len(house.burst_times_s(BurstEvent.FINISHED)[0])


CASES = {
    case.__name__.replace("_", "-"): case
    for case in (houses, corridor, one_way, outage, power_cut, idle, teachers, knocks, flash_life, wrong_labels)
}


def main() -> None:
    """Print the target and the figures of each case."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("data", type=Path, nargs="?")
    parser.add_argument("--cases", nargs="+", choices=CASES, default=list(CASES))
    parser.add_argument("--houses", type=int, default=200)
    parser.add_argument("--draws", type=int, default=3)
    parser.add_argument("--hours", type=int, default=8, help="of flash-life")
    parser.add_argument("--labels", type=int, default=100, help="per teacher in wrong-labels, for about 300 bursts")
    parser.add_argument("--learners", nargs="+", choices=LEARNERS, default=["means", "hidden"], help="of some cases")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="an option of the fleet file")
    parser.add_argument("--features", type=Path, help="a folder that keeps the features between runs")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as work:
        task = read_task(arguments.data, "digits", arguments.features or Path(work)) if arguments.data else clusters()
    setting = Setting(
        task, arguments.houses, arguments.draws, arguments.hours, arguments.labels, arguments.learners, arguments.set
    )
    for name in arguments.cases:
        began_s = time.monotonic()
        print(f"{name}: {CASES[name].__doc__}", flush=True)
        for line in CASES[name](setting):
            print(f"  {line}", flush=True)
        print(f"  (measured in {time.monotonic() - began_s:.0f} s)")


if __name__ == "__main__":
    main()
