"""Boards survive messages, frames of outputs and records in flash that have valid checks, but any contents."""

from __future__ import annotations

import random
import struct
import zlib
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from gossamer.fleet.image.image import data_key
from gossamer.spec.constants import MessageType, Trouble
from gossamer.spec.wire import pack_frame, parse_frame
from tests.builds import both_builds
from tests.fleet.bursts.test_bursts import MINUTE_MS, TALLY_RECORD, assert_all_know, teach
from tests.fleet.bursts.test_turns import run_until_training
from tests.fleet.runtime.test_outputs import (
    BELL,
    BELL_PIN,
    LAMP,
    LAMP_PIN,
    LASTING_LAMP,
    OFF,
    ON,
    OUTPUT_RECORD,
    RING,
    Home,
)
from tests.fleet.sharing import House, Record
from tests.messages import mentions

pytestmark = both_builds

EDGES = (0, 1, 2, 0xFF, 0xFFFF, 2**30, 2**31 - 1, 2**31, 2**32 - 2, 2**32 - 1)
SEEDS = [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, 4))]


@pytest.fixture
def home(request: pytest.FixtureRequest, sanitize: bool, tmp_path: Path) -> Iterator[Home]:
    made = Home(tmp_path, getattr(request, "param", "examples"), sanitize=sanitize)
    yield made
    made.close()


