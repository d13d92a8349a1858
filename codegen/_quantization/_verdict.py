"""Compare the generated C of a quantized model with the float model on held-out samples, and say what was lost."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any, Final

import numpy as np

from gossamer._system import quoted
from gossamer.codegen._formats.channels import unmarked
from gossamer.codegen._inspection import host
from gossamer.codegen._inspection.accuracy import is_packed
from gossamer.codegen._quantization._calibration import Calibrated, Precision, Wanted
from gossamer.codegen._quantization._diagnosis import Culprit, LayerFidelity, find_culprit, measure_layers
from gossamer.codegen._quantization._fidelity import EXACT_DB, Fidelity, Reference, differences
from gossamer.codegen._quantization._long_runs import FRAMES, LongRun, long_run, with_memories
from gossamer.codegen._quantization._samples import Samples, doubts_about, evenly
from gossamer.codegen._quantization._simulator import Batch, Simulator, run_compiled
from gossamer.codegen._quantization._states import describe_states, with_feedback
from gossamer.codegen._quantization._task_loss import TaskLoss, output_loss, stray_labels, task_loss
from gossamer.codegen.ir import Array, DType, Graph
from gossamer.codegen.program import Program, compile_graph
from gossamer.words import counted

Origin = tuple[Calibrated, Graph]  # a calibration, and the quantized graph that was made of it

_FINER_DB: Final = 20.0  # a tenth of the errors
_STEPS_MOST: Final = 2.0**31  # tflite-micro's QUANTIZE casts to int32 before it saturates
_TRACED: Final = 4  # times as many samples as variants are tried on


@dataclass(frozen=True)
class Verdict:
    """What quantization costs."""

    lines: tuple[str, ...]  # for the report
    warnings: tuple[str, ...]
    fidelity: Fidelity | None  # None if no sample could be held out, or no output varies
    held_out: int
    lost_at: str | None = None  # a tensor
    remedies: tuple[str, ...] = ()
    layers: tuple[LayerFidelity, ...] = ()
    is_lost_later: bool = False  # only in a run that is longer than the samples; `fidelity` is that run's

    @property
    def snr_db(self) -> float | None:
        """Return the signal-to-noise ratio of the worst output channel."""
        return self.fidelity.snr_db if self.fidelity else None

    def shortfall(self, least_db: float | None) -> str | None:
        """Say how the model misses a signal-to-noise ratio, if it does."""
        if least_db is None:
            return None
        if self.fidelity is None:
            return f"no sample can confirm a signal-to-noise ratio of {least_db:g} dB"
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


@dataclass(frozen=True)
class _Comparison:
    """How the generated C follows the float32 model on the samples at the positions `rows`."""

    model: host.HostModel
    rows: Array
    exact_outputs: Batch
    outputs: Batch
    reference: Reference
    fidelity: Fidelity
    loss: TaskLoss

    def is_lost(self, wanted: Wanted) -> bool:
        """Tell whether quantization loses so much that the user must be warned."""
        return self.fidelity.snr_db < wanted.least_db or self.loss.is_serious


def judge(
    exact: Graph, program: Program, samples: Samples, data: Path, wanted: Wanted, origin: Origin | None
) -> Verdict:
    """Compare a quantized program with its folded float32 graph. Raises ModelError for labels that fit no output.

    A model without an `origin` brings its own ranges, so that all samples can judge it.
    """
    exact = replace(exact, states=samples.states)
    if wanted.weight_bits != 8:
        settings = replace(program.settings, weight_bits=wanted.weight_bits)
        program = compile_graph(program.graph, settings, program.file)
    comparison = _compare(exact, program, samples, data, wanted, origin)
    notes = [*_scaled_inputs(program.graph), *describe_states(program.graph, samples.states, samples.feedback)]
    if origin is not None:
        return _judge_calibrated(exact, comparison, samples, str(data), wanted, origin, notes)
    warnings = list(_undefined(exact, [comparison.exact_outputs], str(data)))
    if comparison.is_lost(wanted):
        warnings.append(_loss_warning(comparison, None, wanted))
    lines = (comparison.loss.text, _ratio_line(comparison.fidelity, ()), *notes)
    return Verdict(lines, tuple(warnings), comparison.fidelity, len(comparison.rows))


def _compare(
    exact: Graph, program: Program, samples: Samples, data: Path, wanted: Wanted, origin: Origin | None
) -> _Comparison:
    """Run both models on the held-out samples, or on all samples if none had to be or could be held out."""
    if origin is not None and len(samples.held_out) > 0:
        rows = samples.held_out
        count = counted(len(rows), "held-out sample")
    else:
        rows = np.arange(len(samples.inputs[0]))
        count = counted(len(rows), "sample")
    if wanted.weight_bits != 8 and is_packed(program.graph):
        count += f" with {wanted.weight_bits}-bit weights"

    inputs = samples.take(rows)
    (model,) = host.build([program])
    exact_outputs = Simulator(exact).run(inputs)
    outputs = with_feedback(model, samples.inputs, samples.feedback, rows, run_compiled(model, inputs))
    if origin is None:
        reference = Reference(exact, exact_outputs, are_features=wanted.is_cut)
    else:
        typical = origin[0].reference.outputs
        are_usual = samples.are_usual(np.append(rows, samples.probing))
        reference = Reference(exact, exact_outputs, typical, are_features=wanted.is_cut, are_usual=are_usual)
    fidelity = reference.compare(outputs)

    if wanted.is_cut:
        loss = output_loss(exact_outputs[0], outputs[0], count)
    else:
        labels = None if samples.labels is None else samples.labels[rows]
        loss = task_loss(exact_outputs[0], outputs[0], labels, count, data)
        loss = replace(loss, text=loss.text + stray_labels(samples.labels, exact_outputs[0][0].size))
    return _Comparison(model, rows, exact_outputs, outputs, reference, fidelity, loss)


def _judge_calibrated(
    exact: Graph, comparison: _Comparison, samples: Samples, file: str, wanted: Wanted, origin: Origin, notes: list[str]
) -> Verdict:
    """Judge a model whose ranges come from the samples in `file`. The `notes` end the report."""
    calibrated, quantized = origin
    typical = calibrated.reference.outputs
    warnings = [*doubts_about(samples, file), *_undefined(exact, [comparison.exact_outputs, typical], file)]
    layers: tuple[LayerFidelity, ...] = ()
    if wanted.lists_layers:
        few = calibrated.samples.take(evenly(comparison.rows, len(samples.probing)))
        layers = tuple(measure_layers(calibrated.graph, quantized, few))

    can_judge = len(samples.held_out) > 0
    if can_judge and _is_constant(exact, comparison.exact_outputs, typical):
        can_judge = False
        what = "the float32 model returns the same for all samples, so the accuracy cannot be checked"
        warnings.append(f"{file}: {what}; give real samples, prepared as in training")
    if not can_judge:
        lines = (comparison.loss.text, *notes)
        return Verdict(lines, tuple(warnings), fidelity=None, held_out=0, remedies=calibrated.remedies, layers=layers)

    is_lost = comparison.is_lost(wanted)
    culprit = None
    if is_lost:
        culprit = _culprit(origin, comparison.rows, comparison.reference, comparison.outputs, wanted)
        warnings.append(_loss_warning(comparison, culprit, wanted))

    fidelity = comparison.fidelity
    is_lost_later = False
    if later := long_run(exact, comparison.model, samples, comparison.exact_outputs, is_cut=wanted.is_cut):
        notes = [f"after {FRAMES:,} frames without a reset, about {later.fidelity.snr_db:.0f} dB", *notes]
        if later.fidelity.snr_db < wanted.least_db and (later.growing or not is_lost):
            warnings.append(_drift(later, len(samples.inputs[0]), wanted))
            if not is_lost:
                fidelity = later.fidelity
                is_lost_later = True

    warnings += [outliers.warning(file) for outliers in samples.outliers if is_lost or outliers.are_apart]
    warnings += _unbounded(origin)
    warnings += _lost_in_filters(exact, comparison.model, samples, wanted)
    return Verdict(
        lines=(comparison.loss.text, _ratio_line(comparison.fidelity, calibrated.remedies), *notes),
        warnings=tuple(warnings),
        fidelity=fidelity,
        held_out=len(comparison.rows),
        lost_at=culprit.name if culprit else None,
        remedies=calibrated.remedies,
        layers=layers,
        is_lost_later=is_lost_later,
    )


def _ratio_line(fidelity: Fidelity, remedies: Sequence[str]) -> str:
    line = f"signal-to-noise ratio {_worst(fidelity)}"
    return f"{line}; with {', '.join(remedies)}" if remedies else line


def _loss_warning(comparison: _Comparison, culprit: Culprit | None, wanted: Wanted) -> str:
    symptom = _symptom(comparison.fidelity, comparison.loss)
    return f"quantization loses accuracy: {symptom}; {_advice(culprit, comparison.fidelity, wanted)}"


def _culprit(origin: Origin, rows: Array, reference: Reference, found: Batch, wanted: Wanted) -> Culprit | None:
    """Examine the samples with the largest errors. Return None if most of these come from packing the weights."""
    calibrated, quantized = origin
    errors = [differences(exact, other).sum(1) for exact, other in zip(reference.outputs, found, strict=True)]
    shares = sum(each / (each.sum() or 1) for each in errors)
    few = np.argsort(-shares, kind="stable")[: len(calibrated.samples.probing)]
    inputs, reference = calibrated.samples.take(rows[few]), reference.of(few)
    if wanted.weight_bits != 8:
        unpacked = reference.compare(Simulator(quantized).run(inputs))
        if reference.compare([values[few] for values in found]).noise > 2 * unpacked.noise:
            return None
    return find_culprit(calibrated.graph, quantized, inputs, reference)


def _worst(fidelity: Fidelity) -> str:
    worst = fidelity.worst
    channel = f"{worst.channel} of " if worst.channel else ""
    return f"{worst.snr_db:.1f} dB in {channel}the output {unmarked(worst.name)}"


def _symptom(fidelity: Fidelity, loss: TaskLoss) -> str:
    if loss.is_serious:
        return loss.text
    return f"the signal-to-noise ratio is {_worst(fidelity)}, with errors of up to {fidelity.worst.largest_error:.2g}"


def _advice(culprit: Culprit | None, fidelity: Fidelity, wanted: Wanted) -> str:
    """Say where the signal is lost, and which option repairs that."""
    if culprit is None and wanted.weight_bits != 8:
        return f"--weights {wanted.weight_bits} is too coarse for this model; use more bits"
    if culprit is None:
        return "quantize the float32 model instead of the uint8 one"
    place, pin = f"the {culprit.role} {unmarked(culprit.name)}", quoted(f"{unmarked(culprit.name)}=float32")
    if wanted.precision is Precision.AUTO:
        repair = f"{'change --pin' if wanted.pins else 'raise --min-snr'}, or add --pin {pin}"
    elif fidelity.snr_db < wanted.goal_db:
        repair = "use --precision auto"
    else:  # `auto` alone would be content with this model
        repair = f"use --precision auto --min-snr {min(fidelity.snr_db + _FINER_DB, EXACT_DB):.0f}"
    if culprit.is_clipped:
        return f"held-out samples leave the range of {place}; calibrate with more samples like them, or {repair}"
    return f"most is lost at {place}; {repair}"


def _drift(later: LongRun, count: int, wanted: Wanted) -> str:
    """Say what a long run loses, and what repairs that."""
    frames = f"{count:,} frames"
    cause = f"the input {later.growing} still grows after {frames}" if later.growing else "errors add up in the state"
    if wanted.precision is not Precision.AUTO:
        finer = "use --precision auto"
    else:
        finer = "change --pin" if wanted.pins else "raise the limits of memory"
    return (
        f"quantization loses accuracy in a long run: {cause}, and after {FRAMES:,} frames the signal-to-noise ratio "
        f"would be {_worst(later.fidelity)}; {finer}, {'give more frames, ' * bool(later.growing)}or reset the state "
        f"every {frames}"
    )


def _lost_in_filters(exact: Graph, model: host.HostModel, samples: Samples, wanted: Wanted) -> Iterator[str]:
    """Warn if the ranges, which were set with empty SVDF memories, do not hold for full ones."""
    if any(operator.kind == "SVDF" for operator in exact.operators):
        fidelity = with_memories(exact, model, samples, is_cut=wanted.is_cut)
        if fidelity.snr_db < wanted.least_db:
            yield (
                "quantization loses accuracy when the samples fill the memory of an SVDF layer: the signal-to-noise "
                f"ratio is {_worst(fidelity)}; --pin the layers from there on to float32, or convert the model with a "
                "representative_dataset"
            )


def _scaled_inputs(graph: Graph) -> Iterator[str]:
    for tensor in graph.inputs:
        if tensor.quantization is not None and not tensor.quantization.is_per_tensor:
            yield (
                f"the channels of the input {unmarked(tensor.name)} have different units, so each has its own scale "
                "and zero point: see _SCALES and _ZERO_POINTS in the header"
            )


def _is_constant(graph: Graph, outputs: Batch, typical: Batch) -> bool:
    """Tell whether no output varies. Classes and saturated probabilities may well be the same for all samples."""
    return all(
        tensor.dtype is DType.FLOAT32 and (np.concatenate(both) == both[0][0]).all() and 1 not in both[0][0]
        for tensor, *both in zip(graph.outputs, outputs, typical, strict=True)
    )


def _unbounded(origin: Origin) -> Iterator[str]:
    """Warn of the first tensor that has values for which tflite-micro's QUANTIZE is undefined."""
    samples, quantized = origin[0].samples, origin[1]
    converting = (one for one in quantized.operators if one.kind == "QUANTIZE" and one.input(0).dtype is DType.FLOAT32)
    limits = {one.input(0): _STEPS_MOST * float(one.output.scale) for one in converting}
    if not limits:
        return
    rows = evenly(np.append(samples.held_out, samples.calibrating), _TRACED * len(samples.probing))
    for tensor, values in Simulator(quantized).trace(samples.take(rows)):
        if tensor in limits and not float(np.abs(values).max()) < limits[tensor]:
            yield (
                f"the tensor {unmarked(tensor.name)} becomes infinite, NaN or huge for some samples, as a logarithm of "
                "a value that is rounded to 0 does; tflite-micro converts that to arbitrary integers, so it will "
                "differ from the C; use --precision auto, or --pin the input and the layers up to there to float32"
            )
            return


def _undefined(graph: Graph, batches: Sequence[Batch], file: str) -> Iterator[str]:
    for tensor, *values in zip(graph.outputs, *filter(len, batches), strict=True):
        if any(np.isnan(some).any() for some in values):
            yield (
                f"{file}: the float32 model returns NaN in {unmarked(tensor.name)} for some samples, and the quantized "
                "one returns arbitrary numbers there; prepare the samples as in training"
            )
