"""Replace some of a module's operations by equivalents that are faster on many nodes, or on a CPU."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any, Final

import torch
from torch import Tensor
from torch.nn import functional
from torch.overrides import TorchFunctionMode

Replacements = Mapping[Any, Callable[..., Any]]


class Replacing(TorchFunctionMode):
    """While this is entered, a call of a function in the table goes to its replacement."""

    def __init__(self, table: Replacements) -> None:
        super().__init__()
        self._table = table

    def __torch_function__(self, func: Any, types: Any, args: Sequence[Any] = (), kwargs: Any = None) -> Any:
        return self._table.get(func, func)(*args, **(kwargs or {}))


# --- matrix products under `vmap` -------------------------------------------------------------------------------------


def _linear(input: Tensor, weight: Tensor, bias: Tensor | None = None) -> Tensor:
    """Compute one product. For a transposed input, `vmap` would copy the weights for each row."""
    if input.ndim < 3:
        return functional.linear(input, weight, bias)
    return functional.linear(input.flatten(0, -2), weight, bias).unflatten(0, input.shape[:-1])


def _attention(query: Tensor, key: Tensor, value: Tensor, *others: Any, **options: Any) -> Tensor:
    """Leave out the search for rows that are wholly masked, if there is no mask or other option."""
    if "scale" in options or any(isinstance(one, Tensor) or one for one in (*others, *options.values())):
        return functional.scaled_dot_product_attention(query, key, value, *others, **options)
    return _weights(query, key) @ value


def _weights(query: Tensor, key: Tensor) -> Tensor:
    return (query * query.shape[-1] ** -0.5 @ key.mT).softmax(-1)


def _multi_head(query: Tensor, key: Tensor, value: Tensor, *others: Any, **options: Any) -> tuple[Tensor, Any]:
    """Compute plain self-attention over [T, B, features] with fewer copies."""
    _, heads, weight, bias, key_bias, _, adds_zeros, dropout, out_weight, out_bias = others
    is_plain = query is key is value and query.ndim == 3 and weight is not None and key_bias is None and not adds_zeros
    if not is_plain or options["is_causal"] or any(isinstance(one, Tensor) for one in options.values()):
        return functional.multi_head_attention_forward(query, key, value, *others, **options)
    projected = _linear(query.transpose(0, 1), weight, bias).unflatten(-1, (3, heads, -1))
    query, key, value = projected.permute(2, 0, 3, 1, 4).contiguous().unbind()
    weights = functional.dropout(_weights(query, key), dropout, options["training"])
    result = _linear((weights @ value).transpose(1, 2).flatten(2), out_weight, out_bias).transpose(0, 1)
    if not options["need_weights"]:
        return result, None
    return result, weights.mean(1) if options["average_attn_weights"] else weights


PRODUCTS: Final[Replacements] = {
    functional.linear: _linear,
    functional.scaled_dot_product_attention: _attention,
    functional.multi_head_attention_forward: _multi_head,
}


# --- images with their channels last in memory, for which a CPU has faster kernels -----------------------------------


def _view(x: Tensor, *shape: Any, **options: Any) -> Tensor:
    """Let a module flatten such images with `view`, which then needs a copy."""
    try:
        return x.view(*shape, **options)
    except RuntimeError:
        if (rows := x.contiguous().view(*shape, **options)).ndim > 2:
            raise
        return rows


def _conv2d(input: Tensor, *others: Any, **options: Any) -> Tensor:
    return torch.conv2d(input.to(memory_format=torch.channels_last), *others, **options)


class _Stacked(torch.autograd.Function):
    """Under `vmap`, call a function of all nodes' tensors, which then have the nodes as their first axis."""

    @staticmethod
    def forward(function: Callable[..., Tensor], *tensors: Any) -> Tensor:
        """Compute what is the same for all nodes, such as a frozen first layer on common samples."""
        return function(*(one[None] for one in tensors))[0]

    @staticmethod
    def setup_context(ctx: Any, inputs: Any, output: Any) -> None:
        """Keep nothing, since autograd follows the operations of the function."""

    @staticmethod
    def vmap(info: Any, dims: Sequence[int | None], function: Callable[..., Tensor], *tensors: Any) -> Any:
        """Return the result and its axis of nodes."""
        stacked = (
            one.expand(info.batch_size, *one.shape) if dim is None else one.movedim(dim, 0)
            for one, dim in zip(tensors, dims[1:], strict=True)
        )
        return function(*stacked), 0


def _as_channels(operation: Callable[..., Tensor], x: Tensor, *others: Tensor) -> Tensor:
    """Apply an operation to images [n, B, C, H, W] as to one batch with n * C channels."""
    images = x.permute(1, 3, 4, 0, 2).flatten(3).contiguous().permute(0, 3, 1, 2)
    return operation(images, *others).unflatten(1, (len(x), -1)).movedim(1, 0)


def _batched_conv2d(
    input: Tensor,
    weight: Tensor,
    bias: Tensor | None = None,
    stride: Any = 1,
    padding: Any = 0,
    dilation: Any = 1,
    groups: int = 1,
) -> Tensor:
    def grouped(images: Tensor, weights: Tensor, biases: Tensor | None = None) -> Tensor:
        tensors = images, weights.flatten(0, 1), None if biases is None else biases.flatten()
        return torch.conv2d(*tensors, stride, padding, dilation, groups * len(weights))

    return _Stacked.apply(partial(_as_channels, grouped), input, weight, *([] if bias is None else [bias]))


def _batched_pool(pool: Callable[..., Tensor], input: Tensor, *others: Any, **options: Any) -> Tensor:
    return _Stacked.apply(partial(_as_channels, lambda images: pool(images, *others, **options)), input)


CHANNELS_LAST: Final[Replacements] = {Tensor.view: _view, torch.conv2d: _conv2d}
BATCHED_CHANNELS_LAST: Final[Replacements] = {
    Tensor.view: _view,
    torch.conv2d: _batched_conv2d,
    **{pool: partial(_batched_pool, pool) for pool in (functional.max_pool2d, functional.avg_pool2d)},
}
