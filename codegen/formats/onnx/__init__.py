"""Read ONNX files of float32, or quantized to eight bits.

`convert.py` loads the file, folds shapes and constants, builds a float32 graph, fuses constant factors into layers,
makes the quantized parts int8, and moves what is computed for each frame of an STFT into its loop.
"""

from __future__ import annotations

import importlib.util
import re
from functools import partial
from pathlib import Path
from typing import Final

from gossamer.codegen.formats.fixed import Fixed
from gossamer.codegen.formats.reader import Reader
from gossamer.codegen.ir import Graph
from gossamer.errors import GossamerError
from gossamer.util.installing import install_extra

# A ModelProto begins with its IR version, followed by the producer, the domain, the graph or the opsets.
_BEGINNING: Final = re.compile(rb"\x08[\x03-\x1f][\x12\x1a\x22\x28\x3a\x42]")


def _read(data: bytes, path: Path, fixed: Fixed | None = None, *, is_for_cut: bool = False) -> Graph:
    if importlib.util.find_spec("onnx") is None:
        raise GossamerError("reading ONNX needs the package onnx", str(path), install_extra("onnx"))
    from gossamer.codegen.formats.onnx.convert import read_graph

    return read_graph(data, path, fixed, is_for_cut=is_for_cut)


READER: Final = Reader(
    _read, (".onnx",), lambda data: _BEGINNING.match(data) is not None, _read, partial(_read, is_for_cut=True)
)
