"""Compute the outputs, gradients and local steps of a job's nodes with PyTorch, many nodes at a time."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any, Final, Protocol

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor
from torch.nn import functional

from gossamer.errors import RunError
from gossamer.job import Job
from gossamer.models.modules.architectures import Architecture, architectures_of
from gossamer.models.modules.devices import choose_device, seed_device
from gossamer.models.modules.from_layers import Layers
from gossamer.models.modules.groups import Group, Single, pack
from gossamer.models.modules.optimizer import Descent
from gossamer.models.modules.samples import Samples
from gossamer.spec.nn import F32, Dropout
from gossamer.spec.settings import Settings
from gossamer.util.user_code import reporting_errors

_PRODUCTS_PER_THREAD: Final = 10**7  # in a forward pass


@dataclass
class Task:
    """What one node asks for. Its arrays may be views of the core's memory."""

    node: int | None  # None: the weights are those of no node, such as a mean
    w: F32
    rows: NDArray[Any] | None = None  # [steps, B] in the node's shard
    round: int = 0
    step: int = 0
    rate: float = 0.0
    state: F32 | None = None  # the optimizer's
    # It replaces a batch's outputs by the gradient of the loss, and returns the loss.
    loss_gradient: Callable[[F32], float] | None = None

    @property
    def steps(self) -> int:
        """The number of batches."""
        return 0 if self.rows is None else len(self.rows)

    @property
    def samples(self) -> int:
        """The number of samples in all batches."""
        return 0 if self.rows is None else self.rows.size


class Hooks(Protocol):
    """The methods `loss` and `predict` of the nodes' rules."""

    def __call__(self, node: int, name: str, *arguments: Any) -> Any:
        """Call one of them."""


