"""Tell boards what their starting weights were trained on: the blocks TRAINED and SAMPLES (SPEC.md 16.13)."""

from __future__ import annotations

import struct
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final, Self

import numpy as np
from numpy.typing import NDArray

from gossamer.fleet.config.fleet import Fleet
from gossamer.spec.constants import Block
from gossamer.spec.image import Image, pack_block, parse_image

U8 = NDArray[np.uint8]
SAMPLES_MAX: Final = 1500
SAMPLES_BYTES_MAX: Final = 64_000  # The contents of the block SAMPLES.
COUNT_MAX: Final = 2**32 - 1
_FLOOR_DIVISOR: Final = 4  # A rare class gets at least an equal share divided by this.
_WORD_BYTES: Final = 4
_TRAINED_HEAD_BYTES: Final = 8


@dataclass(frozen=True, eq=False)
class TrainedOn:
    """What is known of the samples behind some weights, by the name of their class."""

    counts: Mapping[str, int] = field(default_factory=dict)  # Empty unless all samples were counted.
    samples: Mapping[str, U8] = field(default_factory=dict)  # [n, features]; only if the owner lets boards have them.

    @classmethod
    def counting(cls, names: Sequence[str] | NDArray[np.str_]) -> Self:
        """Count the training samples, given the class of each."""
        return cls({str(name): int(count) for name, count in zip(*np.unique(names, return_counts=True), strict=True)})

    @classmethod
    def in_image(cls, image: bytes, classes: Sequence[str]) -> Self:
        """Read the blocks of an image."""
        parsed = parse_image(image)
        words = np.frombuffer(parsed.blocks.get(Block.TRAINED, b"")[_TRAINED_HEAD_BYTES:], "<u4")
        counts = {classes[label]: int(count) for label, count in enumerate(words) if count}
        entries = sample_entries(parsed)
        return cls(counts, by_class(entries[:, 1:], np.array(classes)[entries[:, 0]]))

    @property
    def sample_count(self) -> int:
        """The number of samples that boards can rehearse."""
        return sum(map(len, self.samples.values()))

    def renamed(self, names: Mapping[str, str]) -> Self:
        """Give the classes other names, and leave out those that get none."""
        counts = {names[name]: count for name, count in self.counts.items() if name in names}
        samples = {names[name]: rows for name, rows in self.samples.items() if name in names}
        return replace(self, counts=counts, samples=samples)


def sample_entries(image: Image) -> U8:
    """Return the entries of the block SAMPLES, [n, 1 + F], each of which begins with its label."""
    block = image.blocks.get(Block.SAMPLES, b"")
    count = int.from_bytes(block[:_WORD_BYTES], "little")
    width = 1 + image.test_x.shape[1]
    return np.frombuffer(block[_WORD_BYTES:], np.uint8, count * width).reshape(count, width)


def by_class(samples: U8, names: NDArray[np.str_]) -> dict[str, U8]:
    """Group samples [n, F] by the names of their classes."""
    return {str(name): samples[names == name] for name in np.unique(names)}


def samples_that_fit(features: int, len_bytes: int = SAMPLES_BYTES_MAX) -> int:
    """Return how many samples the block SAMPLES holds, if its contents may have so many bytes."""
    words = min(len_bytes, SAMPLES_BYTES_MAX) // _WORD_BYTES - 1
    return max(0, min(SAMPLES_MAX, words * _WORD_BYTES // (1 + features)))


def fair_shares(sizes: Sequence[int], total: int, floor: int | None = None) -> list[int]:
    """Divide `total` places among classes of these sizes: in proportion, except that a rare class gets a floor."""
    if sum(sizes) <= total:
        return list(sizes)
    floor = floor or total // (_FLOOR_DIVISOR * len(sizes)) or min(1, total // len(sizes))
    shares = [min(size, floor) for size in sizes]
    for _ in range(total - sum(shares)):  # Sainte-Laguë's method gives each place to the class that is furthest behind.
        waiting = (at for at, size in enumerate(sizes) if shares[at] < size)
        shares[max(waiting, key=lambda at: sizes[at] / (2 * shares[at] + 1))] += 1
    return shares


def choose_samples(samples: Mapping[str, U8], total: int) -> dict[str, U8]:
    """Return at most `total` samples, drawn at random within each class. Equal arguments give equal results."""
    shares = fair_shares([len(rows) for rows in samples.values()], total)
    state = np.random.RandomState(0)
    return {
        name: rows[np.sort(state.permutation(len(rows))[:share])]
        for (name, rows), share in zip(samples.items(), shares, strict=True)
        if share
    }


def trained_blocks(fleet: Fleet, trained_on: TrainedOn) -> bytes:
    """Return those of the blocks TRAINED and SAMPLES that the fleet's boards have a use for."""
    if not fleet.bursts or fleet.bursts.has_means or fleet.bursts.declines_outlines:
        return b""
    return _trained_block(fleet, trained_on.counts) + _samples_block(fleet, trained_on.samples)


def _trained_block(fleet: Fleet, counts: Mapping[str, int]) -> bytes:
    if not counts:
        return b""
    classes, front = fleet.own.classes, fleet.own.front
    background = len(classes)
    courses = 0
    if fleet.own.labels == "event" and fleet.own.background is not None:
        background = classes.index(fleet.own.background)
        courses = front.channels if front.meaning().get("shape") else 0
    words = [background, courses, *(counts.get(name, 0) for name in classes)]
    return pack_block(Block.TRAINED, np.array(words, "<u4").tobytes())


def _samples_block(fleet: Fleet, samples: Mapping[str, U8]) -> bytes:
    classes = enumerate(fleet.own.classes)
    entries = [bytes([label]) + row.tobytes() for label, name in classes for row in samples.get(name, ())]
    if not entries:
        return b""
    contents = struct.pack("<I", len(entries)) + b"".join(entries)
    return pack_block(Block.SAMPLES, contents + bytes(-len(contents) % _WORD_BYTES))
