"""The methods that send low-rank factors, or indices and values."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from gossamer.errors import ExperimentError
from gossamer.rules import load
from gossamer.rules.methods import source_of
from tests.methods.tiny import KITE, RATE, Trace, assert_close, experiment, metropolis, run

W = metropolis(KITE)
OVERHEAD_BYTES = 38 + 8 + 10 + 4  # a frame's header and tag, a message's header, and an array's header and scale
NUMBER_BYTES = 6 + 8 + 1  # a single whole number: its header, its value and its width (SPEC.md 10.8)
DENSE = {"layers": [3, 4, 3]}
# Each block of the weights, in their order: a matrix, or a vector that is sent whole.
DENSE_BLOCKS = [(4, 3), (4,), (3, 4), (3,)]
DEEP = {
    "input": [1, 3, 1],
    "layers": [
        {"kind": "conv", "filters": 4, "kernel": [1, 2], "bias": False},
        {"kind": "batch_norm"},
        {"kind": "dense", "width": 1},
        {"kind": "dense", "width": 3},
    ],
}
DEEP_BLOCKS = [(4, 2), (12,), (4,), (1, 8), (1,), (3,), (3,)]
WITHOUT_TRAINING = """from gossamer.rules.methods import PowerGossip
class Mine(PowerGossip):
    def begin_round(self):
        self.local_steps = 0
"""


def power_gossip(x: np.ndarray, blocks: list[tuple[int, ...]], vectors: dict[Any, np.ndarray], t: int) -> np.ndarray:
    """Return the models after round t's mixing. `vectors` holds the power iteration of each link and matrix."""
    mixed, ends = x.copy(), np.cumsum([np.prod(shape) for shape in blocks])
    for i, j in KITE:
        pieces = []
        for number, (shape, piece) in enumerate(zip(blocks, np.split(x[j] - x[i], ends[:-1]), strict=True)):
            if len(shape) == 2:
                difference = piece.reshape(shape).T if t % 2 else piece.reshape(shape)
                v = vectors.get((i, j, number), np.zeros(1))
                v = v if v.any() else np.ones(difference.shape[1])
                v = v / np.linalg.norm(v)
                vectors[i, j, number] = difference @ v
                low_rank = np.outer(difference @ v, v)
                piece = (low_rank.T if t % 2 else low_rank).ravel()
            pieces.append(piece)
        mixed[i] += W[i, j] * np.concatenate(pieces)
        mixed[j] -= W[i, j] * np.concatenate(pieces)
    return mixed


def test_power_gossip_follows_its_power_iteration(tmp_path: Path) -> None:
    trace = run(tmp_path, "power_gossip", model=DENSE)
    x, vectors = trace.x[0], {}
    for t, found in enumerate(trace.x[1:]):
        x = power_gossip(trace.step(x), DENSE_BLOCKS, vectors, t)
        assert_close(found, x)


def without_training(folder: Path, starts: np.ndarray, **sections: Any) -> Trace:
    (folder / "mine.py").write_text(WITHOUT_TRAINING)
    np.save(folder / "starts.npy", starts.T.astype(np.float32))
    return run(folder, "mine.py:Mine", model=DEEP | {"node_weights": "starts.npy"}, **sections)


def test_power_gossip_compresses_layers_without_biases_but_not_batch_normalization(tmp_path: Path) -> None:
    trace = without_training(tmp_path, np.random.default_rng(1).uniform(0.1, 1, (5, 39)))
    x, vectors = trace.x[0], {}
    for t in range(6):
        x = power_gossip(x, DEEP_BLOCKS, vectors, t)
        assert_close(trace.x[t + 1], x)
    # Node 4 has one peer. It sends the 23 values of the vectors, and one for each of 4 + 1 rows or 2 + 8 columns.
    wanted = [8 * (OVERHEAD_BYTES + NUMBER_BYTES) + 4 * (23 + count) for count in (5, 10) * 3]  # two messages per layer
    assert trace.column("bytes_sent")[:, 4].tolist() == wanted


@pytest.mark.parametrize(
    ("model", "longest"), [({"layers": [3, 7, 4, 3]}, 7), ({"layers": [3, 2, 3]}, 3), (DEEP, 12)], ids=str
)
def test_power_gossip_needs_a_side_as_long_as_any_tensors(model: dict[str, Any], longest: int, tmp_path: Path) -> None:
    with pytest.raises(ExperimentError, match=f"policy.side = {longest}"):
        experiment(tmp_path, "power_gossip", model=model, policy={"side": longest - 1})
    tight = run(tmp_path, "power_gossip", model=model, policy={"side": longest})
    assert (tight.x == run(tmp_path, "power_gossip", model=model).x).all()


