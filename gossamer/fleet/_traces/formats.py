"""Open a recording as a table, whatever its format."""

from __future__ import annotations

import gzip
import json
import zlib
from collections.abc import Container, Iterator
from pathlib import Path, PurePath
from typing import Any, Final

import numpy as np

from gossamer.errors import RunError
from gossamer.fleet._traces.history import open_history
from gossamer.fleet._traces.logs import log_table
from gossamer.models.files import (
    BLOCK_ROWS,
    Block,
    Findings,
    Table,
    find_sheet,
    find_text,
    open_unpacked,
    parquet_table,
    sheet_table,
)

TABLES: Final = (".csv", ".tsv", ".parquet")
CAPTURES: Final = (".txt", ".log")
IMPORTED: Final = (
    "# Written by `gossamer fleet traces`: in counts and at the fleet's rate, so [fleet.traces] does not apply.\n"
)
_JSON_BYTES_MAX: Final = 64 << 20  # JSON is parsed whole
_EXPORT: Final = "JSON must be in Edge Impulse's data acquisition format; from other tools export CSV"


def split_name(path: PurePath) -> tuple[str, str]:
    """Return a file's name without its extensions, and its format: ("0", ".csv") for `0.CSV.gz`."""
    plain = path.with_suffix("") if path.suffix.lower() == ".gz" else path
    return plain.stem, plain.suffix.lower()


def is_edge_impulse(path: Path) -> bool:
    """Tell whether a JSON file begins as a recording of Edge Impulse does. Raises OSError."""
    try:
        with open_unpacked(path) as stream:
            head = stream.read(4096).replace(b"\0", b"")
    except (EOFError, gzip.BadGzipFile, zlib.error):
        return True  # reading it as a table gives the message
    return b'"payload"' in head or b'"interval_ms"' in head


def is_imported(path: Path) -> bool:
    """Tell whether a file is a table that `fleet traces` wrote."""
    try:
        with path.open("rb") as stream:
            return stream.readline(len(IMPORTED) + 1).rstrip() == IMPORTED.rstrip().encode()
    except OSError:
        return False  # reading it as a table gives the message


def open_table(path: Path, wanted: frozenset[str], findings: Findings, classes: Container[str] = ()) -> Table:
    """Open a file; `wanted` are names that mark a header. Raises RunError, UnreadableError, and what reading raises."""
    kind = split_name(path)[1]
    if kind == ".parquet":
        return parquet_table(path, findings)
    if kind == ".json":
        return _edge_impulse(path)
    text = find_text(lambda: open_unpacked(path), findings, is_noisy=kind == ".log")
    if export := open_history(text, findings):
        return export
    if log := log_table(text, wanted, findings, kind in CAPTURES):
        return log
    sheet = find_sheet(text, wanted)
    for note in sheet.notes:
        if sheet.header or "column names" not in note:  # loggers often write no names, and errors list the columns
            findings.note(note)
    return sheet_table(sheet, findings, classes)


def _edge_impulse(path: Path) -> Table:
    """Open a JSON file with `payload.interval_ms`, `payload.sensors` and `payload.values`."""
    with open_unpacked(path) as stream:
        content = stream.read(_JSON_BYTES_MAX + 1)
    if len(content) > _JSON_BYTES_MAX:
        raise RunError(f"has over {_JSON_BYTES_MAX >> 20} MiB of JSON", str(path), "save it as CSV, which has no limit")
    try:
        whole: Any = json.loads(content)
        payload = whole.get("payload", whole)
        names = tuple(str(sensor["name"]) for sensor in payload["sensors"])
        units = tuple(str(sensor.get("units", "")).replace("N/A", "") for sensor in payload["sensors"])
        values = np.array(payload["values"], np.float64).reshape(len(payload["values"]), len(names))
        times_us = (np.arange(len(values)) * (1000 * float(payload["interval_ms"]))).astype(np.float64)
    except KeyError as error:
        raise RunError(f"has no {error}", str(path), _EXPORT) from error
    except (ValueError, TypeError, AttributeError, RecursionError) as error:
        raise RunError(f"cannot be read: {error}", str(path), _EXPORT) from error

    def blocks() -> Iterator[Block]:
        for first in range(0, len(values), BLOCK_ROWS):
            own = slice(first, first + BLOCK_ROWS)
            yield Block(range(1, len(values) + 1)[own], [times_us[own], *values[own].T])

    return Table(("time", *names), blocks, units=("us", *units))
