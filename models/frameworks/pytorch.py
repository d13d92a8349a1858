"""Take over a PyTorch module for training on nodes, by tracing it with torch.fx.

Nodes hold their values channels last and never rearrange them. So in place of each tensor, the trace is followed with
the positions at which a node holds that tensor's elements. PyTorch itself applies `view`, `permute` and the like to
these positions; a dense layer then sorts its columns by them, and a convolution checks that they are what it expects.
"""

from __future__ import annotations

import math
from collections import OrderedDict
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import GossamerError
from gossamer.models.frameworks.chain import Chain
from gossamer.models.frameworks.ordering import Value
from gossamer.models.frameworks.steps import F32, NormMode, Taken, UnsupportedLayerError, first_sentence, packages_of
from gossamer.models.frameworks.torch_calls import Call
from gossamer.spec.nn import Shape
from gossamer.util.code_copy import USER_CODE_LOCK

_ROOT: Final = "model"
_BATCH: Final = 2  # with one sample, `squeeze()` would drop the batch
_MOVING: Final = frozenset(
    "view reshape flatten unflatten squeeze unsqueeze permute transpose movedim contiguous clone identity".split()
)
_MEND: Final = (
    "the usual causes, in or before that layer, are hooks, pruning, partly frozen layers and `if self.training`"
)
_MEASURING: Final = ("size", "dim", "numel", "shape", "ndim")


def is_model(value: Any) -> bool:
    """Tell whether a value is a PyTorch module."""
    return "torch" in packages_of(value) and hasattr(value, "named_children")


@contextmanager
def evaluating(model: Any) -> Iterator[None]:
    """Put a module into evaluation mode, and each of its parts back afterwards."""
    with USER_CODE_LOCK:  # Threads may share the module, and torch.fx patches all modules while it traces one.
        modes = [(part, part.training) for part in model.modules()]
        model.eval()
        try:
            yield
        finally:
            for part, mode in modes:
                part.training = mode


def take(
    model: Any, shape: Sequence[int], task: str, *, may_rearrange: bool, batch_norm: NormMode = None, check: bool = True
) -> Taken:
    """Take over a module whose samples have this shape. Raises GossamerError, which names every call that nodes lack.

    With `may_rearrange`, the samples will go through `Taken.arranged`, so the first layer may choose their layout.
    Other outputs than PyTorch's are refused. With `check`, differences in a training step become a warning.
    """
    import torch

    root = torch.nn.Sequential(OrderedDict({_ROOT: model}))  # calls it with one argument, and takes fx's attributes
    with evaluating(root):
        try:
            walk = _Walk(root, tuple(shape), may_rearrange, batch_norm)
            taken, found = walk.through(_traced(root.train()), task), []
        except GossamerError as error:  # Nodes may lack only what it adds in training, such as noise.
            walk = _Walk(root, tuple(shape), may_rearrange, batch_norm)
            taken = walk.through(_traced(root.eval()), task)
            found = [f"they train it as it is after eval(), because in training: {str(error).partition(';')[0]}"]
        computed = _computed_layers(model)
        if check or not computed:  # Otherwise `assign` refuses it, and says why.
            walk.check_outputs(taken)
        if computed:
            found.append(f"the weight of layer {computed} is computed from others, and nodes train it directly")
        if check and not found:
            found = walk.differences(taken)
    found += [
        f"layer {name!r} has momentum = None, for which nodes use 0.1"
        for name, part in model.named_modules()
        if getattr(part, "momentum", 0) is None and any(step.norm and step.name == name for step in taken.steps)
    ]
    warnings = [f"model: nodes differ from PyTorch: {'; '.join(found)}; {_MEND}"] if found else []
    return replace(taken, warnings=[*taken.warnings, *warnings]).for_task(task)


def take_for(
    model: Any, sample: Sequence[int] | None, declared: Sequence[int] | None, task: str, batch_norm: NormMode
) -> Taken:
    """Take over a module whose input is `declared` as [height, width, channels], or else is that of a `sample`."""
    if declared is None:
        assert sample is not None
        return take(model, sample, task, may_rearrange=True, batch_norm=batch_norm)
    height, width, channels = declared
    is_signal = sample is not None and (1, *sample) == (height, channels, width)
    shape = (channels, width) if is_signal else (channels, height, width)
    return take(model, shape, task, may_rearrange=is_signal, batch_norm=batch_norm)


