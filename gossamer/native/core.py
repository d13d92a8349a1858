"""Build and load the firmware core with its native port, as a library of this process."""

from __future__ import annotations

from functools import cache
from pathlib import Path
from typing import Any, Final

from gossamer.native._build import (
    core_sources,
    core_with_fast_digests,
    declarations,
    is_built,
    shared_library,
    shared_path,
)
from gossamer.native._compiler import NATIVE, available
from gossamer.native.flags import FAST, FIRMWARE, PORTABLE
from gossamer.native.rules import room_defines
from gossamer.native.units import tuning_flags
from gossamer.system import IS_LINUX

_PORT: Final = FIRMWARE / "port" / "native"
_DIRECT_CALLS: Final = ("-Wl,-Bsymbolic",) if IS_LINUX else ()  # Calls between units then bypass the linkage table.
_loaded: set[tuple[tuple[str, ...], tuple[str, ...]]] = set()  # The defines and tuning flags of the fast libraries.


def core_parts(
    *defines: str, fast: bool = True, portable: bool = False, tuning: tuple[str, ...] = ()
) -> tuple[str, list[Path], tuple[str, ...]]:
    """Return the library's name, sources and flags. Without a compiler, they are those of a portable build."""
    core, speed = list(core_sources()), PORTABLE
    if available() and not portable:
        core, speed = (core_with_fast_digests(), (*FAST, *tuning, *_DIRECT_CALLS)) if fast else (core, ("-O1", NATIVE))
    flags = (*speed, "-DGS_SIMULATOR", *(f"-D{define}" for define in defines))
    return "gossamer-core", [*core, *sorted(_PORT.glob("*.c"))], flags


@cache
def library(*defines: str, fast: bool = True, tuning: tuple[str, ...] = ()) -> tuple[Any, Any]:
    """Build (once per machine) and load the core, and return cffi's (ffi, lib). Raises BuildError.

    The build takes less time if it is not `fast`, or has the `tuning_flags` of an image.
    """
    name, sources, flags = core_parts(*defines, fast=fast, tuning=tuning)
    loaded = shared_library(name, sources, declarations(_PORT / "gs_native.h"), flags, caches_cdef=True)
    if fast:
        _loaded.add((defines, tuning))
    return loaded


def library_for(image: bytes) -> tuple[Any, Any]:
    """Return the `library` that runs an image."""
    return library(*room_defines(image), tuning=tuning_flags(image))


def has_library_for(image: bytes) -> bool:
    """Tell whether `library_for` would compile nothing. Raises BuildError."""
    defines, tuning = room_defines(image), tuning_flags(image)
    return (defines, tuning) in _loaded or is_built(*core_parts(*defines, tuning=tuning))


def core_path(image: bytes) -> Path:
    """Return the file of the core that runs an image."""
    return shared_path(*core_parts(*room_defines(image), tuning=tuning_flags(image)))
