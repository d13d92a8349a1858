"""Drive sharing.c: boards of any learner, whose sensor shows any features at will."""

from __future__ import annotations

import random
import re
import subprocess
import zlib
from collections import defaultdict
from collections.abc import Collection, Sequence
from functools import cache
from pathlib import Path
from typing import NamedTuple

import numpy as np

from gossamer.fleet.config.fleet import Fleet, load_fleet
from gossamer.fleet.image.image import build_fleet_image
from gossamer.native import CHECKED, FAST, FIRMWARE, NATIVE, core_sources, executable, shared_path
from gossamer.native._build import fleet_sources
from gossamer.spec.constants import Trouble
from gossamer.spec.given import GivenRows
from gossamer.spec.learners.examples import Examples

HERE = Path(__file__).parent
ENVELOPE_BYTES = 11  # before a sealed message (SPEC.md 15.14), which the cipher of sharing.c leaves readable
Sample = tuple[int, bytes]  # label and features
FLEET = """
name = "sharing"
[model]
{model}
[fleet]
{classes}
front = {{ kind = "raw", channels = 12, rate_hz = 100, window = 1, step = 1 }}
scaling = "traces"
"""
CLASSES = 'classes = ["a", "b", "c", "d"]'
LEARNERS = {
    "examples": FLEET.format(model='kind = "examples"', classes=CLASSES),
    "network": FLEET.format(model="layers = [12, 4]", classes=CLASSES + "\nround_every_s = 10"),
    "anomaly": FLEET.format(model='kind = "anomaly"', classes='classes = ["normal", "anomaly"]'),
}
BURSTS = {
    "means": FLEET.format(model="means = true", classes=CLASSES),
    "bursts": FLEET.format(model="bursts = true\nlayers = [12, 8, 4]", classes=CLASSES),
}
ASIDE = 255  # the label of a sample whose class the image lacks
SECTOR_BYTES = 4096
ERASED, RANDOM = 255, 256  # values for House.damage


@cache
def _program(sanitize: bool) -> Path:
    """Build the boards. Without sanitizers, the firmware's objects are those of `fleet try`."""
    parts = fleet_sources(with_api=False)
    folders = [f"-I{HERE.parent}", *(f"-I{FIRMWARE / name}" for name in ("fleet", "fleet/include", "port/bare"))]
    # The portable CRC and SHA-256 would take half of the boards' time.
    digests = FIRMWARE / "port/pc/digests/gs_digests.c"
    core = [source for source in core_sources() if source.name not in ("gs_crc.c", "gs_sha256.c")]
    sources = [*core, *parts, FIRMWARE / "port/bare/gs_flash.c", HERE / "sharing.c"]
    if not sanitize:
        return executable("sharing", [*sources, digests], (*FAST, *folders))
    library = shared_path("digests", [digests], (*CHECKED, NATIVE, "-O2"))
    linking = f"-Wl,-L,{library.parent},-rpath,{library.parent}", f"-l:{library.name}"
    return executable("sharing", sources, (*CHECKED, *folders, *linking))


def random_reach(draw: random.Random, boards: int) -> list[set[int]]:
    """Return who hears whom in a connected house. Its rooms are joined by single links, which a ring may leave out."""
    order = draw.sample(range(boards), boards)
    reach: list[set[int]] = [set() for _ in order]
    room: list[int] = []
    for at, board in enumerate(order):
        if room and draw.random() < 0.25:
            room, others = [], [draw.choice(order[:at])]
        else:
            others = list(room)
        for other in others:
            reach[board].add(other)
            reach[other].add(board)
        room.append(board)
    return reach


class State(NamedTuple):
    is_on: bool
    samples: int
    trouble: Trouble
    weights: bytes


class Costs(NamedTuple):
    rounds: int
    sent_bytes: int
    flash_writes: int


class Record(NamedTuple):
    offset: int
    kind: int
    data: bytes  # A sample's record ends with its features.


class Guess(NamedTuple):
    label: int
    likeliest: int
    probability: float
    distance: float
    round: int


