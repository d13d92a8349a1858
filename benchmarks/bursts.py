"""Measure how soon and how well fleets learn by sharing weights, beside fleets that share examples.

Run: python benchmarks/bursts.py DATA [--tasks digits ...] [--situations 1+3 ...] [--learners means ...] [--draws 2]

DATA is the folder of recordings that benchmarks/senses.py describes. The
firmware runs on this PC, over the model of ESP-NOW with a board's default buffers, and 10 % of the data frames are lost
besides. A lesson is given every 5 s, three per class unless the situation says otherwise. Each teacher is taught by
another person or group, and boards are tested on one that taught nobody. A board without an answer is wrong.

The defaults were chosen on the tasks `sounds`, `wakewords` and `fan`, so the other three are the test.
"""

from __future__ import annotations

import argparse
import gzip
import io
import json
import os
import struct
import tempfile
import zipfile
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from typing import Any, NamedTuple, Self

import numpy as np
import soundfile
from numpy.typing import NDArray
from PIL import Image

from gossamer.fleet.config.fleet import Fleet, load_fleet
from gossamer.fleet.esp_idf.sdkconfig import INBOX, OPEN_FRAMES, RadioOptions, declared, sketch_radio_options
from gossamer.fleet.folder.folder import JOURNAL
from gossamer.fleet.image.front import front_features, runnable_front
from gossamer.fleet.image.image import build_fleet_image
from gossamer.fleet.image.memory import board_sizes
from gossamer.fleet.image.recordings import scaling_for_spread
from gossamer.fleet.protocol.journal import read_journal
from gossamer.fleet.traces.rows import blank_rows
from gossamer.fleet.traces.trace import trace_of
from gossamer.fleet.twin.boards import STEP_MS, Air, Board, build_board
from gossamer.fleet.twin.radio.espnow import RadioModel
from gossamer.spec.constants import BurstEvent, Note
from gossamer.spec.front import to_bytes
from gossamer.spec.wire import Header

FRONTS = {
    "digits": 'kind = "words", file = "english_2"',
    "hands": 'kind = "model", file = "{models}/mobilenet_025_96_inner_int8.tflite", '
    "low_light = false, check_view = false",
    "exercises": 'kind = "motion", channels = 6, rate_hz = 50, window = 128, step = 64, pose = true',
    "sounds": 'kind = "mel"',
    "wakewords": 'kind = "words", file = "english_2"',
    "fan": 'kind = "motion", channels = 3, rate_hz = 200, window = 128, step = 128',
}
LEARNERS = {
    "examples": 'kind = "examples"',
    "means": "means = true",
    "dense": "bursts = true\nlayers = [{features}, {classes}]",
    "hidden": "bursts = true\nlayers = [{features}, 24, {classes}]",
    "periodic": "layers = [{features}, 24, {classes}]",
}
SITUATIONS = ("1+3", "1+7", "3+1", "one", "two", "dies", "heir", "late", "undo", "many")
TEACH, UNDO, TEST, SCORE = range(4)
LESSON_S = 5
LOSS = 0.1
CLIP_READINGS = 19_200


class Task(NamedTuple):
    """The features that a board would store, their classes, and the person or group that each comes from."""

    x: NDArray[np.uint8]
    y: NDArray[np.uint8]
    g: NDArray[np.uint8]


class Step(NamedTuple):
    """One line of a board's script."""

    at_s: int
    board: int
    action: int
    label: int = 0
    features: bytes = b""


def write_fleet(work: Path, model: str, classes: int, front: str, overrides: Sequence[str] = ()) -> Fleet:
    """Write and load a fleet file."""
    names = json.dumps([f"class {label}" for label in range(classes)])
    (work / "fleet.toml").write_text(
        f'name = "f"\n[model]\n{model}\n[fleet]\nclasses = {names}\nfront = {{ {front} }}\n'
    )
    return load_fleet(work / "fleet.toml", overrides)


