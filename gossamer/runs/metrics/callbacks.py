"""Load a user's callback; say in which line it failed, and check what it returns."""

from __future__ import annotations

from collections.abc import Mapping
from functools import wraps
from typing import Any, Final

import numpy as np

from gossamer.errors import RunError
from gossamer.experiment import MetricsSection, split
from gossamer.place import is_column_name
from gossamer.results.extra_columns import Values
from gossamer.runs.metrics.built_in import Callback
from gossamer.runs.metrics.view import Evaluation
from gossamer.util.user_code import definition, in_words, line_in, load_function

_MEND: Final = "correct the callback, then continue a run with --resume, or repeat a study's command"


def load_callback(section: MetricsSection) -> Callback | None:
    """Run the file that `metrics.callback` names, and return its function. Both raise RunError if they fail."""
    if section.callback is None:
        return None
    if not section.may_run:
        mend = f"if you trust it, name it yourself: --set metrics.callback={section.callback}"
        raise RunError("a run's folder does not run Python files by itself", "metrics.callback", mend)
    function = load_function(*split(section.callback), section.code, "callback")

    @wraps(function)
    def naming_failures(view: Evaluation) -> Any:
        try:
            return function(view)
        except MemoryError:
            raise
        except (Exception, SystemExit) as error:
            file, line = definition(function)
            what = f"the callback failed in round {view.round}: {in_words(error)}"
            raise RunError(what, line_in(file, error) or f"{file}:{line}", _MEND) from error

    return naming_failures


def columns_of(callback: Callback, results: Any, view: Evaluation) -> dict[str, Values]:
    """Return the `results` of a callback as columns, [N] by name. Raises RunError if they are something else."""
    try:
        return _columns(results, len(view.present), view.experiment.network.objective.metric.name)
    except ValueError as error:
        file, line = definition(callback)
        raise RunError(f"the callback returned {error}", f"{file}:{line}", _MEND) from None


def _columns(results: Any, nodes: int, metric: str) -> dict[str, Values]:
    if results is None:
        return {}
    if not isinstance(results, Mapping):
        raise ValueError(f"a value of type {type(results).__name__}, not a dictionary of columns or None")
    columns = {}
    for name, given in results.items():
        if not is_column_name(name, metric):
            raise ValueError(f"the name {name!r}, which is taken or not an identifier")
        try:
            values = np.asarray(given)
        except TypeError, ValueError, RuntimeError:  # ragged lists; tensors that need a gradient
            values = np.asarray(None)
        if values.dtype.kind not in "biuf":
            raise ValueError(f"{name!r} of type {type(given).__name__}, not a number or an array of numbers")
        if values.shape not in ((), (nodes,)):
            raise ValueError(f"{name!r} of shape {list(values.shape)}, not one number or one for each of {nodes} nodes")
        columns[name] = values.astype(np.float64)
    return columns
