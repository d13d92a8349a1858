"""Read the input and output of a backbone, which decide the shape of a fleet's readings and features."""

from __future__ import annotations

import math
import struct
import zlib
from pathlib import Path
from typing import Any, Final

from gossamer.errors import GossamerError
from gossamer.fleet.config.speech_entry import read_speech_entry
from gossamer.spec.fronts import Backbone

_TYPES: Final = {0: "float32", 1: "float16", 2: "int32", 3: "uint8", 7: "int16", 9: "int8"}  # of the schema
_DAMAGE: Final = (struct.error, IndexError, ValueError, TypeError, AttributeError, OverflowError)


def read_backbone(name: str, path: Path) -> Backbone:
    """Describe a .tflite file with one int8 input and one int8 output. Raises FileNotFoundError, GossamerError."""
    import tflite  # here, because most fleets have no backbone

    try:
        data = path.read_bytes()
    except FileNotFoundError:
        raise
    except OSError as error:
        raise GossamerError(f"cannot be read: {error.strerror}", None, "name a .tflite file") from error
    if data[4:8] != b"TFL3":
        raise GossamerError("is not a .tflite file", None, "convert the model to TensorFlow Lite, with int8 tensors")
    try:
        graph = tflite.Model.GetRootAs(data).Subgraphs(0)
        if graph.InputsLength() != 1:
            raise GossamerError(f"has {graph.InputsLength()} inputs", None, "a backbone has one")
        if graph.OutputsLength() != 1:
            fix = "a backbone has one; choose it with `gossamer codegen --cut`"
            raise GossamerError(f"has {graph.OutputsLength()} outputs", None, fix)
        first, last = graph.Tensors(graph.Inputs(0)), graph.Tensors(graph.Outputs(0))
        _require_int8(first, "input")
        _require_int8(last, "output")
        scale, zero_point = first.Quantization().Scale(0), first.Quantization().ZeroPoint(0)
        shape, outputs = _shape(first), math.prod(_shape(last))
        if not 0 < scale < math.inf or min(*shape, outputs) < 1:
            raise ValueError
        speech = read_speech_entry(data)
        centre = last.Quantization().ZeroPoint(0) if speech else 0
    except _DAMAGE as error:
        raise GossamerError("is damaged", None, "copy or convert it again") from error
    return Backbone(name, path, zlib.crc32(data), shape, scale, zero_point, outputs, None, centre, speech)


def _shape(tensor: Any) -> tuple[int, ...]:
    return tuple(int(size) for size in tensor.ShapeAsNumpy())


def _require_int8(tensor: Any, role: str) -> None:
    if (kind := _TYPES.get(tensor.Type(), "non-numeric")) != "int8":
        command = "gossamer codegen MODEL --quantize INPUTS.npz --precision int8"
        fix = f"a backbone needs int8 at both ends; `{command}` writes such a file"
        raise GossamerError(f"has a {kind} {role}", None, fix)
    if (quantization := tensor.Quantization()) is not None and quantization.ScaleLength() > 1:
        fix = "normalize the values outside the model, and quantize it again"
        raise GossamerError(f"has an {role} with a scale for each channel, not one scale", None, fix)
