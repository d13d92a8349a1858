"""What a node needs that learns without a PC: samples of its own, answers, and neighbours that come and go."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import numpy as np
import pytest

from gossamer.spec.constants import CORE_ERRORS, Pace, PolicyKind
from gossamer.spec.constants import MessageType as Type
from gossamer.spec.messages import Segment
from gossamer.spec.nn import Model, Network, forward
from tests.node.probe import FRAME, OK, STATE, Node, samples, words

SHARD = CORE_ERRORS["SHARD"][0]


def started(**changes: Any) -> Node:
    """Return a node that was welcomed and has nothing to learn from yet."""
    node = Node(words(**changes))
    assert node.start() == OK
    assert node.welcome() == OK
    node.take_raw()
    return node


@pytest.fixture
def node() -> Iterator[Node]:
    with started() as made:
        yield made


def told(weights: np.ndarray) -> bytes:
    """Return what a neighbour says whose policy is dpsgd."""
    return Segment(0, 32, 0, 1.0, 0.0, b"", weights.astype("<f4").tobytes()).pack()


@pytest.mark.long
def test_own_samples_teach_as_a_shard_does() -> None:
    """Without validation a shard is trained on in its own order: so the same samples must give the same bits."""
    x, y = samples(20, 100)
    with started(val_permille=0) as own, Node(words(val_permille=0)) as shard:
        shard.start()
        shard.ready([])
        assert own.own(x, y) == OK
        for round_ in range(2):
            own.train(round_)
            shard.train(round_)
            assert own.commit(round_).words["train_loss"] == shard.commit(round_).words["train_loss"]
        assert own.weights.tobytes() == shard.weights.tobytes()


def test_what_is_held_out_is_never_trained_on(node: Node) -> None:
    x, y = samples(20, 100)
    other = x.copy()
    other[3::5] = 0
    with started() as second:
        assert (node.own(x, y, range(3, 20, 5)), second.own(other, y, range(3, 20, 5))) == (OK, OK)
        node.train(0)
        second.train(0)
        assert node.weights.tobytes() == second.weights.tobytes()
        reports = [each.commit(0).words for each in (node, second)]
        assert [report["val_count"] for report in reports] == [4, 4]
        assert reports[0]["val_loss"] != reports[1]["val_loss"]


def test_samples_change_between_rounds_only(node: Node) -> None:
    x, y = samples(24, 7)
    assert node.own(x[:10], y[:10]) == OK
    assert node.control(Type.ROUND) == OK
    assert node.own(x, y) == STATE
    node.work()
    assert node.own(x, y) == STATE  # shared, not yet merged
    node.take_raw()
    node.commit(0)
    assert node.own(x, y) == OK
    node.train(1)


def test_wrong_samples_are_refused(node: Node) -> None:
    x, y = samples(25, 7)
    assert node.own(x, y) == SHARD  # the image allows 24
    assert node.own(x[:3], np.array([0, 1, 3], np.uint8)) == SHARD  # there are 3 classes


@pytest.mark.parametrize("labels", [[], [1], [2, 2, 2]])
def test_who_knows_less_than_two_classes_only_listens(labels: list[int]) -> None:
    """It takes what others say as it is: its own weights, which know nothing, count for nothing."""
    with started(policy=PolicyKind.DPSGD) as node:
        node.peers([1])
        before = node.weights
        assert node.own(samples(len(labels), 5)[0], np.array(labels, np.uint8)) == OK
        assert node.train(0) == []
        assert node.weights.tobytes() == before.tobytes()
        assert node.commit(0).words["messages_merged"] == 0
        assert node.weights.tobytes() == before.tobytes()
        assert node.train(1) == []
        better = np.arange(len(before), dtype=np.float32) / 8  # halves of these are exact
        assert node.data(1, Type.SEGMENT, told(better), 1) == OK
        assert node.commit(1).words["messages_merged"] == 1
        assert node.weights.tobytes() == better.tobytes()


def test_answers_are_of_the_last_committed_round_and_change_nothing() -> None:
    x, y = samples(20, 100)
    config = words()
    model = Model.from_words(config)
    with started() as asked, started() as left_alone:
        for node in (asked, left_alone):
            assert node.own(x, y) == OK
        for round_ in range(3):
            known = asked.weights
            assert asked.guess(x[0], update=True)[2:] == (round_, OK)
            assert asked.control(Type.ROUND, round_=round_) == OK
            more = True
            while more:
                more = asked.step()
                for i in range(3):
                    label, probability, rounds, _ = asked.guess(x[i])
                    values = x[i : i + 1].astype(np.float32) * np.float32(0.125) - np.float32(0.5)
                    logits = forward(Network(model), known[:, None], values[0][:, None, None])[:, 0, 0]
                    expected = np.exp(logits.astype(np.float64))
                    assert (label, rounds) == (int(logits.argmax()), round_)
                    assert probability == pytest.approx(expected.max() / expected.sum(), rel=1e-5)
            assert asked.guess(x[0], update=True)[3] == STATE  # these weights are half made
            asked.take_raw()
            asked.commit(round_)
            left_alone.train(round_)
            left_alone.commit(round_)
        assert asked.weights.tobytes() == left_alone.weights.tobytes()


def test_an_old_message_is_not_taken_again_after_others_came_and_went() -> None:
    with started(policy=PolicyKind.DPSGD, pace=Pace.FREE, peers_max=5) as node:
        node.peers([1, 3, 5])
        frames = [data for src in (1, 3, 5) for data in node.data_frames(src, Type.SEGMENT, told(node.weights), 0)]
        assert [node.frame(data) for data in frames] == [OK] * 3
        stay = {1, 3, 5}
        for peers in ([1, 2, 3, 4, 5], [2, 3, 5], [0xFF, 0x100, 3, 5], [3, 5], [1, 2, 3], [3]):
            node.peers(sorted(peers))
            stay &= set(peers)
            for src, data in zip((1, 3, 5), frames, strict=True):
                if src in stay:
                    before = node.counters()["replay"]
                    assert (node.frame(data), node.counters()["replay"]) == (FRAME, before + 1)
            for src in peers:  # what is new is taken of everybody
                assert node.data(src, Type.SEGMENT, told(node.weights), 0) == OK


def test_the_bytes_of_a_checkpoint_are_known_ahead(node: Node) -> None:
    node.own(*samples(20, 100))
    node.train(0)
    node.commit(0)
    assert len(node.slots[0] or node.slots[1]) == node.checkpoint_bytes
