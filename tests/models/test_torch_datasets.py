"""PyTorch's data sets in the place of arrays."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from itertools import repeat
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from gossamer.api.datasets import without_datasets
from gossamer.errors import ExperimentError
from gossamer.models import torch_datasets

pytestmark = pytest.mark.long  # Importing PyTorch takes seconds.

X = np.random.default_rng(1).normal(size=(30, 2, 4, 4)).astype(np.float32)
Y = np.arange(30) % 3


@pytest.fixture(autouse=True)
def torch() -> Any:
    return pytest.importorskip("torch")


def indexed(item: Callable[[int], Any], length: int = len(X)) -> Any:
    from torch.utils.data import Dataset

    return type("Indexed", (Dataset,), {"__len__": lambda _: length, "__getitem__": lambda _, at: item(at)})()


def streamed(items: Callable[[], Iterator[Any]]) -> Any:
    from torch.utils.data import IterableDataset

    return type("Streamed", (IterableDataset,), {"__iter__": lambda _: items()})()


def run(data: dict[str, Any], model: Any, out: Path) -> gs.Run:
    experiment = {
        "experiment": {"nodes": 2, "rounds": 1},
        "data": data,
        "model": model,
        "train": {"batch": 4, "local_steps": 2, "lr": 0.1},
        "policy": {"name": "dpsgd"},
        "topology": {"kind": "line"},
    }
    return gs.run(experiment, engine="numpy", out=out, show=False)


def test_subsets_train_as_their_arrays_do(torch: Any, tmp_path: Path) -> None:
    model = torch.nn.Sequential(torch.nn.Conv2d(2, 2, 3), torch.nn.Flatten(), torch.nn.Linear(8, 3))
    whole = torch.utils.data.TensorDataset(torch.tensor(X), torch.tensor(Y))
    subsets = torch.utils.data.random_split(whole, [12, 12, 6], torch.Generator().manual_seed(1))
    pairs = [(X[subset.indices], Y[subset.indices]) for subset in subsets]
    found = run({"shards": subsets[:2], "test": subsets[2]}, model, tmp_path / "a")
    wanted = run({"shards": pairs[:2], "test": pairs[2]}, model, tmp_path / "b")
    assert np.array_equal(found.weights(), wanted.weights()) and found.warnings == wanted.warnings


def test_streams_dictionaries_and_reused_buffers(torch: Any) -> None:
    buffer = torch.zeros(X.shape[1:])
    for given in (
        {"x": streamed(lambda: zip(X, Y, strict=True))},
        {"x": indexed(lambda at: {"signal": X[at], "kind": Y[at]}), "label": "kind"},
        {"x": indexed(lambda at: (buffer.copy_(torch.tensor(X[at])), int(Y[at])))},
        {"x": indexed(lambda at: X[at]), "y": Y},
    ):
        data = without_datasets(given, channels_first=True)
        assert np.array_equal(data["x"], X) and np.array_equal(data["y"], Y)


def test_pictures_are_read_as_to_tensor_would() -> None:
    from PIL import Image

    data = without_datasets({"x": indexed(lambda at: (Image.new("RGB", (4, 2), (at, 7, 9)), 0))}, channels_first=True)
    assert (data["x"].shape, data["x"][5, :, 0, 0].tolist(), data["scaling"]) == ((30, 3, 2, 4), [5, 7, 9], "bytes")


def test_a_random_transform_is_a_recorded_warning(torch: Any, tmp_path: Path) -> None:
    with pytest.warns(UserWarning, match="is random"):
        done = run({"x": indexed(lambda at: (torch.randn(4), Y[at]))}, [4, 3], tmp_path / "a")
    assert any("data.x: the Dataset is random" in text for text in done.warnings)


def test_refusals(torch: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(torch_datasets, "_STREAM_MAX", 100)
    endless = streamed(lambda: repeat((X[0], 0)))
    for data, said in [
        ({"x": endless}, "has not ended.*islice"),
        ({"shards": endless}, "one for each node"),
        ({"shards": [indexed(lambda at: (X[at], 0), 10**9)]}, r"shards\[0\].*1,000,000,000 samples.*Subset"),
        ({"test": indexed(lambda at: (X[at], 0), 0)}, "is empty"),
        ({"x": indexed(lambda at: (X[: at + 1], 0))}, "sample 1.*one shape"),
        ({"x": indexed(lambda at: (X[at], 0, at))}, "3 parts"),
        ({"x": indexed(lambda at: (X[at], {"boxes": []}))}, "with a dict"),
        ({"x": indexed(lambda at: (X[at], 0)), "y": Y}, "labels of its own"),
        ({"x": torch.utils.data.DataLoader(endless)}, r"\.dataset"),
    ]:
        with pytest.raises(ExperimentError, match=said):
            without_datasets(data, channels_first=True)
