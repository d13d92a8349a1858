"""Free nodes in real time are computed again from their journal, to the bits that the processes had."""

import json
import shutil

import pytest

from gossamer.cli import main
from gossamer.record import read_run
from tests.messages import mentions
from tests.sim.journals import BAD_LINKS, EXAMPLES, change_lines, run_free


@pytest.fixture(scope="module")
def recorded(tmp_path_factory):
    return run_free(tmp_path_factory.mktemp("free") / "run", *BAD_LINKS)


@pytest.fixture
def run(recorded, tmp_path):
    return shutil.copytree(recorded, tmp_path / "run")


@pytest.mark.long
def test_processes_on_bad_links_are_replayed(run, capsys):
    assert main(["experiment", "replay", str(run)]) == 0
    assert mentions(capsys.readouterr().out, "20 rounds", "6 nodes", "host: the same bits")


@pytest.mark.long
def test_processes_that_wait_for_messages_are_replayed(tmp_path):
    waits = ("time.wait_messages=3", "time.wait_s=0.3", "link.delay_ms=100.0", "link.loss=0.0", "experiment.rounds=3")
    run = run_free(tmp_path / "run", *waits)
    assert (read_run(run).at_s[0] > 0.1).all()
    assert main(["experiment", "replay", str(run)]) == 0


@pytest.mark.long
def test_rules_that_send_by_what_they_heard_are_replayed(tmp_path):
    run = run_free(tmp_path / "run", f"policy.name={EXAMPLES / 'rules/weakest_peer.py'}:WeakestPeer")
    assert main(["experiment", "replay", str(run)]) == 0


@pytest.mark.long
@pytest.mark.parametrize("rounds", [20, 7])
def test_a_free_run_is_quantized_also_if_it_was_interrupted(run, rounds, tmp_path):
    change_lines(run / "metrics.jsonl", lambda lines: lines[: 6 * rounds])
    (run / "weights.npy").unlink()  # Only a finished run has them.
    assert main(["codegen", str(run), "--name", "free", "--node", "2", "-o", str(tmp_path / "model")]) == 0
    assert (tmp_path / "model/free.tflite").exists()


@pytest.mark.long
def test_the_first_difference_is_named(run, capsys):
    def spoil(lines):
        row = json.loads(lines[6 * 5 + 3])
        row["tensor_crcs"][2] ^= 1
        lines[6 * 5 + 3] = json.dumps(row) + "\n"
        return lines

    change_lines(run / "metrics.jsonl", spoil)
    assert main(["experiment", "replay", str(run)]) == 1
    tensor = read_run(run).experiment.network.tensors[2][0]
    assert f"first difference: round 5, node 3, {tensor}, after" in capsys.readouterr().out


@pytest.mark.long
def test_without_its_frames_a_journal_leads_to_other_bits(run, capsys):
    def deaf(lines):
        kept = [json.loads(line)[1:] for line in lines[1:] if "data" not in line]
        return [lines[0], *(json.dumps([number, *entry]) + "\n" for number, entry in enumerate(kept, 1))]

    change_lines(run / "state/journal.jsonl", deaf)
    assert main(["experiment", "replay", str(run)]) == 1
    assert "first difference" in capsys.readouterr().out


def test_a_torn_journal_is_replayed_as_far_as_it_goes(run, capsys):
    journal = run / "state/journal.jsonl"
    change_lines(journal, lambda lines: [*lines[:100], lines[100][:5]])
    assert main(["experiment", "replay", str(run)]) == 1
    assert f"ends early, after {journal.read_text().count('commit')} of 120 node-rounds" in capsys.readouterr().out


@pytest.mark.long(after=1)
@pytest.mark.parametrize(
    ("at", "line", "says"),
    [
        (0, '{"format": 3}\n', "it has format 3, but this version reads up to 2"),
        (0, "", "is not a journal"),
        (30, "", "journal.jsonl:31: has a gap: entry 31 follows entry 29"),
        (30, "\0\0\n", "journal.jsonl:31: is damaged"),
        (30, '[30,"round",6,0]\n', "journal.jsonl:31: is damaged"),
        (30, '[30,"took",0,0,-1,5]\n', "journal.jsonl:31: is damaged"),
        (30, '[30,"data",0,1,999999]\n', "journal.jsonl:31: refers to a frame that node 1 does not send"),
    ],
)
def test_a_bad_journal_is_one_line(run, at, line, says, capsys):
    change_lines(run / "state/journal.jsonl", lambda lines: [*lines[:at], line, *lines[at + 1 :]])
    assert main(["experiment", "replay", str(run)]) == 2
    assert says in capsys.readouterr().err


@pytest.mark.long
def test_runs_without_a_journal_say_what_to_do(run, tmp_path, capsys):
    (run / "state/journal.jsonl").unlink()
    assert main(["experiment", "replay", str(run)]) == 2
    assert "has no journal; run it again" in capsys.readouterr().err
    simulated = str(tmp_path / "sim")
    assert main(["run", str(EXAMPLES / "digits_free.toml"), "--set", "experiment.rounds=1", "-o", simulated]) == 0
    assert main(["experiment", "replay", simulated]) == 2
    assert "needs no replay" in capsys.readouterr().err
