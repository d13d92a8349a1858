"""Make use of a fleet's unlabelled windows: spread labels to them if that helps, and name those to label next."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

import numpy as np

from gossamer.fitting import jobs
from gossamer.fitting.problem import Problem, Unlabelled
from gossamer.fitting.samples import Samples, derived_seed, shuffled
from gossamer.fitting.space import initial_weights
from gossamer.fitting.spreading import label_next, spread_labels
from gossamer.fleet.traces.trace import NOBODY
from gossamer.spec.nn import I64

_LABELLED_MAX: Final = 2000  # spreading compares all pairs of windows
_HIDDEN, _STEPS, _SEEDS = 32, 600, 4  # of the perceptrons that judge it
_MOMENTS: Final = 5


def use_unlabelled(problem: Problem, seed: int, work: jobs.Jobs) -> tuple[Problem, list[str]]:
    """Return the problem, with more training samples if spreading wins on validation, and notes for the user."""
    if (free := problem.unlabelled) is None:
        return problem, []
    known = problem.train[:_LABELLED_MAX]
    x, y = np.concatenate([known.x, free.x]), np.concatenate([known.y, np.full(len(free.x), NOBODY, np.uint8)])
    notes = _moments(free, label_next(x, y, _MOMENTS) - len(known))
    guessed = spread_labels(x, y)[len(known) :]
    if not (reached := guessed != NOBODY).any():
        return problem, notes
    train = problem.train
    more = replace(train, x=np.concatenate([train.x, free.x[reached]]), y=np.concatenate([train.y, guessed[reached]]))
    more = more[shuffled(seed, len(more))]
    without, with_spread = (_accuracy(problem, samples, seed, work) for samples in (train, more))
    is_kept = with_spread > without
    verdict = f"{'kept' if is_kept else 'not kept'}, as a perceptron scores {100 * with_spread:.1f} % with them"
    told = f"labels spread to {reached.sum():,} more windows were {verdict} and {100 * without:.1f} % without"
    return replace(problem, train=more) if is_kept else problem, [told, *notes]


def _accuracy(problem: Problem, samples: Samples, seed: int, work: jobs.Jobs) -> float:
    judge = replace(problem.linear, hidden=(_HIDDEN,))
    seeds = [derived_seed(seed, "spreading", number) for number in range(_SEEDS)]
    calls = [(judge, initial_weights(judge, own), samples, problem.validation, _STEPS, own) for own in seeds]
    return sum(float(scores[0]) for _, scores in work.stored(jobs.train, calls)) / _SEEDS


def _moments(free: Unlabelled, rows: I64) -> list[str]:
    moments = [f"{trace} at {ms / 1000:.1f} s" for trace, ms in (free.moments[row] for row in rows)]
    return [f"label these moments next: {', '.join(moments)}"] if moments else []
