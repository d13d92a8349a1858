"""Batches and replaced operations give the results of a plain loop, and a module that they do not fit is left alone."""

import pytest

import gossamer as gs

torch = pytest.importorskip("torch")
from torch import nn  # noqa: E402
from torch.nn import functional  # noqa: E402

from gossamer.models.modules.groups import Batch, Single  # noqa: E402
from tests.torch_engine import plain  # noqa: E402
from tests.torch_engine.test_modules import Recurrent  # noqa: E402

pytestmark = pytest.mark.long


class Images(nn.Module):
    def __init__(self, flatten):
        super().__init__()
        self.first, self.second = nn.Conv2d(2, 4, 3, padding="same"), nn.Conv2d(4, 4, 2, 2, 1, groups=2, bias=False)
        self.flatten, self.out = flatten, nn.Linear(16, 3)

    def forward(self, x):
        x = functional.avg_pool2d(self.second(functional.max_pool2d(functional.gelu(self.first(x)), 2)), 1)
        return self.out(self.flatten(x))


def by_view(x):
    return x.view(len(x), -1)


def by_changed_view(x):
    x.view(len(x), -1).mul_(2)
    return x.flatten(1)


class Attending(nn.Module):
    def __init__(self):
        super().__init__()
        self.heads, self.out = nn.MultiheadAttention(4, 2), nn.Linear(4, 3)

    def forward(self, x):
        x = x.transpose(0, 1)
        x, mean = self.heads(x, x, x)
        each = self.heads(x, x, x, average_attn_weights=False)[1]
        x = x + self.heads(x, x, x, attn_mask=x.new_ones(3, 3).triu(1).bool())[0] + self.heads(x, x + 1, x)[0]
        x = (mean + each[:, 1]) / 4 @ x.transpose(0, 1)
        for options in ({}, {"is_causal": True}, {"scale": 0.0}):
            x = (x + functional.scaled_dot_product_attention(x, x, x, **options)) / 2
        return self.out(x.mean(1))


def transposed():
    model = nn.Sequential(nn.Linear(4, 5), nn.GELU(), nn.Linear(5, 3))
    model[0].weight = nn.Parameter(torch.randn(4, 5).T)
    return model


@pytest.fixture
def forms(monkeypatch):
    """Collect the kinds of groups that trained, and whether they had the channels last."""
    found = set()
    for kind in (Batch, Single):

        def noting(group, x, *others, forward=kind.forward):
            if group.module.training and x.shape[1] == plain.BATCH:
                found.add((type(group), bool(group.replacements)))
            return forward(group, x, *others)

        monkeypatch.setattr(kind, "forward", noting)
    return found


@pytest.mark.parametrize(
    ("make", "shape", "nodes", "form"),
    [
        (lambda: Images(by_view), (2, 4, 4), 8, (Batch, True)),
        (lambda: Images(by_view), (2, 4, 4), 2, (Single, True)),
        (lambda: Images(by_changed_view), (2, 4, 4), 2, (Single, False)),
        (Attending, (3, 4), 8, (Batch, False)),
    ],
)
def test_a_faster_form_trains_as_a_plain_loop_does(make, shape, nodes, form, tmp_path, forms):
    torch.manual_seed(0)
    model, data = make(), plain.shards_of(shape, sizes=(12,) * nodes)
    run, expected = plain.run(tmp_path, model, data, train={"device": "cpu"}), plain.trained(model, data)
    plain.assert_same(run, expected)
    assert forms == {form}
    x, y = map(torch.from_numpy, data["test"])
    assert run.columns["test_loss"][-1, 1] == pytest.approx(functional.cross_entropy(expected[1](x), y).item(), 1e-4)


def test_a_recurrent_module_has_a_gradient_in_evaluation_mode(tmp_path):
    model, data, found = Recurrent(), plain.shards_of((3, 2), sizes=(12, 12)), []
    x, y = data["test"]
    gs.run(
        plain.experiment(model, data),
        out=tmp_path,
        show=False,
        callback=lambda view: found.append(view.gradient(x, y, view.weights[:, 0])),
    )
    expected = plain.trained(model, data)[0]
    gradients = torch.autograd.grad(
        functional.cross_entropy(expected(torch.tensor(x)), torch.tensor(y)), [*expected.parameters()]
    )
    assert torch.tensor(found[-1]).norm().item() == pytest.approx(nn.utils.get_total_norm(gradients).item(), 1e-4)


def test_adam_moves_a_parameter_that_is_not_contiguous(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    data, train = plain.shards_of((4,), sizes=(12, 12)), {"optimizer": "adam", "lr": 0.01, "weight_decay": 0.1}
    (tmp_path / "net.py").write_text(f"from {__name__} import transposed")  # Stored arrays would be contiguous.
    torch.manual_seed(plain.SEED)
    expected = plain.trained(transposed(), data, optimizer=lambda own: torch.optim.Adam(own, 0.01, weight_decay=0.1))
    plain.assert_same(plain.run(tmp_path / "run", "net.py:transposed", data, train=train), expected)
