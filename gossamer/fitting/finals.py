"""Train the best candidates and the plain models to the end, and measure their int8 C."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Final

import numpy as np

from gossamer.errors import GossamerError
from gossamer.fitting import jobs, space, trainer
from gossamer.fitting.limits import Size, ranges_of
from gossamer.fitting.samples import derived_seed
from gossamer.fitting.search import Candidate, Search, best
from gossamer.fitting.space import Architecture
from gossamer.spec.nn import F32

FINAL_TIMES: Final = 6  # the training of a candidate
_BEST: Final = 3
_NEAR: Final = 0.02  # in accuracy; the smallest candidate this near to the best may catch up in the final
_CALIBRATED_MAX, _EXAMINED_MAX = 2000, 10_000  # samples
_TRIES: Final = 4


@dataclass(frozen=True, eq=False)
class Finalist:
    """Hold an int8 model, its measured size, and the logits that its C gives for validation and test samples."""

    architecture: Architecture
    weights: F32
    ranges: F32
    size: Size
    logits: Sequence[F32]
    validation: float  # accuracy
    loss: float
    test: float | None
    candidate: int | None = None  # whose weights it began with
    roles: tuple[str, ...] = ()


def calibrate(search: Search, architecture: Architecture, weights: F32) -> F32:
    """Return the ranges from which a model's int8 scales are made."""
    return ranges_of(architecture.model, weights, search.problem.train[:_CALIBRATED_MAX])


def examine(search: Search, models: Sequence[tuple[Architecture, F32, F32]], timed: bool) -> list[Finalist]:
    """Measure models, each given with its weights and ranges."""
    parts = search.problem.validation[:_EXAMINED_MAX], search.problem.test[:_EXAMINED_MAX]
    results = search.work.fresh(jobs.examine, [(*model, parts, timed) for model in models])
    found = []
    for model, (size, logits) in zip(models, results, strict=True):
        test = trainer.score(logits[1], parts[1])[0] if len(parts[1]) else None
        scores = trainer.score(logits[0], parts[0])
        found.append(Finalist(*model, search.on_board(model[0], size), logits, *scores, test))
    return found


def hold_final(search: Search, timed: bool) -> list[Finalist]:
    """Return the finalists that keep the limits, the most accurate first. Raises GossamerError if there is none.

    Trained weights change a model's flash and time a little, so one that now breaks a limit gives way to the next.
    """
    queues = _queues(search)
    finalists: list[Finalist] = []
    for _ in range(_TRIES):
        heads = [(role, queue, head) for role, queue in queues if (head := next(queue, None)) is not None]
        found = _finish(search, [head for *_, head in heads], timed)
        queues = []
        for (role, queue, _), finalist in zip(heads, found, strict=True):
            if search.limits.broken_by(finalist.size):
                queues.append((role, queue))
            else:
                finalists.append(replace(finalist, roles=(role,) if role else ()))
    if not finalists:
        what = "every finalist broke a limit once it was trained"
        raise GossamerError(what, search.problem.name, "raise the limits by a few percent")
    finalists.sort(key=lambda one: (-one.validation, one.loss, one.size.flash_bytes))
    near = [one for one in finalists if one.validation >= finalists[0].validation - 0.01 - 1e-9]
    smallest = min(near, key=lambda one: one.size.flash_bytes)
    return [
        replace(one, roles=("smallest within a point", *one.roles)) if one is smallest and at else one
        for at, one in enumerate(finalists)
    ]


def _queues(search: Search) -> list[tuple[str, Iterator[Candidate | Architecture]]]:
    """Return each place in the final: its role, and who may take it, in order."""
    ranked: dict[Architecture, Candidate] = {}
    for candidate in sorted(search.candidates, key=lambda one: (one.loss, one.number)):
        if np.isfinite(candidate.loss):
            ranked.setdefault(candidate.architecture, candidate)
    if not ranked:
        fix = 'scale the features, such as with --set data.scaling="standard"'
        raise GossamerError("the training of every candidate diverged", search.problem.name, fix)
    linear = search.problem.linear
    ladder = [*space.plain_perceptrons(linear), *space.plain_cnns(linear)]
    queues: list[tuple[str, Iterator[Candidate | Architecture]]] = []
    for role, widest in search.plain.items():
        narrower = [one for one in ladder[ladder.index(widest) :] if bool(one.convs) == bool(widest.convs)]
        queues.append((role, iter([ranked.get(one, one) for one in narrower])))
    others = [candidate for architecture, candidate in ranked.items() if architecture not in search.plain.values()]
    near = [one for one in others[_BEST:] if one.accuracy >= best(ranked.values()).accuracy - _NEAR]
    small = sorted(near, key=lambda one: one.size.flash_bytes)[:1]
    shared = iter([one for one in others if one not in small])
    return [*queues, *[("", shared)] * _BEST, ("", iter(small))]


def _finish(search: Search, entrants: Sequence[Candidate | Architecture], timed: bool) -> list[Finalist]:
    """Train on, keep the earlier weights where that made the validation loss worse, and measure."""
    calls = []
    for one in entrants:
        if isinstance(one, Candidate):
            calls.append(search.training(one.architecture, one.weights, FINAL_TIMES, "final"))
        else:
            weights = space.initial_weights(one, derived_seed(search.seed, "plain"))
            calls.append(search.training(one, weights, FINAL_TIMES, "final"))
    models = []
    for one, call, (weights, (_, loss)) in zip(entrants, calls, search.work.stored(jobs.train, calls), strict=True):
        kept = one.weights if isinstance(one, Candidate) and one.loss < loss else weights
        models.append((call[0], kept, calibrate(search, call[0], kept)))
    return [
        replace(finalist, candidate=one.number if isinstance(one, Candidate) else None)
        for one, finalist in zip(entrants, examine(search, models, timed), strict=True)
    ]
