"""`gossamer new` stores features as precisely as a table needs, and right lessons keep a precise curve."""

import json
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from sklearn.datasets import load_diabetes

import gossamer
from gossamer.cli import main
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.new.quantity_preview import feature_bytes
from gossamer.fleet.scoring.errors import Estimates, error_warnings
from gossamer.fleet.traces.targets import full_rows
from tests.messages import mentions
from tests.new.test_quantity import write

RANDOM = np.random.RandomState(0)
AMPS, CHARGE = RANDOM.choice([0.8, 1.6, 3, 8, 20, 50], 920), RANDOM.rand(920)
X = np.column_stack([10.5 + 2.4 * np.sqrt(CHARGE) - 0.015 * AMPS, AMPS]).round(3)
Y = (900 * CHARGE / AMPS**1.1).round(2)  # Its standard deviation is 250.
COLUMNS = "volts", "amps", "minutes"
EXPERIMENT = """\
experiment = { name = "battery", seed = 1, nodes = 2, rounds = 100 }
data = { file = "battery.csv", label = "minutes" }
model = { layers = [2, 16, 8, 1] }
train = { task = "regression", optimizer = "adam", batch = 32, local_steps = 100, lr = 0.003 }
policy = { name = "dpsgd" }
topology = { kind = "full" }
"""


@pytest.fixture(autouse=True)
def _battery(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write("battery.csv", COLUMNS, X[:900], Y[:900])


def errors_around_lessons(capfd):
    """Return an untaught board's error before and after twenty right lessons, whose journals must replay."""
    write("p/data/board_9.csv", COLUMNS, X[900:], Y[900:])
    capfd.readouterr()
    assert main(["fleet", "try", "p/fleet.toml", "-o", "tried", "--json"]) == 0
    found = json.loads(capfd.readouterr().out)
    assert main(["fleet", "replay", "tried"]) == 0 == main(["fleet", "fetch", "tried", "-o", "fetched"])
    return found["lessons"]["rmse"]["before"], found["rmse"]


@pytest.mark.long(after=1)
def test_only_a_table_that_rounding_would_harm_gets_two_bytes():
    def chosen(x, y):
        rows = full_rows(x, y)
        return feature_bytes(np.array([rows.mean(axis=0), 32 / rows.std(axis=0)]), rows)

    assert chosen(X, Y) == 2
    assert chosen(X[:9], Y[:9]) == chosen(np.tile(X[:100], 17), Y[:100]) == 1
    assert chosen(*load_diabetes(return_X_y=True)) == 1


@pytest.mark.parametrize(("forest", "is_named"), [(4.9, True), (5.1, False)])
def test_a_far_better_forest_is_named(forest, is_named):
    boards = Estimates(full_rows(X[:2], np.zeros(2)), np.full(2, 10.0), 0, {"mean": 50, "linear": 40, "forest": forest})
    assert mentions(list(error_warnings(boards)), "warning", "forest is far better") == is_named


@pytest.mark.long
def test_a_table_with_set_points_is_learned_precisely_and_stays_so(capfd):
    assert main(["new", "p", "--from", "arduino", "battery.csv", "--label", "minutes"]) == 0
    assert mentions(capfd.readouterr().out, "boards start from the pooled network", "together:", "pooled:")
    assert load_fleet("p/fleet.toml").own.feature_bytes == 2
    before, after = errors_around_lessons(capfd)
    assert before != after < 1.1 * before < 8


@pytest.mark.long
def test_pooled_weights_that_fail_on_the_test_rows_are_not_used(capfd, monkeypatch):
    def silent_network(given, taught):
        return replace(given, weights=np.zeros_like(given.weights))

    monkeypatch.setattr("gossamer.fleet.new.pooled_regression.pooled_weights", silent_network)
    assert main(["new", "p", "--from", "arduino", "battery.csv", "--label", "minutes"]) == 0
    said = capfd.readouterr().out
    assert "fails on the test rows" in said and "start from what they learned together" in said
    assert "hardly better than the mean" not in said


@pytest.mark.long
def test_right_lessons_do_not_spoil_the_weights_of_a_run(capfd):
    Path("e.toml").write_text(EXPERIMENT)
    error = gossamer.run("e.toml", out="sim").final_score.mean()
    assert main(["new", "p", "--from", "arduino", "sim"]) == 0
    fleet = load_fleet("p/fleet.toml")
    assert (fleet.own.feature_bytes, fleet.rules.policy.bits) == (2, 16)
    before, after = errors_around_lessons(capfd)
    assert before != after < 1.1 * before < 1.2 * error < 30
