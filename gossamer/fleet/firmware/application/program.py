"""Describe an application by its functions, tasks, variables and pins, and read its tasks and constants from text."""

from __future__ import annotations

import ast
import math
import operator
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Final, Literal, NamedTuple

_NOT_CODE: Final = re.compile(r"""//[^\n]*|/\*.*?\*/|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'""", re.DOTALL)
TYPE_BYTES: Final = {  # On the chip.
    name: size_bytes
    for size_bytes, names in {
        1: "char bool _Bool boolean byte int8_t uint8_t StackType_t",
        2: "short int16_t uint16_t",
        4: "int long signed unsigned float word size_t int32_t uint32_t intptr_t uintptr_t",
        8: "double int64_t uint64_t time_t",
        12: "String",  # Arduino's, without its text.
    }.items()
    for name in names.split()
}

_CAST: Final = re.compile(rf"\((?:\s*(?:{'|'.join(TYPE_BYTES)}|gpio_num_t)\b)+\s*\)|\bstatic_cast\s*<[\w\s]+>")
_SIZEOF: Final = re.compile(r"\bsizeof\s*(?:\(\s*(\w+)\s*\)|(\w+))")
_CONSTANT: Final = re.compile(
    r"#[ \t]*define[ \t]+(\w+)[ \t]+(.+)"
    r"|\bconst(?:expr)?\b[\w \t]*?(\w+\s*=[^;{]+);"
    r"|\benum\b[\w\s:]*\{([^}]*)\}"
    r"|^(?:static\s+)?(?:int|byte|uint8_t|gpio_num_t)\s+(\w+\s*=[^;{]+);",
    re.MULTILINE,
)
_MARKER: Final = re.compile(r'#(?:line)? (\d+) "(.*)"[ \d]*')
_OPERATORS: Final = {
    ast.Add: operator.add,
    ast.Sub: operator.sub,
    ast.Mult: operator.mul,
    ast.Div: operator.floordiv,
    ast.BitOr: operator.or_,
}
_SUFFIX: Final = re.compile(r"\b(\d+|0[xX][\da-fA-F]+)[uUlL]+\b")
_FUNCTION: Final = re.compile(r"(?:\(\s*\w+\s*\))?[\s&]*(\w+)")  # An argument, perhaps with a cast.

# A `passive` use only reads the pin or sets its resistors. One that is `held low` was seen in a run.
PinRole = Literal["i2c", "bus", "analog", "passive", "open drain", "held low", "other"]


@dataclass(frozen=True)
class Function:
    """A function of the application, with the bytes of its own stack frame."""

    name: str
    file: str
    line: int
    frame_bytes: int
    calls: tuple[str, ...]


@dataclass(frozen=True)
class Entry:
    """A function with which a task enters the application."""

    function: str
    file: str  # This one names it, so a static function is found there.
    task: (
        str  # `callback` for those of gossamer_app_t, or `main`, `timer`, `esp_timer`, `own`, `own static`, or a loop.
    )
    stack_bytes: int | None = None  # Of a task that the application sizes, if it does so with a constant.
    member: str = ""  # Of gossamer_app_t.


class Variable(NamedTuple):
    """A variable with static storage."""

    name: str
    place: str  # The file, with the line if that is known.
    size_bytes: int
    is_constant: bool = False  # It stays in flash.
    is_external: bool = False  # It asks for the PSRAM.


class PinUse(NamedTuple):
    """A pin, who uses it, and how."""

    pin: int
    place: str
    role: PinRole = "other"


@dataclass(frozen=True)
class Program:
    """What was read of an application."""

    functions: list[Function]
    entries: list[Entry]
    variables: list[Variable] = field(default_factory=list)
    pins: list[PinUse] = field(default_factory=list)
    is_sketch: bool = False
    allocations: list[Variable] = field(default_factory=list)  # Those of a sketch that have a constant size.
    has_i2c: bool = False


def code_of(text: str) -> str:
    """Remove comments and the contents of literals, and keep the numbers of the lines."""
    return _NOT_CODE.sub(lambda found: ("" if found[0][0] == "/" else '""') + " " + "\n" * found[0].count("\n"), text)


