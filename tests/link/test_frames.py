"""Handles of frames, and the agenda that keeps arrays of them."""

import math
import struct

import numpy as np
import pytest

from gossamer.link.delivery import Delivery
from gossamer.link.free import medium_of
from gossamer.link.in_process import InProcess
from gossamer.link.waiting import Waiting
from gossamer.network.frame_agenda import FrameAgenda
from gossamer.network.frames import URGENT, FrameTable, WholeMessage, joined, receivers_of
from gossamer.spec.wire import Frame, Reassembler, ReplayWindow, pack_frame
from tests.link_fakes import KEY, small_job


def whole_message(frames, frame_bytes, last_bytes):
    """Return the record of a message from node 1 to node 0."""
    record = struct.pack("<BBxxHHIIxxHHH", 3, 16, 1, 0, 0, 1, frames, frame_bytes, last_bytes)
    return WholeMessage.of(record, None)


@pytest.mark.parametrize("kind", [np.int64, np.float64])
def test_frames_come_by_time_and_then_in_the_order_in_which_they_were_put(kind):
    rng, agenda, expected, count = np.random.default_rng(1), FrameAgenda(), [], 0
    for now in range(0, 400, 4):
        times = now + rng.integers(1, 60, rng.choice([0, 1, 7, 90]))
        frames = (count + np.arange(len(times))) | URGENT * (rng.random(len(times)) < 0.05)
        count += len(times)
        agenda.put(times.astype(kind), frames)
        expected = sorted([*expected, *zip(times.tolist(), frames.tolist(), strict=True)], key=lambda pair: pair[0])
        assert agenda.next == min((time for time, _ in expected), default=math.inf)
        assert agenda.next_urgent == min((time for time, frame in expected if frame & URGENT), default=math.inf)
        assert agenda.last_until(now + 2) == max((time for time, _ in expected if time <= now + 2), default=-math.inf)
        assert sorted(joined(agenda.frames()).tolist()) == sorted(frame for _, frame in expected)
        if due := [pair for pair in expected if pair[0] <= now + 3]:
            assert list(zip(*(part.tolist() for part in agenda.due(now + 3)), strict=True)) == due
            del expected[: len(due)]


def test_a_sweep_keeps_what_is_under_way_or_needed_and_frees_the_other_slots():
    def frame(seq):
        return pack_frame(Frame(16, 300 + seq, 65000 - seq, 7, seq, b"x" * seq), None)

    table = FrameTable()
    frames = table.add(map(frame, range(20))).frames
    assert table.is_crowded and receivers_of(frames).tolist() == list(range(65000, 64980, -1))
    table.sweep(frames[[3, 11]], lambda data: data == frame(5))
    assert not table.is_crowded
    size, later = len(table.heads), table.add(map(frame, range(20, 37))).frames
    assert len(table.heads) == size
    kept = np.concatenate([frames[[3, 5, 11]], later])
    assert [table.data_of(one) for one in kept.tolist()] == [frame(seq) for seq in (3, 5, 11, *range(20, 37))]
    assert table.links_of(later[:1]).tolist() == [64980 << 16 | 320]


def test_a_link_skips_frames_only_up_to_the_limit(tmp_path):
    link = {"bandwidth_kbps": [8, 8], "delay_ms": 20_000.0}  # A frame of 1,000 bytes takes a second.
    medium = medium_of(small_job(tmp_path, experiment={"pace": "free"}, link=link))
    now_s, stops = 0.5, []
    medium.offer(FrameTable().add([whole_message(10, 1000, 250)]), now_s)
    while (now_s := medium.next_s(2 * now_s)) < math.inf:
        stops.append((now_s, len(medium.arrivals(now_s)), medium.holds(1)))
    assert stops[:4] == [(1.5, 0, True), (2.5, 0, True), (4.5, 0, True), (8.5, 0, True)]
    assert stops[4:] == [(9.75, 0, False), (21.5, 1, False), (29.75, 9, False)]


def test_a_message_that_stays_incomplete_can_be_forgotten_while_a_node_waits(tmp_path):
    class Nobody(InProcess):
        def deliver(self, table, frames):
            pass

        def is_lent(self, message):
            return False

    job = small_job(tmp_path, experiment={"pace": "free"}, time={"wait_messages": 1, "wait_s": 5.0})
    table = FrameTable(marks_ends=True)
    waiting = Waiting(job, KEY, table)
    delivery = Delivery(table, Nobody(), [None] * 4, waiting, None)
    waiting.begin(0, 0.0)
    delivery.hand_over(table.add([whole_message(3, 100, 50)]).frames[:2])
    delivery.sweep(joined([]))
    # This takes the same slot, and repeats a sequence number that the node has seen.
    delivery.hand_over(table.add([whole_message(1, 50, 50)]).frames)
    assert waiting.end_due(1.0) == []


def test_a_window_notes_several_numbers_at_once():
    window = ReplayWindow()
    window.note(3)
    window.note(6, count=3)
    assert [seq for seq in range(1, 11) if not window.is_new(seq)] == [3, 6, 7, 8]
    assert window.is_ahead(9) and not window.is_ahead(8)
    window.note(20, count=200)
    assert [seq for seq in range(1, 222) if window.is_new(seq)] == [220, 221]


def test_one_frame_can_stand_for_several_fragments():
    def fragment(number, src=1):
        return Frame(16, src, 0, 0, 10 + number, bytes([number]), number, 9)

    held = Reassembler(places=1)
    taken = [held.take(fragment(0), 3), held.take(fragment(3), 5), held.take(fragment(8))]
    assert taken == [None, None, b"\0\3\x08"] and held.dropped == 0
    assert held.take(fragment(2, src=2), 4) is None and held.dropped == 4
    full = Reassembler(places=0)
    assert full.take(fragment(0), 3) is None and full.dropped == 3
