"""Rules define the loss and the prediction, and see the model as a module."""

import copy

import numpy as np
import pytest

import gossamer as gs
from gossamer.rules import Rules
from gossamer.rules.methods import Metropolis

torch = pytest.importorskip("torch")
from torch import nn  # noqa: E402
from torch.nn import functional  # noqa: E402

from tests.torch_engine import plain  # noqa: E402

pytestmark = pytest.mark.long
DATA = plain.shards_of((4,))


class Net(nn.Module):
    """Nodes could compute it, but a loss needs its `body`."""

    def __init__(self):
        super().__init__()
        self.body, self.head = nn.Sequential(nn.Linear(4, 5), nn.ReLU()), nn.Linear(5, 3)

    def forward(self, x):
        return self.head(self.body(x))


class SmallFeatures(Rules):
    def loss(self, model, x, y):
        return functional.cross_entropy(model(x), y) + (1 + self.node) * model.body(x).square().mean()


def test_a_schedules_loss_works_with_a_built_in_policy(tmp_path):
    def loss(node, model, x, y):
        return functional.cross_entropy(model(x), y) + (1 + node) * model.body(x).square().mean()

    model = Net()
    run = plain.run(tmp_path, model, DATA, schedule=SmallFeatures)
    plain.assert_same(run, plain.trained(model, DATA, loss=loss))


class Alternating(Rules):
    def begin_round(self):
        self.model.head.requires_grad_(self.round == 1)


def test_a_rule_freezes_a_layer_for_a_round(tmp_path):
    model, steps = Net(), iter(range(plain.ROUNDS * plain.NODES * plain.STEPS))

    def loss(node, own, x, y):
        own.head.requires_grad_(next(steps) >= plain.NODES * plain.STEPS)
        return functional.cross_entropy(own(x), y)

    plain.assert_same(plain.run(tmp_path, model, DATA, schedule=Alternating), plain.trained(model, DATA, loss=loss))


class Shifted(Metropolis):
    """It answers with its own number, whatever it has learned."""

    def loss(self, model, x, y):
        return functional.cross_entropy(model(x), y)

    def predict(self, model, x):
        return model(x) + 100 * functional.one_hot(torch.tensor(self.node % 3), 3)


def test_predict_gives_the_scores_and_the_metrics(tmp_path, monkeypatch):
    x, y = DATA["test"]
    seen = []
    tables = plain.experiment(Net(), DATA | {"test": (x[:4], y[:4])}, policy=Shifted)
    run = gs.run(tables, out=tmp_path, show=False, callback=lambda view: seen.append(view.predict(x)[:, 0].tolist()))
    assert run.final_score.tolist() == [0.5, 0.25, 0.25, 0.5]
    assert seen == [[0, 1, 2, 0]] * plain.ROUNDS
    assert run.predict(x)[:, 0].tolist() == [0, 1, 2, 0]
    with pytest.raises(gs.GossamerError, match="GOSSAMER_TRUST"):
        gs.load(tmp_path).predict(x)
    monkeypatch.setenv("GOSSAMER_TRUST", str(tmp_path))
    assert gs.load(tmp_path).predict(x, 2).tolist() == [2] * len(x)


class OneMoreStep(Rules):
    """It changes the module and `w` in turn."""

    def merge(self):
        x, y = self.shard
        functional.cross_entropy(self.model(x), y).backward()
        with torch.no_grad():
            self.model.head.bias -= self.model.head.bias.grad
        self.model.zero_grad()
        self.w *= 0.5
        self.model.head.weight.data += 0.25


def test_changes_of_the_module_and_of_w_both_count(tmp_path):
    def merge(models):
        for model, shard in zip(models, DATA["shards"], strict=True):
            x, y = map(torch.from_numpy, shard)
            (gradient,) = torch.autograd.grad(functional.cross_entropy(model(x), y), model.head.bias)
            model.head.bias.data -= gradient
            for tensor in model.parameters():
                tensor.data *= 0.5
            model.head.weight.data += 0.25

    model = Net()
    plain.assert_same(plain.run(tmp_path, model, DATA, policy=OneMoreStep), plain.trained(model, DATA, merge=merge))


class Distilling(Rules):
    teacher = None

    def loss(self, model, x, y):
        apart = 0 if self.teacher is None else functional.mse_loss(model.body(x), self.teacher.body(x).detach())
        return functional.cross_entropy(model(x), y) + apart

    def share(self):
        self.pack(1.0, self.model.state_dict())
        self.send_all()

    def merge(self):
        self.teacher = copy.deepcopy(self.model)
        self.teacher.load_state_dict(self.message(0))


def test_a_loss_uses_a_neighbours_model(tmp_path):
    teachers, data = [], plain.shards_of((4,), sizes=(12, 12))

    def loss(node, model, x, y):
        apart = functional.mse_loss(model.body(x), teachers[1 - node].body(x).detach()) if teachers else 0
        return functional.cross_entropy(model(x), y) + apart

    model = Net()
    expected = plain.trained(model, data, loss=loss, merge=lambda models: teachers.extend(copy.deepcopy(models)))
    plain.assert_same(plain.run(tmp_path, model, data, policy=Distilling), expected)


class OwnNames(Metropolis):
    def __init__(self):
        self.model = {}

    def loss(self, first, second, third):
        return first * second * third

    def predict(self, first, second):
        return first + second

    def see_gradient(self):
        self.model["scale"] = self.loss(1, 2, self.predict(0, 0))
        self.gradient *= self.model["scale"]


def test_a_class_that_uses_those_names_itself_keeps_its_meaning(tmp_path):
    run = plain.run(tmp_path, model := Net(), DATA, policy=OwnNames)
    assert run.info["engine"] != "torch"
    plain.assert_same(run, [model])  # Its gradients are zero.


class Noisy(Metropolis):
    def see_gradient(self):
        self.gradient += torch.randn(self.parameters).numpy()


def test_the_seed_reaches_pytorch_in_a_draft(tmp_path):
    first, second = (plain.run(tmp_path / name, [4, 3], DATA, policy=Noisy).weights() for name in "ab")
    np.testing.assert_array_equal(first, second)


class Unreduced(Rules):
    def loss(self, model, x, y):
        return functional.cross_entropy(model(x), y, reduction="none")


class ReadsWeights(Rules):
    def loss(self, model, x, y):
        return model(x).sum() + self.w.sum()


class WrongShape(Rules):
    def predict(self, model, x):
        return model.body(x)


@pytest.mark.parametrize(
    ("rules", "message"),
    [
        (Unreduced, r"loss: returns a tensor of shape \[6\]"),
        (ReadsWeights, r"(?s)ReadsWeights.loss.*self\.w\.sum\(\).*loss cannot use `w`"),
        (WrongShape, r"predict: gives the shape \[6, 5\] for 6 samples, and not \[6, 3\]"),
    ],
)
def test_a_mistake_in_a_hook_is_named(rules, message, tmp_path):
    with pytest.raises(gs.GossamerError, match=message):
        plain.run(tmp_path, Net(), DATA, schedule=rules)
