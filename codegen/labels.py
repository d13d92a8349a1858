"""Find a model's classes: their names, and the output that scores them or chooses one."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from gossamer.codegen.camera.detector import detector_of
from gossamer.codegen.camera.picture import picture_of
from gossamer.codegen.ir import DType, Graph, ModelError, Tensor, shape_text
from gossamer.codegen.label_files import ONE_PER_LINE, labels_in_metadata, read_labels
from gossamer.util.text import counted

_PASSING: Final = ("QUANTIZE", "DEQUANTIZE", "RESHAPE", "SQUEEZE")
_CHOOSING: Final = ("ARG_MAX", "ARG_MIN")


@dataclass(frozen=True)
class Classes:
    """What a model tells apart."""

    count: int
    labels: tuple[str, ...] = ()
    output: int | None = None  # The output whose last axis has the scores. A detector has none.
    threshold: float | None = None  # It is set if a single score decides between two classes.
    picture: tuple[int, int] | None = None  # The width and height of a detector's input.
    has_cells: bool = False  # The detector is FOMO.
    are_values: bool = False  # The labels name the results of a regression, of which none is the best.
    is_index: bool = False  # The output holds the number of a class instead of scores.


def detected_classes(graph: Graph, values: str, boxes: str, where: str) -> Classes:
    """Return the classes of a detector, given the options --camera and --boxes. Raises ModelError."""
    picture = picture_of(graph, values, where)
    detector = detector_of(graph, picture, boxes, where)
    return Classes(detector.classes, picture=(picture.width, picture.height), has_cells=bool(detector.columns))


def find_classes(
    graph: Graph, model: Path | None, file: Path | None, note: Callable[[str], None], detected: Classes | None = None
) -> Classes | None:
    """Return the classes, or None if the model is not known to have any. A detector's are `detected`.

    Labels come from `file`, or else from the metadata of `model`. Raises ModelError if those of `file` do not fit.
    """
    if file:
        labels = read_labels(file, lambda what: note(f"{file.name} {what}"))
    else:
        labels = labels_in_metadata(model) if model else ()
    if labels:
        if found := _fitted(graph, labels, detected):
            return found
        shapes = " and ".join(shape_text(tensor.shape) for tensor in graph.outputs)
        has = f"the model's output is {shapes}" if detected is None else f"the detector knows {detected.count}"
        if choices := _choices(graph):
            has = f"the model chooses among {' or '.join(map(str, choices.values()))} classes"
        if file:
            raise ModelError(f"has {counted(len(labels), 'label')}, but {has}", str(file), ONE_PER_LINE)
        if len(labels) > 1:  # A single one names what a detector or a mask finds.
            note(f"the {len(labels)} labels in the model's metadata are left out, because {has}; use --labels")
    if detected is not None:
        return detected
    for number, tensor in enumerate(graph.outputs):
        if last_operator(graph, tensor) in ("SOFTMAX", "LOG_SOFTMAX") and _score_count(tensor) > 1:
            return Classes(_score_count(tensor), output=number)
    return None


def _fitted(graph: Graph, labels: tuple[str, ...], detected: Classes | None) -> Classes | None:
    count = len(labels)
    if detected is not None:
        # FOMO's labels may begin with its background, which boxes do not count.
        if detected.has_cells and count == detected.count + 1 and "background" in labels[0].lower():
            labels = labels[1:]
        return replace(detected, labels=labels) if len(labels) == detected.count else None
    choices = _choices(graph)
    scores = {number: tensor for number, tensor in enumerate(graph.outputs) if number not in choices}
    for number, tensor in scores.items():
        if _score_count(tensor) == count > 1:
            return Classes(count, labels, number)
    for number, choice in choices.items():
        # After the choice, a model may put a further class, such as "unknown", in the place of an unsure one.
        if count == choice or (
            count == choice + 1 and last_operator(graph, graph.outputs[number]) not in (*_CHOOSING, "CAST")
        ):
            return Classes(count, labels, number, is_index=True)
    for number, tensor in scores.items():
        if tensor.size == 1 and count == 2:
            return Classes(count, labels, number, 0.5 if last_operator(graph, tensor) == "LOGISTIC" else 0.0)
    return None


def _choices(graph: Graph) -> dict[int, int]:
    """Return the outputs that hold the number of a class, each with the count of classes that it is chosen from."""
    counts: dict[Tensor | None, int] = {}
    for operator in graph.operators:
        output = operator.output
        if operator.kind in _CHOOSING:
            counts[output] = operator.input(0).size // output.size
        elif output.dtype in (DType.INT32, DType.INT64) or operator.kind in (*_PASSING, "CAST", "SELECT_V2"):
            if inherited := [counts[tensor] for tensor in operator.inputs if tensor in counts]:
                counts[output] = max(inherited)
    return {number: counts[tensor] for number, tensor in enumerate(graph.outputs) if tensor in counts}


def _score_count(tensor: Tensor) -> int:
    return next((length for length in reversed(tensor.shape) if length > 1), 1)


def last_operator(graph: Graph, tensor: Tensor) -> str | None:
    """Return the kind of the operator that computes an output, before any conversion."""
    for operator in reversed(graph.operators):
        if tensor in operator.outputs:
            if operator.kind not in _PASSING:
                return operator.kind
            tensor = operator.input(0)
    return None
