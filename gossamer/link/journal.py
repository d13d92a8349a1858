"""Keep the order in which free nodes were given their messages: all that real time decides of their weights.

The file has one JSON value a line: `{"format": 2}`, then `[number, kind, node, *values]`, numbered from 1.

kind      values
peers     the node's peers from now on
round     the round that it begins
data      source and sequence number of a frame; the source computes its bytes again
commit    the round that it ends
took      a round that it reported, and the microseconds of its training and of its merging; not in format 1
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final, Literal, NamedTuple

from gossamer.errors import RunError
from gossamer.util.formats import check_format

JOURNAL: Final = Path("state/journal.jsonl")  # in a run's folder
_FORMAT: Final = 2
_RESTORE: Final = "restore the file from a copy of the run"


class Entry(NamedTuple):
    """Hold one message to a node, or how long it worked."""

    kind: Literal["peers", "round", "data", "commit", "took"]
    node: int
    values: tuple[int, ...]


class Journal:
    """Write a new journal."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._count = 0
        self._waiting: list[str] = []
        path.write_text(json.dumps({"format": _FORMAT}) + "\n", "ascii", newline="\n")

    def note(self, entry: Entry) -> None:
        """Add an entry; it is in the file after the next `flush`."""
        self._count += 1
        self._waiting.append(json.dumps([self._count, entry.kind, entry.node, *entry.values], separators=(",", ":")))

    def flush(self) -> None:
        """Write what was noted. Raises OSError."""
        with self._path.open("a", encoding="ascii", newline="\n") as file:
            file.writelines(f"{line}\n" for line in self._waiting)
        self._waiting.clear()


def read_journal(path: Path, nodes: int) -> Iterator[Entry]:
    """Yield the entries; a torn last line is none. Raises RunError: a gap, a damaged line, a newer format."""
    with path.open("rb") as file:
        match _parsed(file.readline()):
            case {"format": int(found)}:
                check_format(found, _FORMAT, path)
            case _:
                raise RunError("is not a journal", str(path), _RESTORE)
        for due, line in enumerate(file, 1):
            if line.endswith(b"\n"):
                yield _entry(_parsed(line), due, nodes, f"{path}:{due + 1}")


def _parsed(line: bytes) -> object:
    try:
        return json.loads(line)
    except ValueError:
        return None


def _entry(found: Any, due: int, nodes: int, where: str) -> Entry:
    match found:
        case [int(number), *_] if number != due:
            raise RunError(f"has a gap: entry {number} follows entry {due - 1}", where, _RESTORE)
        case [_, "peers", node, *peers] if _below(nodes, node, *peers):
            return Entry("peers", node, tuple(peers))
        case [_, "data", node, source, seq] if _below(nodes, node, source) and _below(1 << 32, seq):
            return Entry("data", node, (source, seq))
        case [_, "round" | "commit" as kind, node, round_] if _below(nodes, node) and _below(1 << 32, round_):
            return Entry(kind, node, (round_,))
        case [_, "took", node, *values] if _below(nodes, node) and len(values) == 3 and _below(1 << 48, *values):
            return Entry("took", node, tuple(values))
    raise RunError("is damaged", where, _RESTORE)


def _below(bound: int, *values: object) -> bool:
    return all(isinstance(value, int) and 0 <= value < bound for value in values)
