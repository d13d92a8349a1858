"""Read the names of classes from a file, or from a model's metadata.

If the lines are numbered from 0, or a table has an index column that counts from 0 or 1, the numbers decide the order.
If the indices rise but have gaps, the order of the rows counts. Any other index column is refused.
"""

from __future__ import annotations

import ast
import csv
import io
import json
import re
import zipfile
import zlib
from collections.abc import Callable, Mapping, Sequence
from itertools import zip_longest
from pathlib import Path
from typing import Any, Final

from gossamer.codegen.formats import c_array
from gossamer.codegen.formats.model_file import find_reader, plain_bytes
from gossamer.codegen.ir import ModelError
from gossamer.util.decoding import SAVE_AS_UTF8, decode_text

_KEYS: Final = ("names", "labels", "classes", "class_names", "id2label")  # Ultralytics and Hugging Face use these.
# Titles of columns are compared in lower case and without separators. Earlier ones are preferred.
_NAME_TITLES: Final = ("displayname", "name", "label", "class", "classname", "labelname", "category", "categoryname")
_INDEX_TITLE: Final = re.compile(r"(class|label|category|output|target)?(index|idx|id|number|num|no|nr)?|#")
_NUMBER: Final = r"\d{1,9}"
_TITLE_LINES_MOST: Final = 10  # A table's header is looked for in this many lines.
_PACKED_BYTES_MOST: Final = 1 << 20
ONE_PER_LINE: Final = "write one name per line, in the order of the model's scores"


def read_labels(path: Path, note: Callable[[str], None] | None = None) -> tuple[str, ...]:
    """Read names from lines of text, from JSON, or from a CSV file with a header or one row. Raises ModelError."""
    data = plain_bytes(path, "a text file with one name per line")
    try:
        labels = _parsed(decode_text(data, note), is_table=path.suffix.lower() in (".csv", ".tsv"))
    except UnicodeError as error:
        raise ModelError(str(error), str(path), f"{SAVE_AS_UTF8}, with one name per line") from None
    except (ValueError, csv.Error) as error:
        raise ModelError(str(error), str(path), "number the lines from 0 in one column, as in 0,NAME") from None
    if not labels:
        raise ModelError("holds no list of labels", str(path), ONE_PER_LINE)
    if "" in labels:
        raise ModelError(f"the label of class {labels.index('')} is empty", str(path), ONE_PER_LINE)
    return labels


def _parsed(text: str, *, is_table: bool = False) -> tuple[str, ...]:
    rows = text.splitlines()  # A tab at the start of a row stands for an empty cell.
    text = text.strip()
    if (structure := _structure(text)) is not None:
        return _of_structure(structure)
    lines = [line.strip() for line in text.splitlines()]
    if is_table and len(lines) == 1:
        return tuple(name.strip() for name in next(csv.reader(lines, delimiter=max(",;\t", key=text.count))))
    return _table_with_header(rows, is_table=is_table) or _numbered_lines(lines) or tuple(lines)


def _table_with_header(lines: list[str], *, is_table: bool) -> tuple[str, ...]:
    """Read a table from its header on, or return nothing if no line is a header. Raises ValueError."""
    for number, line in enumerate(lines[:_TITLE_LINES_MOST]):
        if not line.strip():
            continue
        columns = _columns(lines[number:])
        titled = {re.sub(r"[\s_.:()-]", "", title.lower()): cells for title, *cells in reversed(columns) if any(cells)}
        numbers = {title: found for title, cells in titled.items() if (found := _numbers(cells))}
        texts = [title for title in titled if title not in numbers]
        known: list[str] = [title for title in _NAME_TITLES if title in titled]
        names: list[str] = [title for title in known if title in texts]
        is_header = number == 0 and bool(numbers and texts) and not any(title.isdecimal() for title in numbers)
        if not names and is_header and len(texts) == 1:
            names = texts
        if (names := names or known) and (is_table or is_header):
            numbers.pop(names[0], None)
            return _sorted_by(_index_column(numbers, list(titled)[-1]), titled[names[0]])
    return ()


def _index_column(columns: Mapping[str, list[int]], leftmost: str) -> list[int]:
    """Choose the column that numbers the classes, or none if the rows' order counts. Raises ValueError."""
    indices = {title: cells for title, cells in columns.items() if title and _INDEX_TITLE.fullmatch(title)}
    # pandas writes the rows' numbers without a title, so any other column is preferred.
    others = {title: cells for title, cells in columns.items() if title and _counts_from(0, cells)}
    untitled = {title: cells for title, cells in columns.items() if not title}
    leading = {title: cells for title, cells in columns.items() if title == leftmost}  # in any language
    for candidates in (indices, others, untitled, leading):
        for first in (0, 1):
            counting = {title: cells for title, cells in candidates.items() if _counts_from(first, cells)}
            if len({tuple(cells) for cells in counting.values()}) > 1:
                raise ValueError(f"the columns {' and '.join(sorted(counting))} number the classes differently")
            if counting:
                return next(iter(counting.values()))
        for title, cells in indices.items():
            if cells != sorted(set(cells)):  # Rising numbers with gaps are those of a data set, such as COCO's.
                raise ValueError(f"the column {title} does not hold each number from 0 to {len(cells) - 1} once")
    return []


