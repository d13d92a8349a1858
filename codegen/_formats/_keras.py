"""Read a saved Keras model, which TensorFlow converts to a float32 .tflite model."""

from __future__ import annotations

from functools import cache
from pathlib import Path
from typing import Final

from gossamer.codegen._formats._reader import Reader
from gossamer.codegen.ir import ModelError


@cache
def _converted(path: Path, changed_ns: int) -> bytes:
    """Convert a model, once for each state of its file. Raises ModelError; GossamerError without TensorFlow."""
    from gossamer.models import ConversionError, convert

    try:
        return convert(path)
    except ConversionError as error:
        raise ModelError(error.what, error.where, error.mend) from error


READER: Final = Reader(lambda _, path: _converted(path.resolve(), path.stat().st_mtime_ns), (".h5", ".keras"))
