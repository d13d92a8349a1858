"""Look for ONNX files on which the reader, or what follows it, fails otherwise than by a one-line ModelError.

usage: python -m tests.onnx.fuzz [SECONDS]

Most mutations change one field of the parsed model, so that the file still parses and reaches our conversion; the
others damage bytes as the fuzzer of .tflite files does. What fails is left in the current folder as crash-*.onnx.
"""

from __future__ import annotations

import hashlib
import sys
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import numpy as np
import onnx
from onnx import numpy_helper

from gossamer.codegen.formats.onnx.builder import CONVERTERS
from gossamer.codegen.formats.onnx.convert import read_graph
from gossamer.codegen.formats.write import write
from gossamer.codegen.ir import ModelError, OperatorError
from gossamer.codegen.lower import lower_graph
from gossamer.codegen.passes import fold, shapes
from tests.onnx.nets import random_net, random_rounding
from tests.tflite import fuzz_reader

_INTEGERS = [-(2**63), -(2**31), -5, -2, -1, 0, 0, 1, 1, 2, 3, 4, 5, 7, 13, 64, 2**16, 2**31, 2**62, 2**63 - 1]
_REALS = [0.0, -0.0, -1.0, 0.5, 2.0, 1e-40, 1e-20, 1e20, 3e38, np.inf, -np.inf, np.nan]


def convert(data: bytes) -> None:
    """Read, write as .tflite and lower, and let every refusal pass."""
    try:
        graph = read_graph(data, Path("fuzz.onnx"))
        if sum(tensor.size for tensor in graph.tensors()) < 1 << 16:  # larger ones only take longer
            write(graph)
            lower_graph(fold.fold(shapes.infer(graph)))
    except ModelError as error:
        assert "\n" not in str(error)
    except OperatorError:
        pass


def seeds(count: int) -> list[onnx.ModelProto]:
    """Return random networks, float and quantized."""
    nets = (random_net(seed, 2, random_rounding) if seed % 2 else random_net(seed, 4) for seed in range(count))
    return [net.model() for net in nets]


def mutations(models: Sequence[onnx.ModelProto], seed: int) -> Iterator[bytes]:
    """Yield damaged files without end."""
    draw = np.random.default_rng(seed)
    damaged = fuzz_reader.mutations([model.SerializeToString() for model in models], seed)
    while True:
        model = onnx.ModelProto()
        model.CopyFrom(_one_of(draw, models))
        for _ in range(draw.integers(1, 4)):
            _one_of(draw, _CHANGES)(model, draw)
        yield model.SerializeToString() if draw.integers(4) else next(damaged)


def _one_of(draw: np.random.Generator, items: Sequence[Any]) -> Any:
    return items[draw.integers(len(items))]


def _change_list(items: Any, draw: np.random.Generator, value: Any) -> None:
    change = draw.integers(4)
    if change == 0 or not items:
        items.append(value)
    elif change == 1:
        del items[int(draw.integers(len(items)))]
    else:
        items[int(draw.integers(len(items)))] = value


def _attribute(model: onnx.ModelProto, draw: np.random.Generator) -> None:
    """Change an attribute, or add one that the operator may have."""
    node = _one_of(draw, model.graph.node)
    if not onnx.defs.has(node.op_type) or not (known := onnx.defs.get_schema(node.op_type).attributes):
        return
    name = _one_of(draw, sorted(known))
    found = next((one for one in node.attribute if one.name == name), None)
    found = found or node.attribute.add(name=name, type=int(known[name].type))
    if found.type == found.INTS:
        _change_list(found.ints, draw, _one_of(draw, _INTEGERS))
    elif found.type == found.INT:
        found.i = _one_of(draw, _INTEGERS)
    elif found.type == found.FLOAT:
        found.f = _one_of(draw, _REALS)
    elif found.type == found.STRING:
        found.s = _one_of(draw, [b"", b"SAME_UPPER", b"SAME_LOWER", b"VALID", b"wrap", b"linear", b"reverse", b"\xff"])


def _constant(model: onnx.ModelProto, draw: np.random.Generator) -> None:
    """Change a value or the shape of a constant."""
    numbers = [tensor for tensor in model.graph.initializer if tensor.data_type != tensor.STRING]
    if not numbers:
        return
    tensor = _one_of(draw, numbers)
    values = numpy_helper.to_array(tensor).copy()
    if draw.integers(2) and values.size:
        value = np.array(_one_of(draw, _REALS if values.dtype.kind == "f" else _INTEGERS))
        with np.errstate(all="ignore"):
            values.flat[draw.integers(values.size)] = value.astype(values.dtype)
    else:
        shape = list(values.shape)
        _change_list(shape, draw, int(draw.integers(5)))
        values = np.resize(values, shape)
    tensor.CopyFrom(numpy_helper.from_array(values, tensor.name))


def _input(model: onnx.ModelProto, draw: np.random.Generator) -> None:
    declared = _one_of(draw, model.graph.input).type.tensor_type
    if not draw.integers(4):
        declared.elem_type = int(draw.integers(28))
        return
    lengths = [dim.dim_value for dim in declared.shape.dim]
    _change_list(lengths, draw, _one_of(draw, _INTEGERS))
    del declared.shape.dim[:]
    for length in lengths:
        declared.shape.dim.add(dim_value=length)


def _link(model: onnx.ModelProto, draw: np.random.Generator) -> None:
    graph = model.graph
    names = [
        "",
        *(one.name for one in (*graph.input, *graph.initializer)),
        *(n for one in graph.node for n in one.output),
    ]
    node = _one_of(draw, graph.node)
    _change_list(node.input if draw.integers(4) else node.output, draw, _one_of(draw, names))
    if not draw.integers(4):
        graph.output.add(name=_one_of(draw, names))


def _kind(model: onnx.ModelProto, draw: np.random.Generator) -> None:
    if draw.integers(2):
        _one_of(draw, model.graph.node).op_type = _one_of(draw, sorted(CONVERTERS))
    else:
        model.opset_import[0].version = int(draw.integers(1, 31))


_CHANGES = [_attribute, _attribute, _constant, _constant, _input, _link, _kind]


def run(models: Sequence[onnx.ModelProto], seed: int, count: int | None = None, seconds: float = 60) -> int:
    """Try mutations until the count or the time is used up; return how many."""
    end_s = time.monotonic() + seconds
    for tried, data in enumerate(mutations(models, seed)):
        if tried == count or (count is None and time.monotonic() > end_s):
            return tried
        path = Path(f"crash-{hashlib.sha256(data).hexdigest()[:16]}.onnx")
        path.write_bytes(data)  # beforehand, since the onnx package is C++ and could end the process
        convert(data)
        path.unlink()
    raise AssertionError("mutations end")


if __name__ == "__main__":
    from tests.onnx.backend import cases

    start = [*seeds(300), *(case.model for case in cases() if case.model.ByteSize() < 4096)]
    print(f"{run(start, time.time_ns(), seconds=float(sys.argv[1]) if sys.argv[1:] else 60)} files, nothing found")
