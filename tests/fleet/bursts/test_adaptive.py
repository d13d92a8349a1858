"""Boards choose how hard they train, unless the fleet file says it (SPEC.md 16.14)."""

import struct
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pytest

from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.bursts import burst_cautions
from gossamer.fleet.image.image import build_fleet_image, fleet_words
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.replay.replay import replay
from gossamer.fleet.twin.boards import Air, build_board
from gossamer.spec.constants import Note
from gossamer.spec.image import parse_image
from tests.fleet.school import School, Table, table_of
from tests.fleet.sensors import notes_of, parts_of, write_fleet
from tests.fleet.sharing import LEARNERS

REHEARSES, BALANCES, REFINES = 256, 2048, 4096
PARAMETERS = 17 * 8 + 8 + 8 * 2 + 2
WIDE = "model.layers=[17, 100, 2]"
C3_PRODUCTS_PER_MS = 225


class Plan(NamedTuple):
    flags: int
    attendance: float
    steps: int
    gain: float
    decay: float


def last_plan(board):
    return Plan(*struct.unpack("<8xI8xf40xIff", notes_of(board.folder, Note.ROUND)[-1]))


def two_boards(folder, *options):
    file = write_fleet(folder / "fleet", 20, ())
    file.write_text(file.read_text().replace('background = "quiet"', ""))
    _, *parts = parts_of(file, folder / "run", "model.bursts=true", "fleet.keep=200", *options)
    return Air(build_board(Path(__file__).parents[1] / "keyed_app.c"), *parts)


def teach(air, *keys):
    """Give each board the classes of its keys, wait for the burst, and return the boards' logs."""
    events = list(air.run(air.ms + 2000))
    for at in range(max(map(len, keys))):
        for board, lessons in zip(air.boards, keys, strict=True):
            if at < len(lessons):
                air.type_keys(board, lessons[at : at + 1])
        events += air.run(air.ms + 250)
    events += air.run(air.ms + 70_000)
    return [(event.board, event.text) for event in events if event.kind == Line.TEXT]


@pytest.mark.parametrize(
    "option",
    [
        "train.lr=0.1",
        "train.weight_decay=0",
        "schedule.stair_factor=4",
        "policy.name=gist",
        "model.burst_rounds=17",
        "model.layers=[12, 4]",
        "boards.groups=[{nodes=[0]}]",
    ],
)
def test_a_file_that_states_its_training_keeps_it(option, tmp_path):
    def words(*options):
        image = build_fleet_image(
            load_fleet(file, ["model.bursts=true", "model.layers=[12, 8, 4]", *options]),
            scaling=np.ones((2, 12), np.float32),
        )
        return fleet_words(image)["round_new"], parse_image(image).config["stair_count"]

    (file := tmp_path / "fleet.toml").write_text(LEARNERS["network"])
    assert words() == (2**32 - 2, 3)
    assert words(option) == (5, 2)


def test_boards_train_hard_only_on_many_samples_that_all_take_part_and_replay(tmp_path):
    with two_boards(tmp_path) as air:
        first, second = air.boards
        teach(air, b"0" * 15, b"1" * 5)
        assert last_plan(second)[1:] == pytest.approx((1, 20, 1, 0.01))
        teach(air, b"0" * 45, b"1" * 15)
        for board, lack in (first, 1 / 4), (second, 3 / 4):
            assert last_plan(board).flags & (REHEARSES | BALANCES | REFINES) == BALANCES
            assert last_plan(board)[1:] == pytest.approx((1 - 0.75 * lack, 20, 3, 0.002 * PARAMETERS / 80))
            assert struct.unpack_from("<2I", notes_of(board.folder, Note.ABSENT)[-1]) == (1024 * lack, 0)
            assert len(notes_of(board.folder, Note.ABSENT)) < 6
        air.stop(first)
        teach(air, b"", b"1" * 50)
        assert last_plan(second).flags & (REHEARSES | BALANCES | REFINES) == REHEARSES | REFINES
        assert last_plan(second)[1:] == pytest.approx((70 / 130, 20, 1, 0))
    replayed = replay(FleetFolder.read(tmp_path / "run"))
    assert all(board.difference is None and board.rounds >= 50 for board in replayed)


