"""Train models for several boards that answer together: variants that vote, or shards whose logits add up.

Variants are complete classifiers that start from different random weights. Each votes with the probabilities of its two
best classes. During training, each shard is absent from a quarter of the steps, so the others learn to do without it.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

import numpy as np

from gossamer.errors import GossamerError
from gossamer.fitting import jobs
from gossamer.fitting.finals import FINAL_TIMES, Finalist, calibrate, examine
from gossamer.fitting.samples import Samples, derived_seed
from gossamer.fitting.search import Search
from gossamer.fitting.space import Architecture, initial_weights
from gossamer.spec.nn import F32, softmax_loss

BOARDS_MAX: Final = 16
_SPARES: Final = 2
_TIMES: Final = 2 * FINAL_TIMES  # a finalist also has the training of its ancestors


@dataclass(frozen=True, eq=False)
class Team:
    """Hold one model per board, and the accuracy when 1, 2, ... of them answer."""

    members: Sequence[Finalist]
    together: bool
    validation: list[float]
    test: list[float] | None


def train_team(search: Search, finalists: Sequence[Finalist], boards: int, together: bool, timed: bool) -> Team:
    """Train the best finalist's architecture, or the next one if a member breaks a limit. Raises GossamerError."""
    for finalist in finalists:
        members = _members(search, finalist.architecture, boards, together, timed)
        if not any(search.limits.broken_by(member.size) for member in members):
            validation, test = (
                _accuracies([member.logits[at] for member in members], samples, together) if len(samples) else None
                for at, samples in enumerate((search.problem.validation, search.problem.test))
            )
            assert validation is not None
            return Team(members, together, validation, test)
    raise GossamerError("the boards' models broke a limit", search.problem.name, "raise the limits by a few percent")


def _members(search: Search, architecture: Architecture, boards: int, together: bool, timed: bool) -> list[Finalist]:
    """Train from different random weights. The members share their output scale, so int8 logits can be added.

    Small models sometimes learn badly from an unlucky start, so spare variants are trained and the worst are dropped.
    """
    count = boards if together else boards + _SPARES
    starts = [initial_weights(architecture, derived_seed(search.seed, "board", board)) for board in range(count)]
    starts = [np.stack(starts)] if together else starts
    calls = [search.training(architecture, start, _TIMES, "board", at) for at, start in enumerate(starts)]
    by_loss = sorted(search.work.stored(jobs.train, calls), key=lambda result: result[1][1])
    weights = np.vstack([trained for trained, _ in by_loss[:boards]])
    ranges = np.stack([calibrate(search, architecture, own) for own in weights])
    ranges[:, -1] = ranges[:, -1].min(), ranges[:, -1].max()
    return examine(search, [(architecture, *own) for own in zip(weights, ranges, strict=True)], timed)


def votes(logits: F32) -> F32:
    """Return a board's vote [n, classes]: the probabilities of its two best classes in 255ths, and 0 for the others."""
    _, _, exponentials, total = softmax_loss(logits.T[:, :, None], np.zeros((1, 1), np.int64))
    shares: F32 = np.rint(exponentials / total * np.float32(255))[:, :, 0].T
    np.put_along_axis(shares, np.argsort(-logits, axis=1, kind="stable")[:, 2:], 0, axis=1)
    return shares


def _accuracies(logits: Sequence[F32], samples: Samples, together: bool) -> list[float]:
    """Return the accuracy by the number of boards that answer, as the mean over the runs of consecutive boards."""
    answers = np.array(logits if together else [votes(own) for own in logits], np.float64)
    labels = samples.y[: answers.shape[1]]
    right = [(np.roll(answers, -first, 0).cumsum(axis=0).argmax(axis=2) == labels) for first in range(len(answers))]
    accuracies: list[float] = np.mean(right, axis=(0, 2)).tolist()
    return accuracies
