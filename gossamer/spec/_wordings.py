"""How a board decides between typed commands, and how lessons refine them (SPEC.md 15.22)."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gossamer.spec._given import Row
from gossamer.spec.nn import ordered_sum

ALIKE_ABOVE: Final = np.float32(0.35)
_PROTOTYPE_LENGTH: Final = np.float32(127)
_FARTHEST: Final = np.float32(2)
_I64 = NDArray[np.int64]


class Guess(NamedTuple):
    """A board's answer for one window, before its limit is applied."""

    label: int
    probability: np.float32
    distance: np.float32


def refine(wordings: Sequence[Row], samples: Sequence[Row]) -> list[tuple[int, _I64]]:
    """Return the label and the prototype of each wording that the samples have not overruled."""
    prototypes = []
    for label in dict.fromkeys(label for label, _ in wordings):
        texts = [_centred(features) for other, features in wordings if other == label]
        lessons = [_centred(features) for other, features in samples if other == label]
        cosines = np.array([[_cosine(lesson, text) for text in texts] for lesson in lessons]).reshape(-1, len(texts))
        is_alike = cosines.max(axis=1) > ALIKE_ABOVE
        if 2 * is_alike.sum() < len(lessons):
            continue
        for place, text in enumerate(texts):
            chosen = np.flatnonzero(is_alike & (cosines.argmax(axis=1) == place))
            total = sum((lessons[at] for at in chosen), np.zeros_like(text)).astype(np.float32)
            mixed = _unit(total) * np.sqrt(np.float32(text @ text)) + text.astype(np.float32)
            prototypes.append((label, np.rint(_PROTOTYPE_LENGTH * _unit(mixed)).astype(np.int64)))
    return prototypes


def decide(prototypes: Sequence[tuple[int, _I64]], window: bytes, taught: Guess | None) -> Guess:
    """Return the guess for a window's features. `taught` is the discriminant's, or None if there are no samples."""
    distances: dict[int, np.float32] = {}
    if taught is not None and all(label != taught.label for label, _ in prototypes):
        distances[taught.label] = taught.distance
    else:
        taught = None
    for label, prototype in prototypes:
        distance = np.float32(1) - _cosine(_centred(window), prototype)
        distances[label] = min(distance, distances.get(label, _FARTHEST))
    label = min(distances, key=distances.__getitem__)
    if taught is not None and label == taught.label:
        return taught
    least = distances.pop(label)
    second = min(distances.values(), default=_FARTHEST)
    return Guess(label, second / (least + second) if second > 0 and least > 0 else np.float32(1), least)


def _centred(features: bytes) -> _I64:
    return np.frombuffer(features, np.uint8).astype(np.int64) - 128


def _cosine(a: _I64, b: _I64) -> np.float32:
    lengths = np.sqrt(np.float32(a @ a) * np.float32(b @ b))
    return np.float32(np.float32(a @ b) / lengths if lengths > 0 else 0)


def _unit(vector: NDArray[np.float32]) -> NDArray[np.float32]:
    length = np.sqrt(np.float32(ordered_sum(vector * vector)))
    return np.asarray(vector / length if length > 0 else vector, np.float32)
