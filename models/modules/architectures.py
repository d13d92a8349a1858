"""Prepare the modules of a job for computing, and decide how many nodes are computed in one call."""

from __future__ import annotations

from functools import cached_property
from typing import Any, Final

import numpy as np
import torch
from torch import Tensor, nn

from gossamer.errors import RunError
from gossamer.experiment import Experiment
from gossamer.experiment.module_section import modules_of
from gossamer.job import Job
from gossamer.models.modules.describing import PROBED_SAMPLES, Form, probed
from gossamer.models.modules.from_layers import Layers
from gossamer.models.modules.groups import Batch, Group, Single, pack, trial
from gossamer.models.modules.operations import BATCHED_CHANNELS_LAST, CHANNELS_LAST, Replacements
from gossamer.models.modules.placing import Slot, slots_of
from gossamer.models.modules.probing import copy_of, tensors_of
from gossamer.models.modules.samples import as_seen
from gossamer.models.modules.sizes import Sizes, sizes_of
from gossamer.spec.nn import F32
from gossamer.spec.settings import Settings

# The numbers of weights and activations in one call. On a CPU, they should stay in the cache.
_CPU_NUMBERS: Final = 2**22
_ACCELERATOR_NUMBERS: Final = 2**27
# On a CPU, a batch saves the overhead of each operation, but has slower kernels. That pays only for enough nodes, and
# if the mean tensor of one node is small. A node by itself has a fused kernel for an LSTM, and no overhead of autograd
# in evaluation.
_FEWEST_BATCHED: Final = 4
_FEWEST_EVALUATED: Final = 8
_FEWEST_WITH_LSTM: Final = 12
_SMALL_TENSOR_NUMBERS: Final = 2**15


