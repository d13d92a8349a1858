"""Every reader shows a transparent or 16-bit picture as a viewer does, and earlier runs go on with their own pixels."""

from __future__ import annotations

import io
import json
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from PIL import Image

import gossamer as gs
from gossamer import models
from gossamer.experiment import dump, load_experiment
from gossamer.models.files._pictures import pixels_of
from tests.models.test_boxes import coco, write
from tests.models.test_federated_files import Table

LEVELS = np.tile(np.array([0, 0, 100, 255], np.uint8), (4, 1))
ALPHA = np.tile(np.array([0, 255, 255, 255], np.uint8), (4, 1))
SHOWN = np.tile(np.array([255, 0, 100, 255], np.uint8), (4, 1))
FORMS = {
    "LA": (np.dstack([LEVELS, ALPHA]), "transparent"),
    "RGBA": (np.dstack([LEVELS] * 3 + [ALPHA]), "transparent"),
    "I;16": (SHOWN.astype(np.uint16) * 257, "8 bits"),
}


def png(pixels: Any) -> bytes:
    content = io.BytesIO()
    Image.fromarray(pixels).save(content, "PNG")
    return content.getvalue()


@pytest.mark.parametrize("form", FORMS)
def test_pictures_of_a_table(form: str) -> None:
    (pixels, note), changes = FORMS[form], list[str]()
    [found] = pixels_of([{"bytes": png(pixels)}], changes)
    assert found.shape[2] == (3 if form == "RGBA" else 1) and (found == SHOWN[:, :, None]).all()
    assert note in changes[0]


def test_the_transparent_level_of_16_bits_is_told_from_its_neighbours() -> None:
    content, changes = io.BytesIO(), list[str]()
    Image.fromarray(np.array([[25700, 25701]], np.uint16)).save(content, "PNG", transparency=25700)
    assert pixels_of([{"bytes": content.getvalue()}], changes).ravel().tolist() == [255, 100]
    assert "transparent" in changes[-1]


@pytest.mark.long
@pytest.mark.parametrize("is_transparent", [True, False])
def test_a_study_repeats_only_the_trials_that_saw_hidden_colours(is_transparent: bool, tmp_path: Path) -> None:
    pa, parquet = pytest.importorskip("pyarrow"), pytest.importorskip("pyarrow.parquet")
    cells = [{"bytes": png(FORMS["LA"][0] if is_transparent else LEVELS)}] * 12
    parquet.write_table(pa.table({"image": cells, "label": [0, 1] * 6}), tmp_path / "p.parquet")
    sections = {
        "experiment": {"name": "p", "seed": 1, "nodes": 2, "rounds": 2},
        "data": {"file": "p.parquet"},
        "model": {"layers": [16, 2]},
        "train": {"batch": 2, "local_steps": 1, "lr": 0.1},
        "policy": {"name": "dpsgd"},
        "topology": {"kind": "full"},
    }
    (tmp_path / "p.toml").write_text(dump(sections))
    (tmp_path / "s.toml").write_text('[study]\nname = "s"\nexperiment = "p.toml"\nseeds = 1\n')

    def is_marked() -> bool:
        ((_, outcome),) = gs.study(tmp_path / "s.toml", out=tmp_path, jobs=1, show=False).ending.found
        return bool((outcome.weights_crc == 7).all())

    def mark(*without: str) -> None:
        (path,) = tmp_path.glob("trials/*.npz")
        with np.load(path) as arrays:
            kept = {name: arrays[name] for name in arrays if name not in without}
        np.savez(path, **kept | {"weights_crc": np.full((2, 2), 7, np.uint32)})

    assert not is_marked()
    mark("reading", "noted")  # as 0.2.0 wrote it
    assert is_marked() != is_transparent
    mark()
    assert is_marked()


@pytest.mark.parametrize("form", FORMS)
def test_pictures_with_boxes(form: str, tmp_path: Path) -> None:
    pixels, note = FORMS[form]
    (tmp_path / "images").mkdir()
    for number in range(4):
        (tmp_path / f"images/{number}.jpg").write_bytes(png(pixels.repeat(10, 0).repeat(20, 1)))
    experiment = load_experiment(write(tmp_path, coco()))
    dataset = models.deal(experiment).dataset
    assert (dataset.x.reshape(4, 16, 32)[:, ::4, ::8] == SHOWN).all() and note in " ".join(dataset.notes)
    if note == "transparent":
        assert (models.deal(experiment, reading=2).dataset.x.reshape(4, 16, 32)[:, ::4, ::8] == LEVELS).all()


@pytest.mark.long(after=1)
@pytest.mark.filterwarnings("ignore:an image of the data set")
@pytest.mark.parametrize("source", ["parquet", "python"])
def test_a_run_that_began_with_the_hidden_colours_goes_on_with_them(source: str, tmp_path: Path) -> None:
    def experiment(is_transparent: bool) -> dict[str, Any]:
        greys = [LEVELS // (1 + row) for row in range(12)]
        cells = [{"bytes": png(np.dstack([grey, ALPHA]) if is_transparent else grey)} for grey in greys]
        columns = {"image": cells, "label": [row % 2 for row in range(12)]}
        data: dict[str, Any] = {"x": Table(**columns)}
        if source == "parquet":
            pa, parquet = pytest.importorskip("pyarrow"), pytest.importorskip("pyarrow.parquet")
            data = {"file": str(tmp_path / f"{is_transparent}.parquet")}
            parquet.write_table(pa.table(columns), data["file"])
        return {
            "experiment": {"nodes": 2, "rounds": 2},
            "data": data,
            "model": [16, 2],
            "train": {"batch": 2, "local_steps": 2, "lr": 0.1},
            "policy": {"name": "dpsgd"},
            "topology": {"kind": "full"},
        }

    def run(name: str, sections: dict[str, Any], resume: bool = False) -> bytes:
        folder = gs.run(sections, engine="numpy", out=tmp_path / name, resume=resume, show=False).folder
        return (folder / "weights.npy").read_bytes()

    # What 0.2.0 left of a run that was stopped at once: it saw the same pixels as if there were no alpha channel.
    run("old", experiment(is_transparent=source == "parquet"))
    info = json.loads((tmp_path / "old/run.json").read_text())
    (tmp_path / "old/run.json").write_text(json.dumps(info | {"reading": 2, "rounds": 0, "finished": False}))
    (tmp_path / "old/metrics.jsonl").write_text("")
    for path in (tmp_path / "old/state").iterdir():
        path.unlink()
    assert run("old", experiment(True), resume=True) == run("hidden", experiment(False)) != run("new", experiment(True))
