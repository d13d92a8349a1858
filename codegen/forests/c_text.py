"""Write constants of C, and what only gcc reads."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from math import isinf
from typing import Final

from gossamer.codegen.forests.splits import Input

CTYPES: Final = {Input.FLOAT32: "float", Input.INT16: "int16_t", Input.INT8: "int8_t", Input.UINT8: "uint8_t"}
_LINE: Final = 118


def table(declaration: str, values: Iterable[object], suffix: str = "") -> Iterator[str]:
    """Write an array; `declaration` is its type and name."""
    texts = [f"{value}{suffix}" for value in values]
    yield f"static const {declaration}[{len(texts)}] = {{"
    step = max(1, (_LINE - 4) // (max(map(len, texts)) + 2))
    for start in range(0, len(texts), step):
        yield "    " + ", ".join(texts[start : start + step]) + ","
    yield "};"
    yield ""


def real(value: float) -> str:
    """Write a float32 to the bit."""
    if isinf(value):
        return "INFINITY" if value > 0 else "-INFINITY"
    return re.sub(r"\.?0*p", "p", value.hex()) + "f"  # ty: ignore[missing-union-attribute]


def string(text: str) -> str:
    """Write a string, as UTF-8; three octal digits end by themselves."""
    plain = {byte for byte in range(32, 127)} - set(b'"\\?')
    return '"' + "".join(chr(byte) if byte in plain else f"\\{byte:03o}" for byte in text.encode()) + '"'


def small(lines: Iterable[str]) -> Iterator[str]:
    """Let gcc make small code of functions that are all branches: a fifth less flash, and no slower."""
    is_gcc = "#if defined __GNUC__ && !defined __clang__"
    yield from (is_gcc, "#pragma GCC push_options", '#pragma GCC optimize("Os")', "#endif", "")
    yield from lines
    yield from (is_gcc, "#pragma GCC pop_options", "#endif", "")


def on_chip(lines: Iterable[str], elsewhere: Iterable[str]) -> Iterator[str]:
    """Write lines for gcc and the ESP32-S3, and others for every other build."""
    yield from ("#if defined __has_include", '#if __has_include("sdkconfig.h")', '#include "sdkconfig.h"', "#endif")
    yield from ("#endif", "", "#if defined __XTENSA__ && defined __GNUC__ && !defined __clang__ && \\")
    yield from ("    (defined CONFIG_IDF_TARGET_ESP32S3 || !(defined CONFIG_IDF_TARGET || defined ESP8266))", "")
    yield from (*lines, "#else", "", *elsewhere, "#endif", "")


def assembly(
    lines: Iterable[str], *, read: Mapping[str, str], changed: Sequence[str], scratch: Sequence[str]
) -> Iterator[str]:
    """Write an asm statement that may use call0; the compiler gives each operand a register.

    `read` are expressions by name, `changed` variables; `scratch` are declared here.
    """
    yield f"    int32_t {', '.join(scratch)};"
    yield from _if_windowed("    int32_t link; /* with register windows the compiler does not keep a0 */")
    yield "    __asm__ volatile("
    yield from _if_windowed('        "mov %[link], a0\\n"')
    yield from (f'        "{line}\\n"' for line in lines)
    yield from _if_windowed('        "mov a0, %[link]\\n"')
    written = [f'[{name}] "{"+" if name in changed else "="}&r"({name})' for name in (*changed, *scratch)]
    yield f"        : {', '.join(written)}"
    yield from _if_windowed('        , [link] "=&r"(link)')
    yield "        : " + ",\n          ".join(f'[{name}] "r"({value})' for name, value in read.items())
    yield '        : "a0", "memory");'


def _if_windowed(line: str) -> tuple[str, ...]:
    return "#ifndef __XTENSA_CALL0_ABI__", line, "#endif"
