"""The log and the wait with which nodes return that somebody else restarts, and nodes that return late."""

from unittest.mock import Mock

import pytest

from gossamer.errors import NodeLostError
from gossamer.link import Coordinator, Patience
from gossamer.link.remote_place import RemotePlace
from gossamer.link.remote_recovery import RemoteRecovery
from gossamer.spec.constants import MessageType
from gossamer.twin_sim.host import HostPlace
from tests.link.test_checkpoints import Killer, assert_resumes, assert_simulated, crash_after, job_of, slots
from tests.link.test_lost_nodes import Cluster
from tests.link.test_returning_nodes import POLICIES, Troubled
from tests.link_fakes import KEY
from tests.messages import mentions


class Logged(HostPlace):
    """Host nodes with the log of remote ones."""

    def __init__(self, job, folder, log_mib=1, key=KEY):
        super().__init__(job, folder)
        self.notes = []
        self._remote = RemoteRecovery(0, log_mib, lambda kind, why: self.notes.append(why))
        self.new_key = lambda: key


def wipe(folder, node):
    for path in slots(folder, node).values():
        path.unlink()


@pytest.mark.long(after=1)
@pytest.mark.parametrize(("policy", "every"), [("segmented_gossip", 4), ("fedavg", 1), ("gist", 0)])
def test_empty_disks_and_a_new_coordinator_cost_no_round(tmp_path, policy, every):
    job = job_of(tmp_path, every, away=[(1, 2, 5), (3, 6, 10)], policy=POLICIES[policy], link={"loss": 0.2})
    rows = crash_after(Logged(job, tmp_path), 10)
    wipe(tmp_path, 1)
    wipe(tmp_path, 3)
    place = Logged(job, tmp_path)
    assert_resumes(place, job, tmp_path, rows[:9], 9)
    assert not place.notes and not list(tmp_path.glob("state/messages-*"))


@pytest.mark.long(after=1)
@pytest.mark.parametrize(("damaged", "key", "first"), [(7, KEY, 10), (8, KEY, 8), (9, KEY, 9), (0, bytes(32), 8)])
def test_a_damaged_log_or_another_key_costs_only_rounds(tmp_path, damaged, key, first):
    job = job_of(tmp_path, 4)
    rows = crash_after(Logged(job, tmp_path), 10)
    file = tmp_path / f"state/messages-{damaged:06}.bin"
    file.write_bytes(file.read_bytes()[:-1])
    assert_resumes(Logged(job, tmp_path, key=key), job, tmp_path, rows, first)


@pytest.mark.long
def test_a_full_log_keeps_its_newest_rounds_and_names_its_option(tmp_path):
    """A round has 12 messages of 4,810 floats, or 0.23 MiB with their headers."""
    job = job_of(tmp_path, 4, model={"layers": [64, 64, 10]}, policy={"bits": 32})
    with pytest.raises(NodeLostError, match="emu.log_mib"), Logged(job, tmp_path) as place:
        rows = [place.round(number) for number in range(place.start(0), 10)]
        assert sorted(int(path.stem[-6:]) for path in tmp_path.glob("state/messages-*")) == [6, 7, 8, 9]
        place.restart(0)
        rows.append(place.round(10))
        wipe(tmp_path, 2)
        place.restart(2)
    assert_simulated(job, tmp_path, rows)
    (note,) = place.notes
    assert mentions(note, "1 MiB", "emu.log_mib = 4")


@pytest.mark.parametrize("has_new_coordinator", [False, True])
def test_a_node_that_left_after_sending_does_not_get_its_peers_expelled(tmp_path, has_new_coordinator):
    def tolerant(killer):
        place = Troubled(job, tmp_path, killer)
        place.revives, place.tolerant = False, True
        return place

    job = job_of(tmp_path, 1)
    with tolerant(Killer((2, MessageType.METRICS, 3, 2))) as place:
        rows = [place.round(number) for number in range(place.start(0), 5)]
        if not has_new_coordinator:
            place.restart(2)
            rows += [place.round(5), place.round(6)]
    if has_new_coordinator:
        with tolerant(Killer()) as place:
            rows += [place.round(number) for number in range(place.start(5), 7)]
        assert place.told == [("returned", {"nodes": [2]})]
    absent = [(number, row["node"]) for number, own in enumerate(rows) for row in own if not row["present"]]
    assert absent == [(3, 2), (4, 2)]
    assert [[row["frames_lost"] for row in own] for own in rows[5:]] == [[0, 0, 3, 0], [0, 0, 0, 0]]


