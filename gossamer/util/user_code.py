"""Run a function of a user's Python file, and say in which line it failed."""

from __future__ import annotations

import inspect
import sys
import sysconfig
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from types import ModuleType
from typing import Any

from gossamer.errors import GossamerError, RunError
from gossamer.util.code_copy import USER_CODE_LOCK, CodeCopy
from gossamer.util.former_modules import migrated


def load_function(file: Path, name: str, code: Callable[[], CodeCopy], kind: str) -> Callable[..., Any]:
    """Run the `code` of a file with a callback or another `kind` of function, and return that. Raises RunError."""
    try:
        with USER_CODE_LOCK, (copy := code()).imported():
            module = run_file(file, copy.text if copy.is_draft else copy.content, kind)
    except SyntaxError as error:
        raise RunError(f"SyntaxError: {error.msg}", f"{error.filename}:{error.lineno}", "correct it") from error
    except (Exception, SystemExit) as error:
        raise RunError(in_words(error), line_in(str(file), error) or str(file), "correct it") from error
    copy.check_unchanged(file.name)
    function: Callable[..., Any] | None = getattr(module, name, None)
    if not callable(function):
        raise RunError(f"there is no function {name!r}", str(file), f"define it: def {name}(view): ...")
    return function


def run_file(file: Path, source: str | bytes, kind: str) -> ModuleType:
    """Run the `source` of a file as a new module, which is named after its `kind`. Raises what that code does."""
    module = ModuleType(f"gossamer_{kind}_{file.stem}")
    module.__file__ = str(file)
    sys.modules[module.__name__] = module  # dataclasses look for their module there
    exec(compile(migrated(source, file), file, "exec", dont_inherit=True), vars(module))
    return module


def definition(function: Any) -> tuple[str, int]:
    """Return the file and the line where a function, a method or a callable object is defined."""
    while isinstance(function, partial):
        function = function.func
    function = inspect.unwrap(function)
    code = getattr(function, "__code__", None) or getattr(type(function).__call__, "__code__", None)
    return (code.co_filename, code.co_firstlineno) if code else (repr(function), 0)


def line_in(file: str, error: BaseException) -> str | None:
    """Return the last place in a file that an error passed through."""
    frames = [frame for frame in traceback.extract_tb(error.__traceback__) if Path(frame.filename) == Path(file)]
    return f"{file}:{frames[-1].lineno}" if frames else None


def authors_traceback(error: BaseException) -> str:
    """Return an error's traceback without the frames of this package and of installed libraries."""
    root = Path(__file__).parents[1]
    hidden = (f"{root}/", *(sysconfig.get_path(name) for name in ("stdlib", "purelib", "platlib")))
    described = traceback.TracebackException.from_exception(error)
    described.stack[:] = [frame for frame in described.stack if not frame.filename.startswith(hidden)]
    return "".join(described.format(chain=False)).rstrip()


@contextmanager
def reporting_errors(where: str) -> Iterator[None]:
    """Turn what a user's code raises in the block into a RunError that shows the author's part of the traceback."""
    try:
        yield
    except GossamerError, MemoryError:
        raise
    except Exception as error:
        raise RunError(f"failed\n{authors_traceback(error)}", where) from error


def in_words(error: BaseException) -> str:
    """Return an exception's type and text in one line."""
    return ": ".join(filter(None, (type(error).__name__, " ".join(str(error).split()))))
