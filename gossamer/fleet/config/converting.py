"""Rewrite a trained network into one that boards can run, and that computes the same outputs.

Boards have no batch normalization, read bytes, and get a window channel after channel.
"""

from __future__ import annotations

import json
from collections.abc import Container, Mapping
from dataclasses import dataclass
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment._load import frozen_tables
from gossamer.experiment._sections import ModelSection, TrainSection
from gossamer.experiment.model_layers import network
from gossamer.spec.nn import F32, Model, Network

F64 = NDArray[np.float64]
_LINEAR: Final = ("dense", "conv", "depthwise")
_KEEPING: Final = ("flatten", "dropout", "channel_dropout")  # Outside of training, these change no value.
_POOLING: Final = ("max_pool", "average_pool", "global_average_pool")


class ConversionError(ValueError):
    """The network cannot be rewritten as was asked."""


def network_of(model: Mapping[str, Any]) -> Model:
    """Return the layers of a table [model], none of them frozen. Raises ValueError, MisfitError."""
    return network(ModelSection(**frozen_tables(dict(model))), TrainSection(batch=1, local_steps=1, lr=1.0))


@dataclass
class _Step:
    table: dict[str, Any]
    weights: F64  # [outputs, kernel height, kernel width, inputs]; empty for a layer without parameters
    bias: F64
    origin: int | None = None  # The number of the given layer that it stands for.

    @property
    def kind(self) -> str:
        return str(self.table["kind"])


