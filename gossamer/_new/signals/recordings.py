"""The recordings of a signal, in the units of their files."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import Final

import numpy as np
from numpy.typing import NDArray

F64 = NDArray[np.float64]
READINGS_MIN: Final = 12  # Fewer readings are no recording.
CHANNELS_MAX: Final = 16
REST: Final = "rest"


@dataclass(frozen=True)
class Request:
    """What the user has said about the files. `kind` is rows, events or states."""

    kind: str | None = None
    label: str | None = None
    columns: Sequence[str] = ()
    rate_hz: float | None = None


@dataclass(frozen=True, eq=False)
class Recording:
    """Consecutive readings [n, channels] of one class. An unknown class or person is empty."""

    readings: F64
    label: str = ""
    person: str = ""
    rate_hz: float | None = None
    is_test: bool = False


@dataclass
class Signals:
    """The recordings of one file or of all. `layout` says what separates them."""

    recordings: list[Recording]
    channels: tuple[str, ...]
    layout: str = "a file per recording"
    is_rate_stated: bool = False  # Otherwise there is no clock, or its unit is a guess.
    notes: list[str] = field(default_factory=list)


def by_class(recordings: Iterable[Recording]) -> dict[str, list[Recording]]:
    """Group recordings by their classes, in alphabetical order."""
    groups = defaultdict(list)
    for recording in recordings:
        groups[recording.label].append(recording)
    return dict(sorted(groups.items()))


def spread_of(recordings: Sequence[Recording]) -> F64:
    """Return each channel's standard deviation over all readings, or 1 if it is constant."""
    spread = np.concatenate([recording.readings for recording in recordings]).std(axis=0)
    return np.where(spread > 0, spread, 1.0)


def activity_by_class(recordings: Sequence[Recording]) -> dict[str, float]:
    """Return how much a typical recording of each class varies, relative to all readings together."""
    spread = spread_of(recordings)
    return {
        label: float(np.median([np.mean(recording.readings.std(axis=0) / spread) for recording in group]))
        for label, group in by_class(recordings).items()
    }
