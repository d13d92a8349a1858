"""Parse an ONNX file, read its external data, and bring it to an opset that the converters know."""

from __future__ import annotations

from collections.abc import Iterator
from math import prod
from pathlib import Path
from typing import Final

import onnx
import onnx.inliner
import onnx.version_converter
from google.protobuf.message import DecodeError
from onnx import external_data_helper

from gossamer.codegen.formats.limits import ONNX_EXTERNAL_BYTES_MAX, ONNX_NODES_MAX
from gossamer.codegen.formats.onnx.network import one_line
from gossamer.codegen.ir import ModelError
from gossamer.codegen.passes.shape_rules import DAMAGED

STANDARD: Final = ("", "ai.onnx")  # both name the domain of the standard operators
# What the onnx package raises for a model that it rejects.
REJECTED: Final = (onnx.checker.ValidationError, onnx.shape_inference.InferenceError, RuntimeError, ValueError)
_OPSET_LEAST: Final = 13  # older models are converted to it
_OPSET_MOST: Final = 29  # a later one may change what an operator means


def load(data: bytes, path: Path) -> onnx.ModelProto:
    """Return a model that holds all its data and has no local functions. Raises ModelError."""
    try:
        model = onnx.load_model_from_string(data)
    except DecodeError, UnicodeDecodeError:
        raise ModelError("this is not an ONNX file, or it is truncated", str(path), "copy or export it again") from None
    if not model.graph.output:
        raise ModelError("this is not an ONNX model: it has no outputs", str(path), "copy or export it again")
    if len(model.graph.node) > ONNX_NODES_MAX:
        raise ModelError(f"more than {ONNX_NODES_MAX:,} nodes", str(path), "no microcontroller holds this model")
    opset, newest = opset_of(model), min(_OPSET_MOST, onnx.defs.onnx_opset_version())
    if not 1 <= opset <= newest:
        what = f"opset {opset} is unknown" if opset else "the model uses no opset of the standard operators"
        raise ModelError(what, str(path), f"export it with opset_version={newest} or lower")
    _load_external_data(model, path)
    try:
        model = onnx.inliner.inline_local_functions(model, convert_version=True) if model.functions else model
    except REJECTED as error:
        raise ModelError(f"its functions cannot be inlined: {one_line(error)}", str(path), DAMAGED) from None
    return model


def opset_of(model: onnx.ModelProto) -> int:
    """Return the version of the standard operators, or 0."""
    return next((int(one.version) for one in model.opset_import if one.domain in STANDARD), 0)


def upgraded(model: onnx.ModelProto, file: str) -> onnx.ModelProto:
    """Return the model in opset 13 or later. Raises ModelError."""
    opset = opset_of(model)
    if opset >= _OPSET_LEAST:
        return model
    try:
        model = onnx.version_converter.convert_version(model, _OPSET_LEAST)
    except (*REJECTED, IndexError, onnx.version_converter.ConvertError) as error:
        what = f"onnx cannot convert it from opset {opset}: {one_line(str(error).rpartition('failed: ')[2])}"
        raise ModelError(what, file, f"export it with opset_version={_OPSET_LEAST} or later") from None
    if opset < 11:
        for node in model.graph.node:
            if node.op_type == "Resize":
                _keep_old_resizing(node)
    return model


def _keep_old_resizing(node: onnx.NodeProto) -> None:
    """Spell out how Resize and Upsample sampled before opset 11; the version converter leaves the new defaults."""
    old = {"coordinate_transformation_mode": "asymmetric", "nearest_mode": "floor"}
    kept = [attribute for attribute in node.attribute if attribute.name not in old]
    del node.attribute[:]
    node.attribute.extend([*kept, *(onnx.helper.make_attribute(*item) for item in old.items())])


def _load_external_data(model: onnx.ModelProto, path: Path) -> None:
    """Read the tensors that are stored beside the model. The onnx package refuses locations outside its folder."""
    total_bytes = 0
    for tensor in filter(external_data_helper.uses_external_data, _tensors(model.graph)):
        entries = {entry.key: entry.value for entry in tensor.external_data}
        location = one_line(entries.get("location", ""))
        try:
            stored_bytes = (path.parent / entries.get("location", "")).stat().st_size
            total_bytes += max(prod(tensor.dims), int(entries.get("length", stored_bytes)))
            if total_bytes > ONNX_EXTERNAL_BYTES_MAX:
                what = f"more than {ONNX_EXTERNAL_BYTES_MAX >> 20} MiB of external data"
                raise ModelError(what, str(path), "no microcontroller holds this model")
            external_data_helper.load_external_data_for_tensor(tensor, str(path.parent))
            tensor.data_location = tensor.DEFAULT  # older versions of the package leave that to the caller
        except FileNotFoundError:
            mend = "copy that file into the model's folder, or export with external_data=False"
            raise ModelError(f"its weights are in {location}, which is missing", str(path), mend) from None
        except (*REJECTED, OSError, TypeError) as error:
            what = f"its weights in {location} cannot be read: {one_line(error)}"
            raise ModelError(what, str(path), "export it again, with external_data=False") from None


def _tensors(graph: onnx.GraphProto) -> Iterator[onnx.TensorProto]:
    yield from graph.initializer
    for node in graph.node:
        for attribute in node.attribute:
            if attribute.HasField("t"):
                yield attribute.t
            if attribute.HasField("g"):
                yield from _tensors(attribute.g)
