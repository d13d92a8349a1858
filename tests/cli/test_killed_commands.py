"""Wherever a command is killed, its folder is whole or cannot be used, and the command can be repeated."""

import json
import shutil
from pathlib import Path

import pytest

import gossamer as gs
from gossamer.cli import main, new
from gossamer.experiment import Experiment, load_experiment
from gossamer.models import zoo
from gossamer.record import Recorder
from gossamer.runs.folders import new_folder
from gossamer.starters import begin
from gossamer.util.whole_folder import recover
from tests.kills import after_each_write, everything, remains_of, visible

SMALL = ["--engine=numpy", "--set=experiment.rounds=1", "--set=experiment.nodes=5", "--set=train.local_steps=1"]


@pytest.fixture
def here(tmp_path, monkeypatch):
    (tmp_path / "here").mkdir()
    monkeypatch.chdir(tmp_path / "here")
    return tmp_path / "here"


@pytest.fixture(scope="module")
def experiment(tmp_path_factory):
    """Return an experiment with a rule file."""
    begin(folder := tmp_path_factory.mktemp("rules") / "p", "rules")
    return folder / "experiment.toml"


def succeeding(*words):
    def run():
        assert main([*map(str, words)]) == 0

    return run


def has_scratch(root):
    return any(".gossamer-tmp-" in name for name in everything(root))


@pytest.mark.parametrize("name", ["p", pytest.param(".", marks=pytest.mark.long)])
def test_a_project(name, here, monkeypatch):
    def learn(fleet_file, *arguments, **options):
        fleet_file.with_name("weights.npz").write_bytes(b"learned")
        return []

    monkeypatch.setattr(new, "learn_tables", learn)
    monkeypatch.setattr("gossamer.runs.workflow.constraints", lambda packages: "")  # These two are slow.
    monkeypatch.setattr("gossamer.runs.workflow._source", lambda: None)
    command = ["new", name, "--from=arduino"]
    project, wholes = here / name, []
    for _ in remains_of(succeeding(*command), here, every=16):
        is_whole = (project / "fleet.toml").exists()
        assert is_whole or name == "." or not project.exists()
        assert main(command) == (2 if is_whole else 0)
        wholes.append(everything(here))
    assert all(found == wholes[0] for found in wholes) and not has_scratch(here)
    assert (project / "weights.npz").exists()


@pytest.mark.long
def test_a_project_names_no_draft(here, capsys):
    assert main(["new", "a b/p", "--from=arduino", "--verbose"]) == 0
    said = capsys.readouterr().out
    assert str(Path("a b/p/weights.npz")) in said and ".gossamer-tmp-" not in said
    assert not any(b".gossamer-tmp-" in data for data in everything(here).values() if data)


@pytest.mark.long(after=1)
@pytest.mark.parametrize("options", [[], ["--package=arduino"]], ids=["files", "package"])
def test_generated_code(options, here):
    command = succeeding("codegen", zoo.get("digits_mlp").tflite, "--name=m", "--out=c", *options)
    command()
    whole = everything(here)
    shutil.rmtree("c")
    for _ in remains_of(command, here, every=40 if options else 4):
        assert visible(here) in ({}, whole)
        command()
        assert everything(here) == whole


@pytest.mark.long
def test_a_library_over_an_earlier_one_with_the_users_files(here, tmp_path):
    begin(tmp_path / "p", "arduino")
    listings = []
    command = ["fleet", "build", tmp_path / "p/fleet.toml", "--package=arduino", "--out=lib"]
    with after_each_write(here, lambda: listings.append(sorted((here / "lib").rglob("*")))):
        succeeding(*command)()
    assert all(listing in ([], listings[-1]) for listing in listings) and listings[-1]
    mine = {"lib/notes.txt": b"notes", "lib/examples/Learn/Learn.ino": b"edited"}
    for name, data in mine.items():
        Path(name).write_bytes(data)
    before = everything(here)
    renew = succeeding(*command, "--set=train.lr=0.03", "--replace")
    states, is_repeated = [], False
    for _ in remains_of(renew, here, every=400):
        states.append(killed := visible(here))
        if before.keys() - killed.keys() and not is_repeated:
            is_repeated = True
            renew()
        else:
            recover(here / "lib")
            assert everything(here) in (before, killed)
        assert mine.items() <= everything(here).items() and not has_scratch(here)
    after = states[-1]
    assert is_repeated and after != before and after.keys() == before.keys()
    assert all(killed.items() <= before.items() or killed.items() <= after.items() for killed in states)


