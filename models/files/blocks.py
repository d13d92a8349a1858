"""Read a table of any length block by block."""

from __future__ import annotations

import re
from collections.abc import Callable, Container, Generator, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cache, partial
from itertools import batched
from typing import IO, Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.models.dataset import Confirmation
from gossamer.models.files.findings import Findings
from gossamer.models.files.integers import parse_integers
from gossamer.models.files.numerals import MISSING, Mark
from gossamer.models.files.sheet import Row, Sheet

BLOCK_ROWS: Final = 4096
_CHUNK_LETTERS: Final = 1 << 16
Cells = Sequence[str] | NDArray[np.float64]  # of one column: text, or numbers with NaN where one is missing


class IntegerCells(Sequence[str]):
    """A column of whole numbers, whose `values` have been read in bulk. Its text is split only if it is needed."""

    def __init__(self, values: NDArray[np.int64], split: Callable[[], Sequence[Sequence[str]]], place: int) -> None:
        self.values = values
        self._split = split
        self._place = place

    def __len__(self) -> int:
        return len(self.values)

    def __getitem__(self, index: Any) -> Any:
        return self._split()[self._place][index]


@dataclass(frozen=True)
class Block:
    """Hold consecutive rows by column, and the number of each row's line in the file."""

    lines: Sequence[int]
    columns: Sequence[Cells]


@dataclass(frozen=True)
class Table:
    """Hold the names of a table's columns, and how to get its rows. `sheet` is there if the table is delimited text."""

    names: tuple[str, ...]
    blocks: Callable[[], Iterator[Block]]
    is_named: bool = True  # else the names are "1", "2", ...
    units: tuple[str, ...] = ()  # by column, if the file has them apart from the names
    sheet: Sheet | None = None

    def mark(self, places: Sequence[int], option: str, findings: Findings) -> Mark:
        """Return the decimal mark of some columns, as `Sheet.mark` does."""
        return self.sheet.mark(places, option, findings, at_first_proof=True) if self.sheet else "."


class RaggedError(Exception):
    """Report a line with more or fewer cells than the table has columns."""

    def __init__(self, line: int, cells: int, width: int) -> None:
        super().__init__(line, cells, width)
        self.line, self.cells, self.width = line, cells, width


def in_blocks(rows: Iterator[Row]) -> Iterator[Block]:
    """Group rows of equal width."""
    for batch in batched(rows, BLOCK_ROWS, strict=False):
        lines, cells = zip(*batch, strict=True)
        yield Block(lines, list(zip(*cells, strict=True)))


def sheet_table(sheet: Sheet, findings: Findings, words: Container[str] = ()) -> Table:
    """Open delimited text, in which `words` begin no comment. Reading its blocks raises RaggedError, csv.Error."""

    def blocks() -> Iterator[Block]:
        head = next(in_blocks(_whole_rows(sheet, findings, words)), None)
        if head is None:
            return
        yield head
        if len(head.lines) < BLOCK_ROWS:
            return
        lines_read = yield from _regular_blocks(sheet, head.lines[-1])
        if lines_read is not None:
            yield from in_blocks(_whole_rows(replace(sheet, before=lines_read), findings, words))

    return Table(sheet.names, blocks, bool(sheet.header), sheet.units, sheet)


def _regular_blocks(sheet: Sheet, lines_read: int) -> Generator[Block, None, int | None]:
    """Split the following lines in bulk, which is faster than parsing each.

    This stops before the first block that needs the parser: for quotes, a comment, a repeated header, a row of another
    width, or a row that may be empty. It returns the last line read, or None at the end of the text.
    """
    width = len(sheet.names)
    cell = f'[^{sheet.separator}"#\r\n]*+'
    regular = re.compile(f"(?:-?[0-9A-Za-z]{cell}(?:[{sheet.separator}]{cell}){{{width - 1}}}+\n)++")
    header = f"\n{sheet.separator.join(sheet.header)}\n"
    with sheet.text.open() as stream:
        for _ in range(lines_read):
            stream.readline()
        for lines in _line_groups(stream):
            text = lines.replace("\r\n", "\n") if "\r" in lines else lines
            integers = parse_integers(text, sheet.separator, width)
            if (integers is None and not regular.fullmatch(text)) or header in f"\n{text}":
                return lines_read
            split = cache(partial(_split, text, sheet.separator, width))
            columns = split() if integers is None else [IntegerCells(own, split, at) for at, own in enumerate(integers)]  # ty: ignore[invalid-argument-type]
            first = lines_read + 1
            lines_read += len(columns[0])
            yield Block(range(first, lines_read + 1), columns)
    return None


def _split(text: str, separator: str, width: int) -> Sequence[Sequence[str]]:
    cells = text[:-1].replace("\n", separator).split(separator)
    return [cells[place::width] for place in range(width)]


def _line_groups(stream: IO[str]) -> Iterator[str]:
    """Yield the text in pieces of `BLOCK_ROWS` lines. If lines end with CR alone, it stops with an unended piece."""
    pieces: list[str] = []
    lines = 0
    while chunk := stream.read(_CHUNK_LETTERS):
        ends = 1 + np.flatnonzero(np.frombuffer(chunk.encode("ascii", "replace"), np.uint8) == ord("\n"))
        first = 0
        for end in ends[BLOCK_ROWS - 1 - lines :: BLOCK_ROWS].tolist():
            yield "".join([*pieces, chunk[first:end]])
            pieces = []
            first = end
        pieces.append(chunk[first:])
        lines = (lines + len(ends)) % BLOCK_ROWS
        if not len(ends) and "\r" in chunk:
            break
    if rest := "".join(pieces):
        yield rest


def _whole_rows(sheet: Sheet, findings: Findings, words: Container[str]) -> Iterator[Row]:
    """Yield rows of the table's width, without `#` comments and without a last line that was cut off."""
    width, rows = len(sheet.names), sheet.rows()
    for line, cells in rows:
        if len(cells) != width or "#" in cells[0] or "#" in cells[-1]:
            is_whole = len(cells) == width
            if is_whole and cells[0].startswith("#") and cells[0] in words:
                findings.note(
                    Confirmation("rows that begin with a class whose name starts with # are readings, not comments")
                )
            cells = _uncommented(cells, words if is_whole else ())
            if not any(cell.strip() for cell in cells):
                continue
            if any(cell.strip() for cell in cells[width:]) or any(sheet.names[len(cells) :]):
                if sheet.text.is_ended or next(rows, None) is not None:
                    raise RaggedError(line, len(cells), width)
                findings.note(f"line {line}, the last, is incomplete and was skipped")
                return
            cells = [*cells, *[""] * width][:width]  # separators at the end of some lines only
        yield line, cells


def _uncommented(cells: list[str], words: Container[str]) -> list[str]:
    for place, cell in enumerate(cells):
        before, sign, after = cell.partition("#")
        is_comment = not before.strip() and place == 0 or after.startswith(" ") and before[-1:] in ("", " ")
        if (
            sign
            and is_comment
            and cell.strip().lower() not in MISSING
            and cell not in words
            and cell.strip() not in words
        ):
            return [*cells[:place], before]
    return cells
