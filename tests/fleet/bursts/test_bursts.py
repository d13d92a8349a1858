"""Fleets that learn in bursts reach every board, survive faults, and come to rest (SPEC.md 16)."""

from __future__ import annotations

import struct
import zlib

import numpy as np
import pytest

from gossamer.spec.constants import HEADER_BYTES, MessageType, Trouble
from tests.builds import both_builds
from tests.fleet.sharing import BURSTS, ENVELOPE_BYTES, House

pytestmark = both_builds

CLASSES = range(4)
MINUTE_MS = 60_000
ROUNDS = 20  # of one burst, with those that only share
TALLY_RECORD = 34
BURSTS_RECORD = 35
CONVOLUTION = (
    "model.input=[12, 1, 1]",
    'model.layers=[{ kind = "conv", filters = 4, kernel = [3, 1], activation = "relu" }, { kind = "flatten" },'
    ' { kind = "dense", width = 4 }]',
)
both_modes = pytest.mark.parametrize("house", BURSTS, indirect=True)


@pytest.fixture
def house(request, sanitize, tmp_path):
    made = House(tmp_path, getattr(request, "param", "means"), sanitize=sanitize)
    made.say("tick", 100)
    made.say("air", 10, 5, 100, 1)
    yield made
    made.close()


def teach(house, board, classes=CLASSES, count=3):
    return [house.teach(board, label) for label in classes for _ in range(count)]


def known(house, board):
    """Return the classes of which a board gets nine of ten new windows right."""
    guesses = {label: [house.show(board, house.make(label)) for _ in range(10)] for label in CLASSES}
    house.run(100)
    return {label for label in CLASSES if sum(bool(one.round) and one.label == label for one in guesses[label]) >= 9}


def assert_all_know(house, boards, classes=CLASSES):
    assert len({house.state(board).weights for board in boards}) == 1
    assert [known(house, board) for board in boards] == [set(classes)] * len(boards)


@both_modes
@pytest.mark.parametrize(("boards", "minutes"), [(8, 1), (32, 3)])
def test_one_teacher_reaches_all_boards(house, boards, minutes):
    house.on(*range(boards))
    teach(house, 0)
    house.run(minutes * MINUTE_MS)
    assert_all_know(house, range(boards))


@pytest.mark.parametrize("house", ["bursts"], indirect=True)
def test_a_late_lesson_replaces_any_burst_but_the_first(house):
    def rounds_with_a_late_lesson():
        before = house.costs(0).rounds
        teach(house, 0, [0, 1])
        teach(house, 1, [2, 3])
        while house.costs(0).rounds == before:
            house.run(100)
        teach(house, 0, [0], 1)
        house.run(21_000)  # A burst takes 20 steps of 0.9 s, and the untaught board then fetches its result.
        answers = house.show(2, house.make(0)).round > 0
        house.run(MINUTE_MS)
        return answers, house.costs(0).rounds - before

    house.say("air", 10, 0, 0, 1)
    house.on(0, 1, 2)
    house.run(3000)
    answers, rounds = rounds_with_a_late_lesson()
    assert answers and rounds - 2 * ROUNDS in (0, 1, 2)  # Adopting the leader's result counts as a round.
    assert ROUNDS < rounds_with_a_late_lesson()[1] < 2 * ROUNDS - 4
    assert_all_know(house, range(3))


def test_means_answer_within_seconds_as_the_nearest_mean(house):
    house.on(0, 1)
    house.run(1000)
    rows = np.array([list(features) for _, features in teach(house, 0, count=1)])
    house.run(5000)
    windows = house.draw.integers(60, 200, (50, 12), np.uint8)
    nearest = np.square(windows[:, None] - rows).sum(2).argmin(1)
    assert house.costs(1).rounds == 0
    assert [house.show(1, window.tobytes()).label for window in windows] == nearest.tolist()


