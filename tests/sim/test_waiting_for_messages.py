"""Free-running nodes that wait for a number of messages before they merge."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np
import pytest

from gossamer.errors import ExperimentError
from gossamer.link.waiting import Waiting
from gossamer.network.frames import FrameTable
from gossamer.spec.constants import MessageType
from gossamer.spec.wire import fragment_message, pack_frame
from gossamer.twin_sim import open_place
from tests.link_fakes import KEY, small_job
from tests.sim.free_runs import INSTANT, column, free_job, rows_of


def simulate(folder: Path, **sections: dict[str, Any]) -> list[list[Any]]:
    """Run four nodes for five rounds. Each sends one message a round to each of the three others."""
    return rows_of(open_place(free_job(folder, **sections), "sim", "native", folder), 5)


def test_nodes_wait_for_messages_that_are_under_way(tmp_path: Path) -> None:
    link = {**INSTANT, "delay_ms": 2000.0, "mtu_bytes": 256}
    assert not column(simulate(tmp_path, link=link), "messages_merged").any()
    rows = simulate(tmp_path, link=link, time={"wait_messages": 3, "wait_s": 90.0})
    assert (column(rows, "messages_merged") == 3).all()
    assert column(rows, "at_s").T == pytest.approx(np.tile([2, 4, 6, 8, 10], (4, 1)), rel=0.02)


def test_a_node_merges_what_it_has_at_the_time_limit(tmp_path: Path) -> None:
    rows = simulate(tmp_path, link=INSTANT, time={"wait_messages": 4, "wait_s": 7.0})
    assert (column(rows, "messages_merged")[0] == 3).all()
    assert column(rows, "at_s")[0] == pytest.approx([7] * 4, rel=0.02)


def test_a_node_waits_for_the_messages_that_it_accepts(tmp_path: Path) -> None:
    link = {"mtu_bytes": 256, "loss": 0.05, "corruption": 0.1, "duplication": 0.3, "delay_ms": 500.0}
    rows = simulate(tmp_path, link=link, policy={"frames": "joined"}, time={"wait_messages": 2, "wait_s": 100.0})
    timed_out = np.diff(column(rows, "at_s"), axis=0, prepend=0) > 100
    assert timed_out.any() and not timed_out.all()
    assert (column(rows, "messages_merged")[~timed_out] >= 2).all()


@pytest.mark.parametrize(
    ("frames", "arrivals", "is_complete"),
    [
        ("joined", [0, 1, 2], True),
        ("joined", [0, 0, 1, 1, 2], True),
        ("joined", [0, 2], False),
        ("joined", [0, 2, 1], False),
        ("independent", [0, 1], False),
        ("independent", [0, 2], True),
    ],
)
def test_which_frames_complete_a_message(tmp_path: Path, frames: str, arrivals: list[int], is_complete: bool) -> None:
    job = free_job(tmp_path, policy={"frames": frames}, time={"wait_messages": 1, "wait_s": 5.0})
    table = FrameTable(marks_ends=True)
    waiting = Waiting(job, KEY, table)
    fragments = fragment_message(MessageType.SEGMENT, 1, 0, 0, 1, bytes(200), 128, auth=True)
    waiting.begin(0, 10.0)
    waiting.count(table.add(pack_frame(fragment, KEY) for fragment in fragments).frames[arrivals])
    assert waiting.end_due(14.9) == ([0] if is_complete else [])
    assert waiting.end_due(15.0) == ([] if is_complete else [0])


@pytest.mark.parametrize(
    ("pace", "time", "says"),
    [
        ("lockstep", {"wait_messages": 2, "wait_s": 1.0}, r'time\.wait_messages.*pace = "free"'),
        ("free", {"wait_messages": 2}, r"time\.wait_s: is missing"),
        ("free", {"wait_s": 1.0}, r"time\.wait_messages: is missing"),
    ],
)
def test_a_wait_needs_the_free_pace_and_both_options(
    tmp_path: Path, pace: str, time: dict[str, Any], says: str
) -> None:
    with pytest.raises(ExperimentError, match=says):
        small_job(tmp_path, experiment={"pace": pace}, time=time)
