"""A class's `scored` array is what a run tests, reports and exports."""

from __future__ import annotations

import zlib
from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.errors import CoreError, ExperimentError
from gossamer.fleet.config.fleet import load_fleet
from gossamer.rules import load
from gossamer.rules.methods import Ditto
from tests.rules.small_runs import ENGINES, SHARE, rule, simulate, tables

# From round 1 on, the scored model is a node's first weights times its id plus 2, with a bias that favours one class.
MARKED = """
    early = kept(f32, 0.5, 3)
    first = kept(f32, 0.0, "parameters")
    v = kept(f32, 0.0, "parameters")
    scored = "v"

    def begin_round(self):
        if self.round == 0:
            self.first = self.w
        else:
            self.v = self.first * (self.node + 2)
            self.v[self.parameters - 1 - self.node % 3] = 1000.0
"""
UNTRANSLATED = "\n    def see_loss(self, loss):\n        self.losses = {self.round: loss}\n"
EVERY_ROUND = {"eval_every": 1}
FORMS = pytest.mark.parametrize("form", ["", UNTRANSLATED], ids=["translated", "draft"])
BATCH_NORM = {
    "input": [1, 1, 4],
    "layers": [{"kind": "dense", "width": 5}, {"kind": "batch_norm", "momentum": 0.25}, {"kind": "dense", "width": 3}],
}


def mine(folder, body, form=""):
    folder.mkdir(exist_ok=True)
    return rule(folder, f"class Mine(Rules):{SHARE}{form}{body}")


def marked_models(first):
    models = np.outer(first, np.arange(4, dtype=np.float32) + 2)
    models[[-1, -2, -3, -1], range(4)] = 1000
    return models


@pytest.mark.long(after=1)
@FORMS
@pytest.mark.parametrize("engine", ENGINES)
def test_the_array_is_tested_and_saved_once_it_is_filled_and_training_is_untouched(engine, form, tmp_path):
    views = []
    settings = tables(mine(tmp_path, MARKED, form), experiment=EVERY_ROUND, metrics={"built_in": ["local_test"]})
    run = gs.run(settings, out=tmp_path / "run", engine=engine, callback=views.append, show=False)
    plain = simulate("dpsgd", tmp_path / "plain", engine, experiment=EVERY_ROUND)
    wanted = marked_models(views[0].kept["first"][:, 0])
    np.testing.assert_array_equal(np.load(run.folder / "weights.npy"), wanted)
    np.testing.assert_array_equal(run.weights(2), wanted[:, 2])
    assert run.columns["weights_crc"][-1, 1] == zlib.crc32(wanted[:, 1].tobytes())
    answers, labels = np.array([2, 1, 0, 2]), views[0].test[1]
    assert (run.predict(settings["data"]["x"]) == answers[:, None]).all()
    np.testing.assert_array_equal(run.accuracy[1:], [(labels == answers[:, None]).mean(axis=1)] * 3)
    own = [(y == answer).mean() for (_, y), answer in zip(views[0].local_tests, answers, strict=True)]
    np.testing.assert_allclose(run.extra["local_accuracy"][-1], own, atol=1e-6)
    # Round 0 has only zeros in the array. The shared weights are those of D-PSGD throughout.
    np.testing.assert_allclose(run.columns["test_loss"][0], plain.columns["test_loss"][0], rtol=1e-5)
    np.testing.assert_array_equal(views[0].weights, views[0].weights_after_merge)
    np.testing.assert_allclose(views[-1].weights_after_merge, plain.weights(), atol=1e-5)
    assert run.tensor_crcs[-1, 3, 0] == zlib.crc32(views[-1].weights_after_merge[:20, 3].tobytes())


@pytest.mark.parametrize("engine", ENGINES)
def test_a_schedule_can_score_an_array_under_a_built_in_policy(engine, tmp_path):
    source = rule(tmp_path, f"class Mine(Rules):{MARKED}")
    run = simulate("gist", tmp_path / "run", engine, schedule={"policy": source})
    assert run.weights()[[-1, -2, -3, -1], range(4)].tolist() == [1000] * 4
    with pytest.raises(ExperimentError, match="both set `scored`"):
        gs.check(tables("ditto", schedule={"policy": source}))


