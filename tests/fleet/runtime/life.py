"""Draw the events of a fleet's life, and keep account of the samples that the boards must still have."""

from __future__ import annotations

import random
import shutil
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from gossamer.spec.constants import Trouble
from tests.fleet.sharing import ASIDE, BURSTS, ERASED, RANDOM, SECTOR_BYTES, House, random_reach

CLASSES = ["a", "b", "c", "d"]
WRAP_MS = 2**32
TICK_MS = 100
FEATURES = 12
CHECKPOINT_SECTORS = 8


@dataclass(frozen=True)
class Image:
    path: Path
    classes: tuple[str, ...]
    gain: float


@dataclass
class Lesson:
    teacher: int
    names: set[str]  # that it may have: two while a correction may be lost
    may_go: bool = False
    must_go: bool = False
    was_withdrawn: bool = False  # a backup may bring the sample back, and another one the news of its withdrawal
    may_repeat: bool = False
    is_exposed: bool = False  # Its teacher has certainly seen another board with it, so `forget` must remove it.
    first_name: str | None = None  # This wrong label was corrected.


class Backup(NamedTuple):
    image: Image
    holds: set[bytes]
    step: int
    being_forgotten: list[int]  # the backup may hold such a request, or not know of it yet


@dataclass
class Board:
    image: Image
    is_on: bool = False
    holds: set[bytes] = field(default_factory=set)  # when it was last seen running
    is_being_forgotten: bool = False
    may_be_damaged: bool = False
    backup: Backup | None = None


