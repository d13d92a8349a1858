"""Load and call a user's callback; say in which line it failed, and check what it returns."""

from __future__ import annotations

import inspect
import sys
import traceback
from collections.abc import Mapping
from functools import partial
from pathlib import Path
from types import ModuleType
from typing import Any, Final

import numpy as np

from gossamer._results.extra_columns import Values
from gossamer.errors import RunError
from gossamer.experiment import MetricsSection, split
from gossamer.place import is_column_name
from gossamer.runs._metrics.built_in import Callback
from gossamer.runs._metrics.view import Evaluation

_MEND: Final = "correct the callback, then continue a run with --resume (resume=True), or repeat a study's command"


def load_callback(section: MetricsSection) -> Callback | None:
    """Run the file that `metrics.callback` names, and return its function. Raises RunError."""
    if section.callback is None:
        return None
    if not section.may_run:
        mend = f"if you trust it, name it yourself: --set metrics.callback={section.callback}"
        raise RunError("a run's folder does not run Python files by itself", "metrics.callback", mend)
    file, name = split(section.callback)
    module = ModuleType(f"gossamer_callback_{file.stem}")
    module.__file__ = str(file)
    sys.modules[module.__name__] = module  # dataclasses look for their module there
    try:
        code = section.code()
        with code.imported():
            exec(compile(code.content, file, "exec", dont_inherit=True), vars(module))
    except SyntaxError as error:
        raise RunError(f"SyntaxError: {error.msg}", f"{error.filename}:{error.lineno}", "correct it") from error
    except (Exception, SystemExit) as error:
        raise RunError(_in_words(error), _line_in(str(file), error) or str(file), "correct it") from error
    code.check_unchanged(file.name)
    function: Callback | None = getattr(module, name, None)
    if not callable(function):
        raise RunError(f"there is no function {name!r}", str(file), f"define it: def {name}(view): ...")
    return function


def call(callback: Callback, view: Evaluation) -> dict[str, Values]:
    """Return what a callback makes of an evaluation, [N] by name. Raises RunError."""
    file, line = _definition(callback)
    try:
        results = callback(view)
    except MemoryError:
        raise
    except (Exception, SystemExit) as error:
        what = f"the callback failed in round {view.round}: {_in_words(error)}"
        raise RunError(what, _line_in(file, error) or f"{file}:{line}", _MEND) from error
    try:
        return _columns(results, len(view.present), view.experiment.network.objective.metric.name)
    except ValueError as error:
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


def _definition(callback: Any) -> tuple[str, int]:
    """Return the file and the line where a function, a method or a callable object is defined."""
    while isinstance(callback, partial):
        callback = callback.func
    callback = inspect.unwrap(callback)
    code = getattr(callback, "__code__", None) or getattr(type(callback).__call__, "__code__", None)
    return (code.co_filename, code.co_firstlineno) if code else (repr(callback), 0)


def _line_in(file: str, error: BaseException) -> str | None:
    """Return the last place in a file that an error passed through."""
    frames = [frame for frame in traceback.extract_tb(error.__traceback__) if Path(frame.filename) == Path(file)]
    return f"{file}:{frames[-1].lineno}" if frames else None


def _in_words(error: BaseException) -> str:
    return ": ".join(filter(None, (type(error).__name__, " ".join(str(error).split()))))
