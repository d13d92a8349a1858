"""What would have been of a free run. The simulator stands in for real nodes: there the other run can be made, too."""

import json
import subprocess
from dataclasses import astuple
from functools import partial
from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.link.free import FreeCoordinator
from gossamer.link.journal import JOURNAL, Journal
from gossamer.record import read_run
from gossamer.runs.jobs import prepare
from gossamer.twin_sim import events
from gossamer.twin_sim.counterfactual import History
from gossamer.util.outcome import last_tested
from tests.messages import mentions
from tests.sim.journals import EXAMPLES, change_lines

STORED = Path(__file__).parents[1] / "stored"
FILE = EXAMPLES / "digits_free.toml"
SMALL = ["experiment.nodes=6", "experiment.rounds=6", "link.loss=0.2"]
UNTOLD = ["time.slowest=1.0", "time.spread=4.0"]  # only the journal knows
RADIO = ["radio.range_m=80.0", "link.delay_ms=0.0", "link.jitter_ms=0.0", "link.bandwidth_kbps=[1000,1000]"]


def simulate(folder, *sets):
    main(["run", str(FILE), "-o", str(folder), *(f"--set={text}" for text in (*SMALL, *UNTOLD, *sets))])
    return read_run(folder)


def leaving(folder, *sets):
    """Return the setting by which node 2 leaves after three rounds."""
    return f"churn.absent=[{{node=2, leaves_s={simulate(folder, *sets).at_s[2, 2] + 0.001}}}]"


def figures(run):
    rows = map(json.loads, (run.folder / "metrics.jsonl").read_text().splitlines())
    losses = {row["node"]: row["test_loss"] for row in rows if row["present"]}
    return pytest.approx((run.final_accuracy.mean(), sum(losses.values()) / 6, run.bytes_sent / 6), rel=1e-12)


@pytest.mark.long
@pytest.mark.parametrize(
    ("medium", "other"), [([], "train.lr=0.1"), ([], "link.bandwidth_kbps=[50,50]"), (RADIO, "train.lr=0.1")]
)
def test_it_is_what_nodes_of_that_pace_do_with_those_settings(medium, other, tmp_path, monkeypatch):
    # A journal has whole microseconds, and less than one can move a frame into another slot of the radio.
    # Its times also stay the same under other settings, so these nodes take no time for their traffic.
    exact = events.Timeline.task_s
    monkeypatch.setattr(events.Timeline, "task_s", lambda *given: round(1e6 * exact(*given[:4], ()) + 500) / 1e6)
    leaves = leaving(tmp_path / "whole", *medium)
    with monkeypatch.context() as patch:
        patch.setattr(events, "FreeCoordinator", partial(FreeCoordinator, journal=Journal(tmp_path / "journal")))
        was = simulate(tmp_path / "was", leaves, *medium)
    (tmp_path / "journal").rename(was.folder / JOURNAL)
    assert was.columns["present"][:, 2].sum() == 3 and was.columns["frames_lost"].any()
    history, same = History(was), prepare(FILE, [*SMALL, *medium], print)
    assert astuple(history.as_it_was()) == astuple(history.run(same, 1)) == figures(was)
    assert astuple(history.run(same, 2)) != figures(was)
    leaves = leaving(tmp_path / "other-whole", *medium, other)
    found = astuple(history.run(prepare(FILE, [*SMALL, *medium, other], print), 1))
    assert figures(was) != found == figures(simulate(tmp_path / "other", leaves, *medium, other))


def unpack(name, folder):
    subprocess.run(["tar", "-xf", STORED / f"{name}.tar.gz", "-C", folder], check=True)
    return folder / name


@pytest.fixture
def run(tmp_path):
    return unpack("journal-2", tmp_path)


@pytest.mark.long
@pytest.mark.parametrize("rounds", [4, 2], ids=["finished", "interrupted"])
def test_it_is_printed_beside_what_was(rounds, run, capsys):
    change_lines(run / "metrics.jsonl", lambda lines: lines[: 3 * rounds])
    assert (
        main(["experiment", "replay", str(run), "--set=policy.name=local", "--set=train.optimizer=adam", "--seeds=3"])
        == 0
    )
    *_, head, _, was, same, alone, difference = capsys.readouterr().out.splitlines()
    assert mentions(head, "113 test samples", "3 seeds", "95 %")
    recorded = read_run(run)
    sent = f"{recorded.bytes_sent / 3000:.1f}"
    assert was.split()[2::2] == [f"{100 * recorded.final_accuracy.mean():.1f}", sent]
    assert [line.split()[-3] for line in (same, alone, difference)] == [sent, "0.0", f"-{sent}"]


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("experiment.nodes=4", "a replay cannot change the recorded nodes, samples and times"),
        ("experiment.pace=lockstep", "a replay cannot change the recorded nodes, samples and times"),
        ("train.lr=-1", "train.lr: "),
    ],
)
def test_wrong_settings_are_told_before_anything_is_computed(text, says, run, capsys):
    assert main(["experiment", "replay", str(run), "--set", text]) == 2
    out, err = capsys.readouterr()
    assert not out and err.startswith(f"error: --set {text}: {says}")


@pytest.mark.parametrize(
    ("spoil", "code", "says"),
    [
        (lambda lines: lines[:20] + lines[21:], 2, "has a gap"),
        (lambda lines: [*lines[:20], lines[20][:5]], 1, "the journal ends early"),
        (lambda lines: lines[: max(at for at, line in enumerate(lines) if "took" in line)], 2, "lacks the time of"),
    ],
)
def test_a_journal_that_is_not_whole_gives_no_statistics(spoil, code, says, run, capsys):
    change_lines(run / JOURNAL, spoil)
    assert main(["experiment", "replay", str(run), "--seeds=2"]) == code
    out, err = capsys.readouterr()
    assert says in out + err and "at the end" not in out


@pytest.mark.long
def test_a_journal_of_format_1_is_replayed_but_has_no_times(tmp_path, capsys):
    run = unpack("journal-1", tmp_path)
    assert main(["experiment", "replay", str(run)]) == 0
    assert main(["experiment", "replay", str(run), "--seeds=2"]) == 2
    assert mentions(capsys.readouterr().err, "no times", "--set", "--seeds")


def test_a_policy_that_waits_is_sent_to_a_new_run(run, capsys):
    assert main(["experiment", "replay", str(run), "--set=policy.name=fedavg"]) == 2
    said = capsys.readouterr().err
    assert "or make a new run in lockstep" in said and "experiment.pace" not in said


def test_a_node_is_judged_by_its_last_test():
    values, counts = np.arange(9.0).reshape(3, 3), np.array([[5, 5, 0], [0, 5, 0], [5, 0, 0]])
    np.testing.assert_equal(last_tested(values, counts), [6, 4, np.nan])
    np.testing.assert_equal(last_tested(values[:0], counts[:0]), [np.nan] * 3)
