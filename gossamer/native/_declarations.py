"""Turn C declarations into cffi's `FFI`. Cffi is imported on use, so that building an executable works without it."""

from __future__ import annotations

import hashlib
import io
from contextlib import suppress
from typing import Any

from gossamer._util.cache import cache_folder, reuse
from gossamer._util.files import write_whole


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
    if reuse(path):
        with suppress(OSError, ValueError, SyntaxError, KeyError):  # A damaged file is replaced.
            return _loaded(path.read_text("utf-8"))
    from cffi.recompiler import make_py_source  # `FFI.emit_python_code` would print a line.

    generated = io.StringIO()
    make_py_source(parsed_ffi(cdef), "declarations", generated)
    with suppress(OSError):  # A container image has a read-only cache.
        write_whole(path, generated.getvalue())
    return _loaded(generated.getvalue())


def _loaded(code: str) -> Any:
    names: dict[str, Any] = {}
    exec(code, names)
    return names["ffi"]
