"""Judge a streaming model after far more frames than its samples have.

Both models run over the frames again and again, without a reset. The input is then periodic, so a stable state comes to
be the same after each pass, whatever the frames hold. An element whose moves from pass to pass form a geometric series,
as those of a sum or a slow average do, skips ahead to where it would be after FRAMES frames. Only the outputs from
there on decide, because a state may grow without harm, as the cell of a saturated LSTM unit does.

A gated unit that is slow to settle can pass for such an element, and a skip would put it where it never gets. So the
series must hold closely, and the element must go on as predicted after the skip.
"""

from __future__ import annotations

from dataclasses import dataclass
from itertools import islice
from typing import Final

import numpy as np

from gossamer.codegen.formats.channels import unmarked
from gossamer.codegen.inspection import host
from gossamer.codegen.ir import Array, Graph
from gossamer.codegen.quantization.fidelity import Fidelity, Reference
from gossamer.codegen.quantization.samples import Samples
from gossamer.codegen.quantization.simulator import Batch, invoke_real
from gossamer.codegen.quantization.states import Stream, float_model, judged_outputs

FRAMES: Final = 1_000_000
_REPEATED_MOST: Final = 1000  # frames
_COMPARED_MOST: Final = 500  # frames
_PASSES: Final = 8
_TRIALS: Final = 3  # of a skip
_STEADY: Final = 0.01  # by which the ratios of an element's successive moves may differ
_MISS_MOST: Final = 0.25  # of its last move, by which its move after a skip may differ from the predicted one
_ALONE: Final = 10.0  # times the float model's move; a quantized element that moves so far drifts by its own errors
_SETTLED: Final = 1e-6  # of an element's value; a smaller move is float32's rounding
_GROWN: Final = 1.02  # times the peak of a state in the samples


@dataclass(frozen=True)
class LongRun:
    """Hold how well a model follows the float model after FRAMES frames."""

    fidelity: Fidelity
    growing: str | None  # a state of the float model that leaves the range of the samples


def long_run(exact: Graph, model: host.HostModel, samples: Samples, typical: Batch, *, is_cut: bool) -> LongRun | None:
    """Compare a quantized model with its float32 graph, whose outputs for some samples are `typical`.

    Return None unless the samples are one run of consecutive frames: several runs show that the state is reset.
    """
    pairs = samples.feedback.pairs
    if not pairs or len(samples.feedback.starts) > 1:
        return None
    frames = [values[:_REPEATED_MOST] for values in samples.inputs]
    with np.errstate(all="ignore"):  # a state may overflow, or not move
        true, ours = (_Repeated(Stream(one, pairs), frames) for one in (float_model(exact), model))
        _skip_ahead(true, ours)
        wanted, found = true.outputs(), ours.outputs()
        judged = judged_outputs(exact, pairs)
        found = [values if at in judged else wanted[at] for at, values in enumerate(found)]
        grown = [before for before, _ in pairs if _is_beyond(true.stream.kept[before], samples.inputs[before])]
        if grown:  # the way that an output has drifted is no part of its signal
            typical = [early - early.mean(0) + late.mean(0) for early, late in zip(typical, wanted, strict=True)]
        fidelity = Reference(exact, wanted, typical, are_features=is_cut).compare(found)
    return LongRun(fidelity, unmarked(exact.inputs[grown[0]].name) if grown else None)


def with_memories(exact: Graph, model: host.HostModel, samples: Samples, *, is_cut: bool) -> Fidelity:
    """Compare a model that keeps its state in the arena with its float32 graph, on samples in order without a reset."""
    frames, found = list(islice(zip(*samples.inputs, strict=True), _REPEATED_MOST)), []
    for one in (float_model(exact), model):
        one.forget()
        found.append(list(map(np.stack, zip(*(invoke_real(one, frame) for frame in frames), strict=True))))
    return Reference(exact, found[0], are_features=is_cut).compare(found[1])


def _skip_ahead(true: _Repeated, ours: _Repeated) -> None:
    """Bring the float model and the quantized one to about where they are after FRAMES frames."""
    repeats = true.skip(true.repeats)
    # Whole steps are too coarse to show how fast a move fades, so the float model's repeats hold for both.
    ours.skip(np.where(np.abs(ours.moves) > _ALONE * np.abs(true.moves), ours.repeats, 0), repeats)


class _Repeated:
    """Run a stream over the same frames, a few times or until its states repeat. All of them are one vector here.

    `moves` has each element's last move, and `repeats` how many times it has yet to go as far; 0 unless it is steady.
    """

    def __init__(self, stream: Stream, frames: Batch) -> None:
        self.stream, self._frames = stream, list(zip(*frames, strict=True))
        stream.start(self._frames[0])
        ends = [self._run(), self._run()]
        while len(ends) < _PASSES and not np.allclose(ends[-2], ends[-1], _SETTLED, 0):
            ends.append(self._run())
        self._last, self.moves = ends[-1], ends[-1] - ends[-2]
        self.repeats, self._fading = np.zeros_like(self.moves), np.zeros_like(self.moves)
        if len(ends) == _PASSES:
            moves, left = np.diff(ends[1:], axis=0), FRAMES / len(self._frames)
            ratios = moves[1:] / moves[:-1]
            ratio = np.minimum(ratios.prod(0) ** (1 / len(ratios)), 1)
            is_steady = (np.ptp(ratios, axis=0) <= _STEADY) & (ratios.min(0) > 0) & (ratios.max(0) <= 1 + _STEADY)
            self._fading = ratio**left
            self.repeats = np.where(is_steady, np.where(ratio < 1, ratio * (1 - self._fading) / (1 - ratio), left), 0)

    def skip(self, doubtful: Array, sure: Array | float = 0) -> Array:
        """Repeat the last moves, and run on. Return the `doubtful` repeats after which an element moves on."""
        for _ in range(_TRIALS):
            aim = self._last + np.where(doubtful > 0, doubtful, sure) * self.moves
            start = self._put(aim)
            is_saturated = (doubtful > 0) & (np.abs(aim - start) > np.abs(self.moves))
            if is_saturated.any():  # the end of the range cuts the swings of one pass, and then nothing moves
                start = self._run()
            move = (self._run() - start) / self.moves
            is_wrong = (doubtful > 0) & ~(np.abs(move - np.where(is_saturated, 0, self._fading)) <= _MISS_MOST)
            if not is_wrong.any():
                return doubtful
            doubtful = np.where(is_wrong, 0, doubtful)
        self._put(self._last + sure * self.moves)
        self._run()
        return np.zeros_like(doubtful)

    def outputs(self) -> list[Array]:
        """Return the outputs for some frames of one more pass."""
        every = -(-len(self._frames) // _COMPARED_MOST)
        found = [values for row, values in enumerate(map(self.stream.step, self._frames)) if row % every == 0]
        return list(map(np.stack, zip(*found, strict=True)))

    def _run(self) -> Array:
        for frame in self._frames:
            self.stream.step(frame)
        return self._vector()

    def _put(self, vector: Array) -> Array:
        """Set the states, and return them as the model holds them."""
        kept = self.stream.kept
        parts = np.split(vector, np.cumsum([values.size for values in kept.values()])[:-1])
        self.stream.kept = {
            at: self.stream.held(at, x.reshape(kept[at].shape)) for at, x in zip(kept, parts, strict=True)
        }
        return self._vector()

    def _vector(self) -> Array:
        return np.concatenate([values.ravel() for values in self.stream.kept.values()], dtype=np.float64)


def _is_beyond(state: Array, seen: Array) -> bool:
    return not (np.abs(state) <= _GROWN * np.abs(seen).max()).all()
