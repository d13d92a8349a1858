"""When a silent node is asked again or lost, what is passed over meanwhile, and how a round's frames are confirmed."""

import math
from dataclasses import replace

import pytest

from gossamer.errors import NodeLostError
from gossamer.link.dialogue import Dialogue, Patience
from gossamer.link.exchange import Delivery, Exchange
from gossamer.spec.constants import MessageType
from gossamer.spec.messages import Done, Hello
from gossamer.spec.settings import Settings
from gossamer.spec.wire import Frame, pack_frame
from tests.link.timed import TimedLine
from tests.link_fakes import KEY, FakeNode, small_job
from tests.messages import mentions

ROUND, DONE, SEGMENT, PULL = MessageType.ROUND, MessageType.DONE, MessageType.SEGMENT, MessageType.PULL


class Talk:
    """Three welcomed nodes. `lost` has the time and the error of each loss."""

    def __init__(self, job, patience, **changes):
        self.nodes = [FakeNode(node, job, lambda *_: (), peers=[()]) for node in range(3)]
        self.line, self.lost, self.said = TimedLine(self.nodes), {}, []
        self.settings, self.clock = replace(Settings.from_words(job.config), **changes), self.line.clock
        self.dialogue = Dialogue(
            self.settings, self.line, KEY, patience, self.line.clock_s, self.note, say=self.said.append
        )
        for node in self.dialogue.listen(range(3), MessageType.HELLO, Hello.parse):
            self.dialogue.welcome(node, 0)
        self.line.sent.clear()

    def note(self, error):
        self.lost |= dict.fromkeys(error.nodes, (self.clock.passed_s, str(error)))

    def ask(self, *answers_s, is_work=True):
        self.line.answer_s = {(node, ROUND): time_s for node, time_s in enumerate(answers_s)}
        return self.dialogue.ask(ROUND, dict.fromkeys(range(3), b""), DONE, Done.parse, is_work=is_work)

    def exchange(self, window_frames=None):
        return Exchange(self.settings, self.dialogue, window_frames, self.line.clock_s, self.said.append)

    def types_to(self, node):
        return [frame[1] for _, to, frame in self.line.sent if to == node]


@pytest.fixture(scope="module")
def job(tmp_path_factory):
    return small_job(tmp_path_factory.mktemp("job"), nodes=3)


def data(seq, dst=0, type_=SEGMENT, fragment=0, fragments=1):
    return pack_frame(Frame(type_, 2, dst, 0, seq, b"?", fragment, fragments), KEY)


@pytest.mark.parametrize(
    ("work_s", "is_work", "other_s", "first_s"), [(1, True, 0, 11), (1, True, 6, 16), (7, False, 6, 10)]
)
def test_work_and_the_answers_of_others_put_off_the_second_question(job, work_s, is_work, other_s, first_s):
    talk = Talk(job, Patience(10.0, 3, work_s))
    assert talk.ask(math.inf, other_s, is_work=is_work).keys() == {1, 2}
    assert talk.line.times_s(0, ROUND) == [0, first_s, first_s + 10]
    assert talk.lost[0][0] == first_s + 20
    assert mentions(talk.lost[0][1], "10 s", "3 times", "1 s for computing") == is_work


def test_a_node_that_sends_data_is_not_silent(job):
    talk = Talk(job, Patience(10.0, 2))
    talk.clock.after(8, lambda: talk.nodes[0].say(SEGMENT, b"?", 2))
    talk.ask(math.inf, math.inf)
    assert [talk.line.times_s(node, ROUND) for node in range(2)] == [[0, 18], [0, 10]]
    assert [talk.lost[node][0] for node in range(2)] == [28, 20]


@pytest.mark.parametrize(("awake_s", "lost_s"), [(10.25, 10.25), (11, 13), (15, 20), (25, 35)])
def test_a_coordinator_that_was_held_up_reads_as_long_again_but_from_two_seconds_to_its_patience(job, awake_s, lost_s):
    talk = Talk(job, Patience(10.0))
    talk.clock.after(9, lambda: setattr(talk.clock, "passed_s", awake_s))
    talk.ask(math.inf)
    assert talk.lost[0][0] == lost_s


def test_a_long_wait_is_reported_whenever_it_has_doubled(job):
    talk = Talk(job, Patience(200.0))
    talk.clock.after(1, lambda: talk.nodes[1].say(SEGMENT, bytes(3500), 2))
    talk.ask(0, 150)
    assert len(talk.said) == 3 and not talk.lost
    assert all(mentions(talk.said[at], "1 of 3", f"{30 << at} s", "node 1", "3 KB") for at in range(3))


