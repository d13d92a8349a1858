"""Read a model file of any format as a graph."""

from __future__ import annotations

from pathlib import Path

from gossamer.codegen.formats.fixed import Fixed
from gossamer.codegen.formats.model_file import load
from gossamer.codegen.formats.parse import parse_model
from gossamer.codegen.ir import Graph

__all__ = ["parse_model", "read_model"]


def read_model(path: Path, *, keep_unsupported: bool = False, fixed: Fixed | None = None) -> Graph:
    """Read a model file of any format. Raises ModelError: the file, what is wrong, the fix.

    `keep_unsupported` is for a graph that will be cut: it leaves the refusal of unknown operators to `shapes.infer`.
    """
    model = load(path, fixed, is_for_cut=keep_unsupported)
    if isinstance(model, Graph):
        return model
    return parse_model(model, str(path), keep_unsupported=keep_unsupported, fixed=fixed)
