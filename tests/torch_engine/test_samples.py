"""A draft module gets the samples that the user gave."""

import numpy as np
import pytest

import gossamer as gs
from gossamer.rules import Rules

torch = pytest.importorskip("torch")
from torch import nn  # noqa: E402

pytestmark = pytest.mark.long
COUNT = 40
SEEN = []
RNG = np.random.default_rng(0)
LABELS = RNG.permutation(COUNT) % 3


class Noting(Rules):
    def loss(self, model, x, y):
        SEEN.append(tuple(one.numpy() for one in self.shard))
        return model(x).square().mean()


class Anything(nn.Module):
    def __init__(self, outputs=3):
        super().__init__()
        self.out = nn.Linear(1, outputs)

    def forward(self, x):
        return self.out(x.flatten(1).float().tanh().mean(1, keepdim=True))


class Words(nn.Module):
    """It would also take scaled floats, and look up the wrong words."""

    def __init__(self):
        super().__init__()
        self.words = nn.Embedding(1000, 3)

    def forward(self, x):
        return self.words(x.long()).mean(1)


class Positions(Anything):
    """It has an embedding, but its samples are no tokens."""

    def __init__(self):
        super().__init__()
        self.positions = nn.Embedding(1, 3)

    def forward(self, x):
        return super().forward(x) + self.positions(torch.arange(1))


def tokens():
    x = RNG.integers(1, 20, (COUNT, 6))
    x[:, 0], x[:, -1], x[3, 2] = np.arange(COUNT), 0, 999
    return x


def received(data, model, folder, **train):
    """Return the one node's samples and targets, and the run."""
    tables = {
        "experiment": {"nodes": 1, "rounds": 1},
        "data": {"validation": 0.0, **data},
        "model": model,
        "train": {"batch": 4, "local_steps": 1, "lr": 0.01, **train},
        "policy": Noting,
    }
    run = gs.run(tables, out=folder / "run", show=False, threads=1)
    return *SEEN.pop(), run


def assert_rows(found, given, dtype):
    assert (found.dtype, found.shape[1:], len(found)) == (dtype, given.shape[1:], COUNT * 0.8)
    assert {row.tobytes() for row in found} <= {row.tobytes() for row in given.astype(dtype)}


ARRAYS = {
    "tokens": (tokens(), "int64"),
    "uint16": (tokens().astype(np.uint16), "int64"),
    "channels first": (RNG.integers(0, 256, (COUNT, 3, 4, 5), np.uint8), "uint8"),
    "channels last": (RNG.integers(0, 256, (COUNT, 4, 5, 3), np.uint8), "uint8"),
    "float64": (np.where(np.arange(COUNT)[:, None] == 3, -999.0, RNG.normal(50, 1, (COUNT, 5))), "float32"),
    "bool": (RNG.random((COUNT, 9)) < 0.5, "bool"),
    "video": (RNG.normal(size=(COUNT, 2, 3, 4, 5)).astype(np.float32), "float32"),
}


@pytest.mark.parametrize("name", ARRAYS)
def test_arrays(name, tmp_path):
    x, dtype = ARRAYS[name]
    found, _, run = received({"x": x, "y": LABELS}, Anything(), tmp_path)
    assert_rows(found, x, dtype)
    expected = run.load_into(Anything())(torch.from_numpy(x.astype(dtype))).detach()
    np.testing.assert_allclose(run.predict(x, 0, outputs=True), expected, atol=1e-6)


@pytest.mark.parametrize("name", ["tokens", "channels first"])
def test_pytorch_datasets(name, tmp_path):
    x, dtype = ARRAYS[name]
    dataset = torch.utils.data.TensorDataset(torch.from_numpy(x), torch.from_numpy(LABELS))
    assert_rows(received({"x": dataset}, Anything(), tmp_path)[0], x, dtype)


@pytest.mark.parametrize(
    ("name", "options"),
    [("tokens", {}), ("bool", {}), ("channels first", {"scaling": "none"}), ("video", {"scaling": "none"})],
)
def test_an_npz_file(name, options, tmp_path):
    x, dtype = ARRAYS[name]
    np.savez(tmp_path / "a.npz", x=x, y=LABELS)
    assert_rows(received({"file": tmp_path / "a.npz", **options}, Anything(), tmp_path)[0], x, dtype)


def test_a_files_bytes_are_scaled_as_for_any_model(tmp_path):
    x, _ = ARRAYS["channels last"]
    np.savez(tmp_path / "a.npz", x=x, y=LABELS)
    found = received({"file": tmp_path / "a.npz"}, {"module": Positions, "input": [4, 5, 3]}, tmp_path)[0]
    assert_rows(found, x.transpose(0, 3, 1, 2) * np.float32(1 / 255), "float32")


def table(folder, x):
    header = ",".join([*"abcdef"[: x.shape[1]], "label"])
    np.savetxt(folder / "a.csv", np.column_stack([x, LABELS]), "%g", ",", header=header, comments="")
    return {"file": folder / "a.csv", "hold_out": "random"}


def test_a_table_of_tokens(tmp_path):
    x = tokens()[:, 1:]
    assert_rows(received(table(tmp_path, x), Words(), tmp_path)[0], x, "float32")


def test_fractions_are_never_cut_off(tmp_path):
    x = tokens()[:, 1:].astype(np.float32)
    x[-1, 0] = 2.5
    with pytest.raises(gs.ExperimentError, match="fails on a batch of float32"):
        received(table(tmp_path, x), nn.Sequential(nn.EmbeddingBag(1000, 3)), tmp_path)
    with pytest.raises(gs.ExperimentError, match=r"model\.dtype: is uint8, which cannot hold the samples"):
        received({"x": tokens(), "y": LABELS}, {"module": Anything(), "dtype": "uint8"}, tmp_path / "other")


@pytest.mark.parametrize(
    ("y", "train"),
    [
        (RNG.normal(20, 5, (COUNT, 2)), {"task": "regression", "task_options": {"standardize": False}}),
        (RNG.integers(0, 2, (COUNT, 4)), {"task": "multi_label"}),
    ],
    ids=["regression", "multi_label"],
)
def test_targets_stay_with_their_samples(y, train, tmp_path):
    x = tokens()
    found, targets, _ = received({"x": x, "y": y}, Anything(y.shape[1]), tmp_path, **train)
    assert_rows(found, x, "int64")
    np.testing.assert_array_equal(targets, y[found[:, 0]].astype(np.float32))


def test_labels_are_the_indices_of_outputs_even_if_they_are_rare_or_absent(tmp_path):
    labels = np.concatenate([np.arange(10, 30), np.tile([2, 5], 10)])
    x, y, run = received({"x": labels[:, None].repeat(2, 1), "y": labels, "scaling": "none"}, Anything(31), tmp_path)
    assert np.array_equal(y, x[:, 0])
    assert set(run.predict(x, node=0).tolist()) <= set(range(31))


def test_a_regression_can_keep_its_units(tmp_path):
    x = RNG.normal(size=(COUNT, 2)).astype(np.float32)
    data = {"x": x, "y": 100 + 20 * x[:, 0], "scaling": "none"}
    seen, y, run = received(data, Anything(1), tmp_path, task="regression", task_options={"standardize": False})
    np.testing.assert_allclose(y[:, 0], 100 + 20 * seen[:, 0])
    outputs = run.load_into(Anything(1))(torch.tensor(x)).detach()
    np.testing.assert_allclose(run.predict(x, node=0).ravel(), outputs.ravel(), atol=1e-6)