def test_only_the_first_sound_answer_of_this_round_counts(job):
    talk = Talk(job, Patience(10.0))
    node, other = talk.nodes[:2]
    for _ in range(3):
        node.round = 1
        node.say(DONE, Done(0, 7, 7).pack())
        node.say(SEGMENT, b"stale", 1)
        node.round = 0
        node.say(MessageType.METRICS, Done(0, 8, 8).pack())
        node.say(DONE, b"?")
        node.say(DONE, Done(0, 9, 9).pack(), dst=1)
        other.say(DONE, bytes(1500))
        del other.out[-2]
    node.say(DONE, Done(0, 1, 2).pack())
    assert talk.ask(0, 1)[0] == Done(0, 1, 2)
    assert talk.dialogue.dropped == {"stale": 3, "malformed": 3, "peer": 3, "reassembly": 3}


def test_each_reason_why_a_lost_node_cannot_start_is_said_once(job):
    talk = Talk(job, Patience())
    talk.dialogue.lose(NodeLostError([1], "it ended"))
    talk.nodes[1].fail(0, "last words")
    for reason in ("no flash", "no flash", "no memory"):
        talk.dialogue.idle(1.0)
        talk.nodes[1] = FakeNode(1, job, lambda *_: ())
        talk.nodes[1].fail(0, reason)
    talk.dialogue.idle(1.0)
    assert len(talk.said) == 2 and mentions("".join(talk.said), "node 1", "no flash", "node 1", "no memory")


@pytest.mark.parametrize(("segments", "limit_bytes"), [(1, 16 << 20), (400, 8 * 3 * 400 * 4 * 650)])
def test_a_flood_is_eight_times_the_most_that_a_policy_sends_and_at_least_16_mib(job, segments, limit_bytes):
    talk = Talk(job, Patience(), segments=segments)
    frame = pack_frame(Frame(SEGMENT, 2, 0, 0, 1, bytes(60_000)), KEY)
    for count, lost in (limit_bytes // len(frame), set()), (1, {2}):
        talk.nodes[2].out += [frame] * count
        talk.dialogue.idle(1.0)
        assert talk.lost.keys() == lost


@pytest.mark.parametrize(("has_slices", "type_", "after_gap"), [(0, SEGMENT, 0), (1, SEGMENT, 1), (1, PULL, 0)])
def test_a_node_owes_no_receipt_for_copies_nor_for_fragments_after_a_gap(job, has_slices, type_, after_gap):
    """SPEC.md 9.3."""
    exchange = Talk(job, Patience(), independent_frames=bool(has_slices)).exchange()
    arriving = (0, False), (0, True), (1, True), (1, False), (2, True), (4, True), (5, True)
    exchange.deliver((data(10 + at, 0, type_, at, 6), 0, is_whole) for at, is_whole in arriving)
    assert exchange.delivered_to(0)[0].counts == [0, 1, 1, 0, 1, after_gap, after_gap]


def test_each_window_but_the_last_is_confirmed_and_a_missing_frame_loses_its_node(job):
    talk = Talk(job, Patience())
    talk.line.answer_s = {(0, ROUND): 5}
    frames = [(data(seq, node), node, True) for node, count in enumerate((7, 4, 6)) for seq in range(count)]
    frames[-3] = frames[-3][0][:-1], 2, True  # The line damages the fourth frame for node 2.
    talk.exchange(window_frames=2).deliver(frames)
    window = [SEGMENT, SEGMENT, ROUND]
    assert [talk.types_to(node) for node in range(3)] == [[*window * 3, SEGMENT], (window * 2)[:-1], window * 2]
    assert talk.lost.keys() == {2} and mentions(talk.lost[2][1], "1 of the 4")
    assert len(talk.said) == 1 and mentions(talk.said, "4 of 7")  # after 10 s


def test_a_repeated_round_has_one_sync_between_the_pulls_and_the_segments(tmp_path):
    talk = Talk(small_job(tmp_path, nodes=3, policy={"name": "segmented_gossip"}), Patience())
    talk.exchange().repeat({0: b""}, {0: [Delivery([data(1, type_=PULL)], [True]), Delivery([data(2)], [True])]})
    assert talk.types_to(0) == [ROUND, PULL, MessageType.SYNC, SEGMENT]
