"""Boards hold outlines of each other's samples, and rehearse from them when a teacher is gone (SPEC.md 16.13)."""

import struct
from itertools import product

import numpy as np
import pytest

from gossamer.fleet.image.bursts import burst_cautions
from gossamer.fleet.image.outlines import outline_of
from gossamer.spec.constants import Trouble
from tests.builds import BUILDS
from tests.fleet.school import School, table_of
from tests.fleet.sharing import House, random_reach
from tests.messages import mentions

OUTLINE_RECORD = 37
HEAD = struct.Struct("<IIHHBBH")
LOW, HIGH = [0, 1, 2, 3, 4], [5, 6, 7, 8, 9]


@pytest.fixture(params=BUILDS)
def house(tmp_path, request):
    made = House(tmp_path, "bursts", sanitize=request.param)
    made.say("tick", 100)
    made.say("air", 10, 5, 100, 1)
    yield made
    made.close()


def outlines(house, board):
    """Return the board, the count and the rows of each outline that a board has stored, the oldest first."""
    records = (record.data for record in house.records(board) if record.kind == OUTLINE_RECORD)
    return [(*HEAD.unpack_from(data)[2:4], data[HEAD.size :]) for data in records]


def rows_of(samples):
    return outline_of(np.array([list(features) for _, features in samples], np.uint8)).tobytes()


def test_an_outline_finds_the_clusters_that_samples_were_made_of():
    mean, first, second = np.array([100, 120, 140, 60]), np.array([40, -40, 0, 0]), np.array([0, 0, 15, 0])
    noise = np.array([0, 0, 0, 3])
    samples = [mean + a * first + b * second + c * noise for a, b, c in product((-1, 1), repeat=3)]
    found = outline_of(np.array(samples, np.uint8)).astype(int)
    assert found[0].tolist() == mean.tolist() and found[3].tolist() == noise.tolist()
    for axis, made in zip(found[1:3] - 128, (first, second), strict=True):
        assert axis.tolist() in (made.tolist(), (-made).tolist())


def test_outlines_pass_from_board_to_board_but_not_those_of_few_samples(house):
    house.on(0, 1, 2)
    house.confine([{1}, {0, 2}, {1}])
    many, _ = [[house.teach(0, label) for _ in range(count)] for label, count in ((0, 8), (1, 7))]
    house.run(60_000)
    assert outlines(house, 2) == [(0, 8, rows_of(many))] and not outlines(house, 0)


def paste(house, board, label, count):
    for _ in range(count):
        while house.say("add", board, label, house.make(label).hex()) != ["0"]:
            house.run(100)
    house.run(100)


@pytest.mark.parametrize(
    ("first", "later", "count"), [(8, 8, 16), (8, 3, 8), (30, 9, 30), (30, 10, 40), (120, 32, 152)]
)
@pytest.mark.parametrize("restarts", [False, True])
def test_an_outline_is_renewed_when_its_class_has_grown_enough(house, first, later, count, restarts):
    house.on(0, 1)
    for lessons in first, later:
        paste(house, 0, 0, lessons)
        if restarts:
            house.on(0)
        house.run(40_000)
    assert outlines(house, 1)[-1][1] == count


@pytest.mark.parametrize("restarts", [False, True])
def test_an_outline_is_renewed_in_a_full_store(house, restarts):
    house.build("fleet.keep=24")
    house.on(0, 1)
    for _ in range(2):
        paste(house, 0, 0, 24)
        if restarts:
            house.on(0)
        house.run(40_000)
        assert outlines(house, 1)[-1][2][:12] == rows_of(house.samples(0)[0])[:12]  # The mean ignores their order.


def test_an_outline_is_renewed_when_another_class_takes_half_of_its_places(house):
    house.build("fleet.keep=24")
    house.on(0, 1)
    for label, lessons in (0, 24), (1, 12):
        paste(house, 0, label, lessons)
        house.run(60_000)
    assert [count for _, count, _ in outlines(house, 1)][-2:] == [12, 12]


@pytest.mark.long(after=1)
@pytest.mark.parametrize("seed", range(3))
@pytest.mark.parametrize("layout", ["room", "corridor", "rooms"])
def test_all_of_eight_boards_get_the_outline_of_a_single_class(layout, seed, tmp_path):
    """No burst follows, so the fleet falls silent at once."""
    with School(tmp_path, table_of("wine"), 8, seed) as school:
        corridor = [{board - 1, board + 1} for board in range(8)]
        school.house.confine({"room": [], "corridor": corridor, "rooms": random_reach(school.draw, 8)}[layout])
        school.house.run(20_000)
        school.teach(0, school.pick(12 + 9 * seed, [seed]))
        school.house.run(300_000)
        assert all(outlines(school.house, board) for board in range(1, 8))


