"""An experiment that states little gets the recommended settings, and no limit is hidden or ignored."""

import itertools
import math
from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer.experiment import load_experiment
from gossamer.fleet.config.fleet import load_fleet
from gossamer.results.corrections import REVISION
from gossamer.results.learning import learning_warnings

TABLES = {
    "experiment": {"nodes": 6, "rounds": 6},
    "data": {"set": "digits"},
    "model": [64, 10],
    "train": {"batch": 16, "local_steps": 10, "lr": 0.2},
    "policy": {"name": "dpsgd"},
    "topology": {"kind": "full"},
}
EXAMPLES = Path(gs.__file__).parent / "examples"


def check(**options):
    return gs.check(TABLES, set={key.replace("__", "."): value for key, value in options.items()})


def test_the_defaults_are_those_of_a_new_project():
    plain, starter = check(), load_experiment(EXAMPLES / "start/digits/experiment.toml").resolved()
    for one in plain, starter:
        found = one.policy.frames, one.radio.kind, one.time.checkpoint_every, one.emu.clock, one.policy.max_norm
        assert found == ("independent", "wifi", 100, "counted", None)


@pytest.mark.parametrize("options", [{"policy__name": "gradient_tracking"}, {"link__mtu_bytes": 80}])
def test_frames_are_joined_where_they_cannot_be_independent(options):
    assert check(**options).policy.frames == "joined"


@pytest.mark.parametrize(
    ("tables", "kind"),
    [
        ({"link": {"loss": 0.1, "delay_ms": 5.0, "between": [{"nodes": [0, 1], "loss": 0.5}]}}, "wifi"),
        ({"radio": {"throughput_kbps": 900.0}}, "wifi"),
        ({"link": {"bandwidth_kbps": [1000, 1000]}}, None),
        ({"link": {"between": [{"nodes": [0, 1], "bandwidth_kbps": 5}]}}, None),
        ({"radio": {"range_m": 500.0}}, None),
        ({"radio": {"kind": "none"}}, None),
    ],
)
def test_wifi_is_the_default_unless_another_network_is_described(tables, kind, tmp_path):
    experiment = gs.check(TABLES | tables)
    (tmp_path / "copy.toml").write_text(experiment.dumps())
    assert experiment.radio.kind == load_experiment(tmp_path / "copy.toml").radio.kind == kind


@pytest.mark.parametrize("machine", ["renode", "esp32s3"])
def test_an_emulator_that_cannot_count_runs_in_real_time(machine):
    assert check(experiment__pace="free").has_virtual_clock
    assert not check(experiment__pace="free", emu__machine=machine).has_virtual_clock


@pytest.mark.parametrize("engine", ["numpy", "native"])
def test_a_stronger_attack_is_not_removed_unless_a_limit_is_set(engine, tmp_path):
    def run(name, **policy):
        faults = {"liars": 1, "lie": "noise", "lie_factor": 1e6}
        tables = TABLES | {"faults": faults, "policy": {"name": "dpsgd", **policy}}
        return gs.run(tables, out=tmp_path / name, engine=engine, show=False)

    undefended, limited = run("undefended"), run("limited", max_norm=1000)
    assert undefended.final_score[undefended.honest].mean() < 0.4 and not undefended.columns["messages_rejected"].any()
    assert limited.final_score[limited.honest].mean() > 0.8 and limited.columns["messages_rejected"].sum() == 5 * 6


def test_a_fleet_keeps_its_limit_and_its_frames():
    policy = load_fleet(EXAMPLES / "door/door.toml").rules.policy
    assert (policy.max_norm, policy.frames) == (1000, None)


def test_lockstep_takes_a_range_only_if_it_covers_all_nodes():
    places = [[0.0, 50.0], [50.0, 0.0], [100.0, 50.0], [50.0, 95.0], [50.0, 50.0], [20.0, 30.0]]
    widest_m = max(itertools.starmap(math.dist, itertools.combinations(places, 2)))
    assert check(radio__range_m=widest_m, field__places_m=places).radio.range_m == 100
    with pytest.raises(gs.GossamerError, match=r'radio\.range_m.*nodes 0 and 2 stand 100 m apart.*pace = "free"'):
        check(radio__range_m=widest_m - 0.5, field__places_m=places)
    for other in {"experiment__pace": "free"}, {"policy__name": "local"}:
        assert check(radio__range_m=5.0, **other).radio.range_m == 5


def test_a_stored_run_that_ignored_a_limit_still_opens_and_says_so(tmp_path):
    run = gs.run(TABLES, set={"radio.range_m": 500.0, "experiment.rounds": 1}, out=tmp_path / "run", show=False)
    for name, old, new in ("experiment.toml", "500.0", "5.0"), ("run.json", f'"reading": {REVISION}', '"reading": 14'):
        (run.folder / name).write_text((run.folder / name).read_text().replace(old, new))
    stored = gs.load(run.folder)
    assert stored.cost.seconds == run.cost.seconds and "beyond radio.range_m" in "".join(stored.warnings)


@pytest.mark.parametrize(("rate", "has_exploded"), [(1e-3, False), (1.0, True)])
def test_a_short_run_warns_if_its_error_explodes(rate, has_exploded, tmp_path):
    x = np.random.default_rng(1).normal(0, 3, (200, 4))
    train = {"task": "regression", "batch": 8, "local_steps": 2, "lr": rate}
    tables = TABLES | {"data": {"x": x, "y": x.sum(axis=1), "scaling": "none"}, "model": [4, 1], "train": train}
    run = gs.run(tables, set={"experiment.rounds": 2}, out=tmp_path / "run", show=False)
    assert ("exploded" in "".join(run.warnings)) == has_exploded == (run.final_score.mean() > 600)


def test_an_accuracy_far_above_the_constant_answer_has_not_exploded():
    assert not learning_warnings(check(), np.full((1, 6), 0.9), constant=1 / 200, samples=400)
