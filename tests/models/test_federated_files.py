"""LEAF's JSON, Hugging Face's parquet files and its `Dataset`s (docs/experiments/data.md)."""

from __future__ import annotations

import io
import json
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from PIL import Image

import gossamer as gs
from gossamer.api.datasets import without_datasets
from gossamer.api.given import as_files
from gossamer.job import Job
from gossamer.preparing import prepare
from tests.messages import mentions

BASE: dict[str, Any] = {
    "experiment": {"nodes": 2, "rounds": 1},
    "train": {"batch": 2, "local_steps": 1, "lr": 0.1},
    "policy": {"name": "local"},
    "topology": {"kind": "ring"},
}
PIXELS = np.random.default_rng(1).integers(0, 256, (16, 2, 4, 3), np.uint8)
LABELS = [0, 1] * 8


@pytest.fixture(autouse=True)
def _in_own_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def job(width: int, **data: Any) -> Job:
    return prepare(gs.check({**BASE, "data": data, "model": [width, 2]}))


def leaf(name: str, **users: Any) -> str:
    own = {user: {"x": x, "y": LABELS[: len(x)]} for user, x in users.items()}
    Path(name).write_text(
        json.dumps({"users": list(own), "num_samples": [len(x) for x in users.values()], "user_data": own})
    )
    return name


def test_leaf_users_keep_their_training_and_test_samples() -> None:
    leaf("train_0.json", ann=[[1, 0.5]] * 4, nobody=[])
    leaf("train_1.json", bo=[[2, 0.5]] * 6)
    data = {
        "file": "train_*.json",
        "test_file": leaf("test.json", bo=[[2, 9]] * 3, ann=[[1, 9]] * 2),
        "scaling": "none",
    }
    found = job(2, **data, partition="groups")
    held = {
        (*x[0].tolist(), len(x), *tx[0].tolist(), len(tx))
        for (x, _), (tx, _) in zip(found.shards, found.local_tests(), strict=True)
    }
    assert held == {(1, 0.5, 4, 1, 9, 2), (2, 0.5, 6, 2, 9, 3)} and len(found.test_y) == 5 and not found.warnings
    assert found.shards[0][1][:4].tolist() == [0, 1, 0, 1]


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("{", "is not valid JSON"),
        ("[1]", "is not in LEAF's format"),
        ('{"user_data": {"a": {"x": []}}}', "is not in LEAF's format"),
        ('{"user_data": {}}', "has no samples"),
        ('{"user_data": {"a": {"x": [[1, 2]], "y": []}}}', "user 'a': .* are not lists of equal length"),
        ('{"user_data": {"a": {"x": ["to be"], "y": [" "]}}}', "text and file names must be converted"),
        ('{"user_data": {"a": {"x": [[1, 2], [3]], "y": [0, 1]}}}', "equally long rows of numbers"),
        ('{"user_data": {"a": {"x": [[1, 2, 3]], "y": [0]}}}', "has different features or targets from good.json"),
    ],
    ids=range(8),
)
def test_a_wrong_leaf_file_is_named(text: str, said: str) -> None:
    Path("wrong.json").write_text(text)
    with pytest.raises(gs.ExperimentError, match=f"wrong.json: .*{said}"):
        job(2, file=[leaf("good.json", ann=[[1, 2]] * 8), "wrong.json"])


def test_files_that_overlap_or_do_not_exist_are_refused() -> None:
    leaf("a.json", ann=[[1, 2]] * 8)
    with pytest.raises(gs.ExperimentError, match=r"both data\.file.*data\.test_file"):
        job(2, file="*.json", test_file="a.json")
    with pytest.raises(gs.ExperimentError, match=r"b\*.json: cannot be read"):
        job(2, file="b*.json")


def encoded(pixels: np.ndarray) -> dict[str, Any]:
    content = io.BytesIO()
    Image.fromarray(pixels).save(content, "PNG")
    return {"bytes": content.getvalue(), "path": None}


def parquet(name: str, **columns: Any) -> str:
    pa, pq = pytest.importorskip("pyarrow"), pytest.importorskip("pyarrow.parquet")
    pq.write_table(pa.table({**columns, "label": LABELS}), name, row_group_size=5)
    return name


