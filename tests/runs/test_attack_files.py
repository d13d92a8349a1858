"""An attack as users give it: options, files and functions, run folders, studies, errors, and the honest figures."""

import json
import tarfile
from dataclasses import replace
from functools import partial
from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer import twin_sim
from gossamer.cli import main
from gossamer.errors import ExperimentError, GossamerError, RunError
from gossamer.experiment import dump, load_experiment
from gossamer.rules import attacks
from gossamer.spec.errors import MalformedError
from gossamer.spec.image import build_image, parse_image
from tests.conformance.test_equal import prepare
from tests.messages import mentions

BASE = {
    "experiment": {"name": "attacked", "seed": 1, "nodes": 5, "rounds": 4},
    "data": {"set": "breast_cancer"},
    "model": {"layers": [30, 2]},
    "train": {"batch": 8, "local_steps": 1, "lr": 0.1},
    "policy": {"name": "dpsgd"},
    "topology": {"kind": "ring"},
}
LIARS, HONEST = [0, 3], [1, 2, 4]
# It has all that a resumed run could lose: global state, a global generator, and a module beside it.
STALE = """
import numpy as np
from factors import FACTOR

FIRST = {}

def stale(view, noise=0.1):
    return FIRST.setdefault(view.liar, view.message) * FACTOR + noise * np.random.normal(size=62)
"""


@pytest.fixture(autouse=True)
def _in_a_project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)  # This restores the path, to which reading an attack adds.
    Path("mine.py").write_text(STALE)
    Path("factors.py").write_text("FACTOR = 2\n")


def written(**faults):
    Path("e.toml").write_text(dump(BASE | {"faults": {"liars": LIARS, **faults}}))
    return "e.toml"


def run(experiment, out="run", **options):
    return gs.run(experiment, out=out, show=False, engine="numpy", **options)


def weights_under(attack, out, **more):
    return run(BASE | {"faults": {"liars": LIARS, "attack": attack, **more}}, out).weights()


@pytest.mark.parametrize(
    ("faults", "words"),
    [
        ({"liars": [1, 5]}, ("faults.liars", "node 5", "0 .. 4")),
        ({"liars": [1, 1]}, ("faults.liars", "twice")),
        ({"liars": [-1]}, ("faults.liars[0]", "-1")),
        ({"attack": "alei"}, ("faults.attack", "did you mean 'alie'")),
        ({"attack": "alie", "lie": "flip"}, ("faults.lie", "faults.attack")),
        ({"attack": "alie", "lie_factor": 2.0}, ("faults.lie_factor", "no effect")),
        ({"attack": "ipm", "attack_options": {"z": 1}}, ("faults.attack_options.z", "epsilon")),
        ({"attack": "ipm", "attack_options": {"epsilon": "big"}}, ("faults.attack_options.epsilon", "number")),
        ({"attack": "isolation", "attack_options": {"metropolis": 1}}, ("metropolis", "true or false")),
        ({"attack_options": {"z": 1}}, ("faults.attack_options", "without an attack")),
        ({"attack": "other.py:stale"}, ("faults.attack", "no file", "other.py")),
        ({"attack": "mine.py:fresh"}, ("faults.attack", "no function 'fresh'")),
        ({"attack": "mine.py:stale", "attack_options": {"nose": 1}}, ("attack_options.nose", "noise")),
    ],
)
def test_wrong_options_are_named(faults, words):
    with pytest.raises(ExperimentError) as error:
        load_experiment(written(**faults))
    assert mentions(str(error.value), *words)


@pytest.mark.parametrize(
    ("options", "words"),
    [
        (["experiment.pace=free"], ("faults.attack", "lockstep")),
        (["faults.attack=isolation", "policy.name=fedavg"], ("faults.attack", "server")),
    ],
)
def test_what_cannot_be_attacked(options, words):
    with pytest.raises(ExperimentError) as error:
        load_experiment(written(attack="alie"), options)
    assert mentions(str(error.value), *words)


@pytest.mark.parametrize(
    "command", ["run {} --on host", "run {} --on emu", "run {} --on hil", "codegen {}", "emu manifest {} compose"]
)
def test_only_the_simulator_attacks(command, capsys):
    assert main([*command.format(written(attack="alie")).split(), "--out", "run"]) != 0
    assert mentions(capsys.readouterr().err, "faults.attack", "--on sim") and not Path("run").exists()


