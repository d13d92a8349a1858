"""Compare the readings of files: by which names they differ, whether they are a signal, and whether units agree."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import compress
from typing import Final

import numpy as np
from numpy.typing import NDArray

F64 = NDArray[np.float64]
READINGS_MIN: Final = 12  # Fewer readings are no recording.
SLOW_HZ: Final = 8
_FAST_HZ: Final = 15  # Between the two rates, the readings decide.
_REPEATS_MIN: Final = 3  # recordings per class
_LOG_READINGS_MIN: Final = 128  # per class
_ACTIVE: Final = 0.5
_SMOOTH: Final = 0.5  # The correlation of consecutive readings is about 0 in a table of samples.
_LEVEL_SHARE: Final = 0.1  # Classes have levels of their own if their means explain this share of the variance.
_SPREAD_STEP: Final = 0.17  # Spreads whose logarithms differ by less do not tell classes apart.
_CLEAR: Final = 10  # Among rows, one grouping overrules another only if its effect is so many times as large.
_LEARNABLE: Final = 1.5  # With this effect, two classes can be told apart in 89 % of the rows, so they stay.
_NEGLIGIBLE: Final = 0.2  # Only below this effect are classes merged, or trusted names overruled.
_AGAINST_SPREADS: Final = 4
_UNIT_RATIO: Final = 5  # The closest usual units are g and m/s^2.


@dataclass(frozen=True, eq=False)
class Recording:
    """Consecutive readings [n, channels] of one class. An unknown class or person is empty."""

    readings: F64
    label: str = ""
    person: str = ""
    rate_hz: float | None = None
    is_test: bool = False
    source: str = ""  # The file, if it is a log of several classes.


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


def are_rare(changes: NDArray[np.bool_]) -> bool:
    """Tell whether a column changes rarely enough to mark recordings."""
    return bool(READINGS_MIN * changes.sum() <= len(changes))


def are_signals(recordings: Sequence[Recording], is_rate_stated: bool, is_motion: bool) -> bool:
    """Decide by the clock if it is clear. Otherwise the readings must move, and look like a signal in two more ways."""
    activity = activity_by_class(recordings)
    rates = [recording.rate_hz for recording in recordings if recording.rate_hz]
    if sum(len(recording.readings) for recording in recordings) < _LOG_READINGS_MIN * len(activity):
        return False
    if rates and np.median(rates) < SLOW_HZ:
        return False
    if rates and np.median(rates) >= _FAST_HZ and (is_rate_stated or is_motion):
        return True
    # Boards that each log each class once repeat nothing, if the classes are levels that single rows can tell.
    takes = Counter((one.source, one.person, one.label) for one in recordings)
    means = _group_means(np.array([one.readings.mean(axis=0) for one in recordings]), [one.label for one in recordings])
    has_levels = (means / spread_of(recordings)).var(axis=0).max() > _LEVEL_SHARE
    are_logs = has_levels and not (rates or is_motion) and len(recordings) < 2 * len(takes)
    is_repeated = len(recordings) >= _REPEATS_MIN * len(activity) and not are_logs
    # The variance of a step is 2 (1 - correlation) times that of the readings.
    steps = np.sum([np.diff(recording.readings, axis=0).var(axis=0) for recording in recordings], axis=0)
    variance = np.sum([recording.readings.var(axis=0) for recording in recordings], axis=0)
    is_smooth = bool(np.mean(steps < 2 * (1 - _SMOOTH) * variance) > 0.5)
    return max(activity.values()) > _ACTIVE and sum([is_motion, is_repeated, is_smooth]) >= 2


def _group_means(values: F64, names: Sequence[str]) -> F64:
    """Replace each row by the mean of the rows with its name."""
    groups = np.unique(names, return_inverse=True)[1]
    return np.array([values[groups == group].mean(axis=0) for group in range(groups.max() + 1)])[groups]


def _statistics(readings: F64, noise: F64, is_recording: bool) -> F64:
    """Describe readings relative to their noise, so that a difference of 1 begins to tell classes apart."""
    x = readings / noise
    spreads = np.log(np.add([x.std(axis=0), np.diff(x, axis=0, prepend=x[:1]).std(axis=0)], 0.01)).ravel()
    if not (is_recording and x.size):
        return np.concatenate([x.mean(axis=0), spreads / _SPREAD_STEP])
    # Persons differ in their grip and vigour, so those count less than the axes and the course of a movement.
    vigour = spreads.mean()
    course = np.array([part.mean(axis=0) for part in np.array_split(x - x.mean(axis=0), 6)]) / np.exp(spreads.max())
    pose = readings.mean(axis=0) / (3 * noise.max())
    return np.concatenate([pose, [2 * vigour], (spreads - vigour) / _SPREAD_STEP, *(4 * course)])


class Summary:
    """Statistics of each file's readings. Some files may have none."""

    def __init__(self, files: Sequence[Sequence[F64]], is_recording: bool, trusts_names: bool = False) -> None:
        self._learnable = _NEGLIGIBLE if trusts_names else _LEARNABLE
        self.is_recording = is_recording
        self._has_readings = [bool(file) for file in files]
        noise = np.sqrt(np.mean([x.var(axis=0) for file in files for x in file], axis=0))
        varies = np.max([np.ptp(x, axis=0) for file in files for x in file], axis=0) > 0  # The others may be IDs.
        found = ([_statistics(x[:, varies], noise[varies], is_recording) for x in file] for file in files if file)
        self._spreads = np.log([spread_of(list(map(Recording, file))) for file in files if file])
        self._values = np.array([np.mean(file, axis=0) for file in found])

    def _variance_of_spreads(self, names: Sequence[str]) -> float:
        squares = np.square(self._spreads - _group_means(self._spreads, names))
        return float(squares.sum()) / max(1, len(names) - len(set(names)))

    def overrules(self, rival: Sequence[str], guess: Sequence[str], margin: float) -> bool:
        """Tell whether the files differ clearly more by their `rival` names than, beyond that, by the guessed ones.

        Recordings must differ `margin` times as much, or more if their spreads alone favour the guess.
        """
        rival, guess = (list(compress(names, self._has_readings)) for names in (rival, guess))
        by_rival = _group_means(self._values, rival)
        by_guess = _group_means(self._values - by_rival, guess)
        noise = (self._values - by_rival - by_guess).var(axis=0)
        chance = noise * (len(set(guess)) - 1) / max(1, len(guess) - len(set(guess)))
        effect = np.max(by_rival.var(axis=0) / (1 + noise), initial=0)
        by_column = (by_guess.var(axis=0) - 2 * chance) / (1 + noise)
        together = 0 if self.is_recording else by_column[: len(by_column) // 3].sum()  # The means of rows add up.
        remaining = np.max(by_column, initial=max(0, together))
        # A rival may merge classes of rows. Those of recordings can differ in ways that these statistics miss.
        if len(set(zip(rival, guess, strict=True))) == len(set(guess)):
            return bool(remaining < _NEGLIGIBLE and effect > _LEARNABLE and not self.is_recording)
        if self.is_recording:
            if self._variance_of_spreads(guess) <= self._variance_of_spreads(rival):
                margin = max(margin, _AGAINST_SPREADS)
            return bool(effect > margin * max(remaining, _NEGLIGIBLE / 2))
        return bool(remaining < self._learnable and effect > max(1, _CLEAR * remaining))


def unit_warnings(files: Mapping[str, F64], channels: Sequence[str], axes: int) -> list[str]:
    """Name the files in which a steady level, such as gravity, is far from the others'. A sensor has `axes` columns."""
    found: dict[str, str] = {}
    for first in range(0, len(channels), axes):
        sensor = slice(first, first + axes)
        levels = np.array([np.linalg.norm(x[:, sensor].mean(axis=0)) for x in files.values()])
        spreads = np.array([np.linalg.norm(x[:, sensor].std(axis=0)) for x in files.values()])
        if levels.all() and np.mean(axes * levels > spreads) >= 0.9:
            for file, ratio in zip(files, levels / np.quantile(levels, 0.5, method="lower"), strict=True):
                if max(ratio, 1 / ratio) > _UNIT_RATIO:
                    found.setdefault(file, f"{', '.join(channels[sensor])} at {ratio:.3g} times the others' level")
    hint = "if that is another unit, convert the file, or the accuracy means nothing"
    more = f" (and {len(found) - 1} more, up to {max(found)})" if len(found) > 1 else ""
    return [f"{min(found)}{more} has {found[min(found)]}; {hint}"] if found else []