def _numbered_lines(lines: list[str]) -> tuple[str, ...]:
    """Read lines that each have a number, as Teachable Machine's do, or return nothing. Raises ValueError."""
    columns = _columns(lines)
    if len(columns) == 2:
        for cells, names in (columns, columns[::-1]):
            numbers = _numbers(cells)
            if numbers and (_counts_from(0, numbers) or (_counts_from(1, numbers) and len(set(names)) == len(names))):
                return _sorted_by(numbers, names)
    leading = [found for line in lines if (found := re.fullmatch(rf"({_NUMBER})[.)]?[\s:,;=]+(.+)", line))]
    if len(leading) == len(lines):
        numbers = [int(found[1]) for found in leading]
        if _counts_from(0, numbers):
            return _sorted_by(numbers, [found[2] for found in leading])
        if _counts_from(1, numbers) and numbers != sorted(numbers):
            raise ValueError("its numbers begin at 1 and are out of order, so the order of the classes is unclear")
    # If the names repeat, as in "Class 0" and "Class 1", the numbers belong to them.
    matches = (re.fullmatch(rf"(.*[^\s:=])[\s:=]+({_NUMBER})", line) for line in lines)
    trailing = {found[1]: int(found[2]) for found in matches if found}
    if len(trailing) == len(lines) and _counts_from(0, list(trailing.values())):
        return _sorted_by(list(trailing.values()), list(trailing))
    return ()


def _columns(lines: list[str]) -> list[tuple[str, ...]]:
    rows = csv.reader(lines, delimiter=max(",;\t", key="".join(lines[:1]).count), skipinitialspace=True)
    return list(zip_longest(*([cell.strip() for cell in row] for row in rows if "".join(row).strip()), fillvalue=""))


def _numbers(cells: Sequence[str]) -> list[int]:
    """Return the cells as whole numbers, or nothing if one is no such number."""
    return (
        [int(float(cell)) for cell in cells] if all(re.fullmatch(rf"{_NUMBER}(\.0)?", cell) for cell in cells) else []
    )


def _counts_from(first: int, numbers: Sequence[int]) -> bool:
    return sorted(numbers) == list(range(first, first + len(numbers)))


def _sorted_by(numbers: Sequence[int], names: Sequence[str]) -> tuple[str, ...]:
    return tuple(name for _, name in sorted(zip(numbers or range(len(names)), names, strict=True)))


def _structure(text: str) -> Any:
    """Read a list or dictionary in JSON or in Python's notation, or return None."""
    if text.startswith(("[", "{")):
        for read in (json.loads, ast.literal_eval):
            try:
                return read(text)
            except ValueError, TypeError, SyntaxError, RecursionError:
                continue
    return None


def _of_structure(value: Any) -> tuple[str, ...]:
    if isinstance(value, Mapping):
        for key in _KEYS:
            if isinstance(value.get(key), Mapping | list):
                return _of_structure(value[key])
        places = [str(number) for number in range(len(value))]
        by_key = {str(key): label for key, label in value.items()}
        by_value = {str(number): label for label, number in value.items()}  # This is PyTorch's class_to_idx.
        by_place = next((found for found in (by_key, by_value) if found.keys() == set(places)), None)
        value = [by_place[place] for place in places] if by_place else ()
    is_flat = isinstance(value, Sequence) and all(isinstance(label, str | int) for label in value)
    return tuple(str(label).strip() for label in value) if is_flat else ()


def labels_in_metadata(model: Path) -> tuple[str, ...]:
    """Return the labels that a model's file holds, if any."""
    data = plain_bytes(model, "the path of a model's file")
    if find_reader(model, data) is c_array.READER and isinstance(array := c_array.READER.read(data, model), bytes):
        data = array
    if data[4:8] == b"TFL3":
        return _in_packed_files(data)
    return _in_onnx(data) if data.startswith(b"\x08") else ()  # An ONNX file begins with its version.


def _in_packed_files(data: bytes) -> tuple[str, ...]:
    """Read the zip archive that TensorFlow Lite's metadata appends to a model."""
    try:
        with zipfile.ZipFile(io.BytesIO(data)) as archive:
            for entry in archive.infolist():
                if entry.file_size <= _PACKED_BYTES_MOST and re.search("label|class|meta", entry.filename.lower()):
                    text = archive.read(entry).decode("utf-8-sig")
                    if labels := _parsed(text, is_table=entry.filename.endswith(".csv")):
                        return labels
    except zipfile.BadZipFile, zlib.error, EOFError, RuntimeError, ValueError, csv.Error:
        pass  # Most models have no archive, and a damaged one must not stop the export.
    return ()


def _in_onnx(data: bytes) -> tuple[str, ...]:
    from gossamer.codegen.formats.onnx.metadata import properties_of  # It needs an extra.

    properties = properties_of(data)
    text = next((properties[key] for key in _KEYS if key in properties), "")
    is_one_line = "\n" not in text.strip() and _structure(text.strip()) is None
    try:
        return _parsed(text.replace(",", "\n") if is_one_line else text)
    except ValueError, csv.Error:
        return ()
