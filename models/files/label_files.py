"""Join a table of features with the labels that another file has for its rows."""

from __future__ import annotations

import csv
import io
from dataclasses import replace
from pathlib import Path

import numpy as np

from gossamer.experiment import DataSection
from gossamer.models.files.findings import Findings, UnreadableError
from gossamer.models.files.numerals import MISSING, Mark, is_number, marks, number
from gossamer.models.files.raw import NAMELESS, Labels, Raw, find_column, label_names, meant
from gossamer.models.files.sheet import find_sheet
from gossamer.models.files.text import find_text


def with_label_file(raw: Raw, content: bytes, path: str, data: DataSection, findings: Findings, labels: Labels) -> Raw:
    """Add the labels of a file with one column, or the targets of one with several. Raises: UnreadableError."""
    features_path, findings.where = findings.where, path
    columns = _columns(content, len(raw.x), Path(features_path).name, data, findings)
    if labels is Labels.CLASSES and len(columns) == 1:
        [words] = columns.values()
        raw = replace(raw, y=[None if word.lower() in MISSING else word for word in words])
    elif labels is not Labels.UNUSED:
        proven, _ = marks((cell for cells in columns.values() for cell in cells), at_first_proof=True)
        found: Mark = "," if "," in proven else "."
        mark = found if data.decimal == "auto" else data.decimal
        targets = {}
        for name, cells in columns.items():
            values = {cell: number(cell, mark) for cell in dict.fromkeys(cells)}
            if wrong := [cell for cell, value in values.items() if value is None]:
                mend = f"write numbers, or name the column with the labels {findings.remedies.label_place}"
                findings.say(f"column {name!r} has {wrong[0]!r}, which is not a number", mend)
                raise UnreadableError
            targets[name] = np.array([values[cell] for cell in cells], np.float64)
        raw = replace(raw, targets=targets)
    findings.where = features_path
    return raw


def _columns(content: bytes, count: int, partner: str, data: DataSection, findings: Findings) -> dict[str, list[str]]:
    """Return the cells of the columns that hold labels, `count` of each."""
    asked = label_names(data)
    try:
        sheet = find_sheet(find_text(lambda: io.BytesIO(content), findings), frozenset(map(str.casefold, asked)))
        # A word above words may be a name or a label, and rows may equal it. Only their number tells.
        names = sheet.names
        rows = [cells for _, cells in replace(sheet, header=[]).rows()]
    except csv.Error as error:
        findings.say(f"{error}", 'close every quote, and write a quote in a cell as ""')
        raise UnreadableError from error
    is_like_row = sheet.header in rows or (bool(sheet.header) and all(map(is_number, sheet.header)))
    if len(rows) + 1 == count and is_like_row:
        rows, names = [sheet.header, *rows], tuple(str(place + 1) for place in range(len(names)))
    if len(rows) != count:
        what = f"has {len(rows):,} rows of labels, but {partner} has {count:,} rows of features"
        findings.say(what, "give both files the same rows in the same order")
        raise UnreadableError
    if any(len(cells) != len(names) for cells in rows):
        findings.say(f"has rows with other than {len(names)} cells", "write a cell for each column")
        raise UnreadableError
    chosen = [find_column(name, names) for name in asked]
    if findings.is_new_project and chosen == [None] and asked[0].isdecimal() and 0 < int(asked[0]) <= len(names):
        chosen = [names[int(asked[0]) - 1]]
    if None in chosen and asked != ("label",):
        missing = asked[chosen.index(None)]  # ty: ignore[invalid-argument-type]
        findings.say_missing(missing, "label", meant(missing, names))
        raise UnreadableError
    used = [name for name in chosen if name] or [name for name in names if not NAMELESS.fullmatch(name)] or names
    places = {name: names.index(name) for name in used}
    return {name: [cells[place].strip() for cells in rows] for name, place in places.items()}
