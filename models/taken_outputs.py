"""Find out which class each output of a trained model stands for, if the labels are words.

Such labels are numbered alphabetically unless `data.classes` orders them, but a trained model has its own order.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import ExperimentError, Problem
from gossamer.experiment import as_toml_line
from gossamer.job import Job
from gossamer.models.first_weights import looks_new
from gossamer.models.inference import Inference
from gossamer.spec.constants import Task
from gossamer.spec.nn import F32
from gossamer.spec.settings import Settings

F64 = NDArray[np.float64]

_SAMPLES_PER_CLASS: Final = 64
_CLEARLY: Final = 2  # A class's output must fit it this many times better than any other output.
# A model's skill is the mean probability of the matched outputs, on a scale from guessing (0) to certainty (1).
_SKILL_TRAINED: Final = 1 / 3
_SKILL_BEYOND_DOUBT: Final = 0.9


@dataclass(frozen=True)
class Naming:
    """The value for `data.classes` if it has to be set, and what to tell the user."""

    classes: tuple[str, ...] | None = None
    warning: str | None = None


def name_outputs(job: Job) -> Naming:
    """Match a job's classes to its model's outputs. Raises ExperimentError if a trained model leaves doubt."""
    names, network = job.interface().classes, job.experiment.network
    if network.task is not Task.CLASSIFICATION or all(re.fullmatch(r"[+-]?[0-9.]+", name) for name in names):
        return Naming()
    inference, settings = Inference(job), Settings.from_words(job.config)
    weights = settings.model.start(settings.seed, settings.init, job.given)[0]
    labels, answers = _mean_answers(inference, weights)
    if len(labels) < 2 or not np.isfinite(answers).all():
        return Naming()
    fits = answers**2 / np.maximum(answers.sum(axis=0), 1e-9)  # This is recall times precision.
    outputs = fits.argmax(axis=1)
    chance = 1 / network.classes
    skill = (answers[np.arange(len(labels)), outputs].mean() - chance) / (1 - chance)
    is_new = looks_new(network, network.trainable[-1], weights)
    if np.array_equal(outputs, labels) or (is_new and skill < _SKILL_BEYOND_DOUBT):
        return Naming()
    *_, second, best = np.sort(fits, axis=1).T
    is_clear = (best >= _CLEARLY * second) & (np.bincount(outputs)[outputs] == 1)
    is_complete = is_clear.all() and len(labels) == network.classes
    order = tuple(names[label] for label in labels[np.argsort(outputs, kind="stable")])
    if job.experiment.data.classes is not None:
        what = f"data.classes is {as_toml_line(names)}, but the model's answers suggest {as_toml_line(order)}"
        return Naming(warning=f"{what}; state the order of its outputs" if is_complete else None)
    fix = "list the classes in the order of the model's outputs in data.classes"
    # The alphabetical order stands if the model shows no other, as with a class that it has hardly learned.
    seems_sorted = 2 * is_clear.sum() >= len(labels) and np.array_equal(outputs[is_clear], labels[is_clear])
    if skill < _SKILL_TRAINED or seems_sorted:
        return Naming(warning=f"the model's outputs are taken to be the classes in alphabetical order; if not, {fix}")
    if is_complete:
        return Naming(order, f"by its answers, the model's outputs are {as_toml_line(order)}; if not, {fix}")
    doubtful = [repr(names[label]) for label in labels[~is_clear]]
    what = f"its answers do not show which output is {', '.join(doubtful)}" if doubtful else "it has further outputs"
    raise ExperimentError([Problem("", "data.classes", f"is missing, and the model is trained, but {what}", fix)])


def _mean_answers(inference: Inference, weights: F32) -> tuple[NDArray[np.int64], F64]:
    """Return the labels that have samples, [n], and the mean of the model's probabilities for each, [n, outputs]."""
    job = inference.job
    parts = [(job.test_x, job.test_y), *(job.shards if job.privacy is None else ())]
    stored, y = (np.concatenate(arrays) for arrays in zip(*parts, strict=True))
    labels, means = np.unique(y).astype(np.int64), []
    for label in labels:
        rows = np.flatnonzero(y == label)
        rows = rows[:: -(-len(rows) // _SAMPLES_PER_CLASS)]
        logits = inference.outputs(inference.as_seen(stored[rows]), weights).astype(np.float64)
        with np.errstate(all="ignore"):
            odds = np.exp(logits - logits.max(axis=1, keepdims=True))
            means.append((odds / odds.sum(axis=1, keepdims=True)).mean(axis=0))
    return labels, np.array(means)
