"""Unsure boards ask a teacher or each other, in virtual time; test_answering.py has the same at a broker."""

from __future__ import annotations

import gzip
import json
import struct
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.fleet.broker.watch import watching
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.image import data_key
from gossamer.fleet.image.memory import board_sizes
from gossamer.fleet.twin.boards import Air, Event
from gossamer.spec.constants import Block, Note
from gossamer.spec.image import build_image, pack_block, parse_image
from tests.fleet.asking import (
    CLASSES,
    FEATURES,
    answer_frame,
    matrix,
    open_question,
    truth_of,
    write_models,
    write_panel,
    write_teacher,
)
from tests.fleet.bursts.test_corrections import CORRECTIONS_RECORD
from tests.fleet.sensors import KEY, notes_of, open_air, parts_of
from tests.messages import mentions

pytestmark = pytest.mark.long

Said = pytest.CaptureFixture[str]
ALWAYS = "fleet.ask.below=1.0"


def vote(label: int) -> bytes:
    return bytes([1, label, 204, (label + 1) % 3, 51])


def tried(file: Path, capfd: Said, *options: str) -> list[dict]:
    assert main(["fleet", "try", str(file), "-o", str(file.parent / "run"), "--json", *options]) == 0
    return json.loads(capfd.readouterr().out)["boards"]


class Desk:
    """Be the owner of one board: keep its questions, its answers to the application, and what `fleet watch` says."""

    def __init__(self, air: Air, key: bytes, folder: Path) -> None:
        self.air, self.key, self.folder = air, key, folder
        self.frames: list[bytes] = []
        self.events: list[Event] = []
        self.said: list[str] = []

    def until_question(self, number: int) -> None:
        while len(self.frames) <= number:
            self.run(10)

    def run(self, ms: int) -> None:
        self.events += self.air.run(self.air.ms + ms)

    def frame(self, number: int, body: bytes, **changes: object) -> bytes:
        parts = {"key": self.key, "board": 0, "nonce": open_question(self.frames[0], self.key)[0], **changes}
        return answer_frame(number=number, body=body, **parts)

    def send(self, *frames: bytes) -> None:
        self.air.boards[0].coming += frames

    @property
    def closed(self) -> list[tuple]:
        """The label, the number of answers and the wait of each call of `on_answer`."""
        return [(event.values[0], event.more[0], event.values[2]) for event in self.events if event.kind == "A"]

    def store(self) -> dict[bytes, tuple[int, int]]:
        """Return label and held-out mark by features, of the samples that the journal leaves in the store."""
        places = {note[:2]: note[2:] for note in notes_of(self.folder / "0", Note.SAMPLE)}
        return {note[2:]: (note[0], note[1]) for note in places.values()}

    def features(self, number: int) -> bytes:
        return open_question(self.frames[number], self.key)[2]


@contextmanager
def desk_of(file: Path, *overrides: str) -> Iterator[Desk]:
    folder = file.parent / "run"
    with open_air(file, folder, *overrides) as air:
        built = FleetFolder.read(folder)
        desk = Desk(air, data_key(built.image, KEY), folder)
        with watching(built, desk.key, file.parent / "watched", "watch") as watcher:
            watcher.say = lambda board, text: desk.said.append(text)
            air.owner = lambda ms, frame: desk.frames.append(frame) if frame[1] == 24 else watcher.hear(ms, frame)
            yield desk


@pytest.mark.parametrize("mtu", [1024, 64])
def test_boards_without_labels_learn_from_a_teacher_and_then_stop_asking(mtu: int, tmp_path: Path, capfd: Said) -> None:
    file, teacher = write_panel(tmp_path, 2, 100), write_teacher(tmp_path / "teacher.tflite", matrix())
    for board in tried(file, capfd, "--teacher", str(teacher), f"--set=link.mtu_bytes={mtu}"):
        asked = board["asked"]
        assert board["right"] == board["windows"] >= 45
        assert 5 <= asked["in_time"] == asked["questions"] < 40 and asked["scored_asked"] < 5
        assert 0 < asked["mean_ms"] <= asked["longest_ms"] <= 200
        frames = 2 if mtu == 1024 else 4  # of 38 bytes each; sealing adds 27 to both messages
        assert asked["bytes"] == asked["questions"] * (38 * frames + 2 * 27 + 6 + FEATURES + 11 + 4)
    samples = notes_of(tmp_path / "run/0", Note.SAMPLE)
    assert samples and not any(note[3] for note in samples)  # none is held out
    assert main(["fleet", "replay", str(tmp_path / "run")]) == 0


