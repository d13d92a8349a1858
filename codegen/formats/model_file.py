"""Open a model file, and hand it to the reader of its format."""

from __future__ import annotations

import hashlib
from dataclasses import replace
from pathlib import Path
from typing import Final

from gossamer.codegen.formats import c_array, keras, onnx, pytorch, schema
from gossamer.codegen.formats.downloads import refuse_download
from gossamer.codegen.formats.fixed import Fixed
from gossamer.codegen.formats.reader import Reader
from gossamer.codegen.formats.write import write
from gossamer.codegen.ir import Graph, ModelError, OperatorError

_FILE_BYTES_MOST: Final = 1 << 26
_POINTER: Final = b"version https://git-lfs.github.com/spec/"
_TFLITE: Final = Reader(lambda data, _: data, (".tflite",), lambda data: data[4:8] == schema.IDENTIFIER)

READERS: Final = [
    _TFLITE,
    c_array.READER,
    keras.READER,
    onnx.READER,
    pytorch.READER,
]


def load(path: Path, fixed: Fixed | None = None, *, is_for_cut: bool = False) -> Graph | bytes:
    """Return what a file's reader makes of it: a graph, or the bytes of a .tflite model.

    A graph has the `fixed` inputs built in, and bytes do not. A file that no reader claims counts as a .tflite file.
    Raises ModelError; GossamerError if the format needs a package that is not installed.
    """
    refuse_download(path)
    data = plain_bytes(path, "the path of a model's file")
    reader = find_reader(path, data) or _TFLITE
    model: Graph | bytes
    try:
        if is_for_cut and reader.read_for_cut:
            model = reader.read_for_cut(data, path, fixed)
        else:
            model = reader.read_fixed(data, path, fixed) if fixed and reader.read_fixed else reader.read(data, path)
    except OperatorError as refused:
        raise ModelError.of(refused, str(path)) from None
    if not isinstance(model, Graph):
        return model
    graph = fixed.applied_to(model) if fixed and not reader.read_fixed else model
    return replace(graph, sha256=hashlib.sha256(data).hexdigest())


def find_reader(path: Path, data: bytes) -> Reader | None:
    """Return the reader for a file: by its bytes, or else by its suffix."""
    named = [reader for reader in READERS if path.suffix.lower() in reader.suffixes]
    recognizing = (reader for reader in (*named, *READERS) if reader.recognizes is not None and reader.recognizes(data))
    return next(recognizing, named[0] if named else None)


def model_bytes(path: Path) -> bytes:
    """Return a model of any format as a .tflite file, which TensorFlow Lite Micro can run. Raises as `load`."""
    model = load(path)
    return write(model) if isinstance(model, Graph) else model


def plain_bytes(path: Path, wanted: str) -> bytes:
    """Return the bytes of a model's file. Raises ModelError: it is not there, too large, or stands for another."""
    try:
        if not path.is_file():
            what = "this is not a file" if path.exists() else "no such file"
            raise ModelError(what, str(path), f"give {wanted}")
        if path.stat().st_size > _FILE_BYTES_MOST:
            raise ModelError(
                f"more than {_FILE_BYTES_MOST >> 20} MiB", str(path), "no microcontroller holds this model"
            )
        data = path.read_bytes()
    except OSError as error:
        raise ModelError(f"cannot be read: {error.strerror}", str(path), "check its permissions") from None
    if data.startswith(_POINTER):
        raise ModelError("this is a Git LFS pointer, not the model", str(path), "fetch the model with `git lfs pull`")
    return data
