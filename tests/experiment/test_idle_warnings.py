"""A run whose rules or messages had no effect says so, wherever its results are shown."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

import gossamer as gs
from gossamer import native
from gossamer.cli import main
from gossamer.experiment import dump
from gossamer.rules import load
from tests.experiment.small_run import BASE, HEAD
from tests.messages import mentions

EXAMPLES = Path(__file__).parents[2] / "examples"
TO_ALL = "    def share(self):\n        self.pack(1.0)\n        for place in range(self.peers): self.send(place)\n"
BY_INDEX = (
    "    def share(self):\n        k = below(self.next(), 1)\n        self.pack_part(k, 1.0)\n        self.send(0, k)\n"
)


def written(folder: Path, rules: str = "") -> Path:
    (folder / "mine.py").write_text(HEAD + rules)
    (folder / "t.toml").write_text(dump({**BASE, "policy": {"name": "mine.py:Mine"}} if rules else BASE))
    return folder / "t.toml"


def warnings(folder: Path, rules: str = "", options: dict[str, Any] | None = None) -> list[str]:
    return gs.run(written(folder, rules), set=options, engine="numpy", out=folder / "run", show=False).warnings


# 4 nodes with 3 peers each send 36 messages in 3 rounds.
@pytest.mark.long
@pytest.mark.parametrize(
    ("rules", "options", "said"),
    [
        ("", {"train.lr": 1e5, "policy.max_norm": 1000}, "36 of 36 messages were rejected"),
        (
            TO_ALL.replace("self.send(place)", "self.send(place); self.send(place)"),
            {"policy.fifo": 3},
            "36 of 72 messages were evicted",
        ),
        ("", {"policy.fifo": 1}, "24 of 36 messages were evicted"),
        ("    def share(self): self.pack(1.0)\n", {}, "no message was sent"),
        ("", {"link.loss": 1.0}, "no message was merged"),
        ("", {"policy.name": "gist", "policy.threshold": 500, "policy.fifo": 500}, "lower policy.threshold"),
        (TO_ALL.replace("self.peers", "u32(self.peers > 1)"), {"topology.kind": "star"}, "3 of 4 nodes never sent"),
        (TO_ALL + "    def message_weight(self, field): return -0.25\n", {}, "message_weight(1.0) returns -0.25"),
        (TO_ALL + "    def blend(self): self.w[0] = nonsense('text')\n", {}, "mine.py:6: nothing calls `blend`"),
    ],
    ids=range(9),
)
def test_a_run_says_what_had_no_effect(rules: str, options: dict[str, Any], said: str, tmp_path: Path) -> None:
    (warning,) = warnings(tmp_path, rules, options)
    assert said in warning
    assert gs.load(tmp_path / "run").warnings == [warning]
    assert said in (tmp_path / "run" / "report.html").read_text()


@pytest.mark.long(after=2)
@pytest.mark.parametrize("name", "local fedavg dpsgd gist topk choco epidemic gossipfl segmented_gossip".split())
def test_built_in_policies_give_no_false_alarm(name: str, tmp_path: Path) -> None:
    assert warnings(tmp_path, "", {"policy.name": name, "link.loss": 0.0 if name == "choco" else 0.1}) == []
    assert "Warning" not in (tmp_path / "run" / "report.html").read_text()


@pytest.mark.long(after=1)
@pytest.mark.parametrize("name", ["one_peer", "pull_segments", "ranked_gist", "weakest_peer"])
def test_the_example_rules_give_no_false_alarm(name: str, tmp_path: Path) -> None:
    policy = f"{EXAMPLES / 'rules' / name}.py:{name.title().replace('_', '')}"
    options = {"policy.name": policy, "schedule.policy": f"{EXAMPLES / 'rules' / 'patient.py'}:Patient"}
    assert warnings(tmp_path, "", options) == []


def test_helpers_of_plans_and_of_replaced_methods_are_called(tmp_path: Path) -> None:
    base = "    def share(self): self.old()\n    def old(self): pass\n    def twice(self): return 2 * self.peers\n"
    derived = f"class Other(Mine):\n{TO_ALL}    def most_messages(self): return self.twice()\n"
    written(tmp_path, base + derived)
    assert load("mine.py:Other", tmp_path).warnings == ()


@pytest.mark.long
@pytest.mark.parametrize(
    "where",
    [["--engine", "numpy"], *(pytest.param(["--on", on], marks=pytest.mark.long) for on in ("sim", "host"))],
    ids=["numpy", "native", "host"],
)
def test_the_command_line_warns(where: list[str], tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    if "--on" in where and not native.available():
        pytest.skip("no C compiler")
    assert main(["run", str(written(tmp_path, BY_INDEX)), *where, "--out", str(tmp_path / "run"), "--json"]) == 0
    out, err = capsys.readouterr()
    before, after = [line.removeprefix("warning: ") for line in err.splitlines() if line.startswith("warning: ")]
    assert mentions(before, "mine.py:6", "`send`", "pack")
    assert after.startswith("no message was sent") and json.loads(out)["warnings"] == [before, after]


@pytest.mark.long
def test_a_study_warns_also_of_trials_that_it_has_kept(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    written(tmp_path)
    cases = '[[case]]\nname = "fine"\n[[case]]\nname = "wild"\nset = { "train.lr" = 1e5, "policy.max_norm" = 1e3 }\n'
    (tmp_path / "s.toml").write_text(f'[study]\nname = "s"\nexperiment = "t.toml"\nseeds = [1, 2]\n{cases}')
    for _ in range(2):
        study = gs.study(tmp_path / "s.toml", out=tmp_path / "out", jobs=1)
        (warning,) = study.warnings
        assert warning.startswith("wild") and "36 of 36 messages were rejected" in warning
        assert capsys.readouterr().err.count(f"warning: {warning}") == 1
        for name in ("report.html", "summary.md"):
            assert "36 of 36 messages were rejected" in (tmp_path / "out" / name).read_text()
