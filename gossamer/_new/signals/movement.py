"""Make up everyday movement, such as walking with a board or turning it over, which must not count as a gesture."""

from __future__ import annotations

from typing import Final

import numpy as np

from gossamer._new.signals.planning import Plan
from gossamer.models.files import F64

_STRENGTH: Final = (0.05, 1.5)  # relative to the gestures
_CORNER_HZ: Final = (0.3, 5.0)  # Irregular movement fades above this frequency.
_STRIDE_HZ: Final = (0.5, 2.5)
_HARMONICS: Final = 4
_PERIODIC_SHARE: Final = 0.4
_PASSING_SHARE: Final = 0.4  # So many movements begin and end within a window, as a gesture does.
_PASSING_WINDOWS: Final = (0.07, 0.6)
_USUAL_POSE_SHARE: Final = 0.5
_TURNED_SHARE: Final = 0.5
_TURN_RAD: Final = (0.1, 1.2)  # The standard deviation of the angle.
_ONE_AXIS_SHARE: Final = 0.3
_FAINT_SHARE: Final = 0.1
_FAINT: Final = (0.02, 0.2)  # relative to the gesture
_FILTERED_SHARE: Final = 0.5
_UNEVEN: Final = 0.6  # The standard deviation of the logarithm of a channel's strength.
_NOISE: Final = (0.001, 0.1)


def movements(plan: Plan, count: int, length: int, rng: np.random.Generator) -> F64:
    """Return readings [count, length, channels] of movements in any orientation, from faint to violent."""
    events = [recording.readings for recording in plan.split.training if recording.label != plan.rest]
    spread = np.sqrt(np.mean([readings.var(axis=0) for readings in events], axis=0))
    shape = count, len(spread), length
    moving = _irregular(shape, plan.rate_hz, rng)
    periodic = int(_PERIODIC_SHARE * count)
    moving[:periodic] *= _log_uniform((0.03, 0.7), periodic, rng)
    moving[:periodic] += _periodic((periodic, *shape[1:]), plan.rate_hz, rng)
    # The axes of a limb move together.
    mixing = np.eye(len(spread)) + rng.random((count, 1, 1)) * rng.normal(size=(count, len(spread), len(spread)))
    moving = _normalized(mixing @ moving)
    passing = int(_PASSING_SHARE * count)
    distance = (np.arange(length) - rng.uniform(0, length, (passing, 1, 1))) / plan.window
    moving[count - passing :] *= np.exp(-np.square(distance / _log_uniform(_PASSING_WINDOWS, passing, rng)))
    moving *= _log_uniform(_STRENGTH, count, rng) * rng.lognormal(0, _UNEVEN, (count, len(spread), 1))
    along_one = np.flatnonzero(rng.random(count) < _ONE_AXIS_SHARE)
    is_main = np.arange(len(spread))[:, None] == rng.integers(len(spread), size=(len(along_one), 1, 1))
    moving[along_one] *= np.where(is_main, 1.5, _log_uniform((0.05, 0.5), len(along_one), rng))
    for index in np.flatnonzero(rng.random(count) < _FAINT_SHARE):
        moving[index] = _faint(events[rng.integers(len(events))] / np.where(spread > 0, spread, 1), length, rng)
    moving += _log_uniform(_NOISE, count, rng) * rng.standard_normal(shape, np.float32)
    is_filtered = rng.random(count) < _FILTERED_SHARE
    moving[is_filtered] = _filtered(moving[is_filtered], rng)
    poses = np.array([plan.sensor.any_pose(rng) for _ in range(count)])
    usual = np.array([plan.sensor.pose_near(events[index]) for index in rng.integers(len(events), size=32)])
    is_usual = rng.random(count) < _USUAL_POSE_SHARE
    poses[is_usual] = rng.choice(usual, is_usual.sum())
    readings: F64 = poses[:, None] + spread * moving.swapaxes(1, 2)
    if len(steady := plan.sensor.steady) == 3:
        turned = np.flatnonzero(rng.random(count) < _TURNED_SHARE)
        # Turning a board moves gravity between its axes, but hardly accelerates it.
        gravity = poses[turned][:, None, steady]
        shaking = (readings[turned][..., steady] - gravity) * _log_uniform((0.05, 1), len(turned), rng)
        readings[np.ix_(turned, range(length), steady)] = _turned(gravity, moving[turned], rng) + shaking
    return readings


