"""Find the files that a pattern stands for, and tell which of them belong together."""

from __future__ import annotations

import os
import re
from collections.abc import Sequence
from pathlib import Path

from gossamer.util.files import sorted_paths


def matching(folder: Path, name: str, *, by_number: bool = False) -> list[Path]:
    """Return the files that a name stands for, or the name itself if there are none. Any part of it may have a `*`.

    A folder `**` stands for any depth. The files are sorted by their letters, or with `by_number` so that `2.csv` comes
    before `10.csv`.
    """
    path, parts = folder / name, Path(name).parts
    first = next((place for place, part in enumerate(parts) if "*" in part), None)
    if first is None or path.exists():
        return [path]
    base = folder.joinpath(*parts[:first])
    folders = [part if part == "**" else re.sub(r"\*+", "*", part) for part in parts[first:-1]]
    found = base.glob("/".join([*folders, re.sub(r"\*+", "*", parts[-1])]))
    paths = sorted_paths(path for path in found if path.is_file() and not _is_hidden(path.relative_to(base)))
    return (sorted(paths, key=_with_padded_numbers) if by_number else paths) or [path]


def _is_hidden(path: Path) -> bool:
    """Tell whether a file is in a hidden folder, or is one of those that macOS adds to archives."""
    return path.name.startswith("._") or any(part.startswith(".") and part != ".." for part in path.parts[:-1])


def _with_padded_numbers(path: Path) -> list[str]:
    return [re.sub(r"[0-9]+", lambda digits: digits[0].zfill(24), part) for part in path.parts]


def folder_numbers(paths: Sequence[Path]) -> tuple[int, ...] | None:
    """Number the files by their board's folder. Return None if each file is a board of its own."""
    common = len(Path(os.path.commonpath([path.absolute() for path in paths])).parts)
    numbers: dict[tuple[str, ...], int] = {}
    found = tuple(numbers.setdefault(path.absolute().parts[: common + 1], len(numbers)) for path in paths)
    return found if len(numbers) < len(paths) else None


def unpaired(folder: Path, names: Sequence[str], label_names: Sequence[str]) -> Path | None:
    """Return a file whose `*` matches other text than that of its labels, if both are given by one pattern each."""
    if len(names) != 1 or len(label_names) != 1 or names[0].count("*") != label_names[0].count("*"):
        return None

    def wildcards(name: str) -> dict[tuple[str, ...], Path]:
        pattern = re.compile("(.*)".join(map(re.escape, (folder / name).as_posix().split("*"))))
        found = {path: pattern.fullmatch(path.as_posix()) for path in matching(folder, name) if path.exists()}
        return {match.groups(): path for path, match in found.items() if match}

    features, labels = wildcards(names[0]), wildcards(label_names[0])
    alone = [path for key, path in (features | labels).items() if key not in features or key not in labels]
    return alone[0] if alone and features.keys() & labels.keys() else None
