"""PyTorch modules as the layers of nodes. PyTorch's own forward pass is the reference."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from gossamer.door._models import take
from tests.messages import mentions
from tests.taken import OTHERS, computed

torch = pytest.importorskip("torch")
nn, F = torch.nn, torch.nn.functional
RANDOM = np.random.default_rng(3)


class Net(nn.Module):
    def __init__(self, forward: Callable[[Any, Any], Any], **parts: Any) -> None:
        super().__init__()
        self.function = forward
        for name, part in parts.items():
            setattr(self, name, part)

    def forward(self, x: Any) -> Any:
        return self.function(self, x)


def pretrained(net: Any) -> Any:
    """Give a module weights and statistics far from the initial ones."""
    for name, tensor in net.state_dict().items():
        if tensor.is_floating_point():
            values = RANDOM.normal(size=tensor.shape, scale=0.5)
            tensor.copy_(torch.from_numpy(values**2 + 0.1 if name.endswith("var") else values))
    return net


def sequential() -> Any:
    return nn.Sequential(
        nn.Sequential(nn.Conv2d(2, 4, 3, padding=1, groups=2), nn.ReLU(), nn.GroupNorm(2, 4), nn.MaxPool2d(2)),
        nn.Sequential(nn.Conv2d(4, 6, (2, 1)), nn.ReLU(), nn.AvgPool2d((1, 2), stride=1)),
        *(nn.Flatten(), nn.Dropout(0.2), nn.Linear(36, 5), nn.Tanh(), nn.Identity(), nn.Linear(5, 3)),
    )


def one_relu_twice() -> Any:
    relu = nn.ReLU()
    return nn.Sequential(nn.Linear(6, 5), relu, nn.Linear(5, 5), relu, nn.Linear(5, 3))


def functional() -> Any:
    def forward(self: Any, x: Any) -> Any:
        x = F.relu(F.max_pool2d(self.conv(x.view(-1, 2, 8, 6)), 2))
        x = F.dropout(F.avg_pool2d(x, 3, 1, 1, count_include_pad=False), 0.3, training=self.training)
        x = x.permute(0, 3, 1, 2).reshape(x.size(0), x.shape[1] * x.shape[2] * x.shape[3])
        return self.out(torch.sigmoid(F.linear(x, self.w, self.b)).tanh())

    w, b = nn.Parameter(torch.zeros(5, 24)), nn.Parameter(torch.zeros(5))
    return Net(forward, conv=nn.Conv2d(2, 4, 3), w=w, b=b, out=nn.Linear(5, 3))


def signal() -> Any:
    return nn.Sequential(
        *(nn.BatchNorm1d(3), nn.Conv1d(3, 6, 5, 2, 2, groups=3, bias=False), nn.BatchNorm1d(6), nn.ReLU()),
        *(nn.MaxPool1d(3, 2, 1), nn.Conv1d(6, 4, 3, padding="same"), nn.ReLU(), nn.BatchNorm1d(4, affine=False)),
        *(nn.AvgPool1d(2), nn.Flatten(), nn.Linear(12, 5, bias=False), nn.BatchNorm1d(5, eps=0.1), nn.Linear(5, 3)),
    )


def time_first() -> Any:
    return Net(lambda self, x: self.conv(x.transpose(1, 2)).mean(-1), conv=nn.Conv1d(4, 3, 2))


def one_channel() -> Any:
    parts = {"conv": nn.Conv1d(1, 3, 2), "pool": nn.AdaptiveMaxPool1d(1)}
    return Net(lambda self, x: self.pool(self.conv(x.unsqueeze(1))).squeeze(), **parts)


def residual() -> Any:
    def forward(self: Any, x: Any) -> Any:
        x = self.relu(self.stem(x))
        for block in self.blocks:
            out = block(x)
            out += x
            x = self.relu(out)
        return self.out(torch.flatten(F.adaptive_avg_pool2d(x, (1, 1)), 1))

    blocks = [nn.Sequential(nn.Conv2d(4, 4, 3, padding=1, bias=False), nn.BatchNorm2d(4)) for _ in range(2)]
    stem, relu = nn.Conv2d(2, 4, 3, 2, 1), nn.ReLU(inplace=True)
    return Net(forward, stem=stem, relu=relu, blocks=nn.ModuleList(blocks), out=nn.Linear(4, 3))


def in_place() -> Any:
    def forward(self: Any, x: Any) -> Any:
        x = self.a(x)
        x.tanh_()
        return x + self.b(x)

    return Net(forward, a=nn.Linear(6, 3), b=nn.Linear(3, 3))


def aliased() -> Any:
    def forward(self: Any, x: Any) -> Any:
        x = alias = self.a(x)
        x += self.b(x)
        return x + alias

    return Net(forward, a=nn.Linear(6, 3), b=nn.Linear(3, 3))


@pytest.mark.parametrize(
    ("make", "shape", "declared"),
    [
        (sequential, (2, 8, 6), {}),
        (one_relu_twice, (6,), {}),
        (lambda: nn.Linear(6, 3), (6,), {}),
        (functional, (96,), {}),
        (functional, (2, 8, 6), {"input": [8, 6, 2]}),
        (signal, (3, 21), {}),
        (signal, (3, 21), {"input": [1, 21, 3]}),
        (time_first, (4, 4), {}),
        (one_channel, (9,), {}),
        (residual, (2, 7, 9), {}),
        (in_place, (6,), {}),
        (aliased, (6,), {}),
        (lambda: Net(lambda m, x: m.a(x) + m.b(x), a=nn.Linear(4, 3), b=nn.Linear(4, 3, bias=False)), (4,), {}),
        (lambda: Net(lambda m, x: m.b(F.relu(y := m.a(x))) + y, a=nn.Linear(4, 3), b=nn.Linear(3, 3)), (4,), {}),
        (lambda: Net(lambda m, x: (m.a(x) + x).mean(2), a=nn.Conv1d(3, 3, 3, padding=1)), (3, 5), {}),
    ],
)
def test_nodes_compute_what_the_module_does(make: Any, shape: tuple[int, ...], declared: dict[str, Any]) -> None:
    net = pretrained(make())
    x = RANDOM.normal(size=(12, *shape)).astype(np.float32)
    found = computed(net, x, 3, **declared)
    assert all(part.training for part in net.modules())
    with torch.no_grad():
        assert found == pytest.approx(net.eval()(torch.from_numpy(x)).numpy(), rel=1e-4, abs=1e-5)


def test_a_signal_from_a_file_has_its_channels_last() -> None:
    net = pretrained(signal()).eval()
    x = RANDOM.normal(size=(12, 21, 3)).astype(np.float32)
    with torch.no_grad():
        expected = net(torch.from_numpy(x).transpose(1, 2)).numpy()
    assert computed(net, x.reshape(12, -1), 3, input=[1, 21, 3]) == pytest.approx(expected, rel=1e-4, abs=1e-5)


def linear(forward: Callable[[Any, Any], Any]) -> Any:
    return Net(forward, a=nn.Linear(4, 4), b=nn.Linear(4, 4))


@pytest.mark.parametrize(
    ("net", "shape", "said"),
    [
        (linear(lambda m, x: m.a(x) if x.sum() > 0 else x), (4,), "torch.fx cannot trace Net: symbolically traced"),
        (linear(lambda m, x: m.a(m.a(x))), (4,), "shares its weights"),
        (linear(lambda m, x: m.a(x) + 1), (4,), "does not add two tensors"),
        (linear(lambda m, x: (m.a(x), x)), (4,), "must return only the output of its last layer"),
        (linear(lambda m, x: F.linear(x, m.a.weight * 2, m.a.bias)), (4,), "computes with weights"),
        (linear(lambda m, x: m.a(x.view(-1, 4))), (8,), "mixes the samples of a batch"),
        (linear(lambda m, x: m.a(x.view(-1, 5))), (4,), "fails for samples of this shape"),
        (linear(lambda m, x: F.max_pool1d(m.a(x).view(-1, 2, 2), 2)), (4,), r"rearranged as \[2, 2\]"),
        (linear(lambda m, x: m.a(x).softmax(0)), (4,), "is not taken over all outputs"),
        (linear(lambda m, x: m.b(m.a(x).softmax(1))), (4,), "comes after softmax"),
        (linear(lambda m, x: m.a(x).mean(1)), (4,), "does not average each channel"),
        (nn.Linear(4, 2), (3, 4), "takes 4 numbers, but gets"),
        (nn.Conv1d(3, 2, 3), (20, 3), "takes 3 channels, but gets 20"),
        (nn.Conv1d(1, 2, 9), (1, 4), "larger than its input"),
        (nn.AvgPool1d(3, 1, 1), (1, 4), "count_include_pad"),
        (nn.BatchNorm1d(4, track_running_stats=False), (4,), "no running statistics"),
        (
            nn.Sequential(nn.GELU(), nn.Flatten(), nn.Conv1d(1, 1, 2, dilation=2), nn.ReLU(), nn.AlphaDropout()),
            (4,),
            r"^[^\n]*'0' \(GELU\) is not supported.*\n.*'2' \(Conv1d\) has dilation.*\n.*'4' \(AlphaDropout\) is "
            r"not supported[^\n]*$",
        ),
    ],
)
def test_what_a_node_cannot_compute_is_refused(net: Any, shape: tuple[int, ...], said: str) -> None:
    with pytest.raises(gs.GossamerError, match=said):
        take(net, shape, None, "classification")


def test_the_last_activation_is_left_to_the_loss_that_has_it() -> None:
    def kinds(last: Any, task: str) -> list[str]:
        return [layer["kind"] for layer in take(nn.Sequential(nn.Linear(4, 2), last), (4,), None, task).layers()]

    assert kinds(nn.LogSoftmax(1), "classification") == kinds(nn.Sigmoid(), "multi_label") == ["dense"]
    assert kinds(nn.Sigmoid(), "regression") == ["dense", "sigmoid"]
    with pytest.raises(gs.ExperimentError, match="loss of regression"):
        kinds(nn.Softmax(1), "regression")
    with pytest.raises(gs.GossamerError, match="ordered differently from its input"):
        take(nn.Sequential(nn.Flatten(), nn.Linear(8, 8)), (2, 2, 2), None, "autoencoder")


def test_untrained_statistics_are_warned_of(capsys: pytest.CaptureFixture[str]) -> None:
    take(pretrained(signal()), (3, 21), None, "classification", "fold")
    assert not capsys.readouterr().err
    take(signal(), (3, 21), None, "classification")
    assert mentions(capsys.readouterr().err, "normalization '7' has", "no data")  # the one without a scale and offset


def test_nodes_train_only_the_head_of_a_pretrained_module(tmp_path: Path) -> None:
    net = pretrained(residual()).requires_grad_(False)
    net.out.requires_grad_(True)
    data = {"x": RANDOM.normal(size=(24, 2, 7, 9)).astype(np.float32), "y": np.arange(24) % 3}
    run = gs.run({**OTHERS, "data": data, "model": net}, out=tmp_path / "run")
    assert run.experiment.train.trainable == ("out",)