def test_an_attack_and_a_lie_replace_each_other():
    faults = load_experiment(written(lie="noise", lie_factor=3.0), ["faults.attack=none"]).faults
    assert (faults.lie, faults.has_attack) == ("none", False)
    file = written(attack="alie", attack_options={"z": 1.0})
    faults = load_experiment(file, ["faults.lie=noise"]).faults
    assert (faults.lie, faults.attack) == ("noise", None)
    assert load_experiment(file, ["faults.attack=ipm"]).faults.attack_options is None
    assert load_experiment(file, ["faults.attack_options.z=2"]).faults.attack_options == {"z": 2}
    assert not load_experiment(file, ["faults.liars=0"]).faults.has_attack


def test_an_image_lists_its_liars_in_order(tmp_path):
    job = prepare(BASE | {"faults": {"liars": [3, 0]}}, tmp_path)
    assert parse_image(job.image).config == job.config and b"GLIA\x10\0\0\0\0\0\0\0\x03\0\0\0" in job.image
    assert b"GLIA" not in prepare(BASE | {"faults": {"liars": 2}}, tmp_path).image
    for wrong in {"liar_0": 3}, {"liar_1": 5}:
        image = build_image(job.config | wrong, job.test_x, job.test_y)
        with pytest.raises(MalformedError, match="LIARS"):
            parse_image(image)
        with (
            pytest.raises(RunError),
            twin_sim.open_place(replace(job, image=image), "sim", "native", tmp_path) as place,
        ):
            place.start(0)


@pytest.mark.long(after=1)
@pytest.mark.parametrize(
    ("line", "words"),
    [
        (
            "return 1 / (view.round - 1) + view.message",
            ("mine.py:2", "round 1", "attack of node 0", "ZeroDivisionError"),
        ),
        ("return view.message[1:]", ("mine.py:1", "[61]", "[62]")),
        ("return 'zeros'", ("mine.py:1", "str")),
        ("view.field = [1, 2]; return view.message", ("field", "[2]")),
        ("view.heard[:] = 0", ("mine.py:2", "read-only")),
        ("return view.weights(-1)", ("mine.py:2", "no node -1")),
    ],
)
def test_a_mistake_is_named_with_its_line(line, words):
    Path("mine.py").write_text(f"def attack(view):\n    {line}\n")
    with pytest.raises(RunError) as error:
        run(written(attack="mine.py:attack"))
    assert mentions(str(error.value), *words)


@pytest.mark.long
def test_a_copy_runs_only_if_it_is_trusted(monkeypatch, tmp_path):
    first = run(written(attack="mine.py:stale", attack_options={"noise": 0.3}))
    Path("mine.py").unlink()
    Path("factors.py").unlink()
    Path("run").rename("moved")
    assert gs.load("moved").predict(np.zeros((1, 30)), "mean").shape == (1,)
    with pytest.raises(GossamerError, match="GOSSAMER_TRUST"):
        run("moved/experiment.toml", "again")
    assert not Path("again").exists()
    monkeypatch.setenv("GOSSAMER_TRUST", str(tmp_path / "moved"))
    assert (run("moved/experiment.toml", "again").columns["weights_crc"] == first.columns["weights_crc"]).all()
    Path("moved/factors.py").write_text("FACTOR = 3\n")
    with pytest.raises(ExperimentError, match="has changed"):
        run("moved/experiment.toml", "changed")


@pytest.mark.parametrize("attack", ["mine.py:stale", "gaussian"])
def test_a_resumed_run_is_the_same(attack):
    whole = run(written(attack=attack), "whole")
    run("e.toml", set={"experiment.rounds": 2})
    assert (run("e.toml", resume=True).weights() == whole.weights()).all()


def test_a_changed_attack_is_not_resumed():
    run(written(attack="mine.py:stale"), set={"experiment.rounds": 2})
    Path("factors.py").write_text("FACTOR = 3\n")
    with pytest.raises(RunError, match=r"faults\.attack"):
        run("e.toml", resume=True)


@pytest.mark.long
def test_any_callable_is_an_attack(monkeypatch, tmp_path):
    wanted, victims = weights_under("ipm", "named", attack_options={"epsilon": 3}), []

    def noting(view):
        victims.append(view.victim)
        return attacks.ipm(view, 3)

    given = [
        noting,
        lambda view: -3 * (view.heard if view.heard_from else view.honest).mean(axis=0),
        partial(attacks.ipm, epsilon=3),
    ]
    monkeypatch.setenv("GOSSAMER_TRUST", str(tmp_path))
    for number, attack in enumerate(given):
        assert (weights_under(attack, f"run{number}") == wanted).all()
        assert (run(f"run{number}/experiment.toml", f"copy{number}").weights() == wanted).all()
    assert victims == [1, 2, 4, 4] * 4