def mutated(data: bytes, draw: random.Random) -> bytes:
    """Change up to three bytes or words, often to the edge of a range."""
    changed = bytearray(data)
    for _ in range(draw.randint(1, 3)):
        if len(data) >= 4 and draw.random() < 0.6:
            at = draw.randrange(len(data) - 3)
            struct.pack_into("<I", changed, at if draw.random() < 0.5 else at // 4 * 4, draw.choice(EDGES))
        elif data:
            changed[draw.randrange(len(data))] = draw.choice((draw.randrange(4), draw.randrange(256)))
    return bytes(changed)


def assert_commands_work(home: Home) -> None:
    for board, label, level in (1, ON, 1), (0, OFF, 0):
        home.hear(board, label, 12_000)
        assert [home.drives(other, LAMP_PIN)[-1].level for other in (0, 1)] == [level, level]
    pins = {int(line.split()[1]) for lines in home.logs.values() for line in lines if line.startswith("pin ")}
    assert pins == {LAMP_PIN, BELL_PIN} and home.levels(0, BELL_PIN)[-1] == "0"


@pytest.mark.parametrize("seed", SEEDS)
def test_commands_work_after_mangled_frames_of_outputs(home: Home, seed: int, tmp_path: Path) -> None:
    home.wire(LAMP, BELL)
    draw = random.Random(seed)
    key = data_key((tmp_path / "image").read_bytes(), b"\1".ljust(32, b"\0"))
    home.say("tap", int(MessageType.OUTPUTS))
    troubles = Trouble(0)
    home.start(0, 1)
    for _ in range(30):
        home.hear(1, draw.choice((ON, OFF, RING)), 300)
        frame = parse_frame(bytes.fromhex(home.frames_for(0)[-1]), key)  # It is still fresh.
        for _ in range(40):
            payload = mutated(frame.payload, draw)
            if draw.random() < 0.2:
                payload = (2 * payload)[: draw.randrange(2 * len(payload))]
            home.deliver(0, [pack_frame(replace(frame, payload=payload), key).hex()])
        home.run(100)
        troubles |= home.state(0).trouble
    assert Trouble.ACTIONS in troubles, "a mangled name shows that such frames pass as fresh"
    assert_commands_work(home)


def overwrite(home: Home, board: int, record: Record, data: bytes) -> None:
    """Give a record other contents of the same length, with a valid CRC."""
    crc = zlib.crc32(struct.pack("<HBB", len(data), record.kind, 1) + data)
    for offset, byte in enumerate(struct.pack("<I", crc) + data, record.offset + 4):
        home.damage(board, offset, 1, byte)


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("home", ["means", "bursts", "network"], indirect=True)
def test_a_board_learns_and_obeys_after_mangled_records(home: Home, seed: int) -> None:
    """These are the records of outputs, undos, taught classes, tallies and bursts. Samples have tests of their own."""
    draw = random.Random(seed)
    home.build("fleet.labels=state", "fleet.keep=20")
    home.say("tick", 100)
    home.start(0, 1)
    for label in 0, 0, 1, 1, 1:
        for _ in range(3):  # A lesson of several windows needs a record for its undo.
            home.show(0, home.make(label))
            home.run(100)
        home.say("label", 0, label, 300)
        home.run(6000)
    home.say("undo", 0)
    home.run(1000)
    home.wire(LASTING_LAMP, BELL)
    home.start(0, 1, for_ms=40_000)
    home.hear(0, ON)
    newest = {record.kind: record for record in home.records(0) if record.kind >= OUTPUT_RECORD}
    assert {OUTPUT_RECORD, 32} <= set(newest) and len(newest) >= 3
    for _ in range(10):
        newest = {record.kind: record for record in home.records(0) if record.kind >= OUTPUT_RECORD}
        for record in draw.sample(list(newest.values()), 2):
            overwrite(home, 0, record, mutated(record.data, draw))
        home.start(0, for_ms=draw.choice((500, 20_000)))
    for label in [2, 3] * 3:
        home.teach(0, label)
    home.run(4_000_000 if any("restarted" in line for line in home.logs[0]) else 120_000)
    assert [home.show(1, home.make(label)).label for label in (2, 3)] == [2, 3]
    home.run(10_000)
    assert_commands_work(home)


def mangled_tally(tally: bytes, draw: random.Random) -> bytes:
    """Return a tally with any mark, owner and count, whose own CRC is valid too (SPEC.md 16.2)."""
    is_local, mark = draw.choice((0, 0, 1, 255)), draw.choice((0, 1, 1, 2, 2, 2, 3, 255))
    board = draw.choice((0, 1, 0, 1, 2, 64, 0xFFFF, 0xFFFE))
    version = draw.choice((0, 1, 100, 65_536, 2**30, 2**31))
    rest = mutated(tally[16:], draw) if draw.random() < 0.5 else tally[16:]
    body = struct.pack("<HI", board, version) + rest
    (key,) = struct.unpack_from("<I", tally)
    return struct.pack("<IIBB", key, zlib.crc32(body, key), is_local, mark) + body


@pytest.mark.long
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("home", ["means", "bursts"], indirect=True)
def test_a_fleet_can_be_taught_anew_after_tallies_with_any_marks(home: Home, seed: int) -> None:
    draw = random.Random(seed)
    home.say("tick", 100)
    home.start(0, 1)
    teach(home, 0)
    teach(home, 1)
    home.run(MINUTE_MS)
    for _ in range(20):
        board = draw.randrange(2)
        for record in draw.sample([one for one in home.records(board) if one.kind == TALLY_RECORD], 3):
            overwrite(home, board, record, mangled_tally(record.data, draw))
        home.start(board, for_ms=draw.choice((500, 40_000)))
        home.teach(board, draw.randrange(4))
    home.run(10 * MINUTE_MS)
    is_withdrawn = mentions(home.logs[0] + home.logs[1], "withdrawn by `forget` on another board")
    assert is_withdrawn or seed == 3, "such tallies pass as valid"  # With means, that seed's tallies withdraw nothing.
    for board in 0, 1, 2, 64:
        home.say("forget", 0, board)
        home.run(10_000)
    teach(home, 0, count=8)
    home.run(5 * MINUTE_MS)
    assert_all_know(home, [0, 1])
    assert home.traffic(MINUTE_MS)[0] == 0


@pytest.mark.parametrize("learner", ["bursts", "network", "examples"])
def test_boards_learn_after_mangled_greetings(learner: str, sanitize: bool, tmp_path: Path) -> None:
    house = House(tmp_path, learner, sanitize=sanitize)
    house.say("tick", 50)
    house.on(0, 1)
    for label in range(4):
        house.teach(0, label)
        house.run(5000)
        house.say("greet", 0, 1500)
    house.run(6 * MINUTE_MS)  # The boards that never were have left.
    house.on(0, 1)  # One of them may have announced the last burst that a number can name.
    for label in list(range(4)) * 5:
        house.teach(0, label)
    house.run(2 * MINUTE_MS)
    assert [house.show(1, house.make(label)).label for label in range(4)] == [0, 1, 2, 3]
    house.close()


@pytest.mark.parametrize("seed", [1, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(2, 7))])
@pytest.mark.parametrize("keeps_sender", [False, True], ids=["strangers", "teachers"])
@pytest.mark.parametrize("kind", [MessageType.SEGMENT, MessageType.BURST, MessageType.HELLO], ids=lambda one: one.name)
def test_mangled_broadcasts_cost_hosts_and_visitors_no_sample(
    kind: MessageType, keeps_sender: bool, seed: int, sanitize: bool, tmp_path: Path
) -> None:
    """Board 1 repeats the broadcasts between board 0 and the others, of which board 3 is a visitor."""
    house = House(tmp_path, "means" if seed % 3 == 0 else "bursts", sanitize=sanitize)
    house.say("tick", 50)
    house.say("air", 10, 0, 0, seed)
    house.confine([{1}, {0, 2, 3}, {1, 3}, {1, 2}])
    house.say("visitor", 3, 1)
    house.say("catch", int(kind))
    house.on(*range(4))
    house.run(10_000)
    taught = [teach(house, board, [board], 8) for board in range(4)]
    run_until_training(house)
    verbs = ("greet", "regreet") if kind == MessageType.HELLO else ("attack", "impersonate")
    reached = np.zeros((2, 2), int)  # the counts of mangling.h, for the repeater and for the visitor
    for turn in range(200):
        if turn >= 20 and reached[1].all():  # A visitor that agrees with its host ignores strangers for a while.
            break
        house.run(500)
        reached += np.array([house.say(verbs[keeps_sender], board, 100) for board in (1, 3)], int)
    assert reached[0, 1] and reached[1].all() and bool(reached[0, 0]) == (kind != MessageType.HELLO), reached
    house.run(MINUTE_MS)
    for board, samples in enumerate(taught):
        assert house.samples(board)[0] == sorted(samples)
        assert np.isfinite(np.frombuffer(house.state(board).weights, np.float32)).all()
    house.close()