class Rewriter:
    """A network with the parameters of all its layers, or with zeros. Raises ValueError, MisfitError."""

    def __init__(self, model: Mapping[str, Any], weights: F32 | None = None) -> None:
        built = network_of(model)
        flat = np.zeros(built.parameters, np.float32) if weights is None else weights
        parameters = Network(built).parameters(flat[:, None])
        self._input = built.input
        self._steps = []
        for number, table in enumerate(_tables(model)):
            w, b = parameters.get(number, (np.zeros((0, 1)), np.zeros((0, 1))))
            self._steps.append(_Step(table, w[..., 0].astype(np.float64), b[:, 0].astype(np.float64), number))
        self._as_given = dict(model) if "layers" in model else None
        self._first = self._as_tables()

    @property
    def model(self) -> dict[str, Any]:
        """The options `layers` and `input`, in their original form unless the layers have changed."""
        tables = self._as_tables()
        return self._as_given if self._as_given is not None and tables == self._first else tables

    @property
    def weights(self) -> F32:
        """All parameters, [P]. `fold` must have given every layer its bias."""
        return np.concatenate([part.ravel() for step in self._steps for part in (step.weights, step.bias)], dtype="f4")

    def names_of(self, layers: Container[int]) -> list[str | None]:
        """Return the present names of some given layers, by their numbers. Folded normalizations are left out."""
        return [step.table.get("name") for step in self._steps if step.origin in layers]  # ty: ignore[unsupported-operator]

    def _as_tables(self) -> dict[str, Any]:
        model: dict[str, Any] = json.loads(json.dumps({"input": self._input, "layers": [s.table for s in self._steps]}))
        return model

    def _is_source(self, step: _Step) -> bool:
        return any("from" in other.table and other.table["from"] == step.table.get("name") for other in self._steps)

    def _first_beyond(self, kinds: tuple[str, ...]) -> _Step:
        """Return the first layer that is of no such kind, or whose output a later branch reads."""
        return next(step for step in self._steps if step.kind not in kinds or self._is_source(step))

    def fold(self) -> None:
        """Fold each batch normalization into the layer before it or, failing that, into a depthwise layer of 1 x 1."""
        steps: list[_Step] = []
        for step in self._steps:
            step.table.pop("bias", None)
            if step.kind != "batch_norm":
                steps.append(step)
                continue
            gamma, mean, variance = step.weights.reshape(len(step.bias), -1).T
            factor = gamma / np.sqrt(variance.clip(0) + step.table["epsilon"])
            last = steps[-1] if steps else step
            if last.kind not in _LINEAR or last.table.get("activation") == "relu" or self._is_source(last):
                ones = np.ones((len(factor), 1, 1, 1))
                last = _Step({"kind": "depthwise", "kernel": (1, 1)}, ones, np.zeros(len(factor)), step.origin)
                steps.append(last)
            last.weights = last.weights * factor[:, None, None, None]
            last.bias = (last.bias - mean) * factor + step.bias
            last.table |= {key: step.table[key] for key in ("activation", "name") if key in step.table}
        self._steps = steps

    # --- the units of the inputs -------------------------------------------------------------------------------------

    def shared_scales(self) -> tuple[int, bool] | None:
        """Say how the first layer can take up a change of the inputs' units; None if it cannot.

        Returns the number n of separate scales, of which input i has number i % n, and whether they may have offsets.
        """
        if self.is_dense:
            return self._input.numbers, True
        first = self._first_beyond((*_KEEPING, *_POOLING))
        is_flat = any(step.kind == "flatten" for step in self._steps[: self._number_of(first)])
        if first.kind not in _LINEAR or (is_flat and first.kind != "dense"):
            return None
        return self._input.channels, first.table.get("padding", "valid") == "valid"  # Padding must stay zero.

    def rescale(self, centre: F64, unit: F64) -> None:
        """Let the network read `(x - centre) / unit` instead of x. Both are as `shared_scales` allows."""
        first = self._first_beyond(_KEEPING if self.is_dense else (*_KEEPING, *_POOLING))
        outputs, *_, inputs = first.weights.shape
        if first.kind == "dense":
            places = np.tile(np.arange(inputs) % len(unit), (outputs, 1))
        else:
            groups = len(unit) // inputs
            places = (np.arange(outputs) // (outputs // groups))[:, None] * inputs + np.arange(inputs)
        first.bias = first.bias + (first.weights * centre[places][:, None, None]).sum(axis=(1, 2, 3))
        first.weights = first.weights * unit[places][:, None, None]

    def _number_of(self, step: _Step) -> int:
        return next(number for number, other in enumerate(self._steps) if other is step)

    # --- the order of the inputs -------------------------------------------------------------------------------------

    @property
    def is_dense(self) -> bool:
        """Whether the first layer that computes is a dense one, which can read its inputs in any order."""
        return self._first_beyond(_KEEPING).kind == "dense"

    def permute(self, sources: NDArray[np.int64]) -> None:
        """Let a network that `is_dense` find its input i at the position `sources[i]`."""
        first = self._first_beyond(_KEEPING)
        first.weights = first.weights[..., np.argsort(sources)]

    def slides_over_readings(self, channels: int, window: int) -> bool:
        """Tell whether the input's shape shows that the network takes such a window reading after reading."""
        shapes = [(1, window, channels), (window, 1, channels)]
        if window != channels:
            shapes.append((window, channels, 1))
        return min(channels, window) > 1 and self._input in shapes and not self.is_dense

    def read_by_channel(self) -> None:
        """Let a network that `slides_over_readings` take its window channel after channel. Raises ConversionError."""
        if self._input.height > 1:
            self._transpose()
        if self._input.channels == 1:
            return
        # The window is now a picture with one row per channel, and the first kernel covers all rows.
        _, window, channels = self._input
        first, layer = self._steps[0], network_of(self._as_tables()).layers[0]
        if first.kind == "conv" and layer.groups == 1 and layer.kernel[0] == 1:
            left = layer.before(self._input)[1]
            covered = (layer.output(self._input).width - 1) * layer.stride[1] + layer.kernel[1]
            pads = (0, 0, left, max(0, covered - window - left))
            first.table |= {"kernel": (channels, layer.kernel[1]), "padding": pads if any(pads) else "valid"}
            first.weights = first.weights.swapaxes(1, 3)
        else:
            table = {"kind": "conv", "filters": channels, "kernel": (channels, 1)}
            self._steps.insert(0, _Step(table, np.eye(channels)[:, :, None, None], np.zeros(channels)))
        self._input = self._input._replace(height=channels, channels=1)

    def _transpose(self) -> None:
        """Swap height and width throughout."""
        shapes = network_of(self._as_tables()).shapes
        flattened = None  # The shape before a flattening, whose order the next dense layer must make up for.
        for step, shape in zip(self._steps, shapes, strict=False):
            if step.kind in ("flatten", "dense") and min(shape[:2]) > 1:
                flattened = shape
            if step.kind == "dense" and flattened is not None:
                step.weights = step.weights.reshape(-1, *flattened).swapaxes(1, 2).reshape(step.weights.shape)
                flattened = None
            elif flattened is not None and (step.weights.size or "from" in step.table):
                raise ConversionError(f"its layer {step.kind} follows a flattening")
            elif step.weights.size:
                step.weights = step.weights.swapaxes(1, 2)
            for key in {"kernel", "stride", "size", "padding"} & step.table.keys():
                if isinstance(value := step.table[key], tuple):
                    step.table[key] = value[len(value) // 2 :] + value[: len(value) // 2]
        self._input = self._input._replace(height=self._input.width, width=self._input.height)


def _tables(model: Mapping[str, Any]) -> list[dict[str, Any]]:
    """Return one table for each layer, also of widths or of an architecture."""
    layers = ModelSection(**frozen_tables(dict(model))).all_layers
    widths = [width for width in layers if isinstance(width, int)]
    if widths:
        hidden = [{"kind": "dense", "width": width, "activation": "relu"} for width in widths[1:-1]]
        return [*hidden, {"kind": "dense", "width": widths[-1]}]
    dumped = (layer.model_dump(by_alias=True, exclude_none=True) for layer in layers if not isinstance(layer, int))
    return [{"kind": table["kind"], **table} for table in dumped]
