"""Make the training windows, as a board would see the recordings within an endless signal.

A board judges overlapping windows, most of which hold only a part of a gesture. Those in which the gesture is far off
centre are trained as rest. The others then lie within `fleet.spacing_s`, in which the firmware reports one event.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from gossamer.fleet.new.signals.logs import Passage, training_passages
from gossamer.fleet.new.signals.planning import Plan
from gossamer.fleet.new.signals.sensor import channel_medians, eased
from gossamer.fleet.new.signals.spacing import movement_in, spacing_of
from gossamer.fleet.new.signals.splitting import is_long_rest
from gossamer.models.files import F64, Recording, by_class
from gossamer.util.progress import with_progress

_SCENES: Final = 2000  # The recordings are varied until all classes together have at least so many.
_STATE_WINDOWS: Final = 4000
_REST_WINDOWS: Final = 3600
# These two are offsets from the centred window, in windows and in spacings.
_REACH: Final = np.repeat([0.2, 0.6, 1.0], [5, 5, 2])  # of each window that is drawn from a scene
_FADING: Final = (0.2, 0.35)  # In this range, the chance of the gesture's label falls from 1 to 0.
_VARIATION: Final = (0.2, 0.12)  # The standard deviations of the logarithms of a gesture's speed and strength.
_LONG_REST_WINDOWS: Final = 3000
_AS_RECORDED: Final = 0.4  # In this share of its scenes, a gesture from a log keeps its real surroundings.
_IN_A_ROW: Final = 0.25  # This is the chance of another gesture on each side of a made-up scene.
_PAUSE_S: Final = (0.3, 0.9)


def recorded_windows(plan: Plan, rng: np.random.Generator) -> Iterator[tuple[F64, str]]:
    """Yield windows [window, channels] with their classes. Classes with few recordings get more variations of each."""
    if plan.has_events:
        yield from _windows_of_events(plan, rng)
        return
    groups = by_class(plan.split.training)
    for label, group in groups.items():
        for window in _state_windows(plan, group, _STATE_WINDOWS // len(groups), rng):
            yield window, label


def resting_windows(plan: Plan, rng: np.random.Generator) -> Iterator[tuple[F64, str]]:
    """Yield windows of made-up rest, if the plan has a class for it."""
    if plan.rest:
        for _ in range(_REST_WINDOWS):
            yield _rest_window(plan, rng), plan.rest


def between_rests(plan: Plan, readings: F64, poses: Sequence[F64], count: int, rng: np.random.Generator) -> F64:
    """Put `count` readings of made-up rest before and after a recording, in two poses."""
    before, after = (
        eased(plan.sensor.rest(pose, count, rng), edge, max(0, int(rng.uniform(-0.1, 0.25) * plan.window)))  # ty: ignore[invalid-argument-type]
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
    pose: F64 = channel_medians(readings) if choice == 3 else readings[edge]
    return pose


def varied(plan: Plan, readings: F64, rng: np.random.Generator) -> F64:
    """Return a movement at another speed, strength and tilt."""
    speed, strength = rng.lognormal(0, _VARIATION)
    mean = readings.mean(axis=0)
    if rng.random() < 0.5:  # Interpolation also smooths the noise, so some variations keep their speed.
        times = np.arange(0, len(readings) - 1, speed)
        readings = np.column_stack([np.interp(times, np.arange(len(readings)), channel) for channel in readings.T])
    return plan.sensor.tilted(mean + strength * (readings - mean), rng)


def _windows_of_events(plan: Plan, rng: np.random.Generator) -> Iterator[tuple[F64, str]]:
    assert plan.rest is not None
    passages = training_passages(plan)
    surroundings = {one: row[max(0, at - 2) : at + 3] for row in passages for at, one in enumerate(row)}
    groups = by_class(list(surroundings))
    rests = groups.pop(plan.rest, [])
    middles = {one: float(np.mean(movement_in(plan, one.readings))) for group in groups.values() for one in group}
    events = list(middles)
    spacing = min(spacing_of(plan), plan.window)
    for name, group in groups.items():
        for index in with_progress(range(max(len(group), _SCENES // len(groups))), "made", f"variations of {name}"):
            event = group[index % len(group)]
            passage = surroundings[event]
            if len(passage) == 1 or rng.random() >= _AS_RECORDED:
                passage = _in_a_row(plan, event, group if rng.random() < 0.5 else events, rng)
            scene, centres = _scene(plan, passage, middles, rng)
            own = rng.choice([centre for centre, one in centres.items() if one is event])
            for middle in own + plan.window * rng.uniform(-_REACH, _REACH):
                distance, label = min((abs(centre - middle), one.label) for centre, one in centres.items())
                is_centred = distance < spacing * rng.uniform(*_FADING)
                first = int(middle) - plan.window // 2
                yield scene[first : first + plan.window], label if is_centred else plan.rest
    long = [one for one in rests if is_long_rest(one, plan.rest, plan.window)]
    short = [one for one in rests if one not in long and len(one.readings)]
    for window in _state_windows(plan, short, _STATE_WINDOWS // (len(groups) + 1), rng):
        yield window, plan.rest
    for window in _state_windows(plan, long, _LONG_REST_WINDOWS, rng):
        mean = window.mean(axis=0)  # Other persons move more, or less.
        yield plan.sensor.tilted(mean + (window - mean) * rng.lognormal(0, 0.3, len(mean)), rng), plan.rest


def _in_a_row(plan: Plan, event: Recording, others: list[Recording], rng: np.random.Generator) -> Passage:
    """Return a gesture, now and then with another one shortly before or after it."""
    before, after = ([others[rng.integers(len(others))]] if rng.random() < _IN_A_ROW else [] for _ in range(2))
    events = [*before, event, *after]
    row = events[:1]
    for following in events[1:]:
        count = max(1, int(rng.uniform(*_PAUSE_S) * plan.rate_hz))
        pause = plan.sensor.rest(_some_pose(plan, row[-1].readings, -1, rng), count, rng)
        for edge in row[-1].readings[-1], following.readings[0]:
            pause = eased(pause, edge, int(rng.uniform(0, 0.5) * count))[::-1]
        row += [Recording(pause), following]
    return row


def _scene(
    plan: Plan, passage: Passage, middles: Mapping[Recording, float], rng: np.random.Generator
) -> tuple[F64, dict[float, Recording]]:
    """Return a variation of a passage between made-up rests, and its events by the indices of their middles."""
    starts = np.cumsum([0, *(len(one.readings) for one in passage)])
    readings = varied(plan, np.concatenate([one.readings for one in passage]), rng)
    poses = [_some_pose(plan, readings, edge, rng) for edge in (0, -1)]
    margin = 2 * plan.window
    stretch = len(readings) / starts[-1]
    centres = {margin + stretch * (starts[at] + middles[one]): one for at, one in enumerate(passage) if one in middles}
    return between_rests(plan, readings, poses, margin, rng), centres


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
