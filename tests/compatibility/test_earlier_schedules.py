"""A stored run opens if its schedule has a `see_gradient` that no node called, or inherits from `Rate`."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from tests.compatibility.releases import run_released

SCHEDULE = """from gossamer.rules import Rules
class Halving(Rules):
    def begin_round(self): self.rate *= 0.5
    def see_gradient(self): self.gradient[0] = 1.0
"""
HEIR_OF_RATE = """from gossamer.rules.rates import Rate
class Halving(Rate):
    policy = 4
"""
EXPERIMENT = """experiment = { name = "halving", seed = 1, nodes = 2, rounds = 2 }
data = { set = "digits" }
model = { layers = [64, 10] }
train = { batch = 4, local_steps = 2, lr = 0.1 }
policy = { name = "dpsgd" }
topology = { kind = "ring" }
schedule = { policy = "halving.py:Halving" }
"""


@pytest.mark.long
@pytest.mark.parametrize(("release", "was_called"), [("1de418d1", False), ("88474c75", True)])
def test_a_run_is_resumed_only_if_its_nodes_called_the_method(release, was_called, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    Path("halving.py").write_text(SCHEDULE)
    Path("halving.toml").write_text(EXPERIMENT)
    run_released(release, "import gossamer as gs; gs.run('halving.toml', out='old', engine='numpy', show=False)")
    assert main(["report", "old"]) == main(["codegen", "old", "--out", "model"]) == 0
    new = gs.run("halving.toml", out="new", engine="numpy", show=False)
    assert np.array_equal(new.weights(0), gs.load("old").weights(0)) == was_called
    assert main(["run", "halving.toml", "--set=experiment.rounds=3", "--out=old", "--resume"]) == (
        0 if was_called else 2
    )
    assert ("no node called the see_gradient" in capsys.readouterr().err) != was_called


@pytest.mark.long
def test_a_run_whose_schedule_inherits_from_rate_opens_and_repeats(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("halving.py").write_text(HEIR_OF_RATE)
    Path("halving.toml").write_text(EXPERIMENT)
    run_released("f2b947bd", "import gossamer as gs; gs.run('halving.toml', out='old', engine='numpy', show=False)")
    Path("halving.py").unlink()
    assert gs.load("old").columns["lr"][:, 0] == pytest.approx([0.1, 0.05], abs=1e-4)  # a cosine over two rounds
    assert main(["report", "old"]) == 0
    assert main(["run", "old/experiment.toml", "--engine", "numpy", "--out", "again", "--equal-to", "old"]) == 0
