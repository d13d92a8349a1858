"""Run an ONNX file with ONNX Runtime, for `source.compare`."""

from __future__ import annotations

import importlib.util
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

import numpy as np

from gossamer.codegen.formats import onnx
from gossamer.codegen.formats.fixed import Fixed
from gossamer.codegen.formats.model_file import find_reader, plain_bytes
from gossamer.codegen.formats.read import read_model
from gossamer.codegen.inspection import source
from gossamer.codegen.inspection.accuracy import quantize
from gossamer.codegen.ir import Array, Graph
from gossamer.codegen.program import Program
from gossamer.errors import GossamerError
from gossamer.util.installing import install_extra

_NAME: Final = "ONNX Runtime"


class RuntimeRefusedError(GossamerError):
    """Report a model that ONNX Runtime did not run."""


def compare(model: Path, program: Program, samples: int | source.Inputs, fixed: Fixed | None = None) -> list[str]:
    """Say how far a program is from what ONNX Runtime makes of its file; nothing if that is no ONNX file."""
    if find_reader(model, plain_bytes(model, "a model")) is not onnx.READER:
        return []
    if importlib.util.find_spec("onnxruntime") is None:
        return [f"not compared with {_NAME}, which is not installed: {install_extra('onnx')}"]
    try:
        return source.compare(program, runner(model, read_model(model, fixed=fixed), fixed), _NAME, samples)
    except RuntimeRefusedError as refused:
        return [f"not compared with {_NAME}, which refuses the file: {refused}"]


def runner(model: Path | bytes, graph: Graph, fixed: Fixed | None = None) -> source.Run:
    """Return a function that runs a model, of which the reader made `graph`. Both raise RuntimeRefusedError.

    Graph optimization is off, so that a QDQ model computes what the standard defines on every processor.
    """
    import onnxruntime

    options = onnxruntime.SessionOptions()
    options.graph_optimization_level = onnxruntime.GraphOptimizationLevel.ORT_DISABLE_ALL
    options.log_severity_level, options.intra_op_num_threads = 4, 1
    try:
        session = onnxruntime.InferenceSession(model, options, ["CPUExecutionProvider"])
    except Exception as error:  # its errors have no other base class
        raise RuntimeRefusedError(_first_line(error)) from None

    constants = _constants(session.get_inputs(), fixed or Fixed())
    varying = [given for given in session.get_inputs() if given.name not in constants]

    def run(inputs: list[Array]) -> Sequence[Array]:
        feeds = {
            given.name: values.astype(np.int64) if given.type == "tensor(int64)" else quantize(values, tensor)
            for given, values, tensor in zip(varying, inputs, graph.inputs, strict=True)
        }
        try:
            outputs = session.run(None, feeds | constants)
        except Exception as error:
            raise RuntimeRefusedError(_first_line(error)) from None
        return [source.real(values, tensor) for values, tensor in zip(outputs, graph.outputs, strict=True)]

    return run


def _constants(inputs: Sequence[Any], fixed: Fixed) -> dict[str, Array]:
    """Return the values of the session's inputs that `--constant` fixes; an open axis has the length 1."""
    found = {}
    for given in inputs:
        if given.name in fixed.constants:
            shape = fixed.shapes.get(given.name) or tuple(n if isinstance(n, int) else 1 for n in given.shape)
            dtype = given.type.removeprefix("tensor(").removesuffix(")")
            found[given.name] = fixed.values(given.name, shape, np.dtype("float32" if dtype == "float" else dtype))
    return found


def _first_line(error: Exception) -> str:
    return str(error).strip().partition("\n")[0][:200]
