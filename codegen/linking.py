"""Make it a link error when one program uses two different models of the same name.

A linker takes from static libraries only the first object that defines `NAME_invoke`, and says nothing about a second.
So each source also defines a symbol with the hash of its code, which its header asks for. The linker then takes both
objects, and reports their functions as defined twice.

No instruction refers to that symbol. It therefore costs nothing, and it is no error if nothing defines it, as when an
object that was compiled with an earlier export's header is linked with a retrained model.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterable, Mapping
from typing import Final

_COMMENT: Final = re.compile(r"/\*.*?\*/", re.DOTALL)


def hash_of_code(texts: Iterable[str]) -> bytes:
    """Return the SHA-256 of C code, without its comments and layout."""
    return hashlib.sha256(" ".join(_COMMENT.sub("", "\n".join(texts)).split()).encode()).digest()


def link_symbol(name: str, texts: Iterable[str]) -> str:
    """Return the symbol that tells this code from other code of the same name."""
    return f"{name}_export_{hash_of_code(texts).hex()[:12]}"


def request_of(symbol: str) -> str:
    """Return the lines with which a header makes the linker take its own source."""
    return f"""
/* Two models with one name cause the error "multiple definition", even in static libraries. Give each a --name. */
#if defined(__GNUC__) && defined(__ELF__)
__asm__(".globl {symbol}");
#endif
"""


def definition_of(symbol: str) -> str:
    """Return the lines that define the symbol."""
    return f"\nextern const char {symbol};\nconst char {symbol} = 0;\n"


def with_link_check(name: str, texts: Mapping[str, str]) -> dict[str, str]:
    """Return a model's files with the symbol added to `NAME.h` and `NAME.c`."""
    symbol = link_symbol(name, texts.values())
    added = {f"{name}.h": request_of(symbol), f"{name}.c": definition_of(symbol)}
    return {file: text + added.get(file, "") for file, text in texts.items()}
