"""Name, compare and write the scores of a task."""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray


@dataclass(frozen=True)
class Metric:
    """Describe a task's score: a fraction, of which 1 is the best, or an error in the units of the targets."""

    name: str  # of columns and keys
    label: str  # within a sentence
    is_fraction: bool

    @property
    def higher_is_better(self) -> bool:
        """Tell which way is better."""
        return self.is_fraction

    @property
    def title(self) -> str:
        """Name the metric at the start of a sentence."""
        return self.label[0].upper() + self.label[1:]

    @property
    def heading(self) -> str:
        """Head a column of scores that are multiplied by `factor`."""
        return f"{self.label}, %" if self.is_fraction else self.label

    @property
    def factor(self) -> int:
        """Return what tables multiply scores by: fractions are in percent."""
        return 100 if self.is_fraction else 1

    def merit(self, scores: Any) -> Any:
        """Return numbers that are higher where the scores are better; applied twice, it gives the scores back."""
        return scores if self.higher_is_better else -scores

    def worst_and_best(self, scores: NDArray[np.float64]) -> tuple[NDArray[np.float64], NDArray[np.float64]]:
        """Return both along the last axis; NaN where nothing was measured."""
        least, greatest = (pick.reduce(scores, axis=-1, initial=np.nan) for pick in (np.fmin, np.fmax))
        return (least, greatest) if self.higher_is_better else (greatest, least)

    def decimals(self, size: float, of_fractions: int) -> int:
        """Return the decimals to write a score with: as given for a fraction, and four digits in all for an error."""
        if self.is_fraction:
            return of_fractions
        return max(0, 3 - math.floor(math.log10(abs(size)))) if math.isfinite(size) and size else 0

    def show(self, score: float, sign: str = "") -> str:
        """Write a score or, with the sign "+", a difference: 0.9123 of accuracy, 54.21 of an error."""
        return f"{score:{sign}.{self.decimals(score, 4)}f}"


ACCURACY: Final = Metric("accuracy", "accuracy", is_fraction=True)
