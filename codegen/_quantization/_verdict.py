"""Compare the generated C of a quantized model with the float model on held-out samples, and say what was lost."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any, Final

import numpy as np

from gossamer.codegen._formats.channels import unmarked
from gossamer.codegen._inspection import host
from gossamer.codegen._quantization._calibration import Calibrated, Precision, Wanted
from gossamer.codegen._quantization._diagnosis import Culprit, LayerFidelity, find_culprit, measure_layers
from gossamer.codegen._quantization._fidelity import Fidelity, Reference, differences
from gossamer.codegen._quantization._samples import SAVE, Samples, doubts_about, evenly
from gossamer.codegen._quantization._simulator import Batch, Simulator, run_compiled
from gossamer.codegen._quantization._states import describe_states, with_feedback
from gossamer.codegen.ir import Array, Graph, ModelError, shape_text
from gossamer.codegen.program import Program
from gossamer.words import counted


@dataclass(frozen=True)
class Verdict:
    """Hold what quantization costs."""

    lines: tuple[str, ...]  # for the report
    warnings: tuple[str, ...]
    fidelity: Fidelity | None  # None if no sample could be held out
    held_out: int
    lost_at: str | None = None  # a tensor
    remedies: tuple[str, ...] = ()
    layers: tuple[LayerFidelity, ...] = ()

    @property
    def snr_db(self) -> float | None:
        """Return the signal-to-noise ratio of the worst output channel."""
        return self.fidelity and self.fidelity.snr_db

    def shortfall(self, least_db: float | None) -> str | None:
        """Say how the model misses a signal-to-noise ratio, if it does."""
        if least_db is None:
            return None
        if self.fidelity is None:
            return f"no sample could be held out to confirm a signal-to-noise ratio of {least_db:g} dB"
        if self.fidelity.snr_db < least_db:
            return f"the signal-to-noise ratio is {_worst(self.fidelity)}, below the required {least_db:g} dB"
        return None

    def values(self) -> dict[str, Any]:
        """Return the figures for JSON."""
        return {
            "snr_db": self.snr_db,
            "held_out_samples": self.held_out,
            "outputs": [asdict(output) for output in self.fidelity.outputs] if self.fidelity else [],
            "lost_at": self.lost_at,
            "remedies": list(self.remedies),
        }


_MORE_SAMPLES: Final = "calibrate with more samples, which cover all that the model will meet"


def judge(
    exact: Graph,
    program: Program,
    samples: Samples,
    data: Path,
    wanted: Wanted,
    origin: tuple[Calibrated, Graph] | None,
) -> Verdict:
    """Compare a quantized program with its folded float32 graph. Raises ModelError for labels that fit no output.

    `origin` has the calibration and the graph that was made of it. A model without one has its own ranges, so that
    all samples can judge it.
    """
    exact = replace(exact, states=samples.states)
    rows = samples.held_out if origin else np.arange(len(samples.inputs[0]))
    is_held_out = len(rows) > 0
    rows = rows if is_held_out else np.arange(len(samples.inputs[0]))
    inputs, (model,) = samples.take(rows), host.build([program])
    before, after = Simulator(exact).run(inputs), run_compiled(model, inputs)
    after = with_feedback(model, samples.inputs, samples.fed, rows, after)
    typical = origin[0].reference.outputs if origin else ()
    fidelity = Reference(exact, before, typical, are_features=wanted.is_cut).compare(after)
    count = counted(len(rows), "held-out sample" if origin and is_held_out else "sample")
    labels = None if samples.labels is None else samples.labels[rows]
    first, last = (outputs[0].reshape(len(rows), -1) for outputs in (before, after))
    if wanted.is_cut or (labels is None and sum(length > 1 for length in exact.outputs[0].shape) != 1):
        cost = _differences(first, last, count)
    else:
        cost = _compared(first, last, labels, count, data) + _stray_labels(samples.labels, first.shape[1])
    remedies = origin[0].remedies if origin else ()
    lines = [cost]
    if is_held_out:
        lines.append(f"signal-to-noise ratio {_worst(fidelity)}{'; with ' * bool(remedies)}{', '.join(remedies)}")
    lines += [*_scaled_inputs(program.graph), *describe_states(program.graph, samples.states)]
    warnings = [*(doubts_about(samples, str(data)) if origin else ()), *_undefined(exact, [before, typical], str(data))]
    culprit, layers = None, []
    if origin:
        calibrated, quantized = origin
        few = evenly(np.arange(len(rows)), len(samples.probing))
        given = calibrated.samples.take(rows[few])
        layers = measure_layers(calibrated.graph, quantized, given) if wanted.lists_layers else []
    if is_held_out and fidelity.snr_db < wanted.least_db:
        if origin:
            few = _worst_rows(before, after, len(samples.probing))
            reference = Reference(exact, [one[few] for one in before], typical, are_features=wanted.is_cut)
            culprit = find_culprit(calibrated.graph, quantized, calibrated.samples.take(rows[few]), reference)
        warnings.append(_warning(fidelity, culprit, wanted))
    held = (fidelity, len(rows)) if is_held_out else (None, 0)
    return Verdict(tuple(lines), tuple(warnings), *held, culprit and culprit.name, remedies, tuple(layers))


def _worst_rows(before: Batch, after: Batch, count: int) -> Array:
    """Return the samples with the largest errors."""
    errors = [differences(exact, found).sum(1) for exact, found in zip(before, after, strict=True)]
    return np.argsort(-sum(each / (each.sum() or 1) for each in errors), kind="stable")[:count]


def _worst(fidelity: Fidelity) -> str:
    worst = fidelity.worst
    return f"{worst.snr_db:.1f} dB in {worst.channel}{' of ' * bool(worst.channel)}the output {unmarked(worst.name)}"


def _warning(fidelity: Fidelity, culprit: Culprit | None, wanted: Wanted) -> str:
    what = (
        f"quantization loses accuracy: the signal-to-noise ratio is {_worst(fidelity)}, with errors of up to "
        f"{fidelity.worst.largest_error:.2g}"
    )
    if culprit is None:
        return f"{what}; quantize the float32 model instead of the uint8 one"
    place = f"the {'input' if culprit.is_input else 'tensor'} {unmarked(culprit.name)}"
    repair = "use --precision auto"
    if wanted.precision is Precision.AUTO:
        repair = "raise --min-snr" if not wanted.pins else "change --pin"
        repair += f", or add --pin {shlex.quote(unmarked(culprit.name) + '=float32')}"
    if culprit.is_clipped:
        return f"{what}; held-out samples leave the range of {place}; {_MORE_SAMPLES}, or {repair}"
    return f"{what}; most is lost at {place}; {repair}"


def _scaled_inputs(graph: Graph) -> Iterator[str]:
    for tensor in graph.inputs:
        if tensor.quantization is not None and not tensor.quantization.is_per_tensor:
            yield (
                f"the channels of the input {unmarked(tensor.name)} have different units, so each has its own scale "
                "and zero point: see _SCALES and _ZERO_POINTS in the header"
            )


def _undefined(graph: Graph, batches: Sequence[Batch], file: str) -> Iterator[str]:
    for tensor, *values in zip(graph.outputs, *filter(len, batches), strict=True):
        if any(np.isnan(some).any() for some in values):
            yield (
                f"{file}: the float32 model returns NaN in {unmarked(tensor.name)} for some samples, and the quantized "
                "one returns arbitrary numbers there; prepare the samples as in training"
            )


def _compared(before: Array, after: Array, labels: Array | None, count: str, path: Path) -> str:
    """Say what quantization changes: accuracy, a mean error, or only how the outputs differ."""
    if labels is None:
        same = np.mean(before.argmax(axis=1) == after.argmax(axis=1))
        return f"the greatest output is the same for {same:.2%} of {count} (y=labels for accuracy)"
    if _are_classes(labels):
        if labels.size == before.size and before.shape[1] > 1:
            labels = labels.reshape(before.shape).argmax(axis=1)  # one-hot
        if labels.size == len(before):
            first, last = (np.mean(_classes(outputs) == labels.reshape(-1)) for outputs in (before, after))
            return f"accuracy {first:.2%} -> {last:.2%} of {count}"
    elif labels.size == before.size:
        wanted = labels.reshape(before.shape)
        first, last = (np.abs(outputs - wanted).mean() for outputs in (before, after))
        return f"mean error {first:.4g} -> {last:.4g} over {count}"
    what = f"y has {shape_text(labels.shape[1:] or (1,))} for each sample, and the output has {before.shape[1]:,}"
    raise ModelError(what, str(path), SAVE)


def _are_classes(labels: Array) -> bool:
    return np.issubdtype(labels.dtype, np.integer) or labels.dtype == np.bool_


def _stray_labels(labels: Array | None, outputs: int) -> str:
    """Point out labels that no output stands for, as when they count from 1."""
    if labels is None or not _are_classes(labels):
        return ""
    least, most, classes = int(labels.min()), int(labels.max()), max(outputs, 2)
    if least >= 0 and most < classes:
        return ""
    return f", but y has labels from {least} to {most}, and the model's classes are 0 to {classes - 1}"


def _differences(before: Array, after: Array, count: str) -> str:
    errors = differences(before, after)
    return f"outputs differ by {errors.mean():.3g} on average, {errors.max():.3g} at most, over {count}"


def _classes(outputs: Array) -> Array:
    return outputs.argmax(axis=1) if outputs.shape[1] > 1 else (outputs[:, 0] >= 0.5).astype(np.int64)
