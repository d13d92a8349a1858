"""Nodes save as `time.checkpoint_every` says, and a run has the simulation's records whenever they restart."""

from __future__ import annotations

import json
import random
import struct
from collections import defaultdict
from collections.abc import Collection
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from gossamer import twin_sim
from gossamer.errors import NodeLostError, RunError
from gossamer.job import Job
from gossamer.link.lines import Line, NodeLog
from gossamer.native import executable
from gossamer.place import Place, Row
from gossamer.spec.constants import DATA_TYPE_MIN, HEADER_BYTES, MessageType
from gossamer.spec.wire import Header
from gossamer.twin_sim.host import HostPlace, node_program
from tests.archives import unpack
from tests.compatibility.releases import ROOT, archive_of
from tests.conformance.test_equal import first_difference, run
from tests.link.test_returning_nodes import POLICIES, Troubled
from tests.link_fakes import small_job
from tests.messages import mentions

BEFORE_SKIPPING = "7632c31a"  # This is 0.13.0.


def job_of(folder: Path, every: int | None, rounds: int = 11, **sections: Any) -> Job:
    return small_job(folder, rounds=rounds, time={} if every is None else {"checkpoint_every": every}, **sections)


def slots(folder: Path, node: int) -> dict[int, Path]:
    """Return the files of a host node's checkpoints, by the rounds in their headers."""
    files = [path for path in (folder / "state").glob(f"node-{node:05}*") if path.stat().st_size]
    return {struct.unpack_from("<8xI", path.read_bytes())[0]: path for path in files}


def saved(folder: Path) -> list[list[int]]:
    return [sorted(slots(folder, node)) for node in range(4)]


def rounds_of(place: Place, end: int) -> list[list[Row]]:
    with place:
        return [place.round(number) for number in range(place.start(0), end)]


def crash_after(place: Place, end: int) -> list[list[Row]]:
    """Run some rounds, and leave the place as a failure does."""
    with pytest.raises(InterruptedError), place:
        rows = [place.round(number) for number in range(place.start(0), end)]
        place.save()
        raise InterruptedError
    return rows


def assert_simulated(job: Job, folder: Path, rows: list[list[Row]]) -> None:
    assert first_difference(run(job, "numpy", folder / "sim"), rows) is None


def assert_resumes(place: Place, job: Job, folder: Path, rows: list[list[Row]], first: int) -> None:
    with place:
        assert place.start(len(rows)) == first
        rest = [place.round(number) for number in range(first, job.experiment.experiment.rounds)]
    assert_simulated(job, folder, rows[:first] + rest)


class Killer:
    """Kill nodes in turn. A cue is a node, a type and a round of a frame, followed by the node to kill at it."""

    def __init__(self, *cues: tuple[int, MessageType, int, int]) -> None:
        self.cues = list(cues)
        self.begun: defaultdict[int, list[int]] = defaultdict(list)  # By node: each ROUND that it was sent.
        self.sent: defaultdict[tuple[int, int], list[bytes]] = defaultdict(list)  # By source and sequence number.

    def __call__(self, place: Troubled, node: int, frame: bytes) -> bool:
        head = Header.of(frame)
        if head.type == MessageType.ROUND:
            self.begun[node].append(head.round)
        if head.type >= DATA_TYPE_MIN and head.src == node:
            self.sent[node, head.seq].append(frame)
        if not self.cues or self.cues[0][:3] != (node, head.type, head.round):
            return False
        victim = self.cues.pop(0)[3]
        place.kill(victim)
        return victim == node


@pytest.mark.parametrize("pace", ["lockstep", "free"])
@pytest.mark.parametrize(("every", "expected"), [(1, [10, 11]), (4, [4, 8]), (11, [11]), (12, []), (0, [])])
def test_nodes_save_in_the_stated_rounds(tmp_path: Path, pace: str, every: int | None, expected: list[int]) -> None:
    rounds_of(HostPlace(job_of(tmp_path, every, experiment={"pace": pace}), tmp_path), 11)
    assert saved(tmp_path) == [expected] * 4


@pytest.mark.long(after=1)
@pytest.mark.parametrize(
    ("every", "at", "number", "checkpoint"),
    [
        (4, MessageType.ROUND, 2, 0),
        (4, MessageType.ROUND, 4, 4),
        (4, MessageType.COMMIT, 7, 4),
        (4, MessageType.METRICS, 7, 4),  # It has saved this round, but its report is lost.
        (4, MessageType.METRICS, 10, 8),
        (0, MessageType.DONE, 9, 0),
    ],
)
def test_a_killed_node_repeats_the_rounds_since_its_checkpoint(
    tmp_path: Path, every: int, at: MessageType, number: int, checkpoint: int
) -> None:
    job = job_of(tmp_path, every)
    killer = Killer((2, at, number, 2))
    assert_simulated(job, tmp_path, rounds_of(Troubled(job, tmp_path, killer), 11))
    assert killer.begun[2] == [*range(number + 1), *range(checkpoint, 11)]
    assert killer.begun[1] == list(range(11))
    assert saved(tmp_path) == [[4, 8] if every else []] * 4


