"""A firmware toolchain and digital twin for decentralized federated learning on the ESP32-S3.

    import gossamer as gs

    run = gs.run("exp.toml", on="sim")

docs/experiments/python.md has the rest.
"""

from __future__ import annotations

import os

TYPE_CHECKING = False  # as typing's, which takes longer to import than all of this

if TYPE_CHECKING:
    from typing import Any, Final

    from gossamer._api._compare import Comparisons, compare
    from gossamer._api._export import Export, export
    from gossamer._api._fit import FitResult, fit
    from gossamer._api._judge import judge
    from gossamer._api._run import check, load, run
    from gossamer._api._study import StudyResult, study
    from gossamer._api._try import FleetResult, try_fleet
    from gossamer._results.comparison import Comparison
    from gossamer._results.moments import Moment
    from gossamer._testing import RunningBoard, RunningFleet
    from gossamer.errors import ExperimentError, GossamerError, GossamerWarning
    from gossamer.experiment import Experiment
    from gossamer.record import Run
    from gossamer.rules._attack_view import AttackView
    from gossamer.runs._judging.verdict import Check, Verdict
    from gossamer.runs._metrics.view import Evaluation
    from gossamer.timing import Cost

__all__ = [
    "Check",
    "Comparison",
    "Comparisons",
    "Cost",
    "AttackView",
    "Evaluation",
    "Experiment",
    "ExperimentError",
    "Export",
    "FitResult",
    "FleetResult",
    "GossamerError",
    "GossamerWarning",
    "Moment",
    "Run",
    "RunningBoard",
    "RunningFleet",
    "StudyResult",
    "Verdict",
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
__version__ = "0.34.0"

if os.path.isfile(os.path.join(__path__[0], "models")):  # in a clone on Windows, git writes each link as a file
    __path__.append(os.path.dirname(__path__[0]))

# The module that defines each name. It is imported on first use, so that `import gossamer` takes no time.
_HOMES: Final = {
    "Check": "gossamer.runs._judging.verdict",
    "Comparison": "gossamer._results.comparison",
    "Comparisons": "gossamer._api._compare",
    "Cost": "gossamer.timing",
    "AttackView": "gossamer.rules._attack_view",
    "Evaluation": "gossamer.runs._metrics.view",
    "Experiment": "gossamer.experiment",
    "ExperimentError": "gossamer.errors",
    "Export": "gossamer._api._export",
    "FitResult": "gossamer._api._fit",
    "FleetResult": "gossamer._api._try",
    "GossamerError": "gossamer.errors",
    "GossamerWarning": "gossamer.errors",
    "Moment": "gossamer._results.moments",
    "Run": "gossamer.record",
    "RunningBoard": "gossamer._testing",
    "RunningFleet": "gossamer._testing",
    "StudyResult": "gossamer._api._study",
    "Verdict": "gossamer.runs._judging.verdict",
    "check": "gossamer._api._run",
    "compare": "gossamer._api._compare",
    "export": "gossamer._api._export",
    "fit": "gossamer._api._fit",
    "judge": "gossamer._api._judge",
    "load": "gossamer._api._run",
    "run": "gossamer._api._run",
    "study": "gossamer._api._study",
    "try_fleet": "gossamer._api._try",
}


def __getattr__(name: str) -> Any:
    if name not in _HOMES:
        raise AttributeError(f"module 'gossamer' has no attribute {name!r}")
    from importlib import import_module

    value = getattr(import_module(_HOMES[name]), name)
    globals()[name] = value
    return value


def __dir__() -> list[str]:
    return [*__all__, "__version__"]
