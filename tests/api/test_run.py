"""`import gossamer as gs`: the same runs as the command line's, from Python."""

from __future__ import annotations

import json
import linecache
import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from gossamer.api.watch import Curves
from gossamer.cli import main
from gossamer.place import Row
from gossamer.report import framed
from gossamer.util.table import Table
from tests.fakes import FakePlace
from tests.messages import mentions

EXAMPLE = Path(__file__).parents[2] / "examples" / "digits_gist.toml"
SMALL = {"experiment.nodes": 6, "experiment.rounds": 3, "train.local_steps": 2}


@pytest.fixture(autouse=True)
def _elsewhere(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def sections(**changed: Any) -> dict[str, Any]:
    """Return an experiment in Python: two classes that lie apart."""
    y = np.arange(120) % 2
    x = np.random.default_rng(1).normal(size=(120, 3)).astype(np.float32) + 2 * y[:, None]
    return {
        "experiment": {"nodes": 3, "rounds": 2},
        "data": {"x": x, "y": y},
        "model": [3, 4, 2],
        "train": {"batch": 4, "local_steps": 5, "lr": 0.1},
        "policy": {"name": "epidemic"},
        "topology": {"kind": "full"},
        **changed,
    }


def small(experiment: Any = EXAMPLE, **options: Any) -> gs.Run:
    return gs.run(experiment, engine="numpy", show=False, **options)


# --- the package ------------------------------------------------------------------------------------------------------


def test_importing_it_loads_nothing() -> None:
    code = "import sys, gossamer; print([m for m in sys.modules if m.startswith(('numpy', 'pydantic', 'gossamer.'))])"
    assert subprocess.run([sys.executable, "-c", code], capture_output=True, text=True).stdout == "[]\n"


def test_all_names_are_there() -> None:
    assert {name for name in dir(gs) if getattr(gs, name) is None} == set()
    with pytest.raises(AttributeError, match="has no attribute 'runn'"):
        gs.runn  # noqa: B018


TYPED = """
import gossamer as gs

run: gs.Run = gs.run("exp.toml", on="sim", set={"train.lr": 0.1})
found: list[gs.Comparison] = gs.compare(run, "other")
run.weights(3).sum()
gs.run("exp.toml", on="moon")
"""


@pytest.mark.long
def test_type_checkers_know_it(tmp_path: Path) -> None:
    (tmp_path / "typed.py").write_text(TYPED)
    command = [sys.executable, "-m", "ty", "check", "--output-format=concise", str(tmp_path / "typed.py")]
    said = subprocess.run(command, capture_output=True, text=True, cwd=EXAMPLE.parents[1]).stdout
    finding, summary = said.splitlines()
    assert "typed.py:7:" in finding and "invalid-argument-type" in finding and 'Literal["moon"]' in finding
    assert summary == "Found 1 diagnostic"


# --- runs -------------------------------------------------------------------------------------------------------------


@pytest.mark.long
def test_a_run_leaves_the_folder_of_the_command_line() -> None:
    sets = [part for key, value in SMALL.items() for part in ("--set", f"{key}={value}")]
    assert main(["run", str(EXAMPLE), *sets, "--engine", "numpy", "--out", "typed"]) == 0
    run = small(set=SMALL, out="called")
    assert run.folder == Path("called") and run.rounds == 3
    names = [{path.name for path in Path(folder).iterdir()} for folder in ("typed", "called")]
    assert names[0] == names[1]
    for name in ("experiment.toml", "metrics.jsonl", "weights.npy"):
        assert Path("typed", name).read_bytes() == Path("called", name).read_bytes()
    infos = [json.loads(Path(folder, "run.json").read_text()) for folder in ("typed", "called")]
    for info in infos:
        del info["started"], info["seconds"]
    assert infos[0] == infos[1]
    found = gs.compare("typed", run)
    assert found.agree and mentions(str(found), "same bits", "6 nodes")


@pytest.mark.long
def test_metrics_are_columns_and_weights_are_those_of_a_node() -> None:
    run = small(set=SMALL)
    rows = [json.loads(line) for line in (run.folder / "metrics.jsonl").read_text().splitlines()]
    for name in ("round", "node", "train_loss", "bytes_sent", "weights_crc"):
        assert run.metrics[name].tolist() == [row[name] for row in rows]
    assert run.metrics["accuracy"][-1] == rows[-1]["test_correct"] / rows[-1]["test_count"]
    assert {column.ndim for column in run.metrics.values()} == {1}
    assert run.weights(2).tobytes() == np.load(run.folder / "weights.npy")[:, 2].tobytes()
    with pytest.raises(gs.GossamerError, match="no node 6.*0 to 5"):
        run.weights(6)


def test_errors_have_the_words_of_the_command_line(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(gs.ExperimentError) as caught:
        small(set={"train.lr": "x", "link.los": 1})
    assert main(["run", str(EXAMPLE), "--set", 'train.lr="x"', "--set", "link.los=1"]) == 2
    printed = re.sub(r"error: --set \S+", "set:", capsys.readouterr().err)
    assert printed == f"{caught.value}\n"
    with pytest.raises(gs.GossamerError, match="^none: holds no run; give the folder"):
        gs.load("none")
    with pytest.raises(gs.GossamerError, match='apply to on="hil", not on="sim"'):
        small(virtual=3)


@pytest.mark.long
def test_ctrl_c_leaves_what_resume_continues(monkeypatch: pytest.MonkeyPatch) -> None:
    class Interrupted(FakePlace):
        def round(self, r: int) -> list[Row]:
            if r == 1:
                os.kill(os.getpid(), signal.SIGINT)
                time.sleep(0.01)
            return super().round(r)

    def opens(kind: type[FakePlace]) -> None:
        monkeypatch.setattr("gossamer.twin_sim.open_place", lambda job, _, __, run, *___: kind(job.experiment, run))

    opens(Interrupted)
    with pytest.raises(KeyboardInterrupt, match="2 of 3 rounds.*resume=True"):
        small(set=SMALL, out="a")
    assert gs.load("a").rounds == 2
    opens(FakePlace)
    assert small(set=SMALL, out="a", resume=True).rounds == 3
    assert small(set=SMALL, out="b").rounds == 3
    assert Path("a/metrics.jsonl").read_bytes() == Path("b/metrics.jsonl").read_bytes()


# --- experiments made in Python ---------------------------------------------------------------------------------------


@pytest.mark.long
def test_an_experiment_of_arrays_runs_from_the_command_line_too() -> None:
    run = small(sections())
    assert run.folder == Path("runs/notebook-sim-numpy") and run.experiment.network.parameters == 26
    assert main(["run", str(run.folder / "given" / "experiment.toml"), "--engine", "numpy", "--out", "again"]) == 0
    assert Path("again/metrics.jsonl").read_bytes() == (run.folder / "metrics.jsonl").read_bytes()
    assert small(sections(), out=run.folder, resume=True).rounds == 2
    other = sections()
    other["data"]["x"] = other["data"]["x"] + 1
    with pytest.raises(gs.GossamerError, match="was recorded with another data.npz"):
        small(other, out=run.folder, resume=True)


def test_shards_go_to_their_nodes() -> None:
    x, y = np.arange(60, dtype=np.uint8).reshape(30, 2), np.arange(30) % 2
    shards = [(x[:4], y[:4]), (x[4:20], y[4:20]), (x[20:24], y[20:24])]
    data = {"shards": shards, "test": (x[24:], y[24:]), "scaling": "none"}
    run = small(sections(experiment={"rounds": 1}, data=data, model=[2, 2]))
    from gossamer.preparing import prepare

    job = prepare(run.experiment)
    assert [shard.tolist() for shard, _ in job.shards] == [part.tolist() for part, _ in shards]
    assert [labels.tolist() for _, labels in job.shards] == [part.tolist() for _, part in shards]
    assert job.test_x.tolist() == x[24:].tolist()


@pytest.mark.parametrize(
    ("changed", "says"),
    [
        ({"policy": {"name": "gist", "bits": 7}}, "policy.bits: is 7; allowed 32, 16, 8, 4, 2, 1"),
        ({"model": [4, 2]}, "model.layers: the first width is 4, data.npz has 3 features; begin with 3"),
        ({"data": {"x": [[1.0]]}}, "data.y: is missing; give x and y"),
        ({"data": {"x": [[1], [2, 3]], "y": [0, 1]}}, "data.x: is not an array: .*inhomogeneous"),
        ({"train": 3}, "train: is int; give a mapping of its options"),
        ({"topology": {"kind": {1}}}, r"set: \{1\} is not a valid option value"),
    ],
)
def test_a_wrong_experiment_leaves_no_folder(changed: dict[str, Any], says: str) -> None:
    with pytest.raises(gs.GossamerError, match=says):
        small(sections(**changed))
    assert not list(Path().glob("runs/*"))


@pytest.mark.long
def test_a_check_returns_every_default() -> None:
    experiment = gs.check(EXAMPLE, set={"policy.bits": 4})
    assert experiment.policy.bits == 4 and experiment.link.mtu_bytes == 1024
    assert small(experiment, set=SMALL).experiment.policy.bits == 4


CELL = """
import gossamer.rules as r
from gossamer.rules import Rules, f32, option as setting, scratch, u16

HALF = 0.5

class Whole(Rules):
    def share(self):
        self.choose(1, self.chosen)
        self.pack(HALF * self.strength)
        self.send(self.chosen[0])

class OnePeer(Whole):
    chosen = scratch(u16, 1)
    strength = setting(f32, 2.0)

launched = launched + 1
"""


@pytest.fixture
def one_peer() -> type:
    """Return a class of a notebook's cell, which must not run again."""
    names: dict[str, Any] = {"__name__": "__main__", "launched": 0}
    linecache.cache["<cell 1>"] = (len(CELL), None, CELL.splitlines(True), "<cell 1>")
    exec(compile(CELL, "<cell 1>", "exec"), names)
    cls: type = names["OnePeer"]
    return cls


@pytest.mark.long
def test_rules_of_a_cell_run_as_those_of_a_file(one_peer: type) -> None:
    given = small(sections(policy={"name": one_peer, "strength": 1.0}), out="given")
    assert given.experiment.policy.name.endswith("OnePeer.py:OnePeer")
    assert "HALF = 0.5" in Path("given/given/OnePeer.py").read_text() and (given.metrics["messages_merged"] > 0).any()
    set_ = {"policy.name": one_peer, "policy.strength": 1.0}
    changed = small("given/given/experiment.toml", set=set_, out="changed")
    assert gs.compare(given, changed).agree
    assert small(sections(policy={"name": one_peer, "strength": 1.0}), out="given", resume=True).rounds == 2
    with pytest.raises(gs.GossamerError, match="policy: int.*Rules.*policy.name"):
        small(sections(policy={"name": int}))


@pytest.mark.long
def test_a_study_sums_up(capfd: pytest.CaptureFixture[str]) -> None:
    small(sections(), out="first")
    Path("study.toml").write_text(
        "[study]\nname = 'rates'\nexperiment = 'first/given/experiment.toml'\nseeds = 2\n"
        "[grid]\n'train.lr' = [0.1, 0.01]\n"
    )
    found = gs.study("study.toml", jobs=1, show=False)
    assert found.table["case"].tolist() == ["train.lr=0.1", "train.lr=0.1", "train.lr=0.01", "train.lr=0.01"]
    (ranked,) = found.ranking.values()
    assert {place.name for place in ranked} == set(found.table["case"]) and not found.failed
    assert str(found) == (found.folder / "summary.md").read_text() and capfd.readouterr() == ("", "")


# --- notebooks --------------------------------------------------------------------------------------------------------


def test_names_with_markup_stay_text() -> None:
    assert 'srcdoc="&lt;b title=&quot;x&quot;&gt;&amp;&lt;/b&gt;"' in framed('<b title="x">&</b>')
    table = Table.of([{"<i>": "<script>"}])
    assert "<i>" not in table._repr_html_() and "<script>" not in table._repr_html_()


def test_curves_show_how_far_a_run_is() -> None:
    curves = Curves(20, 0)
    place = FakePlace(gs.check(EXAMPLE, set=SMALL), Path())
    for r in range(3):
        curves.advance(r + 1, place.round(r))
    shown = curves._repr_html_()
    assert 'value="3" max="20"' in shown and "3 of 20 rounds" in shown and shown.count("<polyline") == 2