@pytest.mark.long
def test_power_gossip_keeps_the_mean_with_few_bits_and_with_equal_layers(tmp_path: Path) -> None:
    starts = np.random.default_rng(1).uniform(0.1, 1, (5, 39))
    starts[:, :8] = starts[0, :8]
    found = without_training(tmp_path, starts, experiment={"rounds": 20}, policy={"bits": 8, "frames": "joined"}).x
    assert_close(found.mean(axis=1), np.tile(starts.mean(axis=0), (21, 1)))
    assert found[-1].std(axis=0).max() < 0.1 * starts.std(axis=0).max()


@pytest.mark.parametrize(("trigger", "bits"), [(0.0, 32), (12.0, 32), (0.0, 4)])
def test_sparq_follows_its_recursion(trigger: float, bits: int, tmp_path: Path) -> None:
    options = {"percent": 25, "gamma": 0.6, "trigger": trigger, "bits": bits}
    trace = run(tmp_path, "sparq", model=DENSE | {"node_init": "pytorch"}, experiment={"rounds": 8}, policy=options)
    x, known, fired = trace.x[0], np.zeros((5, 31)), []
    for t, found in enumerate(trace.x[1:]):
        x = trace.step(x)
        change = x - known
        fired.append((t == 0) | ((change**2).sum(axis=1) > trigger * RATE**2))
        sent = change * (np.abs(change) >= np.sort(np.abs(change))[:, [-7]])
        if bits == 4:
            scale = np.abs(sent).max(axis=1, keepdims=True) / 7
            sent = np.rint(sent / scale) * scale
        known = known + sent * fired[-1][:, None]
        x = x + 0.6 * (W - np.eye(5)) @ known
        assert_close(found, x)
    assert ((trace.column("bytes_sent") > 0) == fired).all()
    assert np.all(fired) == (trigger == 0) and np.any(fired[1:])


def test_sparq_sends_in_the_first_round_whatever_its_trigger_and_at_least_one_weight(tmp_path: Path) -> None:
    trace = run(tmp_path, "sparq", policy={"percent": 1, "trigger": 1e9})
    assert (np.count_nonzero(trace.kept["known"], axis=2) == 1).all()


SPARSE = """import numpy as np
from gossamer.rules import Rules
class Mine(Rules):
    def share(self):
        update = np.where([self.next() % 100 == 0 for _ in range(self.parameters)], self.w, 0)
        indices = np.flatnonzero(update)
        self.pack(1.0, indices, update[indices])
        self.send_all()
    def merge(self):
        for m in range(self.messages):
            indices, values = self.message(m)
            self.w[indices] = (self.w[indices] + values) / 2
"""


@pytest.mark.long(after=1)
@pytest.mark.parametrize(
    ("policy", "bits"),
    [({"name": "sparq", "percent": 1}, 32), ({"name": "sparq", "percent": 1}, 8), ({"name": "mine.py:Mine"}, 32)],
)
def test_an_update_with_99_percent_zeros_costs_at_most_3_percent(
    policy: dict[str, Any], bits: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("mine.py").write_text(SPARSE)
    tables = {
        "experiment": {"nodes": 2, "rounds": 2},
        "data": {"set": "digits", "test_max": 8},
        "model": {"layers": [64, 256, 10]},
        "train": {"batch": 4, "local_steps": 1, "lr": 0.1},
        "policy": policy | {"bits": bits},
        "topology": {"kind": "full"},
    }
    done = gs.run(tables, engine="numpy", out="run", show=False)
    whole_bytes = (65 * 256 + 257 * 10) * bits / 8  # without any header
    assert (done.columns["messages_merged"] == 1).all()
    assert (
        0.008 * whole_bytes < done.columns["bytes_sent"].min() <= done.columns["bytes_sent"].max() <= 0.03 * whole_bytes
    )


def test_helpers_that_are_called_or_inherited_get_no_warning_even_after_a_run(tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text(
        "from gossamer.rules.methods import Metropolis\nclass Mine(Metropolis):\n"
        "    def merge(self): self.halve(self.w)\n    def halve(self, x): x /= 2\n    def idle(self): pass\n"
    )
    program = load("mine.py:Mine", tmp_path)
    program.node({}, nodes=2, peers=1, parameters=2, rounds=1, seed=1, id=0)
    assert [problem.line for problem in program.warnings] == [5]


@pytest.mark.parametrize("name", ["power_gossip", "sparq"])
def test_the_file_has_at_most_40_lines(name: str) -> None:
    assert len(Path(source_of(name).rpartition(":")[0]).read_text("utf-8").splitlines()) <= 40
