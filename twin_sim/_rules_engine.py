"""Do for one node's rules what they leave to the numpy engine: gradients, validation, quantization (SPEC.md 14.5)."""

from __future__ import annotations

from dataclasses import dataclass, field

import numpy as np

from gossamer.rules.author import U32
from gossamer.spec import cut_slices, nn, quant
from gossamer.spec.constants import Unit
from gossamer.spec.nn import F32, I64, Dropout, Network
from gossamer.spec.robust import lie
from gossamer.spec.settings import Settings
from gossamer.spec.units import Units
from gossamer.twin_sim.samples import Samples


@dataclass
class NodeEngine:
    """Be the `gossamer.rules.author.Engine` of a node. The arrays are views of those that its rules see."""

    settings: Settings
    network: Network
    samples: Samples
    number: int
    falsifies: bool  # the arrays that it packs
    round: int = 0
    step: int = 0
    w: F32 = field(init=False)  # [P]
    gradient: F32 = field(init=False)  # [P]
    batch: I64 = field(init=False)  # [B], columns of `samples`
    _soft: nn.Soft | None = None

    def begin_targets(self) -> dict[str, F32]:
        """Return `targets`, one-hot, and `outputs` of this step's batch, each [B * C], which `compute` then uses."""
        targets = np.eye(self.network.model.classes, dtype=np.float32)[self.samples.take(self.batch)[1]]
        outputs = np.empty_like(targets)
        self._soft = nn.Soft(targets.T[:, :, None], outputs.T[:, :, None])
        self.compute()
        return {"targets": targets.reshape(-1), "outputs": outputs.reshape(-1)}

    def received(self, values: F32, coordinates: slice | U32) -> F32:
        """Return what a receiver reads of some coordinates of an array [P] that the node packs."""
        if self.falsifies:
            values = lie(self.settings, self.round, np.tile(values[:, None], self.settings.nodes))[:, self.number]
        if self.settings.independent_frames:
            assert self.settings.rules is not None
            units, parameters = Units(self.settings.model, Unit.PARAMETER), np.arange(len(values))[coordinates]
            slices = cut_slices(self.settings, units, parameters, self.settings.rules.indexed)
            return np.concatenate([values[:0], *(one.received(values) for one in slices)])
        bits, plain = self.settings.bits, values[coordinates, None]
        scale = quant.scale_of(plain, bits)
        return quant.dequantize(quant.quantize(plain, scale, bits), scale, bits)[:, 0]

    def compute(self) -> None:
        """Write the gradient of this step's batch anew, with the same dropout."""
        dropout = Dropout(self.settings.seed, self.round, self.step, np.array([self.number]))
        x, labels = self.samples.take(self.batch[:, None])
        self.gradient[:] = nn.gradient(self.network, self._column(), x, labels, dropout, self._soft)[1][:, 0]

    def validate(self) -> np.float32:
        """Return the validation loss of the weights."""
        samples, who = self.samples, [self.number]
        loss, _ = nn.evaluate(
            self.network,
            self._column(),
            lambda place: samples.take(samples.validation[place][:, who]),
            samples.n_val[who],
        )
        return np.float32(loss[0])

    def _column(self) -> F32:
        return np.ascontiguousarray(self.w[:, None])
