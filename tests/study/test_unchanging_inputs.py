"""All trials of a study compute the experiment that it began with."""

from __future__ import annotations

import os
import shutil
import sys
import tempfile
from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer.runs import studying
from gossamer.trials import Cache, file, load_study
from tests.messages import mentions
from tests.study.small_study import Here

FILES = {
    "mine.py": """
from own_parent import Parent
class Mine(Parent):
    def begin_round(self): self.w *= 1.0
""",
    "lib/own_parent.py": """
from gossamer.rules import Rules
class Parent(Rules):
    def share(self):
        self.w *= 1.0
        self.pack(1.0)
        self.send_all()
""",
    "measure.py": """
import own_tools.first
def measure(view):
    from own_tools.inner import late
    return {"own": 1.0, "first": own_tools.first.VALUE, "late": late.VALUE}
""",
    "lib/own_tools/__init__.py": "",
    "lib/own_tools/first.py": "from .deep import VALUE",
    "lib/own_tools/deep.py": "VALUE = 2 * 1.0",
    "lib/own_tools/inner/late.py": "VALUE = 3 * 1.0",
    "line.txt": "0 1\n1 2\n",
    "e.toml": """
experiment = { nodes = 3, rounds = 2 }
data = { file = "rows.npz", scaling = "none" }
model = { layers = [4, 2], weights = "start/weights.npy" }
train = { batch = 4, local_steps = 2, lr = 0.1 }
policy = { name = "mine.py:Mine" }
topology = { kind = "file", path = "line.txt" }
metrics = { callback = "measure.py:measure" }
""",
    "s.toml": 'study = { name = "s", experiment = "e.toml", seeds = 2, references = false }',
}
X = np.random.default_rng(0).normal(size=(90, 4)).astype(np.float32)
TABLES = {
    "experiment": {"nodes": 3, "rounds": 2},
    "data": {"x": X, "y": X[:, 0] > 0, "test_fraction": 0.2, "scaling": "none"},
    "model": {"layers": [4, 2], "weights": np.linspace(-1, 1, 10)},
    "train": {"batch": 4, "local_steps": 2, "lr": 0.1},
    "policy": {"name": "dpsgd"},
    "topology": {"kind": "ring"},
}


def write_inputs():
    for name, text in FILES.items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_text(text)
    Path("start").mkdir(exist_ok=True)
    np.savez("rows", x=X, y=X[:, 0] > 0)
    np.save("start/weights", np.linspace(-1, 1, 10, dtype=np.float32))


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_inputs()
    (tmp_path / "temporary").mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / "temporary"))
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    monkeypatch.syspath_prepend(tmp_path / "lib")
    monkeypatch.setattr("gossamer.native.available", lambda: False)  # Compiling the rules would take seconds.
    monkeypatch.setattr(studying, "_workers", lambda *_: Here())
    yield
    forget_imports()


def forget_imports():
    for name in [name for name in sys.modules if name.startswith("own_")]:
        del sys.modules[name]


def before_trials(monkeypatch, action):
    """Act when the study has begun, and let its trials know as little as a new process does."""

    def workers(*_):
        action()
        forget_imports()
        for known in ("rules.program._FILES", "rules.program._LOADED", "util.code_copy._LOADED"):
            monkeypatch.setattr(f"gossamer.{known}", {})
        return Here()

    monkeypatch.setattr(studying, "_workers", workers)


def edit():
    for name, text in FILES.items():
        Path(name).write_text(text.replace("1.0", "0.5").replace("0.1", "0.7").replace("1 2", "0 2"))
    np.savez("rows", x=-X, y=X[:, 0] > 0)
    np.save("start/weights", np.zeros(10, np.float32))


def delete():
    for name in (*FILES, "rows.npz", "start/weights.npy"):
        Path(name).unlink()
    shutil.rmtree("lib")


@pytest.mark.long(after=1)
@pytest.mark.parametrize("change", [edit, delete])
def test_a_change_of_every_input_has_no_effect_on_a_running_study(change, monkeypatch, capsys):
    gs.study("s.toml", out="calm", show=False)
    before_trials(monkeypatch, change)
    study = gs.study("s.toml", out="busy", show=False)
    assert [list(study.table[name]) for name in ("own", "first", "late")] == [[1, 1], [2, 2], [3, 3]]
    for name in ("table.csv", "curves.csv"):
        assert Path("busy", name).read_text() == Path("calm", name).read_text()
    assert str(study) == Path("calm/summary.md").read_text()
    assert not list(Path("temporary").iterdir())


