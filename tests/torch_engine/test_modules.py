"""The engine torch trains modules that nodes cannot compute, as a plain loop does."""

import os

import numpy as np
import pytest

import gossamer as gs

torch = pytest.importorskip("torch")
from torch import nn  # noqa: E402
from torch.nn import functional  # noqa: E402

from gossamer.models.modules.groups import Batch  # noqa: E402
from tests.torch_engine import plain  # noqa: E402

pytestmark = pytest.mark.long


class Recurrent(nn.Module):
    def __init__(self, kind=nn.GRU, **options):
        super().__init__()
        self.out = nn.Linear(5 * (1 + options.get("bidirectional", 0)), 3)  # It is defined first, and used last.
        self.rnn = kind(2, 5, batch_first=True, **options)

    def forward(self, x):
        return self.out(self.rnn(x)[0].mean(1))


class Tokens(nn.Module):
    def __init__(self):
        super().__init__()
        self.words = nn.Embedding(300, 8)
        self.register_buffer("positions", torch.randn(4, 8))
        self.block = nn.TransformerEncoderLayer(8, 2, 8, dropout=0.0, batch_first=True)
        self.out = nn.Linear(8, 3)

    def forward(self, x):
        return self.out(self.block(self.words(x) + self.positions).mean(1))


class OwnNorm(nn.Module):
    def __init__(self):
        super().__init__()
        self.register_buffer("power", torch.ones(4))

    def forward(self, x):
        if self.training:
            self.power = 0.9 * self.power + 0.1 * x.detach().square().mean(0)
        return x / self.power.sqrt()


class Counting(nn.Module):
    """It has a state besides its tensors, which must not pass from node to node."""

    def __init__(self):
        super().__init__()
        self.out, self.steps = nn.Linear(4, 3), 0

    def forward(self, x):
        self.steps += self.training
        return self.out(x * (1 + self.steps))


class Branching(nn.Module):
    def __init__(self):
        super().__init__()
        self.out = nn.Linear(4, 3)

    def forward(self, x):
        return self.out(x if x.sum() > 0 else -x)


def gelu(*more):
    return nn.Sequential(nn.Linear(4, 4), nn.GELU(), *more, nn.Linear(4, 3))


def images():
    return nn.Sequential(nn.Conv2d(2, 3, (2, 3)), nn.BatchNorm2d(3), nn.GELU(), nn.Flatten(), nn.Linear(12, 3))


def frozen():
    model = gelu()
    model[0].requires_grad_(False)
    return model


def tied():
    model = gelu(nn.Linear(4, 4))
    model[2].weight = model[0].weight
    return model


MODULES = {  # the module, a sample's shape, and whether it is batched, unless PyTorch's version decides
    "gru": (Recurrent, (3, 2), True),
    "lstm": (lambda: Recurrent(nn.LSTM, num_layers=2, bidirectional=True), (3, 2), True),
    "rnn": (lambda: Recurrent(nn.RNN, bias=False), (3, 2), True),
    "tokens": (Tokens, (4,), True),
    "images": (images, (2, 3, 4), True),
    "own statistics": (lambda: gelu(OwnNorm()), (4,), False),
    "frozen": (frozen, (4,), True),
    "tied": (tied, (4,), True),
    "parametrized": (lambda: gelu(nn.utils.parametrizations.weight_norm(nn.Linear(4, 4))), (4,), None),
    "state": (Counting, (4,), False),
    "branch": (Branching, (4,), False),
}


@pytest.fixture
def batched(monkeypatch):
    """List the numbers of nodes in the training steps that were batched."""
    sizes, forward = [], Batch.forward

    def noting(group, x, *others):
        sizes.extend([len(x)] * (group.module.training and x.shape[1] == plain.BATCH))
        return forward(group, x, *others)

    monkeypatch.setattr(Batch, "forward", noting)
    return sizes


@pytest.mark.parametrize("name", MODULES)
def test_a_module_trains_as_in_a_plain_loop(name, tmp_path, batched):
    make, shape, is_batched = MODULES[name]
    torch.manual_seed(0)
    sizes = (12,) * (12 if name == "lstm" else plain.NODES)  # A CPU batches an LSTM only for so many nodes.
    model, data = make(), plain.shards_of(shape, tokens=300 * (name == "tokens"), sizes=sizes)
    run, expected = plain.run(tmp_path, model, data), plain.trained(model, data)
    plain.assert_same(run, expected)
    assert is_batched in (None, bool(batched))
    x, y = map(torch.from_numpy, data["test"])
    assert run.columns["test_loss"][-1, 1] == pytest.approx(functional.cross_entropy(expected[1](x), y).item(), 1e-4)
    np.testing.assert_allclose(run.predict(x, 1, outputs=True), expected[1](x).detach(), atol=1e-4)


