"""Judge a detector by how well its boxes and their scores agree with those of the float32 model.

Nearly all places of a detector's output are empty, so they decide its signal-to-noise ratio. Here only the places count
at which either model sees something. Each agrees by the ratio of the two scores, times the overlap of the two boxes.
Both models predict at the same places, so this needs neither anchors nor non-maximum suppression.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from math import prod
from typing import Final, NamedTuple

import numpy as np

from gossamer.codegen.ir import Array
from gossamer.codegen.quantization.simulator import Batch
from gossamer.codegen.quantization.tasks.task import Answers, TaskLoss, finite, sigmoid, softmax

_AGREEMENT_LEAST: Final = 0.88
_AGREEMENT_GOAL: Final = 0.93
_SEEN: Final = 0.25  # A place with a lower score is empty.
_BOXES_LEAST: Final = 10  # Fewer cannot judge a model.
_PLACES_LEAST: Final = 25
_SPARSE: Final = 0.15  # The median score of a detector is lower.
_SIDES: Final = 4
_BINS: Final = 16  # For each side, in the distributions of YOLOv8's raw head.
# An unknown code for boxes is scaled to these typical spreads: of centres in sizes, and of the logarithms of sizes.
_SPREADS: Final = (0.15, 0.15, 0.7, 0.7)


class _Fields(NamedTuple):
    """Some channels of one output, whose other axes are the places."""

    output: int
    axis: int  # Of the channels, behind that of the samples.
    channels: Array

    def of(self, batch: Batch) -> Array:
        """Return the values [samples, places, channels]."""
        values = np.moveaxis(batch[self.output], self.axis, -1)
        return finite(values.reshape(len(values), -1, values.shape[-1])[..., self.channels])


@dataclass(frozen=True, eq=False)
class _Head:
    """The boxes and the scores of one grid or list of anchors."""

    boxes: _Fields
    scores: _Fields
    are_logits: bool = False
    has_objectness: bool = False  # The first score says whether there is an object, and the others say which.

    def seen(self, batch: Batch) -> tuple[Array, Array]:
        """Return the score of each place, and the scores [samples, places, classes]."""
        scores = self.scores.of(batch)
        scores = np.clip(sigmoid(scores) if self.are_logits else scores, 0, 1)
        if self.has_objectness:
            return scores[..., 0], scores[..., :1] * scores[..., 1:]
        return scores.max(-1), scores

    def compare(self, answers: Answers) -> Array:
        """Return the lower score, the higher score and the overlap [3, boxes] at the places that are not empty."""
        (old_peaks, old), (new_peaks, new) = self.seen(answers.exact), self.seen(answers.found)
        is_box = np.maximum(old_peaks, new_peaks) >= _SEEN
        if not is_box.any():
            return np.zeros((3, 0))
        best = np.maximum(old[is_box], new[is_box]).argmax(-1)[:, None]
        scores = np.sort([np.take_along_axis(values[is_box], best, -1)[:, 0] for values in (old, new)], axis=0)
        exact, found = (self.boxes.of(batch)[is_box] for batch in (answers.exact, answers.found))
        return np.stack([*scores, _overlaps(*_corners(exact, found))])


@dataclass(frozen=True, eq=False)
class Boxes:
    """A task that finds objects in a picture."""

    heads: tuple[_Head, ...]

    @property
    def outputs(self) -> tuple[int, ...]:
        """Return the numbers of the outputs with boxes or scores."""
        return tuple(sorted({fields.output for head in self.heads for fields in (head.boxes, head.scores)}))

    def noise(self, answers: Answers) -> float:
        """Return the square of the disagreement, relative to the goal."""
        _, scores, overlap = self._agreement(answers)
        return ((1 - scores * overlap) / (1 - _AGREEMENT_GOAL)) ** 2

    def loss(self, answers: Answers, count: str) -> TaskLoss:
        """Compare the boxes of both models."""
        boxes, scores, overlap = self._agreement(answers)
        figures: dict[str, str | float] = {"kind": "boxes", "boxes": boxes}
        if boxes < _BOXES_LEAST:
            return TaskLoss(f"{count} have too few objects to compare the boxes", figures=figures)
        agreement = scores * overlap
        text = f"the boxes agree by {agreement:.1%} (scores {scores:.1%}, overlap {overlap:.1%}) over {count}"
        symptom = text if agreement < _AGREEMENT_LEAST else None
        return TaskLoss(text, symptom, figures=figures | {"agreement": agreement})

    def _agreement(self, answers: Answers) -> tuple[int, float, float]:
        """Return the number of boxes, the ratio of their scores, and their overlap. Confident boxes weigh more."""
        lower, higher, overlaps = np.hstack([head.compare(answers) for head in self.heads])
        if not len(lower):
            return 0, 1.0, 1.0
        return len(lower), float(lower.sum() / higher.sum()), float(np.average(overlaps, weights=higher))


def find_boxes(outputs: Batch, are_probabilities: Sequence[Array], numbers: Sequence[int]) -> Boxes | None:
    """Recognize a detector among some outputs, by sparse scores beside four or more other values for each place.

    `outputs` are those of the float32 model for some samples. `are_probabilities` marks their elements that come from
    a sigmoid or a softmax.
    """
    layouts = [fields for number in numbers for fields in _layouts(number, outputs[number])]
    heads: list[_Head] = []
    for head in _possible_heads(layouts, outputs, are_probabilities):
        is_free = not {head.boxes.output, head.scores.output} & {*Boxes(tuple(heads)).outputs}
        if is_free and (sparse := _with_sparse_scores(head, outputs)):
            heads.append(sparse)
    return Boxes(tuple(heads)) if heads else None


def _layouts(number: int, values: Array) -> Iterator[_Fields]:
    """Yield the ways to read an output as places and channels: with the channels last, or first."""
    for axis in dict.fromkeys((values.ndim - 1, 2)) if values.ndim > 3 else ():
        if prod(values.shape[1:]) >= _PLACES_LEAST * values.shape[axis]:
            yield _Fields(number, axis, np.arange(values.shape[axis]))


def _possible_heads(layouts: Sequence[_Fields], outputs: Batch, are_probabilities: Sequence[Array]) -> Iterator[_Head]:
    """Yield the outputs that hold both boxes and probabilities, and then the pairs of outputs with the same places."""
    marks = [fields.of(are_probabilities)[0] > 0 for fields in layouts]
    for fields, marked in zip(layouts, marks, strict=True):
        scores, others = np.flatnonzero(marked.all(0)), np.flatnonzero(~marked.any(0))
        if marked.all() and len(scores) > _SIDES and np.median(fields.of(outputs)[..., :_SIDES]) > _SPARSE:
            scores, others = scores[_SIDES:], scores[:_SIDES]  # The coordinates are fractions of the picture.
        if len(scores) and len(others) >= _SIDES:
            yield _Head(fields._replace(channels=others[:_SIDES]), fields._replace(channels=scores))
    for boxes, of_boxes in zip(layouts, marks, strict=True):
        for scores_fields, of_scores in zip(layouts, marks, strict=True):
            if (
                boxes.output != scores_fields.output
                and len(of_boxes) == len(of_scores)
                and len(boxes.channels) >= _SIDES
            ):
                channels = boxes.channels if len(boxes.channels) == _SIDES * _BINS else boxes.channels[:_SIDES]
                yield _Head(boxes._replace(channels=channels), scores_fields, are_logits=not of_scores.all())


def _with_sparse_scores(head: _Head, outputs: Batch) -> _Head | None:
    """Return the head with the reading of its scores under which most places are empty, if there is one."""
    channels = head.scores.channels
    readings = [head]
    if len(channels) > 1:
        without_background = _Head(head.boxes, head.scores._replace(channels=channels[1:]), head.are_logits)
        readings += [_Head(head.boxes, head.scores, head.are_logits, has_objectness=True), without_background]
    return next((one for one in readings if np.median(one.seen(outputs)[0]) < _SPARSE), None)


def _corners(exact: Array, found: Array) -> list[Array]:
    """Turn the boxes [n, fields] of both models into corners [n, 4]. The float32 model's values tell their format."""
    if exact.shape[1] > _SIDES:
        distances = (softmax(boxes.reshape(-1, _SIDES, _BINS)) @ np.arange(_BINS) for boxes in (exact, found))
        return [sides * [-1, -1, 1, 1] for sides in distances]
    if (exact[:, 2:] > exact[:, :2]).all() and np.median(exact[:, :2]) > 0:
        return [exact, found]
    if (exact[:, 2:] <= 0).any():
        factors = _SPREADS / np.maximum(exact.std(0), 1e-9)
        change = np.clip((found - exact) * factors, -10, 10)
        exact, found = (np.hstack([moved[:, :2], np.exp(moved[:, 2:])]) for moved in (0 * change, change))
    return [np.hstack([box[:, :2] - box[:, 2:] / 2, box[:, :2] + box[:, 2:] / 2]) for box in (exact, found)]


def _overlaps(one: Array, other: Array) -> Array:
    """Return the intersection over the union for each pair of boxes."""
    ends = np.minimum(one[:, 2:], other[:, 2:])
    starts = np.maximum(one[:, :2], other[:, :2])
    shared = np.maximum(ends - starts, 0).prod(1)
    sides = (box[:, 2:] - box[:, :2] for box in (one, other))
    areas = sum(np.maximum(own, 0).prod(1) for own in sides)
    return np.asarray(shared / np.maximum(areas - shared, 1e-30))