class Life:
    """Run one seed. `story` lists the events so far, for the report of a failure. A crowd has so many boards."""

    def __init__(self, folder: Path, learner: str, seed: int, crowd: int = 0) -> None:
        self.draw, self.folder = random.Random(seed), folder
        self.house = House(folder, learner)
        self.is_shared, self.has_classes = learner == "examples", learner != "anomaly"
        self.keep, self.updates = self.draw.choice([200, 200, 200, 12]), 0
        self.release = self._build(CLASSES)
        self.boards = [Board(self.release) for _ in range(crowd or self.draw.choice([2, 3, 3, 4, 7]))]
        self.numbers = range(len(self.boards))
        self.reach = [set(self.numbers) - {number} for number in self.numbers]
        if learner != "network":  # Periodic rounds need `links` where boards do not all hear each other.
            self.reach = random_reach(random.Random(f"house {seed}"), len(self.boards))
        self.house.confine(self.reach)
        self.lessons: dict[bytes, Lesson] = {}
        self.withdrawn: list[Lesson] = []  # they must be gone, unless the news of that is destroyed before it spreads
        self.corrected: list[tuple[Lesson, set[str]]] = []  # likewise; with both labels
        self.forgotten_at: dict[int, int] = {}
        self.was_full = [False for _ in self.numbers]
        self.story: list[str] = []
        self.last_result = b""
        self.house.say("tick", TICK_MS)
        self.sectors = 4 if self.keep == 12 else 8  # few, so that the log wraps
        self.rescued: set[bytes] = set()  # A damaged board may share these before it hears of their withdrawal.
        self.house.say("sectors", self.sectors)
        self.house.say("clock", WRAP_MS - self.draw.randrange(1, 1500) * TICK_MS)
        for number in self.numbers:
            self._start(number)

    def live(self, steps: int) -> None:
        events = {
            self.teach: 30,
            self.teach_after_restarts: 1,
            self.wait: 12,
            self.cut_power: 6,
            self.switch: 6,
            self.disturb: 3,
            self.divide: 6,
            self.forget: 1,
            self.erase: 3,
            self.damage_bytes: 3,
            self.erase_sector: 1,
            self.run_other_program: 1,
            self.back_up: 6,
            self.restore: 6,
            self.flash_wrong: 3,
            self.flash_right: 6,
            self.update: 1,
            self.settle: 1,
            self.correct: 6 if self.house.learner == "bursts" else 0,
            self.forget_while_away: 1 if self.is_shared else 0,
            self.fail_flash: 4,
        }
        for _ in range(steps):
            (event,), number = self.draw.choices(list(events), list(events.values())), self.draw.choice(self.numbers)
            self.story.append(f"{event.__name__} {number}")
            event(number)
            self._look()
        self.story.append("the end")
        self.settle()
        assert int(self.house.say("run", 0)[2]) < WRAP_MS // 2, "the clock has not wrapped"

    # --- events ---

    def teach(self, number: int, looks_wrong: bool = False) -> None:
        board = self.boards[number]
        if not board.is_on:
            return
        label = self.draw.randrange(len(board.image.classes)) if self.has_classes else 0
        features = self.house.make(label + 1 if looks_wrong else label)
        lesson = Lesson(number, {board.image.classes[label]}, board.is_being_forgotten or board.image.gain != 1)
        if self.has_classes and board.image.gain == 1 and self.draw.random() < 0.25:  # after a wrong label
            self.house.show(number, features)
            assert self.house.say("label", number, label - 1 if label else 1, 5) == ["0"]
            lesson.first_name = board.image.classes[label - 1 if label else 1]
            lesson.names.add(lesson.first_name)
            self.corrected.append((lesson, set(lesson.names)))
            answer = self.house.say("label", number, label, 5)
        else:
            answer = self.house.say("add", number, label, features.hex())
        assert answer == ["0"]
        self.lessons[features] = lesson
        self.house.run(500)
        if self.house.state(number).is_on:
            lesson.names = {board.image.classes[label]}
        else:
            lesson.may_go = True  # the power went while it was written

    def correct(self, number: int) -> None:
        """A lesson that looks like another class is a correction, for which the flash has a further record."""
        self.teach(number, looks_wrong=True)

    def teach_after_restarts(self, number: int) -> None:
        """Each of these lessons begins a source, so that a long life has to merge them."""
        for _ in range(8 if self.is_shared else 0):
            self._start(number)
            self.house.run(1500)
            self.teach(number)
            self._look()

    def wait(self, number: int) -> None:
        self.house.run(self.draw.choice([300, 2000, 15_000]))

    def cut_power(self, number: int) -> None:
        """The power goes in the middle of one of the next writes."""
        self.house.say("cut", number, self.draw.randint(1, 12))

    def fail_flash(self, number: int) -> None:
        """The flash fails for a while, and the board then writes all that it has missed."""
        if not self.boards[number].is_on:
            return
        self.house.say("cut", number, 0)
        self.house.say("fail", number, self.draw.randint(1, 6), self.draw.choice([1, 7, 10**6]))
        for teacher in number, self.draw.choice(self.numbers), number:
            self.teach(teacher)
        self.house.say("fail", number, 0, 0)
        self.house.run(4000)
        assert not self.house.state(number).trouble & Trouble.SAMPLES

    def switch(self, number: int) -> None:
        if self.boards[number].is_on and self.draw.random() < 0.5:
            self.house.say("off", number)
        else:
            self._start(number)

    def disturb(self, number: int) -> None:
        loss, duplication, delay_ms = self.draw.choice([(0, 0, 0), (30, 20, 400), (70, 0, 0)])
        self.house.say("air", loss, duplication, delay_ms, self.draw.randrange(2**31))

    def divide(self, number: int) -> None:
        self.house.say("group", number, self.draw.choice([0, 0, 1, 2]))

    def forget(self, number: int, about: int | None = None) -> None:
        if about is None:
            about = self.draw.choice(self.numbers) if self.is_shared else number
        if not self.boards[number].is_on or self.house.say("forget", number, about) != ["0"]:
            return
        self.story[-1] += f" about {about}"
        self.forgotten_at[about] = len(self.story)
        self._withdraw(about)
        self.house.run(500)
        if self.house.state(number).is_on and self.boards[number].image.gain == 1:
            held = (self.lessons[features] for features in self.boards[number].holds - self.rescued)
            taught = (lesson for lesson in held if lesson.teacher == about)
            self.withdrawn += (lesson for lesson in taught if lesson.is_exposed or about == number)

    def forget_while_away(self, number: int) -> None:
        """All the others forget a board that is out of reach. What it is taught there must stay."""
        self.settle()
        self.house.say("group", number, 3)
        for other in self.numbers:
            if other != number:
                self.forget(other, number)
        earlier = set(self.lessons)
        for _ in range(3):
            if self.draw.random() < 0.3:
                self._start(number)
            self.teach(number)
        for features in self.lessons.keys() - earlier:
            self.lessons[features].may_go = False
        self.settle()

    def erase(self, number: int) -> None:
        """A board's flash is erased, or a new board gets its number."""
        self._lose_flash(number, set())
        self.house.say("erase", number)
        self._start(number, self.release)

    def damage_bytes(self, number: int) -> None:
        """Some bytes in or near a record or a sector's head become zeros, ones or noise."""
        heads = [sector * SECTOR_BYTES for sector in range(self.sectors)]
        offset = self.draw.choice([record.offset for record in self.house.records(number)] + heads)
        offset += self.draw.choice([0, 0, self.draw.randrange(30)])
        count = min(self.draw.choice([1, 1, 48, 96, 500]), self.sectors * SECTOR_BYTES - offset)
        self._damage(number, offset, count, self.draw.choice([RANDOM, RANDOM, 0, ERASED]))

    def erase_sector(self, number: int) -> None:
        used = sorted({record.offset // SECTOR_BYTES for record in self.house.records(number)})
        self._damage(number, self.draw.choice(used or [0]) * SECTOR_BYTES, SECTOR_BYTES, ERASED)

    def run_other_program(self, number: int) -> None:
        """Another program is written over the beginning of the samples, or over the checkpoints too."""
        sectors = self.draw.choice([1, 1, 2, 3, self.sectors + CHECKPOINT_SECTORS])
        self._damage(number, 0, sectors * SECTOR_BYTES - self.draw.randrange(SECTOR_BYTES), RANDOM)

    def back_up(self, number: int) -> None:
        board = self.boards[number]
        if board.is_on:
            pending = [other for other in self.numbers if self.boards[other].is_being_forgotten]
            board.backup = Backup(board.image, set(board.holds), len(self.story), pending)
            self.house.say("backup", number)
            self._start(number)  # the loader has read the flash

    def restore(self, number: int) -> None:
        board = self.boards[number]
        if board.backup is None:
            return
        image, holds, step, being_forgotten = board.backup
        self._lose_flash(number, holds)
        for features in holds:
            lesson = self.lessons[features]
            lesson.must_go, lesson.may_repeat = False, lesson.may_repeat or lesson.teacher == number
        board.is_being_forgotten |= self.is_shared and self.forgotten_at.get(number, 0) >= step
        for about in being_forgotten:
            self._withdraw(about)
        self.house.say("restore", number)
        self._start(number, image)

    def flash_wrong(self, number: int) -> None:
        names, how = list(self.release.classes), self.draw.choice(["misspelt", "misspelt", "left out", "order", "gain"])
        if not self.has_classes:
            how = "gain"
        elif how == "misspelt":
            names[self.draw.randrange(2)] += "x"
        elif how == "left out":
            del names[1]
        elif how == "order":
            names.reverse()
        self.story[-1] += f" {how}"
        wrong = self._build(names, 2 if how == "gain" else 1)
        for other in self.numbers if self.draw.random() < 0.2 else [number]:
            self._start(other, wrong)

    def flash_right(self, number: int) -> None:
        self._start(number, self.release)

    def update(self, number: int) -> None:
        """A release with other settings, and perhaps a new class, reaches one board now and the others later."""
        self.updates += 1
        self.release = self._build([f"new{self.updates}"] * self.draw.randrange(2) + list(self.release.classes))
        self._start(number, self.release)

    def settle(self, number: int = 0) -> None:
        """Put everything right, and check all invariants."""
        self.house.say("air", 0, 0, 0, 1)
        for number in self.numbers:
            self.house.say("cut", number, 0)
            self.house.say("group", number, 0)
        for number, board in enumerate(self.boards):
            if not board.is_on or board.image != self.release:
                self._start(number, self.release)
        self.house.run(150_000)
        for lesson in self.withdrawn:
            lesson.must_go = True
        self.withdrawn.clear()
        self.corrected.clear()
        self.rescued.clear()
        self._look()
        self._check_samples()
        for board in self.boards:
            board.is_being_forgotten = False
            for features in board.holds:
                self.lessons[features].may_go = self.lessons[features].was_withdrawn
                self.lessons[features].is_exposed = True
        self.was_full = [False for _ in self.numbers]
        self._check_heard()
        self._check_samples()

    # --- the account ---

    def _build(self, names: list[str], gain: float = 1) -> Image:
        sets = [f"fleet.keep={self.keep}", f"fleet.round_every_s={10 + self.updates % 2}"][: 1 + self.has_classes]
        sets += [f"fleet.classes={names}"] if self.has_classes else [f"fleet.learn_normal_s={60 + self.updates}"]
        if self.house.learner in ("network", "bursts"):
            sets.append(f"model.layers=[12, {len(names)}]")
        self.house.build(*sets, gain=gain)
        path = shutil.copy(self.folder / "image", self.folder / f"{len(list(self.folder.iterdir()))}.bin")
        return Image(path, tuple(names) if self.has_classes else ("normal",), gain)

    def _start(self, number: int, image: Image | None = None) -> None:
        board = self.boards[number]
        if image and image.gain != board.image.gain:  # the features mean something else
            self._lose_flash(number, set())
            self.house.say("cut", number, 0)
        board.image = image or board.image
        self.house.say("nonce", number)
        self.house.say("on", number, board.image.path)
        self.house.run(TICK_MS)

    def _withdraw(self, about: int) -> None:
        self.boards[about].is_being_forgotten = self.is_shared
        for lesson in self.lessons.values():
            lesson.may_go |= lesson.teacher == about
            lesson.was_withdrawn |= lesson.teacher == about

    def _damage(self, number: int, offset: int, count: int, value: int) -> None:
        """Damage a board's flash, and start the board. Only the samples whose records were hit may be lost."""
        self.story[-1] += f" at {offset}: {count} bytes of {value}"
        before = self.house.records(number)
        self.house.damage(number, offset, count, value)
        destroyed = {record.data[-FEATURES:] for record in set(before) - set(self.house.records(number))}
        self._lose_flash(number, self.boards[number].holds - destroyed)
        self.boards[number].may_be_damaged = True
        for features in {record.data[-FEATURES:] for record in before} & self.lessons.keys():
            # The record of a withdrawal or a correction may be gone as well.
            lesson = self.lessons[features]
            lesson.must_go = False
            self.rescued.add(features)
            if lesson.first_name:
                lesson.names.add(lesson.first_name)
                lesson.may_repeat = True
        if self.draw.random() < 0.3:
            self.house.say("cut", number, self.draw.randint(1, 60))  # The power goes while the board recovers.
        self._start(number)

    def _lose_flash(self, number: int, left: set[bytes]) -> None:
        """Samples may go with their last copy."""
        self.house.say("off", number)
        others = [board.holds for board in self.boards if board is not self.boards[number] and self.is_shared]
        for features in self.boards[number].holds.difference(left, *others):
            self.lessons[features].may_go = True
        self.boards[number].holds = set(left)
        self.withdrawn.clear()
        for lesson in self.lessons.values():
            lesson.is_exposed &= lesson.teacher != number
        for lesson, names in self.corrected if self.is_shared else ():
            lesson.names, lesson.may_go = names, True  # the others may have only the first label, or only its removal

    def _look(self) -> None:
        """Ledgers and bursts keep their invariants, and no sample has vanished from the fleet without a reason."""
        for number, board in enumerate(self.boards):
            assert board.may_be_damaged or not self.house.damage_reports(number), (
                "a report of damage that there was not"
            )
            board.is_on = self.house.state(number).is_on
            if board.is_on:
                self.house.say("check", number)
                samples, was_full = self.house.samples(number)
                board.holds = {features for _, features in samples}
                self.was_full[number] |= was_full or len(samples) == self.keep
        for features, lesson in self.lessons.items():
            lesson.may_go |= any(self.was_full) if self.is_shared else self.was_full[lesson.teacher]
            assert lesson.may_go or any(features in board.holds for board in self.boards), f"{lesson} is lost"

    def _check_samples(self) -> None:
        stored = [self.house.samples(number)[0] for number in self.numbers]
        for samples in stored:
            held = [features for _, features in samples]
            for label, features in samples:
                lesson = self.lessons[features]
                is_aside = label == ASIDE and not lesson.names <= set(self.release.classes)
                assert is_aside or (label != ASIDE and self.release.classes[label] in lesson.names), lesson
                assert not lesson.must_go, f"{lesson} was withdrawn"
                assert lesson.may_repeat or held.count(features) == 1, f"{lesson} is there twice"
        if self.is_shared:
            assert stored == [stored[0]] * len(stored)
            used = [sample for sample in stored[0] if sample[0] != ASIDE]
            self.house.build(f"fleet.classes={list(self.release.classes)}")
            if used:
                assert {self.house.state(number).weights for number in self.numbers} == {self.house.expected(used)}

    def _check_result(self) -> None:
        """After a burst, all boards have the same new weights, and neither train nor write any more."""
        self.house.run(170_000)  # A board that has lost its power several times in a row waits for a while.
        states = [self.house.state(number) for number in self.numbers]
        assert len({state.weights for state in states}) == 1 and states[0].weights != self.last_result
        assert not any(state.trouble & ~Trouble.STRANGER for state in states)
        self.last_result = states[0].weights
        before = [self.house.costs(number) for number in self.numbers]
        assert self.house.traffic(60_000)[0] <= 8 * len(self.boards)
        for number, (rounds, _, writes) in enumerate(before):
            assert rounds > 0 and self.house.costs(number)[::2] == (rounds, writes)

    def _check_heard(self) -> None:
        """Every board is present for all in reach, is heard once it has something to say, and then rests."""
        for number in self.numbers:
            assert self.house.present(number) == self.reach[number]
            self.house.heard(number)
            for label in range(2 * self.has_classes):
                features = self.house.make(label)
                self.lessons[features] = Lesson(number, {self.release.classes[label]})
                assert self.house.say("add", number, label, features.hex()) == ["0"]
        self.house.run(70_000)
        self._look()
        if self.house.learner in BURSTS:
            self._check_result()
            return
        taught_by = [self.house.heard(number) for number in self.numbers]
        data_frames, heres = self.house.traffic(60_000)
        heard = [self.house.heard(number) for number in self.numbers]
        neighbours = min(len(self.boards) - 1, 4) * self.has_classes
        if self.is_shared:  # At rest, the greetings show that the ledgers are equal.
            assert data_frames == 0
            assert all(len(by) >= min(len(near), 4) for by, near in zip(taught_by, self.reach, strict=True)), taught_by
        else:
            assert [len(boards) for boards in heard] == [neighbours] * len(heard), heard
        assert heres <= 2 * len(self.boards) and data_frames <= 7 * neighbours * len(self.boards)
        for number in self.numbers:
            assert not self.house.state(number).trouble & ~(Trouble.FULL | Trouble.STRANGER)
