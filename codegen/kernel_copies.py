"""Copy the kernels that a model calls, so that a program can link the copies of several folders.

A copied function gets the hash of its sources into its name and becomes a weak symbol. The linker then keeps one of
several equal copies, while copies from different releases of Gossamer stay apart.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from gossamer.codegen.kernels import Q8, files_of, functions_of, header_of
from gossamer.codegen.optimization import with_optimization

_NOTE = "/* Added by --with-core, so that one program can link copies of this file from several folders. */"
# These clamp to parameters, not to constants, so GCC compiles their conditional moves, which save 5 % of their time.
_WITH_MOVES: Final = ("gs_f32_conv.c", "gs_f32_matrix.c")


def copies(kernels: Iterable[str]) -> dict[str, bytes]:
    """Return the files of the firmware that these kernels need, by name."""
    headers = {header_of(kernel) for kernel in kernels} or {Q8 / "gs_q8.h"}
    headers |= {header.with_name(f"gs_{header.parent.name}.h") for header in headers}  # which tell the version
    return {path.name: _preamble(path).encode() + path.read_bytes() for path in files_of(frozenset(headers))}


def _preamble(path: Path) -> str:
    header = path.with_suffix(".h")
    functions = functions_of(header)
    if not functions:
        return ""
    sources = b"".join(file.read_bytes() for file in files_of(frozenset({header})))
    version = hashlib.sha256(sources).hexdigest()[:8]
    if path == header:
        return "\n".join([_NOTE, *(f"#define {function} {function}_{version}" for function in functions), "", ""])
    weak = (f"#pragma weak {function}_{version}" for function in functions)
    text = "\n".join([_NOTE, "#if defined(__ELF__) || defined(__APPLE__)", *weak, "#endif", "", ""])
    return with_optimization(text, avoids_moves=b"float" in path.read_bytes() and path.name not in _WITH_MOVES)
