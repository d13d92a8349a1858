"""What the native engine and the host place promise besides equal bits: nothing left behind, failures named."""

from __future__ import annotations

import os
import signal
import socket
import threading
import time
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from gossamer import native, twin_sim
from gossamer.errors import CoreError, GossamerError, RunError
from gossamer.link import line_place
from gossamer.link.processes import NodeProcess
from gossamer.twin_sim import native_nodes
from gossamer.twin_sim.host import HostPlace
from gossamer.twin_sim.native import NativePlace
from tests.conformance.test_equal import combination, first_difference, prepare, run
from tests.link_fakes import small_job

if not native.available():
    pytest.skip("no C compiler", allow_module_level=True)


def pids(place: HostPlace) -> list[int]:
    return [line.body.pid for line in place.lines]


def runs(pid: int) -> bool:
    return Path(f"/proc/{pid}").exists()


# --- one process a node ----------------------------------------------------------------------------------------------


def test_no_process_stays(tmp_path: Path) -> None:
    with HostPlace(small_job(tmp_path), tmp_path) as place:
        place.start(0)
        started = pids(place)
        assert len(started) == 4 and all(map(runs, started))
        place.round(0)
    assert not any(map(runs, started))


def test_no_process_stays_after_an_error_of_ours(tmp_path: Path) -> None:
    started: list[int] = []
    with pytest.raises(KeyboardInterrupt), HostPlace(small_job(tmp_path), tmp_path) as place:
        place.start(0)
        started = pids(place)
        raise KeyboardInterrupt
    assert len(started) == 4
    assert not any(map(runs, started))


