"""Find the data files in a folder, among all that apps and toolchains put beside them."""

from __future__ import annotations

import os
import re
import zlib
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path, PurePath
from typing import Final

from gossamer.errors import RunError
from gossamer.experiment import WORKBOOK_FIX, WORKBOOKS, is_table_name
from gossamer.models.files.bytes import open_unpacked
from gossamer.models.files.csv import first_cells
from gossamer.models.files.meaning.evidence import READINGS_MIN
from gossamer.models.files.meaning.layouts import PROSE_NAME
from gossamer.models.files.sheet import LOOKED_AT, is_numeric
from gossamer.system import quoted
from gossamer.util.files import split_name

_SOURCES: Final = (".h", ".hpp", ".c", ".cc", ".cpp")
_START_BYTES: Final = 1 << 16
_RECORDING_ROWS: Final = 50  # A single file with so many rows of mere numbers may be a recording.
_METADATA_SHARE: Final = 0.2  # A table with more numbers than this share of the data's is no mere metadata.
# The kinds of files in the order of preference, each as the reason for passing it over.
_TABLE, _TEXT, _ARRAYS, _SOURCE, _WORKBOOK = _KINDS = (
    "there is a .csv file of the same name",
    "the folder has tables; if it is data, rename it to .csv",
    "it is source code; if it holds your samples, name only such files",
    "it is source code",
    f"it is a workbook; {WORKBOOK_FIX}",
)
_SENSOR: Final = re.compile(
    r"(?i)(?<![a-z])(?:linear ?|total|watch)?(?:acc|accel|acceler(?:ation|ometer)|gyro?|gyroscope|mag|magnetometer"
    r"|magnetic|gravity|orientation|barometer|compass|location|microphone|wristmotion)(?:uncalibrated)?(?![a-z])"
)
_SURELY_SENSOR: Final = re.compile("meter|gyroscope|linear")  # The other words may also name classes or persons.


def in_order(paths: Iterable[Path]) -> list[Path]:
    """Sort by name, and numbers in names by value: 2.csv comes before 10.csv. Hidden files are left out."""

    def key(path: Path) -> tuple[str, str]:
        return re.sub(r"[0-9]+", lambda digits: digits[0].zfill(24), path.name), path.name

    return sorted((path for path in paths if not path.name.startswith((".", "__"))), key=key)


def without_projects(paths: Sequence[Path]) -> Sequence[Path]:
    """Leave out the folders of fleets, which hold copies of their data, unless there is nothing else."""
    return [path for path in paths if not (path / "fleet.toml").is_file()] or paths


def files_below(folder: Path, depth: int) -> list[Path]:
    """Return the files of so many levels of folders. Raises OSError."""
    entries = without_projects(in_order(folder.iterdir())) if depth else []
    found = (files_below(entry, depth - 1) if entry.is_dir() else [entry] for entry in entries)
    return [file for files in found for file in files if file.is_file()]


def find_data(
    files: Iterable[Path], notes: list[tuple[Path, str]], is_data: Callable[[Path], object], are_named: bool = False
) -> list[Path]:
    """Choose a folder's tables, or else its text files, or else its C arrays. Raises RunError, OSError.

    `notes` gets the reason for each file that is passed over. Those for which `is_data` holds are taken on trust.
    Files that the user has named, perhaps with a wildcard, can be tables whatever their extension.
    """
    kinds = {file: kind for file in files if (kind := _kind(file, is_data, are_named))}
    unread = {file: why for file, why in _without_data(kinds) if not is_data(file)}
    best = min((kind for file, kind in kinds.items() if file not in unread), key=_KINDS.index, default=_SOURCE)
    if best == _WORKBOOK:
        raise RunError("is a workbook", str(next(file for file in kinds if kinds[file] == best)), WORKBOOK_FIX)
    for file, kind in kinds.items():
        copy = file.with_name(f"{split_name(file)[0]}.csv")
        if kind != best or (not are_named and copy != file and copy in kinds and copy not in unread):
            unread.setdefault(file, kind)
    if not (found := [file for file in kinds if file not in unread]):
        return list(kinds)[:1]  # Its reader says what is wrong with it.
    notes += [(file, f"is not read, because {why}") for file, why in unread.items()]
    return found


def _start(file: Path) -> bytes | None:
    """Return a file's first bytes without those that UTF-16 adds, or None if they cannot be read."""
    try:
        with open_unpacked(file) as stream:
            return stream.read(_START_BYTES).replace(b"\0", b"")
    except EOFError, OSError, zlib.error:
        return None


