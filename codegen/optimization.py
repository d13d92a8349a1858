"""Make exported C set its own optimization level, since ESP-IDF compiles with -Og and Arduino with -Os by default."""

from __future__ import annotations

from typing import Final

_BEGIN: Final = """\
/* On a microcontroller, -O2 replaces the build's -Og or -Os here, unless GS_KEEP_OPTIMIZATION is defined. */
#if defined(__GNUC__) && !defined(__clang__) && defined(__OPTIMIZE__) && __SIZEOF_POINTER__ < 8 && \\
    !defined(GS_KEEP_OPTIMIZATION)
#pragma GCC optimize("O2", "ira-region=mixed") /* -Os would keep its own register allocation. */
"""
_FOR_FLOATS: Final = """\
#ifdef __XTENSA__
#pragma GCC optimize("no-if-conversion") /* GCC can crash on a conditional move of a float constant. */
#endif
"""


def with_optimization(source: str, *, avoids_moves: bool = False) -> str:
    """Insert the pragma after a C file's first comment. It must precede the includes, or they would not be inlined."""
    comment, end, code = source.partition("*/\n")
    return f"{comment}{end}{_BEGIN}{_FOR_FLOATS if avoids_moves else ''}#endif\n{code}"
