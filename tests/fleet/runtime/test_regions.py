"""Rows like any board's lessons are known on all boards, and other far rows are not (SPEC.md 15.25)."""

from __future__ import annotations

import struct

import numpy as np
import pytest
from sklearn import datasets

from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.image import build_fleet_image
from gossamer.spec.spotting import UNKNOWN
from tests.builds import both_builds
from tests.fleet.bursts.test_bursts import TALLY_RECORD
from tests.fleet.sharing import House

MODELS = {
    "bursts": "",
    "no outlines": "outlines = false",
    "means": "means = true",
    "periodic": "bursts = false",
    "examples": 'kind = "examples"',
}
CELLAR = (0, -10, 8)
ATTIC = (0, 12, -9)
LOCAL_RECORD = 26


class Site(House):
    """Boards of rows on a radio that loses a tenth. A row's values are in standard deviations from the mean."""

    def configure(self, model="bursts", width=3, options="unknown_beyond = 4", ranges="[[-3, 3]]"):
        file = self._folder / "rows.toml"
        fleet = f'classes = ["a", "b"]\nfeatures = {width}\nranges = {ranges}\nround_every_s = 10\n{options}'
        file.write_text(f'name = "rows"\n[fleet]\n{fleet}\n[model]\n{MODELS[model]}')
        self.install(build_fleet_image(load_fleet(file)))

    def begin(self, model="bursts", boards=3, width=3, **settings):
        """Start the boards, and teach board 0 both classes near the mean."""
        self.configure(model, width, **settings)
        self.say("checkpoints", 32)
        self.say("tick", 20)
        self.say("air", 10, 0, 0, 1)
        self.on(*range(boards))
        for label in (0, 1) * 8:
            self.add(0, self.draw.normal(label - 0.5, 0.1, width), label)
        self.settle()

    def add(self, board, row, label=0):
        while self.say("floats", board, label, np.float32(row).tobytes().hex()) != ["0"]:
            self.run(20)
        self.run(100)

    def knows(self, board, *rows):
        return [self.say("floats", board, UNKNOWN, np.float32(row).tobytes().hex()) != [str(UNKNOWN)] for row in rows]

    def settle(self):
        self.run(70_000)

    def restart_alone(self, board):
        for other in range(3):
            self.say("off", other)
        self.on(board)
        self.run(2000)


@pytest.fixture
def sanitize():
    return False


@pytest.fixture
def site(tmp_path, sanitize):
    made = Site(tmp_path, sanitize=sanitize)
    yield made
    made.close()


@both_builds
@pytest.mark.parametrize("model", MODELS)
def test_one_lesson_is_known_everywhere_and_outlasts_its_teacher(site, model):
    rows = (1, -11, 7), (0, -100, 80), (0, 10, -8), (0, -10, -8)  # The second has the lesson's clipped bytes.
    site.begin(model)
    assert site.knows(2, (0, 0, 0), CELLAR) == [True, False]
    site.add(1, CELLAR)
    site.settle()
    site.restart_alone(2)
    assert site.knows(2, *rows) == [True, False, False, False]
    site.on(3)
    site.settle()
    assert site.knows(3, *rows) == [True, False, False, False] and not site.state(3).trouble


def test_the_limit_and_the_margin_are_root_mean_squares(site):
    site.begin(boards=1)
    assert site.knows(0, (4, 4, 4), (4, 4, 4.1), (6.9, 0, 0), (7, 0, 0)) == [True, False, True, False]
    site.add(0, CELLAR)
    assert site.knows(0, (2, -8, 10), (-2, -12, 6), (2, -10, 11), (0, -14, 8)) == [True, True, False, False]
    site.add(0, (2.9, 2.9, 2.9))
    assert site.knows(0, (4, 4, 4.1)) == [False]
    site.add(0, (3.1, 3.1, 3.1))
    assert site.knows(0, (4, 4, 4.1)) == [True]


def test_the_first_far_lesson_names_its_clipped_value(site):
    site.begin(boards=1)
    for row in (6, 0, 0), CELLAR, ATTIC:
        site.add(0, row)
    assert ["2nd value" in line for line in site.logs[0] if "clipped" in line] == [True]


def test_a_stored_region_has_the_specified_layout(site):
    site.begin()
    site.add(1, (-5.4, 40, 3e38))  # 40 is halved twice, which gives 2 * 8 + 10.
    site.add(1, (-2.6, 48, 3e38))
    *_, record = (record.data for record in site.records(1) if record.kind == LOCAL_RECORD)
    assert struct.unpack_from("<12xH2xII3b13x3b", record) == (1, 2, 1, -5, 26, 127, -3, 28, 127)


