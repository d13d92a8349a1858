"""Print the warnings about many files briefly."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Final

from gossamer.util.text import counted

_WARNINGS_SHOWN: Final = 12


def say_once(notes: Iterable[tuple[Path | str, str]], say: Callable[[str], None], kind: str = "warning") -> None:
    """Say each warning once, however many files it is about."""
    paths = defaultdict(list)
    for path, note in dict.fromkeys(notes):
        paths[note].append(path)
    for note, (first, *others) in list(paths.items())[:_WARNINGS_SHOWN]:
        say(f"{kind}: {first}{f' and {len(others):,} more' if others else ''}: {note}")
    if len(paths) > _WARNINGS_SHOWN:
        say(f"{kind}: there are {counted(len(paths) - _WARNINGS_SHOWN, f'more {kind}')} about the files")
