"""Build many models as one unoptimized file, which is what makes them cheap enough for quick tests."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import cache
from pathlib import Path
from typing import Any, Final

import numpy as np
import pytest

from gossamer.codegen.inspection import host
from gossamer.codegen.inspection.check import FROM_C_LIBRARY
from gossamer.native import FIRMWARE, shared_library
from tests.tflite.interpreter import Processor

_FLAGS: Final = ("-O0", *FROM_C_LIBRARY)
# The names that a model's C keeps to itself, and that therefore clash.
_OWN: Final = re.compile(
    r"^(?:static|GS_STRIP) [^=;{\n]*?(\w+)(?:\[\w*\])*(?: =|;|\(\D)|^\} (\w+)(?:;| =)", re.MULTILINE
)
_HOOK: Final = "int32_t (*interpret)(int, const intptr_t *);"


def both_ways[Test](test: Test) -> Test:
    """Run a test quickly with `together`, and as a long one with the builds that it asks for."""
    ways = [pytest.param(True, id="together"), pytest.param(False, id="apart", marks=pytest.mark.long)]
    return pytest.mark.usefixtures("together")(pytest.mark.parametrize("together", ways, indirect=True)(test))


@contextmanager
def built_together(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Let `host.build` work in this way. Models for the ESP32-S3 call the interpreter in place of their routines."""
    callbacks, errors = [], []

    def library(name: str, sources: Sequence[Path], cdef: str, _flags: Any, base: Sequence[Path]) -> tuple[Any, Any]:
        processor, routines, parts = Processor(), [], ["#include <stdint.h>", _HOOK]
        for source in sources:
            text, assembly = _divided(source)
            own = {static or struct for static, struct in _OWN.findall(text)}
            parts += [*(f"#define {it} {source.stem}_{it}" for it in own), text, *(f"#undef {it}" for it in own)]
            for ctype, routine in re.findall(r"^(\w+_fn) (\w+);", text, re.MULTILINE):
                returned, parameters = _signatures()[ctype]
                given = ", ".join(f"(intptr_t){each.split()[-1].lstrip('*')}" for each in parameters)
                call = f"{'return ' * (returned != 'void')}interpret({len(routines)}, (intptr_t[]){{{given}}});"
                parts.append(f"{returned} {routine}({', '.join(parameters)}) {{ {call} }}")
                body = assembly.partition(f"\n{routine}:\nBEGIN\n")[2].partition("\nEND")[0]
                routines.append((processor.assembled(body), ["*" in each for each in parameters]))

        def interpret(number: int, arguments: Sequence[int]) -> int:
            with np.errstate(all="ignore"):
                return 0 if errors else processor.call(routines[number][0], arguments, routines[number][1])

        whole = sources[0].with_name("together.c")
        whole.write_text("\n".join(parts) + "\n", "utf-8")
        ffi, built = shared_library(name, [whole], f"{cdef}\nextern {_HOOK}", _FLAGS, base=base)
        callbacks.append(ffi.callback(ffi.typeof(built.interpret), interpret, onerror=lambda *e: errors.append(e[1])))
        built.interpret = callbacks[-1]
        return ffi, built

    monkeypatch.setattr(host, "shared_library", library)
    try:
        yield
    finally:
        if errors:
            raise errors[0]


def _divided(source: Path) -> tuple[str, str]:
    """Return a model's C without its routines, and those from there and from the file of assembly."""
    text, _, inline = source.read_text("utf-8").partition("/* The inner loops that stand in this file")
    apart = source.with_name(f"{source.stem}_vector.S")
    lines = re.sub(r'GS_LINE\((\w+)\)|\\n"|"', r"\1", inline) + (apart.read_text("utf-8") if apart.exists() else "")
    return text, "\n".join(map(str.strip, lines.splitlines()))


@cache
def _signatures() -> dict[str, tuple[str, list[str]]]:
    """Return the result and the parameters of each type of routine."""
    headers = "".join(path.read_text("utf-8") for room in ("q8", "signal") for path in (FIRMWARE / room).glob("*.h"))
    found = re.findall(r"typedef (\w+) (\w+_fn)\(([^)]*)\);", headers)
    return {ctype: (returned, parameters.split(",")) for returned, ctype, parameters in found}
