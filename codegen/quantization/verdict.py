"""Compare the generated C of a quantized model with the float model on held-out samples, and say what was lost.

A loss that is beyond chance on the calibration samples counts too. With several outputs, `y` is compared with the one
that matches it best. Samples that are all equal prove nothing, so they fail. A loss is only a warning if the user has
chosen the types, with `--precision int8` or `int16`, `--weights` below 8, or a `--pin` to an integer type.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from enum import IntEnum
from typing import Any, Final

import numpy as np

from gossamer.codegen.formats.channels import unmarked
from gossamer.codegen.inspection import host
from gossamer.codegen.ir import Array, DType, Graph, ModelError
from gossamer.codegen.program import Program, compile_graph
from gossamer.codegen.quantization.calibration import Calibrated, Precision, Wanted
from gossamer.codegen.quantization.comparison import Comparison, compare
from gossamer.codegen.quantization.diagnosis import Culprit, LayerFidelity, find_culprit, measure_layers
from gossamer.codegen.quantization.fidelity import Fidelity, Reference, differences
from gossamer.codegen.quantization.long_runs import FRAMES, LongRun, long_run, with_memories
from gossamer.codegen.quantization.samples import Samples, doubts_about, evenly
from gossamer.codegen.quantization.simulator import Batch, Simulator
from gossamer.codegen.quantization.states import describe_states
from gossamer.system import quoted

Origin = tuple[Calibrated, Graph]  # a calibration, and the quantized graph that was made of it

_STEPS_MOST: Final = 2.0**31  # tflite-micro's QUANTIZE casts to int32 before it saturates
_TRACED: Final = 4  # times as many samples as variants are tried on


class LostAccuracyError(ModelError):
    """Refuse a quantized model that has lost its task. The command exits with 1, as after a failed check."""


class Grade(IntEnum):
    """How well a model has survived, from best to worst. `--precision auto` tries finer types unless it is sound."""

    SOUND = 0
    IMPERFECT = 1  # Its task is near the limit, or tflite-micro's result is undefined.
    LOST_LATER = 2  # Only in a run that is longer than the samples, or once they have filled a memory.
    LOST = 3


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
    grade: Grade = Grade.SOUND
    tasks: tuple[Mapping[str, str | float], ...] = ()  # The figures of each task.
    loss: str | None = None  # The first of the warnings that tell of lost accuracy.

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
            return f"the signal-to-noise ratio is {self.fidelity.described}, below the required {least_db:g} dB"
        return None

    def values(self) -> dict[str, Any]:
        """Return the figures for JSON."""
        return {
            "snr_db": self.snr_db,
            "held_out_samples": self.held_out,
            "outputs": [asdict(output) for output in self.fidelity.outputs] if self.fidelity else [],
            "lost_at": self.lost_at,
            "remedies": list(self.remedies),
            "tasks": [dict(figures) for figures in self.tasks],
        }


def judge(exact: Graph, program: Program, samples: Samples, wanted: Wanted, origin: Origin | None) -> Verdict:
    """Compare a quantized program with its folded float32 graph. Raises ModelError for labels that fit no output.

    A model without an `origin` brings its own ranges, so that all samples can judge it.
    """
    exact = replace(exact, states=samples.states)
    if wanted.weight_bits != 8:
        settings = replace(program.settings, weight_bits=wanted.weight_bits)
        program = compile_graph(program.graph, settings, program.file)
    comparison = compare(exact, program, samples, wanted, origin[0] if origin else None)
    notes = [*_scaled_inputs(program.graph), *describe_states(program.graph, samples.states, samples.feedback)]
    if origin is not None:
        return _judge_calibrated(exact, comparison, samples, wanted, origin, notes)
    warnings = [*comparison.doubts, *_undefined(exact, [comparison.answers.exact], samples.file)]
    grade = Grade.SOUND if comparison.is_close else Grade.IMPERFECT
    loss = None
    if comparison.symptom:
        grade = Grade.LOST
        loss = _loss_warning(comparison.symptom, None, wanted)
        warnings.append(loss)
    lines = (*comparison.lines, _ratio_line(comparison.fidelity, ()), *notes)
    held_out = len(comparison.answers.rows)
    return Verdict(
        lines, tuple(warnings), comparison.fidelity, held_out, grade=grade, tasks=comparison.figures, loss=loss
    )


def _judge_calibrated(
    exact: Graph, comparison: Comparison, samples: Samples, wanted: Wanted, origin: Origin, notes: list[str]
) -> Verdict:
    """Judge a model whose ranges come from the samples. The `notes` end the report."""
    calibrated, quantized = origin
    typical = calibrated.reference.outputs
    answers = comparison.answers
    file = samples.file
    warnings = [*doubts_about(samples, file), *comparison.doubts, *_undefined(exact, [answers.exact, typical], file)]
    layers: tuple[LayerFidelity, ...] = ()
    if wanted.lists_layers:
        few = calibrated.samples.take(evenly(answers.rows, len(samples.probing)))
        layers = tuple(measure_layers(calibrated.graph, quantized, few))

    can_judge = len(samples.held_out) > 0
    if can_judge and _is_constant(exact, answers.exact, typical):
        can_judge = False
        what = "the float32 model returns the same for all samples, so the accuracy cannot be checked"
        warnings.append(f"{file}: {what}; give real samples, prepared as in training")
    if not can_judge:
        lines = (comparison.lines[0], *notes)
        return Verdict(lines, tuple(warnings), fidelity=None, held_out=0, remedies=calibrated.remedies, layers=layers)

    grade = Grade.SOUND if comparison.is_close else Grade.IMPERFECT
    culprit = None
    losses = []
    if comparison.symptom:
        grade = Grade.LOST
        culprit = _culprit(origin, answers.rows, comparison.reference, answers.found, wanted)
        losses.append(_loss_warning(comparison.symptom, culprit, wanted))

    fidelity = comparison.fidelity
    if later := long_run(exact, comparison.model, samples, answers.exact, is_cut=wanted.is_cut):
        notes = [f"after {FRAMES:,} frames without a reset, about {later.fidelity.snr_db:.0f} dB", *notes]
        if later.fidelity.snr_db < wanted.least_db and (later.growing or grade is not Grade.LOST):
            losses.append(_drift(later, len(samples.inputs[0]), wanted))
            if grade is not Grade.LOST:
                fidelity = later.fidelity
                grade = Grade.LOST_LATER

    if in_filters := list(_lost_in_filters(exact, comparison.model, samples, wanted)):
        losses += in_filters
        grade = max(grade, Grade.LOST_LATER)

    warnings += losses
    warnings += [outliers.warning(file) for outliers in samples.outliers if comparison.symptom or outliers.are_apart]
    if unbounded := _unbounded(origin, wanted):
        warnings.append(unbounded)
        grade = max(grade, Grade.IMPERFECT)
    return Verdict(
        lines=(*comparison.lines, _ratio_line(comparison.fidelity, calibrated.remedies), *notes),
        warnings=tuple(warnings),
        fidelity=fidelity,
        held_out=len(answers.rows),
        lost_at=culprit.name if culprit else None,
        remedies=calibrated.remedies,
        layers=layers,
        grade=grade,
        tasks=comparison.figures,
        loss=next(iter(losses), None),
    )


def _ratio_line(fidelity: Fidelity, remedies: Sequence[str]) -> str:
    line = f"signal-to-noise ratio {fidelity.described}"
    return f"{line}; with {', '.join(remedies)}" if remedies else line


def _loss_warning(symptom: str, culprit: Culprit | None, wanted: Wanted) -> str:
    return f"quantization loses accuracy: {symptom}; {_advice(culprit, wanted)}"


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


def _advice(culprit: Culprit | None, wanted: Wanted) -> str:
    """Say where the signal is lost, and what repairs that."""
    if culprit is None and wanted.weight_bits != 8:
        return f"--weights {wanted.weight_bits} is too coarse for this model; use more bits"
    if culprit is None:
        return "quantize the float32 model instead of the uint8 one"
    place = f"the {culprit.role} {unmarked(culprit.name)}"
    pin = quoted(f"{unmarked(culprit.name)}=float32")
    repair = _repair(wanted, f"add --pin {pin}")
    if culprit.is_clipped:
        return f"held-out samples leave the range of {place}; calibrate with more samples like them, or {repair}"
    return f"most is lost at {place}; {repair}"


def _repair(wanted: Wanted, last_resort: str) -> str:
    """Name the option that makes a model finer, or else the one that has kept `--precision auto` from doing so."""
    if wanted.precision is not Precision.AUTO:
        return "use --precision auto"
    if any(pin.dtype is not DType.FLOAT32 for pin in wanted.pins):
        return "remove a --pin that keeps a layer coarse"
    limits = wanted.limits
    if limits is not None and limits.ram_limit_bytes is not None and not limits.psram:
        return "allow more RAM"
    if limits is not None and limits.flash_limit_bytes is not None:
        return "allow more flash"
    return last_resort


def _drift(later: LongRun, count: int, wanted: Wanted) -> str:
    """Say what a long run loses, and what repairs that."""
    frames = f"{count:,} frames"
    cause = f"the input {later.growing} still grows after {frames}" if later.growing else "errors add up in the state"
    repairs = [_repair(wanted, "export the model in float32"), *(["give more frames"] if later.growing else [])]
    return (
        f"quantization loses accuracy in a long run: {cause}, and after {FRAMES:,} frames the signal-to-noise ratio "
        f"would be {later.fidelity.described}; {', '.join(repairs)}, or reset the state every {frames}"
    )


def _lost_in_filters(exact: Graph, model: host.HostModel, samples: Samples, wanted: Wanted) -> Iterator[str]:
    """Warn if the ranges, which were set with empty SVDF memories, do not hold for full ones."""
    if any(operator.kind == "SVDF" for operator in exact.operators):
        fidelity = with_memories(exact, model, samples, is_cut=wanted.is_cut)
        if fidelity.snr_db < wanted.least_db:
            yield (
                "quantization loses accuracy when the samples fill the memory of an SVDF layer: the signal-to-noise "
                f"ratio is {fidelity.described}; --pin the layers from there on to float32, or convert the model "
                "with a representative_dataset"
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


def _unbounded(origin: Origin, wanted: Wanted) -> str | None:
    """Warn of the first tensor that has values for which tflite-micro's QUANTIZE is undefined."""
    samples, quantized = origin[0].samples, origin[1]
    converting = (one for one in quantized.operators if one.kind == "QUANTIZE" and one.input(0).dtype is DType.FLOAT32)
    limits = {one.input(0): _STEPS_MOST * float(one.output.scale) for one in converting}
    if not limits:
        return None
    rows = evenly(np.concatenate([samples.held_out, samples.calibrating]), _TRACED * len(samples.probing))
    for tensor, values in Simulator(quantized).trace(samples.take(rows)):
        if tensor in limits and not float(np.abs(values).max()) < limits[tensor]:
            repair = _repair(wanted, "--pin the input and the layers up to there to float32")
            return (
                f"the tensor {unmarked(tensor.name)} becomes infinite, NaN or huge for some samples, as a logarithm of "
                "a value that is rounded to 0 does; tflite-micro converts that to arbitrary integers, so it will "
                f"differ from the C; {repair}"
            )
    return None


def _undefined(graph: Graph, batches: Sequence[Batch], file: str) -> Iterator[str]:
    for tensor, *values in zip(graph.outputs, *filter(len, batches), strict=True):
        if any(np.isnan(some).any() for some in values):
            yield (
                f"{file}: the float32 model returns NaN in {unmarked(tensor.name)} for some samples, and the quantized "
                "one returns arbitrary numbers there; prepare the samples as in training"
            )
