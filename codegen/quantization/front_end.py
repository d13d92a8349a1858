"""Find the signal processing around a model's Fourier transforms, which stays float32.

A power spectrum spans 80 dB and more, and its logarithm brings out the quiet parts that integers would round to 0.
"""

from __future__ import annotations

from typing import Final

import numpy as np

from gossamer.codegen.ir import SCAN, DType, Graph, Operator, ScanOptions, Tensor
from gossamer.codegen.quantization.quantizer import LAYERS

_ORTHOGONAL: Final = 1e-3  # The largest cosine between two rows of a DCT that float32 can explain.


def find_front_end(graph: Graph) -> set[Tensor]:
    """Return the float32 inputs and results from the signal through each FFT to the first trained layer."""
    found = {tensor for operator in graph.operators if _has_fft(operator) for tensor in operator.outputs}
    earlier = set(found)
    for operator in graph.operators:
        if (given := _variables(operator)) and found.issuperset(given) and not _is_trained(operator):
            found.update(operator.outputs)
    for operator in reversed(graph.operators):
        if earlier.intersection(operator.outputs) and (_has_fft(operator) or not _is_trained(operator)):
            found.update(operator.outputs)
            earlier.update(_variables(operator))
    return {tensor for tensor in found | earlier.intersection(graph.inputs) if tensor.dtype is DType.FLOAT32}


def _variables(operator: Operator) -> list[Tensor]:
    return [tensor for tensor in operator.inputs if tensor is not None and tensor.data is None]


def _has_fft(operator: Operator) -> bool:
    if isinstance(operator.options, ScanOptions):
        return not operator.options.is_recurrent
    return operator.kind == "SignalRfft"


def _is_trained(operator: Operator) -> bool:
    """Tell a network's layers from a filter, a filter bank, a DCT and a factor for each channel."""
    if operator.kind not in LAYERS:
        return operator.kind == SCAN
    _, position, _, axis = LAYERS[operator.kind]
    weights = operator.input(position).data
    if weights is None:
        return True
    if operator.kind == "DEPTHWISE_CONV_2D":
        return bool(weights.size > weights.shape[axis])
    rows = weights.reshape(len(weights), -1).astype(np.float64)
    if operator.kind != "FULLY_CONNECTED":
        return len(rows) > 1
    if rows.min() >= 0:
        return False
    products = rows @ rows.T
    lengths = np.sqrt(np.diag(products))
    return bool((np.abs(np.triu(products, 1)) > _ORTHOGONAL * np.outer(lengths, lengths)).any())