def _computed_layers(model: Any) -> str:
    """Name the layers whose weight is no parameter, because a hook computes it before each call."""
    return ", ".join(repr(name) for name, part in model.named_modules() if hasattr(vars(part).get("weight"), "detach"))


def assign(model: Any, values: Sequence[tuple[Any, F32]]) -> None:
    """Give tensors of a module new values. Raises GossamerError before it changes any."""
    import torch

    if computed := _computed_layers(model):
        mend = "first call remove_weight_norm, remove_spectral_norm or prune.remove of torch.nn.utils on it"
        raise GossamerError(f"the weight of layer {computed} is computed from others", "model", mend)
    with torch.no_grad():
        for tensor, array in values:
            tensor.copy_(torch.from_numpy(array))


def _traced(root: Any) -> Any:
    from gossamer.models.frameworks.torch_tracer import Tracer

    try:
        return Tracer().trace(root)
    except Exception as error:  # the user's `forward` runs here
        what = f"torch.fx cannot trace {type(root[0]).__name__}: {first_sentence(error)}"
        raise GossamerError(what, "model", "let `forward` take one tensor and not branch on it") from error


@dataclass(frozen=True, eq=False)
class _Tensor:
    """Stand for a tensor that depends on the input."""

    value: Value
    places: NDArray[np.int64]  # of one sample's elements in a node's flat order, in the shape that PyTorch gives them


def _places(size: Shape, rank: int) -> NDArray[np.int64]:
    """Return the places of a node's value that PyTorch holds as [C, H, W], [C, W] or [C]."""
    places = np.arange(size.numbers, dtype=np.int64).reshape(size).transpose(2, 0, 1)
    return places if rank == 3 else places.reshape(size.channels, -1) if rank == 2 else places.reshape(-1)


def _size(shape: Sequence[int]) -> Shape:
    height, width = (1, 1, *shape[1:])[-2:]
    return Shape(height, width, shape[0])


