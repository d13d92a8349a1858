"""A private run publishes only the rows that were declared public: in its folder, and in its exports."""

from __future__ import annotations

import json
import re
import tempfile
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.errors import ExperimentError, RunError
from gossamer.experiment import load_experiment
from tests.conformance.random_experiments import to_toml

# Each value has six digits of its own, and is the same as text and as float32.
X = np.random.default_rng(0).permutation(np.arange(100_001, 999_999, 2))[:200].reshape(100, 2).astype(np.float32)
Y = np.arange(100) % 2
PUBLIC = np.arange(100) >= 80
TRAIN = {"batch": 8, "local_steps": 1, "lr": 1e-7}
TABLES: dict[str, Any] = {
    "experiment": {"name": "e", "seed": 1, "nodes": 2, "rounds": 1},
    "model": {"layers": [2, 2]},
    "train": TRAIN | {"dp_noise": 1.0, "dp_repeatable": True},
    "policy": {"name": "dpsgd"},
    "topology": {"kind": "full"},
}
SOURCES: dict[str, dict[str, Any]] = {
    "csv": {"file": "all.csv"},
    "npz": {"file": "all.npz"},
    "arrays": {"x": X, "y": Y},
}


@pytest.fixture(autouse=True)
def _folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    pytest.importorskip("dp_accounting")
    monkeypatch.chdir(tmp_path)
    Path("scratch").mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / "scratch"))
    np.savez("all.npz", x=X, y=Y, part=PUBLIC)
    for name, rows in ("all", slice(None)), ("private", ~PUBLIC), ("public", PUBLIC):
        np.savetxt(f"{name}.csv", np.c_[X, Y][rows], "%d", ",", header="a,b,label", comments="")


def run(data: dict[str, Any], train: dict[str, Any] = TABLES["train"], out: str = "run", **more: Any) -> gs.Run:
    tables = TABLES | {"data": {"scaling": "none", **data}, "train": train}
    return gs.run(tables, out=out, show=False, **({"engine": "numpy"} | more))


def rows_in(*folders: str) -> set[int]:
    """Return the rows of which any file has a value, as text or as float32."""
    content = b"".join(path.read_bytes() for one in folders for path in Path(one).rglob("*") if path.is_file())
    words = set(re.findall(rb"(?<![\w.])\d{6}(?![\da-f])", content))
    return {row for row, values in enumerate(X) for one in values if one.tobytes() in content or b"%d" % one in words}


@pytest.mark.parametrize("source", SOURCES)
def test_a_private_run_needs_its_public_rows_named(source: str) -> None:
    with pytest.raises(ExperimentError, match=r"data\.test_fraction.*data\.test_file.*data\.split"):
        run(SOURCES[source])
    assert not Path("run").exists()


@pytest.mark.parametrize(
    ("options", "key"),
    [({"hold_out": "last"}, "test_fraction"), ({"test_fraction": 0.2, "score_on": "validation"}, "score_on")],
)
def test_other_ways_of_holding_out_declare_nothing(options: dict[str, Any], key: str) -> None:
    with pytest.raises(ExperimentError, match=rf"data\.{key}"):
        run(SOURCES["csv"] | options)


@pytest.mark.parametrize(
    "data",
    [
        {"file": "private.csv", "test_file": "public.csv"},
        {"file": "all.csv", "test_fraction": 0.2, "hold_out": "last"},
        {"file": "all.npz", "split": "part"},
        {"x": X[~PUBLIC], "y": Y[~PUBLIC], "test": (X[PUBLIC], Y[PUBLIC])},
    ],
    ids=["test_file", "test_fraction", "split", "arrays"],
)
def test_the_folder_has_only_public_rows(data: dict[str, Any]) -> None:
    run(data)
    assert rows_in("run", "scratch") == set(range(80, 100))


@pytest.mark.long
def test_nodes_and_packages_keep_only_public_rows() -> None:
    done = run({"x": X, "y": Y, "split": PUBLIC}, on="host", engine="auto")
    assert "on 20 test samples" in gs.export(done, out="library", package="arduino").report
    assert 80 in rows_in("library") and rows_in("run", "library") == set(range(80, 100))


def test_private_arrays_resume_only_with_the_same_values() -> None:
    data = {"x": X, "y": Y, "test_fraction": 0.2}
    run(data)
    assert run(data, resume=True, set={"experiment.rounds": 2}).rounds == 2
    assert len(rows_in("run")) == 20
    with pytest.raises(RunError, match=r"data\.sha256"):
        run(data | {"x": X + 1}, resume=True, set={"experiment.rounds": 2})


def test_a_default_that_was_written_out_declares_nothing() -> None:
    plain = run(SOURCES["npz"], TRAIN, out="plain")
    assert len(rows_in("plain")) == 100
    Path("e.toml").write_text(to_toml(TABLES | {"data": SOURCES["npz"]}))
    private = {"train.dp_noise": 1.0}
    for experiment in "plain/experiment.toml", plain.experiment, load_experiment("e.toml"):
        with pytest.raises(ExperimentError, match=r"data\.test_fraction"):
            gs.run(experiment, set=private, out="run", show=False)
    assert main(["codegen", "plain/experiment.toml", "--set", "train.dp_noise=1.0"]) == 2

    gs.run("plain/experiment.toml", set=private | {"data.test_fraction": 0.2}, out="run", engine="numpy", show=False)
    assert gs.run("run/experiment.toml", out="again", engine="numpy", show=False).rounds == 1


@pytest.mark.long
def test_an_earlier_run_without_public_rows_is_exported_without_any_row() -> None:
    run(SOURCES["csv"] | {"test_fraction": 0.2})
    info = json.loads(Path("run/run.json").read_text())
    del info["privacy"]["has_public_rows"]
    Path("run/run.json").write_text(json.dumps(info))
    gs.run("run/experiment.toml", out="run", resume=True, show=False)

    gs.export("run", out="library", package="arduino")
    assert not rows_in("library") and "_SCALE " not in Path("library/src/model.h").read_text()
    with pytest.raises(gs.GossamerError, match="--quantize"):
        gs.export("run", out="c", precision="int8")
    public = np.random.default_rng(0).uniform(1e5, 1e6, (40, 2))
    assert "float32 -> int8" in gs.export("run", out="c", quantize=public, precision="int8").report


def test_the_record_of_private_arrays_says_why_it_cannot_be_repeated() -> None:
    run({"x": X, "y": Y, "test_fraction": 0.2})
    with pytest.raises(ExperimentError, match=r"does not store its samples.*your program"):
        gs.run("run/experiment.toml", out="again", show=False)
