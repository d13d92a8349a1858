"""Experiments that name a class of rules: what is checked, kept with a run, and noticed when its file changes."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

import gossamer as gs
from gossamer import native
from gossamer.cli import main
from gossamer.errors import ExperimentError
from gossamer.experiment import Experiment, load_experiment
from gossamer.preparing import prepare
from tests.messages import mentions

RULES = Path(__file__).parents[2] / "examples" / "rules"
TEXT = """
[experiment]
name = "own"
seed = 3
nodes = 4
rounds = 2
[data]
set = "digits"
partition = "iid"
test_fraction = 0.1
validation = 0.2
[model]
layers = [64, 10]
[train]
batch = 8
local_steps = 2
lr = 0.5
[schedule]
policy = "patient.py:Patient"
patience = 1
[policy]
name = "ranked_gist.py:RankedGist"
segments = 3
bits = 8
[topology]
kind = "full"
"""


@pytest.fixture
def path(tmp_path: Path) -> Path:
    for name in ("patient.py", "ranked_gist.py", "one_peer.py"):
        shutil.copy(RULES / name, tmp_path)
    (tmp_path / "own.toml").write_text(TEXT)
    return tmp_path / "own.toml"


def problems(path: Path, *overrides: str) -> list[str]:
    with pytest.raises(ExperimentError) as caught:
        load_experiment(path, overrides)
    return [str(problem) for problem in caught.value.problems]


def test_options_are_written_out_and_read_again(path: Path) -> None:
    experiment = load_experiment(path)
    text = experiment.resolved().dumps()
    assert "segments = 3\nsends = 7\n" in text and "patience = 1\nfactor = 2.0\n" in text
    (path.parent / "again.toml").write_text(text)
    again = load_experiment(path.parent / "again.toml")
    assert again.identity() == experiment.resolved().identity()


def test_the_image_has_options_and_sizes(path: Path) -> None:
    config = prepare(load_experiment(path)).config
    # In order: segments, sends; patience, factor as bits. Best, bad and times have 4 bytes each.
    assert [config[f"rules_option{i}"] for i in range(5)] == [3, 7, 1, 0x40000000, 0]
    assert (config["rules_policy_kept"], config["rules_policy_scratch"]) == (0, 3 * 8 + 7 * 4)  # ends, drawn
    assert config["rules_schedule_scratch"] == 0 and config["rules_schedule_kept"] >= 13
    assert (config["rules_parts"], config["rules_values"], config["rules_indexed"]) == (3, -(-650 // 3), 1)


@pytest.mark.parametrize(
    ("override", "said"),
    [
        ("policy.segment=4", "policy.segment: unknown key; did you mean 'segments'? Allowed: segments, sends, bits"),
        ("schedule.patience=-1", "schedule.patience: "),
        ("schedule.patience=true", "schedule.patience: "),
        ("schedule.factor=0.5", "schedule.factor: "),
        ("schedule.milestones=[0.5]", "schedule.milestones: unknown key; allowed patience, factor, floor"),
        ('policy.name="no.py:One"', "policy.name: "),
        ('policy.name="patient.py:One"', "there is no class `One`; the file has Patient"),
        ('policy.hash="00000001-00000001"', "the file has changed since; remove the key"),
        ("policy.name=rankedgist", "or a class of yours, FILE.py:CLASS"),
    ],
)
def test_what_is_wrong_is_told_with_its_place(path: Path, override: str, said: str) -> None:
    (problem,) = problems(path, override)
    assert problem.startswith(f"--set {override}: ") and said in problem


def test_what_no_node_can_have_is_refused(path: Path) -> None:
    (problem,) = problems(path, "policy.segments=70000")
    assert mentions(problem, "policy.name", "parts = 'segments'")


def test_too_many_options_are_refused(path: Path) -> None:
    options = "".join(f"    o{i} = option(u32, 1)\n" for i in range(90))
    text = f"from gossamer.rules import *\nclass Many(Rules):\n{options}    def share(self): pass\n"
    (path.parent / "many.py").write_text(text)
    (said,) = problems(path, "policy.name=many.py:Many")
    assert mentions(said, "Many", "90 words")


def test_an_option_called_like_a_common_one_is_refused(path: Path) -> None:
    text = (path.parent / "one_peer.py").read_text()
    (path.parent / "own.py").write_text(
        text.replace("import Rules,", "import Rules, option, u32,").replace(
            "    chosen", "    bits = option(u32, 1)\n    chosen", 1
        )
    )
    found = problems(path, 'policy.name="own.py:OnePeer"')
    assert any(mentions(problem, "'bits'", "built-in") for problem in found)


def test_another_policy_leaves_the_options_of_the_class_behind(path: Path) -> None:
    assert load_experiment(path, ["policy.name=epidemic", "schedule.policy=cosine"]).policy.name == "epidemic"
    other = load_experiment(path, ['policy.name="one_peer.py:OnePeer"'])
    assert "segments" not in other.values()["policy"] and other.values()["policy"]["bits"] == 8


@pytest.mark.long
def test_a_run_keeps_its_rules_and_notices_others(path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    run = path.parent / "run"
    command = ["run", str(path), "--out", str(run), "--engine", "numpy"]
    assert main(command) == 0
    assert (run / "patient.py").read_text() == (RULES / "patient.py").read_text()
    kept = load_experiment(run / "experiment.toml")
    assert kept.policy.name == f"{run / 'ranked_gist.py'}:RankedGist"

    patient = path.parent / "patient.py"
    patient.write_text("# Comments change nothing.\n" + patient.read_text())
    assert main([*command, "--resume"]) == 0
    patient.write_text(patient.read_text().replace("self.times *= 2", "self.times *= 3"))
    capsys.readouterr()
    assert main([*command, "--resume"]) == 2
    assert mentions(capsys.readouterr().err, "other rules", "Patient")
    assert main(["run", str(run / "experiment.toml"), "--out", str(run), "--engine", "numpy", "--resume"]) == 0


def test_who_reads_anothers_run_runs_nobodys_python(path: Path) -> None:
    experiment = load_experiment(path)
    kept = path.parent / "kept"
    kept.mkdir()
    (kept / "experiment.toml").write_text(experiment.resolved().kept_in(kept).dumps())
    for file in kept.glob("*.py"):
        file.write_text("raise SystemExit('it ran')\n")
    read: Experiment = load_experiment(kept / "experiment.toml", run_files=False)
    assert read.plan().peers_max == 3 and read.identity() == experiment.resolved().identity()


@pytest.mark.long
def test_a_study_varies_the_options_of_rules(path: Path) -> None:
    cases = "".join(f'[[case]]\nname = "{n} sends"\nset = {{ "policy.sends" = {n} }}\n' for n in (1, 4))
    study = path.with_name("study.toml")
    study.write_text(f'[study]\nname = "sends"\nexperiment = "own.toml"\nseeds = [1]\n{cases}')
    few, many = gs.study(study, out=path.with_name("study"), jobs=1).table["bytes_node"]
    assert many == pytest.approx(4 * few, rel=0.1)


@pytest.mark.long
@pytest.mark.skipif(not native.available(), reason="no C compiler")
def test_free_nodes_follow_rules_to_the_same_bits_each_time(path: Path) -> None:
    first, second = (str(path.with_name(name)) for name in ("first", "second"))
    command = ["run", str(path), "--set", "experiment.pace=free", "--set", "experiment.rounds=4"]
    assert main([*command, "--out", first]) == 0
    assert main([*command, "--out", second, "--equal-to", first]) == 0
    assert sum(gs.load(first).metrics["messages_merged"]) > 0
