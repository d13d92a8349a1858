"""Run a workload with all nodes batched in PyTorch, and print the result as JSON. See `batched.py`.

A perceptron's gradient is written by hand as batched matrix products, which beat autograd and `torch.compile`. A CNN
is either one grouped convolution for all nodes, or matrix products under `torch.compile`, which needs a C++ compiler.
The forms also differ in how many nodes they train at once: fewer fit the cache.
"""

from __future__ import annotations

import shutil
from collections.abc import Callable
from functools import partial

import batched
import torch
from torch import Tensor
from torch.nn import functional

PERCEPTRON_GROUPS = (10, 25, 100)
COMPILED_GROUP = 25  # Each size compiles for many seconds, and groups of 10 and 100 were slower.
Weights = list[Tensor]
# Both take the weights of some nodes, and their samples [nodes, samples, features].
Logits = Callable[[Weights, Tensor], Tensor]  # It returns [nodes, classes, samples].
Step = Callable[[Weights, Tensor, Tensor], None]  # It also takes one-hot labels, and changes the weights in place.


class Grouped:
    """Train `group` nodes at once."""

    def __init__(self, work: batched.Work, logits: Logits, step: Step, group: int) -> None:
        self._work = work
        self._logits = logits
        self._step = step
        self._weights = [torch.tensor(array) for array in work.weights]
        self._data = torch.tensor(work.x), torch.tensor(work.one_hot)
        self._peers = torch.tensor(work.peers)
        self._groups = [
            ([array[first : first + group].detach() for array in self._weights], rows.permute(0, 2, 1, 3).contiguous())
            for first, rows in zip(range(0, work.nodes, group), torch.tensor(work.batches).split(group, 1), strict=True)
        ]

    def round(self, number: int) -> None:
        """Train and merge."""
        for weights, batches in self._groups:
            for rows in batches[number]:
                self._step(weights, *(data.index_select(0, rows.view(-1)).view(*rows.shape, -1) for data in self._data))
        for array in self._weights:
            trained = array.clone()
            for peers in self._peers:
                array.add_(trained.index_select(0, peers))
            array.mul_(1 / (1 + len(self._peers)))

    def test_logits(self) -> Tensor:
        """Return the logits [nodes, classes, test samples]."""
        return self._logits(self._weights, torch.tensor(self._work.test_x).expand(self._work.nodes, -1, -1))


def perceptron_logits(weights: Weights, x: Tensor) -> Tensor:
    """Compute a perceptron with one hidden layer."""
    first, first_bias, last, last_bias = weights
    return torch.baddbmm(last_bias, last, torch.baddbmm(first_bias, first, x.mT).relu())


def perceptron_step(lr: float, weights: Weights, x: Tensor, one_hot: Tensor) -> None:
    """Take a step of SGD without autograd."""
    first, first_bias, last, last_bias = weights
    hidden = torch.baddbmm(first_bias, first, x.mT).relu_()
    last_change = torch.baddbmm(last_bias, last, hidden).softmax(1).sub_(one_hot.mT).mul_(-lr / x.shape[1])
    first_change = torch.bmm(last.mT, last_change).mul_(hidden.sign())
    last.baddbmm_(last_change, hidden.mT)
    last_bias.add_(last_change.sum(2, keepdim=True))
    first.baddbmm_(first_change, x)
    first_bias.add_(first_change.sum(2, keepdim=True))


def cnn_as_groups(side: int, weights: Weights, x: Tensor) -> Tensor:
    """Compute a CNN with each node as one group of a convolution, in the memory format `channels_last`."""
    nodes, samples, _ = x.shape
    x = x.permute(1, 2, 0).contiguous().view(samples, side, side, nodes).permute(0, 3, 1, 2)
    for matrix, bias in zip(weights[:-2:2], weights[1:-2:2], strict=True):
        kernels = matrix.view(bias.numel(), 3, 3, -1).permute(0, 3, 1, 2)
        x = functional.max_pool2d(functional.conv2d(x, kernels, bias.flatten(), padding=1, groups=nodes), 2).relu()
    flat = x.unflatten(1, (nodes, -1)).permute(1, 3, 4, 2, 0).reshape(nodes, -1, samples)
    return torch.baddbmm(weights[-1], weights[-2], flat)


def cnn_as_products(side: int, weights: Weights, x: Tensor) -> Tensor:
    """Compute a CNN as matrix products on pictures [nodes, channels, side, side, samples]."""
    nodes, samples, _ = x.shape
    x = x.mT.reshape(nodes, 1, side, side, samples)
    for matrix, bias in zip(weights[:-2:2], weights[1:-2:2], strict=True):
        padded = functional.pad(x, (0, 0, 1, 1, 1, 1))
        patches = [padded[:, :, top : top + side, left : left + side] for top in range(3) for left in range(3)]
        sums = torch.bmm(matrix, torch.cat(patches, 1).flatten(2)).view(-1, side, side, samples)
        side //= 2
        pooled = functional.max_pool2d(sums.permute(0, 3, 1, 2), 2).permute(0, 2, 3, 1)
        x = (pooled.reshape(nodes, -1, side, side, samples) + bias[..., None, None]).relu()
    return torch.baddbmm(weights[-1], weights[-2], x.permute(0, 2, 3, 1, 4).reshape(nodes, -1, samples))


def step_of(logits: Logits, lr: float) -> Step:
    """Return a step of SGD with automatic differentiation. The nodes' losses are independent, so they can be added."""

    def loss(weights: Weights, x: Tensor, one_hot: Tensor) -> Tensor:
        return -(logits(weights, x).log_softmax(1) * one_hot.mT).sum()

    def step(weights: Weights, x: Tensor, one_hot: Tensor) -> None:
        torch._foreach_add_(weights, torch.func.grad(loss)(weights, x, one_hot), alpha=-lr / x.shape[1])

    return step


def forms_of(work: batched.Work) -> dict[str, Callable[[], batched.Form]]:
    """Return the forms by their names."""
    if not work.convolutions:
        form = partial(Grouped, work, perceptron_logits, partial(perceptron_step, work.lr))
        return {f"bmm, groups of {group}": partial(form, group) for group in PERCEPTRON_GROUPS}
    groups, products = (partial(logits, work.side) for logits in (cnn_as_groups, cnn_as_products))
    forms = {"grouped convolution": partial(Grouped, work, groups, step_of(groups, work.lr), work.nodes)}
    if shutil.which("g++"):
        step = torch.compile(step_of(products, work.lr), dynamic=False)
        forms[f"torch.compile, groups of {COMPILED_GROUP}"] = partial(Grouped, work, products, step, COMPILED_GROUP)
    return forms


if __name__ == "__main__":
    torch.set_num_threads(1)
    batched.main(torch.__version__, forms_of)