@pytest.mark.long
def test_a_slow_board_takes_no_further_steps_and_says_once_that_it_skips_rounds(tmp_path):
    air = two_boards(tmp_path, WIDE)
    air.is_timed = True
    air.products_per_ms[1] = C3_PRODUCTS_PER_MS
    with air:
        logs = teach(air, b"01" * 30, b"01" * 30) + teach(air, b"01", b"01")
    assert [board for board, text in logs if "slowly" in text] == [1]
    plans = [last_plan(board) for board in air.boards]
    assert [plan.steps for plan in plans] == [50, 20]
    assert not any(plan.flags & BALANCES for plan in plans)
    assert [board.difference for board in replay(FleetFolder.read(tmp_path / "run"))] == [None, None]


@pytest.mark.long
def test_an_outline_that_a_board_has_drawn_from_is_renewed(tmp_path):
    air = two_boards(tmp_path, WIDE)
    air.is_timed = True
    with air:
        teach(air, b"0" * 40, b"1" * 40)
        teach(air, b"0" * 60, b"")
    (count,) = struct.unpack_from("<40x10xH", notes_of(air.boards[1].folder, Note.ABSENT)[-1])
    assert count > 60
    assert [board.difference for board in replay(FleetFolder.read(tmp_path / "run"))] == [None, None]


@pytest.mark.long
def test_corrections_keep_classes_that_their_outlines_describe_badly(tmp_path):
    """Outlines of three rings overlap, so their labels contradict what the weights have learned."""
    rows = np.random.default_rng(0).normal(128, 32, (900, 2)).clip(0, 255).astype(np.uint8)
    labels = np.digitize(np.hypot(*(rows - 128.0).T), [29, 47])
    with School(tmp_path, Table(rows[:600], labels[:600], rows[600:], labels[600:]), 2) as school:
        school.teach(0, school.pick(300))
        school.settle()
        before = school.percent(1)
        school.stop(0)
        for _ in range(3):
            school.teach(1, school.mistakes(1, 3))
            school.settle()
        assert before >= 90 and school.percent(1) >= before - 5


@pytest.mark.parametrize(
    ("features", "ranges", "is_named"), [(150, [[0, 9]], True), (149, [[0, 9]], False), (150, [], False)]
)
def test_the_build_advises_against_ranges_without_room_for_outlines(features, ranges, is_named, tmp_path):
    text = f'name = "wide"\n[fleet]\nclasses = {list("abcdefghij")}\nfeatures = {features}\nranges = {ranges}\n'
    (file := tmp_path / "fleet.toml").write_text(text)
    assert any("fleet.ranges" in line for line in burst_cautions(load_fleet(file), 2)) == is_named


def points_behind_forest(folder, repeats, seed=0, options=()):
    """Teach five boards two digits each, in rows that have each column so many times."""
    table = table_of("digits", by_range=True)
    table = table._replace(rows=np.tile(table.rows, repeats), test_rows=np.tile(table.test_rows, repeats))
    shape = f"fleet.front.window={repeats}", "fleet.front.channels=32", f"model.layers={[32 * repeats, 16, 10]}"
    with School(folder, table, 5, seed, options=[*shape, *options]) as school:
        for board in range(5):
            school.teach(board, school.pick(80, [2 * board, 2 * board + 1]))
        school.house.run(120_000)
        return school.forest_percent() - school.percent(0)


@pytest.mark.long
def test_teachers_of_two_digits_each_come_near_a_forest(tmp_path):
    assert points_behind_forest(tmp_path, 1) <= 4


@pytest.mark.long
def test_repeated_columns_without_room_for_outlines_cost_less_than_at_a_stated_rate(tmp_path):
    """Runs at the stated rate have a standard deviation of 15 points, and both kinds stay far behind the forest."""
    adaptive, stated = (
        np.mean([points_behind_forest(tmp_path, 6, seed, options) for seed in range(16)])
        for options in ([], ["train.lr=0.1"])
    )
    assert adaptive < stated