@pytest.mark.long
@pytest.mark.parametrize("engine", ENGINES)
def test_a_draft_can_score_an_attribute_that_it_assigns_late(engine, tmp_path):
    body = """
    scored = "personal"

    def __init__(self):
        self.personal = None

    def begin_round(self):
        if self.round == 2:
            self.personal = np.arange(self.parameters) / 3 + self.node
"""
    run = simulate(mine(tmp_path, body), tmp_path / "run", engine, experiment=EVERY_ROUND)
    np.testing.assert_array_equal(run.weights(1), (np.arange(43) / 3 + 1).astype(np.float32))
    with pytest.raises(CoreError, match=r"node 0, round 2.*mine.py:9.* shape \(42,\).* 43 floats"):
        simulate(mine(tmp_path / "short", body.replace("parameters", "parameters - 1")), tmp_path / "other", engine)


@pytest.mark.long(after=1)
@FORMS
@pytest.mark.parametrize("engine", ENGINES)
@pytest.mark.parametrize("value", ["np.nan", pytest.param("np.inf", marks=pytest.mark.long)])
def test_an_array_that_is_not_finite_stops_the_run_and_the_last_models_are_kept(value, engine, form, tmp_path):
    body = f"{MARKED}            if self.round == 2 and self.node == 1:\n                self.v[7] = {value}\n"
    source = mine(tmp_path, body, form)
    line = (tmp_path / "mine.py").read_text().splitlines().index('    scored = "v"') + 1
    with pytest.raises(CoreError, match=rf"node 1, round 2.*mine.py:{line}: the scored array holds NaN"):
        simulate(source, tmp_path / "run", engine)
    assert np.load(tmp_path / "run/weights.npy")[-2, 1] == 1000


@pytest.mark.long(after=3)
@pytest.mark.parametrize(
    ("members", "said"),
    [
        ('v = kept(f32, 0.0, "parameters"); scored = "u"', "names 'u', but.*write 'v'"),
        ('scored = "start"', "keeps no such array"),
        ('v = kept(f32, 0.0, "parameters"); scored = v', 'write scored = "v"'),
        ('v = kept(f32, 0.0, "parameters"); scored = ("v",)', "name of one kept array"),
        ("scored = True", "name of one kept array"),
        ('v = scratch(f32, "parameters"); scored = "v"', "does not outlast"),
        ('v = option(f32, 0.0); scored = "v"', "is an option"),
        ('v = kept(u32, 0, "parameters"); scored = "v"', "consists of floats"),
        ('v = kept(f32, 0.0); scored = "v"', "single number"),
        ('v = kept(f32, 0.0, "2 * parameters"); scored = "v"', "its size is '2"),
        ('v = kept(f32, 0.0, ("peers", "parameters")); scored = "v"', "its size is"),
        ('v = kept(f32, 1.0, "parameters"); scored = "v"', "starts as 1.0"),
    ],
)
def test_what_cannot_be_a_model_is_refused(members, said, tmp_path):
    with pytest.raises(ExperimentError, match=f"(?s)mine.py:8.*{said}"):
        gs.check(tables(mine(tmp_path, f"    {members}\n")))


@pytest.mark.parametrize("member", ["scored = 3", "scored = kept(u32, 3)", "scored = option(u32, 3)"])
def test_a_class_can_still_use_the_name_for_its_own_purposes(member, tmp_path):
    program = load(mine(tmp_path, f"    {member}\n    def own_weight(self, others):\n        return self.scored\n"))
    assert program.scored is None


def test_the_hash_tells_which_array_is_scored(tmp_path):
    names = ['"v"', '"first"', '"w"', "None"]
    hashes = [load(mine(tmp_path, MARKED.replace('"v"', name))).hash for name in names]
    assert len(set(hashes)) == 3 and hashes[3] == load(mine(tmp_path, MARKED.replace('scored = "v"', ""))).hash


def test_it_cannot_be_set_in_a_method(tmp_path):
    with pytest.raises(ExperimentError, match="set it in the body"):
        gs.check(tables(mine(tmp_path, '    def __init__(self):\n        self.scored = "v"\n')))


@pytest.mark.long
def test_a_class_of_a_notebook_can_switch_it_off(tmp_path):
    class Shared(Ditto):
        scored = None

    shared, personal = (simulate(one, tmp_path / name, model=BATCH_NORM) for name, one in [("a", Shared), ("b", Ditto)])
    assert np.array_equal(shared.tensor_crcs, personal.tensor_crcs)
    assert (shared.columns["weights_crc"] != personal.columns["weights_crc"]).all()
    assert personal.cost.seconds > shared.cost.seconds, "measuring the running statistics takes time"


def test_fleets_refuse_it():
    with pytest.raises(ExperimentError, match="Ditto scores its own array `v`"):
        load_fleet(Path(__file__).parents[2] / "examples/door/door.toml", ["policy.name=ditto"])