@pytest.mark.parametrize("width", [1, 17, 128])
@pytest.mark.parametrize(("distance", "spread"), [(8, 1), (500, 40)])
def test_rows_of_any_width_and_distance(site, width, distance, spread):
    site.begin("examples", boards=2, width=width)
    centre = distance * np.resize([1] * 16 + [-1] * 16, width)  # Without signs, folding would cancel these.
    for row in site.draw.normal(centre, spread, (20, width)):
        site.add(1, row)
    site.settle()
    rows = site.draw.normal(centre, spread, (30, width))
    assert all(site.knows(0, *rows)) and not any(site.knows(0, *-rows, *4 * rows))


@pytest.mark.parametrize("name", ["iris", "wine", "breast_cancer"])
def test_a_real_class_far_from_the_first_table_becomes_known(site, name):
    x, y = getattr(datasets, f"load_{name}")(return_X_y=True)
    first, later = (1, 0) if name == "breast_cancer" else (0, 2)
    rows = (x[y == later] - x[y == first].mean(axis=0)) / x[y == first].std(axis=0)
    site.begin(width=x.shape[1], options="unknown_beyond = 3")
    assert np.mean(site.knows(2, *rows[20:])) < 0.8
    for row in rows[:20]:
        site.add(1, row)
    site.settle()
    assert np.mean(site.knows(2, *rows[20:])) >= 0.95
    assert not any(site.knows(2, *rows * 10, *rows - 30))


@both_builds
def test_mangled_messages_do_not_cost_a_running_teacher_its_places(site):
    site.begin("periodic")
    for step in range(10):
        site.add(1, (step, -10, 8))
        site.run(4000)
        site.say("attack", 2, 300)
    site.run(300_000)
    assert site.knows(1, CELLAR) == site.knows(2, CELLAR) == [True]


def test_a_fifth_place_joins_the_closest_two(site):
    site.begin(boards=1)
    places = (15, 15, 15), (-15, -15, -7), (15, -15, 0), (-15, -15, 7), (-15, 15, 0)
    for place in places:
        site.add(0, place)
    assert all(site.knows(0, *places, (-15, -15, 0))) and not any(site.knows(0, (0, 15, 7), (15, 0, 7), (-15, 0, 0)))
    site.say("undo", 0)
    site.settle()
    assert site.knows(0, *places) == [True] * 4 + [False]


@pytest.mark.parametrize("model", ["bursts", "periodic", "examples"])
def test_undo_makes_a_place_unknown_again_even_after_a_restart(site, model):
    site.begin(model)
    for row in CELLAR, (1, -11, 8), ATTIC:
        site.add(1, row)
    site.settle()
    site.restart_alone(1)
    site.on(0, 2)
    for expected in [True, False], [True, False], [False, False]:
        site.say("undo", 1)
        site.settle()
        assert site.knows(1, CELLAR, ATTIC) == site.knows(2, CELLAR, ATTIC) == expected


@pytest.mark.parametrize("model", ["bursts", "examples"])
@pytest.mark.parametrize(("caller", "is_away"), [(1, False), (2, False), (2, True)])
def test_forget_takes_one_boards_places_and_it_can_teach_again(site, model, caller, is_away):
    site.begin(model)
    site.add(1, CELLAR)
    site.add(2, ATTIC)
    site.settle()
    if is_away:
        site.say("off", 1)
    site.say("forget", caller, 1)
    site.settle()
    assert site.knows(0, CELLAR, ATTIC) == [False, True]
    if is_away:
        site.on(1)
        site.settle()
    assert site.knows(0, CELLAR) == site.knows(1, CELLAR) == [False]
    site.add(1, CELLAR)
    site.settle()
    assert site.knows(0, CELLAR) == [True]


@pytest.mark.parametrize("model", ["bursts", "examples"])
def test_places_outlast_a_full_store_and_laps_of_the_log(site, model):
    site.say("sectors", 6)
    site.begin(model, options="unknown_beyond = 4\nkeep = 20")
    site.add(1, CELLAR)
    site.add(2, ATTIC)
    site.settle()
    for _ in range(20):
        site.restart_alone(1)
        for label in (0, 1) * 50:
            site.add(1, site.draw.normal(label - 0.5, 0.3, 3), label)
    site.say("undo", 1)
    site.settle()
    site.restart_alone(1)
    assert site.knows(1, CELLAR, ATTIC) == [True, True]


