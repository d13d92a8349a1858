"""Make an int8 graph of a float32 or uint8 one, and tell what that costs."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen._formats.read import parse_model
from gossamer.codegen._formats.write import write
from gossamer.codegen._inspection import host
from gossamer.codegen._inspection.accuracy import quantize
from gossamer.codegen._inspection.source import real
from gossamer.codegen._passes import shapes
from gossamer.codegen._quantization._calibration import Precision, Wanted, calibrate
from gossamer.codegen._quantization._input_scales import with_normalizations
from gossamer.codegen._quantization._precision import candidates
from gossamer.codegen._quantization._samples import read_calibration
from gossamer.codegen._quantization._unsigned import is_unsigned, to_reals, to_signed
from gossamer.codegen._quantization._verdict import Grade, Verdict, judge
from gossamer.codegen._quantization.quantize_model import check_reals, with_real_weights
from gossamer.codegen.ir import Graph, ModelError, OperatorError
from gossamer.codegen.program import Program, Settings, compile_graph

Array = NDArray[Any]


def quantize_on(graph: Graph, data: Path, file: str, wanted: Wanted) -> tuple[Graph, Verdict]:
    """Return the int8 form of a float32 or uint8 graph, and what it costs. Raises ModelError.

    `data` has the inputs that set the ranges. It is an .npz with x [n, ...], as the model takes them (x0, x1, ... for
    several inputs), and perhaps labels y [n]: classes, or real numbers.
    """
    if is_unsigned(graph):
        return _signed(graph, data, file, wanted)
    check_reals(graph, file)
    whole = compile_graph(with_real_weights(graph), Settings(name="whole"), file)
    samples = read_calibration(data, whole.graph)
    calibrated, tried = calibrate(whole.graph, samples, wanted), []
    for inner, kind, types in candidates(calibrated, wanted, file):
        quantized = with_normalizations(inner, calibrated.normalizations)
        small = _as_written(quantized, file)
        verdict = judge(whole.graph, small, samples, wanted, (calibrated, inner))
        sizes = f"float32 -> {kind}: {whole.flash_bytes:,} -> {small.flash_bytes:,} bytes of constants;"
        verdict = replace(verdict, lines=(f"{sizes} {verdict.lines[0]}", *verdict.lines[1:], *types))
        if verdict.grade is Grade.SOUND:
            return quantized, verdict
        tried.append((quantized, verdict))
    return min(tried, key=lambda one: one[1].grade)  # Of those that fail alike, the first is the fastest.


def _signed(graph: Graph, data: Path, file: str, wanted: Wanted) -> tuple[Graph, Verdict]:
    if wanted.precision is not Precision.INT8 or wanted.pins:
        what = "a uint8 model has already lost what a finer type could keep"
        raise ModelError(what, file, "leave out --precision and --pin, or quantize the float32 model")
    try:
        graph = shapes.infer(graph)
        quantized, reals = to_signed(graph), to_reals(graph)
    except OperatorError as refused:
        raise ModelError.of(refused, file) from None
    whole, samples = compile_graph(reals, Settings(name="whole"), file), read_calibration(data, graph)
    small = _as_written(quantized, file)
    verdict = judge(whole.graph, small, samples, wanted, None)
    sizes = f"uint8 -> int8: {small.flash_bytes:,} bytes of constants; against its weights in float32,"
    return quantized, replace(verdict, lines=(f"{sizes} {verdict.lines[0]}", *verdict.lines[1:]))


def _as_written(quantized: Graph, file: str) -> Program:
    return compile_graph(parse_model(write(quantized), file), Settings(name="small"), file)


def quantized_samples(data: Path, graph: Graph) -> list[list[Array]]:
    """Return the samples of `quantize_on` as the quantized graph takes them. Raises ModelError."""
    inputs = read_calibration(data, graph).inputs
    return [list(map(quantize, given, graph.inputs)) for given in zip(*inputs, strict=True)]


def real_outputs(model: host.HostModel, inputs: Sequence[Sequence[Array]]) -> Array:
    """Return the first output of each sample as real numbers [n, elements]."""
    graph, rows = model.program.graph, []
    for given in inputs:
        values = [quantize(value, tensor) for value, tensor in zip(given, graph.inputs, strict=True)]
        model.forget()
        rows.append(real(model.invoke(values)[0], graph.outputs[0]).reshape(-1))
    return np.stack(rows)
