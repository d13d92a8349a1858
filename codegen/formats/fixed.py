"""Give inputs of a model the values and shapes that `--constant` and `--shape` ask for."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from math import prod
from typing import Any, Final

import numpy as np

from gossamer.codegen.ir import Array, Graph, ModelError, Tensor, shape_text

_EXAMPLES: Final = {"--constant": "sr=16000 or mask=1,1,0", "--shape": "input=1x576"}
_TRUTH: Final = {"true": "1", "false": "0"}


@dataclass(frozen=True)
class Fixed:
    """Hold what is known about inputs beforehand, by their names."""

    constants: Mapping[str, Sequence[float]] = field(default_factory=dict)  # one value for all elements, or all values
    shapes: Mapping[str, tuple[int, ...]] = field(default_factory=dict)

    @classmethod
    def parse(cls, constants: Iterable[str], shapes: Iterable[str]) -> Fixed:
        """Read the options' texts, NAME=1,2,3 and NAME=1x2x3. Raises ModelError."""
        return cls(
            {name: _numbers(name, text) for name, text in _by_name(constants, "--constant").items()},
            {name: _lengths(name, text) for name, text in _by_name(shapes, "--shape").items()},
        )

    def __bool__(self) -> bool:
        return bool(self.constants or self.shapes)

    def check_names(self, inputs: Collection[str]) -> None:
        """Refuse names that are not among a model's inputs, and constants for all of them. Raises ModelError."""
        for option, names in ("--constant", self.constants), ("--shape", self.shapes):
            if unknown := [name for name in names if name not in inputs]:
                raise ModelError(f"the model has no input {unknown[0]}", option, f"its inputs are {', '.join(inputs)}")
        if self.constants and set(inputs) <= set(self.constants):
            raise ModelError("no input would be left", "--constant", "fix only inputs that never change")

    def values(self, name: str, shape: tuple[int, ...], dtype: np.dtype[Any]) -> Array:
        """Return the constant for an input. Raises ModelError if it does not fit that shape or type."""
        given = np.array(self.constants[name], np.float64)
        if given.size not in (1, prod(shape)):
            what = f"{name} has {given.size:,} values, but the input is {shape_text(shape)}"
            raise ModelError(what, "--constant", "give one value for all elements, or one for each")
        with np.errstate(all="ignore"):
            values = given.astype(dtype)
        if not np.array_equal(*((np.isinf(values), np.isinf(given)) if dtype.kind == "f" else (values, given))):
            what = f"the input {name} is {dtype.name}, which cannot hold that value"
            raise ModelError(what, "--constant", "give a value of the input's type")
        return np.resize(values, shape)

    def applied_to(self, graph: Graph) -> Graph:
        """Give a graph's inputs these shapes and values; quantized ones take real numbers. Raises ModelError."""
        self.check_names([tensor.name for tensor in graph.inputs])
        now: dict[Tensor | None, Tensor] = {tensor: self._fixed(tensor) for tensor in graph.inputs}
        return replace(
            graph,
            operators=[replace(one, inputs=[now.get(x, x) for x in one.inputs]) for one in graph.operators],
            inputs=[now[tensor] for tensor in graph.inputs if tensor.name not in self.constants],
            outputs=[now.get(tensor, tensor) for tensor in graph.outputs],
            variables=[replace(one, after=now.get(one.after, one.after)) for one in graph.variables],
        )

    def _fixed(self, tensor: Tensor) -> Tensor:
        if (shape := self.shapes.get(tensor.name)) is not None:
            is_allowed = len(shape) == len(tensor.shape) and all(
                given == declared or (tensor.dynamic and declared == 1)
                for given, declared in zip(shape, tensor.shape, strict=True)
            )
            if not is_allowed:
                what = f"the input {tensor.name} is {shape_text(tensor.shape)}, and cannot be {shape_text(shape)}"
                raise ModelError(what, "--shape", "change only the axes that the file leaves open")
            tensor = replace(tensor, shape=shape, dynamic=False)
        return replace(tensor, data=self._data(tensor), dynamic=False) if tensor.name in self.constants else tensor

    def _data(self, tensor: Tensor) -> Array:
        name, dtype = tensor.name, tensor.dtype.numpy
        if tensor.quantization is None or not tensor.quantization.is_per_tensor or dtype.kind == "f":
            return self.values(name, tensor.shape, dtype)
        steps = np.rint(np.divide(self.constants[name], tensor.scale)) + tensor.zero_point
        return Fixed({name: steps.tolist()}).values(name, tensor.shape, dtype)


def _by_name(texts: Iterable[str], option: str) -> dict[str, str]:
    found: dict[str, str] = {}
    for text in texts:
        name, _, value = text.rpartition("=")
        if not name:
            raise _malformed(text, option)
        if name in found:
            raise ModelError(f"{name} is given twice", option, "give each input once")
        found[name] = value
    return found


def _numbers(name: str, text: str) -> list[float]:
    try:
        numbers = [float(_TRUTH.get(word.strip().lower(), word)) for word in text.split(",")]
    except ValueError:
        numbers = [np.nan]
    if np.isnan(numbers).any():
        raise _malformed(f"{name}={text}", "--constant")
    return numbers


def _lengths(name: str, text: str) -> tuple[int, ...]:
    if not re.fullmatch(r"[1-9]\d{0,8}([x,][1-9]\d{0,8})*", text):
        raise _malformed(f"{name}={text}", "--shape")
    return tuple(map(int, re.split("[x,]", text)))


def _malformed(text: str, option: str) -> ModelError:
    return ModelError(f"{text[:60]!r} is not allowed", option, f"name the input, as in {_EXAMPLES[option]}")
