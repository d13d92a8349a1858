"""Do for one node's rules what they leave to the numpy engine: gradients, validation, quantization (SPEC.md 14.5)."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace

import numpy as np

from gossamer.rules.author import U32
from gossamer.rules.draft_messages import Encoder
from gossamer.rules.errors import RulesFaultError
from gossamer.rules.table import BY_SAMPLE
from gossamer.spec import array_message, nn, quant
from gossamer.spec.constants import Lie, Unit
from gossamer.spec.nn import F32, I64, Dropout, Network
from gossamer.spec.robust import falsified
from gossamer.spec.settings import Settings
from gossamer.spec.slices import cut_slices
from gossamer.spec.units import Units
from gossamer.twin_sim.samples import Samples


@dataclass
class NodeEngine:
    """Be the `gossamer.rules.author.Engine` of one class of a node. The arrays are views of those that it sees."""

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
    after_compute: Callable[[], None] | None = field(default=None, init=False)  # shows a policy's to the schedule
    _success: np.float32 = field(init=False)

    def begin_targets(self, policy: NodeEngine | None = None) -> dict[str, F32]:
        """Compute and return the arrays of this step's batch, each [B * C], with the policy's targets if it has any."""
        task, given = self.network.model.objective, policy._soft if policy else None
        arrays = {name: np.empty((len(self.batch), task.outputs), np.float32) for name in BY_SAMPLE}
        columns = {name: array.T[:, :, None] for name, array in arrays.items()}
        x, labels = self.samples.take(self.batch[:, None])
        columns["targets"][:] = given.targets if given else task.soft_targets(labels if task.has_targets else x)
        self._soft = nn.Soft(columns["targets"], columns["outputs"], columns["logits"], columns["logit_gradient"])
        self._write_gradient(self._soft)
        return {name: array.reshape(-1) for name, array in arrays.items()}

    def received(self, values: F32, coordinates: slice | U32) -> F32:
        """Return what a receiver reads of some coordinates of an array [P] that the node packs."""
        if self.falsifies:
            values = self._lie(values)
        if self.settings.independent_frames:
            assert self.settings.rules is not None
            units, parameters = Units(self.settings.model, Unit.PARAMETER), np.arange(len(values))[coordinates]
            slices = cut_slices(self.settings, units, parameters, self.settings.rules.indexed)
            return np.concatenate([values[:0], *(one.received(values) for one in slices)])
        bits, plain = self.settings.bits, values[coordinates, None]
        scale = quant.scale_of(plain, bits)
        return quant.dequantize(quant.quantize(plain, scale, bits), scale, bits)[:, 0]

    def encode(self, field: np.float32, arrays: Sequence[array_message.Array]) -> array_message.Encoded:
        """Return the message of some arrays that the node packs. Raises RulesFaultError if it is too large."""
        assert self.settings.rules is not None and self.settings.rules.arrays is not None
        encoded = array_message.encode(field, self._falsified(arrays) if self.falsifies else arrays, self.settings.bits)
        if not self.settings.rules.arrays.allows(arrays, len(encoded.payload)):
            raise RulesFaultError("BOUND")
        return encoded

    def _falsified(self, arrays: Sequence[array_message.Array]) -> list[array_message.Array]:
        """Return a liar's arrays. Their floats count as the coordinates of one vector; single numbers stay true."""
        told, at = list(arrays), 0
        for position, one in enumerate(arrays):
            if array_message.is_falsifiable(one):
                told[position] = self._lie(one.astype(np.float32).ravel(), at).reshape(one.shape)
            at += one.size if one.dtype.kind == "f" else 0
        return told

    def _lie(self, values: F32, first: int = 0) -> F32:
        return falsified(self.settings, self.round, np.array([self.number]), values[:, None], first)[:, 0]

    @property
    def encoder(self) -> Encoder:
        """How the node writes a draft's messages."""
        return Encoder(self.settings, self._lie if self.falsifies and self.settings.lie is not Lie.NONE else None)

    def compute(self) -> None:
        """Write the gradient of this step's batch anew, with the same dropout."""
        self._write_gradient(self._soft)
        if self.after_compute is not None:
            self.after_compute()

    def backward(self) -> None:
        """Write it from the gradient by the logits that the rules have left."""
        assert self._soft is not None
        self._write_gradient(replace(self._soft, is_given=True))

    def _write_gradient(self, soft: nn.Soft | None) -> None:
        dropout = Dropout(self.settings.seed, self.round, self.step, np.array([self.number]))
        x, labels = self.samples.take(self.batch[:, None])
        self.gradient[:] = nn.gradient(self.network, self._column(), x, labels, dropout, soft)[1][:, 0]

    def validate(self) -> np.float32:
        """Return the validation loss of the weights."""
        samples, who = self.samples, [self.number]
        found = nn.measure(
            self.network,
            self._column(),
            lambda place: samples.take(samples.validation[place][:, who]),
            samples.n_val[who],
        )
        self._success = np.float32(nn.success(self.network.model, found, samples.n_val[who])[0])
        loss: np.float32 = np.float32(found.loss[0])
        return loss

    def validated_success(self) -> np.float32:
        """Return the success of the weights that were validated last."""
        return self._success

    def _column(self) -> F32:
        return np.ascontiguousarray(self.w[:, None])
