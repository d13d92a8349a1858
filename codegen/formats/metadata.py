"""Read what a .tflite file says about its inputs and outputs, in its signature and its metadata.

Source: metadata_schema.fbs of tensorflow/tflite-support, from which the fields' numbers are taken.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterator
from contextlib import suppress
from typing import Any, Final

from flatbuffers.number_types import Float32Flags, Uint8Flags
from flatbuffers.table import Table

from gossamer.codegen.formats.vectors import DAMAGE, FileError, Vectors
from gossamer.codegen.ir import Description, DType, Graph, Normalization, Tensor

_SUBGRAPHS: Final = 3  # In ModelMetadata.
_INPUTS: Final = 2  # In SubGraphMetadata.
_OUTPUTS: Final = 3
_NAME: Final = 0  # In TensorMetadata.
_PROCESS_UNITS: Final = 4
_OPTIONS_TYPE: Final = 0  # In ProcessUnit.
_OPTIONS: Final = 1
_MEAN: Final = 0  # In NormalizationOptions.
_DEVIATION: Final = 1
_NORMALIZATION_TYPE: Final = 1
_ENTRIES_MOST: Final = 1 << 9


def descriptions_of(model: Any, graph: Graph, vectors: Vectors) -> dict[str, Description]:
    """Describe the inputs and outputs by their tensors' names. Damaged parts are left out."""
    found: dict[str, Description] = {}
    with suppress(FileError, *DAMAGE):
        for tensor, name in _signature(model, graph, vectors):
            found[tensor.name] = Description(name)
    with suppress(FileError, *DAMAGE):
        for tensor, table in _tensor_metadata(model, graph, vectors):
            name = found.get(tensor.name, Description()).name
            if (offset := _offset(table, _NAME)) and re.fullmatch(r"((in|out)put_\d+)?", name):
                name = vectors.text(table.String(table.Pos + offset), "a name")
            found[tensor.name] = Description(name, _normalization(table, tensor))
    return found


def _signature(model: Any, graph: Graph, vectors: Vectors) -> Iterator[tuple[Tensor, str]]:
    if not model.SignatureDefsLength():
        return
    signature = model.SignatureDefs(0)
    for member, stem, tensors in (("Inputs", "in", graph.inputs), ("Outputs", "out", graph.outputs)):
        entries = map(getattr(signature, member), range(vectors.count(signature, member, _ENTRIES_MOST)))
        names = {entry.TensorIndex(): vectors.text(entry.Name(), "a name") for entry in entries}
        for number, tensor in enumerate(tensors):
            if tensor.index in names:
                # Our conversion of Keras models adds this prefix to keep the order.
                yield tensor, names[tensor.index].removeprefix(f"{stem}{number}_")


def _tensor_metadata(model: Any, graph: Graph, vectors: Vectors) -> Iterator[tuple[Tensor, Table]]:
    entries = map(model.Metadata, range(vectors.count(model, "Metadata", _ENTRIES_MOST)))
    entry = next((one for one in entries if vectors.text(one.Name(), "a name") == "TFLITE_METADATA"), None)
    if entry is None or entry.Buffer() >= model.BuffersLength():
        return
    data = vectors.array(model.Buffers(entry.Buffer()), "Data").tobytes()
    subgraph = _tables(Table(data, int.from_bytes(data[:4], "little")), _SUBGRAPHS)[0]
    for field, tensors in ((_INPUTS, graph.inputs), (_OUTPUTS, graph.outputs)):
        if len(tables := _tables(subgraph, field)) == len(tensors):
            yield from zip(tensors, tables, strict=True)


def _normalization(table: Table, tensor: Tensor) -> Normalization | None:
    for unit in _tables(table, _PROCESS_UNITS):
        offset = _offset(unit, _OPTIONS_TYPE)
        if not offset or unit.Get(Uint8Flags, unit.Pos + offset) != _NORMALIZATION_TYPE:
            continue
        options = Table(unit.Bytes, unit.Indirect(unit.Pos + _offset(unit, _OPTIONS)))
        mean = _floats(options, _MEAN)
        deviation = _floats(options, _DEVIATION)
        if tensor.dtype is DType.UINT8 and (tensor.quantization is None or set(deviation) == {1}):
            return None  # This describes the bytes of the tensor, not the real numbers that they stand for.
        if mean and deviation and all(map(math.isfinite, mean + deviation)) and min(deviation) > 0:
            return Normalization(mean, deviation)
    return None


def _offset(table: Table, field: int) -> int:
    return int(table.Offset(4 + 2 * field))


def _tables(table: Table, field: int) -> list[Table]:
    offset = _offset(table, field)
    count = min(table.VectorLen(offset), _ENTRIES_MOST) if offset else 0
    return [Table(table.Bytes, table.Indirect(table.Vector(offset) + 4 * number)) for number in range(count)]


def _floats(table: Table, field: int) -> tuple[float, ...]:
    offset = _offset(table, field)
    if not offset or table.VectorLen(offset) > _ENTRIES_MOST:
        return ()
    return tuple(table.GetVectorAsNumpy(Float32Flags, offset).tolist())
