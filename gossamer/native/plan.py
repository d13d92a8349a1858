"""Ask the firmware core for a node's memory plan, as it is on the chip."""

from __future__ import annotations

from functools import cache
from typing import Any, Final

from gossamer.errors import RunError
from gossamer.native import FIRMWARE, core_sources, declarations, shared_library
from gossamer.native.flags import SIZES_ONLY
from gossamer.native.rules import room_defines
from gossamer.spec.constants import COORDINATOR

_TEXT_BYTES: Final = 1024


@cache
def _library(*defines: str) -> tuple[Any, Any]:
    port = FIRMWARE / "port" / "native"
    sources = [*core_sources(), *sorted(port.glob("*.c"))]
    flags = (*SIZES_ONLY, *(f"-D{define}" for define in defines))
    return shared_library("gossamer-arena", sources, declarations(port / "gs_native.h"), flags, caches_cdef=True)


def memory_plan(image: bytes, node: int | None = None, library: tuple[Any, Any] | None = None) -> dict[str, int]:
    """Return the bytes of each part of a node; without `node`, of one that is not frugal.

    `library` is another build of the native port to ask. Raises BuildError, RunError.
    """
    ffi, lib = library or _library(*room_defines(image))
    text = ffi.new("char[]", _TEXT_BYTES)
    if not lib.gs_native_arena_of(COORDINATOR if node is None else node, image, len(image), text, _TEXT_BYTES):
        raise RunError("the core refuses the experiment image", "native engine")
    rows = (line.split(" ", 1) for line in ffi.string(text).decode().splitlines())
    return {name: int(size) for size, name in rows}
