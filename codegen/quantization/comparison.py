"""Run the generated C of a quantized model beside the float32 model, and measure the loss in its signal and its tasks.

The report's figures come from the held-out samples. Those are often too few to prove a loss, so the tasks are also
tested with the samples that set the ranges. These flatter a model, so a loss that they show is real.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

import numpy as np

from gossamer.codegen.formats.channels import unmarked
from gossamer.codegen.inspection import host
from gossamer.codegen.inspection.accuracy import is_packed
from gossamer.codegen.ir import Graph
from gossamer.codegen.program import Program
from gossamer.codegen.quantization.calibration import Calibrated, Wanted
from gossamer.codegen.quantization.fidelity import Fidelity, Reference, differences
from gossamer.codegen.quantization.samples import Samples
from gossamer.codegen.quantization.simulator import Simulator, run_compiled
from gossamer.codegen.quantization.states import judged_outputs, with_feedback
from gossamer.codegen.quantization.tasks.boxes import Boxes
from gossamer.codegen.quantization.tasks.decisions import Decisions
from gossamer.codegen.quantization.tasks.finding import Tasks, find_tasks
from gossamer.codegen.quantization.tasks.task import ENOUGH, Answers, Task
from gossamer.util.text import counted

_CLOSE: Final = 2.0  # The noise of a task may exceed its goal by this factor on other samples than the search's.


@dataclass(frozen=True)
class Comparison:
    """How the generated C follows the float32 model."""

    model: host.HostModel
    answers: Answers  # For the held-out samples.
    reference: Reference
    fidelity: Fidelity
    lines: tuple[str, ...]  # At least one.
    figures: tuple[Mapping[str, str | float], ...]
    doubts: tuple[str, ...]
    symptom: str | None  # A loss of which the user must be warned.
    is_close: bool  # The tasks are about as accurate as `--precision auto` wants them.


def compare(
    exact: Graph, program: Program, samples: Samples, wanted: Wanted, calibrated: Calibrated | None
) -> Comparison:
    """Run both models on the held-out samples, or on all if none had to be or could be held out. Raises ModelError."""
    (model,) = host.build([program])
    packing = f" with {wanted.weight_bits}-bit weights" if wanted.weight_bits != 8 and is_packed(program.graph) else ""
    if calibrated is not None and len(samples.held_out) > 0:
        held_out = len(samples.held_out)
        count = counted(held_out, "held-out sample") + packing
        rows = np.concatenate([samples.held_out, samples.checking]) if calibrated.tasks.found else samples.held_out
    else:
        held_out = len(samples.inputs[0])
        count = counted(held_out, "sample") + packing
        rows = np.arange(held_out)

    inputs = samples.take(rows)
    found = with_feedback(model, samples.inputs, samples.feedback, rows, run_compiled(model, inputs))
    every = Answers(Simulator(exact).run(inputs), found, rows)
    answers = Answers([x[:held_out] for x in every.exact], [x[:held_out] for x in found], rows[:held_out])
    if calibrated is None:
        reference = Reference(exact, answers.exact, are_features=wanted.is_cut)
        tasks = Tasks() if wanted.is_cut else find_tasks(exact, samples, [x[samples.probing] for x in answers.exact])
    else:
        are_usual = samples.are_usual(np.concatenate([answers.rows, samples.probing]))
        typical = calibrated.reference.outputs
        reference = Reference(exact, answers.exact, typical, are_features=wanted.is_cut, are_usual=are_usual)
        tasks = calibrated.tasks
    fidelity = reference.compare(answers.found)

    places = [_place(task, exact) if len(tasks.found) > 1 else "" for task in tasks.found]
    every_count = counted(len(rows), "sample") + packing
    losses = [task.loss(answers, count + place) for task, place in zip(tasks.found, places, strict=True)]
    checks = [task.loss(every, every_count + place) for task, place in zip(tasks.found, places, strict=True)]
    intact = {n for task, check in zip(tasks.found, checks, strict=True) if check.is_harmless for n in task.outputs}
    symptoms = [loss.symptom for loss in (*losses, *checks)]
    lines = [loss.text for loss in losses] or [_differences(answers, min(judged_outputs(exact, samples.states)), count)]
    if samples.labels is None and not wanted.is_cut and (not losses or isinstance(tasks.found[0], Decisions)):
        lines[0] += " (add the true answers as y for the accuracy)"
    if wanted.own_task is not None and not wanted.is_cut:
        own = wanted.own_task(model)
        lines.append(own.text)
        symptoms.insert(0, own.symptom)
    doubts = tasks.doubts or tuple(f"{samples.file}: {check.doubt}" for check in checks if check.doubt)
    gaps = [] if doubts else [check.gap for check in checks if check.gap]
    return Comparison(
        model=model,
        answers=answers,
        reference=reference,
        fidelity=fidelity,
        lines=(*lines, *(_too_few(tasks.found, samples) or gaps)),
        figures=tuple(loss.figures for loss in losses),
        doubts=doubts,
        symptom=next(filter(None, symptoms), None) or _low_ratio(fidelity, intact, wanted),
        is_close=len(rows) < ENOUGH or all(task.noise(every) <= _CLOSE for task in tasks.found),
    )


def _place(task: Task, graph: Graph) -> str:
    return f" in the output {unmarked(graph.outputs[task.outputs[0]].name)}"


def _low_ratio(fidelity: Fidelity, intact: Collection[int], wanted: Wanted) -> str | None:
    """Describe a ratio that is too low. Outputs whose task is `intact` count only against `--min-snr`."""
    low = [
        output
        for number, output in enumerate(fidelity.outputs)
        if output.snr_db < wanted.least_db and (number not in intact or wanted.min_snr_db is not None)
    ]
    if not low:
        return None
    lost = Fidelity(tuple(low))
    return f"the signal-to-noise ratio is {lost.described}, with errors of up to {lost.worst.largest_error:.2g}"


def _differences(answers: Answers, output: int, count: str) -> str:
    """Compare an output whose meaning is not known."""
    errors = differences(answers.exact[output], answers.found[output])
    return f"outputs differ by {errors.mean():.3g} on average, {errors.max():.3g} at most, over {count}"


def _too_few(tasks: Sequence[Task], samples: Samples) -> list[str]:
    """Say what few samples cannot show. A picture has many boxes, so a detector needs fewer."""
    count = len(samples.calibrating) + len(samples.held_out)
    if count >= ENOUGH or all(isinstance(task, Boxes) for task in tasks):
        return []
    return [f"too few samples to evaluate the task: {count} can show only a large loss; give at least {ENOUGH}"]
