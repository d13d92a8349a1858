"""Read a .tflite model that a C or C++ source holds as an array of bytes, as `xxd -i` writes it."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Final

from gossamer.codegen.formats import schema
from gossamer.codegen.formats.reader import Reader
from gossamer.codegen.ir import ModelError

_NO_DATA: Final = re.compile(rb"(?://|#)[^\n]*|/\*.*?(?:\*/|\Z)", re.DOTALL)  # comments, and the preprocessor's lines
_ARRAYS: Final = re.compile(rb"\{([\s0-9a-fA-FxX,]+)\}")
_IDENTIFIER: Final = re.compile(rb"\{(\s*0x\w\w?,){4}\s*0x54,\s*0x46,\s*0x4c,\s*0x33", re.IGNORECASE)  # It spells TFL3.
WITHOUT_EON: Final = (
    "deploy the project as a C++ library without the EON Compiler (choose TensorFlow Lite), "
    "and give the file in its folder tflite-model that holds the model's bytes"
)
_HEAD_BYTES: Final = 1 << 13  # This leaves room for a licence before the array.


def _in_source(text: bytes, path: Path) -> bytes:
    """Return the one array that is a model."""
    arrays = (_values(found[1]) for found in _ARRAYS.finditer(_NO_DATA.sub(b" ", text)))
    models = [data for data in arrays if data[4:8] == schema.IDENTIFIER]
    if not models:
        _explain_absence(text, path)
    if len(models) != 1:
        what = f"{len(models)} arrays in it are .tflite models" if models else "no array in it is a .tflite model"
        raise ModelError(what, str(path), "give the .tflite file, or a source with the bytes of one model")
    return models[0]


def _explain_absence(text: bytes, path: Path) -> None:
    """Raise ModelError with specific advice if a source without a model is of a known kind."""
    if included := re.search(rb'INCBIN\(\s*\w+\s*,\s*"([ -~]{1,200}\.tflite)"', text):
        raise ModelError("it only includes the model's file", str(path), f"give {included[1].decode()}")
    if b"edge-impulse-sdk/" in text and re.search(rb"TfLiteStatus\s+\w+_invoke\s*\(", text):
        what = "this is code from Edge Impulse's EON Compiler, which holds no .tflite model"
        raise ModelError(what, str(path), WITHOUT_EON)
    if re.search(rb"extern\s+const\s+(unsigned char|uint8_t)\s+\w+\s*\[", text):
        what = "no array in it is a .tflite model, but it declares one that is defined elsewhere"
        raise ModelError(what, str(path), "give the .c, .cc or .cpp file with the bytes")
    if b"edge-impulse-sdk/" in text or b"EI_CLASSIFIER_" in text:
        raise ModelError("this file of an Edge Impulse library holds no model", str(path), WITHOUT_EON)


def _values(array: bytes) -> bytes:
    """Return the numbers of an initialiser as bytes; nothing if one is no byte."""
    try:
        return bytes(int(number, 0) for number in array.strip().removesuffix(b",").split(b","))
    except ValueError:
        return b""


READER: Final = Reader(
    _in_source, (".c", ".cc", ".cpp", ".h", ".hpp"), lambda data: _IDENTIFIER.search(data, 0, _HEAD_BYTES) is not None
)
