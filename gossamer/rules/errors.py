"""Say what rules may not do: each mistake with its file, line, the author's text, a caret, and the fix."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final

from gossamer.errors import GossamerError
from gossamer.spec.constants import RULES_FAULTS

_SHOWN: Final = 160  # characters of a line
_SUBJECT: Final = 40  # characters of source that are quoted as the subject of a message
# A message that begins with one of these verbs is about the source that it points at.
_PREDICATE: Final = re.compile(
    r"(is|has|does|cannot|needs|gives|takes|mixes|names|changes|assigns|returns|divides|converts|calculates) "
)


@dataclass(frozen=True, order=True)
class RulesProblem:
    """One mistake in a rule file."""

    file: str
    """The rule file."""
    line: int
    """The line number."""
    column: int
    """Where the mistake begins in `text`, counted from 0."""
    width: int
    """How many characters it spans."""
    text: str
    """The source line, without its indentation."""
    what: str
    """What is wrong."""
    mend: str
    """The suggested fix."""

    def __str__(self) -> str:
        head = (
            f"{self.file}:{self.line}: {self.what}; {self.mend}"
            if self.line
            else f"{self.file}: {self.what}; {self.mend}"
        )
        if not self.text:
            return head
        start = max(0, min(self.column - _SHOWN // 4, len(self.text) - _SHOWN))
        text, column = self.text[start : start + _SHOWN], self.column - start
        return f"{head}\n    {text}\n    {' ' * column}{'^' * min(self.width, _SHOWN - column)}"


class RulesError(GossamerError):
    """An invalid rule class. The message lists all mistakes."""

    def __init__(self, problems: Iterable[RulesProblem]) -> None:
        self.problems = tuple(problems)
        super().__init__("\n".join(map(str, self.problems)))
        self.args = (self.problems,)  # what a copy in another process is made of


class RulesFaultError(GossamerError):
    """A run-time error in a node's rules, which ended its round.

    `where` gives the file and the line, and `name` is one of RULES_FAULTS.
    """

    def __init__(self, name: str, where: str | None = None) -> None:
        self.name = name
        super().__init__(RULES_FAULTS[name][1], where)
        self.args = name, where


@dataclass(frozen=True)
class Source:
    """The text that a class stands in; its lines count from 1, as the author's editor does."""

    file: str  # as shown in messages
    lines: tuple[str, ...]

    @classmethod
    def of(cls, file: str, text: str) -> Source:
        """Split a text where Python does: a form feed or U+2028, say, ends no line."""
        return cls(file, tuple(text.removesuffix("\n").split("\n")))

    def problem(self, at: ast.AST | int, what: str, mend: str) -> RulesProblem:
        """Report what is wrong with a piece of the tree, or with a whole line; 0 is the file."""
        if isinstance(at, int):
            text = self.lines[at - 1].strip() if 0 < at <= len(self.lines) else ""
            return RulesProblem(self.file, at, 0, len(text), text, _with_subject(what, text), mend)
        line: int = getattr(at, "lineno", 0)
        full = self.lines[line - 1] if 0 < line <= len(self.lines) else ""
        text = full.strip()
        indent = len(full) - len(full.lstrip())
        # The tree counts UTF-8 bytes; a caret stands below characters.
        start = _characters(full, getattr(at, "col_offset", 0))
        same_line = getattr(at, "end_lineno", line) == line
        end = _characters(full, getattr(at, "end_col_offset", 0)) if same_line else indent + len(text)
        what = _with_subject(what, full[start:end])
        return RulesProblem(self.file, line, start - indent, max(1, end - start), text, what, mend)


def _with_subject(what: str, source: str) -> str:
    if not source or not _PREDICATE.match(what):
        return what
    return f"`{source}` {what}" if len(source) <= _SUBJECT else f"the marked code {what}"


def _characters(line: str, offset: int) -> int:
    return len(line.encode()[:offset].decode(errors="replace"))


# What is wrong, and the fix, if a liar's message of a class's own arrays would stay true.
NOTHING_TO_FALSIFY: Final = (
    "falsifies arrays of floats, but the class packs a message without any",
    "write a faults.attack for these messages, or let the class lie where `self.lies` is true",
)
