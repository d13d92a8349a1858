"""A run is what its name says, or it warns."""

from __future__ import annotations

import contextlib
import sys
from pathlib import Path
from types import ModuleType
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from gossamer.experiment import dump, load_experiment
from gossamer.results.learning import learning_warnings
from gossamer.rules import Rules, RulesError, as_file, load
from gossamer.runs import studying
from gossamer.trials import load_study
from tests.messages import mentions
from tests.study.small_study import Here

TABLES: dict[str, Any] = {
    "experiment": {"name": "named", "seed": 1, "nodes": 4, "rounds": 6},
    "data": {"set": "breast_cancer"},
    "model": {"layers": [30, 2]},
    "train": {"batch": 8, "local_steps": 20, "lr": 0.1},
    "policy": {"name": "gist", "merge_momentum": 0.4, "segments": 3, "threshold": 1, "bits": 8},
    "topology": {"kind": "full"},
}


@pytest.fixture(autouse=True)
def experiment_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(studying, "_workers", lambda *_: contextlib.nullcontext(Here()))
    Path("e.toml").write_text(dump(TABLES))


def test_an_override_of_a_run_changes_only_what_it_names() -> None:
    experiment = load_experiment("e.toml", ["policy.name=segmented_gossip"])
    assert (experiment.policy.merge_momentum, experiment.policy.segments, experiment.warnings()) == (0.4, 3, [])


@pytest.mark.parametrize("stored", ["", "published_defaults = true", "published_defaults = false"])
def test_a_case_that_names_a_policy_gets_its_defaults(stored: str) -> None:
    cases = [f'[[case]]\nname = "{name}"\nset = {{ "policy.name" = "{name}" }}\n' for name in ("dpsgd", "steady")]
    head = f'[study]\nname = "s"\nexperiment = "e.toml"\nseeds = 1\n{stored}\n'
    Path("s.toml").write_text(head + '[[case]]\nname = "ours"\n' + "".join(cases))
    experiments = [trial.experiment for trial in load_study(Path("s.toml")).trials]
    assert [(one.policy.merge_momentum, one.policy.bits) for one in experiments] == [(0.4, 8), (0, 8), (0, 8)]


@pytest.mark.parametrize(("shared", "momentum"), [("", 0), ('set = { "policy.merge_momentum" = 0.2 }', 0.2)])
def test_a_grid_of_policies_has_only_the_options_that_the_study_sets(shared: str, momentum: float) -> None:
    head = f'[study]\nname = "s"\nexperiment = "e.toml"\nseeds = 1\n{shared}\n'
    Path("s.toml").write_text(head + '[grid]\n"policy.name" = ["gist", "dpsgd"]')
    assert [trial.experiment.policy.merge_momentum for trial in load_study(Path("s.toml")).trials] == [momentum] * 2


def with_events(*events: tuple[int, str, list[int]]) -> gs.Experiment:
    faults = {"event": [{"at": f"round {at}", "do": do, "nodes": nodes} for at, do, nodes in events]}
    return gs.check(TABLES | {"faults": faults})


def test_heal_leaves_the_nodes_that_it_does_not_name() -> None:
    experiment = with_events((1, "corrupt_link", [0, 1]), (2, "heal", [0]), (4, "heal", [1]))
    assert [(one.nodes, one.first, one.end) for one in experiment.plan().noises] == [((0, 1), 1, 2), ((1,), 2, 4)]


def test_a_class_runs_with_its_present_constants() -> None:
    class Mine(Rules):
        K = 1

        def share(self):
            self.pack(1.0)
            for place in range(min(self.K, self.peers)):
                self.send(place)

    Mine.K = 3
    run = gs.run(TABLES | {"policy": {"name": Mine}}, engine="numpy", show=False)
    assert (run.columns["messages_merged"] == 3).all()
    Mine.share = lambda self: None
    with pytest.raises(RulesError):
        as_file(Mine)


def test_a_rule_file_follows_the_constants_of_a_module_that_it_imports(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "knobs", knobs := ModuleType("knobs"))
    text = "from gossamer.rules import Rules\n{}\nclass Mine(Rules):\n    def share(self):\n        self.pack({})\n"
    Path("imports.py").write_text(text.format("from knobs import WEIGHT", "WEIGHT"))
    for knobs.WEIGHT in (1.0, 2.0):
        Path("literal.py").write_text(text.format("", knobs.WEIGHT))
        assert load("imports.py:Mine").hash == load("literal.py:Mine").hash


@pytest.mark.parametrize(
    ("scores", "is_warned"),
    [
        ([0.4, 0.73, 0.16, 0.5, 0.69], True),
        ([0.4, 0.73, 0.16, 0.5, 0.78], True),
        ([0.4, 0.73, 0.16, 0.8, 0.96], False),
        ([0.9, 0.97, 0.16, 0.9, 0.97], False),
        ([0.3, 0.11, 0.4, 0.5, 0.6], False),  # Nodes with different first weights lose their start when they merge.
        ([0.4, 0.73, 0.6, 0.7, 0.69], False),
    ],
)
def test_a_collapse_that_only_partly_recovered_gets_a_warning(scores: list[float], is_warned: bool) -> None:
    warnings = learning_warnings(load_experiment("e.toml"), np.array(scores)[:, None], constant=0.1, samples=360)
    assert [mentions(text, "collapsed", "round 1", "round 2") for text in warnings] == [True] * is_warned
