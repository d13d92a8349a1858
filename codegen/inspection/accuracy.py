"""Measure what a model gets right on given data, by running its generated C on this machine."""

from __future__ import annotations

import zipfile
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.export import compile_file
from gossamer.codegen.formats.channels import arranged_samples, check_axes
from gossamer.codegen.inspection import host
from gossamer.codegen.ir import DType, Graph, ModelError, Tensor
from gossamer.codegen.program import Settings, Target
from gossamer.util.packed import check_unpacked, unpacked_bytes

Array = NDArray[Any]


@dataclass(frozen=True)
class Samples:
    """Hold inputs [n, ...], as the model takes them or as real numbers, and labels [n]."""

    x: Array
    y: Array


def read_arrays(path: Path, mend: str) -> dict[str, Array]:
    """Read the arrays of an .npz by name; the only one of an .npy is x. Raises ModelError."""
    check_unpacked(unpacked_bytes(path), path)
    try:
        stored = np.load(path, allow_pickle=False)
        if isinstance(stored, np.ndarray):
            return {"x": stored}
        with stored:
            return dict(stored)
    except OSError as error:
        raise ModelError(f"cannot be read: {error.strerror or error}", str(path), mend) from error
    except (ValueError, EOFError, zipfile.BadZipFile) as error:
        raise ModelError("cannot be read: it is not an .npz file, or holds Python objects", str(path), mend) from error


def read_samples(path: Path) -> Samples:
    """Read an .npz with x [n, ...] and y [n]. Raises ModelError."""
    mend = "save it as numpy.savez(FILE, x=inputs, y=labels)"
    stored = read_arrays(path, mend)
    if not {"x", "y"} <= stored.keys():
        raise ModelError("has no x or no y", str(path), mend)
    x, y = stored["x"], stored["y"]
    if y.ndim != 1 or len(x) != len(y) or not len(y) or not np.issubdtype(y.dtype, np.integer):
        raise ModelError(f"x of shape {x.shape} and y of shape {y.shape} are not labelled inputs", str(path), mend)
    if not np.issubdtype(x.dtype, np.number) or not np.isfinite(x).all():
        raise ModelError(
            "x contains NaN, infinity or values that are not numbers", str(path), "leave these samples out"
        )
    return Samples(x, y)


def is_packed(graph: Graph) -> bool:
    """Tell whether any weights of a graph have fewer than 8 bits."""
    return any(tensor and tensor.bits < 8 for operator in graph.all_operators() for tensor in operator.inputs)


def compare_bits(model: Path, settings: Settings, data: Path | None) -> list[str]:
    """Tell what fewer weight bits cost: accuracy at 8 bits and at `settings.weight_bits`. Raises ModelError.

    Without data, tells how often both give the same class to random inputs.
    """
    bits, note = settings.weight_bits, "" if settings.target is Target.PORTABLE else " as portable C"
    settings = replace(settings, target=Target.PORTABLE, cores=1)  # which runs here
    whole = compile_file(model, replace(settings, weight_bits=8, name="whole", ram_limit_bytes=None,
                                        flash_limit_bytes=None, psram=False))  # fmt: skip
    packed = compile_file(model, replace(settings, name="packed", psram=False, ram_limit_bytes=None))
    if not is_packed(packed.graph):
        return [f"--weights {bits} changes nothing: no dense layer or convolution computes in int8"]
    runs = host.build([whole, packed])
    sizes = f"{whole.flash_bytes:,} -> {packed.flash_bytes:,} bytes of constants{note}"
    if data is None:
        from gossamer.codegen.inspection.check import random_inputs

        inputs = random_inputs(whole.graph, 200)
        same = np.mean(np.equal(*(_classes(run, inputs) for run in runs)))
        return [f"8 -> {bits} bits: {sizes}; same class for {same:.1%} of 200 random inputs (--data for accuracy)"]
    samples = read_samples(data)
    before, after = (accuracy(run, samples, str(data)) for run in runs)
    return [f"8 -> {bits} bits: {sizes}; accuracy {before:.2%} -> {after:.2%} of {len(samples.y):,} samples"]


def accuracy(model: host.HostModel, samples: Samples, where: str) -> float:
    """Return the share of samples whose greatest output is their label's. Raises ModelError."""
    inputs = quantized_inputs(model.program.graph, samples.x, where)
    return float(np.mean(_classes(model, inputs) == samples.y))


def quantized_inputs(graph: Graph, x: Array, where: str) -> list[list[Array]]:
    """Turn rows of real numbers into what the model's one input takes; integers of its type pass as they are.

    Raises ModelError when the sizes differ or the model has several inputs.
    """
    if len(graph.inputs) != 1:
        raise ModelError(f"the model has {len(graph.inputs)} inputs, the data are for one", where)
    (tensor,) = graph.inputs
    if x[0].size != tensor.size:
        raise ModelError(f"a sample has {x[0].size:,} numbers, the model takes {tensor.size:,}", where)
    check_axes(x, tensor, "x", where)
    return [[quantize(row, tensor)] for row in arranged_samples(x, tensor)]


def quantize(values: Array, tensor: Tensor) -> Array:
    """Quantize real numbers as a tensor is: halves away from zero, clamped."""
    if values.dtype == tensor.dtype.numpy or tensor.dtype is DType.FLOAT32 or tensor.quantization is None:
        return values.astype(tensor.dtype.numpy)
    limits = np.iinfo(tensor.dtype.numpy)
    if tensor.quantization.is_per_tensor:
        quotient, zero_point = values.astype(np.float32) / tensor.scale, np.asarray(tensor.zero_point, np.float32)
    else:
        scales, zero_point = tensor.scaling()
        quotient = values.astype(np.float32).reshape(tensor.shape) / scales
    rounded = np.trunc(quotient + np.copysign(np.float32(0.5), quotient)) + zero_point
    clipped: Array = np.clip(rounded, limits.min, limits.max)
    return clipped.astype(tensor.dtype.numpy)


def _classes(model: host.HostModel, inputs: Sequence[Sequence[Array]]) -> Array:
    return np.array([int(np.argmax(model.invoke(given)[0])) for given in inputs])
