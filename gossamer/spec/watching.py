"""Watch a machine that changes slowly (SPEC.md 15.16); the C is firmware/fleet/learners/anomaly/gs_watch.h.

All sums are of whole numbers, so their order does not matter.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.spec.fronts.vibration import Vibration
from gossamer.spec.learners import anomaly
from gossamer.spec.learners.anomaly import ANOMALY, CHANGED, NEAREST, NORMAL

U8 = NDArray[np.uint8]
_I64 = NDArray[np.int64]

_FLOOR: Final = 12  # The least limit, as a mean square per feature. It is 1.7 dB.
_FOLLOWED: Final = 128
_FOLLOW_FROM: Final = 65  # A window is followed if its score is between these percentages of its limit.
_FOLLOW_TO: Final = 130
_YOUNG_MS: Final = 300_000  # A sample is young for this long after it was followed.
_YOUNG_GAIN: Final = 3  # Young samples lower a score by this factor at most, so fast wear is a change.
_WARM_UP_MS: Final = 3_600_000  # No sample is young that was followed so soon.
_HYSTERESIS: Final = 4  # While the alarm is on, its limits are 2 dB lower.
_LOUDER_LEVEL: Final = 12  # This is 6 dB.
_LOUDER_BANDS: Final = 72  # This is 12 dB in each of three bands.
_BURSTS_HOLDS: Final = 2
_PAUSE_HOLDS: Final = 8
_UNIT: Final = 64


@dataclass(frozen=True)
class Verdict:
    """What a board says after a window."""

    state: int  # NORMAL, ANOMALY for "louder", or CHANGED
    distance: np.float32
    level_db: float  # By this much the window is louder than the nearest taught samples.


@dataclass
class _Hold:
    """A state that changes once the windows against it have outlasted those for it by the hold time."""

    is_on: bool = False
    lead_ms: int = 0

    def take(self, is_on: bool, hold_ms: int, step_ms: int) -> bool:
        step_ms = min(step_ms, hold_ms)
        if is_on == self.is_on:
            self.lead_ms = max(0, self.lead_ms - step_ms)
        elif self.lead_ms >= hold_ms:
            self.is_on = is_on
            self.lead_ms = 0
        else:
            self.lead_ms += step_ms
        return self.is_on


@dataclass
class _Bursts:
    loud_ms: int = 0
    pause_ms: int = 0
    longest_ms: int = 0


class Watch:
    """A board with the front end `vibration`, from the end of a learning time that gave it the samples `taught`."""

    def __init__(
        self, front: Vibration, mean_of: int, hold_ms: int, taught: U8, sensitivity_percent: int = 100
    ) -> None:
        span = front.window + (mean_of - 1) * front.step
        self._channels = front.channels
        self._step_ms = 1000 * front.step // front.rate_hz
        self._stride = -(-span // front.step)
        self._hold_ms = hold_ms
        self._sensitivity_percent = sensitivity_percent
        self._taught = taught.astype(np.int64)
        self._scores = np.array(anomaly.own_scores(taught))
        self._limit = max(anomaly.limit(taught), NEAREST * _FLOOR * front.features)
        self._levels = self._spectra(self._taught)[..., 0]
        bands = np.pad(self._spectra(self._taught)[..., 1:], ((0, 0), (0, 0), (1, 1)))
        self._bands = np.maximum.reduce([bands[..., :-2], bands[..., 1:-1], bands[..., 2:]])
        self._ranks = np.sort(self._spectra(self._taught)[..., 1:])
        self.followed = self._taught[:0]
        self._young_until_ms = np.zeros(_FOLLOWED, np.int64)
        self._waiting: _I64 | None = None
        self._windows = 0
        self._state = NORMAL
        self._changed = _Hold()
        self._louder = _Hold()
        self._bursts = _Bursts()

    def take(self, window: U8, *, is_spoiled: bool = False) -> Verdict:
        """Judge the next window's features; it is spoiled if the sensor saturated or stuck during it."""
        features = window.astype(np.int64)
        is_due = self._windows % self._stride == 0
        self._windows += 1
        now_ms = self._windows * self._step_ms
        if is_due:
            self._admit(now_ms)
        squares = _squares(self._taught, features)
        nearest = np.argsort(squares, kind="stable")[:NEAREST]
        median = int(np.sort(self._scores[nearest])[1])
        limit = 100 * max(self._limit, median + median // 2) // self._sensitivity_percent
        score = self._score(features, int(np.add.reduce(squares[nearest])), now_ms)
        levels, bands = self._rises(features)
        has_turned = self._has_turned(features)
        is_louder = _exceeds(levels[nearest], bands[nearest], _HYSTERESIS if self._louder.is_on else 0)
        self._report(score > limit or has_turned, is_louder, score > limit and _exceeds(levels, bands, 0))
        has_jumped = 100 * score > _FOLLOW_TO * limit
        if has_jumped or is_spoiled or has_turned or self._changed.is_on or self._state != NORMAL:
            self._waiting = None
        elif is_due and not is_louder and 100 * score > _FOLLOW_FROM * limit:
            self._waiting = features
        elif self._waiting is not None and self._windows % self._stride == 0:
            has_stayed = NEAREST * _squares(self._waiting[None], features)[0] <= score
            self._waiting = self._waiting if has_stayed else None
        return Verdict(self._state, np.float32(score) / np.float32(limit), int(levels[nearest].min()) / 2)

    def _score(self, features: _I64, of_taught: int, now_ms: int) -> int:
        scores = NEAREST * _squares(self.followed, features)
        without_young = scores[self._young_until_ms[: len(scores)] <= now_ms].min(initial=of_taught)
        return max(int(scores.min(initial=of_taught)), int(without_young) // _YOUNG_GAIN)

    def _spectra(self, rows: _I64) -> _I64:
        """Return each channel's level and bands [..., channels, 1 + bands]."""
        return rows[..., : -self._channels - 1].reshape(*rows.shape[:-1], self._channels, -1)

    def _rises(self, features: _I64) -> tuple[_I64, _I64]:
        """Return for each taught sample how far the level has risen, and the three bands that rose most together."""
        spectra = self._spectra(features)
        levels = (spectra[:, 0] - self._levels).max(axis=1)
        by_frequency = _three_greatest(spectra[:, 1:] - self._bands)
        by_rank = _three_greatest(np.sort(spectra[:, 1:]) - self._ranks)  # A tone that only moves keeps its rank.
        return levels, np.minimum(by_frequency, by_rank)

    def _has_turned(self, features: _I64) -> bool:
        before, now = (row[-self._channels - 1 : -1] - 128 for row in (self._taught[0], features))
        first, second, product = (int(np.add.reduce(a * b)) for a, b in ((before, before), (now, now), (before, now)))
        return 4 * min(first, second) >= _UNIT * _UNIT and (product < 0 or 4 * product * product < 3 * first * second)

    def _admit(self, now_ms: int) -> None:
        sample = self._waiting
        if sample is None:
            return
        self._waiting = None
        place = len(self.followed)
        if place < _FOLLOWED:
            self.followed = np.vstack([self.followed, sample])
        else:
            gaps = [_squares(self.followed[at + 1 :], row).min() for at, row in enumerate(self.followed[:-1])]  # ty: ignore[invalid-argument-type]
            place = int(np.argmin(gaps))
            self.followed[place] = sample
        self._young_until_ms[place] = 0 if now_ms < _WARM_UP_MS else now_ms + _YOUNG_MS

    def _report(self, is_changed: bool, is_louder: bool, is_burst: bool) -> None:
        has_changed = self._changed.take(is_changed, self._hold_ms, self._step_ms)
        stays_louder = self._louder.take(is_louder, self._hold_ms, self._step_ms)
        self._count_bursts(is_burst)
        awaits_alarm = self._state == NORMAL and is_louder
        awaits_calm = self._state == ANOMALY and not is_changed
        if stays_louder or self._has_bursts():
            self._state = ANOMALY
        elif not has_changed:
            self._state = NORMAL
        elif not awaits_alarm and not awaits_calm:
            self._state = CHANGED

    def _has_bursts(self) -> bool:
        return self._bursts.loud_ms > _BURSTS_HOLDS * self._hold_ms

    def _count_bursts(self, is_burst: bool) -> None:
        bursts = self._bursts
        if self._louder.is_on and not self._has_bursts():
            self._bursts = _Bursts()
        elif is_burst:
            self._bursts = _Bursts(bursts.loud_ms + self._step_ms, 0, max(bursts.longest_ms, bursts.pause_ms))
        elif bursts.loud_ms:
            bursts.pause_ms += self._step_ms
            has_ended = self._has_bursts() and bursts.pause_ms > self._hold_ms + 2 * bursts.longest_ms
            if has_ended or bursts.pause_ms > _PAUSE_HOLDS * self._hold_ms:
                self._bursts = _Bursts()


def _three_greatest(rises: _I64) -> _I64:
    """Return the sum of each sample's three greatest rises [samples, channels, bands]."""
    greatest = np.sort(rises.reshape(len(rises), -1))[:, -3:]
    return np.asarray(np.add.reduce(greatest, axis=1))


def _exceeds(levels: _I64, bands: _I64, margin: int) -> bool:
    return bool(((levels > _LOUDER_LEVEL - margin) | (bands > _LOUDER_BANDS - 3 * margin)).all())


def _squares(samples: _I64, features: _I64) -> _I64:
    return np.asarray(np.add.reduce((samples - features) ** 2, axis=1))
