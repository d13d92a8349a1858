"""Prepare a float32 graph for quantization: find each activation's range, and apply the remedies that help.

A remedy is kept only if the simulated int8 model follows the float model better with it than without it.

- Bias correction cancels the mean error of the rounded weights.
- Balanced rounding rounds the weights of each convolution window so that their errors cancel.
- Equalization stretches a layer's narrow channels, and shrinks the weights that read them.
- Ranges of least error clip the rare peaks of large feature maps, but never inputs or outputs.

These remedies change only constants, so they cost nothing on the chip. After equalization, inner tensors differ from
the original's by a factor per channel. Splitting each `HARD_SWISH` is a further remedy, which takes a few percent more
time. Inputs are normalized only if the model would otherwise lose accuracy.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from enum import StrEnum
from functools import cached_property
from typing import Final

import numpy as np

from gossamer.codegen.inspection.host import HostModel
from gossamer.codegen.ir import DType, Graph, Operator, Quantization, Tensor
from gossamer.codegen.program import Settings
from gossamer.codegen.quantization.delicate import Delicate, find_delicate
from gossamer.codegen.quantization.diagnosis import measure_layers
from gossamer.codegen.quantization.equalization import corrected_layers, equalize, has_windows
from gossamer.codegen.quantization.fidelity import SOUND_DB, Fidelity, Reference, decibels
from gossamer.codegen.quantization.gates import split_swishes
from gossamer.codegen.quantization.input_scales import Normalization, normalize_inputs
from gossamer.codegen.quantization.masks import limit_masks
from gossamer.codegen.quantization.pins import Pin
from gossamer.codegen.quantization.quantize_model import Ranges
from gossamer.codegen.quantization.quantizer import LAYERS, Mix, fitted, to_mixed
from gossamer.codegen.quantization.ranges import Seen, choose_ranges, extremes_of, observe, read_by_layers
from gossamer.codegen.quantization.samples import Samples
from gossamer.codegen.quantization.simulator import Simulator
from gossamer.codegen.quantization.tasks.finding import Tasks, find_tasks
from gossamer.codegen.quantization.tasks.task import Answers, TaskLoss

_GAIN_DB: Final = 0.1  # that a remedy must give
_LOST_DB: Final = 3.0  # below it, the outputs no longer show whether a remedy helps
_BALANCING: Final = "balanced rounding"
_NORMALIZING_GAIN_DB: Final = 6.0
_SPLITTING_GAIN_DB: Final = 3.0
_GOAL_DB: Final = 15.0
_MARGIN_DB: Final = 2.0  # because the samples that judge a mix are not those that chose it


class Precision(StrEnum):
    """Types of the activations; `auto` chooses one for each operator."""

    INT8 = "int8"
    INT16 = "int16"
    AUTO = "auto"


@dataclass(frozen=True)
class Wanted:
    """Hold the options of the quantizer."""

    is_cut: bool = False  # the outputs are features, so labels are ignored
    needs_plain_inputs: bool = False  # other code takes one scale and an int8 zero point for each input
    lists_layers: bool = False  # measure each layer, too
    min_snr_db: float | None = None  # below it, the export fails
    weight_bits: int = 8  # to which the weights will be packed
    precision: Precision = Precision.INT8
    pins: tuple[Pin, ...] = ()
    limits: Settings | None = None  # whose limits of memory `auto` keeps
    own_task: Callable[[HostModel], TaskLoss] | None = None  # judges the whole model, where its task is known

    @property
    def accepts_loss(self) -> bool:
        """Tell whether the user has chosen a coarse type, so that a model is written whatever it loses."""
        has_coarse_pin = any(pin.dtype is not DType.FLOAT32 for pin in self.pins)
        return self.precision is not Precision.AUTO or self.weight_bits != 8 or has_coarse_pin

    @property
    def least_db(self) -> float:
        """Return the signal-to-noise ratio below which the accuracy counts as lost."""
        return max(SOUND_DB, self.min_snr_db or 0)

    @property
    def goal_db(self) -> float:
        """Return the signal-to-noise ratio that `auto` must reach on the samples that it tries."""
        return _GOAL_DB if self.min_snr_db is None else self.least_db + _MARGIN_DB


@dataclass(frozen=True, eq=False)
class Calibrated:
    """Hold a folded float32 graph with all that is needed to quantize it, and to try variants of it.

    The graph and the samples have the inputs that the `normalizations` give.
    """

    graph: Graph
    ranges: Ranges  # for int8
    extremes: Ranges  # the least and the greatest value that were seen
    samples: Samples
    reference: Reference  # the original model's outputs for `samples.probing`
    corrected: Mapping[Tensor, Operator] = field(default_factory=dict)  # layers for int8 weights, by their output
    normalizations: Mapping[int, Normalization] = field(default_factory=dict)  # by the position of the input
    remedies: tuple[str, ...] = ()
    tasks: Tasks = field(default_factory=Tasks)

    @property
    def scales(self) -> dict[Tensor, Quantization]:
        """Return the int8 scale and zero point of each activation."""
        return {tensor: fitted(np.array(ends)) for tensor, ends in self.ranges.items()}

    @cached_property
    def delicate(self) -> Delicate:
        """Return the parts that are finer than int8 by default."""
        return find_delicate(self.graph)

    def to_int8(self, mix: Mix | None = None) -> Graph:
        """Return the graph with the types of a mix, or else in int8 except for its delicate parts."""
        mix = mix or Mix(self.delicate.types, self.delicate.ends)
        layers = {output: one for output, one in self.corrected.items() if mix.types.get(output) is not DType.FLOAT32}
        graph = replace(self.graph, operators=[layers.get(one.output, one) for one in self.graph.operators])
        return to_mixed(graph, self.scales, replace(mix, extremes=self.extremes))

    def probe(self, variant: Graph | Simulator) -> Fidelity:
        """Simulate a variant of the model on a few calibration samples, and compare it with the original."""
        simulator = variant if isinstance(variant, Simulator) else Simulator(variant)
        return self.reference.compare(simulator.run(self.samples.take(self.samples.probing)))

    def probe_tasks(self, variant: Graph, goal_db: float) -> Fidelity:
        """Return what `probe` does, with the loss in the worst task on a scale where its goal is at `goal_db`."""
        rows = self.samples.probing
        answers = Answers(self.reference.outputs, Simulator(variant).run(self.samples.take(rows)), rows)
        noise = max((task.noise(answers) for task in self.tasks.found), default=0)
        return replace(self.reference.compare(answers.found), task_noise=noise * 10 ** (-goal_db / 10))


def calibrate(graph: Graph, samples: Samples, wanted: Wanted) -> Calibrated:
    """Run a folded float32 graph on the calibration samples, and prepare it for quantization.

    Raises ModelError for labels that fit no output.
    """
    graph, inputs = limit_masks(replace(graph, states=samples.states), samples.inputs, samples.probing)
    samples = replace(samples, inputs=inputs)
    outputs = Simulator(graph).run(samples.take(samples.probing))
    reference = Reference(graph, outputs, are_features=wanted.is_cut, are_usual=samples.are_usual(samples.probing))
    tasks = Tasks() if wanted.is_cut else find_tasks(graph, samples, outputs)
    return replace(_with_remedies(graph, samples, reference, wanted), tasks=tasks)


def _with_remedies(graph: Graph, samples: Samples, reference: Reference, wanted: Wanted) -> Calibrated:
    """Apply the remedies that are free, and those that cost something if the model would otherwise fail."""
    plain, plain_db = _improved(graph, samples, reference)
    rewrites: tuple[str, ...] = ()  # These remedies change `graph`, so they apply to every later trial.
    if plain_db < wanted.least_db and (split := split_swishes(graph)):  # The split costs time on the chip.
        trial, trial_db = _improved(split, samples, reference)
        wide_gain = 0 if wanted.precision is Precision.INT8 else _int16_db(trial) - _int16_db(plain)
        if max(trial_db - plain_db, wide_gain) >= _SPLITTING_GAIN_DB:
            graph = split
            rewrites = ("split HARD_SWISH",)
            plain = replace(trial, remedies=(*rewrites, *trial.remedies))
            plain_db = trial_db
    # A scale for each channel of an input changes the caller's code, so it is only for models that fail without it.
    if plain_db >= wanted.least_db or wanted.needs_plain_inputs:
        return plain
    graph, normalizations = normalize_inputs(graph, samples.take(samples.calibrating))
    if not normalizations:
        return plain
    inputs = [normalizations[at].apply(x) if at in normalizations else x for at, x in enumerate(samples.inputs)]
    normalized, normalized_db = _improved(graph, replace(samples, inputs=inputs), reference)
    if normalized_db < plain_db + _NORMALIZING_GAIN_DB:
        return plain
    remedies = (*rewrites, "normalized inputs", *normalized.remedies)
    return replace(normalized, normalizations=normalizations, remedies=remedies)


def _improved(graph: Graph, samples: Samples, reference: Reference) -> tuple[Calibrated, float]:
    """Return a graph with the remedies that help it, and its score."""
    inputs = samples.take(samples.calibrating)
    seen = observe(graph, inputs)
    best = _with_best_weights(Calibrated(graph, extremes_of(seen), extremes_of(seen), samples, reference), seen)
    if equalized := equalize(graph, seen):
        graph, seen = equalized
        corrected = corrected_layers(graph, seen, balances=_BALANCING in best.remedies) if best.corrected else {}
        trial = replace(best, graph=graph, ranges=extremes_of(seen), extremes=extremes_of(seen), corrected=corrected)
        best, _ = _better(best, trial, "equalization")
    roomy, tight = choose_ranges(best.graph, inputs, best.extremes)
    best = replace(best, ranges=roomy)
    if tight == roomy:
        return best, _score_db(best)
    return _better(best, replace(best, ranges=tight), "ranges of least error")


def _with_best_weights(plain: Calibrated, seen: Seen) -> Calibrated:
    """Try the remedies for the rounding of weights."""
    corrected = corrected_layers(plain.graph, seen, balances=False)
    if not corrected:
        return plain
    trials = [plain, replace(plain, corrected=corrected, remedies=("bias correction",))]
    if any(map(has_windows, corrected.values())):
        balanced = corrected_layers(plain.graph, seen, balances=True)
        trials.append(replace(plain, corrected=balanced, remedies=("bias correction", _BALANCING)))
    return max(trials, key=lambda trial: _weights_db(trial) - _GAIN_DB * len(trial.remedies))


def _better(best: Calibrated, trial: Calibrated, remedy: str) -> tuple[Calibrated, float]:
    """Return the trial if its remedy helps, or else the best so far, with the score."""
    before, after = _score_db(best), _score_db(trial)
    # Where nothing reaches the outputs, a remedy may still spare some layers a higher precision.
    gain = after - before if max(before, after) > _LOST_DB else _layers_db(trial) - _layers_db(best)
    return (replace(trial, remedies=(*best.remedies, remedy)), after) if gain >= _GAIN_DB else (best, before)


def _score_db(trial: Calibrated) -> float:
    return decibels(1, trial.probe(_with_real_tail(trial)).noise)


def _weights_db(trial: Calibrated) -> float:
    """Measure what rounding the weights costs, which is the same for activations of any precision."""
    return decibels(1, trial.probe(Simulator(_with_real_tail(trial), only=[])).noise)


def _int16_db(trial: Calibrated) -> float:
    wide = dict.fromkeys(trial.graph.tensors(), DType.INT16)
    return decibels(1, trial.probe(trial.to_int8(Mix(wide, wide))).noise)


def _layers_db(trial: Calibrated) -> float:
    layers = measure_layers(trial.graph, trial.to_int8(), trial.samples.take(trial.samples.probing))
    return float(np.mean([layer.snr_db for layer in layers]))


def _with_real_tail(trial: Calibrated) -> Graph:
    """Return the int8 graph, but with float32 behind the last layers, where rounding could hide any gain."""
    inner, operators = read_by_layers(trial.graph), trial.graph.operators
    tail = [operator.output for operator in operators if operator.kind not in LAYERS and operator.output not in inner]
    return trial.to_int8(Mix(trial.delicate.types | dict.fromkeys(tail, DType.FLOAT32), trial.delicate.ends))
