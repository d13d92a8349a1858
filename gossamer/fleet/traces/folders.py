"""Find the recordings in a folder, and the class of each where the folder tells it."""

from __future__ import annotations

import json
import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet.traces.cells import find_class
from gossamer.fleet.traces.formats import CAPTURES, TABLES, is_imported
from gossamer.fleet.traces.plain import plain_layout
from gossamer.models.files import files_below, find_data, in_order, layouts, refuse_sensors
from gossamer.util.files import split_name
from gossamer.util.settings import read_text

_LABELS: Final = "info.labels"
_NO_TRACES: Final = (".cbor", ".dat", ".data", ".train", ".test")
_TEXTS: Final = (*CAPTURES, ".json")
_KINDS: Final = "a trace is a .csv, .tsv, .parquet, .json, .txt or .log file per board, or a folder per class"


@dataclass
class Listing:
    """Hold the recordings of a folder in order, and warnings by path.

    `classes` has the class of every file or of none. `is_by_name` tells that only the files' names suggest them.
    `spare` are files of other formats beside plain tables; one that cannot be read is taken to be no trace.
    """

    files: list[Path] = field(default_factory=list)
    classes: dict[Path, int] = field(default_factory=dict)
    is_by_name: bool = False
    spare: set[Path] = field(default_factory=set)
    notes: list[tuple[Path, str]] = field(default_factory=list)


def is_held_out(path: Path, folder: Path, classes: Sequence[str]) -> bool:
    """Tell whether the owner has set a recording in a folder aside for testing."""
    return any(_split_of(name, classes) == "test" for name in path.relative_to(folder).parts[:-1])


def _split_of(name: str, classes: Sequence[str]) -> str | None:
    return layouts.split_of(name) if name == "testing" or find_class(name, classes) is None else None


def list_recordings(folder: Path, classes: Sequence[str], pattern: str | None) -> Listing:
    """List a folder; `pattern` restricts the names of files. Raises RunError."""
    if not folder.is_dir():
        raise RunError("is a file" if folder.exists() else "does not exist", str(folder), f"name a folder: {_KINDS}")
    listing = Listing()
    try:
        listing.files = _files(folder, classes, pattern, listing)
        if not pattern:
            _review_beside_plain(folder, listing)
        inner = _folders(folder)
        parts = [part for split in ("train", "test") for part in inner if _split_of(part.name, classes) == split]
        if listing.files:
            if ignored := [one.name for one in inner if find_class(one.name, classes) is not None]:
                listing.notes.append((folder, f"has a trace per board, so {', '.join(ignored)} is not read"))
            try:
                _label_by_name(folder, classes, listing, is_sure=False)
            except RunError as error:
                if not _are_plain(listing.files):
                    raise
                listing.notes.append((folder, f"is taken to have a trace per board, as {_LABELS} is unusable: {error}"))
        elif parts and len(parts) == len(inner):
            for part in parts:
                _list_part(part, classes, pattern, listing)
        elif pattern and all(find_class(one.name, classes) is None for one in inner):
            # Each folder is the export of one board.
            listing.files = [path for one in inner for path in _files(one, classes, pattern, listing)]
        else:
            _list_classes(folder, classes, pattern, listing)
    except (OSError, EOFError) as error:
        raise RunError(f"cannot be read: {error}", str(folder)) from error
    if not listing.files:
        raise RunError(f"has no files named {pattern}" if pattern else "has no .csv files", str(folder), _KINDS)
    return listing


def _review_beside_plain(folder: Path, listing: Listing) -> None:
    """Look for files on which releases disagree; the first ones read all files named `*.csv`, and no others."""
    hidden = sorted(path for path in folder.glob("*.csv") if path not in listing.files and plain_layout(path))
    if not listing.files and not _folders(folder):
        listing.files = hidden
    else:
        listing.notes += [(path, "is not read, because its name begins with . or __") for path in hidden]
    if _are_plain(listing.files):
        listing.spare = {path for path in listing.files if path.suffix != ".csv"}


def _are_plain(files: Sequence[Path]) -> bool:
    tables = [path for path in files if path.suffix == ".csv"]
    return bool(tables) and all(map(plain_layout, tables))


def _folders(folder: Path) -> list[Path]:
    return in_order(path for path in folder.iterdir() if path.is_dir())


