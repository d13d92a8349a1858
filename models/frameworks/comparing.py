"""Compare one training step of a node on random samples with what a framework has computed for them."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Final

import numpy as np

from gossamer.errors import GossamerError
from gossamer.models.frameworks.steps import F32, Step, Taken, differs
from gossamer.spec.constants import Task
from gossamer.spec.nn import Model, Network

# Rounding can tip a ReLU or a maximum, which changes single terms of a gradient entirely.
_GRADIENT_TOLERANCE: Final = 0.1
# A deep stack of batch normalizations amplifies that, unless the batch is large. Large batches are slow, so they are
# only used to confirm a difference.
_SAMPLES: Final = (4, 16)


class Probe:
    """Hold a model as nodes have it, with the mean squared error as its loss, and a random batch for it."""

    def __init__(self, taken: Taken, samples: int) -> None:
        model = taken.model()
        self.model = replace(
            model, task=Task.REGRESSION, constants=(0.0,) * (1 + model.classes) + (1.0,) * model.classes
        )
        self.network = Network(self.model, model.part(taken.weights, True))
        self.weights = model.part(taken.weights, False)[:, None]
        draw = np.random.default_rng(0)
        self.x, self.targets = (
            draw.standard_normal((size, samples, 1), np.float32) for size in (model.input.numbers, model.classes)
        )


def confirmed(taken: Taken, compare: Callable[[Probe], Iterator[str]]) -> list[str]:
    """Return the differences that `compare` names, unless one of the batches shows none."""
    for samples in _SAMPLES:
        if not (found := list(compare(Probe(taken, samples)))):
            break
    return found


def refuse_other_outputs(taken: Taken, compare: Callable[[Probe], Iterator[str]], framework: str, fix: str) -> None:
    """Raise GossamerError if `compare` finds that nodes predict something else than the framework."""
    try:
        with np.errstate(all="ignore"):
            found = confirmed(taken, compare)
    except Exception:  # The user's code runs here. The comparison of a training step reports that it fails.
        return
    if found:
        raise GossamerError(f"nodes would compute other outputs than {framework}: {found[0]}", "model", fix)


def first_wrong_layer(taken: Taken, values: list[F32], seen: dict[int, F32]) -> str | None:
    """Name the first layer whose values differ from the framework's, which are `seen` under the ids of its tensors."""
    for step, value in zip(taken.steps, values[1:], strict=True):
        norm = step.folded[-1] if step.folded else step.norm
        held = norm.mean if norm else step.w
        if held and (expected := seen.get(id(held.tensor))) is not None:
            expected = expected.clip(0) if "activation" in step.options else expected
            if differs(np.sort(value, axis=None), np.sort(expected, axis=None)):  # sorted, because the layouts differ
                return f"layer {step.name!r} is the first whose output differs"
    return None


def wrong_gradients(
    taken: Taken, model: Model, gradient: F32, expected: dict[int, F32], framework: str
) -> Iterator[str]:
    """Name the tensors that only one side trains or, without those, the highest one whose gradient differs."""
    sides = {True: "on nodes", False: f"in {framework}"}
    one_sided = [
        f"the {part} of layer {step.name!r} learns {sides[step.trainable]} only"
        for step in taken.steps
        for part, held in zip(("weight", "bias"), step.learned, strict=True)
        if held and step.trainable != (id(held.tensor) in expected)
    ]
    yield from one_sided
    floor = 1e-3 * float(np.linalg.norm(gradient))  # A bias before a normalization has only rounding errors.
    for block in () if one_sided else reversed(model.trainable):
        step = taken.steps[block.layer]
        parts = np.split(gradient[block.at : block.at + block.size], [block.weights])
        for held, ours in zip(step.learned, parts, strict=True):
            if held:
                own = held.restored(_before_folding(step, ours.reshape(block.outputs, -1)))
                if differs(own, expected[id(held.tensor)], _GRADIENT_TOLERANCE, floor):
                    yield f"layer {step.name!r} gets another gradient"
                    return


def _before_folding(step: Step, gradient: F32) -> F32:
    for norm in step.folded:
        gradient = gradient * norm.factor[:, None].astype(np.float32)
    return gradient[:, 0] if step.norm else gradient
