"""Find which files of the firmware a kernel of inference needs, by reading their declarations and includes."""

from __future__ import annotations

import re
from collections.abc import Iterable
from functools import cache
from pathlib import Path

from gossamer.native import FIRMWARE

Q8 = FIRMWARE / "q8"
F32 = FIRMWARE / "f32"
SIGNAL = FIRMWARE / "signal"
_BASE = FIRMWARE / "node" / "base"
_ROOMS = (Q8, F32, SIGNAL)


@cache
def header_of(kernel: str) -> Path:
    """Return the header of `firmware/q8`, `f32` or `signal` that declares a function. Raises KeyError."""
    return _declarations()[kernel]


def functions_of(header: Path) -> list[str]:
    """List the functions that a header declares and its C file defines."""
    if not header.with_suffix(".c").exists() or header.parent not in _ROOMS:
        return []
    return re.findall(r"^(?!static|typedef)[a-z][\w ]*?\**(gs_\w+)\(", header.read_text("utf-8"), re.MULTILINE)


@cache
def files_of(headers: frozenset[Path]) -> tuple[Path, ...]:
    """List the headers and sources that these headers need, themselves included, sorted."""
    found: set[Path] = set()
    waiting = list(headers)
    while waiting:
        path = waiting.pop()
        if path in found or not path.exists():
            continue
        found.add(path)
        names = re.findall(r'^#include "([^"]+)"', path.read_text("utf-8"), re.MULTILINE)
        waiting += (next((room for room in _ROOMS if (room / name).exists()), _BASE) / name for name in names)
        if path.parent in _ROOMS:  # Kernels use only the inline functions of the node's base.
            waiting.append(path.with_suffix(".c"))
    return tuple(sorted(found))


def sources_of(kernels: Iterable[str]) -> tuple[Path, ...]:
    """List the C files to compile for these kernels."""
    files = files_of(frozenset(header_of(kernel) for kernel in kernels))
    return tuple(path for path in files if path.suffix == ".c")


def _headers() -> list[Path]:
    return [header for room in _ROOMS for header in sorted(room.glob("*.h"))]


@cache
def _declarations() -> dict[str, Path]:
    found: dict[str, Path] = {}
    for header in _headers():
        for name in re.findall(
            r"^[a-z][\w ]*?\**(gs_(?:q8|f32|signal)_\w+)\(", header.read_text("utf-8"), re.MULTILINE
        ):
            found.setdefault(name, header)
    return found
