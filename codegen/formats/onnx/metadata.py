"""Read what the exporter of an ONNX file noted about the model."""

from __future__ import annotations

from typing import Final

import onnx

from gossamer.codegen.ir import Description, Graph, Normalization

# The mean and the deviation for each value of ONNX's standard property Image.NominalPixelRange.
_PIXEL_RANGES: Final = {
    "nominalrange_0_255": (0.0, 1.0),
    "normalized_0_1": (0.0, 255.0),
    "normalized_1_1": (127.5, 127.5),
}


def descriptions_of(model: onnx.ModelProto, graph: Graph) -> dict[str, Description]:
    """Describe the input of a model that takes one picture, if the file states the range of its pixels."""
    properties = {entry.key.lower(): entry.value.lower() for entry in model.metadata_props}
    stated = _PIXEL_RANGES.get(properties.get("image.nominalpixelrange", ""))
    if stated is None or len(graph.inputs) != 1:
        return {}
    mean, deviation = stated
    is_bgr = properties.get("image.bitmappixelformat") == "bgr8"
    return {graph.inputs[0].name: Description(normalization=Normalization((mean,), (deviation,), is_bgr))}


def properties_of(data: bytes) -> dict[str, str]:
    """Return the metadata of a file that has already been read as a model."""
    return {entry.key: entry.value for entry in onnx.load_model_from_string(data).metadata_props}
