"""A node under the sanitizers rejects and counts every message of arrays that is malformed or beyond its bounds.

The messages are written by hand from SPEC.md 10.8.
"""

import math
import random
import struct

import pytest

from gossamer.spec.constants import MessageType
from gossamer.spec.messages import Metrics, Segment
from tests.link_fakes import small_job
from tests.node.test_host_port import Node, set_up
from tests.rules.small_runs import rule

pytestmark = pytest.mark.long

FLOAT, WHOLE, BOOL = range(3)
BY_GAPS = 0x80
RULES = """
class Mine(Rules):
    total = kept(f32, 0.0, metric=True)

    def share(self):
        count = min(self.round, 12)
        table = np.zeros((2, count))
        self.pack(1.0, np.argsort(self.w)[:count], table, np.zeros(3) > 0, 0.5)

    def merge(self):
        self.total = 0.0
        for m in range(self.messages):
            indices, table, mask, number = self.message(m)
            self.total += indices.sum() + table.sum() + 1000 * mask.sum() + number
"""


def array(element, shape, body, length=None):
    return (
        struct.pack(f"<BB{len(shape) + 1}I", element, len(shape), *shape, len(body) if length is None else length)
        + body
    )


def whole(base, coding, bits=""):
    """Return the body of whole numbers. `bits` are in the order of the stream."""
    return struct.pack("<qB", base, coding) + int("0" + bits[::-1], 2).to_bytes(-(-len(bits) // 8), "little")


def floats(scale, *fields):
    return struct.pack(f"<f{len(fields)}b", scale, *fields)


PARTS = {
    "indices": array(WHOLE, [3], whole(7, 1 | BY_GAPS, "00" + "101" + "1100")),  # 7, 10 and 14
    "table": array(FLOAT, [2, 2], floats(0.5, 2, -4, 6, 127)),
    "mask": array(BOOL, [3], whole(0, 1, "101")),
    "number": array(FLOAT, [], struct.pack("<ff", 0, 0.25)),
}
TOTAL = 31 + 65.5 + 2000 + 0.25


def message(count=4, bits=8, field=1.0, **changes):
    return struct.pack("<BBHf", 6, bits, count, field) + b"".join((PARTS | changes).values())


MALFORMED = {
    **{f"cut after {length} bytes": message()[:length] for length in range(len(message()))},
    "a byte too many": message() + b"\0",
    "other bits": message(bits=16),
    "no arrays": message(0)[:8],
    "too few arrays": message(3, number=b""),
    "too many arrays": message(5, more=PARTS["number"]),
    "a model": Segment(0, 8, 0, 1.0, 0.01, b"", bytes(650)).pack(),
    "a part of a model": Segment(0, 8, 0, 1.0, 0.01, b"", bytes(20)).pack(),
    "floats for indices": message(indices=array(FLOAT, [3], floats(1, 1, 2, 3))),
    "an unknown element": message(mask=array(3, [3], whole(0, 1, "101"))),
    "another rank": message(table=array(FLOAT, [4], floats(1, 1, 2, 3, 4))),
    "a rank beyond the message": message(number=bytes([FLOAT, 255]) + bytes(12)),
    "one index too many": message(indices=array(WHOLE, [13], whole(7, 0))),
    "four billion equal indices": message(indices=array(WHOLE, [2**32 - 1], whole(7, 0))),
    "one column too many": message(table=array(FLOAT, [2, 13], floats(1, *[0] * 26))),
    "one row too few": message(table=array(FLOAT, [1, 2], floats(1, 1, 2))),
    "a size that wraps around": message(table=array(FLOAT, [2, 2**31], floats(1))),
    "a mask that is too short": message(mask=array(BOOL, [2], whole(0, 1, "10"))),
    "a body beyond the message": message(number=array(FLOAT, [], bytes(8), 2**32 - 1)),
    "too few floats": message(table=array(FLOAT, [2, 2], floats(1, 1, 2, 3))),
    "a field of -128": message(table=array(FLOAT, [2, 2], floats(1, 1, 2, 3, -128))),
    "a negative index": message(indices=array(WHOLE, [1], whole(-1, 0))),
    "a base of 2^31": message(indices=array(WHOLE, [1], whole(2**31, 0))),
    "an index of 2^31": message(indices=array(WHOLE, [1], whole(2**31 - 1, 1, "1"))),
    "gaps that add up to 2^31": message(indices=array(WHOLE, [2], whole(2**31 - 2, BY_GAPS, "1010"))),
    "a gap that wraps around": message(indices=array(WHOLE, [1], whole(0, 63 | BY_GAPS, "110" + "0" * 63))),
    "a gap without an end": message(indices=array(WHOLE, [1], whole(0, BY_GAPS, "1" * 16))),
    "65 bits": message(indices=array(WHOLE, [1], whole(0, 65, "0" * 65))),
    "64 low bits": message(indices=array(WHOLE, [1], whole(0, 64 | BY_GAPS, "0" * 65))),
    "a spare bit": message(mask=array(BOOL, [3], whole(0, 1, "1011"))),
    "a spare byte": message(mask=array(BOOL, [3], whole(0, 1, "101") + b"\0")),
    "no room for the base": message(mask=array(BOOL, [3], bytes(8))),
    "a boolean of 2": message(mask=array(BOOL, [3], whole(1, 1, "010"))),
    "longer than the buffer": message(indices=array(WHOLE, [1], whole(0, BY_GAPS, "1" * 4000 + "0"))),
}
REJECTED = {
    "a field of NaN": message(field=math.nan),
    "a scale of NaN": message(table=array(FLOAT, [2, 2], floats(math.nan, 1, 2, 3, 4))),
    "an infinite number": message(number=array(FLOAT, [], struct.pack("<ff", 0, math.inf))),
    "a norm above the limit": message(table=array(FLOAT, [2, 2], floats(1, 100, 100, 100, 101))),
}
ACCEPTED = {
    "a usual message": (message(), TOTAL),
    "a norm at the limit": (message(table=array(FLOAT, [2, 2], floats(1, 100, 100, 100, 100))), TOTAL + 334.5),
    "the most indices": (message(indices=array(WHOLE, [12], whole(7, 0))), TOTAL + 53),
    "empty arrays": (message(indices=array(WHOLE, [0], whole(0, 0)), table=array(FLOAT, [2, 0], floats(0))), 2000.25),
}


@pytest.fixture
def deliver(tmp_path):
    """Yield a function that gives a node some messages in a round, and returns its counts and the class's total."""
    policy = {"name": rule(tmp_path, RULES), "max_norm": 200.0, "fifo": 64}
    with Node(small_job(tmp_path, rounds=500, policy=policy), tmp_path) as node:
        set_up(node)
        rounds = iter(range(500))

        def in_a_round(*payloads):
            node.tell(MessageType.ROUND, round_=(number := next(rounds)))
            node.hear(MessageType.DONE)
            for payload in payloads:
                node.tell(MessageType.SEGMENT, payload, number, src=1)
            node.tell(MessageType.COMMIT, round_=number)
            report = node.hear(MessageType.METRICS)
            words = Metrics.parse(report[:-4]).words
            counts = words["messages_merged"], words["messages_rejected"], words["dropped_malformed"]
            return counts, struct.unpack("<f", report[-32:-28])[0]

        yield in_a_round
        assert node.end() == (0, "")


def test_each_bad_message_is_counted_and_leaves_the_good_one_alone(deliver):
    for name, payload in MALFORMED.items():
        assert deliver(payload, message()) == ((1, 0, 1), TOTAL), name
    for name, payload in REJECTED.items():
        assert deliver(payload, message()) == ((1, 1, 0), TOTAL), name
    for name, (payload, total) in ACCEPTED.items():
        assert deliver(payload) == ((1, 0, 0), total), name


def test_messages_with_random_damage_are_all_accounted_for(deliver):
    draw, totals = random.Random(1), [0, 0, 0]
    for _ in range(100):
        payloads = [bytearray(message()) for _ in range(50)]
        for payload in payloads:
            for _ in range(draw.randint(1, 3)):
                payload[draw.randrange(len(payload))] = draw.choice([0, 1, 2, 127, 128, 255, draw.randrange(256)])
        counts, _ = deliver(*map(bytes, payloads))
        assert sum(counts) == 50
        totals = [a + b for a, b in zip(totals, counts, strict=True)]
    assert min(totals) > 10
