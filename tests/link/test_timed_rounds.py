"""The coordinators on a scripted clock: the pace of samples, and that of free nodes in real time (SPEC.md 10.5)."""

import math

import pytest

from gossamer.errors import RunError
from gossamer.link import Coordinator
from gossamer.link.free import FreeCoordinator
from gossamer.link.journal import Journal, read_journal
from gossamer.spec.constants import TAG_BYTES, MessageType
from gossamer.spec.wire import Header
from gossamer.timing.timeline import Timeline
from tests.link.timed import TimedLine
from tests.link_fakes import KEY, FakeNode, small_job
from tests.messages import mentions

ROUND, COMMIT, PROVISION = MessageType.ROUND, MessageType.COMMIT, MessageType.PROVISION


def line_of(job):
    return TimedLine([FakeNode(node, job, lambda *_: ()) for node in range(2)])


def test_samples_go_in_full_frames_and_the_time_left_is_that_of_the_largest_shard(tmp_path):
    job = small_job(tmp_path, nodes=2, data={"partition": "dirichlet"}, link={"mtu_bytes": 4096})
    line, said = line_of(job), []
    line.answer_s = {(node, PROVISION): 5 for node in range(2)}
    Coordinator(job, line, KEY, clock_s=line.clock_s, say=said.append).start(0)
    room_bytes = 4096 - 22 - TAG_BYTES - 8  # SPEC.md 9.3 and 10
    chunks = [len(node.shard) / room_bytes for node in line.nodes]
    assert [len(line.times_s(node, PROVISION)) for node in range(2)] == list(map(math.ceil, chunks))
    assert mentions(said[1], "16 of", "20 s", f"{5 * max(chunks) - 20:.0f} s to go")


@pytest.mark.parametrize(
    ("time", "rounds_s"),
    [({}, [[0, 4, 8], [0, 12, 16]]), ({"round_every_s": 10.0}, [[0, 10, 20], [0, 12, 22]])],
)
def test_free_nodes_rest_for_their_period_or_their_slowdown_and_save_every_third_round(tmp_path, time, rounds_s):
    slow = [{"at": "round 0", "do": "slow", "factor": 3.0, "nodes": [1]}, {"at": "round 1", "do": "heal", "nodes": [1]}]
    sections = {"experiment": {"pace": "free"}, "time": {"checkpoint_every": 3, **time}, "faults": {"event": slow}}
    job = small_job(tmp_path, nodes=2, **sections)
    line = line_of(job)
    line.answer_s = {(node, type_): time_s for node in range(2) for type_, time_s in ((ROUND, 2.5), (COMMIT, 1.5))}
    coordinator = FreeCoordinator(job, line, KEY, clock_s=line.clock_s, journal=Journal(tmp_path / "journal"))
    coordinator.start(0)
    rows = [coordinator.round(number) for number in range(3)]
    for node, begins_s in enumerate(rounds_s):
        assert line.times_s(node, ROUND) == begins_s
        assert [row[node]["at_s"] - 4 for row in rows] == begins_s
        assert len(line.nodes[node].peers) == 1
    commits = [Header.of(frame) for _, _, frame in line.sent if frame[1] == COMMIT]
    assert {(head.round, head.payload_bytes) for head in commits} == {(0, 1), (1, 1), (2, 0)}
    took_us = {entry.values[1:] for entry in read_journal(tmp_path / "journal", 2) if entry.kind == "took"}
    assert took_us == {(2_500_000, 1_500_000)}
    modelled_s = sum(Timeline(job).expected_s(node, 3) for node in range(2))
    assert coordinator.facts == {"slowdown": round(2 * 3 * 4 / modelled_s, 2)}


@pytest.mark.parametrize("entry", ['"data",0,2,1', '"round",2,0', '"took",2,0,1,1', '"took",0,0,1', '"peers",0,-1'])
def test_a_journal_with_an_unknown_node_or_a_missing_number_is_damaged(tmp_path, entry):
    (tmp_path / "journal").write_text(f'{{"format": 2}}\n[1,{entry}]\n')
    with pytest.raises(RunError, match="damaged"):
        list(read_journal(tmp_path / "journal", 2))
