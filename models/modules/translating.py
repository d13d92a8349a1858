"""Turn a PyTorch module into the layers of nodes, or find out why that is impossible."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from itertools import permutations
from typing import Any

import numpy as np
from torch import nn

from gossamer.errors import ExperimentError, GossamerError, Problem
from gossamer.experiment._sections import ModelSection
from gossamer.models.axes import axes_contradict, positions_of
from gossamer.models.frameworks import pytorch
from gossamer.models.frameworks.steps import NormMode, Taken, first_sentence
from gossamer.models.modules.probing import copy_of
from gossamer.spec.constants import Task
from gossamer.spec.nn import faults
from gossamer.util.seeding import seeded


def take_module(
    module: nn.Module, sample: Sequence[int] | None, declared: Sequence[int] | None, task: str, batch_norm: NormMode
) -> Taken:
    """Do what `pytorch.take_for` does, without changing the module. Raises GossamerError, however tracing fails."""
    with suppress(Exception):  # Tracing may leave its proxies in a module, which could then no longer be run.
        module = _with_hooks(copy_of(module), module)
    try:
        with seeded(0):
            taken = pytorch.take_for(module, sample, declared, task, batch_norm)
    except GossamerError:
        raise
    except Exception as error:  # Running the module shows its real mistakes.
        raise GossamerError(f"cannot be traced: {first_sentence(error)}", "model") from error
    model = taken.model()
    for fault in faults(model.input, model.layers, Task.__members__.get(task.upper(), Task.CLASSIFICATION)):
        name = "" if fault.layer is None else f"layer {taken.steps[fault.layer].name!r}: "
        raise ExperimentError([Problem("", "model", f"{name}{fault.word}: {fault.what}", fault.mend)])
    return taken


def _with_hooks(copy: nn.Module, original: nn.Module) -> nn.Module:
    """Give a copy the hooks that change the original's gradients, so that comparing it with nodes finds them."""
    for new, old in zip(copy.parameters(), original.parameters(), strict=True):
        for hook in (old._backward_hooks or {}).values() if new is not old else ():
            new.register_hook(hook)
    return copy


@dataclass(frozen=True)
class Translation:
    """What stands for `model.module` if nodes can compute it."""

    options: dict[str, Any]  # of [model], except the weights
    trainable: list[str] | None
    npy: bytes  # the first weights
    warnings: tuple[str, ...]


def translate(modules: Sequence[nn.Module], model: ModelSection, axes: Sequence[int] | None, task: str) -> Translation:
    """Translate the module of a section, whose samples have these `axes` if they are known. Raises GossamerError."""
    if model.rule_hooks:
        raise GossamerError("a rule class uses the module itself")
    if len(modules) > 1:
        raise GossamerError("each node has a module of its own")
    sample = None if axes is None else tuple(axes)
    if model.input is not None:
        height, width, channels = model.input
        if sample not in ((channels, height, width), (channels, width)) or sample == model.input:
            sample = None  # The data have the channels last.
    taken = take_module(modules[0], sample, model.input, task, model.batch_norm)
    options = taken.options() | ({} if sample is None else _axes_option(taken, sample))
    return Translation(options, taken.trainable(), taken.npy(), tuple(taken.warnings))


def _axes_option(taken: Taken, sample: tuple[int, ...]) -> dict[str, str]:
    """Return `model.axes` for samples that are as the module takes them, if it is needed. Raises GossamerError."""
    moved = taken.positions(sample)
    for axes in map("".join, permutations("hwc")):
        if np.array_equal(moved, positions_of(taken.input, axes)):
            return {"axes": axes} if axes != "hwc" or axes_contradict(sample, taken.input) else {}
    raise GossamerError("it rearranges its samples by more than a transposition", None, "do that in the data")