class Architecture:
    """A module that some nodes have, with what computing it needs."""

    def __init__(self, module: nn.Module, slots: list[Slot], form: Form, job: Job, device: torch.device) -> None:
        self.slots, self.form, self._device = slots, form, device
        self._batch = job.experiment.train.batch
        hooks = job.experiment.model.rule_hooks or ()
        self._rows = as_seen(job, job.test_x[:PROBED_SAMPLES].repeat(1 + (len(job.test_x) == 1), axis=0))
        self.probe = probed(module, form, self._rows, is_lenient="predict" in hooks)
        self.is_by_node = self.probe.has_state or bool(hooks)  # Each node then has an instance of its own.
        self._first = vector_of(module, slots, job.experiment.network.parameters)
        self._original = module
        self._module = module if device.type == "cpu" else copy_of(module, set(tensors_of(module))).to(device)
        has_images, self._has_lstm = (
            any(isinstance(part, kind) for part in module.modules()) for kind in (nn.Conv2d, nn.LSTM)
        )
        self._tries_channels_last = has_images and device.type == "cpu" and not self.is_by_node

    def new_single(self) -> Single:
        """Return a new instance for one node at a time."""
        return Single(self._copy(), self.slots, self._device)

    def _copy(self) -> nn.Module:
        # `to` also puts the weights of recurrent layers into one block again, as cuDNN needs them.
        return copy_of(self._module, {slot.name for slot in self.slots}).to(self._device)

    @cached_property
    def single(self) -> Single:
        """The instance that nodes take turns with."""
        if self._tries_channels_last and not self._agrees(self._single, CHANNELS_LAST):
            self._single.replacements = {}
        return self._single

    @cached_property
    def _single(self) -> Single:
        return self.new_single()

    @cached_property
    def batch(self) -> Batch | None:
        """The instance for many nodes at once, if the module can be batched."""
        batch = Batch(self._copy(), self.slots, self._device)
        tables = [BATCHED_CHANNELS_LAST, {}] if self._tries_channels_last else [{}]
        return batch if any(self._agrees(batch, table) for table in tables) else None

    def _agrees(self, group: Group, replacements: Replacements) -> bool:
        """Give a group replacements, and tell whether it then computes what the unchanged module does."""
        expected = self._expected  # This comes first, since the group may be the one that computes it.
        group.replacements = replacements
        found = self._trial(group)
        return found is not None and expected is not None and torch.allclose(found, expected, 1e-3, 1e-4)

    @cached_property
    def _expected(self) -> Tensor | None:
        return self._trial(self._single)

    def _trial(self, group: Group) -> Tensor | None:
        return trial(group, self._first, self._samples.to(self._device, copy=True), is_random=self.probe.is_random)

    @property
    def _samples(self) -> Tensor:
        return self.form.of(torch.tensor(self._rows))

    @cached_property
    def sizes(self) -> Sizes:
        """How much the module computes. It is measured on the CPU."""
        return sizes_of(self._original, self._samples)

    def nodes_at_once(self, nodes: int, samples: int, *, is_training: bool) -> int:
        """Return how many of these nodes to compute in one call with so many samples each.

        The answer decides the results' last bits, so it does not depend on any timing.
        """
        is_cpu = self._device.type == "cpu"
        fewest = _FEWEST_WITH_LSTM if self._has_lstm else _FEWEST_BATCHED if is_training else _FEWEST_EVALUATED
        fewest = fewest if is_cpu else 2
        if self.is_by_node or self.probe.replaces_tensors or nodes < fewest:
            return 1
        if is_cpu and samples * self.sizes.activations > _SMALL_TENSOR_NUMBERS * self.sizes.tensors:
            return 1
        held = samples if is_cpu or is_training else min(samples, self._batch)  # An evaluation can take several calls.
        most = self._budget // (len(self._first) + held * self.sizes.activations)
        if most < fewest or self.batch is None:
            return 1
        return -(-nodes // -(-nodes // most))  # The calls get equal shares.

    def samples_at_once(self, nodes: int) -> int:
        """Return how many samples of so many nodes to evaluate in one call."""
        return max(self._batch, self._budget // (nodes * self.sizes.activations))

    @property
    def _budget(self) -> int:
        return _CPU_NUMBERS if self._device.type == "cpu" else _ACCELERATOR_NUMBERS


def vector_of(module: nn.Module, slots: list[Slot], parameters: int) -> F32:
    """Return a module's tensors as a node holds them, [P]."""
    tensors, vectors = tensors_of(module), np.zeros((1, parameters), np.float32)
    pack(slots, [tensors[slot.name].detach() for slot in slots], vectors)
    return vectors[0]


def slots_in(module: nn.Module, experiment: Experiment, node: int) -> list[Slot]:
    """Return where a node holds the tensors of its module. Raises RunError if the module has others."""
    assert experiment.model.layout is not None
    shapes = {name: tensor.shape for name, tensor in tensors_of(module).items()}
    try:
        return slots_of(experiment.model.layout.placed_layers(node), shapes)
    except ValueError as error:
        raise RunError(f"is not that of the experiment: {error}", "model", "give the same architecture") from None


def first_weights(experiment: Experiment) -> tuple[F32, F32 | None]:
    """Return the weights [P] of `model.module`, and those of each node [P, N] if they differ. Raises RunError."""
    modules, count = modules_of(experiment)[: experiment.experiment.nodes], experiment.network.parameters
    vectors = [vector_of(module, slots_in(module, experiment, node), count) for node, module in enumerate(modules)]
    is_common = all(np.array_equal(vector, vectors[0]) for vector in vectors[1:])
    return vectors[0], None if is_common else np.stack(vectors, axis=1)


def architectures_of(job: Job, device: torch.device) -> list[Architecture]:
    """Return each node's architecture. Nodes whose modules differ only in their weights share one. Raises RunError."""
    experiment, nodes = job.experiment, job.experiment.experiment.nodes
    if (layout := experiment.model.layout) is None:
        settings = Settings.from_words(job.config)
        model = settings.model
        layers = Layers(model, model.joined(*model.start(settings.seed, settings.init, job.given)))
        form = Form((model.input.numbers,), "float32", channels_last=False)
        return [Architecture(layers, layers.slots(model.trainable), form, job, device)] * nodes
    form = Form(layout.shape, layout.dtype, layout.channels_last)
    known: dict[Any, Architecture] = {}
    found = []
    for node, module in enumerate(modules_of(experiment)[:nodes]):
        slots = slots_in(module, experiment, node)
        if (key := _fingerprint(module, slots)) not in known:
            known[key] = Architecture(module, slots, form, job, device)
        found.append(known[key])
    return found * nodes if len(found) == 1 else found


def _fingerprint(module: nn.Module, slots: list[Slot]) -> tuple[Any, ...]:
    """Return what decides a module's results besides the tensors in its slots."""

    def described(value: Any) -> Any:
        if isinstance(value, Tensor | np.ndarray):
            return hash(np.asarray(value.detach() if isinstance(value, Tensor) else value).tobytes())
        if isinstance(value, dict | list | tuple):
            return tuple(map(described, value.values() if isinstance(value, dict) else value))
        return type(value) if isinstance(value, nn.Module) else repr(value)

    held = {slot.name for slot in slots}
    constants = [tensor for name, tensor in tensors_of(module).items() if name not in held]
    attributes = [
        (type(part), [value for key, value in vars(part).items() if not key.startswith(_OF_TENSORS)])
        for part in module.modules()
    ]
    return tuple(slots), described(constants), described(attributes)


_OF_TENSORS: Final = ("_parameters", "_buffers", "_flat_weight")
