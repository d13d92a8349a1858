"""Hold a table that pandas and polars read, without needing either."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from html import escape
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

_SHOWN: Final = 10


class Table(dict[str, NDArray[Any]]):
    """Map names to columns [rows]: `pandas.DataFrame(table)` and `polars.DataFrame(table)` take it as it is."""

    @classmethod
    def of(cls, rows: Sequence[Mapping[str, Any]]) -> Table:
        """Turn rows with the same keys into columns."""
        return cls({name: np.array([row[name] for row in rows]) for name in (rows[0] if rows else ())})

    @property
    def rows(self) -> int:
        """Count the rows."""
        return len(next(iter(self.values()), ()))

    def __repr__(self) -> str:
        return f"<Table of {self.rows:,} rows: {', '.join(self)}>"

    def _repr_html_(self) -> str:
        """Show the first rows in a notebook."""
        rows = [_row("td", (column[row] for column in self.values())) for row in range(min(self.rows, _SHOWN))]
        more = f"<p>{_SHOWN} of {self.rows:,} rows</p>" if self.rows > _SHOWN else ""
        return f"<table>{_row('th', self)}{''.join(rows)}</table>{more}"


def _row(tag: str, cells: Iterable[Any]) -> str:
    shown = (f"{cell:.5g}" if isinstance(cell, float) else str(cell) for cell in cells)
    return f"<tr>{''.join(f'<{tag}>{escape(text)}</{tag}>' for text in shown)}</tr>"
