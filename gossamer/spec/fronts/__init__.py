"""Define what a window of readings becomes (SPEC.md 15.2). Each member of `constants.Front` has a module here."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import ClassVar, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.spec import fmath
from gossamer.spec.constants import Front
from gossamer.spec.registry import implementation

F32 = NDArray[np.float32]
I8 = NDArray[np.int8]
_LIMITS: Final = {"channels": 64, "rate_hz": 1000, "window": 1024, "step": 1024}


@dataclass(frozen=True)
class SpeechEntry:
    """Hold what a speech model says about itself. Its outputs are centred and whitened, so they need no scaling."""

    pooled: int  # the number of consecutive outputs that `words` averages
    unknown_below: float  # the default of that option


@dataclass(frozen=True)
class Backbone:
    """Describe an int8 model whose output a front end uses as features.

    `run` maps inputs [n, steps, numbers] to outputs [n, steps, outputs]; it resets the model's state before each of the
    n sequences. This package has no evaluator, so whoever computes features supplies one.
    """

    name: str  # as the fleet file has it
    path: Path
    crc: int  # CRC-32 of the file
    shape: tuple[int, ...]  # of the input
    scale: float
    zero_point: int
    outputs: int
    run: Callable[[I8], I8] | None = field(default=None, compare=False)
    output_zero_point: int = 0  # only read for a model with `speech`
    speech: SpeechEntry | None = None

    def __call__(self, inputs: I8) -> I8:
        """Call `run`."""
        assert self.run is not None, "use gossamer.fleet.image.front.front_features"
        return self.run(inputs)


@dataclass(frozen=True)
class FrontEnd(ABC):
    """Compute the same bits as a `gs_front_t` of the firmware.

    The fields that a subclass adds are its options in the `front` table of a fleet file; each needs a default.
    """

    channels: int
    window: int  # readings
    step: int = field(default=1, kw_only=True)  # readings from one window to the next
    rate_hz: int = field(default=1, kw_only=True)

    is_sound: ClassVar[bool] = False
    is_slow: ClassVar[bool] = False  # its sensor may report only changes, so a trace's reading lasts until the next

    @classmethod
    def defaults(cls, given: Mapping[str, object], is_event: bool) -> dict[str, object]:
        """Return values for the keys that a `front` table may leave out. The `given` ones are not validated yet."""
        return {}

    @property
    def picture(self) -> tuple[int, int, int] | None:
        """Return the height, width and colours of the picture that a reading is; None for other readings."""
        return None

    @classmethod
    def limits(cls, backbone: Backbone | None) -> Mapping[str, int]:
        """Return the greatest `channels`, `rate_hz`, `window` and `step`."""
        return _LIMITS

    @classmethod
    def refuses(cls, backbone: Backbone) -> str | None:
        """Say which input a backbone must have, if this one does not. Called for front ends with the option `file`."""
        return None

    @property
    @abstractmethod
    def features(self) -> int:
        """Count the features of a window."""

    def problems(self) -> Iterator[tuple[str, str]]:
        """Yield each field that has a wrong value, with the values that are allowed."""
        yield from ()

    def tables(self) -> list[F32]:
        """Return the constants that the firmware finds at `fleet->tables`, including the options that it needs."""
        return []

    def scaling(self) -> F32 | None:
        """Return mean and gain [2, features] where they are fixed; None where they are measured on traces."""
        return None

    @abstractmethod
    def read(self, readings: NDArray[np.int16]) -> tuple[F32, F32]:
        """Return unscaled features [n, features] and each window's liveliness [n] of readings [n, window, channels]."""


def front_class(kind: Front) -> type[FrontEnd]:
    """Return the class of a front end."""
    return implementation(FrontEnd, kind)


def remove_mean(values: F32) -> tuple[F32, F32]:
    """Return values [n, N] less the mean of their row, and the mean of their squares after that [n]."""
    count = np.float32(values.shape[1])
    centred = values - (row_sums(values) / count)[:, None]
    return centred, row_sums(centred * centred) / count


def row_sums(values: F32) -> F32:
    """Add up values [..., N] along the last axis, in order from +0."""
    total = np.zeros(values.shape[:-1], np.float32)
    for column in np.ascontiguousarray(np.moveaxis(values, -1, 0)):  # Scattered columns would evict each other.
        total = total + column
    return total


def to_int8(values: F32) -> I8:
    """Round values to the input of a backbone."""
    rounded: F32 = fmath.rint(np.clip(values, np.float32(-128), np.float32(127)))
    return rounded.astype(np.int8)