def _filtered(moving: F64, rng: np.random.Generator) -> F64:
    """Apply a sensor's low-pass filter. Otherwise the network takes smooth readings for a sign of a gesture."""
    from scipy.fft import dct, idct  # This import is slow.

    count, _, length = moving.shape
    ratio = np.arange(length) / length / rng.uniform(0.2, 1, (count, 1, 1))
    filtered: F64 = idct(dct(moving) / (1 + ratio ** _log_uniform((2, 30), count, rng)))
    return filtered


def _faint(event: F64, length: int, rng: np.random.Generator) -> F64:
    """Return a hint [channels, length] of a gesture. The features of a shape ignore its size, so a twitch has them."""
    padded = np.pad((event - np.median(event, axis=0)).T, ((0, 0), (length, length)))
    first = length // 2 + int(rng.integers(len(event)))
    faint: F64 = padded[:, first : first + length] * _log_uniform(_FAINT, 1, rng)[0]
    return faint


def _turned(gravity: F64, moving: F64, rng: np.random.Generator) -> F64:
    """Turn each vector [count, 1, 3] about some axis, at the pace of its movement's strongest channel."""
    count = len(gravity)
    angles = moving[np.arange(count), moving.var(axis=2).argmax(axis=1)].cumsum(axis=1)[..., None]
    angles = _normalized(angles - angles.mean(axis=1, keepdims=True)) * _log_uniform(_TURN_RAD, count, rng)
    axes = rng.normal(size=gravity.shape) ** 3  # Most turns are nearly about one axis of the board.
    axes /= np.linalg.norm(axes, axis=2, keepdims=True)
    along = axes * (axes * gravity).sum(axis=2, keepdims=True)
    turned: F64 = along + (gravity - along) * np.cos(angles) + np.cross(axes, gravity) * np.sin(angles)
    return turned


def _irregular(shape: tuple[int, int, int], rate_hz: int, rng: np.random.Generator) -> F64:
    """Return low-pass noise. It is half of a longer period, so that it need not end where it began."""
    count, channels, length = shape
    hz = np.fft.rfftfreq(2 * length, 1 / rate_hz)
    gain = 1 / (1 + (hz / _log_uniform(_CORNER_HZ, count, rng)) ** rng.uniform(1, 4, (count, 1, 1)))
    spectrum = rng.standard_normal((count, channels, 2 * len(hz)), np.float32).view(np.complex64)
    return _normalized(np.fft.irfft(gain * spectrum)[..., :length])


def _periodic(shape: tuple[int, int, int], rate_hz: int, rng: np.random.Generator) -> F64:
    """Return swings with overtones, in which all channels keep one pace."""
    count, channels, length = shape
    orders = np.arange(1, _HARMONICS + 1)
    angles = 2 * np.pi * _log_uniform(_STRIDE_HZ, count, rng) * orders[:, None] * np.arange(length) / rate_hz
    cosines, sines = rng.normal(size=(2, count, channels, _HARMONICS)) / orders ** rng.uniform(0.5, 3, (count, 1, 1))
    return _normalized(cosines @ np.cos(angles) + sines @ np.sin(angles))


def _normalized(moving: F64) -> F64:
    scaled: F64 = moving / np.sqrt(np.square(moving).mean(axis=(1, 2), keepdims=True))
    return scaled


def _log_uniform(limits: tuple[float, float], count: int, rng: np.random.Generator) -> F64:
    return np.exp(rng.uniform(np.log(limits[0]), np.log(limits[1]), (count, 1, 1)))
