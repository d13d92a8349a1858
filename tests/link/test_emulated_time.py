"""The virtual clock of emulated nodes, with scripted nodes in the place of emulators."""

from __future__ import annotations

import itertools
import struct
import sys
import time
from collections.abc import Sequence
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from gossamer.errors import NodeLostError, RunError
from gossamer.link import emulated_time
from gossamer.link.emulated_time import EmulatedTime
from gossamer.network import Timetable
from gossamer.spec.constants import COORDINATOR, MessageType
from gossamer.spec.wire import Frame, pack_frame
from tests.link.clock import Clock
from tests.link_fakes import KEY, small_job
from tests.messages import mentions

Said = tuple[int, bytes]


def frame(node: int, type_: int, payload: bytes = b"", key: bytes = KEY) -> bytes:
    return pack_frame(Frame(type_, node, COORDINATOR, 0, 1, payload), key)


def work(node: int, instructions: int, is_finished: bool = True, key: bytes = KEY) -> Said:
    return node, frame(node, MessageType.WORK, struct.pack("<QII", instructions, 1, is_finished), key)


def done(node: int) -> Said:
    return node, frame(node, MessageType.DONE)


class Script:
    """A transport that gives out prepared frames, one at a time."""

    def __init__(self, *said: Said) -> None:
        self.said = list(said)
        self.sent: list[tuple[int, int]] = []  # node and type

    def send(self, node: int, frames: Sequence[bytes]) -> None:
        self.sent += [(node, own[1]) for own in frames]

    def receive(self, timeout_s: float) -> Sequence[Said]:
        if self.said:
            return [self.said.pop(0)]
        time.sleep(timeout_s)
        return []


def started(folder: Path, probes: Sequence[int] = (1010, 1010), **sections: Any) -> tuple[EmulatedTime, Script]:
    """Return the clock of two nodes whose instructions each take a microsecond."""
    options = {
        "experiment": {"pace": "free"},
        "emu": {"clock": "counted"},
    }
    job = small_job(folder, nodes=2, **options | sections)
    script = Script(*(work(node, count) for node, count in enumerate(probes)))

    def task_s(node: int, type_: int, round_: int, answers: Any, steps: int = 0, instructions: int = 0) -> float:
        return instructions / 1e6

    clock = EmulatedTime(job, script, SimpleNamespace(task_s=task_s), Timetable(job.experiment))
    clock.key_of = lambda node, type_: KEY
    while script.said:
        assert not clock.receive(0.001)
    clock.begin()
    for node in range(2):
        clock.send(node, [frame(node, MessageType.ROUND)])
    return clock, script


def test_answers_come_in_virtual_order_whichever_emulator_is_faster(tmp_path: Path) -> None:
    for counts, order in (((3000, 2000), [1, 0]), ((2000, 2000), [0, 1])):
        for first, second in itertools.permutations(range(2)):
            clock, script = started(tmp_path)
            script.said = [done(first), work(first, counts[first]), done(second), work(second, counts[second])]
            heard = [(node, clock.clock_s()) for _ in set(counts) for node, _ in clock.receive(1.0)]
            assert heard == [(node, counts[node] / 1e6) for node in order]


def test_time_passes_while_a_node_still_works_but_its_data_waits(tmp_path: Path) -> None:
    clock, script = started(tmp_path)
    script.said = [done(0), work(0, 1000), work(1, 5000, is_finished=False), done(1), work(1, 9000)]
    assert clock.receive(1.0) == [done(0)] and clock.clock_s() == 0.001
    assert len(script.said) == 2, "node 0 can go on before node 1 has finished"
    script.sent.clear()
    for node in range(2):
        clock.send(node, [frame(node, MessageType.SEGMENT)])
    assert script.sent == [(0, MessageType.SEGMENT)]
    assert clock.receive(1.0) == [done(1)] and clock.clock_s() == 0.009
    assert script.sent[1:] == [(1, MessageType.SEGMENT)]


def test_only_the_silent_node_is_blamed_and_a_report_with_another_key_does_not_count(tmp_path: Path) -> None:
    clock, script = started(tmp_path, emu={"clock": "counted", "patience_s": 0.05})
    script.said = [work(0, 1000), work(1, 10, key=bytes(32))]
    with pytest.raises(NodeLostError, match="hangs") as caught:
        clock.receive(1.0)
    assert caught.value.nodes == (1,) and clock.clock_s() == 0


def test_nodes_may_be_silent_for_20_s_and_100_times_their_work(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(emulated_time.Speeds, "work_s", lambda *_: 0.125)
    real = Clock(monkeypatch, emulated_time, sys.modules[__name__])
    clock, _ = started(tmp_path)
    with pytest.raises(NodeLostError, match="hangs"):
        clock.receive(1.0)
    assert real.passed_s == pytest.approx(20 + 100 * 2 * 0.125, abs=0.01)  # The start took a millisecond.


def test_data_comes_when_its_work_ends_and_a_second_report_is_ignored(tmp_path: Path) -> None:
    clock, script = started(tmp_path)
    script.said = [data := (0, frame(0, 16)), work(0, 1000), work(0, 5), work(1, 2000)]
    assert clock.receive(1.0) == [data] and clock.clock_s() == 0.001


def test_a_coordinator_that_was_suspended_blames_no_node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    clock, script = started(tmp_path)
    script.said = [done(0), work(0, 1000), done(1), work(1, 2000)]
    hours = itertools.count(step=3600.0)
    monkeypatch.setattr("gossamer.link.emulated_time.time", SimpleNamespace(monotonic=hours.__next__))
    assert clock.receive(1.0) == [done(0)]


def test_a_forged_answer_is_no_part_of_a_task(tmp_path: Path) -> None:
    clock, script = started(tmp_path)
    script.said = [forged := (0, frame(0, MessageType.METRICS, key=bytes(32))), done(0), work(0, 1000), work(1, 2000)]
    assert [clock.receive(1.0) for _ in range(2)] == [[forged], [done(0)]]


def test_an_error_waits_for_no_time(tmp_path: Path) -> None:
    clock, script = started(tmp_path)
    script.said = [error := (1, frame(1, MessageType.ERROR))]
    assert clock.receive(1.0) == [error]


@pytest.mark.parametrize(("probes", "words"), [((1010, 0), "cannot count"), ((1010,), "does not report")])
def test_a_node_that_does_not_count_is_refused_at_the_start(tmp_path: Path, probes: list[int], words: str) -> None:
    with pytest.raises(RunError) as caught:
        started(tmp_path, probes)
    assert mentions(str(caught.value), "node 1", words, "emu.clock")