class Awaited(Cluster):
    """Fake nodes, with 20 s of patience and 100 s to return."""

    def __init__(self, folder, absences=(), log_mib=1):
        super().__init__(folder)
        self.remote = RemoteRecovery(100, log_mib, lambda kind, **more: self.told.append(kind), self.line.clock_s)

        def has_returned(node, error, times):
            return node in self.coordinator.returned

        given = Patience(20.0), self.line.clock_s, self.remote.note_loss, absences, has_returned
        self.coordinator = Coordinator(self.job, self.line, KEY, *given, log_folder=folder, remote=self.remote)


def test_nodes_that_stay_away_cost_one_wait_even_after_resuming(tmp_path):
    cluster = Awaited(tmp_path)
    cluster.present(cluster.coordinator.start(0))
    cluster.line.mute = {1, 3}
    assert cluster.present(1) == cluster.present(2) == [0, 2]
    assert cluster.line.now_s == 120
    assert cluster.told == ["lost", "progress", "given up"]
    later = Awaited(tmp_path, cluster.coordinator.absences)
    later.line.mute = {1, 3}
    assert later.present(later.coordinator.start(3)) == [0, 2]
    assert later.line.now_s == 0 and later.line.nodes[0].committed == [0, 1, 2, 3]


def test_a_node_gets_another_wait_only_after_a_whole_round(tmp_path):
    cluster = Awaited(tmp_path)
    cluster.coordinator.start(0)
    waited_s = []
    for number in (0, 2, 4):
        began_s = cluster.line.now_s
        cluster.line.mute = {1}
        cluster.present(number)
        waited_s.append(cluster.line.now_s - began_s)
        cluster.line.mute = set()
        cluster.start_again(1, (0, 0))
        cluster.present(number + 1)
        cluster.remote.note_present([1] if number == 2 else [0])
    assert waited_s == [120, 20, 120]


def test_a_node_that_never_came_or_cannot_catch_up_is_not_awaited(tmp_path):
    cluster = Awaited(tmp_path, log_mib=0)
    cluster.line.mute = {3}
    cluster.present(cluster.coordinator.start(0))
    empty = cluster.start_again(1, (0, 0))
    assert cluster.present(1) == [0, 2]
    told = list(cluster.told)
    empty.start()
    assert cluster.present(2) == cluster.present(3) == [0, 2]
    assert cluster.line.now_s == 20 and cluster.told == told


@pytest.mark.parametrize(
    ("has_gateway", "rounds", "error", "stops"),
    [(True, 3, None, 1), (True, 2, None, 0), (True, 3, OSError(), 0), (False, 2, None, 1), (False, 2, OSError(), 1)],
)
def test_nodes_behind_a_gateway_get_stop_only_after_a_whole_run(tmp_path, has_gateway, rounds, error, stops):
    job = job_of(tmp_path, 1, 3)
    place = RemotePlace(job, tmp_path, job.experiment.emu, KEY)
    place._coordinator, place._mqtt, place._rounds = Mock(), Mock(has_gateway=has_gateway), rounds
    place.__exit__(None, error, None)
    assert place._coordinator.stop.call_count == stops


@pytest.mark.parametrize(
    ("on_loss", "is_restarted", "goes_on"),
    [(None, True, True), ("revive", True, False), ("continue", False, True), ("stop", False, False)],
)
def test_a_lost_node_is_restarted_unless_the_file_says_otherwise(tmp_path, on_loss, is_restarted, goes_on):
    job = job_of(tmp_path, 1, emu={"on_loss": on_loss} if on_loss else {})
    place = RemotePlace(job, tmp_path, job.experiment.emu, KEY)
    place._mqtt = Mock()
    with place:
        place._on_lost(NodeLostError([2], "it is silent"))
    assert (place._mqtt.hang_up.called, place.tolerant) == (is_restarted, goes_on)
