"""Read the static variables of C or C++ from its preprocessed text, with the sizes that they have on the chip.

What cannot be read, such as a library's type or a computed length, counts as 1, so each size is a lower bound.
"""

from __future__ import annotations

import math
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from typing import Final, NamedTuple

from gossamer.fleet.firmware.application.program import TYPE_BYTES, Variable, arguments, number_of

_WORD_BYTES: Final = 4
_ATTRIBUTE: Final = re.compile(r"\b__attribute__\s*\(\((?:[^()]|\([^()]*\))*\)\)|\b(?:alignas|_Alignas)\s*\(\w+\)")
_QUALIFIERS: Final = re.compile(
    r"\b(?:public|private|protected)\s*:|\bstd\s*::"
    r"|\b(?:static|volatile|inline|typedef|struct|class|union|enum|const|constexpr|PROGMEM|\w+_ATTR)\b"
)
_DECLARATION: Final = re.compile(
    r"\s*((?:(?:(?:un)?signed|short|long|int|char|double)\b\s*)+|[\w:]+\b(?:\s*<.*?>+)?)(.*)"
)
_DECLARATOR: Final = re.compile(r"([\s*]*)(?:\w+::)*(\w+)\s*((?:\[[^\]]*\]\s*)*)(?:=?\s*\{(.*)\}|=.*)?\s*")
_TEMPLATE: Final = re.compile(r"\s*array\s*<(.+),([^,]+)>\s*")
_RECORD: Final = re.compile(r"\b(struct|class|union|enum)\b(?:\s+class\b)?\s*(\w*)[^()=]*$")
_NAMESPACE: Final = re.compile(r'\bnamespace\b|\bextern\s*""')
_INITIALIZED: Final = re.compile(r"[^()]*=.*|[^()]*(?:\]|[\w>]\s+\w+)\s*")
_ALIAS: Final = re.compile(r"\s*using\s+(\w+)\s*=([^\[]+)(.*)")
_MARK: Final = re.compile(r"[;{}]")


class _Type(NamedTuple):
    size_bytes: int
    align_bytes: int


class _Declared(NamedTuple):
    name: str
    type: _Type
    offset: int
    words: frozenset[str]  # All words ahead of the initializer.
    is_constant: bool


def static_variables(codes: Mapping[str, str], constants: Mapping[str, int]) -> Iterator[Variable]:
    """Yield the variables with static storage in the code of some files, of which headers come first."""
    reader = _Reader(constants)
    for file, code in codes.items():
        for found in reader.read(code, 0, len(code)):
            line = code.count("\n", 0, code.index(found.name, found.offset)) + 1
            is_external = "EXT_RAM_BSS_ATTR" in found.words
            is_constant = found.is_constant and "DRAM_ATTR" not in found.words
            yield Variable(found.name, f"{file}:{line}", found.type.size_bytes, is_constant, is_external)


def in_use(variables: Iterable[Variable], codes: Iterable[str]) -> list[Variable]:
    """Leave out the variables that are only named where they are defined, as the linker does."""
    mentions = Counter(word for code in codes for word in re.findall(r"[A-Za-z_]\w*", code))
    return [variable for variable in variables if mentions[variable.name] > 1]


