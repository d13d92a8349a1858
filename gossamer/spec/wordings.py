"""How a board decides between typed commands, and how lessons refine them (SPEC.md 15.22)."""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence
from functools import reduce
from typing import Final, NamedTuple, cast

import numpy as np
from numpy.typing import NDArray

from gossamer.spec.given import Row
from gossamer.spec.nn import ordered_sum

ALIKE_ABOVE: Final = np.float32(0.5)
_CLOSE_ABOVE: Final = np.float32(0.5)
_AGREE_ABOVE: Final = np.float32(0.6)
_STRAYS_MAX: Final = 32
_EQUAL_LESSONS: Final = 3
_PLAIN_LENGTH: Final = np.float32(256)
_PROTOTYPE_LENGTH: Final = np.float32(127)
_FARTHEST: Final = np.float32(2)
_I64 = NDArray[np.int64]
_F32 = NDArray[np.float32]


class Guess(NamedTuple):
    """A board's answer for one window, before its limit is applied."""

    label: int
    probability: np.float32
    distance: np.float32


class Prototype(NamedTuple):
    """What a wording with a text is compared with. Its text's length sets `scale`."""

    label: int
    direction: _I64
    scale: np.float32


class Further(NamedTuple):
    """A wording that consists of lessons, which are unlike the texts of their class."""

    label: int
    direction: _I64


def refine(wordings: Sequence[Row], samples: Sequence[Row]) -> list[Prototype]:
    """Return the prototype of each wording that has a text."""
    assigned = []
    for label in sorted({label for label, _ in wordings}):
        texts = [_centred(features) for other, features in wordings if other == label]
        lessons = [_centred(features) for other, features in samples if other == label]
        cosines = np.array([[cosine(lesson, text) for text in texts] for lesson in lessons]).reshape(-1, len(texts))
        is_alike = cosines.max(axis=1) > ALIKE_ABOVE
        for place, text in enumerate(texts):
            chosen = np.flatnonzero(is_alike & (cosines.argmax(axis=1) == place))
            assigned.append((label, text, [lessons[at] for at in chosen]))
    taught = [(text, _mix(text, lessons)) for _, text, lessons in assigned if lessons]
    return [
        Prototype(label, _mix(text, lessons) if lessons else _follow(text, taught), _length(text) / _PLAIN_LENGTH)
        for label, text, lessons in assigned
    ]


def further_wordings(wordings: Sequence[Row], samples: Sequence[Row]) -> list[Further]:
    """Return the wordings that groups of agreeing lessons add to the texts."""
    found: list[Further] = []
    turns = deque(sorted(label for label, _ in wordings))
    while turns and len(found) < len(wordings):
        label = turns.popleft()
        lessons = [_centred(features) for other, features in sorted(samples) if other == label]
        strays = np.array([lesson for lesson in lessons if _is_stray(lesson, label, wordings, found)][:_STRAYS_MAX])
        groups = [strays[cosine(strays, lesson) > _AGREE_ABOVE] for lesson in strays]
        if groups and len(largest := max(groups, key=len)) > 1:
            found.append(Further(label, _rounded(np.add.reduce(largest).astype(np.float32))))
            turns.append(label)
    return found


def _is_stray(lesson: _I64, label: int, wordings: Sequence[Row], further: Sequence[Further]) -> bool:
    for other, text in wordings:
        if cosine(lesson, _centred(text)) > (ALIKE_ABOVE if other == label else _AGREE_ABOVE):
            return False
    distances = (np.float32(1) - cosine(lesson, direction) for other, direction in further if other == label)
    return all(distance >= np.float32(1) - _AGREE_ABOVE for distance in distances)


def fit(prototypes: Sequence[Prototype], windows: NDArray[np.uint8], earlier: int) -> tuple[_F32, _F32]:
    """Return the mean and the greatest distance [n - earlier, prototypes] in each run of a sensor's windows."""
    centred = windows.astype(np.int64) - 128
    distances = np.stack([np.float32(1) - cosine(centred, prototype.direction) for prototype in prototypes], axis=1)
    by_age = [distances[earlier - age : len(distances) - age] for age in range(earlier + 1)]
    mean = reduce(np.add, by_age) / np.float32(earlier + 1)
    return mean.astype(np.float32), np.max(by_age, axis=0).astype(np.float32)


