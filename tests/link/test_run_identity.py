"""A checkpoint belongs to one run, and a lockstep run that ends with other weights than the simulator's fails."""

import json
import shutil

import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.errors import NodeLostError, RunError
from gossamer.link.checkpoints import RunIdentity
from gossamer.twin_sim.host import HostPlace
from tests.link.test_checkpoints import Killer, assert_resumes, crash_after, job_of, slots
from tests.link.test_returning_nodes import Troubled
from tests.messages import mentions


def other_run(folder, rounds):
    """Run an experiment that has the same image but other weights, and return its folder."""
    (other := folder / "other").mkdir()
    job = job_of(other, 4, link={"loss": 0.6})
    assert job.image == job_of(folder, 4).image
    crash_after(HostPlace(job, other), rounds)
    return other


def copy_slots(source, target, node, *rounds):
    for number in rounds:
        shutil.copy(slots(source, node)[number], target / "state")


@pytest.mark.long(after=1)
@pytest.mark.parametrize(("replaced", "first"), [((4, 8), 0), ((8,), 0), ((4,), 8)])
def test_a_resumed_run_leaves_out_the_checkpoints_of_another(tmp_path, replaced, first):
    job = job_of(tmp_path, 4)
    rows = crash_after(HostPlace(job, tmp_path), 10)
    copy_slots(other_run(tmp_path, 9), tmp_path, 2, *replaced)
    place = Troubled(job, tmp_path, Killer())
    assert_resumes(place, job, tmp_path, rows, first)
    assert [mentions(details["why"], "another run", "node 2,") for _, details in place.told] == (
        [] if first else [True]
    )


def test_an_older_slot_of_another_run_is_not_offered(tmp_path):
    job = job_of(tmp_path, 4)
    rows = crash_after(HostPlace(job, tmp_path), 10)
    copy_slots(other_run(tmp_path, 9), tmp_path, 2, 4)
    assert_resumes(HostPlace(job, tmp_path), job, tmp_path, rows[:7], 0)


def test_a_node_that_restarts_with_such_checkpoints_is_refused(tmp_path):
    other = other_run(tmp_path, 9)
    with pytest.raises(NodeLostError, match="it has: none"), HostPlace(job_of(tmp_path, 4), tmp_path) as place:
        for number in range(place.start(0), 8):
            place.round(number)
        copy_slots(other, tmp_path, 1, 4, 8)
        place.restart(1)


@pytest.mark.parametrize(
    ("own", "node", "offered", "accepted"),
    [(7, 0, 7, True), (7, 0, 0, False), (7, 0, None, False), (7, 3, None, True), (7, 3, 0, True), (7, 3, 8, False)]
    + [(0, 0, 0, True), (0, 0, None, True), (0, 0, 8, False)],
)
def test_unmarked_checkpoints_count_only_where_the_run_has_written_some(own, node, offered, accepted):
    assert RunIdentity(own, {3}).owns(node, offered) is accepted


def test_weights_that_differ_from_the_simulator_fail_the_run(tmp_path, monkeypatch, capsys):
    """Both runs have the same id here, as they do with older firmware."""
    monkeypatch.setattr("secrets.randbelow", lambda _: 5)
    other, out = other_run(tmp_path, 9), tmp_path / "run"
    words = ["run", str(tmp_path / "small.toml"), "--on", "host", "--out", str(out)]
    assert main(words) == 0
    rows = out / "metrics.jsonl"
    rows.write_text("".join(rows.read_text().splitlines(keepends=True)[: 4 * 9]))
    copy_slots(other, out, 1, 4, 8)
    assert main([*words, "--resume"]) == 1
    assert mentions("".join(capsys.readouterr()), "no node was lost", "differ from the simulator's")
    assert main(["run", str(out), "--json"]) == 1
    assert "simulator" in json.dumps(json.loads(capsys.readouterr().out))
    with pytest.raises(RunError, match="differ from the simulator's"):
        gs.run(tmp_path / "small.toml", on="host", out=out, resume=True)
