"""Teachers that are out of each other's reach, replaced or forgotten (SPEC.md 16.5, 16.8 and 16.9)."""

from __future__ import annotations

import math
import struct
import zlib
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import pytest

from gossamer.spec.constants import HEADER_BYTES, SEAL_BYTES, TAG_BYTES, TALLY_HEAD_BYTES, MessageType, Trouble
from tests.builds import both_builds
from tests.fleet.bursts.test_bursts import MINUTE_MS, ROUNDS, TALLY_RECORD, assert_all_know, known, teach
from tests.fleet.sharing import ASIDE, House
from tests.messages import mentions

pytestmark = both_builds

CORRIDOR = [{1}, {0, 2}, {1, 3}, {2}]
ONE_WAY = [{1, 2}, {0, 2, 3}, {0, 1, 3}, {0, 1, 2}]  # Board 3 does not hear board 0.
with_means = pytest.mark.parametrize("house", ["means"], indirect=True)


@pytest.fixture
def house(request: pytest.FixtureRequest, sanitize: bool, tmp_path: Path) -> Iterator[House]:
    made = House(tmp_path, getattr(request, "param", "bursts"), sanitize=sanitize)
    made.say("tick", 100)
    yield made
    made.close()


def teach_halves(house: House, first: int, second: int) -> None:
    house.run(3000)
    teach(house, first, [0, 1], 5)
    teach(house, second, [2, 3], 5)


def weights(house: House, board: int) -> np.ndarray:
    return np.frombuffer(house.state(board).weights, np.float32)


@pytest.mark.parametrize("hidden", [8, 64], ids=["whole", "in-parts"])
@pytest.mark.parametrize("reach", [CORRIDOR, ONE_WAY], ids=["corridor", "one-way"])
def test_teachers_out_of_reach_share_one_burst_through_boards_that_do_not_train(
    house: House, reach: list[set[int]], hidden: int
) -> None:
    house.build(f"model.layers=[12, {hidden}, 4]", "policy.bits=32")
    house.confine(reach)
    house.on(*range(4))
    teach_halves(house, 0, 3)
    house.run(2 * MINUTE_MS)
    assert_all_know(house, range(4))
    assert [house.costs(board).rounds for board in range(4)] == [ROUNDS + 1, 1, 1, ROUNDS]
    assert [house.present(board) for board in (0, 3)] == [{b for b in range(4) if a in reach[b]} for a in (0, 3)]


def test_frames_are_passed_on_along_links_and_nowhere_else(house: House) -> None:
    house.build("fleet.links=[[0, 1], [1, 2], [2, 3]]")
    house.on(*range(4))
    teach_halves(house, 0, 3)
    house.say("tap", int(MessageType.SEGMENT))
    house.run(MINUTE_MS)
    assert_all_know(house, range(4))
    assert [house.costs(board).rounds for board in (1, 2)] == [1, 1]
    assert not any(line.startswith("frame ") for board in range(4) for line in house.logs[board])


def test_a_burst_is_repeated_if_an_outage_kept_its_weights_apart(house: House) -> None:
    house.on(0, 1)
    teach_halves(house, 0, 1)
    house.run(9500)
    assert 0 < house.costs(0).rounds < 4
    house.say("group", 1, 1)
    house.run(17_000)
    house.say("group", 1, 0)
    house.run(MINUTE_MS)
    assert_all_know(house, [0, 1])
    assert house.costs(1).rounds >= 2 * ROUNDS and not house.state(1).trouble


def test_a_board_says_so_if_three_bursts_cannot_merge_and_recovers_with_the_next_lesson(house: House) -> None:
    house.say("drop", int(MessageType.SEGMENT))
    house.on(0, 1)
    teach_halves(house, 0, 1)
    house.run(4 * MINUTE_MS)
    for board in 0, 1:
        assert house.state(board).trouble == Trouble.UNMERGED and house.costs(board).rounds // ROUNDS == 3
        assert mentions(house.logs[board], "could not merge", "teach once more")
    house.say("drop", 0)
    teach(house, 0, [0], 1)
    house.run(MINUTE_MS)
    assert_all_know(house, [0, 1])
    assert not house.state(0).trouble and not house.state(1).trouble


def test_a_link_that_carries_only_greetings_is_avoided_in_the_second_burst(house: House) -> None:
    house.say("drop", int(MessageType.SEGMENT))
    house.on(0, 1, 2)
    teach_halves(house, 0, 1)
    house.run(2 * MINUTE_MS)
    assert_all_know(house, range(3))
    assert house.costs(1).rounds // ROUNDS == 2 and not house.state(1).trouble