def test_a_replacement_adds_to_the_places_of_its_predecessor(site):
    site.begin()
    site.add(1, CELLAR)
    site.settle()
    site.say("off", 1)
    site.say("erase", 1)
    site.on(1)
    site.add(1, ATTIC)
    site.settle()
    assert site.knows(1, CELLAR, ATTIC) == site.knows(2, CELLAR, ATTIC) == [True, True]


def test_another_scaling_drops_the_places(site):
    site.begin(boards=1)
    site.add(0, CELLAR)
    site.say("off", 0)
    site.begin(boards=1, ranges="[[-3, 3.1]]")
    assert site.knows(0, (0, 0, 0), CELLAR) == [True, False]


def test_places_cross_a_chain_and_then_cost_nothing(site):
    site.confine([{board - 1, board + 1} for board in range(8)])
    site.begin(boards=8)
    places = [(x, y, z) for x in (-9, 9) for y in (-9, 9) for z in (-9, 9)]
    for board, place in enumerate(places):
        site.add(board, place)
    site.run(300_000)
    assert all(all(site.knows(board, *places)) for board in range(8))
    writes = site.costs(3).flash_writes
    assert site.traffic(900_000)[0] == 0 and site.costs(3).flash_writes == writes


@pytest.mark.long
def test_a_board_without_room_in_the_table_says_so_and_knows_its_place(site):
    site.begin("examples", boards=33)
    for board in range(33):
        site.add(board, ATTIC if board == 32 else CELLAR)
    site.run(200_000)
    assert site.knows(32, CELLAR, ATTIC) == [True, True] and site.knows(0, CELLAR, ATTIC) == [True, False]
    assert sum("over 32 boards" in line for line in site.logs[32]) == 1


@pytest.mark.parametrize("model", ["bursts", "examples"])
@pytest.mark.parametrize("caller", [1, 2])
def test_forget_takes_a_place_that_an_interrupted_undo_has_left(site, model, caller):
    site.begin(model)
    for write in range(1, 7):
        site.add(1, CELLAR)
        site.settle()
        site.say("cut", 1, write)
        site.say("undo", 1)
        site.settle()
        site.say("cut", 1, 0)
        site.on(1)
        site.settle()
        site.say("forget", caller, 1)
        site.settle()
        assert site.knows(0, CELLAR) == site.knows(1, CELLAR) == [False]


def test_a_full_store_says_once_how_to_remove_outdated_rows(site):
    site.begin(boards=1, options="keep = 12")
    assert ["forget" in line for line in site.logs[0] if "store is full" in line] == [True]


@pytest.mark.parametrize("model", ["bursts", "examples"])
def test_a_place_that_was_taught_while_the_flash_failed_is_stored_later(site, model):
    site.begin(model)
    site.say("group", 1, 1)
    site.add(1, CELLAR)
    site.say("fail", 1, 1, 10**6)
    site.add(1, ATTIC, label=1)
    site.settle()
    assert site.say("flush", 1) != ["0"]
    site.say("fail", 1, 0, 0)
    site.settle()
    site.settle()
    assert site.say("flush", 1) == ["0"]
    site.say("break", 1, 0)  # The start has another nonce.
    site.on(1)
    site.settle()
    assert site.knows(1, CELLAR, ATTIC) == [True, True]


@pytest.mark.parametrize("model", ["bursts", "examples"])
def test_a_lesson_after_forget_keeps_its_place(site, model):
    site.begin(model)
    site.add(1, CELLAR)
    site.settle()
    site.say("group", 1, 1)
    site.say("forget", 2, 1)
    site.add(1, ATTIC, label=1)
    site.settle()
    site.say("group", 1, 0)
    site.run(300_000)
    assert site.knows(0, CELLAR, ATTIC) == [False, True]


def test_a_lesson_that_forget_has_missed_keeps_its_place(site):
    """The board obeys its forgotten tally, and is taught again before its forgotten region comes."""
    site.begin()
    site.add(1, CELLAR)
    site.settle()
    site.say("group", 1, 1)
    site.say("forget", 2, 1)
    site.run(100)
    (tally,) = (record.data for record in site.records(2) if record.kind == TALLY_RECORD and record.data[9] == 2)
    site.say("inject", 1, (b"\3\0" + tally).hex())
    site.add(1, ATTIC, label=1)
    site.settle()
    site.say("group", 1, 0)
    site.run(300_000)
    assert site.state(1).samples == 1 and site.knows(0, CELLAR, ATTIC) == [False, True]
