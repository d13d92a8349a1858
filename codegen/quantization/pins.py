"""Read `--pin LAYER=TYPE`, and find the operators and inputs that it names."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase

from gossamer.codegen.formats.channels import unmarked
from gossamer.codegen.ir import DType, Graph, ModelError, Tensor
from gossamer.codegen.quantization.arithmetic import MOVES
from gossamer.codegen.quantization.cycles import TYPES
from gossamer.codegen.quantization.quantizer import type_of
from gossamer.util.suggestions import did_you_mean, joined_advice, similar_names


@dataclass(frozen=True)
class Pin:
    """Hold a type for some layers or inputs."""

    place: str  # an operator's number, a range of them, or a name that may contain *
    dtype: DType

    @classmethod
    def parse(cls, text: str) -> Pin:
        """Read LAYER=TYPE. Raises ModelError."""
        place, _, name = text.rpartition("=")
        if not place or name not in [dtype.value for dtype in TYPES]:
            fix = "write LAYER=int8, LAYER=int16 or LAYER=float32"
            raise ModelError(f"{text!r} does not name a layer and its type", "--pin", fix)
        return cls(place, DType(name))


def pinned(graph: Graph, pins: Sequence[Pin]) -> dict[Tensor, DType]:
    """Return the types of the pinned inputs, and of the pinned operators by their output; the last pin wins.

    Raises ModelError.
    """
    makers = {operator.output: operator for operator in graph.operators}
    found: dict[Tensor, DType] = {}
    for pin in pins:
        tensors = _named(graph, pin.place)
        if not tensors:
            raise _unknown(graph, pin.place)
        if all(tensor in makers and type_of(makers[tensor], pin.dtype) is not pin.dtype for tensor in tensors):
            what = f"{pin.place} is {makers[tensors[0]].kind}, which has no {pin.dtype.value} kernel"
            raise ModelError(what, "--pin", "leave this pin out, or give float32")
        found |= dict.fromkeys(tensors, pin.dtype)
    return found


def neighbours(graph: Graph, fine: Sequence[Tensor]) -> dict[Tensor, Tensor]:
    """Map the operators that must not be int8 either, by their output, to the tensor that they would round.

    They are those that read these tensors, directly or through operators that only move elements, and those that only
    move elements into them.
    """
    passing, found = {tensor: tensor for tensor in fine}, {}
    for operator in graph.operators:
        if read := next((passing[tensor] for tensor in operator.inputs if tensor in passing), None):
            found[operator.output] = read
            passing |= {operator.output: read} if operator.kind in MOVES else {}
    wanted: dict[Tensor | None, Tensor] = {tensor: tensor for tensor in fine}
    for operator in reversed(graph.operators):
        if operator.output in fine or (operator.kind in MOVES and operator.output in wanted):
            found[operator.output] = wanted[operator.output]
            wanted |= dict.fromkeys(operator.inputs, wanted[operator.output])
    return found


def _named(graph: Graph, place: str) -> list[Tensor]:
    if numbers := re.fullmatch(r"(\d{1,9})(?:-(\d{1,9}))?", place):
        wanted = range(int(numbers[1]), int(numbers[2] or numbers[1]) + 1)
        if found := [operator.output for operator in graph.operators if operator.index in wanted]:
            return found
    names = _names(graph)
    # PyTorch's exporter names the output of the node /fc/Gemm as /fc/Gemm_output_0.
    exact = [
        tensor
        for tensor, name in names.items()
        if place in (unmarked(tensor.name), name, name.removesuffix("_output_0"))
    ]
    found = exact or [tensor for tensor, name in names.items() if fnmatchcase(name, place)]
    parts = {operator.index for operator in graph.operators if operator.output in found}  # an operator may be split
    return list(dict.fromkeys([*found, *(one.output for one in graph.operators if one.index in parts - {-1})]))


def _names(graph: Graph) -> dict[Tensor, str]:
    """Return the names without what converters and readers append to them."""
    tensors = [*(one for one in graph.inputs if one.dtype is DType.FLOAT32), *(one.output for one in graph.operators)]
    return {tensor: unmarked(tensor.name).split(";")[0] for tensor in tensors}


def _unknown(graph: Graph, place: str) -> ModelError:
    names = list(_names(graph).values())
    near = [name for name in names if place.casefold() in name.casefold()][:3] or similar_names(place, names, count=3)
    fix = "--cut list prints the operators' numbers and names"
    what = f"{place!r} is neither an operator's number nor the name of a layer or an input"
    return ModelError(what, "--pin", joined_advice(did_you_mean(near, ""), fix))