def test_a_process_that_hangs_is_ended_by_force(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(line_place, "STOP_TIMEOUT_S", 0.3)
    deadlines_s = []
    wait = NodeProcess.wait

    def noting_deadline(process: NodeProcess, deadline_s: float) -> None:
        assert deadline_s <= time.monotonic() + 0.3
        deadlines_s.append(deadline_s)
        wait(process, deadline_s)

    with HostPlace(small_job(tmp_path), tmp_path) as place:
        place.start(0)
        started = pids(place)
        for pid in started:
            os.kill(pid, signal.SIGSTOP)
        monkeypatch.setattr(NodeProcess, "wait", noting_deadline)
    assert len(deadlines_s) == 4 and len(set(deadlines_s)) == 1
    assert not any(map(runs, started))


def test_a_dead_process_is_named_with_its_end(tmp_path: Path) -> None:
    with pytest.raises(RunError) as caught, HostPlace(small_job(tmp_path), tmp_path) as place:
        place.start(0)
        place.round(0)
        os.kill(pids(place)[2], signal.SIGKILL)
        place.round(1)
    assert caught.value.where == "node 2"
    assert "SIGKILL" in caught.value.what
    assert "node-00002.log" in str(caught.value.mend)


def test_a_process_that_refuses_to_start_is_quoted(tmp_path: Path) -> None:
    job = small_job(tmp_path)
    damaged = replace(job, image=job.image[:-1] + b"\x77")
    log = tmp_path / "nodes" / "node-00000.log"
    log.parent.mkdir()
    log.write_text("words of an older process\n")
    with pytest.raises(RunError, match="ended with status 1; it said: .*damaged") as caught:
        with HostPlace(damaged, tmp_path) as place:
            place.start(0)
    assert "older" not in caught.value.what
    assert log.read_text().startswith("words of an older process\n")


def test_the_run_key_is_in_no_argument_and_no_variable(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    key = b"0123456789abcdefghijklmnopqrstuv"
    monkeypatch.setattr("secrets.token_bytes", lambda size: key[:size])
    with HostPlace(small_job(tmp_path), tmp_path) as place:
        place.start(0)
        for pid in pids(place):
            for name in ("cmdline", "environ"):
                assert key not in Path(f"/proc/{pid}/{name}").read_bytes()
    assert not any(key in path.read_bytes() for path in tmp_path.rglob("*") if path.is_file())


def test_nodes_inherit_nothing_but_their_own_line(tmp_path: Path) -> None:
    ours, theirs = socket.socketpair()
    with ours, theirs, HostPlace(small_job(tmp_path), tmp_path) as place:
        place.start(0)
        for pid in pids(place):
            files = [os.readlink(path) for path in Path(f"/proc/{pid}/fd").iterdir()]
            assert sum(name.startswith("socket:") for name in files) == 1


def test_a_record_without_its_crcs_is_refused_with_the_mend(tmp_path: Path) -> None:
    job = small_job(tmp_path)
    with HostPlace(job, tmp_path) as place:
        place.start(0)
        place.round(0)
    (tmp_path / "state" / "coordinator.json").unlink()
    with pytest.raises(RunError, match="no state was saved for round 1; delete"), HostPlace(job, tmp_path) as place:
        place.start(1)


@pytest.mark.long
def test_a_process_that_starts_again_changes_nothing(tmp_path: Path) -> None:
    job = prepare(combination("gist", 8, "adaloss"), tmp_path)
    whole = run(job, "native", tmp_path)
    rows = []
    with HostPlace(job, tmp_path) as place:
        place.start(0)
        for number in range(5):
            rows.append(place.round(number))
            place.restart(number)
    assert first_difference(whole, rows) is None


def test_a_process_that_starts_again_without_its_checkpoint_is_refused(tmp_path: Path) -> None:
    job = small_job(tmp_path)
    with pytest.raises(RunError, match="checkpoint of 2 rounds.*has: 1;") as caught:
        with HostPlace(job, tmp_path) as place:
            place.start(0)
            place.round(0)
            place.round(1)
            newest = max((tmp_path / "state").glob("node-00001.?"), key=lambda path: path.stat().st_mtime_ns)
            newest.unlink()
            place.restart(1)
    assert caught.value.where == "node 1, round 2"


@pytest.mark.long
def test_host_goes_back_to_what_all_nodes_hold(tmp_path: Path) -> None:
    job = prepare(combination("gist", 8, "adaloss") | {"time": {"checkpoint_every": 1}}, tmp_path)
    whole = run(job, "native", tmp_path)
    with HostPlace(job, tmp_path) as place:
        place.start(0)
        for number in range(3):
            place.round(number)
    newest = max((tmp_path / "state").glob("node-00004.?"), key=lambda path: path.stat().st_mtime_ns)
    newest.unlink()  # as if the machine had stopped before node 4 wrote round 2
    with HostPlace(job, tmp_path) as place:
        assert place.start(3) == 2
        assert first_difference(whole[2:], [place.round(number) for number in range(2, 5)]) is None


# --- inside this process ---------------------------------------------------------------------------------------------


def test_threads_change_nothing(tmp_path: Path) -> None:
    job = prepare(combination("segmented_gossip", 4, "adastair"), tmp_path)
    rows, weights = [], []
    for threads in (1, 3, 16):
        with NativePlace(job, tmp_path / str(threads), threads) as place:
            place.start(0)
            rows.append([place.round(number) for number in range(3)])
            weights.append(place.weights())
    assert first_difference(rows[0], rows[1]) is None
    assert first_difference(rows[0], rows[2]) is None
    assert np.array_equal(weights[0], weights[2])


@pytest.mark.parametrize("engine", ["numpy", "native"])
def test_there_are_no_more_threads_than_processors_we_may_use(
    engine: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Containers and jobs of a cluster often have two of 64, and threads that share one keep it from each other."""
    monkeypatch.setattr(os, "cpu_count", lambda: 64)
    monkeypatch.setattr(native_nodes, "_ALONE_S", 0)
    before = threading.active_count()
    with twin_sim.open_place(small_job(tmp_path), "sim", engine, tmp_path) as place:
        place.start(0)
        place.round(0)
        assert threading.active_count() - before <= len(os.sched_getaffinity(0))


@pytest.mark.parametrize(("alone_s", "threads", "is_helped"), [(60, None, False), (1e-9, None, True), (60, 2, True)])
def test_default_threads_join_only_after_some_work(alone_s, threads, is_helped, tmp_path, monkeypatch) -> None:
    helpers = []
    monkeypatch.setattr(native_nodes, "processors", lambda: 2)
    monkeypatch.setattr(native_nodes, "_ALONE_S", alone_s)
    monkeypatch.setattr(
        native_nodes.NativeNodes, "_help", lambda self: helpers.append(self._lib.gs_native_help(self._desk))
    )
    with NativePlace(small_job(tmp_path), tmp_path, threads) as place:
        place.start(0)
        place.round(0)
        place._nodes._pool.shutdown()
    assert bool(helpers) == is_helped


def test_native_continues_from_what_was_saved_not_from_what_ran(tmp_path: Path) -> None:
    job = prepare(combination("dpsgd", 8, "constant"), tmp_path)
    with NativePlace(job, tmp_path) as place:
        place.start(0)
        whole = [place.round(0), place.round(1)]
        place.save()
        whole += [place.round(2), place.round(3)]
    with NativePlace(job, tmp_path) as place:
        assert place.start(4) == 2
        assert first_difference(whole[2:], [place.round(2), place.round(3)]) is None
    with NativePlace(job, tmp_path) as place:
        assert place.start(1) == 0  # saved rounds that the record has not: nobody could tell what they were


def test_native_says_what_a_node_could_not_do(tmp_path: Path) -> None:
    job = small_job(tmp_path)
    with NativePlace(job, tmp_path) as place:
        place.start(0)
        with pytest.raises(CoreError, match=r"^node 0, round 0: STATE"):
            place.round(99)  # the experiment has fewer; the node is still in its first


@pytest.mark.parametrize("damage", [b"", b"no archive", b"PK\x03\x04 and no more"])
def test_a_damaged_state_is_refused_with_the_mend(damage: bytes, tmp_path: Path) -> None:
    (tmp_path / "state").mkdir()
    (tmp_path / "state" / "native.npz").write_bytes(damage)
    with pytest.raises(RunError, match=r"native\.npz: .*cannot be read.*delete it"):
        with NativePlace(small_job(tmp_path), tmp_path) as place:
            place.start(1)


def test_an_interrupt_frees_nodes_only_when_their_threads_have_left(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    job = small_job(tmp_path, train={"local_steps": 3000, "batch": 64})
    events: list[str] = []
    with NativePlace(job, tmp_path, threads=2) as place:
        place.start(0)
        nodes = place._nodes
        help_, close = nodes._help, nodes.close

        def watched_help() -> None:
            events.append("enter")
            if events == ["enter"]:
                os.kill(os.getpid(), signal.SIGINT)  # Ctrl-C, while threads are in the core
            try:
                help_()
            finally:
                events.append("leave")

        def watched_close() -> None:
            events.append("close")
            close()

        monkeypatch.setattr(nodes, "_help", watched_help)
        monkeypatch.setattr(nodes, "close", watched_close)
        with pytest.raises(KeyboardInterrupt):
            place.round(0)
    assert events.count("enter") == events.count("leave") > 0
    assert events[-1] == "close"


def test_an_unknown_place_is_refused(tmp_path: Path) -> None:
    with pytest.raises(GossamerError, match="no backend 'moon'"):
        twin_sim.open_place(small_job(tmp_path), "moon", "native", tmp_path)
