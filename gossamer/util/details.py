"""Mark the lines that commands print only with `--verbose`. Reports and the Python API show all lines."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Self


class Detail(str):
    """A line that the summary of a command replaces by `brief`, or leaves out if that is empty."""

    brief: str

    def __new__(cls, text: str, brief: str = "") -> Self:
        """Attach the short form to the line."""
        line = super().__new__(cls, text)
        line.brief = brief
        return line


def as_details(lines: Iterable[str]) -> list[str]:
    """Mark all lines but those with a warning as details."""
    return [line if "warning:" in line else Detail(line) for line in lines]


def prefixed(prefix: str, line: str) -> str:
    """Put a prefix before a line. A detail remains one."""
    if isinstance(line, Detail):
        return Detail(prefix + line, line.brief and prefix + line.brief)
    return prefix + line


def replaced(lines: Iterable[str], old: str, new: str) -> list[str]:
    """Replace a text in each line. A detail remains one."""
    return [
        Detail(line.replace(old, new), line.brief.replace(old, new))
        if isinstance(line, Detail)
        else line.replace(old, new)
        for line in lines
    ]


def printer(is_verbose: bool) -> Callable[[str], None]:
    """Return a function that prints a line to standard output, either in full or as the summary has it."""

    def say(line: str) -> None:
        if is_verbose or not isinstance(line, Detail):
            print(line, flush=True)
        elif line.brief:
            print(line.brief, flush=True)

    return say
