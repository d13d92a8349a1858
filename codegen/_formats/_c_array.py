"""Read a .tflite model that a C or C++ source holds as an array of bytes, as `xxd -i` writes it."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Final

from gossamer.codegen._formats import _schema
from gossamer.codegen._formats._reader import Reader
from gossamer.codegen.ir import ModelError

_NO_DATA: Final = re.compile(rb"(?://|#)[^\n]*|/\*.*?(?:\*/|\Z)", re.DOTALL)  # comments, and the preprocessor's lines
_ARRAYS: Final = re.compile(rb"\{([\s0-9a-fA-FxX,]+)\}")
_IDENTIFIER: Final = re.compile(rb"\{(\s*0x\w\w?,){4}\s*0x54,\s*0x46,\s*0x4c,\s*0x33", re.IGNORECASE)  # It spells TFL3.
_HEAD_BYTES: Final = 1 << 13  # This leaves room for a licence before the array.


def _in_source(text: bytes, path: Path) -> bytes:
    """Return the one array that is a model."""
    arrays = (_values(found[1]) for found in _ARRAYS.finditer(_NO_DATA.sub(b" ", text)))
    models = [data for data in arrays if data[4:8] == _schema.IDENTIFIER]
    if len(models) != 1:
        what = f"{len(models)} arrays in it are .tflite models" if models else "no array in it is a .tflite model"
        raise ModelError(what, str(path), "give the .tflite file, or a source with the bytes of one model")
    return models[0]


def _values(array: bytes) -> bytes:
    """Return the numbers of an initialiser as bytes; nothing if one is no byte."""
    try:
        return bytes(int(number, 0) for number in array.strip().removesuffix(b",").split(b","))
    except ValueError:
        return b""


READER: Final = Reader(
    _in_source, (".c", ".cc", ".cpp", ".h", ".hpp"), lambda data: _IDENTIFIER.search(data, 0, _HEAD_BYTES) is not None
)
