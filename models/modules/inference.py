"""Answer the questions of `Inference` and `load_into` for a job that PyTorch computes."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import numpy as np
import torch
from numpy.typing import NDArray

from gossamer.errors import GossamerError
from gossamer.experiment import Experiment
from gossamer.experiment.module_section import modules_of
from gossamer.job import Job
from gossamer.models.modules.architectures import slots_in
from gossamer.models.modules.devices import repeatable
from gossamer.models.modules.learner import Task
from gossamer.models.modules.probing import tensors_of
from gossamer.spec.nn import F32

Nodes = Sequence[int | None]


def outputs(job: Job, x: F32, flat: F32, nodes: Nodes) -> F32:
    """Return the outputs [M, n, C] of weights [P, M] for features as the model sees them."""
    learner = job.learner
    if not len(x):
        return np.zeros((len(nodes), 0, job.task.outputs), np.float32)
    tasks = [Task(node, flat[:, at]) for at, node in enumerate(nodes)]
    with repeatable(learner.device, torch.get_num_threads()):
        return np.stack(learner.outputs(tasks, torch.tensor(x, device=learner.device)))


def gradient(job: Job, x: F32, y: NDArray[Any], flat: F32, nodes: Nodes) -> F32:
    """Return the gradients [P, M] of the task's loss."""
    with repeatable(job.learner.device, torch.get_num_threads()):
        return np.stack([job.learner.gradient(Task(node, flat[:, at]), x, y) for at, node in enumerate(nodes)], axis=1)


def load_into(model: Any, experiment: Experiment, weights: F32, node: int | None) -> None:
    """Give a module a node's weights [P], and the frozen parameters that it had. Raises GossamerError."""
    assert experiment.model.layout is not None
    if not isinstance(model, torch.nn.Module):
        raise GossamerError(f"is a {type(model).__name__}", "model", "give a PyTorch module like that of the run")
    if node is None and experiment.model.layout.is_mixed:
        raise GossamerError("the nodes have different architectures", "load_into", "name one with node=...")
    tensors, vectors = tensors_of(model), np.ascontiguousarray(weights)[None]
    slots = slots_in(model, experiment, node or 0)
    values = {slot.name: torch.tensor(slot.view(vectors)[0]) for slot in slots}
    for slot in slots:
        if slot.role == "variance":
            values[slot.name].clamp_(min=0)
    if others := {name for name, one in tensors.items() if one.is_floating_point()} - values.keys():
        modules = modules_of(experiment)
        original = tensors_of(modules[(node or 0) if len(modules) > 1 else 0])
        if wrong := sorted(
            name for name in others if name not in original or original[name].shape != tensors[name].shape
        ):
            raise GossamerError(f"has the tensor {wrong[0]!r}, unlike the run's", "model", "give the same architecture")
        values |= {name: original[name] for name in others}
    with torch.no_grad():
        for name, value in values.items():
            tensors[name].copy_(value)