class House:
    """Hold the running program; `logs` has what each board said, and `runs` the same by its starts."""

    def __init__(self, folder: Path, learner: str = "examples", *, sanitize: bool = True) -> None:
        self._folder, self._image, self.learner = folder, folder / "image", learner
        program = _program(sanitize)
        self._process = subprocess.Popen([program], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.logs: dict[int, list[str]] = defaultdict(list)
        self.runs: list[list[str]] = []
        self._run_of: dict[int, list[str]] = {}
        self.draw = np.random.default_rng(5)
        self.fleet = self.build()

    def close(self) -> None:
        self._process.communicate(timeout=60)
        assert self._process.returncode == 0

    def build(self, *overrides: str, gain: float = 1, rows: GivenRows | None = None) -> Fleet:
        """Make the image with which boards start from now on; readings become features unchanged."""
        (self._folder / "fleet.toml").write_text((LEARNERS | BURSTS)[self.learner])
        self.fleet = load_fleet(self._folder / "fleet.toml", overrides)
        scaling = np.repeat(np.array([[128], [gain]], np.float32), self.fleet.own.front.features, axis=1)
        self.install(build_fleet_image(self.fleet, scaling=scaling, rows=rows))
        return self.fleet

    def install(self, image: bytes) -> None:
        self._image.write_bytes(image)

    def say(self, *words: object) -> list[str]:
        assert self._process.stdin is not None and self._process.stdout is not None
        if words[0] == "on":
            self.runs.append([])
            self._run_of[int(str(words[1]))] = self.runs[-1]
        print(*words, file=self._process.stdin, flush=True)
        while (line := self._process.stdout.readline()).startswith("log "):
            _, board, text = line.rstrip().split(" ", 2)
            self.logs[int(board)].append(text)
            self._run_of.get(int(board), []).append(text)
        assert line.endswith(".\n"), line
        return line[:-2].split()

    def on(self, *boards: int) -> None:
        for board in boards:
            self.say("on", board, self._image)

    def confine(self, reach: Sequence[Collection[int]]) -> None:
        """Let the frames of each board reach only the given ones."""
        for board, others in enumerate(reach):
            self.say("unheard", board, sum(1 << other for other in range(len(reach)) if other not in others))

    def run(self, ms: int) -> int:
        """Let time pass; return how many data frames were sent so far."""
        return int(self.say("run", ms)[0])

    def state(self, board: int) -> State:
        is_on, samples, trouble, weights = self.say("ask", board)
        return State(is_on == "1", int(samples), Trouble(int(trouble)), bytes.fromhex(weights))

    def costs(self, board: int) -> Costs:
        return Costs(*map(int, self.say("costs", board)))

    def samples(self, board: int) -> tuple[list[Sample], bool]:
        """Return what a board stores, and whether its store has been full since the last call."""
        was_full, *samples = self.say("samples", board)
        pairs = (sample.split(":") for sample in samples)
        return sorted((int(label), bytes.fromhex(features)) for label, features in pairs), was_full == "1"

    def records(self, board: int) -> list[Record]:
        """Return the intact records in a board's samples, by offset."""
        flash = bytes.fromhex(self.say("flash", board)[0])
        records = []
        for found in re.finditer(rb"(?=(..)(.)\x01(....))", flash, re.DOTALL):
            at = found.start()
            data = flash[at + 8 : at + 8 + int.from_bytes(found[1], "little")]
            if at % 4 == 0 and zlib.crc32(flash[at : at + 4] + data) == int.from_bytes(found[3], "little"):
                records.append(Record(at, found[2][0], data))
        return records

    def damage(self, board: int, offset: int, count: int, value: int = RANDOM) -> None:
        """Switch a board off, and overwrite bytes of its samples, which its checkpoints follow."""
        self.say("off", board)
        self.say("damage", board, offset, count, value)

    def damage_reports(self, board: int) -> int:
        return sum("were damaged" in line for line in self.logs[board])

    def heard(self, board: int) -> set[int]:
        """Return the boards whose data frames a board has accepted since the last call."""
        return set(map(int, self.say("heard", board)))

    def present(self, board: int) -> set[int]:
        return set(map(int, self.say("present", board)))

    def traffic(self, ms: int) -> tuple[int, int]:
        """Let time pass; return how many data frames and HEREs were sent in it."""
        before, after = self.say("run", 0), self.say("run", ms)
        return int(after[0]) - int(before[0]), int(after[1]) - int(before[1])

    def show(self, board: int, features: bytes) -> Guess:
        label, likeliest, probability, distance, round_ = self.say("show", board, features.hex())
        return Guess(int(label), int(likeliest), float.fromhex(probability), float.fromhex(distance), int(round_))

    def make(self, label: int) -> bytes:
        """Draw features of a class."""
        features = self.fleet.own.front.features
        centre = [98 + 60 * ((at & label % 15 + 1).bit_count() % 2) for at in range(features)]  # nearly orthogonal
        return np.clip(self.draw.normal(centre, 10), 0, 255).astype(np.uint8).tobytes()

    def teach(self, board: int, label: int, at_first: int | None = None) -> Sample:
        """Show a board a new window and name it; with `at_first`, wrongly so for a moment."""
        features = self.make(label)
        self.show(board, features)
        for said in (label,) if at_first is None else (at_first, label):
            assert self.say("label", board, said, 5) == ["0"]
        self.run(20)
        return label, features

    def expected(self, samples: Sequence[Sample]) -> bytes:
        """Return the weights that numpy solves from samples."""
        rows = np.frombuffer(b"".join(features for _, features in samples), np.uint8)
        learner = self.fleet.learner
        assert isinstance(learner, Examples)
        return learner.solve(rows.reshape(-1, learner.features), np.array([s[0] for s in samples], np.uint8)).tobytes()

    def agree(self, boards: Sequence[int], samples: Sequence[Sample], within_s: int = 120) -> None:
        """Run until the boards have the bits of these samples, and check that they keep them."""
        wanted = [(len(samples), self.expected(samples))] * len(boards)
        for _ in range(within_s):
            if [self.state(board)[1::2] for board in boards] == wanted:
                break
            self.run(1000)
        self.run(2000)
        assert [self.state(board)[1::2] for board in boards] == wanted
