"""Describe an application by its functions and the tasks that run them, and read those tasks from C or C++."""

from __future__ import annotations

import ast
import math
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Final

_NOT_CODE: Final = re.compile(r"""//[^\n]*|/\*.*?\*/|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'""", re.DOTALL)
_CAST: Final = re.compile(r"\(\s*(?:unsigned|int|size_t|uint32_t)\s*\)")
_SUFFIX: Final = re.compile(r"\b(\d+|0[xX][\da-fA-F]+)[uUlL]+\b")
_FUNCTION: Final = re.compile(r"(?:\(\s*\w+\s*\))?[\s&]*(\w+)")  # An argument, perhaps with a cast.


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
    task: str  # `callback` for those of gossamer_app_t, or `main`, `timer`, `esp_timer`, `own` or one of a sketch.
    stack_bytes: int | None = None  # Of a task that the application sizes, if it does so with a constant.
    member: str = ""  # Of gossamer_app_t.


@dataclass(frozen=True)
class Program:
    """What was read of an application."""

    functions: list[Function]
    entries: list[Entry]


def code_of(text: str) -> str:
    """Remove comments and the contents of literals, and keep the numbers of the lines."""
    return _NOT_CODE.sub(lambda found: ("" if found[0][0] == "/" else '""') + " " + "\n" * found[0].count("\n"), text)


def own_tasks(code: str, file: str, constants: Mapping[str, int]) -> Iterator[Entry]:
    """Yield the tasks and FreeRTOS timers that some code creates."""
    for call in re.finditer(r"\b(xTaskCreate|xTimerCreate)\w*\s*\(", code):
        words = _arguments(code, call.end())
        if call[1] == "xTaskCreate" and len(words) > 2 and (named := _FUNCTION.fullmatch(words[0])):
            yield Entry(named[1], file, "own", number_of(words[2], constants))
        elif call[1] == "xTimerCreate" and len(words) > 4 and (named := _FUNCTION.fullmatch(words[4])):
            yield Entry(named[1], file, "timer")


def _arguments(code: str, start: int) -> list[str]:
    """Return the arguments of the call whose opening parenthesis ends at `start`."""
    words: list[str] = []
    depth, first = 0, start
    for mark in re.compile(r"[(){},]").finditer(code, start):
        if depth == 0 and mark[0] in ",)":
            words.append(code[first : mark.start()].strip())
            first = mark.end()
        depth += (mark[0] in "({") - (mark[0] in ")}")
        if depth < 0:
            break
    return words


def number_of(expression: str, constants: Mapping[str, int]) -> int | None:
    """Return the value of an integer expression, or None unless it is made of numbers and `constants`."""
    try:
        plain = _SUFFIX.sub(r"\1", _CAST.sub("", expression))
        return _value(ast.parse(" ".join(plain.split()), mode="eval").body, constants)
    except (SyntaxError, KeyError, ValueError, ArithmeticError, RecursionError):
        return None


def _value(node: ast.expr, constants: Mapping[str, int]) -> int:
    match node:
        case ast.Constant(int(number)):
            return number
        case ast.Name(name):
            return constants[name]
        case ast.BinOp(left, operation, right):
            first, second = _value(left, constants), _value(right, constants)
            match operation:
                case ast.Add():
                    return first + second
                case ast.Sub():
                    return first - second
                case ast.Mult():
                    return first * second
                case ast.Div():
                    return first // second
                case ast.LShift():
                    return int(math.ldexp(first, second))  # A huge shift overflows instead of filling the memory.
    raise ValueError("not a constant")
