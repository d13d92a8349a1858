"""Score a classifier class by class. An accuracy hardly changes if a rare class is never found."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from statistics import fmean
from typing import Final, NamedTuple, Self

from gossamer.util.details import Detail, as_details

_STANDARD_ERRORS: Final = 1.645  # Luck gains more in one case of twenty.
_WEAK: Final = 0.15  # A weak class's recall or precision is this far below the accuracy.
_SAME: Final = 0.01
_LISTED: Final = 3


class ClassCount(NamedTuple):
    """The test samples of a class, those of them that were found, and other samples that were taken for it."""

    name: str
    tested: int
    found: int
    alarms: int

    @property
    def recall(self) -> float:
        """The share of the class's samples that were found."""
        return self.found / self.tested

    @property
    def precision(self) -> float:
        """The share of right ones among the answers that name the class, or 1 if there are none."""
        return self.found / (self.found + self.alarms) if self.alarms else 1.0


@dataclass(frozen=True)
class ClassScores:
    """The counts of the tested classes, summed over so many `models`. The properties need at least one class."""

    counts: tuple[ClassCount, ...]
    models: int = 1

    @classmethod
    def of(cls, pairs: Mapping[tuple[int, int], int], names: Sequence[str], models: int = 1) -> Self:
        """Sum counts by true class and guess. A number without a name, such as that of `unknown`, is no class."""
        tested, guessed = Counter[int](), Counter[int]()
        for (truth, guess), count in pairs.items():
            tested[truth] += count
            guessed[guess] += count
        counts = [
            ClassCount(name, tested[label], found, guessed[label] - found)
            for label, name in enumerate(names)
            for found in [pairs.get((label, label), 0)]
            if tested[label]
        ]
        return cls(tuple(counts), models)

    @classmethod
    def of_answers(cls, truths: Iterable[int], guesses: Iterable[int], names: Sequence[str], models: int = 1) -> Self:
        """Count answers one by one."""
        return cls.of(Counter(zip(truths, guesses, strict=True)), names, models)

    @property
    def samples(self) -> int:
        """The number of answers."""
        return sum(one.tested for one in self.counts)

    @property
    def accuracy(self) -> float:
        """The share of right answers."""
        return sum(one.found for one in self.counts) / self.samples

    @property
    def constant(self) -> float:
        """The accuracy of always answering the commonest class."""
        return max(one.tested for one in self.counts) / self.samples

    @property
    def balanced(self) -> float:
        """The balanced accuracy, which is the mean of the classes' recalls."""
        return fmean(one.recall for one in self.counts)

    @property
    def beats_constant(self) -> bool:
        """Whether the accuracy exceeds `constant` beyond chance. Halving its mistakes counts even in a tiny test."""
        chance = _STANDARD_ERRORS * math.sqrt(self.constant * (1 - self.constant) * self.models / self.samples)
        return self.accuracy >= self.constant + min(chance, (1 - self.constant) / 2)

    @property
    def tells_classes_apart(self) -> bool:
        """Whether the balanced accuracy exceeds that of answers which ignore the input, beyond chance."""
        shares = [(one.found + one.alarms) / self.samples for one in self.counts]
        variance = sum(share * (1 - share) / one.tested for share, one in zip(shares, self.counts, strict=True))
        return len(self.counts) * self.balanced > 1 + _STANDARD_ERRORS * math.sqrt(variance * self.models)

    def weak_lines(self, unit: str, whose: str = "", others: Mapping[str, ClassScores] | None = None) -> list[str]:
        """Describe the classes that the accuracy hides, if any, and compare the balanced accuracy with the `others`.

        `unit` names the samples in the plural. The counts are means over the models, which `whose` can explain.
        """
        weak = sorted((one for one in self.counts if _quality(one) < self.accuracy - _WEAK), key=_quality)
        if not weak:
            return []
        first, *rest = (f"weak class {one.name!r}{whose}: {self._describe(one, unit)}" for one in weak[:_LISTED])
        brief = f"weak class{'es' if rest else ''}: {', '.join(map(_weakness, weak[:_LISTED]))}"
        if unlisted := weak[_LISTED:]:
            rest.append(f"also weak: {', '.join(map(_weakness, unlisted))}")
            brief += f" and {len(unlisted)} more"
        lines = [Detail(first, brief), *as_details(rest)]
        if abs(self.balanced - self.accuracy) < _SAME:
            return lines
        beside = [f"{name} {scores.balanced:.1%}" for name, scores in (others or {}).items()]
        beside.append(f"chance level {1 / len(self.counts):.1%}")
        return [*lines, f"balanced accuracy: {self.balanced:.1%} ({', '.join(beside)})"]

    def _describe(self, one: ClassCount, unit: str) -> str:
        alarms = f"{self._mean(one.alarms)} false alarm{'s' * (one.alarms != self.models)}"
        among = "" if unit == "events" else f" in {self._mean(self.samples - one.tested)} others"
        found = f"{self._mean(one.found)} of {self._mean(one.tested)} {unit} found ({one.recall:.1%})"
        precision = f" (precision {one.precision:.1%})" if one.alarms else ""
        return f"{found}, with {alarms}{among}{precision}"

    def _mean(self, count: int) -> str:
        return f"{count / self.models:,.1f}".removesuffix(".0")


def _quality(count: ClassCount) -> float:
    """Return the lower of a class's recall and precision."""
    return min(count.recall, count.precision)


def _weakness(count: ClassCount) -> str:
    """Name a class with the figure that makes it weak."""
    return f"{count.name!r} ({'precision' if count.precision < count.recall else 'recall'} {_quality(count):.1%})"


def stored_class_scores(stored: object) -> ClassScores | None:
    """Return the scores among the JSON values of a run's file, which may be older or damaged."""
    if not isinstance(stored, Mapping):
        return None
    try:
        counts = tuple(ClassCount(str(name), *map(int, numbers)) for name, *numbers in stored["counts"])
        models = int(stored["models"])
    except KeyError, TypeError, ValueError:
        return None
    return ClassScores(counts, models) if models > 0 and min((one.tested for one in counts), default=0) > 0 else None