@pytest.mark.parametrize(("held_out", "most"), [(0, None), (0.999, 1)])
def test_means_are_pooled_from_the_training_samples_of_all_boards(house, held_out, most):
    """A board never holds out its first sample of a class. The formulas are those of SPEC.md 16.2 and 16.3."""
    house.build(f"fleet.held_out={held_out}")
    house.on(0, 1, 2)
    house.run(1000)
    counts, sums = np.zeros((4, 1), int), np.zeros((4, 12), int)
    for board in 0, 1:
        for label in CLASSES:
            rows = [list(features) for _, features in teach(house, board, [label], 1 + label + 2 * board)][:most]
            counts[label] += len(rows)
            sums[label] += len(rows) * ((len(rows) // 2 + np.sum(rows, 0)) // len(rows))
    house.run(9000)  # The last tallies are published after 6 s, and the burst begins 10 s after them at the latest.
    means = (counts // 2 + sums) // counts
    anchors = (means - (counts * means).sum(0) / counts.sum()) / 32
    assert np.frombuffer(house.state(2).weights, np.float32)[:48] == pytest.approx(anchors.ravel(), abs=1e-5)


@pytest.mark.parametrize("house", ["bursts"], indirect=True)
def test_the_optimizer_starts_again_with_each_burst(house):
    """Only Adam's first step moves each weight by exactly the learning rate."""
    adam = "train.optimizer=adam", "train.lr=0.01", "train.local_steps=1", "schedule.policy=constant"
    house.build("model.layers=[12, 4]", "model.burst_rounds=1", *adam)
    house.on(0)
    results = []
    for _ in range(3):
        teach(house, 0)
        house.run(MINUTE_MS)
        results.append(np.frombuffer(house.state(0).weights, np.float32))
    assert np.abs(np.diff(results, axis=0)) == pytest.approx(0.01, rel=0.01)


def test_training_from_means_finds_the_discriminant_of_all_boards(house):
    """Each board's samples scatter in another direction, so no board could find it alone."""
    house.on(0, 1, 2)
    x, y = [], []
    for board in range(3):
        direction = house.draw.normal(0, 22, 12)
        for label in [*CLASSES] * 12:
            row = np.clip(np.frombuffer(house.make(label), np.uint8) + house.draw.normal() * direction, 0, 255)
            x.append(row.astype(np.uint8))
            y.append(label)
            house.say("add", board, label, x[-1].tobytes().hex())
            house.run(100)
    house.run(MINUTE_MS)
    x, y = np.array(x) / 32 - 4, np.array(y)
    means = np.array([x[y == label].mean(0) for label in CLASSES])
    residuals, anchors = x - means[y], means - x.mean(0)
    wanted = (len(x) + 50) * np.linalg.solve(residuals.T @ residuals + 50 * np.eye(12), anchors.T).T
    found = np.frombuffer(house.state(2).weights, np.float32)[:48].reshape(4, 12)
    untrained = (len(x) + 50) / 50 * anchors
    assert np.linalg.norm(found - wanted) < 0.15 * np.linalg.norm(untrained - wanted)


@both_modes
def test_boards_with_one_class_each_learn_all(house):
    house.on(*CLASSES)
    for board in CLASSES:
        teach(house, board, [board], 5)
    house.run(MINUTE_MS)
    assert_all_know(house, CLASSES)


@both_modes
def test_each_teacher_weighs_as_its_share_of_the_samples(house):
    def weights_sent_to(board):
        frames = [bytes.fromhex(line.split()[1]) for line in house.logs[board] if line.startswith("frame ")]
        return {struct.unpack_from("<4xf", frame, HEADER_BYTES + ENVELOPE_BYTES)[0] for frame in frames}

    house.build("fleet.held_out=0")  # Without validation, a board's success is 1.
    house.say("tap", int(MessageType.SEGMENT))
    house.on(0, 1)
    teach(house, 0, count=3)
    teach(house, 1, count=1)
    house.run(MINUTE_MS)
    assert (weights_sent_to(1), weights_sent_to(0)) == ({12 / 16}, {4 / 16})


@both_modes
def test_the_board_with_the_most_lessons_leads_however_much_background_another_has(house):
    house.build("fleet.background='a'")
    house.on(0, 1, 2)
    for _ in range(1200):
        house.show(2, house.make(0))
        house.run(500)
    teach(house, 0, [1, 2, 3], 1)
    teach(house, 1, [1, 2, 3], 2)
    teach(house, 2, [1])
    house.run(MINUTE_MS)
    assert house.state(2).samples > house.state(1).samples == 6
    for board in range(3):
        *_, stored = (record.data for record in house.records(board) if record.kind == BURSTS_RECORD)
        assert struct.unpack_from("<4xI", stored) == (6 * 65_536 + 1,), "the rank of SPEC.md 16.5"


@both_modes
def test_untaught_boards_relay_between_teachers_that_are_not_linked(house):
    house.build("fleet.links=[[0, 1], [1, 2], [2, 3]]")
    house.on(0, 1, 2, 3)
    teach(house, 0, [0, 1], 5)
    teach(house, 3, [2, 3], 5)
    house.run(MINUTE_MS)
    assert_all_know(house, range(4))


@pytest.mark.parametrize(
    ("house", "options"),
    [("means", ()), ("means", ["policy.name=dpsgd"]), ("bursts", ()), ("bursts", CONVOLUTION)],
    indirect=["house"],
)
def test_classes_outlive_their_teacher_and_a_later_one_is_added(house, options):
    house.build(*options)
    house.on(0, 1)
    teach(house, 0, [0, 1, 2], 5)
    house.run(MINUTE_MS)
    house.say("off", 0)
    house.on(1, 2)
    house.run(20_000)
    assert_all_know(house, [1, 2], [0, 1, 2])
    for _ in range(3):
        teach(house, 2, [0])
        house.run(MINUTE_MS)
    assert_all_know(house, [1, 2], [0, 1, 2])
    house.on(0)
    house.say("clock", 7 * 86_400_000)
    house.run(MINUTE_MS)
    teach(house, 1, [3], 5)
    house.run(MINUTE_MS)
    assert_all_know(house, [0, 1, 2])


@pytest.mark.parametrize("house", ["bursts"], indirect=True)
def test_an_heir_keeps_the_classes_of_a_lost_teacher(house):
    def rows():
        return np.frombuffer(house.state(1).weights, np.float32)[:48].reshape(4, 12)

    house.build("model.layers=[12, 4]")
    house.on(0, 1)
    teach(house, 0)
    house.run(MINUTE_MS)
    house.say("off", 0)
    before = rows()
    teach(house, 1, [0, 1])
    house.run(MINUTE_MS)
    assert (rows() != before).any(1)[:2].all()
    assert_all_know(house, [1])


@both_modes
def test_an_erased_teacher_gets_its_classes_back(house):
    house.on(0, 1)
    teach(house, 0)
    house.run(MINUTE_MS)
    house.say("erase", 0)
    house.on(0)
    house.run(MINUTE_MS)
    assert_all_know(house, [0, 1])


def test_means_outlive_their_teacher_and_a_new_class_in_the_image(house):
    house.build("fleet.classes=['a', 'b', 'c']")
    house.on(0, 1)
    teach(house, 0, [0, 1, 2])
    house.run(MINUTE_MS)
    house.say("off", 0)
    house.build()
    house.on(1)
    teach(house, 1, [3])
    house.run(MINUTE_MS)
    assert_all_know(house, [1])


@both_modes
@pytest.mark.parametrize("cut", [[0], [1], [0, 1, 2]], ids=["leader", "member", "all"])
def test_a_power_cut_in_the_middle_of_a_burst(house, cut):
    house.on(0, 1, 2)
    teach(house, 0, [0, 1], 6)
    teach(house, 1, [2, 3], 5)
    house.run(19_000)
    assert 0 < house.costs(0).rounds < ROUNDS
    house.on(*cut)
    house.run(90_000)
    assert_all_know(house, range(3))


@both_modes
def test_lessons_during_a_burst_and_on_a_board_that_is_away(house):
    house.on(0, 1, 2)
    house.say("group", 2, 1)
    teach(house, 0, [0, 1], 5)
    teach(house, 1, [0])
    teach(house, 2, [0, 3], 5)
    house.run(17_000)
    assert 0 < house.costs(1).rounds < ROUNDS
    teach(house, 1, [2], 5)
    house.run(MINUTE_MS)
    assert_all_know(house, [0, 1], [0, 1, 2])
    house.say("group", 2, 0)
    house.run(3 * MINUTE_MS)
    assert_all_know(house, range(3))


@pytest.mark.parametrize("house", ["bursts"], indirect=True)
@pytest.mark.parametrize("every_ms", [3000, 12_000])
def test_endless_lessons_do_not_keep_results_from_coming(house, every_ms):
    house.on(0, 1, 2)
    teach(house, 0)
    for number in range(100_000 // every_ms):
        house.teach(number % 2, number % 4)
        house.run(every_ms)
    assert known(house, 2) == set(CLASSES)


@both_modes
def test_an_undone_lesson_leaves_all_boards(house):
    house.on(0, 1)
    teach(house, 0, [0, 1, 2], 5)
    house.say("add", 0, 3, house.make(0).hex())
    house.run(MINUTE_MS)
    assert house.say("undo", 0) == ["0"]
    house.run(MINUTE_MS)
    assert house.state(0).samples == 15
    assert all(house.show(1, house.make(0)).label == 0 for _ in range(50))


@both_modes
def test_an_idle_fleet_hardly_sends_and_never_writes(house):
    house.on(*range(6))
    teach(house, 0)
    teach(house, 1)
    house.run(5 * MINUTE_MS)
    before = house.costs(0)
    house.run(60 * MINUTE_MS)
    after = house.costs(0)
    assert (after.rounds, after.flash_writes) == (before.rounds, before.flash_writes)
    assert 24 * (after.sent_bytes - before.sent_bytes) < 1_000_000


@pytest.mark.long
@both_modes
def test_a_background_class_is_learned_and_lets_the_fleet_rest(house):
    def live(seconds):
        for _ in range(2 * seconds):
            for board in range(2):
                house.show(board, house.make(0))
            house.run(500)

    house.build("fleet.background='a'")
    house.on(0, 1)
    live(120)
    teach(house, 0, [1, 2, 3])
    live(600)
    before = house.costs(1)
    live(600)
    assert house.costs(1).rounds == before.rounds and house.costs(1).flash_writes <= before.flash_writes + 4
    assert_all_know(house, [0, 1])


@pytest.mark.parametrize("is_taught_again", [False, True])
def test_a_restart_loop_does_not_keep_the_fleet_awake(house, is_taught_again):
    def restart(times):
        for _ in range(times):
            house.say("nonce", 1)
            house.on(1)
            teach(house, 1, [3], int(is_taught_again))
            house.run(14_000)

    house.on(0, 1)
    teach(house, 0, [0, 1, 2])
    teach(house, 1, [3])
    restart(15)
    before = house.costs(0)
    restart(15)
    assert house.costs(0)[::2] == before[::2]
    assert "check its power supply" in house.logs[1][-1]
    house.run(3 * MINUTE_MS)
    assert house.state(1).samples == 3 + 30 * is_taught_again
    assert_all_know(house, [0, 1])


def offer(house, board, value, parameters, crc_error=0):
    """Let a stranger with the key offer and send weights that outrank all others."""
    weights = np.full(parameters, value, "<f4").tobytes()
    crc = zlib.crc32(weights) ^ crc_error
    result = struct.pack("<6IQ", 2**29, 0, crc, 0, 0, 0, 0)
    house.say("inject", board, (struct.pack("<BBHIIIQ", 1, 0, 0, 2**32 - 1, 0, 0, 0) + result + bytes(17)).hex())
    house.say("inject", board, (struct.pack("<BBHII", 5, 0, 947, crc, 0) + weights).hex())
    house.run(1000)


@both_modes
@pytest.mark.parametrize("value", [np.nan, np.inf, 1e9])
def test_absurd_weights_are_refused_and_named(house, value):
    house.on(0, 1)
    teach(house, 0)
    house.run(MINUTE_MS)
    offer(house, 1, value, house.fleet.rules.network.parameters)
    assert house.state(1).trouble == Trouble.NONSENSE
    assert any("board 199" in line and "policy.max_norm" in line for line in house.logs[1])
    assert_all_know(house, [0, 1])


@pytest.mark.parametrize("house", ["bursts"], indirect=True)
@pytest.mark.parametrize("crc_error", [0, 1])
def test_weights_are_adopted_only_if_they_have_their_crc(house, crc_error):
    house.on(0, 1)
    teach(house, 0)
    house.run(MINUTE_MS)
    offer(house, 1, 0.5, house.fleet.rules.network.parameters, crc_error)
    assert (np.frombuffer(house.state(1).weights, np.float32) == 0.5).all() == (crc_error == 0)


@pytest.mark.parametrize("house", [*BURSTS, "examples"], indirect=True)
def test_nothing_is_learned_from_messages_that_the_cipher_refuses(house):
    house.say("mistag", 0, 1)
    house.on(0, 1)
    teach(house, 0)
    house.run(MINUTE_MS)
    assert (known(house, 0), known(house, 1)) == (set(CLASSES), set())
    house.say("mistag", 0, 0)
    house.run(2 * MINUTE_MS)
    assert_all_know(house, [0, 1])


def test_a_tally_with_an_absurd_count_or_a_wrong_crc_is_refused(house):
    house.on(0, 1)
    teach(house, 0)
    house.run(MINUTE_MS)
    (key,) = struct.unpack_from("<I", next(one.data for one in house.records(1) if one.kind == TALLY_RECORD))
    before = house.state(1).weights
    for count, crc_error, is_refused in (65_535, 0, True), (1, 1, True), (1, 0, False):
        body = struct.pack("<HIIHBB", 199, 1, 1, count, 0, 0) + bytes([160] * 12)
        house.say("inject", 1, (struct.pack("<HIIH", 3, key, zlib.crc32(body, key) ^ crc_error, 0) + body).hex())
        house.run(1000)
        assert (house.state(1).weights == before) == is_refused
    assert house.state(1).trouble == Trouble.NONSENSE


def test_more_teachers_than_there_is_room_for(house):
    house.build("model.teachers=2")
    house.on(*range(4))
    for board in 3, 2, 1, 0:
        teach(house, board)
        house.run(5000)
    house.run(2 * MINUTE_MS)
    assert_all_know(house, range(4))
    assert [any("model.teachers" in line for line in house.logs[board]) for board in range(4)] == [0, 0, 1, 1]
    assert house.traffic(MINUTE_MS)[0] == 0


def test_the_policy_local_shares_no_means(house):
    house.build("policy.name=local")
    house.on(0, 1)
    teach(house, 0)
    assert house.run(MINUTE_MS) == 0
    assert (known(house, 0), known(house, 1)) == (set(CLASSES), set())


@both_modes
def test_mangled_messages_lose_no_sample(house):
    house.on(0, 1, 2)
    taught = teach(house, 0)
    teach(house, 1)
    for _ in range(40):
        house.run(1000)
        house.say("attack", 0, 200)
    assert house.samples(0)[0] == sorted(taught)
