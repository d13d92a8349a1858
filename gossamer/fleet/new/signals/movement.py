"""Make up everyday movement, such as walking with a board or turning it over, which must not count as a gesture."""

from __future__ import annotations

from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.fleet.new.signals.planning import Plan
from gossamer.fleet.new.signals.sensor import channel_medians
from gossamer.models.files import F64

_Shape = tuple[int, int, int]  # movements, channels and readings
# Strengths are relative to the standard deviation of the gestures, whose peaks are about three times as high.
_STRENGTH: Final = (0.05, 1.0)
_CORNER_HZ: Final = (0.3, 5.0)  # Irregular movement fades above this frequency.
_STRIDE_HZ: Final = (0.5, 2.5)
_HARMONICS: Final = 4
_PERIODIC_SHARE: Final = 0.4
_PASSING_SHARE: Final = 0.4  # So many movements begin and end within a window, as a gesture does.
_PASSING_WINDOWS: Final = (0.1, 0.6)
_ANY_POSE_SHARE: Final = 0.5
_TURNED_SHARE: Final = 0.5
_TURN_RAD: Final = (0.1, 1.2)  # The standard deviation of the angle.
_NUDGED_SHARE: Final = 0.4
_NUDGE_PEAK: Final = 2.0
_TREMOR: Final = (0.05, 0.3)
_FAINT_SHARE: Final = 0.1
_FAINT: Final = (0.02, 0.2)  # relative to the gesture
_FILTERED_SHARE: Final = 0.7
_UNEVEN: Final = 0.6  # The standard deviation of the logarithm of a channel's strength.
_NOISE: Final = (0.001, 0.1)


def movements(plan: Plan, count: int, length: int, rng: np.random.Generator) -> F64:
    """Return readings [count, length, channels] of movements in any orientation, from faint to violent."""
    events = [recording.readings for recording in plan.split.training if recording.label != plan.rest]
    spread = np.sqrt(np.mean([readings.var(axis=0) for readings in events], axis=0))
    moving = _any_movement(plan, (count, len(spread), length), rng)
    nudged = _some(_NUDGED_SHARE, count, rng)
    moving[nudged] = _nudges(plan, (len(nudged), len(spread), length), rng)
    for index in _some(_FAINT_SHARE, count, rng):
        moving[index] = _faint(events[rng.integers(len(events))] / np.where(spread > 0, spread, 1), length, rng)
    moving += _log_uniform(_NOISE, count, rng) * rng.standard_normal(moving.shape, np.float32)
    filtered = _some(_FILTERED_SHARE, count, rng)
    moving[filtered] = _filtered(moving[filtered], rng)

    usual = np.array([plan.sensor.pose_near(events[index]) for index in rng.integers(len(events), size=32)])
    poses = rng.choice(usual, count)
    for index in _some(_ANY_POSE_SHARE, count, rng):
        poses[index] = plan.sensor.any_pose(rng)
    readings: F64 = poses[:, None] + spread * moving.swapaxes(1, 2)
    if len(steady := plan.sensor.steady) == 3:
        turned = _some(_TURNED_SHARE, count, rng)
        # Turning a board moves gravity between its axes, but hardly accelerates it.
        gravity = poses[turned][:, None, steady]
        shaking = (readings[turned][..., steady] - gravity) * _log_uniform((0.1, 1), len(turned), rng)
        readings[np.ix_(turned, np.arange(length), np.array(steady))] = _turned(gravity, moving[turned], rng) + shaking
    return readings


def _any_movement(plan: Plan, shape: _Shape, rng: np.random.Generator) -> F64:
    """Return periodic movements, then lasting irregular ones, and then passing ones."""
    count, channels, length = shape
    moving = _irregular(shape, plan.rate_hz, rng)
    periodic = int(_PERIODIC_SHARE * count)
    moving[:periodic] *= _log_uniform((0.03, 0.7), periodic, rng)
    moving[:periodic] += _periodic((periodic, channels, length), plan.rate_hz, rng)
    # The axes of a limb move together.
    mixing = np.eye(channels) + rng.random((count, 1, 1)) * rng.normal(size=(count, channels, channels))
    moving = _normalized(mixing @ moving)
    passing = int(_PASSING_SHARE * count)
    moving[count - passing :] *= _bells(plan, passing, length, rng)
    return moving * _log_uniform(_STRENGTH, count, rng) * rng.lognormal(0, _UNEVEN, (count, channels, 1))