@pytest.mark.long
def test_baselines_and_tuning_read_the_copies_too(monkeypatch):
    head = 'study = { name = "s", experiment = "e.toml", seeds = 1 }\n'
    text = head + 'case = [{ name = "a", set = { "policy.name" = "dpsgd" }, grid = { "train.lr" = [0.1, 0.2] } }]'
    Path("tuned.toml").write_text(text)
    gs.study("tuned.toml", out="calm", show=False)
    before_trials(monkeypatch, edit)
    gs.study("tuned.toml", out="busy", show=False)
    for name in ("table.csv", "validation.csv", "references.csv"):
        assert Path("busy", name).read_text() == Path("calm", name).read_text()
    assert sorted(os.listdir("busy/references")) == sorted(os.listdir("calm/references"))


def test_an_edit_while_the_trials_are_loaded_is_refused(monkeypatch):
    load = file.load_experiment

    def load_and_edit(*arguments, **options):
        experiment = load(*arguments, **options)
        Path("line.txt").write_text("0 1\n0 2\n")
        return experiment

    monkeypatch.setattr(file, "load_experiment", load_and_edit)
    with pytest.raises(gs.GossamerError, match="while the study was starting"):
        gs.study("s.toml", show=False)


def digest():
    return load_study(Path("s.toml")).trials[0].digest


def save_scaling(factor):
    data = TABLES["data"] | {"x": X * factor, "scaling": "standard"}
    run = gs.run(TABLES | {"data": data, "model": [4, 2]}, engine="numpy", show=False)
    shutil.copy(run.folder / "model.npz", "start")


def test_the_digest_counts_what_changes_the_result():
    digests = [digest()]
    Path("start/run.json").write_text("{}")
    Path("lib/own_tools/unused.py").write_text("VALUE = 1")
    assert digest() == digests[0]
    for name in ("lib/own_tools/deep.py", "lib/own_tools/inner/late.py"):
        Path(name).write_text(f"VALUE = {len(digests)}")
        digests.append(digest())
    for factor in (1.0, 2.0):
        save_scaling(factor)
        digests.append(digest())
    assert len(set(digests)) == 5


def test_the_files_beside_the_weights_are_copied_with_them(tmp_path):
    save_scaling(1.0)
    Path("start/run.json").write_text("{}")
    copy = Path(load_study(Path("s.toml"), tmp_path / "mirror").trials[0].on_copies.model.weights)
    assert copy.is_relative_to(tmp_path / "mirror")
    assert sorted(os.listdir(copy.parent)) == ["model.npz", "run.json", "weights.npy"]


@pytest.mark.long
def test_trials_of_0_27_stay_cached_until_a_module_of_the_callback_is_edited(capsys, monkeypatch):
    monkeypatch.setattr("gossamer.trials.results.REVISION", 14)
    monkeypatch.setattr("gossamer.trials.results.corrections_since", lambda *_: [])
    gs.study("s.toml", out="out", show=False)
    for trial in load_study(Path("s.toml")).trials:
        earlier = trial.earlier_digests()[0]
        assert earlier != trial.digest
        Path(f"out/trials/{trial.digest}.npz").rename(f"out/trials/{earlier}.npz")
    gs.study("s.toml", out="out")
    assert "2 of them cached" in capsys.readouterr().err
    Path("lib/own_tools/deep.py").write_text("VALUE = 7")
    os.utime("lib/own_tools/deep.py", (2**32, 2**32))
    assert list(gs.study("s.toml", out="out", show=False).table["first"]) == [7, 7]


@pytest.mark.long
def test_trials_without_a_scaling_do_not_stand_for_those_with_one(monkeypatch):
    monkeypatch.setattr("gossamer.trials.results.REVISION", 15)
    monkeypatch.setattr("gossamer.trials.results.corrections_since", lambda *_: [])
    Path("measure.py").write_text("def measure(view): pass")
    gs.study("s.toml", out="out", show=False)
    cache = Cache(Path("out/trials"))
    assert cache.load(load_study(Path("s.toml")).trials[0])
    save_scaling(1.0)
    assert not cache.load(load_study(Path("s.toml")).trials[0])


@pytest.mark.long
def test_a_file_that_the_callback_reads_counts_and_must_not_change(monkeypatch):
    Path("measure.py").write_text("import numpy\nV = numpy.loadtxt('v.txt')\ndef measure(view): return {'v': V}")
    for value in (4, 5):
        Path("v.txt").write_text(str(value))
        assert list(gs.study("s.toml", show=False).table["v"]) == [value] * 2
    before_trials(monkeypatch, lambda: Path("v.txt").write_text("6"))
    with pytest.raises(gs.GossamerError, match=r"v\.txt: has changed"):
        gs.study("s.toml", out="other", show=False)


