"""Hold what one of each term takes, and find it from measurements."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final, Self

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import GossamerError
from gossamer.timing.layers import Work

F64 = NDArray[np.float64]

STANDARD: Final = Path(__file__).with_name("table.json")
_FORMAT: Final = 1
_MEND: Final = "regenerate it with: gossamer board calibrate --fit"
_FLOOR: Final = 2000.0  # instructions below which an error counts as if of this many


@dataclass(frozen=True)
class Sample:
    """Hold what a phase did and how many instructions that took."""

    work: Work
    instructions: float


@dataclass(frozen=True)
class Table:
    """Map terms to instructions; `made_with` says of which firmware, compiler and emulator they hold."""

    instructions: Mapping[str, float]
    made_with: Mapping[str, Any] = field(default_factory=dict)

    def of(self, work: Mapping[str, float]) -> float:
        """Return the instructions of some work. Raises GossamerError for a term that the table lacks."""
        known = self.instructions
        if any(count and term not in known for term, count in work.items()):  # terms that came after an older table
            known = {**Table.load().instructions, **known}
        unknown = sorted(term for term, count in work.items() if count and term not in known)
        if unknown:
            raise GossamerError(f"no measurement of {', '.join(unknown)}", "cost table", _MEND)
        return sum(known[term] * count for term, count in work.items() if count)

    @classmethod
    def load(cls, path: Path = STANDARD) -> Self:
        """Read a table. Raises GossamerError."""
        try:
            data = json.loads(path.read_text("utf-8"))
            if data["format"] != _FORMAT:
                raise ValueError(f"is of format {data['format']}, not {_FORMAT}")
            return cls({term: float(value) for term, value in data["instructions"].items()}, data["made_with"])
        except OSError as error:
            raise GossamerError(f"no cost table: {error.strerror}", str(path), _MEND) from error
        except KeyError as error:
            raise GossamerError(f"no cost table: {error} is missing", str(path), _MEND) from error
        except (ValueError, TypeError, AttributeError) as error:
            raise GossamerError(f"no cost table: {error}", str(path), _MEND) from error

    def dumps(self) -> str:
        """Return the text of its file."""
        rounded = {term: float(f"{value:.5g}") for term, value in sorted(self.instructions.items())}
        data = {"format": _FORMAT, "made_with": dict(self.made_with), "instructions": rounded}
        return json.dumps(data, indent=1) + "\n"


def fit(samples: Sequence[Sample], made_with: Mapping[str, Any] | None = None) -> Table:
    """Find the instructions of every term that occurs: least squares of the relative errors, none below 0.

    Terms that always come together in one ratio cannot be told apart; their sum is right.
    """
    terms = sorted({term for sample in samples for term, count in sample.work.items() if count})
    work = np.array([[sample.work[term] for term in terms] for sample in samples])
    measured = np.array([sample.instructions for sample in samples])
    weight = 1 / np.maximum(measured, _FLOOR)
    found = nonnegative_least_squares(work * weight[:, None], measured * weight)
    return Table(dict(zip(terms, found.tolist(), strict=True)), made_with or {})


def nonnegative_least_squares(a: F64, b: F64) -> F64:
    """Return x >= 0 [n] of least |a x - b|, a [m, n], b [m].

    Source: C. L. Lawson, R. J. Hanson, Solving Least Squares Problems, 1974, chapter 23.
    """
    size = np.linalg.norm(a, axis=0)
    size[size == 0] = 1
    a = a / size
    rows, columns = a.shape
    x, free = np.zeros(columns), np.zeros(columns, np.bool_)
    tolerance = 1e-12 * max(rows, columns) * max(1.0, float(np.abs(a.T @ b).max(initial=0)))
    for _ in range(3 * columns):
        slope = np.where(free, -np.inf, a.T @ (b - a @ x))
        if slope.max(initial=-np.inf) <= tolerance:
            break
        free[np.argmax(slope)] = True
        while True:
            best = np.zeros(columns)
            best[free] = np.linalg.lstsq(a[:, free], b, rcond=None)[0]
            if (best[free] > 0).all():
                break
            falling = free & (best <= 0)
            step = (x[falling] / (x[falling] - best[falling])).min()
            x = x + step * (best - x)  # as far as nothing falls below 0
            free &= x > tolerance
        x = best
    return np.asarray(x / size)