def _nudges(plan: Plan, shape: _Shape, rng: np.random.Generator) -> F64:
    """Return gentle pushes or turns in one channel, by a hand that trembles in all."""
    count, channels, length = shape
    tremor = _irregular(shape, plan.rate_hz, rng) + rng.random((count, 1, 1)) * rng.normal(size=shape)
    tremor *= _log_uniform(_TREMOR, count, rng) * rng.lognormal(0, _UNEVEN, (count, channels, 1))
    is_pushed = np.arange(channels)[:, None] == rng.integers(channels, size=(count, 1, 1))
    peaks = rng.uniform(-_NUDGE_PEAK, _NUDGE_PEAK, (count, 1, 1))
    return tremor + np.where(is_pushed, peaks * _bells(plan, count, length, rng), 0)


def _bells(plan: Plan, count: int, length: int, rng: np.random.Generator) -> F64:
    distance = (np.arange(length) - rng.uniform(0, length, (count, 1, 1))) / plan.window
    bells: F64 = np.exp(-np.square(distance / _log_uniform(_PASSING_WINDOWS, count, rng)))
    return bells


def _some(share: float, count: int, rng: np.random.Generator) -> NDArray[np.intp]:
    return np.flatnonzero(rng.random(count) < share)


def _filtered(moving: F64, rng: np.random.Generator) -> F64:
    """Apply a sensor's low-pass filter. Otherwise the network takes smooth readings for a sign of a gesture."""
    from scipy.fft import dct, idct  # This import is slow.

    count, _, length = moving.shape
    ratio = np.arange(length) / length / rng.uniform(0.2, 1, (count, 1, 1))
    filtered: F64 = idct(dct(moving) / (1 + ratio ** _log_uniform((2, 30), count, rng)))
    return filtered


def _faint(event: F64, length: int, rng: np.random.Generator) -> F64:
    """Return a hint [channels, length] of a gesture. The features of a shape ignore its size, so a twitch has them."""
    padded = np.pad((event - channel_medians(event)).T, ((0, 0), (length, length)))
    first = length // 2 + int(rng.integers(len(event)))
    faint: F64 = padded[:, first : first + length] * _log_uniform(_FAINT, 1, rng)[0]
    return faint


def _turned(gravity: F64, moving: F64, rng: np.random.Generator) -> F64:
    """Turn each vector [count, 1, 3] roughly about the axis, and at the pace, of its movement's strongest channel."""
    count = len(gravity)
    strongest = moving.var(axis=2).argmax(axis=1)
    angles = moving[np.arange(count), strongest].cumsum(axis=1)[..., None]
    angles = _normalized(angles - angles.mean(axis=1, keepdims=True)) * _log_uniform(_TURN_RAD, count, rng)
    axes = np.eye(3)[strongest % 3, None] + _log_uniform((0.03, 3), count, rng) * rng.normal(size=gravity.shape)
    axes /= np.linalg.norm(axes, axis=2, keepdims=True)
    along = axes * (axes * gravity).sum(axis=2, keepdims=True)
    turned: F64 = along + (gravity - along) * np.cos(angles) + np.cross(axes, gravity) * np.sin(angles)
    return turned


def _irregular(shape: _Shape, rate_hz: int, rng: np.random.Generator) -> F64:
    """Return low-pass noise. It is half of a longer period, so that it need not end where it began."""
    count, channels, length = shape
    hz = np.fft.rfftfreq(2 * length, 1 / rate_hz)
    gain = 1 / (1 + (hz / _log_uniform(_CORNER_HZ, count, rng)) ** rng.uniform(1, 4, (count, 1, 1)))
    spectrum = rng.standard_normal((count, channels, 2 * len(hz)), np.float32).view(np.complex64)
    return _normalized(np.fft.irfft(gain * spectrum)[..., :length])  # ty: ignore[invalid-argument-type]


def _periodic(shape: _Shape, rate_hz: int, rng: np.random.Generator) -> F64:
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