class _Walk:
    """Follow the nodes of a traced graph."""

    def __init__(self, root: Any, shape: tuple[int, ...], may_rearrange: bool, batch_norm: NormMode) -> None:
        self.root, self.may_rearrange = root, may_rearrange
        size = _size(shape if len(shape) == 3 else (math.prod(shape),))
        self.chain = Chain(size, batch_norm)
        self.given = self.result = _Tensor(self.chain.input, _places(size, 3).reshape(shape))
        self.order: NDArray[np.int64] | None = None
        self._refused: set[Any] = set()
        self._read_shape: tuple[int, ...] | None = None  # where the first layer takes fewer axes than were declared

    def through(self, graph: Any, task: str) -> Taken:
        """Return the layers of the graph. Raises ExperimentError."""
        from torch.fx.node import map_arg

        results: dict[Any, Any] = {}
        for node in graph.nodes:
            args, kwargs = map_arg((node.args, node.kwargs), results.__getitem__)
            if node.op == "placeholder":
                results[node] = self.given
            elif node.op == "get_attr":
                owner, _, attribute = node.target.rpartition(".")
                results[node] = getattr(self.root.get_submodule(owner), attribute)
            elif node.op != "output":
                tensors = [results[read] for read in node.all_input_nodes if isinstance(results[read], _Tensor)]
                results[node] = self._call(node, list(args), dict(kwargs), tensors)
                if tensors and self._is_in_place(node):
                    results |= {earlier: results[node] for earlier, held in results.items() if held is tensors[0]}
        result = args[0] if isinstance(args[0], _Tensor) else None
        taken = self.chain.finish(result.value if result else None, task)
        self.result = result or self.given
        if task == "autoencoder" and result is not None:
            places = self._stored(self.given).places
            if places.size == result.places.size and (places.ravel() != result.places.ravel()).any():
                what = "on a node, its output would be ordered differently from its input, which is channels-last"
                raise GossamerError(what, "model", "give flat samples to an autoencoder of dense layers")
        return replace(taken, channels_first=True, order=self.order, sample=self.given.places.shape)

    def check_outputs(self, taken: Taken) -> None:
        """Raise GossamerError if the layers that were taken predict something else than the module."""
        from gossamer.models.frameworks.torch_check import check_outputs

        check_outputs(self.root[0], taken, self._as_called(self._stored(self.given).places), self.result.places)

    def differences(self, taken: Taken) -> list[str]:
        """Say how a training step of the layers that were taken differs from the module's."""
        from gossamer.models.frameworks.torch_check import differences

        inputs = self._stored(self.given).places
        if not any(True for _ in self.root.parameters()):
            return []
        try:
            with np.errstate(all="ignore"):
                return list(differences(self.root[0], taken, self._as_called(inputs), self.result.places))
        except Exception as error:  # the user's `forward` and hooks run here
            return [f"they could not be compared on random samples of {list(inputs.shape)}: {first_sentence(error)}"]

    def _as_called(self, places: NDArray[np.int64]) -> NDArray[np.int64]:
        return places if self._read_shape is None else places.reshape(self._read_shape)

    def _stored(self, tensor: _Tensor) -> _Tensor:
        """Return a tensor with the places that it has now that the first layer has chosen the input's layout."""
        if tensor.value is not self.chain.input or self.order is None:
            return tensor
        return replace(tensor, places=np.argsort(self.order)[tensor.places])

    def _is_in_place(self, node: Any) -> bool:
        if node.op == "call_module":
            return bool(getattr(self.root.get_submodule(node.target), "inplace", False))
        is_marked = node.kwargs.get("inplace") or node.meta.get("inplace")
        return bool(is_marked) or getattr(node.target, "__name__", node.target).endswith("_")

    def _call(self, node: Any, args: list[Any], kwargs: dict[str, Any], tensors: list[_Tensor]) -> Any:
        """Return the result of a call; after a refusal, a tensor of unknown shape."""
        module = self.root.get_submodule(node.target) if node.op == "call_module" else None
        if module is not None:
            name, called, function = node.target.removeprefix(f"{_ROOT}."), type(module).__name__, module
        elif node.op == "call_method":
            name, called = node.name, node.target
            function = lambda first, *rest, **more: getattr(first, called)(*rest, **more)  # noqa: E731
        else:
            name, function = node.name, node.target
            called = args[1] if function is getattr else function.__name__
            if called == "batch_norm" and function.__module__ != "torch.nn.functional":  # takes other arguments
                called = "torch.batch_norm"
        if not args and "input" in kwargs:
            args = [kwargs.pop("input")]
        if called == "getitem" and node.args[0] in self._refused:  # It picks a result of a layer that is named already.
            self._refused.add(node)
            return self.given
        with self.chain.reporting(name, called):
            if called == "expand_as" and tensors:  # A product repeats its gate anyway.
                return args[0]
            if called.lower() in _MOVING or called in _MEASURING or not tensors:
                if self.chain.has_refused:  # shapes are unknown by now
                    return self.given if called.lower() in _MOVING else _BATCH
                return self._run(function, args, kwargs, tensors)
            return self._layer(Call.of(name, called, args[1:], kwargs, module), args[0], tensors)
        self._refused.add(node)
        return self.given

    def _run(self, function: Any, args: list[Any], kwargs: dict[str, Any], tensors: list[_Tensor]) -> Any:
        """Run a call that computes no layer: it moves elements, or works on shapes and constants."""
        import torch

        places = tensors[0].places if tensors else None
        if places is not None:
            batch = np.stack([places + number * places.size for number in range(_BATCH)])
            args = [torch.from_numpy(np.ascontiguousarray(batch)), *args[1:]]
        try:
            moved = function(*args, **kwargs)
        except Exception as error:
            raise UnsupportedLayerError(f"fails for samples of this shape: {first_sentence(error)}") from error
        if not isinstance(moved, torch.Tensor):
            return moved
        if places is None:
            raise UnsupportedLayerError("computes with weights or constants")
        if len(moved) != _BATCH or moved.dtype != torch.int64 or moved[0].max() >= places.size:
            raise UnsupportedLayerError("mixes the samples of a batch")
        return _Tensor(tensors[0].value, moved[0].numpy())

    def _layer(self, call: Call, given: Any, tensors: list[_Tensor]) -> _Tensor:
        chain, owner = self.chain, call.arguments.get("weight")
        if chain.has_refused:  # only to name further calls
            return _Tensor(chain.append(call.step(None), [chain.input], owner), self.given.places)
        if call.kind in ("add", "mul", "multiply"):
            return self._join(call, given, call.arguments["other"])
        if tensors != [given]:
            raise UnsupportedLayerError("has weights that depend on the input")
        if given is self.given and (call.kind == "linear" or (call.axes == 1 and given.places.ndim == 3)):
            self._read_shape = (-1,) if call.kind == "linear" else (len(given.places), -1)
        given = self._stored(given)
        rank = self._output_rank(call, given.value, given.places)
        value = chain.append(call.step(given.value.size, given.places.ravel()), [given.value], owner)
        return _Tensor(value, given.places if rank is None else _places(value.size, rank))

    def _join(self, call: Call, *operands: Any) -> _Tensor:
        """Append a sum or a product, if PyTorch pairs the same numbers as a node does."""
        tensors = [self._stored(operand) for operand in operands if isinstance(operand, _Tensor)]
        value = self.chain.append(call.step(None), [tensor.value for tensor in tensors], None)
        large, small = sorted((tensor.places for tensor in tensors), key=lambda places: -places.size)
        fits = large.ndim == small.ndim and all(m in (1, n) for n, m in zip(large.shape, small.shape, strict=True))
        if not fits or (large % small.size != small).any():
            raise UnsupportedLayerError("combines two tensors whose axes are arranged differently")
        return _Tensor(value, large)

    def _output_rank(self, call: Call, value: Value, places: NDArray[np.int64]) -> int | None:
        """Check the layout of a call's input. Return the rank of its output, or None if the elements stay in place."""
        dim = call.arguments["dim"]
        if call.kind == "linear":
            return 1
        if call.kind == "mean":
            axes = range(places.ndim + 1) if dim is None else np.ravel(dim) % (places.ndim + 1)
            kept = [axis for axis in range(places.ndim + 1) if axis not in axes]
            if len(kept) != 2 or kept[0] != 0 or (kept[1] != 1 and call.arguments["keepdim"]):
                raise UnsupportedLayerError("does not average each channel over all its positions")
            self._expect_channels_first(value, np.moveaxis(places, kept[1] - 1, 0))
            return places.ndim if call.arguments["keepdim"] else 1
        if (
            call.kind.endswith("softmax")
            and dim is not None
            and (dim % (places.ndim + 1), len(places)) != (1, places.size)
        ):
            raise UnsupportedLayerError("is not taken over all outputs of a sample")
        if not call.reads_channels or (call.kind == "dropout" and places.shape == (value.size.channels,)):
            return None
        if call.axes == 1 and places.ndim == 3 and places.shape[1] == 1:  # declared as [1, width, channels]
            places = places[:, 0]
        if call.axes and places.ndim != call.axes + 1:
            raise UnsupportedLayerError(f"takes samples of {call.axes + 1} axes, but gets {list(places.shape)}")
        self._expect_channels_first(value, places)
        return places.ndim

    def _expect_channels_first(self, value: Value, places: NDArray[np.int64]) -> None:
        """Check that PyTorch sees the node's channels, height and width. The first layer may still choose them."""
        chain, size = self.chain, _size(places.shape)
        if places.ndim <= 3 and size == value.size and np.array_equal(places, _places(size, places.ndim)):
            return
        order = np.moveaxis(places, 0, -1).ravel()
        is_reshaped = np.array_equal(order, np.arange(order.size))
        if places.ndim > 3 or chain.has_layers or not (self.may_rearrange or is_reshaped):
            raise UnsupportedLayerError(
                f"reads {value.size} rearranged as {list(places.shape)}, which nodes do not support"
            )
        chain.input.size = size
        self.order = None if is_reshaped else order
