"""Keep the rows of a round by columns. With many small nodes, a dictionary per row costs as much as their training."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import chain, repeat
from typing import Any, Final, overload

import numpy as np
import orjson
from numpy.typing import DTypeLike, NDArray

from gossamer.place import Row

_GAP: Final = b"\0"  # JSON never contains this byte.


class RowColumns(Sequence[Row]):
    """N rows, as the first one and the columns [N, ...] in which they differ. `node` is always among those.

    The dictionaries are made when one of them is first read. A reader may change them, so from then on only they count.
    """

    def __init__(self, first: Row, varying: Mapping[str, NDArray[Any]]) -> None:
        self.first: Mapping[str, Any] = first
        self.varying = varying
        self._nodes = len(varying["node"])
        self._rows: list[Any] | None = None

    def __len__(self) -> int:
        return self._nodes

    @overload
    def __getitem__(self, index: int) -> Row: ...

    @overload
    def __getitem__(self, index: slice) -> list[Row]: ...

    def __getitem__(self, index: int | slice) -> Row | list[Row]:
        return self._listed()[index]

    def __iter__(self) -> Iterator[Row]:
        return iter(self._listed())

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Sequence) and self._listed() == list(other)

    def __repr__(self) -> str:
        return repr(self._listed())

    def _listed(self) -> list[Row]:
        if self._rows is None:
            self._rows = [dict(self.first) for _ in range(self._nodes)]
            for name, column in self.varying.items():
                for row, value in zip(self._rows, column.tolist(), strict=True):
                    row[name] = value
        return self._rows


def columns_of(rows: Sequence[Mapping[str, Any]]) -> RowColumns | None:
    """Return the rows if they are still kept by columns."""
    return rows if isinstance(rows, RowColumns) and rows._rows is None else None


def has_column(rows: Sequence[Mapping[str, Any]], name: str) -> bool:
    """Tell whether the first row has a value of this name."""
    return name in (columns.first if (columns := columns_of(rows)) else rows[0])


def table_of(rounds: Sequence[Sequence[Mapping[str, Any]]], name: str, dtype: DTypeLike = np.float64) -> NDArray[Any]:
    """Return one number of each row of at least one round, [R, N]."""
    table = np.empty((len(rounds), len(rounds[0])), dtype)
    for number, rows in enumerate(rounds):
        if columns := columns_of(rows):
            table[number] = columns.varying.get(name, columns.first[name])
        else:
            table[number] = [row[name] for row in rows]
    return table


def json_lines(number: int, rows: Sequence[Row]) -> bytes:
    """Return a line of JSON for each row of a round. NaN and the infinities become null."""

    def line(row: Mapping[str, Any]) -> bytes:
        return orjson.dumps({"round": number, "node": row["node"], **row}, option=orjson.OPT_APPEND_NEWLINE)

    columns = columns_of(rows)
    if columns is None:
        return b"".join(map(line, rows))
    varying = columns.varying
    gap = orjson.Fragment(_GAP)
    template = {"node": gap, **columns.first} | {name: gap if own.ndim == 1 else [gap] for name, own in varying.items()}
    values = (_json_values(varying[name]) for name in template if name in varying)
    *before, end = (repeat(text) for text in line(template).split(_GAP))
    pieces = zip(*chain.from_iterable(zip(before, values, strict=True)), end, strict=False)
    return b"".join(chain.from_iterable(pieces))


def _json_values(column: NDArray[Any]) -> list[bytes]:
    """Return each row's number, or its numbers with commas between them."""
    text = orjson.dumps(column.tolist())
    return text[1:-1].split(b",") if column.ndim == 1 else text[2:-2].split(b"],[")
