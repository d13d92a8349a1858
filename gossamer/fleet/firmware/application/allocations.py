"""Read the allocations of constant size from the text of a sketch, which cannot be run on this PC."""

from __future__ import annotations

import math
import re
from collections.abc import Iterator, Mapping
from operator import attrgetter
from typing import Final

from gossamer.fleet.firmware.application.declarations import static_variables
from gossamer.fleet.firmware.application.program import Variable, arguments, number_of

# The places of the arguments whose product is the size.
_FACTORS: Final = {"malloc": (0,), "Malloc": (0,), "calloc": (0, 1), "realloc": (1,), "aligned_alloc": (1,)}
_CALL: Final = re.compile(rf"(?<![\w.])(?<!->)(heap_caps_|ps_|pvPort)?({'|'.join(_FACTORS)})\s*\(")
_NEW: Final = re.compile(
    r"\bnew\b\s*(?:\(\s*(?:std::)?nothrow\s*\)\s*)?([\w:]+(?:\s+\w+)*\s*\**)\s*((?:\[[^\]]+\]\s*)*)"
)
_SIZEOF: Final = re.compile(r"\bsizeof\s*(?:\(([^()]*)\)|(\*\s*\w+))")
_ELEMENT: Final = re.compile(r"\*\s*(\w+)|(\w+)\s*\[\s*0\s*\]")
_TARGET: Final = re.compile(r"(\w+)\s*(?:\[\s*(\w+)\s*\])?\s*=(?!=)[^=]*$")


def constant_allocations(codes: Mapping[str, str], constants: Mapping[str, int]) -> list[Variable]:
    """Return the allocations that a sketch holds at once, each named after the pointer that keeps it.

    A pointer counts with its largest one. Of the pointers that are freed somewhere, only the largest counts.
    """
    sizes = _Sizes(codes, constants)
    largest: dict[str, Variable] = {}
    for file, code in codes.items():
        for start, size_bytes, is_external in _requests(code, sizes):
            place = f"{file}:{code.count('\n', 0, start) + 1}"
            target = _TARGET.search(code, max(code.rfind(mark, 0, start) for mark in ";{}") + 1, start)
            name, index = (target[1], target[2]) if target else (place, None)
            key = f"{name}[{index}]" if index and index.isdecimal() else name
            if index:
                size_bytes *= _passes(index, code[:start], sizes)
            if key not in largest or size_bytes > largest[key].size_bytes:
                largest[key] = Variable(key if target else "the allocation", place, size_bytes, is_external=is_external)
    whole = "\n".join(codes.values())
    freed = set(re.findall(r"(?:\b\w*[fF]ree\s*\(|\bdelete\b)(?:\s*(?:\[\s*\]|\w+\s*(?:\.|->)))*\s*(\w+)", whole))
    brief = [found for key, found in largest.items() if key.partition("[")[0] in freed]
    kept = [found for found in largest.values() if found not in brief]
    return [*kept, *sorted(brief, key=attrgetter("size_bytes"))[-1:]]


def _requests(code: str, sizes: _Sizes) -> Iterator[tuple[int, int, bool]]:
    """Yield the offset and the bytes of each request of known size, and whether it asks for the PSRAM."""
    for call in _CALL.finditer(code):
        words = arguments(code, call.end())
        if size_bytes := math.prod(sizes.value(words[at]) if at < len(words) else 0 for at in _FACTORS[call[2]]):
            yield call.start(), size_bytes, call[1] == "ps_" or "MALLOC_CAP_SPIRAM" in words[-1]
    for new in _NEW.finditer(code):
        if count := math.prod(map(sizes.value, re.findall(r"\[([^\]]+)\]", new[2]))):
            yield new.start(), count * sizes.of(new[1]), False


def _passes(index: str, before: str, sizes: _Sizes) -> int:
    """Return how often the last loop over an index runs, or 1 if that is unknown."""
    bounds = re.findall(rf"\bfor\s*\([^;]*\b{index}\s*=\s*0\s*;\s*{index}\s*<([^;=]+);", before)
    return max(sizes.value(bounds[-1]), 1) if bounds else 1


class _Sizes:
    """Evaluates sizes with the types that a sketch defines. An unknown type has one byte."""

    def __init__(self, codes: Mapping[str, str], constants: Mapping[str, int]) -> None:
        self._codes = codes
        self._constants = constants
        self._known: dict[str, int] = {}

    def value(self, expression: str) -> int:
        """Return the value of a constant expression, or 0."""
        plain = _SIZEOF.sub(lambda found: str(self.of(found[1] or found[2])), expression)
        return max(number_of(plain, self._constants) or 0, 0)

    def of(self, operand: str) -> int:
        """Return the size of a type, of a static variable, or of what a pointer points to."""
        operand = operand.strip()
        if element := _ELEMENT.fullmatch(operand):
            pointer = rf"(\w+)\s*\*\s*(?:(?:const|volatile)\s+)*{element[1] or element[2]}\s*[;,=)]"
            declared = re.search(pointer, "\n".join(self._codes.values()))
            return self.of(declared[1]) if declared else 1
        if f"sizeof_{operand}" in self._constants:
            return self._constants[f"sizeof_{operand}"]
        if operand not in self._known:
            probed = static_variables({**self._codes, "": f"{operand} gs_probe;"}, self._constants)
            self._known[operand] = next((one.size_bytes for one in probed if one.name == "gs_probe"), 1)
        return self._known[operand]
