"""What users of Python expect of errors, warnings, data sets, pickles and figures."""

from __future__ import annotations

import pickle
from pathlib import Path
from typing import Any, Literal

import numpy as np
import pytest

import gossamer as gs
from gossamer.api.spelling import python_spelling
from tests.api.test_run import sections, small


@pytest.fixture(autouse=True)
def _elsewhere(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize(
    ("written", "spelled"),
    [
        ("continue it with --resume, or choose another --out", "continue it with resume=True, or choose another `out`"),
        ("use --on sim; --out is taken", 'use on="sim"; `out` is taken'),
        ("give --min-snr 20.", "give min_snr=20."),
        ("with --set a.b=0.5, it works", 'with set={"a.b": 0.5}, it works'),
        ("with --set 'a.b=/my runs/w.npy' --set c.d=true", 'with set={"a.b": "/my runs/w.npy", "c.d": True}'),
        (r'with --set "a.b=C:\my runs"', r'with set={"a.b": "C:\\my runs"}'),
        ("try `gossamer run e --on sim` or --resume", "try `gossamer run e --on sim` or resume=True"),
        ("see --max-lost 0 and runs/a--out", "see --max-lost 0 and runs/a--out"),
    ],
)
def test_options_become_the_arguments_of_the_called_function(written: str, spelled: str) -> None:
    @python_spelling
    def fail(
        on: Literal["sim"] = "sim", out: str = "", resume: bool = False, set: Any = None, min_snr: int = 0
    ) -> None:
        raise gs.GossamerError("failed", None, written)

    with pytest.raises(gs.GossamerError) as raised:
        fail()
    assert str(pickle.loads(pickle.dumps(raised.value))) == f"failed; {spelled}"


def test_errors_of_a_run_name_no_option_of_the_command_line() -> None:
    small(sections(), out="taken")
    with pytest.raises(gs.GossamerError, match="resume=True, or choose another `out`"):
        small(sections(), out="taken")
    with pytest.raises(gs.ExperimentError, match=r"^set: train\.lr: ") as raised:
        small(sections(), set={"train.lr": -1})
    assert raised.value.problems[0].where == "set"


def test_a_hidden_run_warns_at_the_callers_line(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.warns(gs.GossamerWarning) as caught:
        run = gs.run(sections(topology={"kind": "line"}), engine="numpy", show=False)
    assert [str(one.message) for one in caught] == run.warnings
    assert {one.filename for one in caught} == {__file__} and capsys.readouterr() == ("", "")


@pytest.mark.long
def test_a_hidden_study_warns_too() -> None:
    tables = {"study": {"experiment": sections(topology="line"), "seeds": 1, "references": False}}
    with pytest.warns(gs.GossamerWarning, match="topology.kind"):
        gs.study(tables, jobs=1, show=False)


@pytest.mark.parametrize("policy", ["fedavg", "local", "epidemic"])
def test_a_policy_without_a_graph_needs_no_topology(policy: str) -> None:
    without = {name: table for name, table in sections(policy=policy).items() if name != "topology"}
    on_a_ring = sections(policy={"name": policy}, topology="ring")
    assert np.array_equal(small(without).weights(), small(on_a_ring).weights())
    with pytest.raises(gs.ExperimentError, match="topology: the section is missing"):
        gs.check(without, set={"policy.name": "dpsgd"})
    gs.check(without, set={"policy.name": "dpsgd", "experiment.nodes": 1})


def test_a_run_can_be_pickled_after_it_has_predicted() -> None:
    run, x = small(sections()), sections()["data"]["x"]
    answers = run.predict(x, outputs=True)
    assert np.array_equal(pickle.loads(pickle.dumps(run)).predict(x, outputs=True), answers)


class Table:
    """The part of a Hugging Face `Dataset` that is read."""

    def __init__(self, **columns: Any) -> None:
        self.columns, self.column_names, self.features, self.format = columns, list(columns), {}, {"type": None}

    def __len__(self) -> int:
        return len(next(iter(self.columns.values())))

    def __getitem__(self, rows: slice) -> dict[str, Any]:
        return self.columns


def test_predict_reads_the_columns_that_the_run_was_trained_on() -> None:
    x, y = sections()["data"].values()
    table = Table(a=x[:, 0], b=x[:, 1], other=-y, c=x[:, 2], kind=y)
    run = gs.load(small(sections(data={"x": table, "features": ["c", "a", "b"], "label": "kind"})).folder)
    assert np.array_equal(run.predict(table, outputs=True), run.predict(x[:, [2, 0, 1]], outputs=True))
    with pytest.raises(gs.GossamerError, match="no column 'c'"):
        run.predict(Table(a=x[:, 0], b=x[:, 1], d=x[:, 2]))
    of_arrays = small(sections())
    assert np.array_equal(of_arrays.predict(Table(label=y, row=x)), of_arrays.predict(x))
    with pytest.raises(gs.GossamerError, match="has the columns a, b, c"):
        of_arrays.predict(Table(a=x[:, 0], b=x[:, 1], c=x[:, 2]))


@pytest.mark.long
def test_predict_reads_the_pictures_of_a_pytorch_dataset() -> None:
    torch, image = pytest.importorskip("torch"), pytest.importorskip("PIL.Image")
    pixels = np.random.default_rng(3).integers(0, 256, (40, 4, 5, 3), np.uint8)
    data = torch.utils.data.Subset([(image.fromarray(one), at % 2) for at, one in enumerate(pixels)], range(40))
    model = torch.nn.Sequential(torch.nn.Conv2d(3, 2, 3), torch.nn.Flatten(), torch.nn.Linear(12, 2))
    run = small(sections(data={"x": data, "test": data}, model=model))
    expected = run.load_into(model, node=0, scaled=True)(torch.tensor(pixels).permute(0, 3, 1, 2) / 255)
    assert run.predict(data, node=0, outputs=True) == pytest.approx(expected.detach().numpy(), abs=1e-4)


@pytest.mark.long
def test_runs_are_drawn_into_the_callers_axes() -> None:
    figure = pytest.importorskip("matplotlib.figure").Figure(figsize=(7, 3))
    left, right = figure.subplots(1, 2)
    for name, rounds in ("short", 2), ("long", 9):
        assert small(sections(), set={"experiment.rounds": rounds}, out=name).figure(ax=right) is figure
    assert [text.get_text() for text in right.get_legend().get_texts()] == ["short", "long"]
    assert right.lines[0].get_color() != right.lines[1].get_color() and right.get_xlim()[1] >= 9
    assert not left.lines and figure.get_size_inches().tolist() == [7, 3]