def test_nodes_die_while_one_repeats_rounds(tmp_path: Path) -> None:
    job = job_of(tmp_path, 4)
    killer = Killer((2, MessageType.COMMIT, 7, 2), (2, MessageType.DONE, 5, 2), (2, MessageType.ROUND, 4, 0))
    assert_simulated(job, tmp_path, rounds_of(Troubled(job, tmp_path, killer), 11))
    assert killer.begun[2] == [*range(8), 4, 5, *range(4, 11)]
    assert not killer.cues


def test_a_node_dies_during_its_scheduled_restart_and_one_while_it_is_absent(tmp_path: Path) -> None:
    events = [{"at": "round 6", "do": "kill", "nodes": [1]}, {"at": "round 7", "do": "restart", "nodes": [1]}]
    job = job_of(tmp_path, 4, away=[(3, 5, 10)], faults={"event": events})
    killer = Killer((0, MessageType.ROUND, 6, 3), (1, MessageType.ROUND, 5, 1))
    assert_simulated(job, tmp_path, rounds_of(Troubled(job, tmp_path, killer), 11))
    assert killer.begun[1] == [*range(6), 4, 5, 4, 5, *range(7, 11)]
    assert killer.begun[3] == [*range(5), 10]


VARIANTS: dict[str, dict[str, Any]] = {
    **{name: {"policy": policy} for name, policy in POLICIES.items()},
    "adam": {"train": {"optimizer": "adam", "lr": 0.01}, "policy": {"name": "topk"}},
    "own rules": {"schedule": {"policy": f"{ROOT}/examples/rules/patient.py:Patient"}},
}


@pytest.mark.long(after=1)
@pytest.mark.parametrize("variant", VARIANTS)
def test_random_kills_on_bad_links_change_no_record(tmp_path: Path, variant: str) -> None:
    draws = random.Random(variant)
    link = {"loss": 0.1, "corruption": 0.05, "duplication": 0.1, "mtu_bytes": 300}
    job = job_of(tmp_path, 5, 23, away=[(3, 3, 7), (3, 11, 12)], link=link, **VARIANTS[variant])
    types = MessageType.ROUND, MessageType.DONE, MessageType.COMMIT, MessageType.METRICS
    victims = {number: draws.randrange(3) for number in sorted(draws.sample(range(23), 8))}
    killer = Killer(*((node, draws.choice(types), number, node) for number, node in victims.items()))
    place = Troubled(job, tmp_path, killer)
    place.window_frames = 2
    assert_simulated(job, tmp_path, rounds_of(place, 23))
    assert not killer.cues


def test_a_private_node_repeats_its_updates_with_the_same_secret_noise(tmp_path: Path) -> None:
    job = job_of(tmp_path, 4, train={"dp_noise": 1.0, "dp_clip": 1.0})
    assert job.privacy is not None and not job.privacy.is_repeatable
    killer = Killer((2, MessageType.COMMIT, 6, 2))
    rounds_of(Troubled(job, tmp_path, killer), 11)
    repeated = [copies for copies in killer.sent.values() if len(copies) > 1]
    assert {Header.of(first).round for first, _ in repeated} == {4, 5, 6}
    assert all(first == second for first, second in repeated)


def test_a_repeated_round_is_told_the_charge_that_it_had(tmp_path: Path) -> None:
    job = job_of(tmp_path, 4)
    charges: list[float] = []

    def note_charge(place: Troubled, node: int, frame: bytes) -> bool:
        if node == 1 and frame[1] == MessageType.ROUND:
            charges.extend(struct.unpack_from("<f", frame, HEADER_BYTES))
        return False

    with Troubled(job, tmp_path, note_charge) as place:
        for number in range(place.start(0), 3):
            job.plan.batteries.charge = np.full(4, 0.5**number, np.float32)
            place.round(number)
        place.restart(1)
    assert charges == [1, 0.5, 0.25] * 2


def test_the_older_checkpoint_replaces_a_damaged_one_but_one_is_needed(tmp_path: Path) -> None:
    job = job_of(tmp_path, 4)
    with HostPlace(job, tmp_path) as place:
        rows = [place.round(number) for number in range(place.start(0), 10)]
        slots(tmp_path, 1)[8].write_bytes(bytes(100))
        place.restart(1)
        assert sorted(slots(tmp_path, 1)) == [4, 8]
        assert_simulated(job, tmp_path, [*rows, place.round(10)])
        for path in slots(tmp_path, 1).values():
            path.unlink()
        with pytest.raises(NodeLostError, match="without its checkpoint of 8 rounds"):
            place.restart(1)


def test_a_node_that_repeats_a_round_differently_is_refused(tmp_path: Path) -> None:
    job = job_of(tmp_path, 4)
    shards = list(job.shards)
    with pytest.raises(NodeLostError) as raised, HostPlace(replace(job, shards=shards), tmp_path) as place:
        for number in range(place.start(0), 6):
            place.round(number)
        shards[1] = shards[0]
        place.restart(1)
    assert mentions(str(raised.value), "node 1, round 4", "other weights")


