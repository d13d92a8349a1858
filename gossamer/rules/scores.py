"""The importance scores of Gist, in one table (SPEC.md 6.3).

The numpy engine reads this table, and `make format` writes it into firmware/node/base/gs_spec.h for the nodes. To add a
score, add a member to `Score`, a row here, and its name to the option `policy.score`.
"""

from __future__ import annotations

from enum import IntEnum
from typing import Final, NamedTuple

import numpy as np

from gossamer.spec.constants import PolicyKind, Score
from gossamer.spec.nn import F32
from gossamer.spec.settings import Settings


class ScoreSource(IntEnum):
    """What a score is computed from."""

    WEIGHTS = 0  # `Gist.score_parameters` computes it from the weights alone.
    STEPS = 1  # A moving average of a term of each local step's gradient.
    SAMPLES = 2  # After training, the mean of a term of each training sample's gradient.
    HESSIAN = 3  # After training, Hutchinson's estimate of the diagonal of the training loss's Hessian.


class ScoreTerm(IntEnum):
    """What a score takes of a gradient g at the weight w."""

    NONE = 0
    MAGNITUDE = 1  # |g|
    PRODUCT = 2  # |w * g|
    SQUARE = 3  # g * g

    def of(self, g: F32, w: F32) -> F32:
        """Return the term of each element."""
        match self:
            case ScoreTerm.MAGNITUDE:
                return np.abs(g)
            case ScoreTerm.PRODUCT:
                product: F32 = w * g
                return np.abs(product)
            case ScoreTerm.SQUARE:
                return g * g
            case ScoreTerm.NONE:
                raise ValueError("the score takes no term of a gradient")


class Definition(NamedTuple):
    """One row of the table."""

    source: ScoreSource
    term: ScoreTerm = ScoreTerm.NONE
    weight_power: int = 0  # A score from SAMPLES or HESSIAN is multiplied by |w| this many times.

    @property
    def follows_training(self) -> bool:
        """Whether the score takes another pass over the training samples."""
        return self.source in (ScoreSource.SAMPLES, ScoreSource.HESSIAN)


# WEIGHT and the last six rows are the seven scores in Table 3 of Gist's authors (docs/results/real-boards.md).
SCORES: Final = {
    Score.WEIGHT: Definition(ScoreSource.WEIGHTS),
    Score.UPDATE: Definition(ScoreSource.WEIGHTS),
    Score.PENDING: Definition(ScoreSource.WEIGHTS),
    Score.GRADIENT: Definition(ScoreSource.STEPS, ScoreTerm.MAGNITUDE),
    Score.TAYLOR: Definition(ScoreSource.STEPS, ScoreTerm.PRODUCT),
    Score.FISHER: Definition(ScoreSource.STEPS, ScoreTerm.SQUARE),
    Score.SAMPLE_GRADIENT: Definition(ScoreSource.SAMPLES, ScoreTerm.MAGNITUDE),
    Score.SAMPLE_GRADIENT_WEIGHTED: Definition(ScoreSource.SAMPLES, ScoreTerm.MAGNITUDE, weight_power=1),
    Score.SAMPLE_FISHER: Definition(ScoreSource.SAMPLES, ScoreTerm.SQUARE),
    Score.SAMPLE_FISHER_WEIGHTED: Definition(ScoreSource.SAMPLES, ScoreTerm.SQUARE, weight_power=2),
    Score.HUTCHINSON: Definition(ScoreSource.HESSIAN),
    Score.HUTCHINSON_WEIGHTED: Definition(ScoreSource.HESSIAN, weight_power=2),
}


def score_named(name: str) -> Definition:
    """Return the row of a value of `policy.score`."""
    return SCORES[Score[name.upper()]]


def score_of(settings: Settings) -> Definition:
    """Return the row of an experiment's score. Other policies than Gist need no more than the weights."""
    return SCORES[settings.score] if settings.policy is PolicyKind.GIST else Definition(ScoreSource.WEIGHTS)
