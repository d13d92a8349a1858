"""Compare one training step of a node with PyTorch's, to find what a trace does not show, such as hooks."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from typing import Any, Final

import numpy as np
import torch
from numpy.typing import NDArray

from gossamer.models._frameworks.steps import F32, Step, Taken, differs
from gossamer.spec.constants import Task
from gossamer.spec.nn import Model, Network, activations, train_batch

_SAMPLES: Final = 4
# Rounding can tip a ReLU or a maximum, which changes single terms of a gradient entirely.
_GRADIENT_TOLERANCE: Final = 0.1
_LEFT_OUT: Final = ("softmax", "log_softmax", "dropout", "dropout1d", "dropout2d")


class _WithoutDropout(torch.overrides.TorchFunctionMode):  # type: ignore[misc]
    """Skip dropout, whose draws differ on nodes, and the final softmax, which nodes leave to the loss."""

    def __torch_function__(self, func: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        kwargs = kwargs or {}
        if getattr(func, "__name__", "") in _LEFT_OUT:
            return args[0] if args else kwargs["input"]
        return func(*args, **kwargs)


def differences(module: Any, taken: Taken, inputs: NDArray[np.int64], outputs: NDArray[np.int64]) -> Iterator[str]:
    """Say what nodes compute differently. The caller restores the module's modes.

    `inputs` and `outputs` have the shapes of one sample in PyTorch, and hold the places of its numbers on a node.
    """
    model = taken.model()
    model = replace(model, task=Task.REGRESSION, constants=(0.0,) * (1 + model.classes) + (1.0,) * model.classes)
    network, flat = Network(model, model.part(taken.weights, True)), model.part(taken.weights, False)[:, None]
    draw = np.random.default_rng(0)
    x, targets = (draw.standard_normal((size, _SAMPLES, 1), np.float32) for size in (inputs.size, outputs.size))

    def as_tensor(values: F32, places: NDArray[np.int64]) -> torch.Tensor:
        return torch.from_numpy(np.ascontiguousarray(values[..., 0].T[:, places])).to(next(module.parameters()))

    with _observed(module.eval()) as seen, torch.no_grad():
        result = module(as_tensor(x, inputs))
        wrong = _first_wrong_output(taken, activations(network, flat, x), seen, result, outputs)
    if wrong or not model.trainable:
        yield from [wrong] if wrong else []
        return
    module.train()
    folded = {id(norm.mean.tensor) for step in taken.steps for norm in step.folded}
    for part in module.modules():
        part.training = folded.isdisjoint(map(id, part.buffers(recurse=False)))
    trained = train_batch(network, flat, x, targets)
    with _observed(module) as seen, torch.enable_grad():
        result = module(as_tensor(x, inputs))
        if wrong := _first_wrong_output(taken, trained.values, seen, result, outputs):
            yield f"in training, {wrong}"
            return
        loss = torch.nn.functional.mse_loss(result, as_tensor(targets, outputs))
        learning = [tensor for tensor in module.parameters() if tensor.requires_grad]
        found = torch.autograd.grad(loss, learning, allow_unused=True) if loss.requires_grad else [None] * len(learning)
    expected = {id(tensor): _array(g) for tensor, g in zip(learning, found, strict=True) if g is not None}
    yield from _wrong_gradients(taken, model, trained.gradient[:, 0], expected)


@contextmanager
def _observed(module: Any) -> Iterator[dict[int, F32]]:
    """Collect the output of each part under the ids of its tensors, and restore the buffers and the random state."""
    seen: dict[int, F32] = {}

    def note(part: Any, given: Any, output: Any) -> None:
        if isinstance(output, torch.Tensor) and type(part).__module__.startswith("torch.nn"):
            tensors = (getattr(part, name, None) for name in ("weight", "running_mean"))
            seen.update({id(tensor): _array(output) for tensor in tensors if tensor is not None})

    with ExitStack() as stack, torch.random.fork_rng(devices=[]), _WithoutDropout():
        for buffer in module.buffers():
            stack.callback(buffer.data.copy_, buffer.detach().clone())
        for part in module.modules():
            stack.enter_context(part.register_forward_hook(note))
        yield seen


def _array(tensor: torch.Tensor) -> F32:
    return np.array(tensor.detach().cpu().float().numpy())


def _first_wrong_output(
    taken: Taken, values: list[F32], seen: dict[int, F32], result: Any, outputs: NDArray[np.int64]
) -> str | None:
    for step, value in zip(taken.steps, values[1:], strict=True):
        norm = step.folded[-1] if step.folded else step.norm
        held = norm.mean if norm else step.w
        if held and (expected := seen.get(id(held.tensor))) is not None:
            expected = expected.clip(0) if "activation" in step.options else expected
            if differs(np.sort(value, axis=None), np.sort(expected, axis=None)):  # sorted, because the layouts differ
                return f"layer {step.name!r} is the first whose output differs"
    ours = values[-1].reshape(-1, _SAMPLES).T[:, outputs]
    return None if isinstance(result, torch.Tensor) and not differs(ours, _array(result)) else "the outputs differ"


def _wrong_gradients(taken: Taken, model: Model, gradient: F32, expected: dict[int, F32]) -> Iterator[str]:
    """Name the tensors that only one side trains or, without those, the highest one whose gradient differs."""
    one_sided = [
        f"the {part} of layer {step.name!r} learns {'on nodes only' if step.trainable else 'in PyTorch only'}"
        for step in taken.steps
        for part, held in zip(("weight", "bias"), step.learned, strict=True)
        if held and step.trainable != (id(held.tensor) in expected)
    ]
    yield from one_sided
    floor = 1e-3 * float(np.linalg.norm(gradient))  # A bias before a normalization has only rounding errors.
    for block in () if one_sided else reversed(model.trainable):
        step = taken.steps[block.layer]
        parts = np.split(gradient[block.at : block.at + block.size], [block.weights])
        for held, ours in zip(step.learned, parts, strict=True):
            if held:
                own = held.restored(_before_folding(step, ours.reshape(block.outputs, -1)))
                if differs(own, expected[id(held.tensor)], _GRADIENT_TOLERANCE, floor):
                    yield f"layer {step.name!r} gets another gradient"
                    return


def _before_folding(step: Step, gradient: F32) -> F32:
    for norm in step.folded:
        gradient = gradient * norm.factor[:, None].astype(np.float32)
    return gradient[:, 0] if step.norm else gradient
