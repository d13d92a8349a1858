"""Slices (SPEC.md 10.6), written here bit by bit from the text: what a node merges of them, and what it refuses."""

import itertools
import random
import struct

import numpy as np
import pytest

from gossamer.spec.constants import Pace, PolicyKind, Robust, Unit
from gossamer.spec.settings import Settings
from gossamer.spec.slices import cut_slices
from gossamer.spec.units import Units
from tests.node.probe import FRAME, OK, Node, words
from tests.node.test_node_fuzz import P, damage, data_frame, dropped, opened, segment

MTU = 86
ROOM = MTU - 22 - 16
GIST = {"frames": 1, "mtu": MTU, "segments": 1, "success": 1}  # All merge weights are 1.
DPSGD = {"frames": 1, "mtu": MTU, "policy": PolicyKind.DPSGD}


def a_slice(first, values, *, index="", low=0, skip=None, weight=1.0, part=0, bits=32, fields=None, is_last=True):
    """Return a slice of float32 values. `index` has the bits of the Rice code in the order in which they are sent."""
    numbers = [first, (len(values) if fields is None else fields) | low << 19, *([] if skip is None else [skip])]
    header = struct.pack("<BBHff", 5, bits, part, weight, 0.0) + b"".join(n.to_bytes(3, "little") for n in numbers)
    code = int(index[::-1] or "0", 2).to_bytes((len(index) + 7) // 8, "little")
    return (header + np.array(values, "<f4").tobytes() + code).ljust(0 if is_last else ROOM, b"\0")


# The units 3, 4 and 9; 20 and 21; and 70. With one low bit, the gap 0 is "00", and the gap 4 is "1100".
MESSAGE = [
    a_slice(3, [1, 2, 3], index="00001100", low=1, is_last=False),
    a_slice(20, [4, 5], index="0000", low=1, is_last=False),
    a_slice(70, [6], index="00", low=1),
]
HELD = [{3: 1, 4: 2, 9: 3}, {20: 4, 21: 5}, {70: 6}]


def fragment(number, payload=None, first_seq=1, fragments=3, **changes):
    payload = MESSAGE[number] if payload is None else payload
    return data_frame(payload, seq=first_seq + number, fragment=number, fragments=fragments, **changes)


def averaged(weights, *held):
    expected = weights.copy()
    for c, value in itertools.chain.from_iterable(one.items() for one in held):
        expected[c] = (expected[c] + np.float32(value)) / 2
    return expected


@pytest.mark.parametrize("arriving", [(0, 1, 2), (2, 0, 1), (1,), (2,), (2, 0)])
def test_slices_that_arrive_in_any_order_are_one_message(arriving):
    with opened(**GIST) as node:
        expected = averaged(node.weights, *(HELD[number] for number in arriving))
        for number in arriving:
            assert node.frame(fragment(number)) == OK
            dropped(node, "replay", fragment(number))
        report = node.commit(1).words
        assert (report["messages_merged"], report["dropped_reassembly"]) == (1, 0)
        assert node.weights.tobytes() == expected.tobytes()


def test_each_coordinate_is_weighed_by_the_messages_that_arrived_for_it():
    with opened(**GIST) as node:
        w = node.weights
        for source, number in (1, 0), (3, 0), (1, 2):  # The senders take turns.
            assert node.frame(fragment(number, src=source)) == OK
        assert node.commit(1).words["messages_merged"] == 2
        assert node.weights[[3, 20, 70]] == pytest.approx([(w[3] + 1 + 1) / 3, w[20], (w[70] + 6) / 2])


def test_a_threshold_counts_messages_however_many_slices_they_have():
    with opened(**GIST, threshold=2) as node:
        assert [node.frame(fragment(number)) for number in range(3)] == [OK] * 3
        assert node.commit(1).words["messages_merged"] == 0
        node.train(2)
        assert node.frame(fragment(1, first_seq=4, round=2)) == OK
        assert node.commit(2).words["messages_merged"] == 2


def test_a_late_slice_is_stale_in_lockstep_and_a_message_of_its_own_at_the_free_pace():
    with opened(**GIST) as node:
        assert node.frame(fragment(0)) == OK
        node.commit(1)
        node.train(2)
        dropped(node, "stale", fragment(1))
    with opened(**GIST, pace=Pace.FREE) as node:
        expected = averaged(node.weights, HELD[0], HELD[1])
        assert node.frame(fragment(0)) == OK
        node.commit(1)
        assert node.frame(fragment(1)) == OK
        node.train(2)
        assert node.commit(2).words["messages_merged"] == 1
        assert node.weights.tobytes() == expected.tobytes()


@pytest.mark.parametrize(("arriving", "rejected"), [((0, 1), 1), ((0,), 0), ((1,), 0)])
def test_the_limit_of_the_norm_holds_for_all_that_arrived_of_a_message(arriving, rejected):
    with opened(**GIST, max_norm=7.0) as node:  # The two slices have the norms 3.7 and 6.4.
        for number in arriving:
            assert node.frame(fragment(number)) == OK
        report = node.commit(1).words
        assert (report["messages_rejected"], report["messages_merged"]) == (rejected, 1 - rejected)


def test_a_unit_continues_in_the_next_slice():
    with opened(**GIST, unit=Unit.KERNEL) as node:  # Unit 1 is the weights 6 to 11 and the bias 31, and unit 2 follows.
        expected = averaged(node.weights, {11: 1, 31: 2, 12: 3})
        assert node.frame(fragment(1, a_slice(1, [1, 2, 3], index="00", skip=5, is_last=False))) == OK
        node.commit(1)
        assert node.weights.tobytes() == expected.tobytes()


def test_overlapping_slices_give_a_liar_only_one_vote():
    with opened(**GIST, robust=Robust.CLIPPED, clip=1.0) as node:
        expected = averaged(node.weights, {3: 8})
        for number in range(3):
            assert node.frame(fragment(number, a_slice(3, [8], index="0", is_last=number == 2))) == OK
        node.commit(1)
        assert node.weights == pytest.approx(expected)


def test_of_overlapping_slices_a_median_takes_only_ascending_coordinates():
    with opened(**GIST, robust=Robust.MEDIAN) as node:
        expected = averaged(node.weights, {3: 8, 5: 2, 6: 4})
        assert node.frame(fragment(0, a_slice(3, [8, 2], index="010", is_last=False))) == OK
        assert node.frame(fragment(1, a_slice(4, [9, 9, 4], index="000", is_last=False))) == OK
        node.commit(1)
        assert node.weights.tolist() == expected.tolist()


MALFORMED = {
    "only a header": (GIST, data_frame(a_slice(3, []))),
    "a cut header": (GIST, data_frame(MESSAGE[2][:17])),
    "a first unit beyond the model": (GIST, data_frame(a_slice(P, [1], index="0"))),
    "a gap beyond the model": (GIST, data_frame(a_slice(P - 2, [1, 2], index="010"))),
    "more values than units": (GIST, data_frame(a_slice(0, [1, 2], index="01111111"))),
    "more values than bytes": (GIST, data_frame(a_slice(0, [1], index="00", fields=2))),
    "too many low bits": (GIST, data_frame(a_slice(0, [1], index="0" * 32, low=24))),
    "other bits": (GIST, data_frame(a_slice(0, [1], index="0", bits=16))),
    "an unknown part": (GIST, data_frame(a_slice(0, [1], index="0", part=1))),
    "a skip beyond its unit": (GIST | {"unit": Unit.KERNEL}, data_frame(a_slice(1, [1], index="0", skip=7))),
    "no padding": (GIST, fragment(0, MESSAGE[2])),
    "longer than a frame": (GIST, data_frame(MESSAGE[0] + b"\0")),
    "more frames than any message": (GIST, fragment(0, fragments=65535)),
    "the last of too many frames": (GIST, fragment(65534, MESSAGE[2], fragments=65535)),
    "a joined message": (GIST, data_frame(segment(2))),
    "a range at another place": (DPSGD, fragment(1, a_slice(8, [1] * 7, is_last=False), fragments=11)),
    "a range that is too short": (DPSGD, fragment(1, a_slice(7, [1] * 6, is_last=False), fragments=11)),
    "a range beyond the model": (DPSGD, fragment(10, a_slice(70, [1] * 5), fragments=11)),
    "more values than the mask": (DPSGD | {"policy": PolicyKind.GOSSIPFL}, data_frame(a_slice(P - 1, [1, 2]))),
    "a slice for a node with joined frames": ({"mtu": MTU}, data_frame(MESSAGE[2])),
}


@pytest.mark.parametrize("case", MALFORMED)
def test_malformed_slices_change_nothing(case):
    changes, frame = MALFORMED[case]
    with opened(**changes) as node:
        dropped(node, "malformed", frame)


def test_the_slices_of_a_message_must_have_one_weight():
    with opened(**GIST) as node:
        assert node.frame(fragment(0)) == OK
        dropped(node, "malformed", fragment(2, a_slice(70, [6], index="0", weight=2.0)))


def test_a_frame_that_is_too_small_for_a_slice_is_refused_with_the_image():
    with Node(words(**GIST | {"mtu": MTU - 1})) as node:
        assert node.start() != OK


@pytest.mark.parametrize("bits", [32, 16, 8, 4, 2, 1])
@pytest.mark.parametrize("changes", [DPSGD, GIST, GIST | {"unit": Unit.CHANNEL}], ids=["range", "index", "units"])
def test_the_core_writes_the_bytes_that_numpy_does(changes, bits):
    with Node(words(lr=0.0, bits=bits, **changes)) as node:
        assert node.start() == OK
        (_, message), *_ = node.ready([1]).train(0)
        settings = Settings.from_words(node.config)
        units = Units(settings.model, settings.unit)
        slices = cut_slices(settings, units, units.order, settings.policy is PolicyKind.GIST)
        packed = [one.pack(node.weights, 0, struct.unpack_from("<f", message, 4)[0]) for one in slices]
        assert message == b"".join(one.ljust(ROOM, b"\0") for one in packed[:-1]) + packed[-1]


@pytest.mark.long
@pytest.mark.parametrize(
    "changes",
    [
        GIST | {"fifo": 2},
        GIST | {"segments": 3, "unit": Unit.KERNEL, "bits": 8, "threshold": 3},
        GIST | {"robust": Robust.MEDIAN, "bits": 16, "pace": Pace.FREE},
        DPSGD,
        DPSGD | {"policy": PolicyKind.GOSSIPFL, "bits": 16},
        DPSGD | {"policy": PolicyKind.TOPK, "top": 60, "bits": 2, "robust": Robust.CLIPPED, "clip": 0.5},
    ],
)
def test_a_storm_of_damaged_slices(changes):
    """A node gets its own slices back, damaged before they are tagged. It merges what it takes, round after round."""
    draw, outcomes, seq = random.Random(4), [], 0
    with opened(**changes, rounds=30) as node:
        node.commit(1)
        for round_ in range(2, 30):
            messages = [message for _, message in node.train(round_)]
            for message in draw.choices(messages, k=12):
                slices = [message[at : at + ROOM] for at in range(0, len(message), ROOM)]
                fragments = draw.choice([len(slices)] * 4 + [1, 2, 20])
                for number in draw.sample(range(fragments), fragments):
                    payload = slices[number % len(slices)]
                    payload = damage(payload, draw) if draw.random() < 0.5 else payload
                    state = node.state
                    outcomes.append(node.frame(fragment(number, payload, seq + 1, fragments, round=round_)))
                    assert outcomes[-1] == OK or node.state == state
                seq += fragments
            node.commit(round_)
            assert np.isfinite(node.weights).all()
    assert set(outcomes) == {OK, FRAME}
