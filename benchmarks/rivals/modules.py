"""The PyTorch modules of `torch_engine.py`, none of which nodes can compute, and the size of each one's experiment."""

from __future__ import annotations

from collections.abc import Callable
from itertools import pairwise, starmap
from typing import Final, NamedTuple

import torch
from torch import Tensor, nn
from torch.nn import functional

CLASSES: Final = 6


def perceptron() -> nn.Module:
    """Return a perceptron with GELU and layer normalization."""
    return nn.Sequential(nn.Linear(64, 48), nn.GELU(), nn.LayerNorm(48), nn.Linear(48, CLASSES))


class Recurrent(nn.Module):
    """Classify a window of sensor values by the last state of a recurrent layer."""

    def __init__(self, kind: type[nn.GRU | nn.LSTM], channels: int, hidden: int) -> None:
        super().__init__()
        self.rnn, self.out = kind(channels, hidden, batch_first=True), nn.Linear(hidden, CLASSES)

    def forward(self, x: Tensor) -> Tensor:
        """Return the logits."""
        return self.out(self.rnn(x)[0][:, -1])


class Attention(nn.Module):
    """One transformer layer behind a projection or an embedding to 32 features."""

    def __init__(self, first: nn.Module) -> None:
        super().__init__()
        self.first, self.out = first, nn.Linear(32, CLASSES)
        self.block = nn.TransformerEncoderLayer(32, 4, 64, dropout=0.0, batch_first=True)

    def forward(self, x: Tensor) -> Tensor:
        """Return the logits."""
        return self.out(self.block(self.first(x)).mean(1))


class Words(nn.Module):
    """Classify a text by the mean of its words' embeddings."""

    def __init__(self) -> None:
        super().__init__()
        self.words = nn.Embedding(1000, 32)
        self.head = nn.Sequential(nn.Linear(32, 32), nn.ReLU(), nn.Linear(32, CLASSES))

    def forward(self, x: Tensor) -> Tensor:
        """Return the logits."""
        return self.head(self.words(x).mean(1))


def conv1d() -> nn.Module:
    """Return two convolutions over a window of sensor values."""
    layers = nn.Conv1d(6, 16, 5), nn.GELU(), nn.Conv1d(16, 16, 5), nn.GELU()
    return nn.Sequential(*layers, nn.Flatten(), nn.Linear(16 * 56, CLASSES))


def conv2d() -> nn.Module:
    """Return LeNet-5 with GELU."""
    layers = nn.Conv2d(1, 6, 5), nn.GELU(), nn.MaxPool2d(2), nn.Conv2d(6, 16, 5), nn.GELU(), nn.MaxPool2d(2)
    head = nn.Linear(256, 120), nn.GELU(), nn.Linear(120, 84), nn.GELU(), nn.Linear(84, CLASSES)
    return nn.Sequential(*layers, nn.Flatten(), *head)


class Residual(nn.Module):
    """A block of He et al.'s ResNet for CIFAR-10, whose shortcut subsamples and pads with zeros."""

    def __init__(self, inputs: int, outputs: int) -> None:
        super().__init__()
        self.stride, self.padding = outputs // inputs, (outputs - inputs) // 2
        first = nn.Conv2d(inputs, outputs, 3, self.stride, 1, bias=False), nn.BatchNorm2d(outputs), nn.ReLU()
        self.body = nn.Sequential(*first, nn.Conv2d(outputs, outputs, 3, 1, 1, bias=False), nn.BatchNorm2d(outputs))

    def forward(self, x: Tensor) -> Tensor:
        """Return the block's output."""
        if self.stride == 1:
            return torch.relu(self.body(x) + x)
        shortcut = functional.pad(x[:, :, ::2, ::2], (0, 0, 0, 0, self.padding, self.padding))
        return torch.relu(self.body(x) + shortcut)


def resnet20() -> nn.Module:
    """Return ResNet-20."""
    widths = [16] * 4 + [32] * 3 + [64] * 3
    first = nn.Conv2d(3, 16, 3, 1, 1, bias=False), nn.BatchNorm2d(16), nn.ReLU()
    head = nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(64, CLASSES)
    return nn.Sequential(*first, *starmap(Residual, pairwise(widths)), *head)


class Work(NamedTuple):
    """An experiment. Its samples are tokens if it has a vocabulary."""

    build: Callable[[], nn.Module]
    shape: tuple[int, ...]
    nodes: int
    rounds: int
    steps: int = 5
    batch: int = 16
    tests: int = 200
    vocabulary: int = 0
    optimizer: str = "sgd"
    lr: float = 0.05

    def module(self, seed: int) -> nn.Module:
        """Return the module with its first weights."""
        torch.manual_seed(seed)
        return self.build()


WORKS: Final = {
    "perceptron": Work(perceptron, (64,), 100, 20),
    "gru": Work(lambda: Recurrent(nn.GRU, 6, 24), (24, 6), 32, 6, lr=0.2),
    "lstm": Work(lambda: Recurrent(nn.LSTM, 9, 64), (32, 9), 16, 8, optimizer="adam", lr=0.003),
    "attention": Work(lambda: Attention(nn.Linear(6, 32)), (24, 6), 32, 6),
    "embedding": Work(Words, (20,), 50, 20, vocabulary=1000, optimizer="adam", lr=0.003),
    "tokens": Work(lambda: Attention(nn.Embedding(200, 32)), (12,), 20, 10, batch=8, vocabulary=200),
    "conv1d": Work(conv1d, (6, 64), 32, 10),
    "conv2d": Work(conv2d, (1, 28, 28), 16, 8),
    "resnet20": Work(resnet20, (3, 32, 32), 8, 2, steps=2, tests=48, lr=0.01),
}