def _kind(file: Path, is_data: Callable[[Path], object], is_named: bool) -> str | None:
    suffix = split_name(file)[1]
    if suffix == ".json":  # Only Edge Impulse's recordings count.
        return _TABLE if re.search(rb'"payload"|"interval_ms"|\A\Z', (_start(file) or b"")[:4096]) else None
    if suffix in _SOURCES:
        return _ARRAYS if re.search(rb"\]\s*\[.*\][\w\s]*=", _start(file) or b"") else _SOURCE
    if suffix == ".cbor" or is_table_name(file.name) or (is_named and suffix not in WORKBOOKS):
        return _TABLE
    if is_table_name(file.name, may_be_vague=True) and (is_data(file) or not PROSE_NAME.search(file.name)):
        return _TEXT
    return _WORKBOOK if suffix in WORKBOOKS else None


def _without_data(kinds: dict[Path, str]) -> Iterator[tuple[Path, str]]:
    """Yield the files without rows, and those whose few numbers stand in other columns than the data's."""
    alike = defaultdict(list)  # Files that begin alike are judged together.
    for file, kind in kinds.items():
        if kind in (_TABLE, _TEXT) and (start := _start(file)) is not None:
            lines = start.lstrip(b"\xef\xbb\xbf\xff\xfe").strip().splitlines()
            is_text = split_name(file)[1] not in (".parquet", ".json", ".cbor")
            if not lines or (is_text and len(lines) == 1 and len(start) < _START_BYTES // 2):
                yield file, "it has no rows"
            elif is_text:
                alike[re.sub(rb"[-+.\d]+", b"0", lines[0])].append(file)
    tables = []
    for files in alike.values() if len(alike) > 1 or _ARRAYS in kinds.values() else ():
        head = first_cells(max(files, key=os.path.getsize))
        columns = {name: is_numeric(cells) for name, cells in head.items()}
        if columns and not any(columns.values()):
            yield from ((file, "it has no column of numbers") for file in files)
        elif columns:
            weight = sum(map(os.path.getsize, files)) * sum(columns.values()) / len(columns)
            tables.append((weight, columns, max(map(len, head.values())), files))
    total, usual, _, data = max(tables, key=lambda table: table[0], default=(0, {}, 0, []))
    for weight, columns, rows, files in tables:
        is_renamed = [*columns.values()] == [*usual.values()] and kinds[files[0]] == kinds[data[0]]
        is_other = 2 * len(columns.items() & usual.items()) <= len(columns) and not is_renamed
        are_recordings = all(columns.values()) and rows >= (READINGS_MIN if len(files) > 1 else _RECORDING_ROWS)
        if is_other and not are_recordings and rows < LOOKED_AT and weight <= _METADATA_SHARE * total:
            yield from ((file, "it is short and has other columns than the data, as metadata do") for file in files)


def refuse_sensors(files: Sequence[PurePath], option: str | None = None, classes: Iterable[str] = ()) -> None:
    """Raise RunError if files hold different sensors, as a phone's do. The names of known `classes` are no sensors.

    `option` takes a pattern for files' names.
    """
    stated = {word.casefold() for name in classes for word in _SENSOR.findall(name)}
    common = len(os.path.commonprefix([file.parts[:-1] for file in files]))
    sensors = defaultdict(list)
    for file in files:
        if words := [word for word in _SENSOR.findall("/".join(file.parts[common:])) if word.casefold() not in stated]:
            sensors[words[-1].casefold()].append((words[-1], file))
    first = min(sensors, key=lambda word: (not word.startswith("acc"), word), default="")
    are_all_motion = sum(map(len, sensors.values())) == len(files) and first.startswith("acc")
    if len(sensors) > 1 and (are_all_motion or any(map(_SURELY_SENSOR.search, sensors))):
        word, file = sensors[first][0]
        parts = zip(*(own.parts for _, own in sensors[first]), strict=False)
        pattern = [own[0] if len(set(own)) == 1 else f"*{word}*" if word in own[0] else "*" for own in parts]
        what = f"is one of several sensors ({', '.join(own[0][0] for own in sensors.values())}), which are not joined"
        example = f'{option} = "{pattern[-1]}"' if option else quoted(PurePath(*pattern).as_posix())
        raise RunError(what, str(file), f"choose the files of one sensor, such as {example}")
