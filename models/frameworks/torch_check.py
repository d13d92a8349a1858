"""Compare one training step of a node with PyTorch's, to find what a trace does not show, such as hooks."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any, Final

import numpy as np
import torch
from numpy.typing import NDArray

from gossamer.models.frameworks.comparing import (
    Probe,
    confirmed,
    first_wrong_layer,
    refuse_other_outputs,
    wrong_gradients,
)
from gossamer.models.frameworks.steps import F32, Taken, differs
from gossamer.spec.nn import activations
from gossamer.spec.nn.train import train_batch

_LEFT_OUT: Final = ("softmax", "log_softmax", "dropout", "dropout1d", "dropout2d")


class _WithoutDropout(torch.overrides.TorchFunctionMode):
    """Skip dropout, whose draws differ on nodes, and the final softmax, which nodes leave to the loss."""

    has_skipped_dropout = False

    def __torch_function__(self, func: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        kwargs = kwargs or {}
        if getattr(func, "__name__", "") in _LEFT_OUT:
            self.has_skipped_dropout |= bool(kwargs.get("training") and kwargs.get("p"))
            return args[0] if args else kwargs["input"]
        return func(*args, **kwargs)


def check_outputs(module: Any, taken: Taken, inputs: NDArray[np.int64], outputs: NDArray[np.int64]) -> None:
    """Raise GossamerError if nodes would predict something else. The arguments are those of `differences`."""
    if all(tensor.element_size() >= 4 for tensor in module.parameters()):  # 16 bits can round beyond the tolerance.
        fix = "remove hooks, pruning, weight norms and `if self.training`, and pass training=self.training to dropout"
        refuse_other_outputs(taken, lambda probe: _evaluate(module, taken, probe, inputs, outputs), "PyTorch", fix)


def differences(module: Any, taken: Taken, inputs: NDArray[np.int64], outputs: NDArray[np.int64]) -> list[str]:
    """Say what nodes compute differently. The caller restores the module's modes.

    `inputs` and `outputs` have the shapes of one sample in PyTorch, and hold the places of its numbers on a node.
    """
    return confirmed(taken, lambda probe: _compare(module, taken, probe, inputs, outputs))


def _evaluate(
    module: Any, taken: Taken, probe: Probe, inputs: NDArray[np.int64], outputs: NDArray[np.int64]
) -> Iterator[str]:
    with _observed(module.eval()) as seen, torch.no_grad(), _WithoutDropout() as mode:
        result = module(_as_tensor(module, probe.x, inputs))
        wrong = _first_wrong_output(taken, activations(probe.network, probe.weights, probe.x), seen, result, outputs)
    if mode.has_skipped_dropout:
        yield "it applies dropout in evaluation too, which nodes do not"
    if wrong:
        yield wrong


def _as_tensor(module: Any, values: F32, places: NDArray[np.int64]) -> torch.Tensor:
    return torch.from_numpy(np.ascontiguousarray(values[..., 0].T[:, places])).to(next(module.parameters()))


def _compare(
    module: Any, taken: Taken, probe: Probe, inputs: NDArray[np.int64], outputs: NDArray[np.int64]
) -> Iterator[str]:
    model, network, flat, x, targets = probe.model, probe.network, probe.weights, probe.x, probe.targets
    if (wrong_outputs := list(_evaluate(module, taken, probe, inputs, outputs))) or not model.trainable:
        yield from wrong_outputs
        return
    module.train()
    folded = {id(norm.mean.tensor) for step in taken.steps for norm in step.folded}
    for part in module.modules():
        part.training = folded.isdisjoint(map(id, part.buffers(recurse=False)))
    trained = train_batch(network, flat, x, targets)
    with _observed(module) as seen, torch.enable_grad(), _WithoutDropout():
        result = module(_as_tensor(module, x, inputs))
        if wrong := _first_wrong_output(taken, trained.values, seen, result, outputs):
            yield f"in training, {wrong}"
            return
        loss = torch.nn.functional.mse_loss(result, _as_tensor(module, targets, outputs))
        learning = [tensor for tensor in module.parameters() if tensor.requires_grad]
        found = torch.autograd.grad(loss, learning, allow_unused=True) if loss.requires_grad else [None] * len(learning)
    expected = {id(tensor): _array(g) for tensor, g in zip(learning, found, strict=True) if g is not None}
    yield from wrong_gradients(taken, model, trained.gradient[:, 0], expected, "PyTorch")


@contextmanager
def _observed(module: Any) -> Iterator[dict[int, F32]]:
    """Collect the output of each part under the ids of its tensors, and restore the buffers and the random state."""
    seen: dict[int, F32] = {}

    def note(part: Any, given: Any, output: Any) -> None:
        if isinstance(output, torch.Tensor) and type(part).__module__.startswith("torch.nn"):
            tensors = (getattr(part, name, None) for name in ("weight", "running_mean"))
            seen.update({id(tensor): _array(output) for tensor in tensors if tensor is not None})

    with ExitStack() as stack, torch.random.fork_rng(devices=[]):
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
    if wrong := first_wrong_layer(taken, values, seen):
        return wrong
    ours = values[-1].reshape(outputs.size, -1).T[:, outputs]
    return None if isinstance(result, torch.Tensor) and not differs(ours, _array(result)) else "the outputs differ"
