"""Make an int8 .tflite file of a float32 or uint8 one, and tell what that costs."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen._formats.read import parse_model, read_model
from gossamer.codegen._formats.write import write
from gossamer.codegen._inspection import host
from gossamer.codegen._inspection.accuracy import quantize
from gossamer.codegen._inspection.source import real
from gossamer.codegen._passes import shapes
from gossamer.codegen._quantization._calibration import Wanted, calibrate
from gossamer.codegen._quantization._samples import SAVE, read_calibration
from gossamer.codegen._quantization._unsigned import is_unsigned, to_reals, to_signed
from gossamer.codegen._quantization.quantize_model import check_reals, with_real_weights
from gossamer.codegen.ir import Graph, ModelError, OperatorError, shape_text
from gossamer.codegen.program import Settings, compile_graph

Array = NDArray[Any]


@dataclass(frozen=True)
class Quantized:
    """Hold an int8 model and what it costs, in words."""

    content: bytes  # of the .tflite file
    lines: tuple[str, ...]


def quantize_file(model: Path, data: Path) -> Quantized:
    """Quantize a .tflite file of float32 or uint8; `data` has the inputs that set the ranges.

    An .npz with x [n, ...], as the model takes them (x0, x1, ... for several inputs), and perhaps labels y [n]:
    classes, or real numbers. Raises ModelError.
    """
    quantized, cost = quantize_on(read_model(model), data, str(model), Wanted())
    return Quantized(write(quantized), (cost,))


def quantize_on(graph: Graph, data: Path, file: str, wanted: Wanted) -> tuple[Graph, str]:
    """Return the int8 form of a float32 or uint8 graph, and what it costs in words. Raises ModelError.

    `data` is as for `quantize_file`.
    """
    if is_unsigned(graph):
        try:
            graph = shapes.infer(graph)
            quantized, reals = to_signed(graph), to_reals(graph)
        except OperatorError as refused:
            raise ModelError.of(refused, file) from None
        whole = compile_graph(reals, Settings(name="whole"), file)
        samples = read_calibration(data, graph)
    else:
        check_reals(graph, file)
        whole = compile_graph(with_real_weights(graph), Settings(name="whole"), file)
        samples = read_calibration(data, whole.graph)
        calibrated = calibrate(whole.graph, samples, wanted)
        quantized = calibrated.to_int8()
    small = compile_graph(parse_model(write(quantized), file), Settings(name="small"), file)
    inputs, labels = list(zip(*samples.inputs, strict=True)), samples.labels
    before, after = (real_outputs(model, inputs) for model in host.build([whole, small]))
    if is_unsigned(graph):
        sizes = f"uint8 -> int8: {small.flash_bytes:,} bytes of constants; against its weights in float32"
    else:
        sizes = f"float32 -> int8: {whole.flash_bytes:,} -> {small.flash_bytes:,} bytes of constants"
    cost = _differences(before, after) if wanted.is_cut else _compared(before, after, labels, data)
    return quantized, f"{sizes}{',' if is_unsigned(graph) else ';'} {cost}"


def quantized_samples(data: Path, graph: Graph) -> list[list[Array]]:
    """Return the samples of `quantize_file` as the quantized graph takes them. Raises ModelError."""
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


def _compared(before: Array, after: Array, labels: Array | None, path: Path) -> str:
    """Say what quantization changes: accuracy, a mean error, or only how the outputs differ."""
    count = f"{len(before):,} samples"
    if labels is None:
        if before.shape[1] > 1:
            same = np.mean(before.argmax(axis=1) == after.argmax(axis=1))
            return f"the greatest output is the same for {same:.2%} of {count} (y=labels for accuracy)"
        return _differences(before, after)
    if np.issubdtype(labels.dtype, np.integer) or labels.dtype == np.bool_:
        if labels.size == before.size and before.shape[1] > 1:
            labels = labels.reshape(before.shape).argmax(axis=1)  # one-hot
        if labels.size == len(before):
            first, last = (np.mean(_classes(outputs) == labels.reshape(-1)) for outputs in (before, after))
            return f"accuracy {first:.2%} -> {last:.2%} of {count}{_stray_labels(labels, max(before.shape[1], 2))}"
    elif labels.size == before.size:
        wanted = labels.reshape(before.shape)
        first, last = (np.abs(outputs - wanted).mean() for outputs in (before, after))
        return f"mean error {first:.4g} -> {last:.4g} over {count}"
    raise ModelError(f"y is {shape_text(labels.shape)}, outputs are {shape_text(before.shape)}", str(path), SAVE)


def _stray_labels(labels: Array, classes: int) -> str:
    """Point out labels that no output stands for, as when they count from 1."""
    least, most = int(labels.min()), int(labels.max())
    if least >= 0 and most < classes:
        return ""
    return f", but y has labels from {least} to {most}, and the model's classes are 0 to {classes - 1}"


def _differences(before: Array, after: Array) -> str:
    errors = np.abs(before - after)
    return f"outputs differ by {errors.mean():.3g} on average, {errors.max():.3g} at most, over {len(before):,} samples"


def _classes(outputs: Array) -> Array:
    return outputs.argmax(axis=1) if outputs.shape[1] > 1 else (outputs[:, 0] >= 0.5).astype(np.int64)
