"""Judge the deliveries of a driver during some seconds in which nobody has disturbed its board.

A span lasts 10 s, or 128 readings of a slow sensor.
"""

from __future__ import annotations

import math
from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from itertools import accumulate
from typing import Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.traces.trace import Trace
from gossamer.fleet.twin.devices import comparing
from gossamer.fleet.twin.devices.setup import coarsest_step

_DELAY_MS: Final = 400  # A driver may deliver a reading so long after it was measured.
_STALE_MS: Final = 750
_FRAME_SIDE: Final = 240  # A small region of such a frame has fewer pixels than the picture.
_RATE_TOLERANCE: Final = 0.05
_PACE_MS_MIN: Final = 5000
_READINGS_MIN: Final = 8
_READINGS_COMPARED: Final = 24
_SAMPLES_MIN: Final = 300
_AUDIBLE_STEPS: Final = 4  # A quieter sound is too close to the microphone's rounding to be compared.


class Delivery(NamedTuple):
    """Consecutive readings, or one picture, that an application has passed to its board."""

    first_ms: int  # For a picture, this is when it was taken.
    last_ms: int
    failures: int  # The driver has reported so many gaps since the delivery before.
    data: bytes


class Span:
    """The deliveries between two times, and the trace that the device was playing."""

    def __init__(self, fleet: Fleet, trace: Trace, from_ms: int, to_ms: int, deliveries: Sequence[Delivery]) -> None:
        self._fleet = fleet
        self._front = fleet.own.front
        self._channels = self._front.channels
        self._picture = self._front.picture
        self._trace = trace
        self._from_ms = from_ms
        self._to_ms = to_ms
        self._deliveries = deliveries
        self._row_ms = 1000 * trace.block / self._front.rate_hz

    @property
    def offered_ms(self) -> float:
        """For how long the trace had readings."""
        return min(len(self._rows(self._from_ms, self._to_ms)) * self._row_ms, self._to_ms - self._from_ms)

    def lasts_ms(self, delivery: Delivery) -> float:
        """Return how much of the trace a delivery stands for."""
        return 1000 * (1 if self._picture else len(delivery.data) / (2 * self._channels)) / self._front.rate_hz

    def pace_fault(self) -> str | None:
        """Return what is wrong with the number of readings, if the trace had no gap."""
        if len(self._deliveries) < 2:
            return None
        first, *others = self._deliveries
        lasted_ms = others[-1].last_ms - first.last_ms
        if lasted_ms < _PACE_MS_MIN or self._picture or not (fault := self._count_fault(others, lasted_ms)):
            return None
        row_ms = self._trace.ms[self._rows(first.last_ms, others[-1].last_ms)].astype(np.int64)
        pauses_ms = np.diff(row_ms, prepend=first.last_ms, append=others[-1].last_ms)
        return None if pauses_ms.max() > 1.5 * self._row_ms else fault

    def _count_fault(self, deliveries: Sequence[Delivery], lasted_ms: int) -> str | None:
        """Return what is wrong with the deliveries of a time, supposing that the trace had no gap."""
        rate_hz = self._front.rate_hz
        if failures := sum(delivery.failures > 0 for delivery in deliveries):
            leaves_windows = failures < max(3, lasted_ms * rate_hz / 1000 / self._front.window)
            return None if leaves_windows else f"loses readings {failures} times in {lasted_ms / 1000:.0f} s"
        found_hz = 1000 * sum(len(delivery.data) for delivery in deliveries) / (2 * self._channels) / lasted_ms
        if abs(found_hz / rate_hz - 1) <= _RATE_TOLERANCE:
            return None
        return f"delivers {float(f'{found_hz:.3g}'):g} readings per second, but fleet.front needs {rate_hz}"

    def content_fault(self) -> str | None:
        """Return what is wrong with a sample of the deliveries."""
        if not self._deliveries:
            return None
        if shape := self._picture:
            return self._picture_fault(self._deliveries[-1], shape)
        return self._sound_fault() if self._front.is_sound else self._readings_fault()

    def _readings_fault(self) -> str | None:
        """Compare the delivery with the widest range, in which a mistake shows best."""
        usable = [delivery for delivery in self._deliveries if len(delivery.data) >= 2 * self._channels * _READINGS_MIN]
        if not usable:
            return None
        firsts = np.frombuffer(b"".join(other.data for other in usable), "<i2")[:: self._channels].astype(np.int32)
        starts = [0, *accumulate(len(other.data) // (2 * self._channels) for other in usable[:-1])]
        delivery = usable[(np.maximum.reduceat(firsts, starts) - np.minimum.reduceat(firsts, starts)).argmax()]
        values = self._values(delivery)
        if not len(source := self._source(delivery)):
            return None
        if self._fleet.own.device.mains_hz:  # An RMS value has no sign.
            source = np.abs(source)
        step = coarsest_step(self._fleet.own.device)
        meanwhile = self._trace.readings[self._rows(delivery.first_ms, delivery.last_ms)]
        fault = comparing.compare_readings(values[:: -(-len(values) // _READINGS_COMPARED)], source, step)
        return fault or comparing.compare_changes(values, meanwhile, step)

    def _sound_fault(self) -> str | None:
        """Compare the loudest of the deliveries that follow the trace's loudest moment."""
        rows = self._rows(self._deliveries[0].last_ms, self._deliveries[-1].last_ms - _DELAY_MS)
        if not len(rows):
            return None
        spreads = self._trace.readings[rows].std(axis=1, dtype=np.float32)
        loudest_row = rows[spreads.argmax()]
        loudest_ms = int(self._trace.ms[loudest_row])
        loudest = self._trace.readings[self._rows(loudest_ms, loudest_ms + 40)].ravel()
        microphone = self._fleet.own.board[0].microphone
        assert microphone is not None
        following = [
            delivery
            for delivery in self._deliveries
            if 0 < delivery.last_ms - loudest_ms <= _DELAY_MS + self.lasts_ms(delivery)
            and len(self._values(delivery)) >= _SAMPLES_MIN
        ]
        if not following or comparing.in_band(loudest).std() < _AUDIBLE_STEPS * max(microphone.factor, 4):
            return None
        delivery = max(following, key=lambda other: comparing.in_band(self._values(other).ravel()).std())
        return comparing.compare_sound(self._values(delivery).ravel(), self._source(delivery).ravel())

    def _picture_fault(self, delivery: Delivery, shape: tuple[int, int, int]) -> str | None:
        ages_ms = [other.last_ms - other.first_ms for other in self._deliveries]
        if len(ages_ms) > 2 and (age_ms := float(np.median(ages_ms))) > _STALE_MS:
            cause = "a frame is taken when its buffer is returned, so discard the first one"
            return f"delivers pictures that are {age_ms / 1000:.2g} s old; {cause}"
        if not len(rows := self._rows(delivery.first_ms - self._row_ms, delivery.first_ms)):
            return None
        picture = np.frombuffer(delivery.data, np.uint8).astype(np.int16)
        percent = min(self._front.region[2:]) if self._front.region else 100
        slack_pixels = math.ceil(max(shape) * 100 / percent / _FRAME_SIDE)
        wanted = self._trace.readings[rows[-1]].reshape(shape)
        return comparing.compare_picture(picture.reshape(shape), wanted, slack_pixels)

    def _values(self, delivery: Delivery) -> NDArray[np.int16]:
        return np.frombuffer(delivery.data, "<i2").reshape(-1, self._channels)

    def _source(self, delivery: Delivery) -> NDArray[np.int16]:
        """Return the rows of the trace from which a delivery can stem."""
        from_ms = min(delivery.first_ms, delivery.last_ms - self.lasts_ms(delivery)) - _DELAY_MS - 2 * self._row_ms
        return self._trace.readings[self._rows(from_ms, delivery.last_ms)]

    def _rows(self, from_ms: float, to_ms: float) -> NDArray[np.intp]:
        """Return the numbers of the rows with readings between two times, both included."""
        # A trace may be a view of a file with a day's rows, of which np.searchsorted would make a copy.
        first = bisect_left(self._trace.ms, from_ms, key=int)
        end = bisect_right(self._trace.ms, to_ms, first, key=int)
        return first + self._trace.is_read[first:end].nonzero()[0]