def test_a_parent_that_this_process_imported_before_its_edit_is_not_run_as_another(monkeypatch):
    Path("lib/own_parent.py").write_text("K = 1.0\n" + FILES["lib/own_parent.py"].replace("*= 1.0", "*= K"))
    __import__("own_parent")
    Path("lib/own_parent.py").write_text(Path("lib/own_parent.py").read_text().replace("K = 1.0", "K = 0.5"))
    before_trials(monkeypatch, lambda: None)
    with pytest.raises(gs.GossamerError, match="restart Python"):
        gs.study("s.toml", show=False)


def test_a_problem_names_the_file_and_not_its_copy(tmp_path):
    Path("rows.npz").write_text("no arrays")
    with pytest.raises(gs.ExperimentError) as refused:
        gs.study("s.toml", show=False)
    assert mentions(str(refused.value), str(tmp_path / "rows.npz")) and "temporary" not in str(refused.value)


def from_python(experiment=TABLES, out=None, **head):
    return gs.study({"study": {"experiment": experiment, "seeds": 1, "references": False, **head}}, out=out)


@pytest.mark.long
def test_unnamed_studies_share_a_folder_only_if_they_share_their_experiment(capsys):
    first = from_python()
    table = (first.folder / "table.csv").read_text()
    others = from_python(TABLES | {"model": [4, 2]}), from_python(set={"train.lr": 0.3})
    assert len({first.folder, *(other.folder for other in others)}) == 3
    assert (first.folder / "table.csv").read_text() == table
    assert from_python(seeds=2).folder == first.folder
    assert "2 runs, 1 of them cached" in capsys.readouterr().err


def test_studies_in_one_folder_keep_their_own_inputs():
    for scale in (1, 2):
        from_python(TABLES | {"model": {"layers": [4, 2], "weights": np.full(10, scale)}}, "out")
    assert sorted(np.load(path)[0] for path in Path("out/given").glob("*/weights.npy")) == [1, 2]
    assert len(list(Path("out/given").glob("*/data.npz"))) == 1  # Both have the same samples.


def test_a_trial_from_python_keeps_the_name_that_it_had_in_0_27():
    (name,) = from_python(out="out").table["digest"]
    (folder,) = Path("out/given").glob("base-*")
    folder.rename("out/given/base")
    Path("s.toml").write_text('study = { name = "s", experiment = "out/given/base/experiment.toml", seeds = 1 }')
    assert digest() == name


@pytest.mark.long(after=1)
@pytest.mark.parametrize("where", ["experiment", "set", "case", "grid", "situation"])
def test_a_private_study_leaves_no_samples_behind(where, monkeypatch):
    modes = []
    before_trials(
        monkeypatch, lambda: modes.extend(path.stat().st_mode & 0o777 for path in Path("temporary").iterdir())
    )
    head = {"experiment": TABLES, "seeds": 1, "references": False}
    tables = {
        "experiment": {"study": head | {"experiment": TABLES | {"train": TABLES["train"] | {"dp_epsilon": 5.0}}}},
        "set": {"study": head | {"set": {"train.dp_noise": 1.0}}},
        "case": {"study": head, "case": [{"name": "open"}, {"name": "private", "set": {"train.dp_noise": 1.0}}]},
        "grid": {"study": head, "grid": {"train.dp_noise": [1.0]}},
        "situation": {"study": head, "situation": [{"name": "private", "set": {"train.dp_noise": 1.0}}]},
    }
    assert not gs.study(tables[where], out="out", show=False).failed
    gs.study(tables[where], out="out", show=False)
    assert len(os.listdir("out/trials")) == (2 if where == "case" else 1)
    assert sorted(path.name for path in Path("out/given").rglob("*.*")) == ["experiment.toml", "weights.npy"]
    assert not list(Path("temporary").iterdir())
    assert set(modes) == {0o700} or os.name == "nt"


def test_a_private_study_refuses_a_folder_that_holds_samples():
    from_python(out="out")
    (samples,) = Path("out/given").glob("*/data.npz")
    with pytest.raises(gs.GossamerError, match=r"data\.npz: holds the samples of an earlier study"):
        from_python(out="out", set={"train.dp_noise": 1.0})
    samples.unlink()
    assert not from_python(out="out", set={"train.dp_noise": 1.0}).failed