class Learner:
    """The models of all nodes of a job. Its methods raise RunError for the errors of a user's module."""

    def __init__(self, job: Job) -> None:
        self.device = choose_device(job.experiment.train.device)
        self.hooks: Hooks | None = None  # The simulation sets this, and leaves it for later predictions.
        self._settings = Settings.from_words(job.config)
        self._task = self._settings.model.objective
        self._hook_names = job.experiment.model.rule_hooks or ()
        self._architectures = architectures_of(job, self.device)
        self.samples = Samples(job, self._settings, self.device)
        self._instances: dict[int, Single] = {}

    @property
    def has_state(self) -> bool:
        """Whether a module keeps anything besides the weights that a checkpoint holds."""
        return any(one.probe.has_state for one in self._architectures)

    @property
    def is_mixed(self) -> bool:
        """Whether the nodes' modules differ in more than their weights."""
        return len(set(self._architectures)) > 1

    @property
    def useful_threads(self) -> int:
        """How many threads a training step can keep busy. More would only spin, which slows a busy machine down."""
        products = max(one.sizes.products for one in self._architectures)
        return max(1, self._settings.batch * products // _PRODUCTS_PER_THREAD)

    @property
    def has_run(self) -> bool:
        """Whether a simulation has left the state of its nodes here."""
        return self.hooks is not None

    @property
    def products_per_sample(self) -> int:
        """About how many multiplications the largest module needs for one sample."""
        return max(one.sizes.products + one.sizes.activations for one in set(self._architectures))

    def start(self) -> None:
        """Forget the state of all nodes' modules."""
        self._instances = {}

    def shard(self, node: int, count: int) -> tuple[Tensor, Tensor]:
        """Return the first so many of a node's training samples, as `loss` gets them."""
        x, y = self.samples.take(self.samples.training_rows(node)[:count])
        samples = self._architectures[node].form.of(x)
        return samples, self.samples.targets_of_rules(samples, y)

    def _rows(self, tasks: Sequence[Task]) -> Tensor:
        return self.samples.rows([task.node for task in tasks], [task.rows for task in tasks])

    # --- groups ------------------------------------------------------------------------------------------------------

    def instance(self, node: int | None) -> Single:
        """Return the module that computes one node by itself."""
        architecture = self._architecture(node)
        if node is None or not architecture.is_by_node:
            return architecture.single
        if node not in self._instances:
            self._instances[node] = architecture.new_single()
        instance = self._instances[node]
        if "predict" in self._hook_names and self.hooks is not None:
            instance.predict = partial(self.hooks, node, "predict")
        return instance

    def _architecture(self, node: int | None) -> Architecture:
        if node is None and self.is_mixed:
            raise ValueError("nodes have different modules, so say with `node` whose weights these are")
        return self._architectures[node or 0]

    def _groups(
        self, tasks: Sequence[Task], samples: int, *, is_training: bool, is_apart: bool = False
    ) -> Iterator[tuple[Architecture, Group, list[int], F32]]:
        """Yield loaded groups, the places of their tasks, and their weights [n, P]. Longer tasks come first in each."""
        places: dict[Architecture, list[int]] = defaultdict(list)
        for at in sorted(range(len(tasks)), key=lambda at: -tasks[at].steps):
            places[self._architecture(tasks[at].node)].append(at)
        for architecture, own in places.items():
            is_alone = is_apart and architecture.probe.is_random
            size = 1 if is_alone else architecture.nodes_at_once(len(own), samples, is_training=is_training)
            for first in range(0, len(own), size):
                some = own[first : first + size]
                group = (len(some) > 1 and architecture.batch) or self.instance(tasks[some[0]].node)
                group.load(vectors := np.stack([tasks[at].w for at in some]))
                group.set_training(is_training)
                yield architecture, group, some, vectors

    def _forward(
        self, architecture: Architecture, group: Group, x: Tensor, extras: Sequence[Tensor] = ()
    ) -> tuple[Tensor, Sequence[Tensor]]:
        """Return the logits [k, B, C] for features [k, B, d], and the leaves of the trained tensors."""
        result, leaves = group.forward(architecture.form.of(x), extras)
        has_predict, wanted = isinstance(group, Single) and group.predict is not None, (x.shape[1], self._task.outputs)
        if result.shape[1:2] != wanted[:1] or result[0].numel() != wanted[0] * wanted[1]:
            what = f"gives the shape {list(result.shape[1:])} for {wanted[0]} samples, and not {list(wanted)}"
            raise RunError(what, "predict" if has_predict else "model.module")
        z, last = result.reshape(len(result), *wanted).float(), "" if has_predict else architecture.probe.last
        if self._task.has_classes and last.startswith("Softmax"):  # The task's loss applies these functions itself.
            z = z.clamp(min=torch.finfo(z.dtype).tiny).log()
        return torch.logit(z, 1e-7) if self._task.takes_logits and last.startswith("Sigmoid") else z, leaves

    # --- evaluation --------------------------------------------------------------------------------------------------

    def outputs(self, tasks: Sequence[Task], x: Tensor | None = None) -> list[F32]:
        """Return each task's outputs [count, C], for common features x [count, d], or else for its rows."""
        counts = [len(x) if x is not None else task.samples for task in tasks]
        found: list[F32] = [np.zeros(0, np.float32)] * len(tasks)
        with reporting_errors("model"), torch.no_grad():
            for architecture, group, places, _ in self._groups(tasks, max(counts), is_training=False):
                rows = self._rows([tasks[at] for at in places])[0] if x is None else torch.empty(0)
                count, size = max(counts[at] for at in places), architecture.samples_at_once(len(places))
                parts = []
                for first in range(0, max(count, 1), size):
                    some = slice(first, first + size)
                    features = x[None, some] if x is not None else self.samples.take(rows[:, some])[0]
                    parts.append(self._forward(architecture, group, features)[0])
                for at, own in zip(places, torch.cat(parts, 1).cpu().numpy(), strict=True):
                    found[at] = own[: counts[at]]
        return found

    # --- training ----------------------------------------------------------------------------------------------------

    def gradients(
        self, tasks: Sequence[Task], *, drops: bool = True, is_apart: bool = False
    ) -> Iterator[tuple[Task, float, F32]]:
        """Yield each task with its batch's loss and gradient [P], which has the next statistics in their places.

        With `is_apart`, a node's random numbers do not depend on the others, so that they can be drawn again.
        """
        samples = tasks[0].samples
        for architecture, group, places, vectors in self._groups(tasks, samples, is_training=drops, is_apart=is_apart):
            some = [tasks[at] for at in places]
            with reporting_errors(f"node {some[0].node}, round {some[0].round}"):
                self._seed(some[0])
                x, y = self.samples.take(self._rows(some)[0])
                losses, gradients = self._backward(architecture, group, some, x, y, 0 if drops else None)
            self._pack_gradients(group, gradients, vectors)
            yield from zip(some, losses.tolist(), vectors, strict=True)

    def gradient(self, task: Task, x: NDArray[Any], y: NDArray[Any]) -> F32:
        """Return the gradient [P] of the task's loss on some samples, in evaluation mode."""
        ((architecture, group, _, vectors),) = self._groups([task], len(x), is_training=False)
        features, targets = (torch.tensor(one, device=self.device)[None] for one in (x, y))
        with reporting_errors("model"), torch.enable_grad():
            z, leaves = self._forward(architecture, group, features)
            losses, slopes = self._task_loss(z, features, targets.long() if self._task.has_classes else targets)
            gradients = torch.autograd.grad(losses if slopes is None else z, leaves, slopes, materialize_grads=True)
        self._pack_gradients(group, gradients, vectors)
        vectors[0, self._settings.model.statistics] = 0
        return vectors[0]

    def _pack_gradients(self, group: Group, gradients: Sequence[Tensor], vectors: F32) -> None:
        if isinstance(group, Single):
            group.refresh()
        tensors = list(group.tensors)
        for at, gradient in zip(group.trained, gradients, strict=True):
            tensors[at] = gradient
        vectors[:] = 0
        pack(group.slots, tensors, vectors)

    def descend(self, tasks: Sequence[Task]) -> Iterator[tuple[Task, float]]:
        """Take all steps of each task on its `w` and `state`, and yield it with the sum of their losses."""
        for architecture, group, places, vectors in self._groups(tasks, self._settings.batch, is_training=True):
            some = [tasks[at] for at in places]
            steps, states = [task.steps for task in some], [task.state for task in some if task.state is not None]
            descent = Descent(self._settings, group, states, [task.rate for task in some], steps)
            totals = torch.zeros(len(some), device=self.device)
            with reporting_errors(f"node {some[0].node}, round {some[0].round}"):
                self._seed(some[0])
                for step, rows in enumerate(self._rows(some)):
                    busy = sum(count > step for count in steps)
                    group.set_training(True)
                    losses, gradients = self._backward(
                        architecture, group, some[:busy], *self.samples.take(rows[:busy]), step
                    )
                    totals[:busy] += losses
                    descent.step(gradients, busy)
            descent.finish()
            if isinstance(group, Single):
                group.refresh()
            pack(group.slots, group.tensors, vectors)
            for task, vector, total in zip(some, vectors, totals.tolist(), strict=True):
                task.w[:] = vector
                yield task, total

    def _seed(self, task: Task) -> None:
        key = np.random.SeedSequence([self._settings.seed, task.round, task.step, task.node or 0])
        seed_device(self.device, int(key.generate_state(1)[0]))

    def _backward(
        self, architecture: Architecture, group: Group, tasks: Sequence[Task], x: Tensor, y: Tensor, step: int | None
    ) -> tuple[Tensor, Sequence[Tensor]]:
        """Return the losses [k] and the gradients for batches [k, B, ...]. `step` counts from the tasks' own."""
        with torch.enable_grad():
            if "loss" in self._hook_names and isinstance(group, Single):
                target, slopes, leaves = self._own_loss(architecture, group, tasks[0], x[0], y[0]), None, group.leaves
                losses = target[None]
            else:
                extras = () if step is None else self._dropout_factors(group, tasks, step)
                z, leaves = self._forward(architecture, group, x, extras)
                losses, slopes = self._task_loss(z, x, y, tasks[0].loss_gradient)
                target = losses.sum() if slopes is None else z
            if not target.requires_grad:
                raise RunError("does not depend on the model's parameters", "the loss", "do not detach the outputs")
            thawed = [one for one in leaves if one.requires_grad]  # A rule may freeze some for a while.
            found = iter(torch.autograd.grad(target, thawed, slopes, materialize_grads=True))
        gradients = [next(found).to_dense() if one.requires_grad else torch.zeros_like(one) for one in leaves]
        return losses.detach(), [one[None] for one in gradients] if isinstance(group, Single) else gradients

    def _own_loss(self, architecture: Architecture, group: Single, task: Task, x: Tensor, y: Tensor) -> Tensor:
        assert self.hooks is not None and task.node is not None
        samples = architecture.form.of(x)
        loss = self.hooks(task.node, "loss", group.lend(), samples, self.samples.targets_of_rules(samples, y))
        if not isinstance(loss, Tensor) or loss.numel() != 1:
            what = f"a tensor of shape {list(loss.shape)}" if isinstance(loss, Tensor) else f"a {type(loss).__name__}"
            raise RunError(f"returns {what}", "loss", "return a tensor with one number, such as a mean")
        return loss.reshape(())

    def _dropout_factors(self, group: Group, tasks: Sequence[Task], step: int) -> list[Tensor]:
        if not isinstance(group.module, Layers) or not self._settings.model.dropout_sizes:
            return []
        steps, nodes = np.array([task.step + step for task in tasks]), np.array([task.node for task in tasks])
        draws = Dropout(self._settings.seed, tasks[0].round, steps, nodes)
        factors = group.module.dropout_factors(draws, self._settings.batch)
        return [torch.tensor(one, dtype=torch.float32, device=self.device) for one in factors]

    def _task_loss(
        self, z: Tensor, x: Tensor, y: Tensor, loss_gradient: Callable[[F32], float] | None = None
    ) -> tuple[Tensor, Tensor | None]:
        """Return the mean losses [k] of logits [k, B, C], and their gradient by the logits unless autograd knows it."""
        if loss_gradient is not None:
            slopes = z.detach().cpu().numpy().copy()
            return z.new_tensor([loss_gradient(slopes)]), torch.from_numpy(slopes).to(self.device)
        if self._task.has_classes:
            return functional.cross_entropy(z.flatten(0, 1), y.flatten(), reduction="none").view_as(y).mean(1), None
        logits, targets = (one.detach().cpu().numpy().T for one in (z, y if self._task.has_targets else x))
        with np.errstate(all="ignore"):
            losses, slopes = self._task.gradient(logits, targets, np.float32(1) / np.float32(z.shape[1]))
        return z.new_tensor(losses.mean(axis=0)), z.new_tensor(slopes.T)
