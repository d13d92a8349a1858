"""Run workloads with all nodes batched in PyTorch. See `batched.py`.

In the forms `bmm N`, a perceptron's gradient is written by hand as batched matrix products, which beat autograd and
`torch.compile`. A CNN is one grouped convolution (`grouped N`), or matrix products under `torch.compile`, which needs a
C++ compiler (`compiled N`). N nodes train at once: fewer fit the cache. All forms average whole models. The other
merges are left to JAX, which fuses them into single loops.
"""

from __future__ import annotations

import shutil
from collections.abc import Callable
from functools import partial

import batched
import numpy as np
import torch
from torch import Tensor
from torch.nn import functional
from torch_model import Logits, Weights, cnn_as_groups, cnn_as_products, perceptron, perceptron_values

COMPILED_GROUP = 25  # Each size compiles for many seconds, and groups of 10 and 100 were slower.
TEST_CHUNK = 250  # The samples that a node tests at once.
# A step takes some nodes' weights, those at the start of the round, samples and one-hot labels. It updates in place.
Step = Callable[[Weights, Weights, Tensor, Tensor], None]


class Grouped:
    """Train `group` nodes at once. `step_for` returns the step for a group's weights, with a new optimizer."""

    def __init__(self, work: batched.Work, logits: Logits, step_for: Callable[[Weights], Step], group: int) -> None:
        self._work = work
        self._logits = logits
        self._step_for = step_for
        self._group = group
        self._data = torch.tensor(work.x), torch.tensor(work.one_hot)
        self._test_data = torch.tensor(work.test_x), torch.tensor(work.test_one_hot).argmax(1)
        self._members = torch.tensor(np.vstack([np.arange(work.nodes), work.peers]).T.copy())
        self._batches = [rows.transpose(1, 2).contiguous() for rows in torch.tensor(work.batches).split(group, 1)]

    def restart(self) -> None:
        """Give all nodes the first weights."""
        self._weights = [torch.tensor(array).repeat(self._work.nodes, 1, 1) for array in self._work.weights]
        self._groups = [(weights, self._step_for(weights)) for weights in self._split(self._group)]

    def round(self, number: int) -> None:
        """Train and merge."""
        for (weights, step), batches in zip(self._groups, self._batches, strict=True):
            start = [array.clone() for array in weights] if self._work.mu else []
            for rows in batches[number]:
                step(
                    weights, start, *(data.index_select(0, rows.view(-1)).view(*rows.shape, -1) for data in self._data)
                )
        for array in self._weights:
            self._average(array.flatten(1))

    def test(self) -> tuple[float, float]:
        """Return the mean loss and accuracy."""
        loss, correct = torch.zeros(2)
        for weights in self._split(1):
            for x, labels in zip(*(data.split(TEST_CHUNK) for data in self._test_data), strict=True):
                logits = self._logits(weights, x[None])
                loss += functional.cross_entropy(logits, labels[None], reduction="sum")
                correct += (logits.argmax(1) == labels).sum()
        count = self._work.nodes * len(self._work.test_x)
        return float(loss) / count, float(correct) / count

    def weights(self) -> batched.F32:
        """Return the weights [nodes, parameters]."""
        return np.hstack([array.flatten(1).numpy() for array in self._weights])

    def _split(self, group: int) -> list[Weights]:
        """Return views of the weights of each group of nodes."""
        return [
            [array[at : at + group].detach() for array in self._weights] for at in range(0, self._work.nodes, group)
        ]

    def _average(self, rows: Tensor) -> None:
        if self._work.merge == "full":  # All nodes get the same mean.
            rows.copy_(torch.full((1, len(rows)), 1 / len(rows)) @ rows)
        else:  # An embedding bag gathers and sums in one pass.
            torch.mul(functional.embedding_bag(self._members, rows, mode="sum"), 1 / self._members.shape[1], out=rows)


def perceptron_step_for(work: batched.Work, weights: Weights) -> Step:
    """Return a step without autograd. Plain SGD adds the products straight to the weights."""
    optimizer: torch.optim.Optimizer | None = None
    if work.optimizer == "adam":
        optimizer = torch.optim.Adam(weights, work.lr, tuple(work.betas), work.epsilon, fused=True)
    elif work.optimizer == "momentum":
        optimizer = torch.optim.SGD(weights, work.lr, work.momentum, fused=True)
    for array in weights if optimizer else ():
        array.grad = torch.empty_like(array)

    def step(weights: Weights, start: Weights, x: Tensor, one_hot: Tensor) -> None:
        *inputs, logits = perceptron_values(weights, x)
        change = logits.softmax(1).sub_(one_hot.mT).mul_((1 if optimizer else -work.lr) / x.shape[1])
        for layer in reversed(range(len(inputs))):
            matrix, bias = weights[2 * layer : 2 * layer + 2]
            below = torch.bmm(matrix.mT, change).mul_(inputs[layer].sign()) if layer else change
            if optimizer:
                torch.bmm(change, inputs[layer].mT, out=matrix.grad)
                torch.sum(change, 2, keepdim=True, out=bias.grad)
            else:
                if start:
                    matrix.lerp_(start[2 * layer], work.lr * work.mu)
                    bias.lerp_(start[2 * layer + 1], work.lr * work.mu)
                matrix.baddbmm_(change, inputs[layer].mT)
                bias.add_(change.sum(2, keepdim=True))
            change = below
        if optimizer:
            optimizer.step()

    return step


def autograd_step(logits: Logits, lr: float) -> Step:
    """Return a step of plain SGD with autograd. The nodes' losses are independent, so they can be added."""

    def loss(weights: Weights, x: Tensor, one_hot: Tensor) -> Tensor:
        return -(logits(weights, x).log_softmax(1) * one_hot.mT).sum()

    def step(weights: Weights, start: Weights, x: Tensor, one_hot: Tensor) -> None:
        torch._foreach_add_(weights, torch.func.grad(loss)(weights, x, one_hot), alpha=-lr / x.shape[1])

    return step


def forms_of(work: batched.Work) -> dict[str, Callable[[], batched.Form]]:
    """Return the forms that suit a workload, by their names."""
    if work.merge not in ("mean", "full"):
        return {}
    if work.is_perceptron:
        step_for = partial(perceptron_step_for, work)
        return {f"bmm {group}": partial(Grouped, work, perceptron, step_for, group) for group in work.groups}
    groups, products = (partial(logits, work.input, work.stages) for logits in (cnn_as_groups, cnn_as_products))
    eager = autograd_step(groups, work.lr)
    forms: dict[str, Callable[[], batched.Form]] = {
        f"grouped {group}": partial(Grouped, work, groups, lambda _: eager, group) for group in work.groups
    }
    if shutil.which("g++") and work.nodes % COMPILED_GROUP == 0 and all(layer.kind != "norm" for layer in work.layers):
        compiled = torch.compile(autograd_step(products, work.lr), dynamic=False)
        forms[f"compiled {COMPILED_GROUP}"] = partial(Grouped, work, groups, lambda _: compiled, COMPILED_GROUP)
    return forms


if __name__ == "__main__":
    torch.set_num_threads(1)
    torch.set_flush_denormal(True)  # As in XLA. Decaying moments would otherwise slow the optimizers down.
    batched.serve(torch.__version__, forms_of)
