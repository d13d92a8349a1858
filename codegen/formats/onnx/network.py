"""Hold an ONNX graph whose shapes are fixed and whose constants are computed."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

import numpy as np

from gossamer.codegen.ir import Array, Quantization
from gossamer.codegen.passes.shape_rules import DAMAGED, Shape

FIXED: Final = "export the model with fixed shapes and constant parameters, or fix an input with --constant NAME=VALUE"
_TEXT_MOST: Final = 160


class NodeError(Exception):
    """Say why the node at hand cannot be converted, and the fix; whoever knows the file makes it a ModelError."""

    def __init__(
        self, reason: str, mend: str = "replace it in the model; docs/models/onnx.md lists what is supported"
    ) -> None:
        self.reason = reason
        self.mend = mend
        super().__init__(reason, mend)


def require(condition: object, reason: str) -> None:
    """Refuse a node that contradicts itself. Raises NodeError."""
    if not condition:
        raise NodeError(reason, DAMAGED)


def one_line(text: object) -> str:
    """Make a name from a file, or the message of a library, fit into an error."""
    line = re.sub(r"[^!-~]+", " ", str(text)).strip()
    return line if len(line) <= _TEXT_MOST else f"{line[:_TEXT_MOST]}..."


@dataclass(frozen=True, eq=False)
class Value:
    """One tensor of the file."""

    name: str
    shape: Shape
    dtype: np.dtype[Any]
    data: Array | None = None  # constants only
    grid: Quantization | None = None  # of a float constant that came from integers; its axis means nothing


@dataclass(frozen=True, eq=False)
class Node:
    """One operator that depends on the inputs; None stands for what the file leaves out."""

    kind: str
    name: str
    inputs: list[Value | None]
    outputs: list[Value | None]
    attributes: Mapping[str, Any]  # with the schema's defaults; strings are decoded

    @property
    def shape(self) -> Shape:
        """Return the shape of the first output."""
        assert self.outputs[0] is not None
        return self.outputs[0].shape

    def optional(self, position: int) -> Value | None:
        """Return an input, or None where it was left out."""
        return self.inputs[position] if position < len(self.inputs) else None

    def input(self, position: int) -> Value:
        """Return an input that must be there. Raises NodeError."""
        found = self.optional(position)
        if found is None:
            raise NodeError(f"input {position} is missing", DAMAGED)
        return found

    def constant(self, position: int) -> Array:
        """Return the value of an input that must be known now. Raises NodeError."""
        found = self.input(position)
        if found.data is None:
            raise NodeError(f"input {position} ({found.name}) is computed at run time", FIXED)
        return found.data

    def scalar(self, position: int, default: float) -> float:
        """Return a constant input of one element, or the default where it was left out. Raises NodeError."""
        if self.optional(position) is None:
            return default
        values = self.constant(position)
        require(values.size == 1, f"input {position} has {values.size} elements, not one")
        return float(values.reshape(-1)[0])

    def integers(self, position: int, attribute: str = "") -> list[int]:
        """Return a constant input, or the attribute that earlier opsets have instead; none if both are left out."""
        if self.optional(position) is None:
            return list(self.attributes.get(attribute, ()))
        return [int(value) for value in self.constant(position).reshape(-1)]

    def axis(self, axis: int, rank: int | None = None) -> int:
        """Count an axis from 0; it is one of the first input unless `rank` is given. Raises NodeError."""
        rank = len(self.input(0).shape) if rank is None else rank
        require(-rank <= axis < rank, f"axis {axis} is out of range for a tensor of rank {rank}")
        return axis % rank


@dataclass(frozen=True)
class Network:
    """Hold nodes in an order that can run."""

    nodes: list[Node]
    inputs: list[Value]
    outputs: list[tuple[str, Value]]  # with their names
    notes: list[str]  # for the user