def test_the_log_drops_the_rounds_before_both_checkpoints(tmp_path: Path) -> None:
    with HostPlace(job_of(tmp_path, 4, 23), tmp_path) as place:
        rows = [place.round(number) for number in range(place.start(0), 23)]
        logs = sorted(tmp_path.glob("state/messages-*"))
        received_bytes = sum(row["bytes_received"] for round_ in rows[16:] for row in round_)
        assert sum(len(file.read_bytes()[32:].partition(b"\n")[2]) for file in logs) == received_bytes
    assert not any(file.exists() for file in logs)


# --- resuming ---------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("every", "recorded", "first"), [(4, 10, 8), (4, 7, 4), (0, 10, 0)])
def test_a_failed_run_resumes_from_the_last_common_checkpoint(
    tmp_path: Path, every: int, recorded: int, first: int
) -> None:
    job = job_of(tmp_path, every, away=[(1, 6, 9), (3, 2, 11)])
    rows = crash_after(HostPlace(job, tmp_path), 10)
    assert saved(tmp_path) == ([[4, 8], [4, 6], [4, 8], [2]] if every else [[]] * 4)
    assert_resumes(HostPlace(job, tmp_path), job, tmp_path, rows[:recorded], first)


@pytest.mark.long(after=1)
@pytest.mark.parametrize(
    ("every", "leave", "come_back", "first"),
    [(4, "pause", "resume", 7), (4, "kill", "restart", 4), (0, "pause", "resume", 0)],
)
def test_an_interrupted_run_saves_its_last_round_if_all_nodes_can(
    tmp_path: Path, every: int, leave: str, come_back: str, first: int
) -> None:
    events = [{"at": "round 5", "do": leave, "nodes": [1]}, {"at": "round 7", "do": come_back, "nodes": [1]}]
    job = job_of(tmp_path, every, faults={"event": events})
    rows = rounds_of(HostPlace(job, tmp_path), 7)
    assert_resumes(HostPlace(job, tmp_path), job, tmp_path, rows, first)


def test_a_node_with_an_empty_battery_does_not_hold_a_resumed_run_back(tmp_path: Path) -> None:
    job = job_of(tmp_path, 4)
    with pytest.raises(InterruptedError), HostPlace(job, tmp_path) as place:
        rows = [place.round(number) for number in range(place.start(0), 6)]
        job.plan.batteries.empty_from = {2: 6}
        rows += [place.round(number) for number in range(6, 10)]
        raise InterruptedError
    assert_resumes(HostPlace(job, tmp_path), job, tmp_path, rows, 8)
    assert sorted(slots(tmp_path, 2)) == [4]


def test_the_simulator_still_resumes_from_any_round(tmp_path: Path) -> None:
    job = job_of(tmp_path, 4, policy={"name": "fedavg"})
    rows = crash_after(twin_sim.open_place(job, "sim", "native", tmp_path), 7)
    assert_resumes(twin_sim.open_place(job, "sim", "native", tmp_path), job, tmp_path, rows, 7)


# --- older firmware ---------------------------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def released(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("released")
    with archive_of(BEFORE_SKIPPING, "firmware") as archive:
        unpack(archive, folder)
    core = folder / "firmware/core"
    sources = [path for path in sorted(core.glob("*.c")) if not path.name.startswith("gs_q8")]
    return executable("released-node", [*sources, folder / "firmware/port/host/main.c"], ["-O0", f"-I{core}"])


class Mixed(Troubled):
    """Start the nodes in `old` with the released program."""

    def __init__(self, job: Job, folder: Path, killer: Killer, released: Path, old: Collection[int]) -> None:
        super().__init__(job, folder, killer)
        self._programs = dict.fromkeys(old, released)

    def open_line(self, node: int, log: NodeLog) -> Line:
        self._program = self._programs.get(node, node_program())
        return super().open_line(node, log)


@pytest.mark.long
def test_firmware_that_cannot_skip_checkpoints_is_refused(tmp_path: Path, released: Path) -> None:
    with pytest.raises(RunError, match=r"node 1.*time\.checkpoint_every"):
        rounds_of(Mixed(job_of(tmp_path, 4), tmp_path, Killer(), released, {1, 3}), 10)


@pytest.mark.long
@pytest.mark.parametrize("has_run_id", [True, False])
def test_newer_firmware_continues_from_any_checkpoint_of_older(
    tmp_path: Path, released: Path, has_run_id: bool
) -> None:
    job = job_of(tmp_path, 4)
    rows = crash_after(Mixed(job_of(tmp_path, 1), tmp_path, Killer(), released, range(4)), 5)
    if not has_run_id:  # An older coordinator wrote only these keys.
        file = tmp_path / "state/coordinator.json"
        kept = json.loads(file.read_text())
        file.write_text(json.dumps({key: kept[key] for key in ("format", "crcs", "absences")}))
    assert_resumes(Troubled(job, tmp_path, Killer((0, MessageType.DONE, 7, 0))), job, tmp_path, rows, 5)
    assert saved(tmp_path) == [[5, 8]] * 4
