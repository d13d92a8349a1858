"""Prepare the modules of a job for computing, and decide how many nodes are computed in one call."""

from __future__ import annotations

from collections.abc import Iterator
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
from gossamer.models.modules.groups import Batch, Single, agrees, pack
from gossamer.models.modules.placing import Slot, slots_of
from gossamer.models.modules.probing import copy_of, tensors_of
from gossamer.spec.nn import F32
from gossamer.spec.settings import Settings

# The numbers of weights and activations in one call. On a CPU, they should stay in the cache.
_CPU_NUMBERS: Final = 2**21
_ACCELERATOR_NUMBERS: Final = 2**27
_FEWEST_BATCHED: Final = 4  # On a CPU, `vmap` costs more than it saves for fewer nodes.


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
        self._module = module if device.type == "cpu" else copy_of(module, set(tensors_of(module))).to(device)

    def new_single(self) -> Single:
        """Return a new instance for one node at a time."""
        return Single(self._copy(), self.slots, self._device)

    def _copy(self) -> nn.Module:
        return copy_of(self._module, {slot.name for slot in self.slots})

    @cached_property
    def single(self) -> Single:
        """The instance that nodes take turns with."""
        return self.new_single()

    @cached_property
    def batch(self) -> Batch | None:
        """The instance for many nodes at once, if the module can be batched."""
        batch = Batch(self._copy(), self.slots, self._device)
        with torch.random.fork_rng(devices=[]):
            return batch if agrees(batch, self.single, self._first, self._samples) else None

    @cached_property
    def _samples(self) -> Tensor:
        return self.form.of(torch.tensor(self._rows, device=self._device))

    @cached_property
    def _activations(self) -> int:
        """The numbers that the submodules give for one sample."""
        if self.probe.changed is None:
            return self._samples[0].numel()
        sizes = [self._samples.numel()]
        module = self._copy().eval()
        for part in (part for part in module.modules() if not any(True for _ in part.children())):
            part.register_forward_hook(lambda *call: sizes.extend(one.numel() for one in _tensors_in(call[-1])))
        with torch.no_grad(), torch.random.fork_rng(devices=[]):
            module(self._samples)
        return max(1, sum(sizes) // len(self._samples))

    def nodes_at_once(self, nodes: int, samples: int) -> int:
        """Return how many of these nodes to compute in one call with so many samples each.

        The answer decides the results' last bits, so it does not depend on any timing.
        """
        is_cpu = self._device.type == "cpu"
        if self.is_by_node or self.probe.replaces_tensors or nodes < (_FEWEST_BATCHED if is_cpu else 2):
            return 1
        most = self._budget // (len(self._first) + samples * self._activations)
        if most < (_FEWEST_BATCHED if is_cpu else 2) or self.batch is None:
            return 1
        return -(-nodes // -(-nodes // most))  # The calls get equal shares.

    def samples_at_once(self, nodes: int) -> int:
        """Return how many samples of so many nodes to evaluate in one call."""
        return max(self._batch, self._budget // (nodes * self._activations))

    @property
    def _budget(self) -> int:
        return _CPU_NUMBERS if self._device.type == "cpu" else _ACCELERATOR_NUMBERS


def _tensors_in(value: Any) -> Iterator[Tensor]:
    if isinstance(value, Tensor):
        yield value
    elif isinstance(value, tuple | list):
        for one in value:
            yield from _tensors_in(one)


def as_seen(job: Job, stored: Any) -> Any:
    """Scale an array or a tensor of features as nodes do (SPEC.md 3.3)."""
    floats = stored.float() if isinstance(stored, Tensor) else stored.astype(np.float32)
    scale, offset = job.config["feature_scale"], job.config["feature_offset"]
    return floats if (scale, offset) == (1, 0) else floats * scale + offset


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
