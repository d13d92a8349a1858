"""Compare boards with the constant answer, which always names the commonest class."""

from __future__ import annotations

import math
from collections import Counter
from typing import Final

from gossamer.fleet.score import Score

_STANDARD_ERRORS: Final = 1.645  # Luck gains more in one case of twenty.


def beats_constant(accuracy: float, constant: float, samples: int) -> bool:
    """Tell whether an accuracy on so many samples exceeds the constant answer's by more than chance.

    Halving its mistakes always counts, so that good boards pass even a tiny test.
    """
    chance = _STANDARD_ERRORS * math.sqrt(constant * (1 - constant) / samples)
    return accuracy >= constant + min(chance, (1 - constant) / 2)


def count_commonest(score: Score) -> int:
    """Count the scored windows that the constant answer gets right."""
    truths = Counter[int]()
    for (truth, _), count in score.confusion.windows.items():
        truths[truth] += count
    return max(truths.values(), default=0)


def is_like_constant(score: Score) -> bool:
    """Tell whether a board was scored on several classes, and did not beat the constant answer."""
    commonest = count_commonest(score)
    if not 0 < commonest < score.windows:
        return False
    return not beats_constant(score.right / score.windows, commonest / score.windows, score.windows)
