"""Make the training windows, as a board would see the recordings within an endless signal.

A board judges overlapping windows, most of which hold only a part of a gesture. Those in which the gesture is far off
centre are trained as rest. The others then lie within one window's length, in which the firmware reports one event.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from gossamer._new.signals.planning import Plan
from gossamer._new.signals.sensor import eased
from gossamer.models.files import F64, Recording, by_class

_SCENES: Final = 1500  # The recordings are varied until all classes together have at least so many.
_STATE_WINDOWS: Final = 4000
_REST_WINDOWS: Final = 3600
# These two are offsets from the centred window, in windows.
_REACH: Final = np.repeat([0.2, 0.6, 1.0], [3, 5, 2])  # of each window that is drawn from a scene
_FADING: Final = (0.15, 0.45)  # In this range, the chance of the gesture's label falls from 1 to 0.
_MOVING: Final = 0.01  # of a recording's high energies
_VARIATION: Final = 0.12  # The standard deviation of the logarithms of a gesture's speed and strength.


def training_windows(plan: Plan, rng: np.random.Generator) -> Iterator[tuple[F64, str]]:
    """Yield windows [window, channels] with their classes. Classes with few recordings get more variations of each."""
    groups = by_class(plan.split.training)
    for label, group in groups.items():
        if plan.has_events and label != plan.rest:
            for index in range(max(len(group), _SCENES // len(groups))):
                yield from _event_windows(plan, group[index % len(group)], rng)
        else:
            for window in _state_windows(plan, group, _STATE_WINDOWS // len(groups), rng):
                yield window, label
    if plan.rest:
        for _ in range(_REST_WINDOWS):
            yield _rest_window(plan, rng), plan.rest


def between_rests(plan: Plan, readings: F64, poses: Sequence[F64], count: int, rng: np.random.Generator) -> F64:
    """Put `count` readings of made-up rest before and after a recording, in two poses."""
    before, after = (
        eased(plan.sensor.rest(pose, count, rng), edge, max(0, int(rng.uniform(-0.1, 0.25) * plan.window)))
        for pose, edge in zip(poses, readings[[0, -1]], strict=True)
    )
    return np.concatenate([before[::-1], readings, after])


def _some_pose(plan: Plan, readings: F64, edge: int, rng: np.random.Generator) -> F64:
    """Return one of several guesses at the rest beside a recording, so that the network relies on none of them."""
    choice = rng.integers(5)
    if choice < 2:
        return plan.sensor.pose_near(readings)
    if choice == 2:
        return plan.sensor.any_pose(rng)
    pose: F64 = np.median(readings, axis=0) if choice == 3 else readings[edge]
    return pose


def _varied(readings: F64, rng: np.random.Generator) -> F64:
    speed, strength = np.exp(rng.normal(0, _VARIATION, 2))
    times = np.arange(0, len(readings) - 1, speed)
    stretched = np.column_stack([np.interp(times, np.arange(len(readings)), channel) for channel in readings.T])
    mean = readings.mean(axis=0)
    # Interpolation also smooths the noise, so some variations keep their speed.
    varied: F64 = mean + strength * ((stretched if rng.random() < 0.5 else readings) - mean)
    return varied


def _middle_of_movement(plan: Plan, readings: F64) -> int:
    """Return the index halfway between the start and the end of a movement. Its peak would vary far more."""
    energy = np.square((readings - np.median(readings, axis=0)) * plan.sensor.counts_per_unit).sum(axis=1)
    moving = np.flatnonzero(energy >= _MOVING * np.quantile(energy, 0.95))
    return int(moving[0] + moving[-1]) // 2


def _event_windows(plan: Plan, recording: Recording, rng: np.random.Generator) -> Iterator[tuple[F64, str]]:
    assert plan.rest is not None
    window = plan.window
    readings = plan.sensor.tilted(_varied(recording.readings, rng), rng)
    poses = [_some_pose(plan, readings, edge, rng) for edge in (0, -1)]
    scene = between_rests(plan, readings, poses, 2 * window, rng)
    best = 2 * window + _middle_of_movement(plan, readings) - window // 2
    for offset in rng.uniform(-_REACH, _REACH):
        label = recording.label if abs(offset) < rng.uniform(*_FADING) else plan.rest
        first = best + int(offset * window)
        yield scene[first : first + window], label


def _state_windows(plan: Plan, group: Sequence[Recording], wanted: int, rng: np.random.Generator) -> Iterator[F64]:
    total = sum(len(recording.readings) for recording in group)
    for recording in group:
        length = len(recording.readings)
        readings = np.pad(recording.readings, ((0, max(0, plan.window - length)), (0, 0)), "reflect")
        windows = sliding_window_view(readings, plan.window, axis=0)
        for first in rng.integers(len(windows), size=1 + max(wanted * length // total, length // plan.window)):
            yield windows[first].T


def _rest_window(plan: Plan, rng: np.random.Generator) -> F64:
    """Return rest in any orientation. In half of the windows, the board is turned to another."""
    sensor = plan.sensor
    readings = plan.split.training[rng.integers(len(plan.split.training))].readings
    pose = sensor.any_pose(rng) if rng.random() < 0.6 else _some_pose(plan, readings, -1, rng)
    window = sensor.rest(pose, plan.window, rng)
    if rng.random() < 0.05:  # A coarse sensor has no noise at rest.
        window[:] = pose
    if rng.random() < 0.5:
        duration = plan.window ** rng.uniform(-0.7, 1)  # Many turns are abrupt, which is the hardest case.
        progress = np.clip((np.arange(plan.window) - rng.integers(plan.window)) / duration + 0.5, 0, 1)
        window += progress[:, None] * (sensor.any_pose(rng) - pose)
    return window
