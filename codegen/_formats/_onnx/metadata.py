"""Read what the exporter of an ONNX file noted about the model."""

from __future__ import annotations

import onnx


def properties_of(data: bytes) -> dict[str, str]:
    """Return the metadata of a file that has already been read as a model."""
    return {entry.key: entry.value for entry in onnx.load_model_from_string(data).metadata_props}
