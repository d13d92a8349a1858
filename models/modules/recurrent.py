"""Compute PyTorch's recurrent layers step by step from plain operations, which `vmap` can batch over nodes."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, Final

import torch
from torch import Tensor
from torch.nn import functional

from gossamer.models.modules.operations import Replacements

State = tuple[Tensor, ...]  # Each is [features, B], so that a gate is one block of memory.
Cell = Callable[[Tensor, Tensor, State], State]  # It gets the projections of the input and of the last output.


def _gru(seen: Tensor, fed_back: Tensor, state: State) -> State:
    size = len(state[0])
    (gates, new), (more_gates, more_new) = seen.split(2 * size), fed_back.split(2 * size)
    reset, update = torch.sigmoid(gates + more_gates).chunk(2)
    candidate = torch.tanh(new + reset * more_new)
    return (candidate + update * (state[0] - candidate),)


def _lstm(seen: Tensor, fed_back: Tensor, state: State) -> State:
    entering, forgetting, candidate, leaving = (seen + fed_back).chunk(4)
    memory = torch.sigmoid(forgetting) * state[1] + torch.sigmoid(entering) * torch.tanh(candidate)
    return torch.sigmoid(leaving) * torch.tanh(memory), memory


_CELLS: Final[dict[Any, Cell]] = {
    torch.gru: _gru,
    torch.lstm: _lstm,
    torch.rnn_tanh: lambda seen, fed_back, state: (torch.tanh(seen + fed_back),),
    torch.rnn_relu: lambda seen, fed_back, state: (torch.relu(seen + fed_back),),
}


def _layers(
    cell: Cell,
    x: Tensor,
    first: Tensor | Sequence[Tensor],
    parameters: Sequence[Tensor],
    has_bias: bool,
    layers: int,
    dropout: float,
    is_training: bool,
    is_bidirectional: bool,
    is_batch_first: bool,
) -> tuple[Tensor, ...]:
    """Do what `torch.gru` and its siblings do, with their arguments."""
    firsts = (first,) if isinstance(first, Tensor) else tuple(first)
    directions, each = 1 + is_bidirectional, 4 if has_bias else 2
    if len(parameters) != layers * directions * each:
        raise NotImplementedError("a projection of the output")
    x, lasts = x.transpose(0, 1) if is_batch_first else x, []
    for layer in range(layers):
        outputs = []
        for at in range(layer * directions, (layer + 1) * directions):
            own = (*parameters[at * each : (at + 1) * each], None, None)[:4]
            output, last = _sweep(cell, x, tuple(one[at] for one in firsts), own, is_reversed=at % directions == 1)
            outputs.append(output)
            lasts.append(last)
        x = torch.cat(outputs, -1) if is_bidirectional else outputs[0]
        x = functional.dropout(x, dropout, is_training) if dropout and layer < layers - 1 else x
    return x.transpose(0, 1) if is_batch_first else x, *map(torch.stack, zip(*lasts, strict=True))


def _sweep(cell: Cell, x: Tensor, state: State, own: Sequence[Any], *, is_reversed: bool) -> tuple[Tensor, State]:
    """Run one direction of one layer over x [T, B, features]."""
    weight, fed_back_weight, bias, fed_back_bias = own
    steps, outputs, state = x.mT.contiguous().unbind(), [], tuple(one.T for one in state)
    project, feed_back = (_projection(*pair, x.shape[1]) for pair in ((weight, bias), (fed_back_weight, fed_back_bias)))
    for step in reversed(steps) if is_reversed else steps:
        state = cell(project(step), feed_back(state[0]), state)
        outputs.append(state[0])
    return torch.stack(outputs[::-1] if is_reversed else outputs).mT, tuple(one.T for one in state)


def _projection(weight: Tensor, bias: Tensor | None, samples: int) -> Callable[[Tensor], Tensor]:
    if bias is None:
        return weight.mm
    columns = bias[:, None].expand(-1, samples).contiguous()
    return lambda x: weight.mm(x).add_(columns)


# Packed sequences and projections raise.
UNROLLED: Final[Replacements] = {function: partial(_layers, cell) for function, cell in _CELLS.items()}