@pytest.mark.parametrize("exists", [False, True])
def test_the_first_files_of_a_run(exists, here, experiment):
    loaded = load_experiment(experiment)

    def start():
        with Recorder.create(here / "out", loaded, "sim", "numpy"):
            pass

    if exists:
        (here / "out").mkdir()
    for _ in remains_of(start, here, every=4):
        if (here / "out/run.json").exists():
            assert gs.load("out").experiment.policy.name.endswith("few_peers.py:FewPeers")
        else:
            assert exists or not (here / "out").exists()
        start()
        assert not has_scratch(here)


def test_a_killed_start_leaves_its_name_to_the_next_run(here, experiment):
    loaded = load_experiment(experiment)

    def start():
        with new_folder("x") as folder, Recorder.create(folder, loaded, "sim", "numpy"):
            return folder

    next(root for root in remains_of(start, here) if (here / "runs/x/few_peers.py").exists())
    assert start() == Path("runs/x") and not has_scratch(here)


def test_modules_beside_a_rule_file_are_not_taken_for_the_users(here, experiment, monkeypatch):
    def keep_with_sibling(self, folder):
        (folder / "helper.py").touch()
        return kept_in(self, folder)

    loaded, kept_in = load_experiment(experiment), Experiment.kept_in
    with monkeypatch.context() as patch:
        patch.setattr(Experiment, "kept_in", keep_with_sibling)
        with Recorder.create(here, loaded, "sim", "numpy"):
            assert (here / "helper.py").exists()
    for _ in range(2):
        with Recorder.create(here, loaded, "sim", "numpy"):
            pass


@pytest.mark.parametrize("left", ["nothing", "empty", "no round"])
def test_resuming_starts_from_the_beginning_if_nothing_was_recorded(left, here, experiment, capsys):
    if left == "empty":
        (here / "out").mkdir()
    if left == "no round":
        with Recorder.create(here / "out", load_experiment(experiment), "sim", "numpy"):
            pass
    assert main(["run", str(experiment), *SMALL, "--out=out", "--resume"]) == 0
    assert json.loads(Path("out/run.json").read_text())["rounds"] == 1
    assert "from the beginning" in "".join(capsys.readouterr())


def test_resuming_removes_the_unfinished_files_of_a_killed_run(here, experiment):
    loaded = load_experiment(experiment)
    with Recorder.create(here, loaded, "sim", "numpy"):
        before = everything(here).keys()
    for name in ".7-1-run.json", ".7-2-weights.npy", "state/.7-3-numpy.npz", ".7-4-notes.txt":
        Path(name).touch()
    with Recorder.resume(here, loaded, "sim", "numpy"):
        assert everything(here).keys() == before | {".7-4-notes.txt"}


def test_resuming_does_not_start_among_the_users_files(here, experiment):
    Path("notes.txt").write_bytes(b"mine")
    assert main(["run", str(experiment), *SMALL, "--out=.", "--resume"]) == 2
    assert everything(here) == {"notes.txt": b"mine"}


def test_a_run_without_rounds_is_not_replaced_while_it_runs(here, experiment):
    with Recorder.create(here / "out", load_experiment(experiment), "sim", "numpy"):
        before = everything(here)
        with pytest.raises(gs.GossamerError, match="another process"):
            Recorder.create(here / "out", load_experiment(experiment), "host", "native")
        assert everything(here) == before
