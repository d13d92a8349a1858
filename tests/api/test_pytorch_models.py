"""PyTorch modules as the layers of nodes. PyTorch's own forward pass is the reference."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from gossamer.api.models import take
from tests.api.torch_modules import (
    RANDOM,
    F,
    Net,
    functional,
    nn,
    one_channel,
    pretrained,
    residual,
    sequential,
    signal,
    time_first,
    torch,
)
from tests.messages import mentions
from tests.taken import OTHERS, computed


def one_relu_twice() -> Any:
    relu = nn.ReLU()
    return nn.Sequential(nn.Linear(6, 5), relu, nn.Linear(5, 5), relu, nn.Linear(5, 3))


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


def test_untrained_statistics_are_warned_of() -> None:
    assert not take(pretrained(signal()), (3, 21), None, "classification", "fold").warnings
    warnings = take(signal(), (3, 21), None, "classification").warnings
    assert mentions(warnings, "normalization '7' has", "no data")  # the one without a scale and offset


@pytest.mark.long
def test_nodes_train_only_the_head_of_a_pretrained_module(tmp_path: Path) -> None:
    net = pretrained(residual()).requires_grad_(False)
    net.out.requires_grad_(True)
    data = {"x": RANDOM.normal(size=(24, 2, 7, 9)).astype(np.float32), "y": np.arange(24) % 3}
    run = gs.run({**OTHERS, "data": data, "model": net}, out=tmp_path / "run")
    assert run.experiment.train.trainable == ("out",)
