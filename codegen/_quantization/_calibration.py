"""Prepare a float32 graph for quantization: find the range of each activation on samples."""

from __future__ import annotations

from dataclasses import dataclass

import numpy as np

from gossamer.codegen._quantization._fidelity import Fidelity, Reference
from gossamer.codegen._quantization._quantizer import fitted, to_int8
from gossamer.codegen._quantization._samples import Samples
from gossamer.codegen._quantization._simulator import Simulator
from gossamer.codegen._quantization.quantize_model import Ranges
from gossamer.codegen.ir import DType, Graph, Quantization, Tensor


@dataclass(frozen=True)
class Wanted:
    """Hold the options of the quantizer."""

    is_cut: bool = False  # the outputs are features, so labels are ignored


@dataclass(frozen=True, eq=False)
class Calibrated:
    """Hold a folded float32 graph with all that is needed to quantize it, and to try variants of it."""

    graph: Graph
    ranges: Ranges  # for int8
    extremes: Ranges  # the least and the greatest value that were seen
    samples: Samples
    reference: Reference  # the original model's outputs for `samples.probing`

    @property
    def scales(self) -> dict[Tensor, Quantization]:
        """Return the int8 scale and zero point of each activation."""
        return {tensor: fitted(np.array(ends)) for tensor, ends in self.ranges.items()}

    def to_int8(self) -> Graph:
        """Return the int8 graph."""
        return to_int8(self.graph, self.scales)

    def probe(self, variant: Graph | Simulator) -> Fidelity:
        """Simulate a variant of the model on a few calibration samples, and compare it with the original."""
        simulator = variant if isinstance(variant, Simulator) else Simulator(variant)
        return self.reference.compare(simulator.run(self.samples.take(self.samples.probing)))


def calibrate(graph: Graph, samples: Samples, wanted: Wanted) -> Calibrated:
    """Run a folded float32 graph on the calibration samples."""
    simulator, ranges = Simulator(graph), Ranges()
    for tensor, values in simulator.trace(samples.take(samples.calibrating)):
        if tensor.dtype is DType.FLOAT32:
            values = np.where(np.isinf(values), 0, values)  # paddings and masks: they saturate at any scale
            least, most = ranges.get(tensor, (np.inf, -np.inf))
            ranges[tensor] = min(least, float(values.min())), max(most, float(values.max()))
    reference = Reference(graph, simulator.run(samples.take(samples.probing)), are_features=wanted.is_cut)
    return Calibrated(graph, ranges, ranges, samples, reference)
