"""Find the names of a model's classes, in a file or in the model's metadata, and the output that scores them."""

from __future__ import annotations

import ast
import codecs
import csv
import io
import json
import re
import zipfile
import zlib
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Final

from gossamer.codegen._camera.detector import detector_of
from gossamer.codegen._camera.picture import picture_of
from gossamer.codegen._formats.model_file import plain_bytes
from gossamer.codegen.ir import Graph, ModelError, Tensor, shape_text
from gossamer.words import counted

_KEYS: Final = ("names", "labels", "classes", "class_names", "id2label")  # Ultralytics and Hugging Face use these.
_COLUMNS: Final = ("display_name", "name", "label", "class")
_PASSING: Final = ("QUANTIZE", "DEQUANTIZE", "RESHAPE", "SQUEEZE")
_TITLE_LINES_MOST: Final = 10  # A table's header is looked for in this many lines.
_PACKED_BYTES_MOST: Final = 1 << 20
_FIX: Final = "write one name per line, in the order of the model's scores"


@dataclass(frozen=True)
class Classes:
    """What a model tells apart."""

    count: int
    labels: tuple[str, ...] = ()
    output: int | None = None  # The output whose last axis has the scores. A detector has none.
    threshold: float | None = None  # It is set if a single score decides between two classes.
    picture: tuple[int, int] | None = None  # The width and height of a detector's input.
    has_cells: bool = False  # The detector is FOMO.
    are_values: bool = False  # The labels name the results of a regression, of which none is the best.


def detected_classes(graph: Graph, values: str, boxes: str, where: str) -> Classes:
    """Return the classes of a detector, given the options --camera and --boxes. Raises ModelError."""
    picture = picture_of(graph, values, where)
    detector = detector_of(graph, picture, boxes, where)
    return Classes(detector.classes, picture=(picture.width, picture.height), has_cells=bool(detector.columns))


def find_classes(
    graph: Graph, model: Path | None, file: Path | None, note: Callable[[str], None], detected: Classes | None = None
) -> Classes | None:
    """Return the classes, or None if the model is not known to have any. A detector's are `detected`.

    Labels come from `file`, or else from the metadata of `model`. Raises ModelError if those of `file` do not fit.
    """
    labels = read_labels(file) if file else _in_metadata(model) if model else ()
    if labels:
        if found := _fitted(graph, labels, detected):
            return found
        shapes = " and ".join(shape_text(tensor.shape) for tensor in graph.outputs)
        has = f"the model's output is {shapes}" if detected is None else f"the detector knows {detected.count}"
        if file:
            raise ModelError(f"has {counted(len(labels), 'label')}, but {has}", str(file), _FIX)
        if len(labels) > 1:  # A single one names what a detector or a mask finds.
            note(f"the {len(labels)} labels in the model's metadata are left out, because {has}; use --labels")
    if detected is not None:
        return detected
    for number, tensor in enumerate(graph.outputs):
        if last_operator(graph, tensor) in ("SOFTMAX", "LOG_SOFTMAX") and _score_count(tensor) > 1:
            return Classes(_score_count(tensor), output=number)
    return None


def _fitted(graph: Graph, labels: tuple[str, ...], detected: Classes | None) -> Classes | None:
    count = len(labels)
    if detected is not None:
        # FOMO's labels may begin with its background, which boxes do not count.
        if detected.has_cells and count == detected.count + 1 and "background" in labels[0].lower():
            labels = labels[1:]
        return replace(detected, labels=labels) if len(labels) == detected.count else None
    for number, tensor in enumerate(graph.outputs):
        if _score_count(tensor) == count > 1:
            return Classes(count, labels, number)
    for number, tensor in enumerate(graph.outputs):
        if tensor.size == 1 and count == 2:
            return Classes(count, labels, number, 0.5 if last_operator(graph, tensor) == "LOGISTIC" else 0.0)
    return None


def _score_count(tensor: Tensor) -> int:
    return next((length for length in reversed(tensor.shape) if length > 1), 1)


def last_operator(graph: Graph, tensor: Tensor) -> str | None:
    """Return the kind of the operator that computes an output, before any conversion."""
    for operator in reversed(graph.operators):
        if tensor in operator.outputs:
            if operator.kind not in _PASSING:
                return operator.kind
            tensor = operator.input(0)
    return None


def read_labels(path: Path) -> tuple[str, ...]:
    """Read names from lines of text, from JSON, or from a CSV file with a header or one row. Raises ModelError."""
    data = plain_bytes(path, "a text file with one name per line")
    is_utf16 = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    try:
        labels = _parsed(data.decode("utf-16" if is_utf16 else "utf-8-sig"), is_table=path.suffix.lower() == ".csv")
    except UnicodeDecodeError:
        raise ModelError("is not text in UTF-8", str(path), "save it as UTF-8, with one name per line") from None
    if not labels:
        raise ModelError("holds no list of labels", str(path), _FIX)
    if "" in labels:
        raise ModelError(f"the label of class {labels.index('')} is empty", str(path), _FIX)
    return labels


def _parsed(text: str, *, is_table: bool = False) -> tuple[str, ...]:
    text = text.strip()
    if (structure := _structure(text)) is not None:
        return _of_structure(structure)
    lines = [line.strip() for line in text.splitlines()]
    if is_table and len(lines) == 1:
        return tuple(name.strip() for name in next(csv.reader(lines, delimiter=max(",;\t", key=text.count))))
    if is_table and (column := _column_of_names(lines)) is not None:
        return column
    # Teachable Machine and many others number their lines.
    numbered = [(found[1], found[2]) for line in lines if (found := re.fullmatch(r"(\d{1,6})[\s:,;]+(.+)", line))]
    numbers = sorted(int(number) for number, _ in numbered)
    if numbers == list(range(len(lines))):
        return _of_structure(dict(numbered))
    return tuple(lines)


def _column_of_names(lines: list[str]) -> tuple[str, ...] | None:
    """Read a table from its header on, or return None if no line is a header."""
    for number, line in enumerate(lines[:_TITLE_LINES_MOST]):
        rows = csv.reader(lines[number:], delimiter=max(",;\t", key=line.count))
        titles = [title.strip().lower() for title in next(rows)]
        if (column := next((titles.index(title) for title in _COLUMNS if title in titles), None)) is not None:
            return tuple(row[column].strip() if column < len(row) else "" for row in rows if "".join(row).strip())
    return None


def _structure(text: str) -> Any:
    """Read a list or dictionary in JSON or in Python's notation, or return None."""
    if text.startswith(("[", "{")):
        for read in (json.loads, ast.literal_eval):
            try:
                return read(text)
            except (ValueError, TypeError, SyntaxError, RecursionError):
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


def _in_metadata(model: Path) -> tuple[str, ...]:
    data = plain_bytes(model, "the path of a model's file")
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
    except (zipfile.BadZipFile, zlib.error, EOFError, RuntimeError, ValueError):
        pass  # Most models have no archive, and a damaged one must not stop the export.
    return ()


def _in_onnx(data: bytes) -> tuple[str, ...]:
    from gossamer.codegen._formats._onnx.metadata import properties_of  # It needs an extra.

    properties = properties_of(data)
    text = next((properties[key] for key in _KEYS if key in properties), "")
    is_one_line = "\n" not in text.strip() and _structure(text.strip()) is None
    return _parsed(text.replace(",", "\n") if is_one_line else text)
