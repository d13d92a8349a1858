"""PyTorch modules in the styles that users write."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import numpy as np
import pytest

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
