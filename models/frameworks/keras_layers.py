"""Take over a Keras model for training on nodes.

Training needs what TensorFlow's converter discards: dropout, the layers' names and which layers are frozen. So this
reads the layers themselves, and works with every backend of Keras.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any, Final

import numpy as np

from gossamer.errors import GossamerError
from gossamer.models.frameworks.chain import Chain
from gossamer.models.frameworks.keras_check import check_outputs, differences
from gossamer.models.frameworks.ordering import Value
from gossamer.models.frameworks.steps import (
    F32,
    BatchNorm,
    Held,
    NormMode,
    Step,
    Taken,
    UnsupportedLayerError,
    pair,
    require,
    weighted,
)
from gossamer.spec.nn import Shape

_ACTIVATIONS: Final[dict[str, dict[str, Any]]] = {
    **{name: {"kind": name} for name in ("relu", "relu6", "softmax", "sigmoid", "tanh", "hard_sigmoid", "silu")},
    **{name: {"kind": "hard_swish"} for name in ("hard_swish", "hard_silu")},
    "swish": {"kind": "silu"},
    "leaky_relu": {"kind": "relu", "slope": 0.2},
}
_POINTWISE: Final = {"kernel_size": 1, "strides": 1, "padding": "valid", "groups": 1}


def take(model: Any, task: str, batch_norm: NormMode = None) -> Taken:
    """Return the layers and weights of a model. Raises ExperimentError, which names every layer that nodes lack."""
    shapes = getattr(model, "input_shape", None)
    if shapes is None or not model.built:
        raise GossamerError("the model has no weights yet", "model", "begin it with keras.Input(shape=...)")
    if isinstance(shapes, list) or len(getattr(model, "outputs", [0])) != 1:
        raise GossamerError(
            "the model has several inputs or outputs", "model", "give a model with one input and one output"
        )
    if None in shapes[1:] or len(shapes) > 4:
        fix = "give keras.Input up to three axes of fixed lengths"
        raise GossamerError(f"the model's input has the shape {tuple(shapes[1:])}", "model", fix)
    chain = Chain(Shape(*([1] * (4 - len(shapes))), *shapes[1:]), batch_norm)
    taken = chain.finish(_call(chain, model, [chain.input]), task)
    check_outputs(model, taken)
    found = differences(model, taken)
    mend = "remove these; train.weight_decay can stand in for an L2 regularizer"
    warnings = [f"model: nodes differ from Keras: {'; '.join(found)}; {mend}"] if found else []
    return replace(taken, warnings=[*taken.warnings, *warnings], sample=tuple(shapes[1:])).for_task(task)


def assign(values: Sequence[tuple[Any, F32]]) -> None:
    """Give variables of a model new values."""
    for variable, array in values:
        variable.assign(array)


def _call(chain: Chain, layer: Any, inputs: list[Value]) -> Value:
    """Append a layer, or the layers of a model, and return its result."""
    if any(kind.__name__ == "Sequential" for kind in type(layer).__mro__):
        for inner in layer.layers:
            inputs = [_call(chain, inner, inputs)]
        return inputs[0]
    if hasattr(layer, "_nodes_by_depth") and len(layer.inputs) == len(layer.outputs) == 1:
        return _call_functional(chain, layer, inputs[0])
    with chain.reporting(layer.name, type(layer).__name__):
        if type(layer).__name__ == "Reshape" and hasattr(layer, "get_weights"):
            return _reshaped(chain, inputs[0], layer.get_config()["target_shape"])
        for number, step in enumerate(_layer(layer, inputs[0].size)):
            inputs = [chain.append(step, inputs, owner=step if number else layer)]  # The first step claims the layer.
    return inputs[0]


def _reshaped(chain: Chain, value: Value, target: Sequence[int]) -> Value:
    """Follow a Reshape. Keras and nodes store a value in the same order, so no number moves."""
    if math.prod(target[:-3]) != 1:
        raise UnsupportedLayerError(f"makes {len(target)} axes, but nodes have only height, width and channels")
    if chain.has_refused:
        return value
    free = value.size.numbers // abs(math.prod(target))
    size = Shape(*(1, 1, *(free if length == -1 else length for length in target))[-3:])
    flattens = len(target) == 1 and chain.has_layers  # dense layers read any shape
    return value if size == value.size or flattens else chain.reshape(value, size)


def _call_functional(chain: Chain, model: Any, given: Value) -> Value:
    """Follow the calls of a functional model. `layers` would hide repeated calls, and operations such as `x * 2`."""
    values = {id(model.inputs[0]): given}
    for _, nodes in sorted(model._nodes_by_depth.items(), reverse=True):
        for node in nodes:
            if not node.is_input:
                layer = node.operation if hasattr(node, "operation") else node.layer
                result = _call(chain, layer, [values[id(tensor)] for tensor in _listed(node.input_tensors)])
                values |= {id(tensor): result for tensor in _listed(node.output_tensors)}
    return values[id(model.outputs[0])]


def _listed(tensors: Any) -> list[Any]:
    return list(tensors) if isinstance(tensors, list | tuple) else [tensors]


def _layer(layer: Any, size: Shape) -> Iterator[Step | BatchNorm]:
    kind, name = type(layer).__name__, layer.name
    if not hasattr(layer, "get_weights") and kind not in ("Add", "Multiply"):  # an operation of keras.ops
        raise UnsupportedLayerError("is not supported on nodes")
    options = layer.get_config()
    if options.get("data_format", "channels_last") not in ("channels_last", None):
        raise UnsupportedLayerError("uses the channels-first layout")
    axes = 1 if kind.endswith("1D") else 2
    match re.sub("[12]D$", "", kind):
        case "InputLayer" | "Flatten" | "Activation" | "Identity":
            pass  # dense layers read any shape
        case "Dense" | "Conv" | "DepthwiseConv" | "GroupNormalization":
            yield _weighted(layer, name, kind, options, axes, _held(layer))
        case "SeparableConv":
            depthwise, *pointwise = _held(layer)
            yield _weighted(layer, f"{name}.depthwise", "DepthwiseConv", options, axes, [depthwise])
            yield _weighted(layer, f"{name}.pointwise", "Conv", options | _POINTWISE, axes, pointwise)
        case "BatchNormalization":
            yield _batch_norm(layer, options)
        case "Rescaling":
            yield _rescaling(name, options, size.channels)
        case "MaxPooling" | "AveragePooling":
            window = options["pool_size"]
            own = {"size": pair(window, axes), "stride": pair(options["strides"] or window, axes)}
            pool = "max_pool" if kind.startswith("Max") else "average_pool"
            yield Step(name, {"kind": pool, "padding": options["padding"], **own})
        case "GlobalAveragePooling":
            yield Step(name, {"kind": "global_average_pool"})
        case "GlobalMaxPooling":
            yield Step(name, {"kind": "max_pool", "size": [size.height, size.width]})
        case "Dropout":
            yield Step(name, {"kind": "dropout", "rate": float(options["rate"])})
        case "ReLU" | "LeakyReLU":
            yield Step(name, _relu(options))
        case "SpatialDropout":
            yield Step(name, {"kind": "channel_dropout", "rate": float(options["rate"])})
        case "ZeroPadding":
            yield Step(name, {"kind": "pad", "padding": [0, 0, *np.ravel(options["padding"]).tolist()][-4:]})
        case "Softmax" | "Add" | "Multiply":
            yield Step(name, {"kind": kind.lower()})
        case _:
            raise UnsupportedLayerError("is not supported on nodes")
    activation = options.get("activation")
    if isinstance(activation, str) and activation in _ACTIVATIONS:
        yield Step(name if kind == "Activation" else f"{name}.{activation}", dict(_ACTIVATIONS[activation]))
    elif activation not in (None, "linear"):
        shown = activation if isinstance(activation, str) else "of its own"
        raise UnsupportedLayerError(f"has the activation {shown!r}")


def _relu(options: dict[str, Any]) -> dict[str, Any]:
    slope = float(options.get("negative_slope", options.get("alpha", 0.0)))
    require({"threshold": (options.get("threshold", 0.0), 0.0)})
    if options.get("max_value") is not None:
        require({"max_value": (options["max_value"], 6.0), "negative_slope": (slope, 0.0)})
        return {"kind": "relu6"}
    return {"kind": "relu", "slope": slope} if slope else {"kind": "relu"}


def _rescaling(name: str, options: dict[str, Any], channels: int) -> Step:
    """Return a frozen depthwise layer of 1 x 1. Its constants belong to no variable of the model."""
    scale, offset = options["scale"], options["offset"]
    if not all(isinstance(value, int | float) for value in (scale, offset)):
        raise UnsupportedLayerError("has more than one scale or offset")
    w, b = Held.of(None, np.full((channels, 1), scale)), Held.of(None, np.full(channels, offset))
    return weighted(name, {"kind": "depthwise", "kernel": [1, 1]}, w, b, trainable=False)


def _held(layer: Any) -> list[Held]:
    return [Held.of(*both) for both in zip(layer.weights, layer.get_weights(), strict=True)]


def _weighted(layer: Any, name: str, kind: str, options: dict[str, Any], axes: int, held: Sequence[Held]) -> Step:
    arrays = [one.order for one in held]
    own: dict[str, Any]
    if kind == "GroupNormalization":
        require({"axis": (options["axis"], -1), "center": (options["center"], True)})
        require({"scale": (options["scale"], True)})
        groups = len(arrays[0]) if options["groups"] == -1 else options["groups"]
        own, w = {"kind": "group_norm", "groups": groups, "epsilon": options["epsilon"]}, arrays[0]
    elif kind == "Dense":
        own, w = {"kind": "dense", "width": options["units"]}, arrays[0].T
    else:
        require({"dilation_rate": (pair(options["dilation_rate"], axes), [1, 1])})
        own = {"kernel": pair(options["kernel_size"], axes), "stride": pair(options["strides"], axes)}
        own["padding"] = [0, 0, own["kernel"][1] - 1, 0] if options["padding"] == "causal" else options["padding"]
        w = arrays[0] if axes == 2 else arrays[0][None]
        if kind.startswith("Conv"):
            own = {"kind": "conv", "filters": options["filters"], "groups": options["groups"], **own}
            w = w.transpose(3, 0, 1, 2)
        else:
            own = {"kind": "depthwise", "multiplier": options["depth_multiplier"], **own}
            w = w.transpose(2, 3, 0, 1)  # [channels, multiplier, height, width]
    if len(arrays) > 2:
        raise UnsupportedLayerError("has more weights than a kernel and a bias")
    return weighted(
        name, own, replace(held[0], order=w), held[1] if len(held) == 2 else None, trainable=bool(layer.trainable)
    )


def _batch_norm(layer: Any, options: dict[str, Any]) -> BatchNorm:
    rank = layer.input_spec.ndim
    if [axis % rank for axis in _listed(options["axis"])] != [rank - 1]:
        raise UnsupportedLayerError("normalizes an axis other than the channels")
    arrays = _held(layer)
    gamma, beta = (arrays.pop(0) if options[has] else None for has in ("scale", "center"))
    momentum = round(1 - float(options["momentum"]), 9)
    return BatchNorm(layer.name, arrays[0], arrays[1], options["epsilon"], momentum, gamma, beta, bool(layer.trainable))
