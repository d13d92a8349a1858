"""Find where a quantized graph loses the signal of its float32 graph."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final

import numpy as np

from gossamer.codegen.ir import Array, DType, Graph, Tensor
from gossamer.codegen.quantization.fidelity import Reference, decibels, differences
from gossamer.codegen.quantization.ranges import readers_of
from gossamer.codegen.quantization.simulator import Batch, Simulator

_CLIPPING: Final = 4.0  # factor by which the ends of a range must raise the noise to get the blame


@dataclass(frozen=True)
class LayerFidelity:
    """Hold the signal-to-noise ratio of a tensor's median channel, with the errors of all earlier layers."""

    name: str
    kind: str  # of the operator; empty for an input
    dtype: str
    snr_db: float


@dataclass(frozen=True)
class Culprit:
    """Name the tensor of the float32 graph at which most of the signal is lost."""

    name: str
    role: str = "tensor"  # or input, or output
    is_clipped: bool = False  # the samples leave its range


def measure_layers(exact: Graph, quantized: Graph, inputs: Batch) -> list[LayerFidelity]:
    """Compare each activation of a quantized graph with the one of the same name in its float32 graph."""
    kinds = {tensor: "" for tensor in exact.inputs} | {one.output: one.kind for one in exact.operators}
    twins = _twins(exact, quantized)
    sums: dict[Tensor, Array] = {}
    simulators = Simulator(exact), Simulator(quantized)
    for batch in simulators[0].batches(inputs):
        wanted = dict(simulators[0].trace(batch))
        for tensor, values in simulators[1].trace(batch, whole=True):
            if tensor in twins:
                found = _channel_sums(wanted[twins[tensor]], values)
                sums[tensor] = sums.get(tensor, 0) + found
    layers = []
    for tensor, (count, total, squares, noise) in sums.items():
        signal = squares - total**2 / count
        varies = signal > 1e-12 * squares
        ratio = np.median(noise[varies] / signal[varies]) if varies.any() else 0
        layers.append(LayerFidelity(tensor.name, kinds[twins[tensor]], tensor.dtype.value, decibels(1, ratio)))
    return layers


def find_culprit(exact: Graph, quantized: Graph, inputs: Batch, reference: Reference) -> Culprit:
    """Halve the activations that are rounded until one is left; `reference` has the outputs for `inputs`.

    If the weights alone do the harm, the culprit is the layer at which the ratio falls most.
    """

    def harm(rounded: Sequence[Tensor]) -> float:
        return reference.compare(Simulator(quantized, only=rounded).run(inputs)).noise

    suspects = [tensor for tensor in quantized.tensors() if tensor.quantization and tensor.data is None]
    if not suspects or harm([]) > harm(suspects) / 2:
        layers = measure_layers(exact, quantized, inputs)
        noises = [10 ** (-layer.snr_db / 10) for layer in layers]
        return Culprit(layers[int(np.argmax(np.diff(np.minimum(noises, 0.5), prepend=0)))].name)
    while len(suspects) > 1:
        first, second = suspects[: len(suspects) // 2], suspects[len(suspects) // 2 :]
        # Of two that both lose the whole signal, the later one may only inherit its scale.
        suspects = first if min(harm(first), 1) >= min(harm(second), 1) / 2 else second
    (tensor,), twins, readers = suspects, _twins(exact, quantized), readers_of(quantized)
    unbounded = Simulator(quantized, {tensor: replace(tensor, dtype=DType.INT32)}, only=[])  # with the same steps
    is_clipped = harm([tensor]) > _CLIPPING * reference.compare(unbounded.run(inputs)).noise
    while tensor not in twins and readers[tensor]:  # a conversion for the operator that reads it
        tensor = readers[tensor][0].output
    role = "input" if tensor in quantized.inputs else "output" if tensor in quantized.outputs else "tensor"
    return Culprit(tensor.name, role, is_clipped)


def _channel_sums(exact: Array, found: Array) -> Array:
    """Return for each channel the number of values, their sum, their squares and the squared errors."""
    channels = exact.shape[-1] if exact.ndim > 1 else 1
    rows = np.nan_to_num(exact.reshape(-1, channels).astype(np.float64), posinf=0, neginf=0)
    noise = np.square(differences(exact, found).reshape(rows.shape)).sum(0)
    return np.stack([np.full(channels, len(rows)), rows.sum(0), np.square(rows).sum(0), noise])


def _twins(exact: Graph, quantized: Graph) -> dict[Tensor, Tensor]:
    """Return the tensor of the float32 graph that each activation of the quantized one stands for."""
    made = {(one.index, one.output.name, one.output.shape): one.output for one in exact.operators}
    twins = dict(zip(quantized.inputs, exact.inputs, strict=True))
    for one in quantized.operators:
        if twin := made.get((one.index, one.output.name, one.output.shape)):
            twins[one.output] = twin
    return {tensor: twin for tensor, twin in twins.items() if twin.dtype is DType.FLOAT32}
