"""Nodes that fall out of a round and come back do their part of it again: the run has the bits it would have had."""

from __future__ import annotations

import os
import signal
import zlib
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import pytest

from gossamer import native, twin_sim
from gossamer.errors import NodeLostError
from gossamer.job import Job
from gossamer.link import Carrier
from gossamer.link.lines import Lines
from gossamer.place import Place, Row
from gossamer.spec.constants import DATA_TYPE_MIN, MessageType
from gossamer.twin_sim.host import HostPlace
from tests.link_fakes import small_job
from tests.messages import mentions

pytestmark = pytest.mark.long

if not native.available():
    pytest.skip("no C compiler", allow_module_level=True)

POLICIES: dict[str, dict[str, Any]] = {
    "dpsgd": {"name": "dpsgd", "bits": 8},
    "gist": {"name": "gist", "sends": 2},
    "segmented_gossip": {"name": "segmented_gossip", "segments": 3},
    "gossipfl": {"name": "gossipfl"},
    "fedavg": {"name": "fedavg"},
}
Harm = Callable[["Troubled", int, bytes], bool]


class Saboteur:
    """Pass frames on, but for those that `harm` says it lost."""

    def __init__(self, lines: Lines, harm: Callable[[int, bytes], bool]) -> None:
        self._lines, self._harm = lines, harm

    def send(self, node: int, frames: Sequence[bytes]) -> None:
        self._lines.send(node, [frame for frame in frames if not self._harm(node, frame)])

    def receive(self, timeout_s: float) -> Sequence[tuple[int, bytes]]:
        while came := self._lines.receive(timeout_s):
            if left := [(node, frame) for node, frame in came if not self._harm(node, frame)]:
                return left
        return ()

    def hear_out(self, timeout_s: float) -> None:
        self._lines.hear_out(timeout_s)


class Troubled(HostPlace):
    """Revive nodes; let `harm` see every frame both ways, and do what it likes."""

    revives = True

    def __init__(self, job: Job, folder: Path, harm: Harm) -> None:
        self.told: list[tuple[str, dict[str, Any]]] = []
        super().__init__(job, folder, tell=lambda kind, **details: self.told.append((kind, details)))
        self._harm = harm

    def carry(self, lines: Lines) -> Carrier:
        return Saboteur(lines, lambda node, frame: self._harm(self, node, frame))

    def kill(self, node: int) -> None:
        os.kill(self._lines[node].body.pid, signal.SIGKILL)


def rows(place: Place, rounds: int = 3) -> list[Row]:
    with place:
        place.start(0)
        return [row for number in range(rounds) for row in place.round(number)]


def bits(of: Sequence[Row]) -> list[tuple[Any, ...]]:
    names = ("node", "present", "weights_crc", "train_loss", "bytes_sent", "bytes_received", "messages_merged")
    return [tuple(row[name] for name in names) for row in of]  # type: ignore[literal-required]


@pytest.mark.slow(after=5)
@pytest.mark.parametrize("policy", POLICIES)
@pytest.mark.parametrize("at", [1, 2, 9, 16, 23])
def test_a_node_killed_anywhere_in_a_round_changes_no_bit(tmp_path: Path, policy: str, at: int) -> None:
    job = small_job(tmp_path, policy=POLICIES[policy])
    seen = 0

    def kill_one(place: Troubled, node: int, frame: bytes) -> bool:
        nonlocal seen
        seen += frame[8:12] == b"\1\0\0\0"  # of the second round
        if seen == at:
            seen += 1
            place.kill(2)
        return False

    troubled = Troubled(job, tmp_path / "host", kill_one)
    assert bits(rows(troubled)) == bits(rows(twin_sim.open_place(job, "sim", "numpy", tmp_path / "sim")))
    assert [kind for kind, _ in troubled.told] == ["lost", "back"]


@pytest.mark.parametrize("policy", POLICIES)
def test_lines_that_lose_data_change_no_bit(tmp_path: Path, policy: str) -> None:
    job = small_job(tmp_path, policy=POLICIES[policy])
    lost: set[tuple[int, bytes]] = set()

    def lose(place: Troubled, node: int, frame: bytes) -> bool:
        """Lose some frames, the first time that a line carries each: chosen by header and line, whatever the order."""
        if frame[1] < DATA_TYPE_MIN or zlib.crc32(frame[1:22] + bytes([node])) % 9 or (node, frame) in lost:
            return False
        lost.add((node, frame))
        return True

    troubled = Troubled(job, tmp_path / "host", lose)
    assert bits(rows(troubled)) == bits(rows(twin_sim.open_place(job, "sim", "numpy", tmp_path / "sim")))
    assert lost
    told = {node for kind, details in troubled.told if kind == "lost" for node in details["nodes"]}
    assert told == {node for node, _ in lost}


def test_planned_faults_of_links_are_no_fault_of_the_line(tmp_path: Path) -> None:
    link = {"loss": 0.2, "corruption": 0.1, "duplication": 0.2, "mtu_bytes": 200}
    job = small_job(tmp_path, nodes=6, link=link)
    troubled = Troubled(job, tmp_path / "host", lambda place, node, frame: False)
    assert bits(rows(troubled)) == bits(rows(twin_sim.open_place(job, "sim", "numpy", tmp_path / "sim")))
    assert troubled.told == []


def test_all_nodes_lost_at_once_come_back(tmp_path: Path) -> None:
    job = small_job(tmp_path)
    done = False

    def kill_all(place: Troubled, node: int, frame: bytes) -> bool:
        nonlocal done
        if not done and frame[8:12] == b"\1\0\0\0" and frame[1] >= DATA_TYPE_MIN:
            done = True
            for each in range(4):
                place.kill(each)
        return False

    troubled = Troubled(job, tmp_path / "host", kill_all)
    assert bits(rows(troubled)) == bits(rows(twin_sim.open_place(job, "sim", "numpy", tmp_path / "sim")))
    assert sorted(kind for kind, _ in troubled.told) == ["back"] * 4 + ["lost"] * 4


def test_a_line_that_never_carries_is_named(tmp_path: Path) -> None:
    def lose(place: Troubled, node: int, frame: bytes) -> bool:
        return node == 1 and frame[1] >= DATA_TYPE_MIN

    with pytest.raises(NodeLostError) as raised:
        rows(Troubled(small_job(tmp_path), tmp_path / "host", lose))
    assert raised.value.nodes == (1,)
    assert mentions(raised.value.what, "did not arrive", "6 times")


@pytest.mark.parametrize("falls", [1, 2, 3])
def test_nodes_that_fall_before_the_first_round_come_back(tmp_path: Path, falls: int) -> None:
    job, left = small_job(tmp_path), {1: falls, 3: falls}

    def kill(place: Troubled, node: int, frame: bytes) -> bool:
        if left.get(node) and node in place._lines and frame[1] in (MessageType.HELLO, MessageType.ACK):
            left[node] -= 1
            place.kill(node)
            return True
        return False

    troubled = Troubled(job, tmp_path / "host", kill)
    assert bits(rows(troubled)) == bits(rows(twin_sim.open_place(job, "sim", "numpy", tmp_path / "sim")))
    assert troubled.told


def test_a_run_does_not_begin_without_all(tmp_path: Path) -> None:
    def kill(place: Troubled, node: int, frame: bytes) -> bool:
        if node == 3 and 3 in place._lines:
            place.kill(3)
        return node == 3

    troubled = Troubled(small_job(tmp_path), tmp_path / "host", kill)
    with pytest.raises(NodeLostError, match="SIGKILL.*6 times"):
        rows(troubled)
