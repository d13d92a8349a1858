"""Turn C declarations into cffi's `FFI`. Cffi is imported on use, so that building an executable works without it."""

from __future__ import annotations

import hashlib
import io
from typing import Any

from gossamer.util.cache import cache_folder, cached


def parsed_ffi(cdef: str) -> Any:
    """Parse declarations."""
    import cffi

    ffi = cffi.FFI()
    ffi.cdef(cdef)
    return ffi


def cached_ffi(cdef: str) -> Any:
    """Load declarations from the tables that cffi generates for them, which spares importing and running its C parser.

    The tables are Python code in the cache, so call this only after a build has accepted that folder.
    """
    import _cffi_backend

    digest = hashlib.sha256(f"{_cffi_backend.__version__}\0{cdef}".encode()).hexdigest()
    path = cache_folder() / f"{digest[:24]}-declarations.py"
    try:
        return _loaded(cached(path, lambda made: made.write_bytes(_generated(cdef).encode())).read_text("utf-8"))
    except OSError:  # A container image has a read-only cache.
        return _loaded(_generated(cdef))


def _generated(cdef: str) -> str:
    from cffi.recompiler import make_py_source  # `FFI.emit_python_code` would print a line.

    generated = io.StringIO()
    make_py_source(parsed_ffi(cdef), "declarations", generated)
    return generated.getvalue()


def _loaded(code: str) -> Any:
    names: dict[str, Any] = {}
    exec(code, names)
    return names["ffi"]
