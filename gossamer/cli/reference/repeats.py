"""Describe a group of options once, and refer to it from the other tables that have it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final

from gossamer.cli.reference.markdown import table

Row = tuple[str, ...]
_FEWEST_ROWS: Final = 4  # Fewer are quicker to read again than to look up.


@dataclass
class Tables:
    """The rows that have been written, by the title and the address of their section."""

    written: dict[tuple[str, str], set[Row]] = field(default_factory=dict)

    def blocks(self, title: str, address: str, head: Sequence[str], rows: Iterable[Row]) -> Iterator[str]:
        """Yield a table, and a link in place of the rows that one earlier section has with equal cells."""
        own = list(rows)
        shared = {section: [row for row in own if row in theirs] for section, theirs in self.written.items()}
        closest = max(shared, key=lambda section: len(shared[section]), default=None)
        reference = ""
        if closest and len(shared[closest]) >= _FEWEST_ROWS:
            own = [row for row in own if row not in shared[closest]]
            *names, last = (row[0] for row in shared[closest])
            reference = f"{', '.join(names)} and {last} are the same as in [{closest[0]}]({closest[1]})."
        self.written.setdefault((title, address), set()).update(own)
        yield table(head, own)
        yield reference
