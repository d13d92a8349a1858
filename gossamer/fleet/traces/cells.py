"""Convert the cells of a block, and name the line of one that is wrong."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.fleet.traces.columns import Column
from gossamer.fleet.traces.rows import NOBODY
from gossamer.models.files import MISSING, Block, IntegerCells, Mark, folded, is_number, number, numbers
from gossamer.util.text import from_cell

NO_STATE: Final = ("unavailable", "unknown")  # as Home Assistant has a sensor without a value
_PLAIN_INTEGER: Final = re.compile("0|-?[1-9][0-9]{0,5}")


@dataclass(frozen=True)
class Page:
    """Hold a block of a file, and the file's decimal mark."""

    where: str
    block: Block
    mark: Mark

    def wrong(self, row: int, what: str, fix: str | None = None) -> RunError:
        """Return the error of a row."""
        return RunError(what, f"{self.where}:{self.block.lines[row]}", fix)

    def numbers(self, column: Column, fix: str = "write a number, or an empty cell") -> NDArray[np.float64]:
        """Return a column's numbers, NaN where one is missing. Raises RunError."""
        cells = self.block.columns[column.place]
        if isinstance(cells, np.ndarray):
            return cells
        if isinstance(cells, IntegerCells):
            return cells.values.astype(np.float64)
        if regular := numbers(cells, self.mark):
            return np.array(regular, np.float64)
        found = [np.nan if cell.strip() in NO_STATE else number(cell, self.mark) for cell in cells]
        if None in found:
            row = found.index(None)
            raise self.wrong(row, f"{column} is {cells[row].strip()!r}", fix)
        return np.array(found, np.float64)

    def classes(self, column: Column, classes: Sequence[str]) -> NDArray[np.uint8]:
        """Return the classes that a column names by word or number, NOBODY where it names none. Raises RunError."""
        cells = self.block.columns[column.place]
        if isinstance(cells, IntegerCells) and (found := self._numbered_classes(cells, classes)) is not None:
            return found
        words = [f"{cell:g}" for cell in cells] if isinstance(cells, np.ndarray) else cells
        places = {}
        for word in dict.fromkeys(words):
            if (place := self._class(word, classes)) is None:
                what = f"{column} is {word.strip()!r}"
                raise self.wrong(words.index(word), what, f"allowed {', '.join(classes)}, or an empty cell")
            places[word] = place
        return np.frombuffer(bytes(map(places.__getitem__, words)), np.uint8)

    def _numbered_classes(self, cells: IntegerCells, classes: Sequence[str]) -> NDArray[np.uint8] | None:
        """Look each distinct number up once; None if one names no class, or if its spelling may matter, as in 007."""
        if any(is_number(name) and not _PLAIN_INTEGER.fullmatch(name) for name in classes):
            return None
        changes = cells.values[1:][np.diff(cells.values) != 0]
        values = sorted({int(cells.values[0]), *changes.tolist()})
        places = [self._class(str(value), classes) for value in values]
        return None if None in places else np.array(places, np.uint8)[np.searchsorted(values, cells.values)]

    def _class(self, word: str, classes: Sequence[str]) -> int | None:
        word = word if word in classes else word.strip().strip('"')
        if (place := find_class(word, classes)) is not None:
            return place
        if word.lower() in MISSING:
            return NOBODY
        value = number(word, self.mark)
        if value is not None and (place := find_class(f"{value:g}", classes)) is not None:
            return place
        return int(value) if value is not None and value in range(len(classes)) else None


def find_class(word: str, classes: Sequence[str]) -> int | None:
    """Return the place of the class with this name, else of the only one that differs in case or spaces alone."""
    if word in classes:
        return classes.index(word)
    word = from_cell(word)
    alike = [place for place, name in enumerate(classes) if word and folded(name) == folded(word)]
    return alike[0] if len(alike) == 1 else None


class UnknownClassError(RunError):
    """A label names no class of the fleet."""


def need_class(word: str, classes: Sequence[str], where: str, *, is_trace: bool = True) -> int:
    """Return the place of a class, as `find_class` does. Raises RunError if there is none."""
    if (place := find_class(word, classes)) is None:
        fix = f"allowed {', '.join(classes)}"
        if is_trace:
            fix += (
                "; if you changed the classes, replace the traces: with `python make_traces.py` if the project has "
                "that program, or with `gossamer fleet traces RECORDINGS`"
            )
        raise UnknownClassError(f"{word!r} is not in fleet.classes", where, fix)
    return place