def test_images_and_lists_of_a_parquet_file_are_features() -> None:
    grey = PIXELS.copy()
    grey[3] = grey[3, :, :, :1]
    train = parquet("train.parquet", img=[*map(encoded, PIXELS)], who=list("abcdefghijklmnop"))
    test = parquet("test.parquet", img=[encoded(own[:, :, 0] if row == 3 else own) for row, own in enumerate(grey)])
    found = job(24, file=train, test_file=test)
    assert found.test_x.dtype == np.uint8 and (found.test_x == grey.reshape(16, -1)).all()
    assert found.test_y.tolist() == LABELS and mentions(found.warnings[0], "column who", "skipped")

    columns = {"rows": PIXELS[:, :, :, 0].tolist(), "age": np.arange(16) / 4}
    files = {"file": parquet("a.parquet", **columns), "test_file": parquet("b.parquet", **columns)}
    found = job(9, **files, features=["age", "rows"], scaling="none")
    assert (found.test_x == np.column_stack([columns["age"], PIXELS[:, :, :, 0].reshape(16, -1)])).all()
    with pytest.raises(gs.ExperimentError, match=r"1 features.*'rows'.*data\.features"):
        job(8, **files)


@pytest.mark.parametrize(
    ("cell", "said"),
    [
        (encoded(PIXELS[0, :1]), "row 7 has 4 x 1 pixels, and row 0 has 4 x 2; resize"),
        ({"bytes": b"text", "path": None}, "row 7 has no image that can be decoded"),
        ({"bytes": None, "path": "a.png"}, "row 7 has only the path of its image"),
        (None, "row 7 has no image"),
        ([[1.0], [2.0, 3.0]], "row 7 has no list, or its length"),
    ],
    ids=range(5),
)
def test_a_wrong_cell_is_named(cell: Any, said: str) -> None:
    cells = [[[1.0], [2.0]]] * 16 if isinstance(cell, list) else [*map(encoded, PIXELS)]
    cells[7] = cell
    with pytest.raises(gs.ExperimentError, match=f"column 'x': {said}"):
        job(24, file=parquet("a.parquet", x=cells))


def arrays_of(**data: Any) -> dict[str, np.ndarray]:
    return dict(np.load(io.BytesIO(as_files({**BASE, "data": data}).others["data.npz"])))


class Table:
    """Behave as a `datasets.Dataset`, for machines without that package."""

    def __init__(self, **columns: list[Any]) -> None:
        self.columns, self.column_names, self.features, self.format = columns, list(columns), {}, {"type": None}

    def __len__(self) -> int:
        return len(self.columns["label"])

    def __getitem__(self, rows: slice) -> dict[str, list[Any]]:
        return self.columns


def test_a_data_set_gives_a_pytorch_model_its_channels_first() -> None:
    table = Table(image=[*map(Image.fromarray, PIXELS)], label=LABELS, who=["ann"] * 16)
    data = without_datasets({"shards": [table], "features": ["image"]}, channels_first=True)
    assert data.keys() == {"shards", "scaling"} and (data["shards"][0][0] == PIXELS.transpose(0, 3, 1, 2)).all()
    found = arrays_of(x=table, group="who", test=table)
    assert (found["x"][16:] == PIXELS).all() and found["group"][0] == "ann"
    with pytest.raises(gs.ExperimentError, match="column 'who' is not numeric"):
        arrays_of(shards=[table])


def test_partitions_of_flwr_datasets_are_shards() -> None:
    datasets, flwr = pytest.importorskip("datasets"), pytest.importorskip("flwr_datasets.partitioner")
    kinds = datasets.Features({"img": datasets.Image(), "id": datasets.Value("int64"), "kind": datasets.ClassLabel(2)})
    whole = datasets.Dataset.from_dict({"img": [*map(encoded, PIXELS)], "id": range(16), "kind": LABELS}, kinds)
    partitioner = flwr.IidPartitioner(2)
    with pytest.raises(gs.ExperimentError, match=r"assign its \.dataset"):
        arrays_of(shards=partitioner)
    partitioner.dataset = whole
    parts = [partitioner.load_partition(number) for number in range(2)]
    for shards in (partitioner, parts, [part.with_format("numpy") for part in parts]):
        found = arrays_of(shards=shards)
        assert (found["x"] == PIXELS).all() and found["y"].tolist() == LABELS
        assert found["node"].tolist() == [0] * 8 + [1] * 8
    found = arrays_of(shards=[part.train_test_split(2, shuffle=False) for part in parts])
    held_back = found["split"] == "test"
    assert (found["x"][held_back] == PIXELS[[6, 7, 14, 15]]).all() and found["node"][held_back].tolist() == [0, 0, 1, 1]
    assert arrays_of(x=whole, features=["id"])["x"].tolist() == [[number] for number in range(16)]
    with pytest.raises(gs.ExperimentError, match="no column 'digit'.*'img', 'id', 'kind'"):
        arrays_of(shards=parts, label="digit")
