"""Options and classes can have the names that a paper gives them."""

from __future__ import annotations

import tomllib

import pytest

from gossamer.errors import ExperimentError
from gossamer.experiment import dump, load_experiment
from gossamer.trials import load_study

MU, MICRO = "\N{GREEK SMALL LETTER MU}", "\N{MICRO SIGN}"
RULES = f"""from gossamer.rules import Rules, f32, option
class Δ(Rules):
    {MICRO} = option(f32, 0.125)
    def see_gradient(self):
        self.gradient += self.{MICRO} * (self.w - self.start)
"""
EXPERIMENT = """experiment = {nodes = 3, rounds = 2}
data = {set = "digits"}
model = {layers = [64, 10]}
train = {lr = 0.1, batch = 8, local_steps = 1}
topology = {kind = "ring"}
[policy]
name = "greek.py:Δ"
"""


def written(folder, line=""):
    (folder / "greek.py").write_text(RULES, "utf-8")
    (folder / "e.toml").write_text(EXPERIMENT + line, "utf-8")
    return folder / "e.toml"


def test_a_greek_key_is_written_as_toml():
    assert tomllib.loads(dump({"policy": {MU: 0.5}})) == {"policy": {MU: 0.5}}


@pytest.mark.parametrize("name", [MU, MICRO])
def test_the_file_and_overrides_set_it_in_either_spelling(tmp_path, name):
    assert load_experiment(written(tmp_path, f'"{name}" = 0.5')).policy.own == {MU: 0.5}
    for override in (f"policy.{name}=0.25", f'policy."{name}"=0.25'):
        assert load_experiment(written(tmp_path, f'"{MU}" = 0.5'), [override]).policy.own == {MU: 0.25}


def test_a_key_without_quotes_is_told_to_get_them(tmp_path):
    with pytest.raises(ExperimentError, match=f'in quotes: "{MU}_2"'):
        load_experiment(written(tmp_path, f"{MU}_2 = 0.5"))
    with pytest.raises(ExperimentError, match="column 2"):
        load_experiment(written(tmp_path, f"a? = 0.5 # {MU} = 1"))
    (tmp_path / "s.toml").write_text(f"[grid]\npolicy.{MU} = [1, 2]\n", "utf-8")
    with pytest.raises(ExperimentError, match=f'in quotes: "policy.{MU}"'):
        load_study(tmp_path / "s.toml")
