"""Carry the docstrings and comments of rules over into their C."""

from __future__ import annotations

import ast
import inspect
import re
from itertools import takewhile
from typing import Final

from gossamer.rules.errors import Source
from gossamer.rules.reading.classes import ReadClass

# The places where a text would end a C comment, open another one, or begin a trigraph.
_HAZARDS: Final = re.compile(r"(?<=\*)(?=/)|(?<=/)(?=\*)|(?<=\?)(?=\?)")
_COMMENT: Final = re.compile(r"/\*.*?\*/", re.DOTALL)


def comment(text: str, depth: int = 0) -> str:
    """Return a text as a C comment that ends with a line break, or "" if the text is empty.

    Rule files from other people's folders are compiled without being trusted, so no text may get out of its comment.
    """
    first, *others = [_harmless(line) for line in text.strip().split("\n")]
    if not first and not others:
        return ""
    indent = "    " * depth
    lines = [f"{indent}/* {first}", *(f"{indent}   {line}".rstrip() for line in others)]
    return "\n".join(lines) + " */\n"


def _harmless(line: str) -> str:
    printable = "".join(letter if letter.isprintable() else " " for letter in line)
    return _HAZARDS.sub(" ", printable).rstrip("\\ ")  # A final backslash would join this line to the next.


def without_comments(code: str) -> str:
    """Return generated C without its comments."""
    return _COMMENT.sub("", code)


def docstring(at: ast.AST) -> str:
    """Return the docstring of a method or a class, or "" if it has none."""
    return (ast.get_docstring(at) or "") if isinstance(at, ast.FunctionDef | ast.ClassDef) else ""


def class_comment(read: ReadClass) -> str:
    """Return the comment that introduces a class: a line with its name, and its docstring."""
    name = read.cls.__name__
    # A class that was built without running its file has no __doc__, and one without methods may have no text.
    own = [text.node for text in read.texts if text.node.name == name]
    about = docstring(own[0]) if own else inspect.cleandoc(read.cls.__doc__ or "")
    return comment(f"{f'--- {name} ':-<114}") + comment(about)


def remarks(source: Source, at: ast.AST) -> str:
    """Return the `#` comments directly above a statement, and the one that follows it on its last line."""
    if not isinstance(at, ast.stmt) or at.end_lineno is None:
        return ""
    found = []
    if not source.lines[at.lineno - 1].encode()[: at.col_offset].strip():  # The statement begins its line.
        above = (source.lines[index].strip() for index in range(at.lineno - 2, -1, -1))
        found = list(takewhile(lambda line: line.startswith("#"), above))[::-1]
    rest = source.lines[at.end_lineno - 1].encode()[at.end_col_offset :].decode(errors="replace").strip()
    if rest.startswith("#") and not isinstance(at, ast.If | ast.For | ast.While):  # Those end with another statement.
        found.append(rest)
    return "\n".join(line.removeprefix("#").strip() for line in found)


def field_remarks(read: ReadClass) -> dict[str, str]:
    """Return the comments of each field that is declared by a statement of its own."""
    found = {}
    for text in reversed(read.texts):
        for statement in text.node.body:
            match statement:
                case ast.Assign(targets=[ast.Name(id=name)]) | ast.AnnAssign(target=ast.Name(id=name)):
                    found[name] = remarks(text.source, statement)
    return found


def quoted(source: Source, at: ast.AST) -> str:
    """Return the text of a statement, or the first line of one that has a body."""
    if not isinstance(at, ast.stmt):
        return ""
    last = at.lineno if hasattr(at, "body") else at.end_lineno
    return "\n".join(line.strip() for line in source.lines[at.lineno - 1 : last])