@pytest.mark.parametrize(
    ("train", "optimizer"),
    [
        ({"momentum": 0.5, "weight_decay": 0.1}, lambda own: torch.optim.SGD(own, 0.1, 0.5, weight_decay=0.1)),
        ({"optimizer": "adam", "lr": 0.01, "epsilon": 1e-3}, lambda own: torch.optim.Adam(own, 0.01, eps=1e-3)),
    ],
)
def test_nodes_with_different_numbers_of_steps_are_batched(train, optimizer, tmp_path, batched):
    torch.manual_seed(0)
    model, data = images(), plain.shards_of((2, 3, 4), sizes=(6, 18, 12, 18))
    run = plain.run(tmp_path, model, data, train={"local_epochs": 1, **train}, policy="local")
    alone = plain.trained(model, data, optimizer=optimizer, merge=lambda models: None, steps=lambda count: count // 6)
    plain.assert_same(run, alone)
    assert batched == [4, 3, 2] * plain.ROUNDS


def test_the_last_layer_that_is_used_stays_local(tmp_path):
    model, data = Recurrent(), plain.shards_of((3, 2))
    run = plain.run(tmp_path, model, data, policy="fedper")
    plain.assert_same(run, plain.trained(model, data, merge=lambda models: plain.average([one.rnn for one in models])))


def test_a_last_softmax_is_not_applied_twice(tmp_path):
    model, data = gelu(), plain.shards_of((4,))
    plain.assert_same(plain.run(tmp_path, nn.Sequential(*model, nn.Softmax(1)), data), plain.trained(model, data))


def test_a_regression_trains_on_standardized_targets(tmp_path):
    model, data = gelu(), plain.shards_of((4,))
    data |= {"shards": [(x, 5 * x[:, :3] + 2) for x, _ in data["shards"]], "test": (x := data["test"][0], x[:, :3])}
    targets = torch.from_numpy(np.concatenate([y for _, y in data["shards"]]))
    mean, spread = targets.mean(0), targets.std(0, correction=0)
    run = plain.run(tmp_path, model, data, train={"task": "regression"})
    expected = plain.trained(model, data, loss=lambda _, own, x, y: functional.mse_loss(own(x), (y - mean) / spread))
    plain.assert_same(run, expected, scaled=True)
    np.testing.assert_allclose(
        run.predict(x, 0), (expected[0](torch.from_numpy(x)) * spread + mean).detach(), atol=1e-4
    )
    with pytest.raises(gs.GossamerError, match="scaling of the targets"):
        run.load_into(model)


def test_each_node_of_a_list_has_its_own_architecture(tmp_path):
    models, data = [gelu(), gelu(nn.BatchNorm1d(4)), gelu(nn.Tanh()), gelu(nn.Linear(4, 4))], plain.shards_of((4,))
    run = plain.run(tmp_path / "alone", models, data, policy="local", train={"weight_decay": 0.1})
    decaying = lambda own: torch.optim.SGD(own, 0.1, weight_decay=0.1)  # noqa: E731
    plain.assert_same(run, plain.trained(models, data, optimizer=decaying, merge=lambda models: None))
    with pytest.raises(gs.GossamerError, match="no mean"):
        run.predict(data["test"][0], "mean")
    with pytest.raises(gs.GossamerError, match=r"no tensor '2\.running_mean'|2\.weight"):
        run.load_into(gelu(), 1)
    with pytest.raises(gs.ExperimentError, match="dpsgd merges weights, but the nodes' architectures differ"):
        plain.run(tmp_path / "averaged", models, data)


def test_a_list_of_one_architecture_is_averaged(tmp_path, batched):
    models, data = [gelu() for _ in range(plain.NODES)], plain.shards_of((4,))
    plain.assert_same(plain.run(tmp_path, models, data), plain.trained(models, data))
    assert batched


@pytest.mark.parametrize("make", [lambda: gelu(nn.Dropout(0.5)), Counting], ids=["dropout", "state"])
def test_a_repeated_and_a_resumed_run_have_equal_bits(make, tmp_path):
    torch.manual_seed(1)
    before = torch.get_rng_state()
    tables = plain.experiment(make, plain.shards_of((4,)), experiment={"rounds": 4}, train={"optimizer": "adam"})
    whole = gs.run(tables, out=tmp_path / "whole", show=False, threads=1)
    assert torch.equal(before, torch.get_rng_state())

    def interrupt(view):
        if view.round == 1:
            os.kill(os.getpid(), 2)

    with pytest.raises(KeyboardInterrupt, match="interrupted after 2 of 4"):
        gs.run(tables, out=tmp_path / "resumed", show=False, threads=1, callback=interrupt)
    resumed = gs.run(tables, out=tmp_path / "resumed", show=False, threads=1, resume=True)
    np.testing.assert_array_equal(resumed.weights(), whole.weights())


NET = """
from torch import nn
from parts import hidden

class Net(nn.Module):
    def __init__(self):
        super().__init__()
        self.body, self.out = hidden(), nn.Linear(6, 10)

    def forward(self, x):
        assert len(x) != 7, "seven samples"
        return self.out(self.body(x))
"""
FILE = """
[experiment]
nodes = 2
rounds = 1
[data]
set = "digits"
[model]
module = "net.py:Net"
[train]
batch = 8
local_steps = 2
lr = 0.1
[policy]
name = "fedavg"
"""


@pytest.fixture
def project(tmp_path, monkeypatch):
    monkeypatch.setattr("sys.path", list(os.sys.path))
    (tmp_path / "net.py").write_text(NET + f"# {tmp_path.name}\n")
    (tmp_path / "parts.py").write_text(
        "from torch import nn\nhidden = lambda: nn.Sequential(nn.Linear(64, 6), nn.GELU())"
    )
    (tmp_path / "a.toml").write_text(FILE)
    return tmp_path


def test_a_folder_opens_without_its_code_and_runs_it_only_if_trusted(project, monkeypatch):
    run = gs.run(project / "a.toml", out=project / "run", show=False)
    expected = run.predict(np.ones((2, 64)), 0, outputs=True)
    (project / "net.py").unlink()
    (project / "parts.py").unlink()
    moved = (project / "run").rename(project / "moved")
    monkeypatch.setattr("gossamer.models.modules.loading._RAN", set())
    monkeypatch.setattr("gossamer.models.modules.loading._LAST", {})
    assert gs.load(moved).report().is_file()
    with pytest.raises(gs.GossamerError, match="GOSSAMER_TRUST"):
        gs.load(moved).predict(np.ones((2, 64)))
    monkeypatch.setenv("GOSSAMER_TRUST", str(moved))
    np.testing.assert_array_equal(gs.load(moved).predict(np.ones((2, 64)), 0, outputs=True), expected)
    (moved / "parts.py").write_text((moved / "parts.py").read_text().replace("GELU", "Tanh"))
    with pytest.raises(gs.GossamerError, match="has changed since"):
        gs.load(moved).predict(np.ones((2, 64)))


def test_an_error_shows_the_authors_traceback(project):
    with pytest.raises(gs.GossamerError, match=r'(?s)net\.py", line 11, in forward.*seven samples') as raised:
        gs.run(project / "a.toml", set={"train.batch": 7}, out=project / "run", show=False)
    assert "learner.py" not in str(raised.value)


class KerasLike(nn.Sequential):
    """With the PyTorch backend, a Keras model is also a module."""

    __module__ = "keras.src.models.sequential"
    layers = ()


@pytest.mark.parametrize(
    ("model", "tables", "message"),
    [
        (nn.GRU(4, 3), {}, "returns a tuple for 4 samples; return one row for each sample, or define predict"),
        (nn.Sequential(nn.GELU(), nn.Linear(5, 3)), {}, r"(?s)fails on a batch of float32 with shape \[4, 4\].*4x4"),
        (nn.Sequential(nn.GELU(), nn.Linear(4, 2)), {}, "has 2 outputs, .* has 3 classes"),
        (gelu().requires_grad_(False), {}, "has nothing to train"),
        (gelu(nn.LazyLinear(4)), {}, "lazy layer without a shape for '2.weight'; call it once"),
        ([KerasLike(nn.Linear(4, 3))] * 4, {}, "is a Keras model, which ignores PyTorch's training mode"),
        ([gelu(), gelu()], {}, "lists 2 modules for 4 nodes"),
        (lambda node: gelu(), {}, "takes `node`, but is called only once"),
        (gelu(), {"train": {"dp_noise": 1.0}}, "needs each sample's own gradient"),
        (gelu(), {"train": {"trainable": 1}}, "use requires_grad_"),
        (gelu(), {"train": {"device": "cuda:99"}}, "train.device: is 'cuda:99', which PyTorch cannot use here"),
    ],
)
def test_what_cannot_work_is_refused_with_its_cause(model, tables, message, tmp_path):
    with pytest.raises(gs.GossamerError, match=message):
        plain.run(tmp_path, model, plain.shards_of((4,)), **tables)
