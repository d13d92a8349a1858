"""Describe a model that is taken over for training: its layers as [model] has them, its weights as nodes hold them."""

from __future__ import annotations

import io
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final, Literal

import numpy as np
from numpy.typing import NDArray
from pydantic import TypeAdapter

from gossamer.experiment import LayerSection
from gossamer.spec.nn import Layer, Model, Shape

F32 = NDArray[np.float32]
# Which batch normalizations train and are not folded: all, none, the named ones, or (None) those that are new.
NormMode = Literal["train", "fold"] | frozenset[str] | None
_LAYER: Final[TypeAdapter[LayerSection]] = TypeAdapter(LayerSection)
NAME: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}")


class UnsupportedLayerError(Exception):
    """Say what of a layer a node does not have."""


@dataclass(frozen=True, eq=False)
class Held:
    """Hold a tensor of the framework, its values, and the order in which nodes store them."""

    tensor: Any
    values: F32
    order: NDArray[np.int64]  # flat positions in `values`, in a node's shape

    @classmethod
    def of(cls, tensor: Any, values: Any) -> Held:
        """Hold a tensor in its own order."""
        own = np.array(values, np.float32)
        return cls(tensor, own, np.arange(own.size).reshape(own.shape))

    @property
    def array(self) -> F32:
        """Return the values in a node's order."""
        return self.values.ravel()[self.order]

    def restored(self, array: F32) -> F32:
        """Return other values, given in a node's order, in the framework's."""
        found = np.empty(self.values.size, np.float32)
        found[self.order.ravel()] = array.ravel()
        return found.reshape(self.values.shape)


@dataclass
class Step:
    """Hold a layer as [model] has it, and its weights. W has the order [outputs][height][width][inputs]."""

    name: str
    options: dict[str, Any]
    w: Held | None = None
    b: Held | None = None
    trainable: bool = True
    norm: BatchNorm | None = None  # of the kind batch_norm
    folded: list[BatchNorm] = field(default_factory=list)  # into W and b, which without `w` begin as 1 and 0

    @property
    def kind(self) -> str:
        """Return the layer's kind."""
        return str(self.options["kind"])

    @property
    def is_constant(self) -> bool:
        """Whether its weights are options of the framework's layer, which no tensor holds."""
        return self.w is not None and self.w.tensor is None

    @property
    def learned(self) -> tuple[Held | None, Held | None]:
        """Return the tensors that the gradients by W and b belong to."""
        return (self.norm.gamma, self.norm.beta) if self.norm else (self.w, self.b)

    @property
    def weights(self) -> tuple[F32, ...] | None:
        """Return W and, if there is one, b, as nodes hold them."""
        if (norm := self.norm) and norm.gamma and norm.beta:
            return np.stack([norm.gamma.array, norm.mean.array, norm.variance.array], axis=1), norm.beta.array
        if not self.folded:
            return tuple(held.array for held in (self.w, self.b) if held) or None
        outputs = self.folded[0].mean.values.size
        w = self.w.array.reshape(outputs, -1) if self.w else np.ones((outputs, 1), np.float32)
        b = self.b.array if self.b else np.zeros(outputs, np.float32)
        for norm in self.folded:
            w, b = (w * norm.factor[:, None]).astype(np.float32), (b * norm.factor + norm.shift).astype(np.float32)
        return w, b

    def layer(self, size: Shape) -> Layer:
        """Return the layer for an input of this shape, without its source. Raises pydantic's ValidationError."""
        options = {key: tuple(value) if isinstance(value, list) else value for key, value in self.options.items()}
        return _LAYER.validate_python(options).layer(size)


@dataclass(frozen=True, eq=False)
class BatchNorm:
    """Hold a batch normalization over channels; `gamma` and `beta` may be absent."""

    name: str
    mean: Held
    variance: Held
    epsilon: float
    momentum: float  # the share of a new batch
    gamma: Held | None
    beta: Held | None
    trainable: bool

    @property
    def is_new(self) -> bool:
        """Tell whether no optimizer has changed it. A mere forward pass changes only the statistics."""
        if self.trainable and self.beta:
            return not self.beta.values.any()
        if self.trainable and self.gamma:
            return bool((self.gamma.values == 1).all())
        return not self.mean.values.any() and bool((self.variance.values == 1).all())

    @property
    def deviation(self) -> NDArray[np.float64]:
        """Return what each channel is divided by outside of training."""
        return np.sqrt(self.variance.array.astype(np.float64) + self.epsilon)

    @property
    def factor(self) -> NDArray[np.float64]:
        """Return each channel's factor outside of training."""
        return np.asarray((self.gamma.array if self.gamma else 1.0) / self.deviation, np.float64)

    @property
    def shift(self) -> NDArray[np.float64]:
        """Return what is added after the factor."""
        return np.asarray((self.beta.array if self.beta else 0.0) - self.mean.array * self.factor, np.float64)

    def as_step(self, mode: NormMode) -> Step:
        """Return a layer that trains it, or a depthwise one of 1 x 1 that the layer before may absorb."""
        if isinstance(mode, frozenset):
            trains = self.name in mode
        else:
            trains = self.trainable and (mode == "train" or (mode is None and self.is_new))
        if trains and self.gamma and self.beta:
            options = {"kind": "batch_norm", "momentum": min(self.momentum, 1 - 2**-24), "epsilon": self.epsilon}
            return Step(self.name, options, norm=self)
        return Step(self.name, {"kind": "depthwise", "kernel": [1, 1]}, trainable=self.trainable, folded=[self])


