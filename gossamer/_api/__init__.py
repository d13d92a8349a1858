"""The functions that `import gossamer` offers (docs/experiments/python.md). Each is imported on first use."""

from typing import TYPE_CHECKING

from gossamer._lazy import share_lazily

if TYPE_CHECKING:
    from gossamer._api._compare import Comparisons, compare
    from gossamer._api._export import Export, export
    from gossamer._api._fit import FitResult, fit
    from gossamer._api._judge import judge
    from gossamer._api._run import check, load, run
    from gossamer._api._study import StudyResult, study
    from gossamer._api._try import FleetResult, try_fleet
    from gossamer.fleet._trial.request import SURE  # Releases had it here.

share_lazily(globals())

__all__ = [
    "Comparisons",
    "Export",
    "FitResult",
    "FleetResult",
    "StudyResult",
    "check",
    "compare",
    "export",
    "fit",
    "judge",
    "load",
    "run",
    "study",
    "try_fleet",
]
