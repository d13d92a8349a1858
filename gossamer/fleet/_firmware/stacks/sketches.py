"""Read the stack frames of an Arduino sketch from its text, since it cannot be compiled without Arduino's core.

Only local arrays of a built-in type and a constant length count, so a frame is at least as large as found here.
"""

from __future__ import annotations

import math
import os
import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Final

from gossamer.fleet._firmware.stacks.program import Entry, Function, Program, code_of, number_of, own_tasks

_TYPE_BYTES: Final = {
    name: size_bytes
    for size_bytes, names in {
        1: "char bool byte int8_t uint8_t",
        2: "short int16_t uint16_t",
        4: "int long unsigned float size_t int32_t uint32_t",
        8: "double int64_t uint64_t",
    }.items()
    for name in names.split()
}
_CONSTANT: Final = re.compile(r"#[ \t]*define[ \t]+(\w+)[ \t]+(.+)|\bconst(?:expr)?\b[\w \t]*?(\w+)\s*=([^;]+);")
_HEAD: Final = re.compile(r"(\w+)\s*\([^;{}]*\)[\w\s]*\{|[{}]")
# A constant array may lie in flash, and so only these words can come before the type.
_ARRAY_OR_BRACE: Final = re.compile(
    rf"(?<=[;{{}}])\s*(?:(?:volatile|signed|unsigned)\s+)*({'|'.join(_TYPE_BYTES)})\s+\w+\s*((?:\[[^\]]+\]\s*)+)|[{{}}]"
)
_GENERATED: Final = ("runs", "build", "out", "libraries")


def sketches_in(project: Path) -> list[list[Path]]:
    """List the files of each sketch in a project's folder, or in one directly below it."""
    with os.scandir(project) as entries:
        names = sorted(entry.name for entry in entries if entry.is_dir() and entry.name not in _GENERATED)
    folders = (project, *(project / name for name in names))
    return [files for folder in folders if (files := sorted(folder.glob("*.ino")))]


def read_sketch(files: list[Path]) -> Program:
    """Return the frames and tasks of a sketch. Raises OSError."""
    codes = {file.name: code_of(file.read_text("utf-8", "replace")) for file in files}
    whole = "\n".join(codes.values())
    constants = _constants(whole)
    resized = re.search(r"\bSET_LOOP_TASK_STACK_SIZE\s*\((.*)\)", whole)
    program = Program([], [])
    for file, code in codes.items():
        program.functions.extend(_functions(code, file, constants))
        program.entries.extend(own_tasks(code, file, constants))
        for name in ("setup", "loop"):
            stack_bytes = number_of(resized[1], constants) if resized else None
            program.entries.append(Entry(name, file, "resized loop" if resized else "loop", stack_bytes))
        for name in re.findall(r"\bGossamer\s*\.\s*begin\s*\([\s&]*(\w+)\s*\)", code):
            program.entries.append(Entry(name, file, "callback", member="read"))
    return program


def _constants(code: str) -> dict[str, int]:
    """Return the integer constants. Of a name with several values, the smallest keeps frames a lower bound."""
    found: dict[str, int] = {}
    for macro, replacement, variable, value in _CONSTANT.findall(code):
        if (number := number_of(replacement or value, found)) is not None:
            found[macro or variable] = min(number, found.get(macro or variable, number))
    return found


def _functions(code: str, file: str, constants: Mapping[str, int]) -> Iterator[Function]:
    code = re.sub(r"(?m)^[ \t]*#.*", "", code)
    depth, head = 0, None
    for mark in _HEAD.finditer(code):
        if depth == 0:
            head = mark if mark[1] else None
        depth += -1 if mark[0] == "}" else 1
        if depth == 0 and head is not None:
            body, line = code[head.end() - 1 : mark.end()], code.count("\n", 0, head.start()) + 1
            calls = tuple(sorted(set(re.findall(r"(?<![.>\w])(\w+)\s*\(", body))))
            yield Function(head[1], file, line, _frame_bytes(body, constants), calls)


def _frame_bytes(body: str, constants: Mapping[str, int]) -> int:
    """Return the most bytes of arrays that are in scope at once."""
    scopes: list[int] = []
    most_bytes = 0
    for found in _ARRAY_OR_BRACE.finditer(body):
        if found[0] == "{":
            scopes.append(0)
        elif found[0] == "}":
            scopes.pop()
        else:
            lengths = (number_of(length, constants) or 0 for length in re.findall(r"\[([^\]]+)\]", found[2]))
            scopes[-1] += _TYPE_BYTES[found[1]] * math.prod(lengths)
            most_bytes = max(most_bytes, sum(scopes))
    return most_bytes
