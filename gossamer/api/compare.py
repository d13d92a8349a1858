"""Compare runs."""

from __future__ import annotations

from pathlib import Path
from typing import cast

from gossamer.api.runs import as_run
from gossamer.record import Run
from gossamer.results.comparison import Comparison
from gossamer.runs.porting import compare_runs


class Comparisons(list[Comparison]):
    """A list with one `Comparison` of the first run with each other run. It prints as `gossamer compare` does."""

    @property
    def runs(self) -> list[Run]:
        """All runs, starting with the one that the others are compared with."""
        return cast("list[Run]", [self[0].first, *(found.second for found in self)])  # as `compare` was given them

    @property
    def agree(self) -> bool:
        """Whether all runs are identical; for a draft, the engine torch or free pace, within the tolerance."""
        return all(found.agrees for found in self)

    def __str__(self) -> str:
        from gossamer.report import comparison_text

        return comparison_text(self.runs, self)

    __repr__ = __str__

    def _repr_html_(self) -> str:
        from gossamer.report import framed, render

        return framed(render(self.runs, self))


def compare(first: Run | Path | str, second: Run | Path | str, *others: Run | Path | str) -> Comparisons:
    """Compare runs or run folders bit for bit, and find their first difference.

    A translated class is held against its Python draft within a tolerance, and so is the same experiment against a run
    of the engine `torch`. Raises GossamerError.
    """
    runs = [as_run(run) for run in (first, second, *others)]
    return Comparisons(compare_runs(runs))
