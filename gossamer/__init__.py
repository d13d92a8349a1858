"""A firmware toolchain and digital twin for decentralized federated learning on the ESP32-S3.

    import gossamer as gs

    run = gs.run("exp.toml", on="sim")

docs/experiments/python.md has the rest.
"""

from __future__ import annotations

import os
import sys

from gossamer import _moved

TYPE_CHECKING = False  # as typing's, which takes longer to import than all of this

if TYPE_CHECKING:
    from typing import Any, Final

    from gossamer._api import (
        Comparisons,
        Export,
        FitResult,
        FleetResult,
        StudyResult,
        check,
        compare,
        export,
        fit,
        judge,
        load,
        run,
        study,
        try_fleet,
    )
    from gossamer._results.comparison import Comparison
    from gossamer._results.moments import Moment
    from gossamer._testing import RunningBoard, RunningFleet
    from gossamer.errors import ExperimentError, GossamerError
    from gossamer.experiment import Experiment
    from gossamer.record import Run
    from gossamer.runs import Check, Verdict
    from gossamer.runs._metrics.view import Evaluation
    from gossamer.timing import Cost

__all__ = [
    "Check",
    "Comparison",
    "Comparisons",
    "Cost",
    "Evaluation",
    "Experiment",
    "ExperimentError",
    "Export",
    "FitResult",
    "FleetResult",
    "GossamerError",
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
__version__ = "0.26.0"

if os.path.isfile(os.path.join(__path__[0], "models")):  # in a clone on Windows, git writes each link as a file
    __path__.append(os.path.dirname(__path__[0]))
sys.meta_path.insert(0, _moved.MovedFinder())

_HOMES: Final = {  # of the names above: `import gossamer` itself loads nothing, and takes no time
    "Check": "gossamer.runs",
    "Comparison": "gossamer._results.comparison",
    "Cost": "gossamer.timing",
    "Evaluation": "gossamer.runs._metrics.view",
    "Experiment": "gossamer.experiment",
    "ExperimentError": "gossamer.errors",
    "GossamerError": "gossamer.errors",
    "Moment": "gossamer._results.moments",
    "Run": "gossamer.record",
    "RunningBoard": "gossamer._testing",
    "RunningFleet": "gossamer._testing",
    "Verdict": "gossamer.runs",
}


def __getattr__(name: str) -> Any:
    has_moved = f"gossamer.{name}" in _moved.MOVED
    if name not in __all__ and not has_moved:
        raise AttributeError(f"module 'gossamer' has no attribute {name!r}")
    from importlib import import_module

    if has_moved or name in ("compare", "study"):  # were modules first: see gossamer.older_names.stand_for_module
        return import_module(f"gossamer.{name}")
    value = getattr(import_module(_HOMES.get(name, "gossamer._api")), name)
    globals()[name] = value
    return value


def __dir__() -> list[str]:
    return [*__all__, "__version__"]