def test_a_policy_that_serves_one_peer_at_random_needs_no_repeat(house: House) -> None:
    house.build("policy.sends=1", "policy.spread=uniform_with_replacement")
    house.on(*range(4))
    house.run(3000)
    for board in range(4):
        teach(house, board)
    house.run(2 * MINUTE_MS)
    assert [house.costs(board).rounds // ROUNDS for board in range(4)] == [1] * 4


def test_a_newcomer_gets_the_last_result_while_its_teachers_are_in_the_next_burst(house: House) -> None:
    house.on(0, 1)
    teach_halves(house, 0, 1)
    house.run(MINUTE_MS)
    before, rounds = house.state(0).weights, house.costs(1).rounds
    teach(house, 0, [0], 1)
    house.run(20_000)
    assert house.costs(0).rounds > rounds + 1
    house.on(2)
    house.run(6000)
    assert house.costs(1).rounds < rounds + ROUNDS
    assert house.state(2).weights == before


@pytest.mark.parametrize(("after_ms", "bursts"), [(10_000, 1), (20_000, 2)])
def test_another_boards_tally_repeats_a_burst_only_if_it_comes_in_the_second_half(
    house: House, after_ms: int, bursts: int
) -> None:
    house.on(0, 1)
    teach_halves(house, 0, 1)
    house.run(after_ms)
    (key,) = struct.unpack_from("<I", next(one.data for one in house.records(1) if one.kind == TALLY_RECORD))
    body = struct.pack("<HIIHBB", 199, 1, 1, 1, 0, 0)
    house.say("inject", 1, (struct.pack("<HIIH", 3, key, zlib.crc32(body, key), 0) + body).hex())
    house.run(2 * MINUTE_MS)
    assert math.ceil(house.costs(1).rounds / ROUNDS) == bursts


def test_the_tallies_of_all_classes_come_in_one_message(house: House) -> None:
    house.on(0)
    teach(house, 0)
    house.run(MINUTE_MS)
    house.say("tap", int(MessageType.BURST))
    house.on(1)
    house.run(2000)
    lengths = [len(line.split()[1]) // 2 for line in house.logs[1] if line.startswith("frame ")]
    assert HEADER_BYTES + SEAL_BYTES + 2 + 4 * TALLY_HEAD_BYTES + TAG_BYTES in lengths


def test_mangled_parts_do_no_harm(house: House) -> None:
    house.build("model.layers=[12, 64, 4]", "policy.bits=32")
    house.confine(CORRIDOR)
    house.on(*range(4))
    teach_halves(house, 0, 3)
    house.run(14_000)
    samples = house.samples(0)[0]
    for turn in range(20):
        house.run(500)
        house.say("attack", turn % 2, 100)
    assert house.samples(0)[0] == samples


@with_means
def test_a_lesson_on_a_replaced_board_keeps_what_its_predecessors_taught(house: House) -> None:
    house.on(0, 1)
    teach(house, 0, count=12)
    house.run(MINUTE_MS)
    before = weights(house, 1)
    for label in 1, 2:
        house.say("erase", 0)
        house.on(0)
        house.run(10_000)
        teach(house, 0, [label], 1)
        house.run(MINUTE_MS)
        assert 0 < np.linalg.norm(weights(house, 1)[:48] - before[:48]) < 0.15 * np.linalg.norm(before[:48])
    assert house.say("forget", 1, 0) == ["0"]
    house.run(MINUTE_MS)
    assert "board 0 is forgotten; samples withdrawn: 50" in house.logs[1]
    assert known(house, 1) == set()


@with_means
def test_a_second_replacement_waits_for_the_tally_of_the_first_predecessor(house: House) -> None:
    house.on(0, 1)
    for count in 12, 2:
        teach(house, 0, [0, 1], count)
        house.run(MINUTE_MS)
        house.say("erase", 0)
        house.on(0)
        house.run(10_000)
    house.say("erase", 0)
    house.say("group", 0, 1)
    house.on(0)
    for record in house.records(1):
        if record.kind == TALLY_RECORD and record.data[10:12] == bytes(2):  # Only those of board 0 itself arrive.
            house.say("inject", 0, (b"\3\0" + record.data).hex())
    teach(house, 0, [2], 1)
    house.run(5000)
    house.say("group", 0, 0)
    house.run(MINUTE_MS)
    house.say("forget", 1, 0)
    house.run(1000)
    assert f"board 0 is forgotten; samples withdrawn: {2 * 12 + 2 * 2 + 1}" in house.logs[1]


@with_means
def test_forgetting_does_not_use_up_the_versions(house: House) -> None:
    house.on(0, 1)
    teach(house, 0)
    house.run(MINUTE_MS)
    tally = next(record.data for record in house.records(1) if record.kind == TALLY_RECORD)
    body = tally[10:12] + struct.pack("<I", 2**31 - 1000) + tally[16:]
    (key,) = struct.unpack_from("<I", tally)
    house.say("inject", 1, (struct.pack("<HIIH", 3, key, zlib.crc32(body, key), 0) + body).hex())
    house.run(10_000)
    house.say("forget", 1, 0)
    house.run(10_000)
    teach(house, 0)
    house.run(MINUTE_MS)
    assert_all_know(house, [0, 1])
    assert not house.state(1).trouble


@with_means
def test_a_replaced_board_keeps_the_tallies_of_classes_that_have_no_room_for_predecessors(house: House) -> None:
    house.build("model.teachers=1")
    house.on(0, 1)
    teach(house, 0)
    house.run(MINUTE_MS)
    house.say("erase", 0)
    house.on(0)
    house.run(10_000)
    teach(house, 0, [1])
    house.run(MINUTE_MS)
    assert known(house, 1) == {0, 1, 2, 3}


@with_means
def test_the_marked_tallies_that_version_0_11_stored_keep_their_meaning(house: House) -> None:
    """Board 0 has inherited the classes 0 and 1, and has forgotten board 1, which taught class 2."""
    house.on(0)
    house.say("erase", 0)
    house.say("load", 0, (Path(__file__).parents[2] / "stored/tallies-marked-1.bin").read_bytes().hex())
    house.on(0)
    house.run(MINUTE_MS)
    assert (house.state(0).samples, known(house, 0)) == (1, {0, 1, 3})


@with_means
@pytest.mark.parametrize("asked", [0, 2])
def test_a_forgotten_teacher_leaves_the_means_and_the_weights_and_can_be_taught_again(house: House, asked: int) -> None:
    house.on(0, 1, 2)
    teach(house, 1)
    house.run(MINUTE_MS)
    before = weights(house, 2)
    for label in [0, 1, 2, 3] * 9:
        house.say("add", 0, label, house.make(3 - label).hex())
        house.run(100)
    house.run(MINUTE_MS)
    assert known(house, 2) == set()
    house.say("group", 0, 1)
    assert house.say("forget", asked, 0) == ["0"]
    house.run(5000)
    house.on(asked)
    house.say("group", 0, 0)
    house.run(2 * MINUTE_MS)
    assert house.state(0).samples == 0
    assert np.linalg.norm(weights(house, 2) - before) < 0.05 * np.linalg.norm(before)
    teach(house, 0)
    house.run(MINUTE_MS)
    assert house.state(0).samples == 12
    assert_all_know(house, range(3))


@pytest.mark.parametrize("house", ["bursts", "means"], indirect=True)
def test_a_forgotten_board_in_a_restart_loop_keeps_what_it_is_taught_afterwards(house: House) -> None:
    house.on(0, 1)
    for label in [0, 1, 2]:
        teach(house, 0, [label])
        house.run(1000)
        house.on(0)
    assert any("keeps its lessons to itself" in line for line in house.logs[0])
    assert house.say("forget", 1, 0) == ["0"]
    house.run(3000)
    taught = teach(house, 0, [1])
    house.run(3 * MINUTE_MS)
    assert sorted(house.samples(0)[0]) == sorted(taught)


def test_a_board_that_forgets_itself_also_removes_the_samples_that_are_set_aside(house: House) -> None:
    house.on(0)
    teach(house, 0)
    house.build('fleet.classes=["a", "misspelt", "c", "d"]')
    house.on(0)
    assert [label for label, _ in house.samples(0)[0]].count(ASIDE) == 3
    assert house.say("forget", 0, 0) == ["0"]
    taught = teach(house, 0, [2])
    house.build()
    house.on(0)
    assert sorted(house.samples(0)[0]) == sorted(taught)


def test_without_means_the_other_teachers_train_over_a_forgotten_one(house: House) -> None:
    house.on(0, 1)
    teach(house, 1)
    for label in [0, 1, 2, 3] * 9:
        house.say("add", 0, label, house.make(3 - label).hex())
        house.run(100)
    house.run(MINUTE_MS)
    assert known(house, 1) == set()
    assert house.say("forget", 1, 0) == ["0"]
    house.run(MINUTE_MS)
    assert house.state(0).samples == 0
    assert_all_know(house, [0, 1])
