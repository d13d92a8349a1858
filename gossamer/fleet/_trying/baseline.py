"""Compare boards with the constant answer, which always names the commonest class."""

from __future__ import annotations

import math
from collections import Counter
from statistics import fmean
from typing import Final

from gossamer.fleet.score import Score

_STANDARD_ERRORS: Final = 1.645  # Luck gains more in one case of twenty.


def beats_constant(accuracy: float, constant: float, samples: int) -> bool:
    """Tell whether an accuracy on so many samples exceeds the constant answer's by more than chance.

    Halving its mistakes always counts, so that good boards pass even a tiny test.
    """
    chance = _STANDARD_ERRORS * math.sqrt(constant * (1 - constant) / samples)
    return accuracy >= constant + min(chance, (1 - constant) / 2)


def _count_truths(score: Score) -> Counter[int]:
    truths = Counter[int]()
    for (truth, _), count in score.confusion.windows.items():
        truths[truth] += count
    return +truths


def count_commonest(score: Score) -> int:
    """Count the scored windows that the constant answer gets right."""
    return max(_count_truths(score).values(), default=0)


def balanced_accuracy(score: Score) -> float:
    """Return the mean over the tested classes of their shares of right answers. The board must have been scored."""
    return fmean(score.confusion.windows[label, label] / count for label, count in _count_truths(score).items())


def tells_classes_apart(score: Score) -> bool:
    """Tell whether a scored board's balanced accuracy exceeds that of answers which ignore the input, beyond chance."""
    truths = _count_truths(score)
    guesses = Counter[int]()
    for (_, guess), count in score.confusion.windows.items():
        guesses[guess] += count
    shares = {label: guesses[label] / guesses.total() for label in truths}
    variance = sum(share * (1 - share) / truths[label] for label, share in shares.items())
    return len(truths) * balanced_accuracy(score) > 1 + _STANDARD_ERRORS * math.sqrt(variance)


def is_like_constant(score: Score) -> bool:
    """Tell whether a board was scored on several classes, and did not beat the constant answer."""
    commonest = count_commonest(score)
    if not 0 < commonest < score.windows:
        return False
    return not beats_constant(score.right / score.windows, commonest / score.windows, score.windows)