@pytest.mark.long
@pytest.mark.parametrize("house", [True], ids=["sanitized"], indirect=True)
def test_the_search_for_an_outline_that_nobody_has_slows_down_but_goes_on(house):
    house.build("model.outlines=false")
    house.on(0)
    house.build()
    house.on(1, 2, 3)
    for label in range(4):
        paste(house, 0, label, 9)
    house.run(3_600_000)
    before = house.costs(1)
    house.run(3_600_000)
    assert 24 * (house.costs(1).sent_bytes - before.sent_bytes) < 1_000_000
    house.say("nonce", 0)
    house.on(0)
    house.run(120_000)
    assert [len(outlines(house, board)) for board in (1, 2, 3)] == [4] * 3


@pytest.mark.long
def test_an_outline_whose_samples_were_replaced_is_not_rehearsed(tmp_path):
    """Its teacher declines outlines from then on, so it is never renewed."""
    with School(tmp_path, table_of("digits"), 2, classes=[0, 1], options=["fleet.keep=40"]) as school:
        school.teach(0, school.pick(40))
        school.settle()
        school.options.append("model.outlines=false")
        school.build([0, 1])
        school.start(0)
        for row in school.pick(160):
            school.teach(0, [row], as_class=1 - school.table.labels[row])
        school.settle()
        school.stop(0)
        school.teach(1, school.pick(1, [0]), as_class=1)
        school.settle()
        assert school.percent(1) <= 10


def test_a_board_that_declines_outlines_gives_and_takes_none_but_learns_with_the_others(house):
    house.on(0, 1)
    house.build("model.outlines=false")
    house.on(2)
    for board, label in product((0, 2), [0, 1] * 8):
        house.teach(board, board + label)
    house.run(90_000)
    assert [outline[0] for outline in outlines(house, 1)] == [0, 0] and not outlines(house, 2)
    assert len({house.state(board).weights for board in range(3)}) == 1
    assert not any(house.state(board).trouble for board in range(3))


def test_an_undone_lesson_leaves_the_outline(house):
    house.on(0, 1)
    kept = [house.teach(0, 0) for _ in range(10)]
    house.run(10_000)
    undone = house.teach(0, 0)
    house.run(10_000)
    house.say("erase", 1)
    house.on(1)
    house.run(30_000)
    assert outlines(house, 1)[-1] == (0, 11, rows_of([*kept, undone]))
    house.say("undo", 0)
    house.run(30_000)
    assert outlines(house, 1)[-1] == (0, 10, rows_of(kept))


def test_a_lesson_that_is_undone_before_its_tally_is_sent_enters_no_outline(house):
    house.on(0, 1)
    kept = [house.teach(0, 0) for _ in range(12)]
    house.run(500)
    house.teach(0, 0)
    house.run(3000)
    house.say("undo", 0)
    house.run(60_000)
    assert outlines(house, 1)[-1] == (0, 12, rows_of(kept))


@pytest.mark.parametrize(("features", "has_room"), [(149, True), (150, False)])
def test_the_build_knows_whether_boards_have_room_for_outlines(house, features, has_room):
    names = [f"class {label}" for label in range(10)]
    house.build(f"fleet.classes={names}", f"fleet.front.channels={features}", f"model.layers=[{features}, 10]")
    house.on(0, 1)
    for _ in range(8):
        house.say("add", 0, 0, house.make(0).hex())
        house.run(100)
    house.run(30_000)
    assert (
        bool(outlines(house, 1)) == has_room != mentions(list(burst_cautions(house.fleet, 2)), "no room for outlines")
    )


def test_mangled_requests_and_outlines_do_no_harm(house):
    house.on(0, 1)
    taught = [house.teach(0, label) for label in (0, 1) for _ in range(8)]
    house.run(40_000)
    draw = np.random.default_rng(0)
    outline = next(record.data for record in house.records(1) if record.kind == OUTLINE_RECORD)
    for message in [b"\6\0" + struct.pack("<IHH", 0, 0, 1) * 9, b"\7\0" + outline * 2] * 300:
        mangled = np.frombuffer(message, np.uint8).copy()
        mangled[draw.integers(1, 18, 2)] = draw.choice([0, 1, 4, 255], 2)
        length = draw.choice([len(message), draw.integers(2, 70)])
        house.say("inject", draw.integers(2), mangled[:length].tobytes().hex())
    house.run(1000)
    assert house.state(1).trouble == Trouble.NONSENSE and house.samples(0)[0] == sorted(taught)


@pytest.mark.long
@pytest.mark.parametrize("event", ["restart", "newcomer", "heir", "added classes"])
def test_outlines_still_keep_the_classes_of_a_lost_teacher_after(event, tmp_path):
    """The digits are scaled by their ranges. Random rows would then keep only about half of the old classes."""
    classes = LOW if event == "added classes" else None
    with School(tmp_path, table_of("digits", by_range=True), 3, classes=classes) as school:
        school.stop(2)
        school.teach(0, school.pick(100, LOW))
        school.settle()
        school.stop(0)
        board = {"newcomer": 2, "heir": 0}.get(event, 1)
        school.build(LOW + HIGH)
        school.house.say("erase", 0)
        for _ in range(2):
            school.start(board)
            school.settle()
        if board != 1:
            school.stop(1)
        school.teach(board, school.pick(100, HIGH))
        school.house.run(120_000)
        assert min(school.percent(board, LOW), school.percent(board, HIGH)) >= 80
