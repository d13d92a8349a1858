"""Find where the output of a FOMO or YOLO model has its boxes and scores."""

from __future__ import annotations

import itertools
from dataclasses import dataclass
from typing import Final

import numpy as np

from gossamer.codegen.camera.picture import ELEMENTS, Picture, scale_of
from gossamer.codegen.ir import Array, AxisOptions, DType, Graph, ModelError, Tensor, shape_text

_YOLOS: Final = {"yolov5": (3, 5), "yolov8": (1, 4), "yolo11": (1, 4)}  # anchors of a cell; fields before the classes
_KINDS: Final = ("fomo", *_YOLOS)
_STRIDES: Final = (4, 8, 16, 32, 64)
_CELLS_MOST: Final = 1 << 14
_SCORE_STEP_MOST: Final = 1 / 16
_TAIL_MOST: Final = 8  # operators between a sigmoid and the output


@dataclass(frozen=True)
class Detector:
    """Hold the members of a gs_detector_t that describe the layout."""

    tensor: Tensor
    places: int
    fields: int
    first_class: int
    is_planar: bool  # all places of one field follow each other
    columns: int = 0  # of FOMO's cells; 0 for YOLO

    @property
    def classes(self) -> int:
        """Count the classes, without a background."""
        return self.fields - self.first_class


def detector_of(graph: Graph, picture: Picture, kind: str, file: str) -> Detector:
    """Describe the output of a detector of one of `_KINDS`. Raises ModelError if it does not have that layout."""
    if kind not in _KINDS:
        raise ModelError(f"there is no layout {kind!r}", "--boxes", f"choose one of {', '.join(_KINDS)}")
    tensor = graph.outputs[0]
    layouts = {name: _fomo(tensor, picture) if name == "fomo" else _yolo(tensor, picture, name) for name in _KINDS}
    # Fields can be as many as the anchors of another layout's coarsest grid; the longer axis holds the anchors.
    most = max((layout.places for layout in layouts.values() if layout), default=0)
    layouts = {name: layout if layout and layout.places == most else None for name, layout in layouts.items()}
    found = layouts[kind]
    if found is None or len(graph.outputs) > 1 or tensor.dtype not in ELEMENTS:
        outputs = " and ".join(f"{one.dtype.value} {shape_text(one.shape)}" for one in graph.outputs)
        others = [name for name, layout in layouts.items() if layout and name != kind and len(graph.outputs) == 1]
        fix = f"it fits --boxes {others[0]}" if others else "export a plain detector with one output and without NMS"
        raise ModelError(f"the model returns {outputs}, which is not the layout of {kind}", file, fix)
    scores = _score_fields(graph, found)
    if kind == "fomo" and not scores.all():
        raise ModelError("the model returns logits, not probabilities", file, "end it with a softmax")
    if scores.any() and not scores.all():
        what = f"class scores make up only {scores.sum()} of the {found.classes} values after each box"
        fix = "export a plain detector, or leave out --boxes and decode the output yourself"
        raise ModelError(f"{what}, as in a pose, segmentation or oriented-box model", file, fix)
    if tensor.dtype is not DType.FLOAT32 and (step := scale_of(tensor)[0]) > _SCORE_STEP_MOST:
        what = f"the output has steps of {step:.3g}, too coarse for scores of 0..1"
        fix = "quantize with --precision auto, or first divide the boxes by the input's size, as TFLite exports do"
        raise ModelError(what, file, fix)
    return found


def _fomo(tensor: Tensor, picture: Picture) -> Detector | None:
    if len(tensor.shape) != 4 or tensor.shape[0] != 1:
        return None
    _, first, second, third = tensor.shape
    for rows, columns, fields, is_planar in ((first, second, third, False), (second, third, first, True)):
        is_grid = any((rows, columns) == _grid(picture, stride) for stride in (1, 2, *_STRIDES))
        if is_grid and fields > 1 and rows * columns <= _CELLS_MOST:
            return Detector(tensor, rows * columns, fields, 1, is_planar, columns)
    return None


def _yolo(tensor: Tensor, picture: Picture, kind: str) -> Detector | None:
    """Tell the axis of the anchors by their number, which a run of strides must give."""
    if len(tensor.shape) != 3 or tensor.shape[0] != 1:
        return None
    each, first_class = _YOLOS[kind]
    cells = [rows * columns for rows, columns in (_grid(picture, stride) for stride in _STRIDES)]
    counts = {each * sum(cells[first:end]) for first, end in itertools.combinations(range(len(cells) + 1), 2)}
    _, first, second = tensor.shape
    for places, fields, is_planar in sorted(((first, second, False), (second, first, True)), reverse=True):
        if places in counts and fields > first_class:
            return Detector(tensor, places, fields, first_class, is_planar)
    return None


def _grid(picture: Picture, stride: int) -> tuple[int, int]:
    return -(-picture.height // stride), -(-picture.width // stride)


def _score_fields(graph: Graph, detector: Detector) -> Array:
    """Tell for each class whether its field is known to hold probabilities."""
    known = _probabilities(graph, detector.tensor, _TAIL_MOST)
    by_field = known.reshape(detector.fields, -1) if detector.is_planar else known.reshape(-1, detector.fields).T
    return np.asarray(by_field[detector.first_class :].all(axis=1))


def _probabilities(graph: Graph, tensor: Tensor, depth: int) -> Array:
    """Mark the elements that come from a sigmoid or softmax, through at most `depth` operators that only move them."""
    operator = next((one for one in graph.operators if tensor in one.outputs), None)
    if operator is None or depth < 0:
        return np.zeros(tensor.shape, np.bool_)
    if operator.kind == "CONCATENATION":
        parts = [_probabilities(graph, one, depth - 1) for one in operator.inputs if one is not None]
        return np.concatenate(parts, operator.options_as(AxisOptions).axis)
    if operator.kind == "TRANSPOSE":
        return _probabilities(graph, operator.input(0), depth - 1).transpose(operator.constant(1).tolist())
    if operator.kind in ("DEQUANTIZE", "QUANTIZE", "RESHAPE"):
        return _probabilities(graph, operator.input(0), depth - 1).reshape(tensor.shape)
    return np.full(tensor.shape, operator.kind in ("LOGISTIC", "SOFTMAX"))
