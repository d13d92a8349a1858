"""Find the column that an option names, and describe a guess at the label with its alternatives."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from gossamer._system import quoted
from gossamer.fleet._new.tables.samples import listed
from gossamer.models.files import FILENAME, NAMELESS, find_column, first_columns, is_empty, later_cells, layouts, roles

_EXAMPLES: Final = 3
_EXAMPLE_LETTERS: Final = 16
_NAMES_SHOWN: Final = 24
_LINES_AT_ENDS: Final = 20  # Of a wider table, so many of the first and of the last columns are listed.


def column_named(asked: str, file: Path) -> str:
    """Return the column with this name, or else with this number, counted from 1. Otherwise return `asked`."""
    names = [name for name, _ in first_columns(file, asked)]
    numbered = {str(number): name for number, name in enumerate(names, 1) if name}
    return find_column(asked, names) or numbered.get(asked.strip().removeprefix("column_")) or asked


@dataclass(frozen=True)
class LabelChoice:
    """The files of a user who has not named the label, and the `guess` at it.

    That is a column, or empty if the paths name the classes, or None if no guess could be read.
    """

    files: Sequence[Path]
    guess: str | None

    def columns(self) -> list[tuple[int, str, Sequence[str]]]:
        """Return the number, the name and the first cells of each column that has a name and values."""
        columns = first_columns(self.files[0])
        empty = [name for name, cells in columns if name and is_empty(cells)]
        later = later_cells(self.files[0], empty)
        return [
            (number, name, later.get(name, cells))
            for number, (name, cells) in enumerate(columns, 1)
            if not NAMELESS.fullmatch(name) and (name not in empty or name in later)
        ]

    def offers(self, label: str) -> bool:
        """Tell whether a label names a column of the first file, or a part of the paths."""
        names = [name for name, _ in first_columns(self.files[0], label)]
        return column_named(label, self.files[0]) in names or bool(layouts.PATH_LABEL.fullmatch(label))

    def listing(self) -> list[str]:
        """Return a line for each column, with its number and a few of its values."""
        columns = self.columns()
        width = max((len(roles.feature_name(name)) for _, name, _ in columns), default=0)
        lines = [
            f"{number:>4}  {roles.feature_name(name):<{width}}  {_examples(cells)}" for number, name, cells in columns
        ]
        if (hidden := len(lines) - 2 * _LINES_AT_ENDS) > 1:
            lines[_LINES_AT_ENDS:-_LINES_AT_ENDS] = [f"      ... and {hidden:,} more"]
        return lines + [f"      {FILENAME}, if each file holds one class"] * (len(self.files) > 1)

    @property
    def guess_text(self) -> str:
        """Name the guess."""
        return f"column {self.guess!r}" if self.guess else "the files' paths"

    def warning(self) -> str:
        """Name the guess, the alternatives and the option."""
        others = [roles.feature_name(name) for _, name, _ in self.columns() if name != self.guess]
        if len(others) > _NAMES_SHOWN:  # The label of a wide table stands at one of its ends.
            ends = _NAMES_SHOWN // 2
            others[ends:-ends] = ["..."]
        others += [f"{FILENAME} (a class per file)"] * (bool(self.guess) and len(self.files) > 1)
        confirm = f"--label {quoted(self.guess)}" if self.guess else f"--label {FILENAME} or foldername"
        return (
            f"warning: the label was guessed, and boards learn {self.guess_text}. If that is wrong, delete the "
            f"project's folder and make it again with --label and one of: {listed(others, len(others))}. "
            f"{confirm} confirms the guess."
        )


def _examples(cells: Sequence[str]) -> str:
    values = list(dict.fromkeys(filter(None, (" ".join(cell.split()) for cell in cells))))
    shown = ["".join(filter(str.isprintable, value[:_EXAMPLE_LETTERS])) for value in values[:_EXAMPLES]]
    return ", ".join(shown + ["..."] * (len(values) > _EXAMPLES))
