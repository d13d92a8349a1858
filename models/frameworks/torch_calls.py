"""Turn one call of PyTorch into a layer of a node. A module and its function are the same call."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

import numpy as np

from gossamer.models.frameworks.steps import (
    BatchNorm,
    Held,
    Step,
    UnsupportedLayerError,
    pair,
    require,
    weighted,
)
from gossamer.spec.nn import Shape

_POOL: Final = {"kernel_size": None, "stride": None, "padding": 0}
_AFFINE: Final = {"weight": None, "bias": None}
# The arguments that follow the input, in order and with their defaults. Modules have attributes of the same names.
_ARGUMENTS: Final[dict[str, dict[str, Any]]] = {
    "linear": _AFFINE,
    "conv": {**_AFFINE, "stride": 1, "padding": 0, "dilation": 1, "groups": 1, "padding_mode": "zeros"},
    "maxpool": {**_POOL, "dilation": 1, "ceil_mode": False, "return_indices": False},
    "avgpool": {**_POOL, "ceil_mode": False, "count_include_pad": True, "divisor_override": None},
    "adaptiveavgpool": {"output_size": None},
    "adaptivemaxpool": {"output_size": None, "return_indices": False},
    "mean": {"dim": None, "keepdim": False},
    "batchnorm": {
        "running_mean": None,
        "running_var": None,
        **_AFFINE,
        "training": False,
        "momentum": 0.1,
        "eps": 1e-5,
    },
    "groupnorm": {"num_groups": None, **_AFFINE, "eps": 1e-5},
    "dropout": {"p": 0.5, "training": True},
    "softmax": {"dim": None},
    "logsoftmax": {"dim": None},
    "add": {"other": None, "alpha": 1},
    "mul": {"other": None},
    "multiply": {"other": None},
    "leakyrelu": {"negative_slope": 0.01},
    "relu": {},
    "relu6": {},
    "hardsigmoid": {},
    "hardswish": {},
    "silu": {},
    "sigmoid": {},
    "tanh": {},
}
_KINDS: Final = {"mul": "multiply", "hardsigmoid": "hard_sigmoid", "hardswish": "hard_swish", "logsoftmax": "softmax"}
_WINDOWS: Final = ("conv", "maxpool", "avgpool", "adaptiveavgpool", "adaptivemaxpool")


@dataclass(frozen=True)
class Call:
    """Hold a call without its input."""

    name: str
    kind: str  # a key of _ARGUMENTS
    axes: int  # that its windows or dropped channels have; 0 for other calls
    arguments: Mapping[str, Any]

    @classmethod
    def of(cls, name: str, called: str, args: Sequence[Any], kwargs: Mapping[str, Any], module: Any = None) -> Call:
        """Read a call of a function, method or module by its name. Raises UnsupportedLayerError."""
        if called.startswith("Parametrized"):
            raise UnsupportedLayerError("computes its weight, which parametrize.remove_parametrizations would end")
        word = called.replace("_", "").lower()
        kind = re.sub("[12]d$", "", word)
        if kind not in _ARGUMENTS or (word != kind and kind not in (*_WINDOWS, "batchnorm", "dropout")):
            raise UnsupportedLayerError("is not supported on nodes")
        defaults = _ARGUMENTS[kind]
        arguments = {key: getattr(module, key, default) for key, default in defaults.items()}
        arguments |= dict(zip(defaults, args, strict=False)) | dict(kwargs)
        for numpy_name, own in (("axis", "dim"), ("keepdims", "keepdim")):
            arguments[own] = arguments.get(numpy_name, arguments.get(own))
        if module is not None:
            arguments["training"] = True  # nodes train it, whatever mode it is in now
        elif "train" in kwargs:
            arguments["training"] = kwargs["train"]
        return cls(name, kind, int(word[-2]) if word != kind and kind != "batchnorm" else 0, arguments)

    @property
    def reads_channels(self) -> bool:
        """Tell whether it matters which axis of its input has the channels."""
        return self.axes > 0 or self.kind in ("batchnorm", "groupnorm")

    def step(self, size: Shape | None, columns: Any = None) -> Step | BatchNorm:
        """Return the layer for an input of this size, if it is known. Raises UnsupportedLayerError.

        `columns` tells for each input of a dense layer where a node holds it.
        """
        given = self.arguments
        require({"return_indices": (given.get("return_indices", False), False), "alpha": (given.get("alpha", 1), 1)})
        match self.kind:
            case "linear":
                w = _held(given["weight"])
                if columns is not None and len(columns) == w.order.shape[1]:
                    w = replace(w, order=w.order[:, np.argsort(columns)])
                return self._weighted({"kind": "dense", "width": len(w.order)}, w)
            case "conv":
                return self._convolution(size)
            case "maxpool" | "avgpool":
                return self._pool(size)
            case "adaptiveavgpool" | "adaptivemaxpool" | "mean":
                require({"output_size": (np.resize(given.get("output_size", 1), 2).tolist(), [1, 1])})
                if self.kind == "adaptivemaxpool":
                    return Step(self.name, {"kind": "max_pool", "size": list(size[:2]) if size else 1})
                return Step(self.name, {"kind": "global_average_pool"})
            case "batchnorm":
                return self._batch_norm()
            case "groupnorm":
                require({"affine": (given["weight"] is not None, True)})
                own = {"kind": "group_norm", "groups": given["num_groups"], "epsilon": given["eps"]}
                return self._weighted(own, _held(given["weight"]))
            case "dropout":
                rate = float(given["p"]) if given["training"] else 0.0
                return Step(self.name, {"kind": "channel_dropout" if self.axes else "dropout", "rate": rate})
            case "leakyrelu":
                return Step(self.name, {"kind": "relu", "slope": float(given["negative_slope"])})
        return Step(self.name, {"kind": _KINDS.get(self.kind, self.kind)})

    def _weighted(self, options: dict[str, Any], w: Held) -> Step:
        weight, bias = self.arguments["weight"], self.arguments["bias"]
        return weighted(self.name, options, w, None if bias is None else _held(bias), trainable=weight.requires_grad)

    def _convolution(self, size: Shape | None) -> Step:
        given = self.arguments
        require({"dilation": (pair(given["dilation"]), [1, 1]), "padding_mode": (given["padding_mode"], "zeros")})
        held = _held(given["weight"])
        w = (held.order if self.axes == 2 else held.order[:, :, None]).transpose(0, 2, 3, 1)
        if size is not None and w.shape[3] * given["groups"] != size.channels:
            raise UnsupportedLayerError(f"takes {w.shape[3] * given['groups']} channels, but gets {size.channels}")
        kernel, stride = list(w.shape[1:3]), pair(given["stride"], self.axes)
        own = {"kind": "conv", "filters": len(w), "kernel": kernel, "stride": stride, "groups": given["groups"]}
        return self._weighted(own | {"padding": self._padding(size, kernel, stride)}, replace(held, order=w))

    def _pool(self, size: Shape | None) -> Step:
        given = self.arguments
        require({"ceil_mode": (given["ceil_mode"], False), "dilation": (pair(given.get("dilation", 1)), [1, 1])})
        require({"divisor_override": (given.get("divisor_override"), None)})
        kernel = pair(given["kernel_size"], self.axes)
        stride = pair(given["stride"] or given["kernel_size"], self.axes)
        own = {"kind": "max_pool" if self.kind == "maxpool" else "average_pool", "size": kernel, "stride": stride}
        if (padding := self._padding(size, kernel, stride)) != "valid":
            require({"count_include_pad": (given.get("count_include_pad", False), False)})
            own["padding"] = padding
        return Step(self.name, own)

    def _padding(self, size: Shape | None, kernel: Sequence[int], stride: Sequence[int]) -> str | list[int]:
        """Return the padding by its name, if one of the named paddings gives the same windows (SPEC.md 3.1)."""
        given = self.arguments["padding"]
        if isinstance(given, str):
            return given
        pads = pair(given, self.axes, height=0)
        if not any(pads):
            return "valid"
        for length, taps, step, pad in zip(size[:2] if size else (), kernel, stride, pads, strict=False):
            outputs = -(-length // step)
            before = max(0, (outputs - 1) * step + taps - length) // 2
            if (pad, (length + 2 * pad - taps) // step + 1) != (before, outputs):
                return pads
        return "same"

    def _batch_norm(self) -> BatchNorm:
        given = self.arguments
        if given["running_mean"] is None:
            raise UnsupportedLayerError("has no running statistics")
        gamma, beta = (None if given[key] is None else _held(given[key]) for key in ("weight", "bias"))
        trainable = gamma is not None and given["weight"].requires_grad
        mean, variance = _held(given["running_mean"]), _held(given["running_var"])
        momentum = _ARGUMENTS["batchnorm"]["momentum"] if given["momentum"] is None else given["momentum"]
        return BatchNorm(self.name, mean, variance, given["eps"], float(momentum), gamma, beta, trainable)


def _held(tensor: Any) -> Held:
    if not hasattr(tensor, "detach"):
        raise UnsupportedLayerError("has weights that are not plain parameters")
    return Held.of(tensor, tensor.detach().cpu().float().numpy())