def decide(
    prototypes: Sequence[Prototype], windows: Sequence[bytes], taught: Guess | None, further: Sequence[Further] = ()
) -> Guess:
    """Return the guess for the last of the windows that count. `taught` is the discriminant's, if there are samples."""
    guess = _decide_by_texts(prototypes, windows, taught)
    for label, direction in further:
        distance = cast(np.float32, np.float32(np.float32(1) - cosine(_centred(windows[-1]), direction)))
        if distance < guess.distance:
            probability = guess.distance / (distance + guess.distance) if distance > 0 else np.float32(1)
            guess = Guess(label, max(probability, guess.probability) if label == guess.label else probability, distance)
    return guess


def _decide_by_texts(prototypes: Sequence[Prototype], windows: Sequence[bytes], taught: Guess | None) -> Guess:
    rows = np.array([list(window) for window in windows], np.uint8)
    means, greatest = (values[0] for values in fit(prototypes, rows, len(rows) - 1))
    labels = np.array([prototype.label for prototype in prototypes])
    place = int(means.argmin())
    label = prototypes[place].label
    scale = prototypes[place].scale if len(rows) > 1 else np.float32(1)
    distance = scale * greatest[place]
    least = scale * means[place]
    second = scale * means[labels != label].min(initial=_FARTHEST)
    if taught is not None and taught.label not in labels:
        if taught.distance <= distance:
            return taught
        second = min(second, taught.distance)
    return Guess(label, second / (least + second) if second > 0 and least > 0 else np.float32(1), distance)


def _centred(features: bytes) -> _I64:
    return np.frombuffer(features, np.uint8).astype(np.int64) - 128


def _mix(text: _I64, lessons: Sequence[_I64]) -> _I64:
    total = np.add.reduce(lessons).astype(np.float32)
    weight = np.float32(_EQUAL_LESSONS + 1) / np.float32(min(len(lessons), _EQUAL_LESSONS) + 1)
    return _rounded(_unit(total) + _scaled(text, weight))


def _follow(text: _I64, taught: Sequence[tuple[_I64, _I64]]) -> _I64:
    """Return the prototype of an untaught text, from the texts and prototypes of the taught wordings."""
    direction = _scaled(text, np.float32(1))
    cosines = [cast(np.float32, np.float32(cosine(text, other))) for other, _ in taught]
    greatest = max(cosines, default=_CLOSE_ABOVE)
    if greatest <= _CLOSE_ABOVE:
        return _rounded(direction)
    closest, prototype = taught[cosines.index(greatest)]
    moved = greatest / _PROTOTYPE_LENGTH * prototype.astype(np.float32) + _scaled(closest, -greatest)
    return _rounded(moved + direction)


def _length(text: _I64) -> np.float32:
    length: np.float32 = np.float32(np.sqrt(np.float32(text @ text)))
    return length


def _scaled(text: _I64, length: np.float32) -> _F32:
    return text.astype(np.float32) * (length / _length(text) if text.any() else np.float32(0))


def _rounded(vector: _F32) -> _I64:
    rounded: _I64 = np.rint(_PROTOTYPE_LENGTH * _unit(vector)).astype(np.int64)
    return rounded


def cosine(a: _I64, b: _I64) -> _F32:
    """Return the cosine of `b` with a vector or with each row. A length of 0 comes with a product of 0."""
    lengths = np.sqrt(np.einsum("...i,...i", a, a).astype(np.float32) * np.float32(b @ b))
    return np.asarray((a @ b).astype(np.float32) / np.maximum(lengths, np.float32(1)))


def _unit(vector: _F32) -> _F32:
    length = np.sqrt(np.float32(ordered_sum(vector * vector)))
    return np.asarray(vector / length if length > 0 else vector, np.float32)
