"""Selecting, listing and copying methods, and what they assume."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.errors import ExperimentError
from gossamer.experiment import load_experiment
from gossamer.experiment._load import _CHOICES
from gossamer.experiment.assumptions import ASSUMPTIONS, assumed_by
from gossamer.fleet.config.fleet import load_fleet
from gossamer.rules import load
from gossamer.rules.methods import METHODS, source_of
from tests.conformance.test_equal import first_difference
from tests.conformance.test_equal import run as run_on
from tests.methods.tiny import experiment, job_of

ROOT = Path(__file__).parents[2]
PAGE = (ROOT / "docs/experiments/methods.md").read_text("utf-8")
Said = pytest.CaptureFixture[str]


@pytest.mark.long
def test_every_method_is_listed_documented_and_readable_without_running(capsys: Said) -> None:
    assert main(["experiment", "methods"]) == 0
    assert [line.split()[0] for line in capsys.readouterr().out.splitlines()] == list(METHODS)
    assert not METHODS.keys() & _CHOICES["policy"].keys()
    files = {path.name for path in (ROOT / "gossamer/rules/methods").glob("[a-z]*.py")}
    assert files == {"metropolis.py", "tensors.py"} | {source.partition(":")[0] for source in METHODS.values()}
    for name in METHODS:
        program, unrun = load(source_of(name)), load(source_of(name), run=False)
        assert (unrun.hash, assumed_by(unrun), program.warnings) == (program.hash, assumed_by(program), ())
        assert set(assumed_by(program)) <= ASSUMPTIONS.keys()
        row = re.search(rf"^\| `{name}` .*", PAGE, re.MULTILINE)
        assert row and all(word in row[0] for word in assumed_by(program)), name
    assert all(f"| `{name}` |" in PAGE for name in ASSUMPTIONS)


@pytest.mark.long
def test_a_copy_is_the_same_method_and_is_not_overwritten(tmp_path: Path, capsys: Said) -> None:
    assert main(["experiment", "methods", "fedprox"]) == 0
    assert re.search(r'arXiv:1812.06127.*name = "fedprox"\nmu = 0.1', capsys.readouterr().out, re.DOTALL)
    assert main(["experiment", "methods", "fedprox", "-o", str(tmp_path)]) == 0
    assert experiment(tmp_path, "fedprox.py:FedProx").identity() == experiment(tmp_path, "fedprox").identity()
    for arguments in (["fedprox", "-o", str(tmp_path / "fedprox.py")], ["FedProx"], ["-o", str(tmp_path)]):
        assert main(["experiment", "methods", *arguments]) == 2
    assert re.search(r"exists already.*\n.*did you mean 'fedprox'.*\n.*name the method", capsys.readouterr().err)


def test_overrides_switch_between_methods_and_built_in_policies(tmp_path: Path) -> None:
    experiment(tmp_path, "fedprox", policy={"mu": 0.5, "bits": 8})
    path = tmp_path / "tiny.toml"
    assert load_experiment(path, ["policy.name=dfedsam"]).policy.own == {"rho": 0.05}
    assert load_experiment(path, ["policy.name=dpsgd"]).policy.bits == 8
    for override, said in [
        ("policy.name=fed_prox", "did you mean 'fedprox'"),
        ("policy.mu=-1", "out of range"),
        ("schedule.policy=fedprox", "allowed constant"),
    ]:
        with pytest.raises(ExperimentError, match=said):
            load_experiment(path, [override])


@pytest.mark.long
def test_a_run_from_python_keeps_the_file_and_resumes(tmp_path: Path) -> None:
    settings = {
        "experiment": {"nodes": 3, "rounds": 2},
        "data": {"set": "blobs", "test_max": 20},
        "model": [32, 10],
        "train": {"batch": 4, "local_steps": 2, "lr": 0.1},
        "policy": {"name": "d2"},
        "topology": {"kind": "ring"},
    }
    run = gs.run(settings, engine="numpy", out=tmp_path / "run", show=False)
    assert (run.folder / "d2.py").read_bytes().startswith((ROOT / "gossamer/rules/methods/d2.py").read_bytes())
    assert any("train.local_steps is 2" in text for text in run.warnings)
    assert gs.run(settings, engine="numpy", out=run.folder, resume=True, show=False).rounds == 2
    assert load_experiment(run.folder / "experiment.toml").policy.name == f"{run.folder}/d2.py:D2"


@pytest.mark.parametrize(
    ("name", "sections", "said"),
    [
        ("d2", {"experiment": {"pace": "free"}}, "nodes run at their own pace"),
        ("beer", {"link": {"loss": 0.1}}, "lost to link.loss"),
        ("push_sum", {"churn": {"away": 0.1}}, "lost to [churn]"),
        ("beer", {"topology": {"kind": "regular", "degree": 2, "redraw": True}}, "the links change"),
        ("gradient_tracking", {"topology": {"kind": "ring", "directed": True}}, "the topology is directed"),
        ("quasi_global", {"train": {"optimizer": "adam"}}, "train.optimizer is 'adam'"),
        ("dfedavgm", {"train": {"momentum": 0.5, "local_steps": 2}}, "train.momentum is 0.5"),
        ("gradient_tracking", {"train": {"local_steps": 2}}, "train.local_steps is 2"),
        ("d2", {"policy": {"bits": 8}}, "policy.bits is 8"),
        ("krum", {"topology": {"kind": "ring"}}, "a node has 2 neighbours, not 4"),
    ],
)
def test_an_unmet_assumption_is_a_warning(name: str, sections: dict[str, Any], said: str, tmp_path: Path) -> None:
    (warning,) = experiment(tmp_path, name, **sections).warnings()
    assert said in warning


@pytest.mark.parametrize(
    ("name", "sections", "said"),
    [
        ("relay_sum", {}, "has a cycle"),
        ("relay_sum", {"topology": {"kind": "file", "links": [[0, 1], [1, 2], [2, 0]]}}, "has a cycle"),
        ("relay_sum", {"topology": {"kind": "file", "links": [[0, 1], [1, 2]], "directed": True}}, "is directed"),
        ("fedper", {}, "policy.personal is 1 and the model trains 1"),
        ("pens", {}, "validation"),
    ],
)
def test_an_unmet_requirement_is_refused(name: str, sections: dict[str, Any], said: str, tmp_path: Path) -> None:
    with pytest.raises(ExperimentError, match=said):
        experiment(tmp_path, name, **sections)


@pytest.mark.parametrize(("value", "count"), [('("lockstep", "a forest")', 1), ("3", 0), ("kept(u32)", 0)])
def test_assumes_in_a_class_of_ones_own(value: str, count: int, tmp_path: Path) -> None:
    body = f"    assumes = {value}\n    def share(self): self.pack(1.0)\n"
    (tmp_path / "mine.py").write_text(f"from gossamer.rules import *\nclass Mine(Rules):\n{body}")
    assert sum("assumes" in warning for warning in experiment(tmp_path, "mine.py:Mine").warnings()) == count


def test_fleets_take_the_methods_that_boards_can_follow() -> None:
    door = ROOT / "examples/door/door.toml"
    assert load_fleet(door, ["policy.name=fedprox"]).rule_file == ROOT.resolve() / "gossamer/rules/methods/fedprox.py"
    for name, said in [("dp_gaussian", "protects nobody"), ("beer", "never wait"), ("relay_sum", "rings")]:
        with pytest.raises(ExperimentError, match=said):
            load_fleet(door, [f"policy.name={name}"])
    with pytest.raises(ExperimentError, match="assumes plain SGD"):
        load_fleet(door, ["policy.name=dfedavgm", "train.momentum=0.5"])


_BYZANTINE = {"faults": {"liars": 2, "attack": "ipm"}, "topology": {"kind": "full"}}
_SPECIAL: dict[str, dict[str, Any]] = {
    "relay_sum": {"topology": {"kind": "tree"}},
    "pens": {"policy": {"sampled": 3, "top": 1, "search_rounds": 3}},
    "clipped_gossip": _BYZANTINE,
    "krum": {**_BYZANTINE, "policy": {"keep": 2}},
}


@pytest.mark.long
@pytest.mark.slow(after=3)
@pytest.mark.parametrize("name", [name for name in METHODS if name != "dfa"])  # as its relative
def test_python_and_c_give_the_same_bits_under_loss_and_churn(name: str, tmp_path: Path) -> None:
    sections: dict[str, Any] = {
        "data": {"validation": 0.3},
        "model": {"layers": [3, 6, 3]},
        "train": {"local_steps": 2, "weight_decay": 0.05},
        "link": {"loss": 0.1},
        "churn": {"away": 0.1},
        **_SPECIAL.get(name, {}),
    }
    sections["policy"] = {"bits": 8, **sections.get("policy", {})}
    job = job_of(experiment(tmp_path, name, **sections))
    rows = run_on(job, "numpy", tmp_path)
    assert first_difference(rows, run_on(job, "native", tmp_path)) is None
    assert sum(row["messages_merged"] for own in rows for row in own) > 10
