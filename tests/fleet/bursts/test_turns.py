"""Teachers take turns and broadcast their weights (SPEC.md 16.15)."""

import itertools
from collections import Counter

import pytest

from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.burst_plan import broadcasts, burst_length, speakers
from gossamer.fleet.image.bursts import air_ms, burst_cautions
from gossamer.fleet.image.rules import rules_sources
from gossamer.fleet.replay.replay import replay
from gossamer.fleet.twin.boards import Air, build_board
from gossamer.spec.constants import HEADER_BYTES, MessageType, Trouble
from gossamer.spec.wire import Header
from tests.fleet.bursts.test_bursts import MINUTE_MS, assert_all_know, teach
from tests.fleet.sensors import APP, parts_of, write_fleet
from tests.fleet.sharing import ENVELOPE_BYTES, House
from tests.messages import mentions

EVERYBODY = 65534
REPEATED = 1 << 31
TALLY, WANT, PIECE = 3, 4, 5
LARGE = "model.layers=[12, 270, 4]"


@pytest.fixture
def house(tmp_path):
    made = House(tmp_path, "bursts", sanitize=False)
    made.say("tick", 50)
    yield made
    made.close()


def start(house, teachers, boards=None, tap=MessageType.SEGMENT):
    """Teach each teacher one class, the same as its neighbours in the order of the boards."""
    house.on(*range(boards or teachers))
    house.run(10_000)
    house.say("tap", int(tap))
    for board in range(teachers):
        teach(house, board, [4 * board // teachers], 4)


def tapped(house):
    """Return and forget the tapped frames. Those for one receiver are in the order in which they were sent."""
    frames = []
    for lines in house.logs.values():
        frames += [bytes.fromhex(line.split()[1]) for line in lines if line.startswith("frame ")]
        lines[:] = [line for line in lines if not line.startswith("frame ")]
    return frames


def heads(house):
    return [Header.of(frame) for frame in tapped(house)]


def run_until_training(house, board=0):
    for _ in range(60):
        if house.costs(board).rounds > 0:
            return
        house.run(500)
    pytest.fail("no burst has begun")


def warnings(house):
    return [line for lines in house.logs.values() for line in lines if not line.startswith("frame ")]


def test_twelve_teachers_send_as_much_per_round_as_three_and_then_fall_silent(house):
    start(house, 12, 13)
    house.run(MINUTE_MS)
    assert_all_know(house, range(13))
    sent = heads(house)
    assert {(head.dst, head.round) for head in sent} == {(EVERYBODY, 1)}
    # Four draws among four segments give at most 2.73 different ones on average. Each teacher has eight turns.
    rounds = min(house.costs(board).rounds for board in range(12))
    assert rounds == 40 and 2 * 3 * rounds < len(sent) < 2.9 * 3 * rounds
    shares = Counter(head.src for head in sent)
    assert len(shares) == 12 and max(shares.values()) < 2 * min(shares.values())
    assert house.traffic(10 * MINUTE_MS)[0] == 0 and not warnings(house)


def test_a_teacher_with_more_samples_gets_more_turns(house):
    start(house, 8)
    teach(house, 0, count=7)
    house.run(MINUTE_MS)
    shares = Counter(head.src for head in heads(house))
    # Its 32 of 60 samples give it a turn in every round, and each other one has about one in four.
    assert all(2.5 * shares[board] < shares[0] < 7 * shares[board] for board in range(1, 8))


@pytest.mark.parametrize(
    ("teachers", "options", "is_broadcast"),
    [
        (2, [], False),
        (3, [], True),
        (3, ["model.broadcast=false"], False),
        (2, ["policy.name=dpsgd"], False),
        (3, ["policy.name=dpsgd"], True),
        (5, ["policy.name=topk"], True),
        (4, ["policy.name=dpsgd", "fleet.peers=2"], False),
        (5, ["policy.name=epidemic"], False),
        (6, ["policy.name=epidemic"], True),
        (9, ["policy.name=epidemic", "model.broadcast=false"], False),
        (6, [f"fleet.links={[[0, board] for board in range(1, 6)]}"], False),
    ],
)
def test_which_fleets_broadcast(house, teachers, options, is_broadcast):
    assert broadcasts(house.build(*options), teachers) == is_broadcast
    start(house, teachers)
    house.run(35_000)
    assert {head.dst == EVERYBODY for head in heads(house)} == {is_broadcast} and not warnings(house)


@pytest.mark.parametrize(
    ("teachers", "options", "together"),
    [
        (4, ["policy.name=dpsgd"], 4),
        (4, ["policy.name=dpsgd", LARGE], 1),
        (7, ["policy.name=dpsgd", LARGE], 1),
        (2, [LARGE], 1),
    ],
    ids=["small", "all speak", "turns", "addressed"],
)
def test_teachers_send_one_after_another_if_an_inbox_cannot_hold_a_round(house, teachers, options, together):
    house.build(*options)
    start(house, teachers)
    run_until_training(house)
    tapped(house)
    senders = []
    for _ in range(100):
        house.run(100)
        senders.append({head.src for head in heads(house)})
    assert max(map(len, senders)) == together and set().union(*senders) == set(range(teachers))


def test_tallies_and_the_result_are_overheard(house):
    start(house, 1, 12, MessageType.BURST)
    teach(house, 0, [1, 2, 3], 4)
    house.run(MINUTE_MS)
    assert_all_know(house, range(12))
    kinds = Counter(frame[HEADER_BYTES + ENVELOPE_BYTES] for frame in tapped(house))
    assert (kinds[WANT], kinds[PIECE]) == (1, 1) and 0 < kinds[TALLY] < 11  # Eleven boards need each.


def test_only_the_board_in_the_door_repeats_and_each_frame_once(house):
    rooms = [range(4), range(4, 8)]
    house.confine([*({*room, 8} for room in rooms for _ in room), set(range(8))])
    start(house, 8, 9)
    house.run(MINUTE_MS)
    assert_all_know(house, range(9))
    sent = heads(house)
    first, again = ([(head.src, head.seq) for head in sent if head.round == mark | 1] for mark in (0, REPEATED))
    assert sorted(first) == sorted(again) and len(first) + len(again) == len(sent)
    assert house.present(0) == {1, 2, 3, 8} and not warnings(house)


def test_along_a_corridor_a_repeat_is_addressed_to_the_next_board(house):
    house.confine([{board - 1, board + 1} for board in range(6)])
    start(house, 6)
    house.run(2 * MINUTE_MS)
    assert_all_know(house, range(6))
    repeats = {(head.src, head.dst) for head in heads(house) if head.round & REPEATED}
    assert repeats == {(a, b) for a, b in itertools.permutations(range(6), 2) if abs(a - b) > 1}


def test_a_recorded_frame_is_neither_merged_nor_repeated(house):
    def is_taken(frame):
        house.heard(1)
        house.say("deliver", 1, frame.hex())
        repeats = [head for head in heads(house) if (head.src, head.seq) == (0, Header.of(frame).seq)]
        assert len(repeats) == (0 in house.heard(1))
        return bool(repeats)

    house.confine([{1}, {0, 2, 3}, {1, 3}, {1, 2}])
    start(house, 4)
    run_until_training(house)
    house.run(4000)
    known = next(frame for frame in tapped(house) if Header.of(frame).src == 0 and Header.of(frame).round == 1)
    house.say("group", 0, 1)
    house.run(4000)
    lost = [frame for frame in tapped(house) if Header.of(frame).src == 0 and Header.of(frame).round == 1]
    assert [is_taken(frame) for frame in (known, lost[0], lost[0])] == [False, True, False]
    house.say("group", 0, 0)
    house.run(MINUTE_MS)
    rounds = house.costs(1).rounds
    teach(house, 2, [0], 4)
    while house.costs(1).rounds < rounds + 2:
        house.run(500)
    tapped(house)
    assert not is_taken(lost[1])  # It has never come, but belongs to the burst before.


@pytest.mark.parametrize("failing", [2, 7], ids=["member", "leader"])
def test_the_others_agree_if_a_teacher_fails_during_the_burst(house, failing):
    start(house, 8)
    run_until_training(house)
    house.run(3000)
    house.say("off", failing)
    house.run(2 * MINUTE_MS)
    others = [board for board in range(8) if board != failing]
    assert_all_know(house, others)
    assert max(head.round for head in heads(house)) == 2
    assert not any(house.state(board).trouble for board in others)


@pytest.mark.parametrize("cut_ms", [15_000, MINUTE_MS], ids=["until-the-last-rounds", "beyond-the-burst"])
def test_rooms_that_are_cut_off_from_each_other_repeat_the_burst(house, cut_ms):
    start(house, 8)
    run_until_training(house)
    for board in range(4):
        house.say("group", board, 1)
    house.run(cut_ms)
    if cut_ms == MINUTE_MS:  # The room without the leader does so by itself.
        assert {head.src for head in heads(house) if head.round == 2} == set(range(8))
    for board in range(4):
        house.say("group", board, 0)
    house.run(2 * MINUTE_MS)
    assert_all_know(house, range(8))
    assert cut_ms == MINUTE_MS or max(head.round & ~REPEATED for head in heads(house)) == 2


@pytest.mark.long
def test_a_board_hears_more_than_64_teachers_in_the_course_of_its_life(house):
    house.on(0)
    house.say("tap", int(MessageType.SEGMENT))
    teach(house, 0)
    for first in range(1, 73, 8):
        generation = set(range(first, first + 8))
        house.on(*generation)
        for board in generation:
            teach(house, board, [board % 4], 2)
        house.run(MINUTE_MS + 30_000)
        for board in generation:
            house.say("off", board)
    assert max(head.round for head in heads(house)) == 9  # Had it not heard them, bursts would have been repeated.


def test_corrections_on_all_boards_at_once_do_not_flood_the_channel(house):
    start(house, 16)
    house.run(MINUTE_MS)
    tapped(house)
    rounds = house.costs(0).rounds
    for board in range(16):
        assert house.say("add", board, (board + 1) % 4, house.make(board % 4).hex()) == ["0"]
    house.run(MINUTE_MS)
    per_round = len(heads(house)) / (house.costs(0).rounds - rounds)
    assert 3.5 * 2.73 < per_round < 7 * 2.73


def test_one_board_with_links_makes_all_address_their_frames_and_say_so(house):
    """Only board 8 hears board 9, so the others have to learn of it from a route."""
    house.confine([set(range(9))] * 8 + [set(range(10)), {8}])
    house.build("fleet.links=[[8, 9]]")
    house.on(9)
    house.build()
    start(house, 9)
    house.run(2 * MINUTE_MS)
    assert_all_know(house, range(10))
    assert EVERYBODY not in {head.dst for head in heads(house)}
    assert mentions(house.logs[0], "9 teachers", "fleet.links") and not house.state(0).trouble & Trouble.NONSENSE


@pytest.mark.long
@pytest.mark.parametrize("teachers", [64, 65])
def test_boards_say_so_beyond_64_teachers(house, teachers):
    house.say("tick", 100)
    start(house, teachers)
    house.run(2 * MINUTE_MS)
    assert_all_know(house, range(teachers))
    assert any("more than 64 boards" in line for line in warnings(house)) == (teachers > 64)


@pytest.mark.parametrize(
    ("boards", "options", "words"),
    [
        (64, [], None),
        (65, [], "at most 64 teachers"),
        (8, ["fleet.links=[[0, 1]]"], None),
        (9, ["policy.name=local"], None),
        (9, ["fleet.links=[[0, 1]]"], "with fleet.links"),
    ],
)
def test_the_build_warns_of_too_many_teachers(house, boards, options, words):
    said = [line for line in burst_cautions(house.build(*options), boards) if "teachers" in line]
    assert [words in line for line in said] == ([True] if words else [])


def test_the_predicted_burst_has_the_airtime_of_three_teachers_and_eight_turns_for_each(house):
    assert burst_length(house.fleet, 50, 48, 12)[1:] == (40, 18_000)
    assert burst_length(house.fleet, 50, 1500, 32)[1:] == (240, 20 * 12 * 3 * 31)  # A broadcast takes 61 %.
    assert burst_length(house.fleet, 50, 1500, 64)[1:] == (240, 20 * 12 * 3 * 50)
    assert [burst_length(house.fleet, 500, 1500, teachers).all_rounds for teachers in (24, 25)] == [2 * 20, 4 * 20]
    assert speakers(house.build("model.burst_rounds=10"), 64) == 7
    assert [speakers(house.build("policy.name=dpsgd"), teachers) for teachers in (5, 6)] == [5, 3]


RULES = """from gossamer.rules import Rules, kept, u32


class ToEach(Rules):
    def share(self):
        self.pack(1.0)
        for place in range(self.peers):
            self.send(place)


class Counting(Rules):
    counts = kept(u32, 0, "peers")

    def share(self):
        self.counts[0] += 1
        self.pack(1.0)
        self.send(0)
"""


@pytest.mark.long
@pytest.mark.parametrize("name", ["ToEach", "Counting"])
def test_a_rule_broadcasts_each_message_once_unless_it_tells_its_peers_apart(name, tmp_path):
    def note(frame):
        if frame[1] == MessageType.SEGMENT:
            sent.add(Header.of(frame))
        return [frame]

    sent = set()
    file = write_fleet(tmp_path / "fleet", 20, range(6), boards=6, lessons=2)
    (file.parent / "mine.py").write_text(RULES)
    options = ["model.bursts=true", f"policy.name=mine.py:{name}"]
    _, image, *others = parts_of(file, tmp_path / "run", *options)
    fleet = load_fleet(file, options)
    with Air(build_board(APP, rules_sources(fleet, image)), image, *others) as air:
        air.fate = note
        list(air.run(70_000))
    receivers = Counter(head.dst for head in sent if head.fragment == 0)
    if name == "ToEach":
        assert list(receivers) == [EVERYBODY] and 2 * 20 < receivers[EVERYBODY] / max(h.round for h in sent) < 4 * 20
    else:
        assert receivers and EVERYBODY not in receivers
    assert any("tells its peers apart" in line for line in burst_cautions(fleet, 9)) == (name == "Counting")
    assert [board.difference for board in replay(FleetFolder.read(tmp_path / "run"))] == [None] * 6


@pytest.mark.long(after=1)
@pytest.mark.parametrize(("teachers", "rounds"), [(12, 20), (13, 60)])
def test_a_burst_with_long_rounds_grows_if_a_teacher_would_get_fewer_than_four_turns(house, teachers, rounds):
    assert 925 < 3 * 0.615 * air_ms(house.build("model.layers=[12, 240, 4]", "policy.bits=16")) <= 3700 / 3
    start(house, teachers)
    teach(house, 0, count=35)
    house.run(100_000)
    assert min(house.costs(board).rounds for board in range(teachers)) == rounds