def test_without_an_answer_the_own_guess_stands_in_time_and_questions_are_limited(tmp_path: Path) -> None:
    with desk_of(write_panel(tmp_path, 1, 400), "fleet.ask.most_a_minute=4", "fleet.ask.wait_ms=330") as desk:
        desk.run(75_000)
    windows = [event for event in desk.events if event.kind == "W"]
    assert [label for label, _, _ in desk.closed[:4]] == [window.values[0] for window in windows[:4]]
    assert len(desk.closed) == len(desk.frames) == 8
    assert all(answers == 0 and 320 < waited <= 330 for _, answers, waited in desk.closed)
    assert "more exceeded ask.most_a_minute" in desk.said[-1] and not desk.store()
    assert not any(desk.features(number) in frame for number, frame in enumerate(desk.frames))


def test_a_board_asks_only_if_its_file_says_so(tmp_path: Path) -> None:
    file = write_panel(tmp_path, 1, 20)
    file.write_text(file.read_text().replace("ask =", "# ask ="))
    with desk_of(file) as desk:
        desk.send(answer_frame(desk.key, 0, bytes(6), 0, vote(1)))
        desk.run(4000)
    assert not desk.frames and not desk.closed and not any("trouble" in text for text in desk.said)


def test_bad_answers_are_dropped_and_counted_and_a_late_one_still_teaches(tmp_path: Path) -> None:
    with desk_of(write_panel(tmp_path, 1, 45), ALWAYS) as desk:
        desk.until_question(0)
        good = desk.frame(0, vote(2))
        invalid = [
            good[:2] + b"\0" + good[3:-16],  # no tag
            good[:-1] + bytes([good[-1] ^ 1]),
            desk.frame(0, vote(1), key=bytes(32)),
            desk.frame(0, bytes([1, 3, 204, 0, 51])),  # no such class
            desk.frame(0, bytes([3, 255])),
            desk.frame(0, vote(1)[:-1]),
            desk.frame(0, bytes([9, 1])),  # no such kind
            desk.frame(0, vote(1), src=1),  # that board was not asked
            desk.frame(7, vote(1)),  # nor was this question
        ]
        desk.send(*invalid, desk.frame(0, vote(1), nonce=b"before"), good, good, desk.frame(0, vote(0)))
        desk.until_question(40)
        desk.send(desk.frame(8, vote(1)), desk.frame(9, vote(1)))  # questions 9 to 40 are the last 32
        desk.run(12_000)
    assert desk.closed[0][:2] == (2, 1) and not any(answers for _, answers, _ in desk.closed[1:])
    assert desk.store() == {desk.features(0): (2, 0), desk.features(9): (1, 0)}
    counts = [line for line in desk.said if not line.startswith("round ")]
    assert mentions(counts[-1], "1 answered", "3 late, 2 repeated, 9 invalid")


def test_answers_teach_nothing_without_learn(tmp_path: Path) -> None:
    with desk_of(write_panel(tmp_path, 1, 10), "fleet.ask.learn=false") as desk:
        desk.until_question(0)
        desk.send(desk.frame(0, vote(2)))
        desk.run(1000)
    assert desk.closed[0][:2] == (2, 1) and not desk.store()


@pytest.mark.parametrize("by_person", [False, True])
def test_only_a_persons_answer_is_a_correction(by_person: bool, tmp_path: Path) -> None:
    """The board knows all classes, and is told another than its guess. Corrections are a record of 192 bytes."""
    labels = {20 * lesson + 10: CLASSES[lesson % 3] for lesson in range(6)}
    file = write_panel(tmp_path, 1, 200, labels)
    record = struct.pack("<HBB", 192, CORRECTIONS_RECORD, 1)
    with desk_of(file, ALWAYS, "model.bursts=true", "fleet.labels=state") as desk:
        desk.until_question(183)
        records = (desk.folder / "0/flash.bin").read_bytes().count(record)
        other = (desk.closed[180][0] + 1) % 3
        desk.send(desk.frame(180, bytes([3, other]) if by_person else vote(other)))
        desk.run(500)
    assert desk.store()[desk.features(180)][0] == other
    assert (desk.folder / "0/flash.bin").read_bytes().count(record) - records == by_person


def test_a_wrong_teacher_gives_way_to_a_person(tmp_path: Path) -> None:
    file = write_panel(tmp_path, 1, 80, labels={4: "right"})  # on the board, about windows 0 and 1
    with desk_of(file, ALWAYS, "fleet.labels=state", "fleet.keep=6", "fleet.held_out=0.9") as desk:
        desk.until_question(0)
        desk.send(desk.frame(0, vote(0)))
        desk.until_question(3)
        desk.send(desk.frame(1, vote(0)), desk.frame(2, vote(1)), desk.frame(2, b"\3\1"), desk.frame(3, vote(0)))
        desk.run(500)
        desk.send(desk.frame(3, b"\3\2"))
        for number in range(4, 30):  # far more than the store holds, and of the person's class
            desk.until_question(number)
            desk.send(desk.frame(number, vote(2)))
        desk.run(15_000)
        assert any(text.endswith("a person disagreed with 3 of 4 answers") for text in desk.said)
        desk.air.stop(desk.air.boards[0])  # the flash must remember who labelled a sample
        del desk.frames[4:]
        first, desk.frames = [desk.features(number) for number in range(4)], []
        desk.air.ms = 0
        desk.air.boards[0].trace.said[:] = 255
        desk.air.boards[0].trace.write(desk.folder / "0/trace.bin")
        desk.air.start(desk.air.boards[0])
        for number in range(4, 20):
            desk.until_question(number)
            desk.send(desk.frame(number, vote(2)))
        desk.run(1000)
    store = desk.store()
    assert [store.pop(features)[0] for features in first] == [2, 2, 1, 2]
    assert list(store.values()) == [(2, 0), (2, 0)] and desk.features(19) in store