def _recordings(folder: Path) -> Iterator[tuple[NDArray[Any], str, int]]:
    """Yield the readings, class and group of each clip, picture or window. Sounds are centred in faint noise."""
    draw = np.random.default_rng(0)
    for group, path in enumerate(sorted(folder.glob("*.wav.gz"))):
        audio = soundfile.read(io.BytesIO(gzip.decompress(path.read_bytes())), dtype="int16")[0]
        for line in path.with_suffix("").with_suffix(".txt").read_text().splitlines():
            begin_s, end_s, name = line.split("\t")
            sound = audio[round(8000 * float(begin_s)) : round(8000 * float(end_s))]
            clip = draw.normal(0, 8, CLIP_READINGS)
            clip[(len(clip) - len(sound)) // 2 :][: len(sound)] = sound
            yield clip, name, group
    for group, path in enumerate(sorted(folder.glob("*.zip"))):
        with zipfile.ZipFile(path) as pictures:
            for name in pictures.namelist():
                picture = Image.open(io.BytesIO(pictures.read(name))).convert("RGB")
                yield np.array(picture).reshape(1, -1), name.split("/")[0], group
    for group, path in enumerate(sorted(folder.glob("*.npz"))):
        with np.load(path) as arrays:
            for name, rows in arrays.items():
                if rows.ndim == 3:  # The fan is one recording per class, whose quarters are the groups.
                    yield from ((second[:128], name, 4 * at // len(rows)) for at, second in enumerate(rows))
                else:
                    yield from (
                        (rows[at : at + 128], name.split("_")[0], group) for at in range(0, len(rows) - 127, 64)
                    )


def read_task(data: Path, name: str, work: Path) -> Task:
    """Compute a task's features with the firmware's front end, or read them from `work` if they are there."""
    if not (stored := work / f"{name}.npz").exists():
        keys = FRONTS[name].format(models=data.resolve().parent / "models")
        front = write_fleet(work, LEARNERS["examples"], 2, keys).own.front
        clips, names, groups = zip(*_recordings(data / name), strict=True)
        readings = np.array(clips).astype(np.int16)
        if front.is_sound:  # A lesson takes the liveliest window.
            windows, liveliness = runnable_front(front).stream(readings)
            x = windows[np.arange(len(windows)), liveliness.argmax(1)]
        else:
            x = front_features(front, readings)
        scaling = front.definition.scaling()
        x = to_bytes(x, *(scaling_for_spread(x.mean(0), x.std(0)) if scaling is None else scaling))
        np.savez(stored, x=x, y=np.unique(names, return_inverse=True)[1], g=groups)
    with np.load(stored) as arrays:
        return Task(**arrays)


@dataclass
class Situation:
    """Who is taught what and when. Board 0 may die, and the last board may come late."""

    task: Task
    draw: int
    boards: int = 4
    steps: list[Step] = field(default_factory=list)
    dies_s: int | None = None
    comes_s: int = 0

    def __post_init__(self) -> None:
        self.groups = int(self.task.g.max()) + 1
        self.classes = range(int(self.task.y.max()) + 1)
        self.tested = np.flatnonzero(self.task.g == self.draw % self.groups)
        self._random = np.random.default_rng(self.draw)
        self._unused = list(self._random.permutation(len(self.task.y)))

    def test(self, at_s: int, boards: Iterable[int]) -> None:
        """Let some boards guess the classes of the tested person at a time."""
        for board in boards:
            self.steps += (Step(at_s, board, TEST, self.task.y[row], self.task.x[row].tobytes()) for row in self.tested)
            self.steps.append(Step(at_s, board, SCORE))

    def teach(self, board: int, classes: Iterable[int], count: int = 3, at_s: int = 5) -> None:
        """Add lessons. A few come class by class, and many in random order."""
        x, y, g = self.task
        person = (self.draw + 1 + board % (self.groups - 1)) % self.groups
        own = [row for row in self._unused if g[row] == person]
        rows = [row for label in classes for row in [row for row in own if y[row] == label][:count]]
        for number, row in enumerate(self._random.permutation(rows) if count > 3 else rows):
            self._unused.remove(row)
            self.steps.append(Step(at_s + board + LESSON_S * number, board, TEACH, int(y[row]), x[row].tobytes()))

    @property
    def last_s(self) -> int:
        """The time of the last lesson, undo or arrival."""
        return max(self.comes_s, *(step.at_s for step in self.steps if step.action < TEST))

    @property
    def judged(self) -> list[int]:
        """The latecomer, or else the untaught boards, or else all."""
        untaught = sorted(set(range(self.boards)) - {step.board for step in self.steps if step.action < TEST})
        return untaught[-1:] if self.comes_s else untaught or list(range(self.boards))


def situation(name: str, task: Task, draw: int) -> Situation:
    """Return one of SITUATIONS, or "T+U" with any numbers of taught and untaught boards."""
    made = Situation(task, draw)
    classes = made.classes
    if "+" in name:
        taught, untaught = map(int, name.split("+"))
        made.boards = taught + untaught
        for board in range(taught):
            made.teach(board, classes)
    elif name in ("one", "two"):
        each = 1 if name == "one" else 2
        made.boards = -(-len(classes) // each)
        for board in range(made.boards):
            made.teach(board, [(each * board + at) % len(classes) for at in range(each)])
    elif name == "many":
        made.boards = made.groups
        for board in range(made.boards - 1):
            made.teach(board, classes, 200 // len(classes))
    elif name == "late":
        for board in range(3):
            made.teach(board, classes[:-1])
        made.teach(0, classes[-1:], at_s=700)
    elif name == "undo":
        made.teach(0, classes)
        made.teach(0, classes[-1:], 1, at_s=300)
        made.steps[-1:] = [made.steps[-1]._replace(label=0), Step(360, 0, UNDO)]
    else:
        made.teach(0, classes)
        made.dies_s = 300
        if name == "heir":
            made.teach(1, classes[:2], at_s=700)
        else:
            made.comes_s = 700
    return made


class Outcome(NamedTuple):
    """The accuracies [tests, judged boards], the most that a board sent for its last burst, and its RAM."""

    percent: NDArray[np.float64]
    sent_bytes: int
    ram_bytes: int
    load: float  # of the radio channel, over the whole run


class ScriptedAir(Air):
    """Boards that follow their scripts."""

    @classmethod
    def over_esp_now(cls, fleet: Fleet, image: bytes, boards: int, work: Path, ids: Sequence[int] = ()) -> Self:
        """Make boards with the default buffers, which sense nothing. Without `ids`, they are numbered from 0."""
        air = cls(_program(), image, bytes(32), [trace_of("none", blank_rows(1, 1))] * boards, work)
        buffers = RadioOptions(True, declared(INBOX)[1], declared(OPEN_FRAMES)[1], work)
        if fleet.own.features:  # A fleet of rows runs in sketches, which write no journal.
            buffers = sketch_radio_options()
        link = fleet.rules.link
        air.radio = RadioModel(buffers, boards, link.mtu_bytes, link.reassembly or 2, air.unheard, ids=ids)
        air.set_ids(ids)
        return air

    def write_scripts(self, steps: Sequence[Step], last_comes_s: int = 0) -> None:
        """Give the boards their steps, for their next start. The last board may start late."""
        for board in self.boards:
            now_s = last_comes_s if board is self.boards[-1] else 0
            with (board.folder / "script").open("wb") as file:
                for step in (step for step in steps if step.board == board.number):
                    file.write(struct.pack("<IBBH", step.at_s - now_s, step.action, step.label, len(step.features)))
                    file.write(step.features)
                    now_s = step.at_s

    def start(self, board: Board) -> None:
        """Switch a board on, and begin its script."""
        os.environ["BURSTS_SCRIPT"] = str(board.folder / "script")
        super().start(board)


@cache
def _program() -> Path:
    return build_board(Path(__file__).with_name("bursts_board.c"))


def _last_burst_bytes(board: Board, sent_bytes: int) -> int:
    """Return what a board has sent since it last joined a burst, which includes passing on the result."""
    entries = read_journal(board.folder / JOURNAL).entries
    notes = (struct.unpack("<3I", entry.data) for entry in entries if entry.kind is Note.BURST)
    return sent_bytes - max((before for event, _, before in notes if event == BurstEvent.JOINED), default=sent_bytes)


def play(made: Situation, learner: str, work: Path, after_s: Sequence[int] = (60,), is_timed: bool = False) -> Outcome:
    """Run a situation in an empty folder. `learner` is one of LEARNERS, followed by any "/KEY=VALUE"."""
    name, *overrides = learner.split("/")
    features, classes = made.task.x.shape[1], len(made.classes)
    front = f'kind = "raw", channels = 1, rate_hz = 1, window = {features}, step = {features}'
    fleet = write_fleet(work, LEARNERS[name].format(features=features, classes=classes), classes, front, overrides)
    image = build_fleet_image(fleet, scaling=np.ones((2, features), np.float32))
    air = ScriptedAir.over_esp_now(fleet, image, made.boards, work)
    air.is_timed = is_timed
    air.idle_step_ms = 4 * STEP_MS
    sent: Counter[int] = Counter()
    counted: set[bytes] = set()
    random = np.random.default_rng(made.draw)
    last_s = made.last_s

    def fate(frame: bytes) -> list[bytes]:
        if frame not in counted:  # A broadcast comes here once for each receiver.
            counted.add(frame)
            sent[Header.of(frame).src] += len(frame)
        return [] if random.random() < LOSS else [frame]

    air.fate = fate
    for wait_s in after_s:
        made.test(last_s + wait_s, made.judged)
    air.write_scripts(made.steps, made.comes_s)
    with air:
        if made.comes_s:
            air.stop(air.boards[-1])
        if made.dies_s:
            list(air.run(1000 * made.dies_s))
            air.stop(air.boards[0])
        if made.comes_s:
            list(air.run(1000 * made.comes_s))
            air.start(air.boards[-1])
        lines = [event.values[0] for event in air.run(1000 * (last_s + max(after_s) + 1)) if event.kind == "T"]
    right = np.array([int(line.split()[-1]) for line in lines if "score:" in line])
    percent = 100 * right.reshape(len(after_s), len(made.judged)) / len(made.tested)
    burst_bytes = max(_last_burst_bytes(board, sent[board.number]) for board in air.boards) if fleet.bursts else 0
    assert air.radio is not None
    return Outcome(percent, burst_bytes, board_sizes(image)[0], 1000 * air.radio.report().air_s / air.ms)


def _describe(outcomes: Sequence[Outcome]) -> str:
    percent = np.array([outcome.percent for outcome in outcomes])
    means = " ".join(f"{value:5.1f}" for value in percent.mean((0, 2)))
    sent_kb = max(outcome.sent_bytes for outcome in outcomes) / 1000
    worst = percent[:, -1].min(1).mean()
    load = max(outcome.load for outcome in outcomes)
    costs = f"burst {sent_kb:3.0f} kB, RAM {outcomes[0].ram_bytes / 1000:5.1f} kB, channel {load:4.0%}"
    return f"{means} %, worst board {worst:5.1f} %, {costs}"


def main() -> None:
    """Print one line for each task, situation and learner."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("data", type=Path, nargs="?")
    parser.add_argument("--tasks", nargs="+", choices=FRONTS, default=list(FRONTS)[:3])
    parser.add_argument("--situations", nargs="+", choices=[*SITUATIONS, "1+31", "12+20"], default=SITUATIONS)
    parser.add_argument("--learners", nargs="+", default=list(LEARNERS)[:4], help="such as means/train.lr=0.5")
    parser.add_argument("--draws", type=int, default=2)
    parser.add_argument("--after", nargs="+", type=int, default=[5, 60], help="seconds from the last lesson to a test")
    parser.add_argument("--timed", action="store_true", help="let the radio and the flash take time")
    parser.add_argument("--features", type=Path, help="a folder that keeps the features between runs")
    arguments = parser.parse_args()
    if arguments.data is None:
        print("skipped: name the folder of recordings; see --help")
        return
    for task_name in arguments.tasks:
        with tempfile.TemporaryDirectory() as work:
            task = read_task(arguments.data, task_name, arguments.features or Path(work))
        for name in arguments.situations:
            for learner in arguments.learners:
                outcomes = []
                for draw in range(arguments.draws):
                    with tempfile.TemporaryDirectory() as work:
                        made = situation(name, task, draw)
                        outcomes.append(play(made, learner, Path(work), arguments.after, arguments.timed))
                print(f"{task_name:9} {name:5} {_describe(outcomes)}  {learner}", flush=True)


if __name__ == "__main__":
    main()
