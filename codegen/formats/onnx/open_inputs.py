"""Find what a file leaves open about its inputs: the lengths of axes, and values that select a branch."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

import onnx
from onnx import numpy_helper

from gossamer.codegen.formats.fixed import Fixed
from gossamer.codegen.formats.onnx.loading import REJECTED
from gossamer.codegen.formats.onnx.network import one_line
from gossamer.codegen.ir import ModelError, shape_text
from gossamer.codegen.passes.shape_rules import Shape

MEASURING: Final = ("Shape", "Size")  # their results are known whatever the input holds
_UNNAMED: Final = ("", "?", "None")

_Axis = int | str  # a length, or the name of an open one


@dataclass(frozen=True)
class Need:
    """Say why an option is needed, and how it is written."""

    reason: str
    option: str


def shapes_of(declared: Sequence[onnx.ValueInfoProto], fixed: Fixed) -> tuple[list[Shape], list[str], list[Need]]:
    """Return the inputs' shapes, notes for the user, and what is missing. An open batch is 1. Raises ModelError."""
    axes = {one_line(one.name): _axes(one) for one in declared}
    known = {own[0]: 1 for own in axes.values() if own and isinstance(own[0], str)}  # the names of the batch
    for name, shape in fixed.shapes.items():
        own = axes[name]
        _check_fits(name, own, shape)
        known |= {axis: n for axis, n in zip(own or (), shape, strict=False) if isinstance(axis, str) and axis != "?"}
    shapes, notes, needs = [], [], []
    for one in declared:
        name = one_line(one.name)
        own = axes[name]
        lengths = fixed.shapes.get(name) or _lengths(own or [], known)
        shapes.append(tuple(length or 0 for length in lengths))
        if name in fixed.shapes:
            continue
        if own is None or None in lengths:
            example = "x".join("N" if length is None else str(length) for length in lengths) or "1xN"
            needs.append(Need(f"input {name} has the dynamic shape {_text(own)}", f"--shape {name}={example}"))
        elif list(lengths) != own:
            notes.append(f"input {name} is {_text(own)} in the file; it is taken as {shape_text(shapes[-1])}")
    return shapes, notes, needs


def _axes(declared: onnx.ValueInfoProto) -> list[_Axis] | None:
    """Return the axes of an input, or None if the file does not even give their number."""
    tensor = declared.type.tensor_type
    axes = [
        dim.dim_value if dim.HasField("dim_value") and dim.dim_value >= 0 else one_line(dim.dim_param)
        for dim in tensor.shape.dim
    ]
    return ["?" if axis in _UNNAMED else axis for axis in axes] if tensor.HasField("shape") else None


def _lengths(axes: Sequence[_Axis], known: dict[str, int]) -> list[int | None]:
    """Return the length of each axis, or None. A batch without a name is first, or second in a recurrent state."""
    is_state = "?" in known and [isinstance(axis, int) for axis in axes] == [True, False, True]
    lengths: list[int | None] = []
    for place, axis in enumerate(axes):
        if isinstance(axis, int):
            lengths.append(axis)
        elif axis == "?":
            lengths.append(1 if place == 0 or is_state else None)
        else:
            lengths.append(known.get(axis, 1 if "batch" in axis.lower() else None))
    return lengths


def _check_fits(name: str, axes: Sequence[_Axis] | None, shape: Shape) -> None:
    if axes is None:
        return
    if len(axes) != len(shape) or any(isinstance(a, int) and a != n for a, n in zip(axes, shape, strict=True)):
        what = f"{shape_text(shape)} does not fit the input {name}, which is {_text(axes)}"
        raise ModelError(what, "--shape", "give every axis, and change only the open ones")


def _text(axes: Sequence[_Axis] | None) -> str:
    return "[...]" if axes is None else f"[{', '.join(map(str, axes))}]"


def switches(
    declared: Sequence[onnx.ValueInfoProto],
    nodes: Sequence[onnx.NodeProto],
    initializers: Iterable[onnx.TensorProto],
    fixed: Fixed,
) -> list[Need]:
    """List the inputs of one element that alone decide the branch of an If, with a value that they are compared to."""
    varying = [one for one in declared if one_line(one.name) not in fixed.constants]
    single = {one.name for one in varying if set(_lengths(_axes(one) or [], {})) <= {1}}
    sources = {one.name: {one.name} for one in varying}
    constants = {tensor.name: tensor for tensor in initializers}
    deciding: set[str] = set()
    examples: dict[str, str] = {}
    for node in nodes:
        read = set[str]().union(*(sources.get(name, ()) for name in node.input if node.op_type not in MEASURING))
        if node.op_type == "Constant" and node.attribute and node.output:
            constants[node.output[0]] = node.attribute[0].t
        elif node.op_type == "Equal":
            for other in filter(None, map(constants.get, node.input)):
                with suppress(*REJECTED, TypeError, KeyError):
                    examples = dict.fromkeys(read, one_line(numpy_helper.to_array(other).item())) | examples
        elif node.op_type == "If":
            deciding |= read if read <= single and len(read) < len(varying) else set()
            read = {one.name for one in varying}  # its branches can read any of them
        sources |= dict.fromkeys(node.output, read)
    return [
        Need(f"an If depends on the input {name}", f"--constant {name}={examples.get(one.name, 'VALUE')}")
        for one in varying
        if one.name in deciding and (name := one_line(one.name))
    ]