@pytest.mark.long(after=1)
@FORMS
def test_a_trained_array_gets_the_running_statistics_of_its_own_activations(form, tmp_path):
    body = MARKED + "\n    def see_gradient(self):\n        self.compute()\n"
    views, runs = [], []
    for engine in ENGINES:
        # Each batch is a whole shard, so all batches have the same statistics.
        x = np.random.default_rng(3).normal(1, 2, (4, 50, 4)).astype(np.float32)
        settings = tables(mine(tmp_path, body, form), model=BATCH_NORM, train={"batch": 50})
        shards = [(own, np.arange(50) % 3) for own in x]
        settings["data"] = {"shards": shards, "test": shards[0], "validation": 0.0}
        runs.append(gs.run(settings, out=tmp_path / engine, engine=engine, callback=views.append, show=False))
    assert gs.compare(*runs).agree
    for model, (x, _) in zip(runs[0].weights().T.astype(np.float64), views[0].shards, strict=True):
        z = x @ model[:20].reshape(5, 4).T + model[20:25]
        _, mean, variance = model[25:40].reshape(5, 3).T
        np.testing.assert_allclose([mean, variance], [z.mean(axis=0), z.var(axis=0, ddof=1)], rtol=1e-4, atol=1e-5)


def test_an_array_that_is_only_made_of_weights_keeps_their_statistics(tmp_path):
    run = simulate(mine(tmp_path, MARKED), tmp_path / "run", model=BATCH_NORM)
    assert run.weights(1)[25:40].tolist() == [3, 0, 3] * 5


@pytest.mark.long(after=1)
@pytest.mark.parametrize("engine", ENGINES)
def test_a_resumed_run_with_absent_nodes_ends_alike(engine, tmp_path):
    def fail(view):
        assert view.round != 3

    settings = tables("ditto", experiment={"rounds": 6, **EVERY_ROUND}, churn={"away": 0.4})
    whole = gs.run(settings, out=tmp_path / "whole", engine="native", show=False)
    assert not whole.columns["present"][0].all() and not whole.columns["present"][-1].all()
    with pytest.raises(AssertionError, match="3 != 3"):
        gs.run(settings, out=tmp_path / "run", engine=engine, callback=fail, show=False)
    run = gs.run(settings, out=tmp_path / "run", engine=engine, resume=True, show=False)
    assert gs.compare(run, whole).agree and np.array_equal(run.weights(), whole.weights())
    assert not np.isnan(run.final_accuracy).any()


@pytest.mark.long
@pytest.mark.parametrize("pace", ["lockstep", "free"])
def test_processes_report_the_array_and_it_is_exported(pace, tmp_path):
    settings = tables(mine(tmp_path, MARKED), experiment={"pace": pace})
    run = gs.run(settings, on="host", out=tmp_path / "run", show=False)
    simulated = gs.run(settings, out=tmp_path / "sim", show=False)
    assert run.weights(1)[-2] == 1000 and np.array_equal(run.weights(), simulated.weights())
    np.testing.assert_array_equal(run.final_accuracy, simulated.final_accuracy)
    assert pace == "lockstep" or main(["experiment", "replay", str(run.folder)]) == 0
    (run.folder / "weights.npy").unlink()
    for one in run, simulated:  # The first has to compute its models again, and the second reads weights.npy.
        gs.export(one, out=one.folder / "c", name="net", node=1)
    assert (run.folder / "c/net.tflite").read_bytes() == (simulated.folder / "c/net.tflite").read_bytes()


@pytest.mark.long
def test_a_port_is_checked_by_the_scored_array(tmp_path):
    head = "from gossamer.rules.methods import Ditto\n\nclass Mine(Ditto):"
    draft = simulate(rule(tmp_path, head + UNTRANSLATED), tmp_path / "draft")
    assert draft.untranslated and gs.compare(draft, simulate("ditto", tmp_path / "port")).agree
    wrong = f"{head}\n    def see_loss(self, loss):\n        self.v *= 0.99\n"
    assert not gs.compare(draft, simulate(rule(tmp_path, wrong), tmp_path / "wrong")).agree


@pytest.mark.long
def test_an_attack_sees_the_shared_weights(tmp_path):
    (tmp_path / "attack.py").write_text("def own(view):\n    return -view.weights(view.victim)\n")
    faults = {"liars": [1], "attack": f"{tmp_path / 'attack.py'}:own"}
    assert gs.compare(*(simulate("ditto", tmp_path / engine, engine, faults=faults) for engine in ENGINES)).agree