def _files(folder: Path, classes: Sequence[str], pattern: str | None, listing: Listing) -> list[Path]:
    """Return the recordings that are directly in a folder."""
    files = files_below(folder, 1)
    if pattern:
        named = [path for path in files if fnmatchcase(path.name.casefold(), pattern.casefold())]
        return named or [path for path in files if is_imported(path)]
    others = [path for path in files if split_name(path)[1] not in _NO_TRACES]
    has_tables = any(split_name(path)[1] in TABLES for path in others)
    # Source code and workbooks get a note beside tables. Elsewhere they must not hide the traces in deeper folders.
    candidates = [path for path in others if has_tables or split_name(path)[1] in _TEXTS]
    found = data_files(candidates, classes, listing.notes)
    return found or [path for path in files if split_name(path)[1] == ".json"]


def data_files(files: Sequence[Path], classes: Sequence[str], notes: list[tuple[Path, str]]) -> list[Path]:
    """Choose the data among a folder's files. Plain tables and serial logs are always traces. Raises RunError."""

    def is_trace(path: Path) -> object:
        return plain_layout(path) or (split_name(path)[1] in CAPTURES and not re.match("(?i)readme|licen", path.name))

    found = find_data(files, notes, is_trace)
    refuse_sensors([] if _are_plain(found) else found, "fleet.traces.files", classes)
    return found


def _below(folder: Path, classes: Sequence[str], pattern: str | None, listing: Listing) -> list[Path]:
    """Return the recordings in a folder, or else those in its folders."""
    return _files(folder, classes, pattern, listing) or [
        path for inner in _folders(folder) for path in _files(inner, classes, pattern, listing)
    ]


def _list_classes(folder: Path, classes: Sequence[str], pattern: str | None, listing: Listing) -> None:
    inner = {one: find_class(one.name, classes) for one in _folders(folder)}
    others = [one for one, place in inner.items() if place is None]
    if others and len(others) == len(inner):
        what = f"has no .csv files, and its folders ({', '.join(one.name for one in others[:8])}) are not classes"
        fix = f"name them as in fleet.classes ({', '.join(classes)}), or set fleet.traces.files if each is a board"
        raise RunError(what, str(folder), fix)
    listing.notes += [(one, "is not read, as it is not in fleet.classes") for one in others]
    for one, place in inner.items():
        if place is not None:
            found = _below(one, classes, pattern, listing)
            listing.files += found
            listing.classes |= dict.fromkeys(found, place)


def _list_part(part: Path, classes: Sequence[str], pattern: str | None, listing: Listing) -> None:
    own = Listing(notes=listing.notes)
    own.files = _files(part, classes, pattern, own)
    if own.files:
        _label_by_name(part, classes, own, is_sure=True)
    else:
        _list_classes(part, classes, pattern, own)
    listing.files += own.files
    listing.classes |= own.classes


def _label_by_name(folder: Path, classes: Sequence[str], listing: Listing, is_sure: bool) -> None:
    """Take classes from Edge Impulse's info.labels, or else from names such as `wave.01.csv`."""
    stated = stated_labels(folder)
    words = {path: stated.get(path.name, path.name.partition(".")[0]) for path in listing.files}
    found = {path: place for path, word in words.items() if (place := find_class(word, classes)) is not None}
    listing.is_by_name = not (is_sure or stated)
    if listing.is_by_name:
        is_sorted = len(set(found.values())) > 1 and not any(word.isdecimal() for word in words.values())
        is_export = all(split_name(path)[0] != word for path, word in words.items())
        if not is_sorted or (len(found) < len(words) and not is_export):
            return
    if not found:
        what = f"has recordings of {', '.join(sorted(set(words.values()))[:8])}"
        raise RunError(what, str(folder), f"allowed the names in fleet.classes: {', '.join(classes)}")
    listing.classes = found


def stated_labels(folder: Path) -> dict[str, str]:
    """Return the labels that an info.labels file states, by file name. Raises RunError, OSError."""
    info = next((path for path in (folder / _LABELS, folder.parent / _LABELS) if path.is_file()), None)
    if info is None:
        return {}
    try:
        labels = {info.parent / entry["path"]: entry["label"] for entry in json.loads(read_text(info))["files"]}
        labels = {path: label for path, label in labels.items() if path.parent == folder}
        if several := next((path for path, label in labels.items() if label["type"] == "multi-label"), None):
            fix = "split it into samples of one label, or save it as CSV with the columns label and truth"
            raise RunError("has several labels", str(several), fix)
        return {path.name: str(label.get("label", "")) for path, label in labels.items()}
    except (ValueError, KeyError, TypeError, AttributeError, RecursionError) as error:
        raise RunError(f"cannot be read: {error!r}", str(info), "export it again, or remove it") from error