@dataclass(frozen=True)
class Taken:
    """Hold what was taken over. `channels_first`: images of its data have their channels first."""

    input: Shape
    steps: Sequence[Step]
    channels_first: bool = False
    order: NDArray[np.int64] | None = None  # where the model itself rearranges a sample: the source of each number
    warnings: Sequence[str] = ()
    has_softmax: bool = False  # after the last step
    sample: tuple[int, ...] = ()  # the shape in which the framework's model takes a sample
    weights: F32 = field(init=False)

    def __post_init__(self) -> None:
        parts = [part.ravel() for step in self.steps for part in step.weights or ()]
        object.__setattr__(self, "weights", np.concatenate([np.zeros(0, np.float32), *parts]).astype(np.float32))

    def arranged(self, x: NDArray[Any]) -> NDArray[Any]:
        """Return samples, given as the model takes them, in the order in which nodes read them."""
        if self.channels_first and x.ndim == 4:
            x = x.transpose(0, 2, 3, 1)
        return x if self.order is None else x.reshape(len(x), -1)[:, self.order]

    def positions(self, sample: Sequence[int]) -> NDArray[np.int64]:
        """Return, for each number that nodes read, its position in a sample of this shape."""
        return self.arranged(np.arange(np.prod(sample, dtype=int)).reshape(1, *sample)).ravel()

    def npy(self) -> bytes:
        """Return the content of the file for `model.weights`."""
        np.save(content := io.BytesIO(), self.weights, allow_pickle=False)
        return content.getvalue()

    def options(self) -> dict[str, Any]:
        """Return the options of [model], except `weights`."""
        return {"input": list(self.input), "layers": self.layers()}

    def layers(self) -> list[dict[str, Any]]:
        """Return the tables of `model.layers`."""
        return [step.options | ({"name": step.name} if NAME.fullmatch(step.name) else {}) for step in self.steps]

    def model(self) -> Model:
        """Return the model that the tables describe."""
        names, shapes = [step.name for step in self.steps], [self.input]
        layers = []
        for step in self.steps:
            source = names.index(step.options["from"]) if "from" in step.options else 0
            layers.append(replace(step.layer(shapes[-1]), source=source, frozen=not step.trainable))
            shapes.append(layers[-1].output_after(shapes))
        return Model(self.input, tuple(layers))

    def for_task(self, task: str) -> Taken:
        """Leave out the last activation if the task's loss has it."""
        has_sigmoid = task == "multi_label" and self.steps and self.steps[-1].kind == "sigmoid"
        return replace(self, steps=self.steps[:-1]) if has_sigmoid else self

    def trainable(self) -> list[str] | None:
        """Name the layers that learn; None: all that have weights."""
        own = [step for step in self.steps if step.weights is not None]
        return None if all(step.trainable for step in own) else [step.name for step in own if step.trainable]


def weighted(name: str, options: dict[str, Any], w: Held, b: Held | None, *, trainable: bool) -> Step:
    """Return a layer with weights, whose bias may be missing."""
    return Step(name, options if b else options | {"bias": False}, w, b, trainable)


def differs(found: NDArray[Any], expected: NDArray[Any], tolerance: float = 0.01, floor: float = 0) -> bool:
    """Tell whether two arrays differ by more than rounding explains, relative to their size or to `floor`."""
    if found.shape != expected.shape:
        return True
    return bool(np.linalg.norm(found - expected) > tolerance * max(floor, float(np.linalg.norm(expected))))


def pair(value: Any, axes: int = 2, height: int = 1) -> list[int]:
    """Return height and width of what may be one number for all axes. A single axis is the width."""
    given = [int(v) for v in value] if isinstance(value, tuple | list) else [int(value)]
    return [height, given[0]] if axes == 1 else given * (2 // len(given))


def require(held: Mapping[str, tuple[Any, Any]]) -> None:
    """Raise UnsupportedLayerError for the first setting whose pair (actual, required) differs."""
    for what, (value, needed) in held.items():
        if value != needed:
            raise UnsupportedLayerError(f"has {what} = {value!r}, but nodes require {needed!r}")


def packages_of(value: Any) -> set[str]:
    """Name the packages that define a value's class and its base classes."""
    return {kind.__module__.partition(".")[0] for kind in type(value).__mro__}


def first_sentence(error: BaseException) -> str:
    """Shorten a framework's error, which may fill pages, to one line."""
    return (re.split(r"\. |\.?\n", str(error).strip())[0] or type(error).__name__)[:300]
