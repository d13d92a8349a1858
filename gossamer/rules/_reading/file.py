"""Read a rule file as Python reads source files, and find a class in it."""

from __future__ import annotations

import ast
import io
import sys
import tokenize
import traceback
from collections import Counter
from collections.abc import Mapping
from contextlib import suppress
from importlib.util import decode_source
from pathlib import Path
from types import CodeType, ModuleType
from typing import Any

from gossamer.rules._limits import FILE_BYTES_MAX, nested_too_deeply
from gossamer.rules._reading.classes import ReadClass, read_class
from gossamer.rules._reading.evaluate import Unknown, is_rules
from gossamer.rules._reading.without_running import UnrunFile
from gossamer.rules.author import Rules
from gossamer.rules.errors import RulesError, RulesProblem, Source


def read_text(path: Path, source: str) -> str:
    """Return a file's text, honouring a byte order mark or a coding line. Raises RulesError."""
    try:
        with path.open("rb") as file:
            content = file.read(FILE_BYTES_MAX + 1)
        if len(content) <= FILE_BYTES_MAX:
            return decode_source(content)
        what, mend = f"is larger than {FILE_BYTES_MAX:,} bytes", "keep only the rules in it"
    except OSError as error:
        what, mend = error.strerror or "cannot be read", "name a file: one_peer.py:OnePeer"
    except (SyntaxError, UnicodeError, LookupError):
        what, mend = "is not UTF-8 text, and does not declare its encoding correctly", "save it as UTF-8"
    raise RulesError([RulesProblem(source, 0, 0, 0, "", f"{path}: {what}", mend)])


def read_file(path: Path, text: str, name: str, role: str, run: bool) -> ReadClass:
    """Read a class of a file, which is run as by an import, or not at all. Raises RulesError."""
    source, texts = Source.of(path.name, text), {str(path): text}
    try:
        code = compile(text, str(path), "exec")
        if run:
            return read_class(_class_in(_run(path, code, source), name, source), texts, role)
        file = UnrunFile(path, source, ast.parse(text))
    except (SyntaxError, ValueError) as error:
        what = f"Python cannot read this: {getattr(error, 'msg', error)}"
        raise RulesError([source.problem(getattr(error, "lineno", 0) or 0, what, "correct it")]) from error
    except (RecursionError, MemoryError) as error:  # the second is how Python's parser says the first
        raise RulesError([nested_too_deeply(source, _longest_statement(text))]) from error
    if isinstance(found := file.names.get(name), Unknown):
        raise RulesError([file.needs_python(found.at)])
    cls = _class_in(file.names, name, source)
    try:
        return read_class(cls, texts, role)
    except RulesError as error:
        raise RulesError(file.missing(cls) or error.problems) from error


def _run(path: Path, code: CodeType, source: Source) -> dict[str, Any]:
    module = ModuleType(f"rules of {path.stem}")
    module.__file__ = str(path)
    sys.modules[module.__name__] = module  # as dataclasses and pickle want it
    try:
        exec(code, module.__dict__)
    except Exception as error:
        lines = [frame.lineno for frame in traceback.extract_tb(error.__traceback__) if frame.filename == str(path)]
        what = f"running the file raises {type(error).__name__}: {error}"
        raise RulesError([source.problem((lines or [0])[-1] or 0, what, "correct it")]) from error
    return vars(module)


def _class_in(names: Mapping[str, Any], name: str, source: Source) -> type[Rules]:
    classes: dict[str, type[Rules]] = {key: one for key, one in names.items() if is_rules(one) and one is not Rules}
    if name in classes:
        return classes[name]
    what = f"`{name}` is not a subclass of Rules" if names.get(name) is not None else f"there is no class `{name}`"
    mend = f"the file has {', '.join(classes)}" if classes else f"write class {name or 'OnePeer'}(Rules)"
    raise RulesError([source.problem(0, what, mend)])


def _longest_statement(text: str) -> int:
    """Find the line to blame when Python gives up without naming one: the longest statement, or chain of `elif`."""
    lengths: Counter[int] = Counter()
    chains: dict[int, int] = {}  # column -> the line of its last `if`
    first = 0
    with suppress(tokenize.TokenError, SyntaxError):
        for token in tokenize.generate_tokens(io.StringIO(text).readline):
            if token.type == tokenize.NEWLINE:
                first = 0
            elif token.type in (tokenize.NAME, tokenize.OP, tokenize.NUMBER):
                line, column = token.start
                if not first and token.string == "if":
                    chains[column] = line
                first = first or (chains.get(column, line) if token.string == "elif" else line)
                lengths[first] += 1
    return max(lengths, key=lengths.__getitem__, default=0)
