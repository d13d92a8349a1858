"""Answer the questions of a fleet with a model file, which is compiled for this PC (docs/fleets/fleet-tuning.md).

The model takes the fleet's features, each in standard deviations from its mean, and has one output per class. The
classes, front end and scaling of a folder of `fit` are checked or converted, but a plain file must have been trained
with the fleet's. `fleet try` gives the model no computing time.

Boards can also use the head of a cut model as their backbone, while its tail answers. `fleet.classes` must then be in
the order of the tail's outputs. Features are rounded on the way, so in rare cases an answer differs from the whole
model's.
"""

from __future__ import annotations

from pathlib import Path
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.formats.read import read_model
from gossamer.codegen.inspection import host
from gossamer.codegen.ir import Graph, Tensor, shape_text
from gossamer.codegen.program import Settings, compile_graph
from gossamer.errors import RunError
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.image.image import scaling_of
from gossamer.fleet.image.voters import check_meaning
from gossamer.fleet.image.weights_file import BYTES_PER_UNIT, WEIGHTS_FILE, Given

_F64 = NDArray[np.float64]
_FITTED: Final = "model.tflite"  # in a folder of `gossamer fit`
_KEEP_MEANING: Final = ("RESHAPE", "SQUEEZE", "QUANTIZE", "DEQUANTIZE")


def require_asking(fleet: Fleet, where: str) -> None:
    """Raise RunError unless the boards of a fleet send questions to their owner."""
    if fleet.own.ask is None:
        raise RunError("these boards ask no questions", where, "write ask = {} under [fleet]")
    if fleet.own.ask.models is not None:
        raise RunError("these boards ask each other", where, "remove `models` from fleet.ask")


class ModelTeacher:
    """Map the stored features of a window [F] to the probabilities of the classes. Raises GossamerError.

    A model reads the features as the boards' network does, in standard deviations from their mean. If `gossamer fit`
    has recorded another scaling for it, that is used. The tail of the fleet's backbone reads the backbone's outputs.
    """

    def __init__(self, path: Path, fleet: Fleet, image: bytes) -> None:
        path = path / _FITTED if (path / _FITTED).exists() else path
        program = compile_graph(read_model(path), Settings("teacher"), str(path))
        graph = program.graph
        _check_shapes(graph, fleet, path)
        self._input, self._output = graph.inputs[0], graph.outputs[0]
        self._gives_probabilities = _last_kind(graph) == "SOFTMAX"
        self._scaling = scaling_of(image).astype(np.float64)
        self._own_scaling = self._scaling
        if _is_tail(self._input, fleet):
            unit = np.array([[self._input.zero_point], [BYTES_PER_UNIT * self._input.scale]], np.float64)
            self._own_scaling = unit
            self.role = "is the tail of the boards' backbone; its outputs are assumed to be in the order of the classes"
        elif path.stem.endswith("_tail"):  # as `codegen --split` names it
            fix = "use the head and the tail of one `gossamer codegen --cut --split`, with the head as fleet.front.file"
            raise RunError("is a tail, but does not read what the boards' front end gives", str(path), fix)
        elif path.name == _FITTED and (path.parent / WEIGHTS_FILE).is_file():
            given = Given.read(path.parent / WEIGHTS_FILE)
            check_meaning(fleet, given, str(path))
            self._own_scaling, self.role = (
                given.scaling.astype(np.float64),
                "was trained for these features and classes",
            )
        else:
            self.role = "is assumed to have the fleet's scaling and order of classes, as the file does not record them"
        (self._model,) = host.build([program])

    def __call__(self, features: NDArray[np.uint8]) -> _F64:
        """Rescale the features from the fleet's scaling to the model's, and run the model from a cleared state."""
        (mean, gain), (own_mean, own_gain) = self._scaling, self._own_scaling
        values = (features - 128.0) / gain + mean
        self._model.forget()
        (output,) = self._model.invoke([_stored((values - own_mean) * own_gain / BYTES_PER_UNIT, self._input)])
        scores = _real(output.ravel(), self._output)
        scores = scores if self._gives_probabilities else np.exp(scores - scores.max())
        with np.errstate(invalid="ignore"):  # NaN is no answer
            probabilities: _F64 = scores / scores.sum()
        return probabilities


def _check_shapes(graph: Graph, fleet: Fleet, path: Path) -> None:
    features, classes = fleet.own.front.features, len(fleet.own.classes)
    if [[tensor.size for tensor in ends] for ends in (graph.inputs, graph.outputs)] != [[features], [classes]]:
        has = (" and ".join(shape_text(tensor.shape) for tensor in ends) for ends in (graph.inputs, graph.outputs))
        what = f"maps {' to '.join(has)}, but the fleet has {features} features and {classes} classes"
        raise RunError(what, str(path), "train a teacher on the fleet's traces with `gossamer fit FLEET.toml`")
    for tensor in (*graph.inputs, *graph.outputs):
        if tensor.dtype.numpy.kind != "f" and not (tensor.quantization and tensor.quantization.is_per_tensor):
            raise RunError(f"{tensor.name} is {tensor.dtype.value} without a scale", str(path), "export it as float32")


def _last_kind(graph: Graph) -> str:
    """Return the last operator that changes what the output means."""
    return next((op.kind for op in reversed(graph.operators) if op.kind not in _KEEP_MEANING), "")


def _is_tail(tensor: Tensor, fleet: Fleet) -> bool:
    """Tell whether an input is quantized exactly as the backbone's output is, which `codegen --split` makes it."""
    front = fleet.own.front
    if front.kind != "model" or front.file is None or tensor.dtype.numpy.kind == "f":
        return False
    (head,) = read_model(front.file.path).outputs
    return (head.dtype, head.scale, head.zero_point) == (tensor.dtype, tensor.scale, tensor.zero_point)


def _stored(values: _F64, tensor: Tensor) -> NDArray[np.generic]:
    if tensor.dtype.numpy.kind != "f":
        limits = np.iinfo(tensor.dtype.numpy)
        values = np.clip(np.rint(values / tensor.scale) + tensor.zero_point, limits.min, limits.max)  # ty: ignore[invalid-assignment]
    return values.astype(tensor.dtype.numpy)


def _real(stored: NDArray[np.generic], tensor: Tensor) -> _F64:
    values = stored.astype(np.float64)
    return values if tensor.dtype.numpy.kind == "f" else (values - tensor.zero_point) * float(tensor.scale)
