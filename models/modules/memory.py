"""Estimate the memory that the engine `torch` needs on the PC beside the nodes of the firmware core.

The constants are fitted to peaks that benchmarks/memory_estimates.py measures on a CPU.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Final

import numpy as np
import torch
from torch import nn

from gossamer.experiment import Experiment
from gossamer.experiment.module_layout import ModuleLayout
from gossamer.experiment.module_section import modules_of
from gossamer.models.modules.architectures import _ACCELERATOR_NUMBERS, _CPU_NUMBERS, _FEWEST_BATCHED
from gossamer.models.modules.describing import PROBED_SAMPLES, Form, probed
from gossamer.models.modules.devices import choose_device
from gossamer.models.modules.sizes import sizes_of

_FIRST_USE_BYTES: Final = 25e6  # PyTorch loads its kernels when they are first called.
_BATCHING_BYTES: Final = 35e6  # `vmap` loads more, and evaluation fills the budget of a call.
_SUBMODULE_BYTES: Final = 4000  # The Python objects of one submodule in a node's instance.
_WEIGHT_COPIES: Final = 7  # A group's vectors, tensors, gradients and optimizer, and the instances that probe a module.
_ACTIVATION_COPIES: Final = 2.5  # What the backward pass keeps, and its gradients.
_HOST_COPIES: Final = 3  # The vectors on their way to an accelerator and back.


@dataclass(frozen=True)
class _Sizes:
    """The sizes of the largest of an experiment's models."""

    activations: float  # The numbers that training holds for one sample.
    submodules: int
    has_state: bool


_MEASURED: Final[dict[Any, _Sizes]] = {}  # A study asks for each of its trials.


def torch_bytes(experiment: Experiment, nodes: int) -> float:
    """Return the bytes for so many nodes, without those of importing PyTorch. Raises GossamerError."""
    sizes, parameters = _sizes_of(experiment), experiment.network.parameters
    is_cpu = choose_device(experiment.train.device).type == "cpu"
    is_by_node = sizes.has_state or experiment.model.rule_hooks is not None
    activations = experiment.train.batch * sizes.activations
    most = 1 if is_by_node else (_CPU_NUMBERS if is_cpu else _ACCELERATOR_NUMBERS) // (parameters + activations)
    member = _WEIGHT_COPIES * parameters + _ACTIVATION_COPIES * activations if is_cpu else _HOST_COPIES * parameters
    instance_bytes = _SUBMODULE_BYTES * sizes.submodules + (4 * parameters if is_cpu else 0)
    members = max(1, min(nodes, most))
    group_bytes = 4 * member * members + (_BATCHING_BYTES if members > _FEWEST_BATCHED else 0)
    return _FIRST_USE_BYTES + group_bytes + (nodes * instance_bytes if is_by_node else 0)


def _sizes_of(experiment: Experiment) -> _Sizes:
    model = experiment.model
    if model.layout is None:
        return _Sizes(sum(shape.numbers for shape in experiment.network.shapes), 1, has_state=False)
    if (key := (model.hash, model.layout)) not in _MEASURED:
        _MEASURED[key] = _measured(modules_of(experiment), model.layout)
    return _MEASURED[key]


def _measured(modules: Sequence[nn.Module], layout: ModuleLayout) -> _Sizes:
    form = Form(layout.shape, layout.dtype, layout.channels_last)
    rows = np.zeros((PROBED_SAMPLES, layout.input.numbers), np.float32)
    x = form.of(torch.from_numpy(rows))
    distinct = {repr(module): module for module in modules}.values()
    return _Sizes(
        activations=max(sizes_of(module, x).activations for module in distinct),
        submodules=max(len(list(module.modules())) for module in distinct),
        has_state=any(probed(module, form, rows, is_lenient=True).has_state for module in distinct),
    )
