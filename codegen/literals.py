"""Write numbers and lists of them as C."""

from __future__ import annotations

import math
import re
from collections.abc import Iterator
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

LINE: Final = 118


def integer(value: int) -> str:
    """Write an integer; the least int32 has no literal."""
    return "(-2147483647 - 1)" if value == -(2**31) else str(value)


def real(value: float) -> str:
    """Write a float exactly."""
    if not math.isfinite(value):  # as a quotient: a build for a board may have no <math.h>
        return f"({'0' if math.isnan(value) else '1' if value > 0 else '-1'}.0f / 0.0f)"
    text = float(np.float32(value)).hex()
    return re.sub(r"\.?0*p", "p", text) + "f"


def rows(values: NDArray[Any]) -> Iterator[str]:
    """Write the elements of a table, as many on a line as always fit."""
    if not values.size:
        yield "    0"
        return
    if values.dtype == np.float32:
        texts = [real(value) for value in values.tolist()]
    elif values.dtype == np.bool_:
        texts = [str(int(value)) for value in values.tolist()]
    elif values.dtype == np.uint64:
        texts = [f"{value}u" for value in values.tolist()]
    elif values.dtype == np.int32:
        texts = [integer(value) for value in values.tolist()]
    else:
        texts = list(map(str, values.tolist()))
    width = max(map(len, texts)) + 2
    step = max(1, (LINE - 4) // width)
    for start in range(0, len(texts), step):
        yield "    " + ", ".join(texts[start : start + step]) + ","


def wrapped(parts: list[str]) -> Iterator[str]:
    """Break a list of initialisers into lines."""
    line = "   "
    for part in parts:
        if len(line) + len(part) + 2 > LINE and line.strip():
            yield line
            line = "   "
        line += f" {part},"
    yield line if line.strip() else "    0"


def c_string(text: str) -> str:
    """Write a string literal in ASCII. Question marks are escaped, because two of them may begin a trigraph."""
    escaped = (
        f"\\{chr(byte)}" if byte in b'"\\?' else chr(byte) if 32 <= byte < 127 else f"\\{byte:03o}"
        for byte in text.encode(errors="replace")
    )
    return f'"{"".join(escaped)}"'