class _Reader:
    """Reads declarations in their order, and remembers the types that they define."""

    def __init__(self, constants: Mapping[str, int]) -> None:
        self._constants = dict(constants)
        self._types = {name: _Type(size, math.gcd(size, 8)) for name, size in TYPE_BYTES.items()}

    def read(self, code: str, start: int, end: int, *, only_static: bool = False) -> Iterator[_Declared]:
        """Yield what a block declares, and the static variables of the functions in it."""
        head, first = "", start
        while mark := _MARK.search(code, start, end):
            head += _ATTRIBUTE.sub(" ", code[start : mark.start()].replace("\n", " "))
            start = mark.end()
            if mark[0] == "{":
                inside, start = start, _block_end(code, start, end)
                if record := _RECORD.search(head):
                    members = list(self.read(code, inside, start - 1))
                    yield from (member for member in members if "static" in member.words)
                    name = record[2] or f"anonymous{inside}"
                    self._types[name] = _layout(record[1], [one.type for one in members if "static" not in one.words])  # ty: ignore[invalid-assignment]
                    head = f"{head[: record.start()]} {name} "
                    continue
                if not _NAMESPACE.search(head) and _awaits_values(head):
                    head += "{" + code[inside:start].replace("\n", " ")
                    continue
                yield from self.read(code, inside, start - 1, only_static=not _NAMESPACE.search(head))
            elif not only_static or re.search(r"\b(static|typedef|using)\b", head):
                yield from self._declared(head, first)
            head, first = "", start

    def _declared(self, statement: str, offset: int) -> Iterator[_Declared]:
        if alias := _ALIAS.fullmatch(statement):
            statement = f"typedef {alias[2]} {alias[1]}{alias[3]}"
        ahead = re.split(r"[={]", statement, maxsplit=1)[0]
        words = frozenset(re.findall(r"\w+", ahead))
        found = _DECLARATION.fullmatch(_QUALIFIERS.sub(" ", statement))
        if found is None or words & {"extern", "using", "template", "friend"}:
            return
        is_constant = "constexpr" in words or re.search(r"\bconst\b", ahead.partition("[")[0].rpartition("*")[2])
        for text in arguments(found[2] + ")", 0):
            if declarator := _DECLARATOR.fullmatch(text):
                stars, name, lengths, values = declarator.groups()
                element = _Type(_WORD_BYTES, _WORD_BYTES) if "*" in stars else self._type(found[1])
                whole = element._replace(size_bytes=element.size_bytes * self._count(lengths, values))
                self._constants[f"sizeof_{name}"] = whole.size_bytes
                if "typedef" in words:
                    self._types[name] = whole  # ty: ignore[invalid-assignment]
                else:
                    yield _Declared(name, whole, offset, words, bool(is_constant))

    def _type(self, text: str) -> _Type:
        if array := _TEMPLATE.fullmatch(text):
            element = self._type(array[1])
            return element._replace(size_bytes=element.size_bytes * (number_of(array[2], self._constants) or 1))
        words = text.split()
        if words.count("long") > 1:
            return self._types["int64_t"]
        name = next((name for name in ("char", "short", "double") if name in words), words[-1])
        return self._types.get(name.rpartition(":")[2], _Type(1, 1))

    def _count(self, lengths: str, values: str | None) -> int:
        texts = re.findall(r"\[([^\]]*)\]", lengths)
        counts = [number_of(text, self._constants) or 1 for text in texts]
        if values and len(texts) == 1 and not texts[0].strip():
            counts[0] = sum(map(bool, arguments(values + ")", 0)))
        return math.prod(counts)


def _awaits_values(head: str) -> bool:
    """Tell whether a brace after this text opens an initializer, and not the body of a function or a loop."""
    plain = re.sub(r"\[[^\]]*\]|<[^<>]*>", lambda found: found[0][0] + found[0][-1], head)
    return plain.count("(") == plain.count(")") and _INITIALIZED.fullmatch(plain) is not None


def _block_end(code: str, start: int, end: int) -> int:
    """Return the place after the brace that closes the block whose content begins at `start`."""
    depth = 1
    for brace in re.compile("[{}]").finditer(code, start, end):
        depth += 1 if brace[0] == "{" else -1
        if depth == 0:
            return brace.end()
    return end


def _layout(kind: str, members: list[_Type]) -> _Type:
    if kind == "enum" or not members:
        return _Type(1, 1)
    size_bytes, align_bytes = 0, max(member.align_bytes for member in members)
    for member in members:
        offset = 0 if kind == "union" else size_bytes + -size_bytes % member.align_bytes
        size_bytes = max(size_bytes, offset + member.size_bytes)
    return _Type(size_bytes + -size_bytes % align_bytes, align_bytes)
