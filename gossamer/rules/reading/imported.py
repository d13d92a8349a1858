"""Find what a rule file takes from other modules and files, which may change while this process runs."""

from __future__ import annotations

import ast
import os
import sys
import zlib
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import cache
from pathlib import Path
from typing import Any, Final

import numpy as np

from gossamer.rules.reading.values import encoded, is_constant

_COMPARED_BYTES_MAX: Final = 4 << 20  # A larger file is known by its size and time.
_OPENED: Final[ContextVar[set[str] | None]] = ContextVar("opened", default=None)
_INSTALLED: Final = str(Path(np.__file__).parents[1])  # the folder of packages


def imported_numbers(text: str) -> str:
    """Describe the present values of all numbers and tables in the user's modules that a file imports."""
    loaded = [(name, vars(sys.modules[name])) for name in _imported(text) if name in sys.modules]
    return repr(
        [
            (name, key, described)
            for name, members in loaded
            for key, value in members.items()
            if (described := _described(key, value)) is not None
        ]
    )


def _described(name: str, value: Any) -> Any:
    if isinstance(value, int | float | np.generic):
        return value
    is_table = isinstance(value, tuple | list | np.ndarray) and not name.startswith("__") and is_constant(value)
    return zlib.crc32(repr(encoded(value)).encode()) if is_table else None


@contextmanager
def noting_files() -> Iterator[set[str]]:
    """Yield a set that gets the files which the block opens for reading, other than modules."""
    _listen()
    opened: set[str] = set()
    token = _OPENED.set(opened)
    try:
        yield opened
    finally:
        _OPENED.reset(token)


def state_of(files: Iterable[str]) -> list[object]:
    """Describe the present contents of files. A time alone would miss two writes within one tick of the clock."""
    return [_state(Path(file)) for file in sorted(files)]


def _state(file: Path) -> object:
    try:
        status = file.stat()
        if not file.is_file() or not status.st_size:  # such as a device, or a file in /proc
            return None
        if status.st_size > _COMPARED_BYTES_MAX:
            return status.st_size, status.st_mtime_ns
        return zlib.crc32(file.read_bytes())
    except OSError, ValueError:
        return None


@cache
def _listen() -> None:
    """Have Python report each `open`, whichever library calls it. Such a hook cannot be removed, so there is one."""

    def note(event: str, arguments: tuple[Any, ...]) -> None:
        if event == "open" and (opened := _OPENED.get()) is not None:
            file, _, flags = arguments
            if not isinstance(file, int) and not flags & (os.O_WRONLY | os.O_CREAT):
                if not (name := os.fsdecode(file)).endswith((".py", ".pyc")) and not name.startswith(_INSTALLED):
                    opened.add(name)

    sys.addaudithook(note)


@cache
def _imported(text: str) -> tuple[str, ...]:
    try:
        statements = list(ast.walk(ast.parse(text)))
    except SyntaxError, ValueError, RecursionError, MemoryError:  # Reading the file reports these.
        return ()
    names: list[str] = []
    for statement in statements:
        if isinstance(statement, ast.Import):
            names += [alias.name for alias in statement.names]
        elif isinstance(statement, ast.ImportFrom) and statement.module:
            names += [statement.module, *(f"{statement.module}.{alias.name}" for alias in statement.names)]
    fixed = {"gossamer", "numpy", *sys.stdlib_module_names}
    return tuple(name for name in names if name.partition(".")[0] not in fixed)