@pytest.mark.parametrize("together", [False, True], ids=["variants", "shards"])
def test_the_answers_of_boards_add_up_and_a_lost_board_is_tolerated(together: bool, tmp_path: Path) -> None:
    file, matrices = write_panel(tmp_path, 4, 40), np.random.default_rng(3).normal(0, 0.5, (3, 3, FEATURES))
    write_models(file, matrices, together=together)
    with open_air(file, tmp_path / "run", ALWAYS, "fleet.ask.models=models", "fleet.ask.learn=false") as air:
        key, questions = data_key(FleetFolder.read(tmp_path / "run").image, KEY), {}

        def overhear(frame: bytes) -> list[bytes]:
            if frame[1] == 24:
                _, number, features = open_question(frame, key)
                questions[struct.unpack_from("<H", frame, 4)[0], number] = np.frombuffer(features, np.uint8)
            return [frame]

        air.fate, air.step_ms = overhear, 25
        events = list(air.run(4075))
        air.stop(air.boards[1])
        events += air.run(7900)
    for board in 0, 3:  # one has a model of its own, and the other has none
        closed = [event for event in events if (event.board, event.kind) == (board, "A")]
        assert len(closed) >= 38 and max(event.values[2] for event in closed) <= 200
        for number, voters in [*((n, [0, 1, 2]) for n in range(2, 19)), *((n, [0, 2]) for n in range(21, 38))]:
            logits = matrices[voters] @ (questions[board, number] / 32 - 4)
            odds = np.exp(logits.sum(0, keepdims=True) if together else logits)
            shares = odds / odds.sum(1, keepdims=True)
            shares = (shares if together else np.where(shares == shares.min(1, keepdims=True), 0, shares)).mean(0)
            label, probability, _ = closed[number].values
            assert closed[number].more[0] == len(voters)
            assert probability == pytest.approx(shares[label], abs=0.005) and shares[label] > shares.max() - 0.005


def test_try_lets_boards_teach_each_other_with_their_models(tmp_path: Path, capfd: Said) -> None:
    file = write_panel(tmp_path, 3, 60)
    write_models(file, [matrix(), matrix(), matrix((1, 2, 0))], together=False)  # the third is outvoted
    for board in tried(file, capfd, "--set=fleet.ask.models=models"):
        assert board["right"] >= 0.9 * board["windows"] > 0 and board["asked"]["in_time"] > 0
        assert board["asked"]["with_answers"]["right"] == board["windows"]
    assert main(["fleet", "replay", str(tmp_path / "run")]) == 0


def test_a_stored_image_still_runs_and_a_board_refuses_blocks_that_make_no_sense(tmp_path: Path) -> None:
    image = gzip.decompress((Path(__file__).parents[2] / "stored/asking-1.bin.gz").read_bytes())
    program, _, *rest = parts_of(write_panel(tmp_path, 2, 12), tmp_path / "run")
    with Air(program, image, *rest) as air:
        air.step_ms = 25
        closed = [event for event in air.run(2300) if (event.board, event.kind) == (0, "A")]
    assert [(event.values[0], event.more[0]) for event in closed[1:10]] == [(own, 2) for own in truth_of(0, 12)[1:10]]

    def memory_with(block: Block, word: int, value: int) -> int:
        parsed = parse_image(image)
        blocks = {tag: bytearray(data) for tag, data in parsed.blocks.items()}
        struct.pack_into("<I", blocks[block], 4 * word, value)
        behind = b"".join(pack_block(tag, bytes(data)) for tag, data in blocks.items())
        return board_sizes(build_image(parsed.config, parsed.test_x, parsed.test_y, behind=behind))[0]

    assert memory_with(Block.ASKING, 2, 20) > 0
    assert not any(memory_with(Block.ASKING, *wrong) for wrong in [(0, 2), (1, 0x7FC00000), (2, 19), (4, 2)])
    assert not any(memory_with(Block.VOTERS, *wrong) for wrong in [(0, 3), (1, 0), (1, 3), (8, 7), (9, 33), (12, 4)])
