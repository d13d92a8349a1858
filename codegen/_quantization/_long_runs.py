"""Judge a streaming model after far more frames than its samples have.

Both models run over the frames again and again, without a reset. The input is then periodic, so a stable state comes to
be the same after each pass, whatever the frames hold. An element that still moves steadily from pass to pass is moved
on to where it would be after FRAMES frames. Only the outputs from there on decide, because a state may grow without
harm, as the cell of a saturated LSTM unit does.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import islice
from typing import Final

import numpy as np

from gossamer.codegen._formats.channels import unmarked
from gossamer.codegen._inspection import host
from gossamer.codegen._quantization._fidelity import Fidelity, Reference
from gossamer.codegen._quantization._samples import Samples
from gossamer.codegen._quantization._simulator import Batch, invoke_real
from gossamer.codegen._quantization._states import Stream, float_model, judged_outputs
from gossamer.codegen.ir import Array, Graph

FRAMES: Final = 1_000_000
_REPEATED_MOST: Final = 2000  # frames
_COMPARED_MOST: Final = 500  # frames
_PASSES: Final = 5
_STEADY: Final = 2.0  # a steady element moves at most this many times as far as in the pass before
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
    true, ours = (_Repeated(Stream(one, pairs), frames) for one in (float_model(exact), model))
    with np.errstate(all="ignore"):  # a state may overflow
        for before, _ in pairs:
            ahead = true.passes_ahead(before)
            true.skip(before, ahead)
            # Whole steps are too coarse to show how fast a move fades, so the float model's pace holds for both.
            ours.skip(before, np.where(ahead > 0, ahead, ours.passes_ahead(before)))
        wanted, found = true.outputs(), ours.outputs()
        judged = judged_outputs(exact, pairs)
        found = [values if at in judged else wanted[at] for at, values in enumerate(found)]
        fidelity = Reference(exact, wanted, typical, are_features=is_cut).compare(found)
        grown = [before for before, _ in pairs if _is_beyond(true.stream.kept[before], samples.inputs[before])]
    return LongRun(fidelity, unmarked(exact.inputs[grown[0]].name) if grown else None)


def with_memories(exact: Graph, model: host.HostModel, samples: Samples, *, is_cut: bool) -> Fidelity:
    """Compare a model that keeps its state in the arena with its float32 graph, on samples in order without a reset."""
    frames, found = list(islice(zip(*samples.inputs, strict=True), _REPEATED_MOST)), []
    for one in (float_model(exact), model):
        one.forget()
        found.append(list(map(np.stack, zip(*(invoke_real(one, frame) for frame in frames), strict=True))))
    return Reference(exact, found[0], are_features=is_cut).compare(found[1])


class _Repeated:
    """Run a stream over the same frames, a few times or until its state repeats."""

    def __init__(self, stream: Stream, frames: Batch) -> None:
        self.stream, self._frames = stream, list(zip(*frames, strict=True))
        self._ends: list[dict[int, Array]] = []  # the states after each pass
        stream.start(self._frames[0])
        while len(self._ends) < _PASSES and not self._has_settled():
            self._run()

    def passes_ahead(self, state: int) -> Array:
        """Return for each element how many times its last move it has yet to go; 0 unless it moves steadily."""
        if self._has_settled():
            return np.zeros(self.stream.kept[state].shape)
        moves = np.diff([ends[state] for ends in self._ends], axis=0).astype(np.float64)
        ratios, left = moves[1:] / moves[:-1], FRAMES / len(self._frames)
        fading = np.minimum(ratios.prod(0) ** (1 / len(ratios)), 1)
        ahead = np.where(fading < 1, fading * (1 - fading**left) / (1 - fading), left)
        return np.where(((ratios > 0) & (ratios <= _STEADY)).all(0), ahead, 0)

    def skip(self, state: int, passes: Array) -> None:
        """Repeat the last move of each element so many times."""
        before, last = (ends[state] for ends in self._ends[-2:])
        self.stream.kept[state] = np.where(passes > 0, last + passes * (last - before), last).astype(np.float32)

    def outputs(self) -> list[Array]:
        """Return the outputs for some frames of a last pass, in which the other elements have followed the skip."""
        if not self._has_settled():
            self._run()
            self._run()
        return list(map(np.stack, zip(*self._outputs, strict=True)))

    def _run(self) -> None:
        every = -(-len(self._frames) // _COMPARED_MOST)
        outputs = enumerate(map(self.stream.step, self._frames))
        self._outputs: Sequence[Batch] = [values for row, values in outputs if row % every == 0]
        self._ends.append(dict(self.stream.kept))

    def _has_settled(self) -> bool:
        if len(self._ends) < 2:
            return False
        before, last = self._ends[-2:]
        return all(np.allclose(before[state], last[state], _SETTLED, 0) for state in last)


def _is_beyond(state: Array, seen: Array) -> bool:
    return not (np.abs(state) <= _GROWN * np.abs(seen).max()).all()