def split_by_file(preprocessed: str) -> dict[str, str]:
    """Return the code of each file in a preprocessor's output, with the file's own line numbers, and headers first."""
    files: dict[str, dict[int, str]] = {}
    lines: dict[int, str] = {}
    number = 0
    for line in preprocessed.split("\n"):
        if marker := _MARKER.fullmatch(line):
            number, name = int(marker[1]), marker[2].replace("\\\\", "\\")
            lines = files[name] = files.pop(name, {})  # A file is resumed after its headers.
        else:
            lines[number] = lines.get(number, "") + ("" if line.lstrip().startswith("#") else line)
            number += 1
    return {
        name: code_of("\n".join(lines.get(number, "") for number in range(1, max(lines, default=0) + 1)))
        for name, lines in files.items()
    }


def constants_in(code: str) -> dict[str, int]:
    """Return the integer constants, and the global integers that are only assigned where they are defined.

    A name with several values is left out.
    """
    found = {f"GPIO_NUM_{pin}": pin for pin in range(64)}
    ambiguous = set()
    for macro, replacement, constants, enumerators, variables in _CONSTANT.findall(code):
        number: int | None = -1
        for text in [f"{macro}={replacement}"] if macro else arguments(f"{constants or enumerators or variables})", 0):
            name, _, value = (part.strip() for part in text.partition("="))
            number = number_of(value, found) if value else None if number is None else number + 1
            if not name.isidentifier() or (variables and _is_reassigned(name, code)):
                continue
            if number is None or found.setdefault(name, number) != number:
                ambiguous.add(name)
    return {name: number for name, number in found.items() if name not in ambiguous}


def _is_reassigned(name: str, code: str) -> bool:
    return len(re.findall(rf"\b{name}\s*(?:[-+*/|&]?=(?!=)|\+\+|--)|(?:\+\+|--|&)\s*{name}\b", code)) > 1


def own_tasks(code: str, file: str, constants: Mapping[str, int]) -> Iterator[Entry]:
    """Yield the tasks and FreeRTOS timers that some code creates."""
    for call in re.finditer(r"\b(xTaskCreate|xTimerCreate)\w*\s*\(", code):
        words = arguments(code, call.end())
        if call[1] == "xTaskCreate" and len(words) > 2 and (named := _FUNCTION.fullmatch(words[0])):
            yield Entry(named[1], file, "own static" if "Static" in call[0] else "own", number_of(words[2], constants))
        elif call[1] == "xTimerCreate" and len(words) > 4 and (named := _FUNCTION.fullmatch(words[4])):
            yield Entry(named[1], file, "timer")


def arguments(code: str, start: int) -> list[str]:
    """Return the items of the call or the list whose opening bracket ends at `start`."""
    words: list[str] = []
    depth, first = 0, start
    for mark in re.compile(r"[(){},]").finditer(code, start):
        if depth == 0 and mark[0] in ",)}":
            words.append(code[first : mark.start()].strip())
            first = mark.end()
        depth += (mark[0] in "({") - (mark[0] in ")}")
        if depth < 0:
            break
    return words


def number_of(expression: str, constants: Mapping[str, int]) -> int | None:
    """Return the value of an integer expression, or None unless it is made of numbers and `constants`.

    Those may give the size of a variable as `sizeof_NAME`.
    """
    try:
        sized = _SIZEOF.sub(lambda of: str(TYPE_BYTES.get(of[1], f"sizeof_{of[1] or of[2]}")), expression)
        plain = _SUFFIX.sub(r"\1", _CAST.sub("", sized))
        return _value(ast.parse(" ".join(plain.split()), mode="eval").body, constants)
    except SyntaxError, KeyError, ValueError, ArithmeticError, RecursionError:
        return None


def _value(node: ast.expr, constants: Mapping[str, int]) -> int:
    match node:
        case ast.Constant(int(number)):
            return number
        case ast.Name(name):
            return constants[name]
        case ast.BinOp(left, ast.LShift(), right):  # A huge shift overflows instead of filling the memory.
            return int(math.ldexp(_value(left, constants), _value(right, constants)))
        case ast.BinOp(left, operation, right):
            return int(_OPERATORS[type(operation)](_value(left, constants), _value(right, constants)))  # ty: ignore[invalid-argument-type]
    raise ValueError("not a constant")