@pytest.mark.long
def test_a_function_as_an_override_can_be_resumed():
    options = {"faults.attack": attacks.ipm, "faults.attack_options.epsilon": 3}
    run(written(), set=options | {"experiment.rounds": 2})
    wanted = weights_under("ipm", "named", attack_options={"epsilon": 3})
    assert (run("e.toml", set=options, resume=True).weights() == wanted).all()


@pytest.mark.long
def test_a_study_varies_options_and_notices_edits():
    written(attack="mine.py:stale")
    grid = '[grid]\n"faults.attack_options.noise" = [0.0, 5.0]\n'
    Path("s.toml").write_text(f'[study]\nname = "s"\nexperiment = "e.toml"\nseeds = [1]\n{grid}[[case]]\nname = "a"\n')
    first = gs.study("s.toml", out="study", show=False, jobs=1).table
    alone = run("e.toml", set={"faults.attack_options.noise": 5.0})
    assert first["accuracy"][0] != first["accuracy"][1] == pytest.approx(np.nanmean(alone.final_accuracy))
    Path("factors.py").write_text("FACTOR = -20\n")
    second = gs.study("s.toml", out="study", show=False, jobs=1).table
    assert not {*first["digest"]} & {*second["digest"]} and first["accuracy"][0] != second["accuracy"][0]


def test_the_figures_count_only_honest_nodes(capsys):
    file = written(attack="ipm", attack_options={"epsilon": 1.0})
    more = ["--set", 'metrics.built_in=["macro_f1"]', "--engine", "numpy"]
    assert main(["run", file, "--out", "run", *more]) == 0
    said, done = capsys.readouterr(), gs.load("run")
    every = done.columns["test_correct"][-1] / done.columns["test_count"][-1]
    honest = every[HONEST].mean()
    assert abs(honest - every.mean()) > 0.01
    assert done.honest.nonzero()[0].tolist() == HONEST and np.isnan(done.accuracy[:, LIARS]).all()
    assert np.nanmean(done.final_accuracy) == honest and done.at(done.cost.seconds).score == pytest.approx(honest)
    shown = f"{honest:.4f}"
    assert shown in said.err.split("4 of 4 rounds")[1].splitlines()[0] and f"accuracy {shown}" in said.out
    assert "the Byzantine nodes are 0, 3" in said.out and "--on host" not in said.out
    assert f"macro_f1 {done.extra['macro_f1'][-1, HONEST].mean():.4g}" in said.out
    assert f"{100 * honest:.1f} %" in Path("run/report.html").read_text("utf-8")
    assert main(["run", file, "--out", "json", "--json", "--min-accuracy", str(honest - 1e-6), *more]) == 0
    assert json.loads(capsys.readouterr().out)["accuracy_best"] == every[HONEST].max()
    assert main(["run", file, "--out", "failed", "--min-accuracy", str(honest + 1e-6), *more]) != 0

    x, w = np.random.default_rng(1).normal(size=(1, 30)), done.weights()
    outputs = done.predict(x, outputs=True)  # They are linear in the weights.
    assert np.allclose(done.predict(x, "mean", outputs=True), outputs[HONEST].mean(axis=0), rtol=1e-4)
    assert not np.allclose(w.mean(axis=1), w[:, HONEST].mean(axis=1))


def test_if_all_nodes_lie_all_count():
    done = run(BASE | {"faults": {"liars": 5}})
    assert done.honest.all() and not np.isnan(done.final_accuracy).any()


def test_early_stopping_counts_only_honest_nodes():
    whole = run(written(attack="sign_flipping"), "whole")
    every = whole.columns["test_correct"] / whole.columns["test_count"]
    target = every[:, HONEST].mean(axis=1).max() + 1e-6
    assert every.mean(axis=1)[:-1].max() > target  # The liars' own models would have stopped the run.
    assert run("e.toml", stop_at=target).rounds == 4


@pytest.mark.long(after=1)
@pytest.mark.parametrize("name", ["alie", "krum", "listed"])
def test_stored_runs_under_attack_repeat(name, monkeypatch, tmp_path):
    with tarfile.open(Path(__file__).parents[1] / "stored" / "attacks-1.tar.gz") as archive:
        archive.extractall(filter="data")
    monkeypatch.setenv("GOSSAMER_TRUST", str(tmp_path / "listed"))
    stored = gs.load(name)
    assert np.isnan(stored.final_accuracy).sum() == (2 if name == "listed" else 1) and stored.report().is_file()
    assert (run(f"{name}/experiment.toml").weights() == stored.weights()).all()
