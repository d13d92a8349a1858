"""Define what a model format provides. `model_file.READERS` lists the formats."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from gossamer.codegen.formats.fixed import Fixed
from gossamer.codegen.ir import Graph


@dataclass(frozen=True)
class Reader:
    """Read one format of model files.

    `read` gets the file's bytes and its path. It returns a `Graph` whose operators are in an order that can run, and
    whose tensors have shapes and distinct names. A format that wraps or converts to a .tflite model returns the bytes
    of that model instead. It raises ModelError, or OperatorError for a single operator. It imports optional packages
    only when it is called.

    A file goes to a reader that `recognizes` it by its first 64 bytes or more, or else to the reader that lists its
    suffix. A format whose shapes or branches can depend on its inputs also has `read_fixed`. If `read` refuses
    unsupported operators itself, `read_for_cut` returns the part of the model that comes before them.
    """

    read: Callable[[bytes, Path], Graph | bytes]
    suffixes: tuple[str, ...]  # in lower case, with the dot
    recognizes: Callable[[bytes], bool] | None = None
    read_fixed: Callable[[bytes, Path, Fixed], Graph] | None = None
    read_for_cut: Callable[[bytes, Path, Fixed | None], Graph] | None = None
