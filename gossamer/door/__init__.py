"""Be what `import gossamer` offers to programs and notebooks; docs/experiments/python.md describes it."""

from gossamer.door._compare import Comparisons, compare
from gossamer.door._export import Export, export
from gossamer.door._fit import FitResult, fit
from gossamer.door._judge import judge
from gossamer.door._run import check, load, run
from gossamer.door._study import StudyResult, study
from gossamer.door._try import FleetResult, try_fleet, try_request
from gossamer.runs.trying import SURE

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
