"""Merge so that few neighbours who lie cannot lead far astray, and let nodes lie (SPEC.md 6.14, 6.15)."""

from __future__ import annotations

from collections.abc import Iterable

import numpy as np

from gossamer.spec import fmath, rng
from gossamer.spec.constants import Lie, Robust, Stream
from gossamer.spec.merge import Wave
from gossamer.spec.nn import F32, I64, Bool, ordered_sum
from gossamer.spec.settings import Settings

_HALF = np.float32(0.5)


def liars(settings: Settings) -> Bool:
    """Tell who lies, [N]."""
    return choose_liars(settings.seed, settings.nodes, settings.listed_liars or settings.liars)


def choose_liars(seed: int, nodes: int, given: int | tuple[int, ...]) -> Bool:
    """Mark the listed nodes, or so many that the seed chooses, [N]."""
    ids = np.arange(nodes)
    if isinstance(given, tuple):
        return np.isin(ids, given)
    chosen = np.zeros(nodes, np.bool_)
    chosen[np.lexsort((ids, rng.draws(seed, Stream.LIAR, 0, ids, 0)))[:given]] = True
    return chosen


def lie(settings: Settings, number: int, plain: F32) -> F32:
    """Return what nodes quantize instead of `plain` [P, N] in round `number`."""
    nodes = np.nonzero(liars(settings))[0]
    told = plain.copy()
    told[:, nodes] = falsified(settings, number, nodes, plain[:, nodes])
    return told


def falsified(settings: Settings, number: int, nodes: I64, plain: F32, first: int = 0) -> F32:
    """Return what n liars quantize instead of `plain` [C, n], which are the coordinates from `first` on."""
    if settings.lie is Lie.FLIP:
        return -settings.lie_factor * plain
    if settings.lie is Lie.NOISE:
        draws = rng.draws(settings.seed, Stream.LIE, number, nodes, first + np.arange(len(plain))[:, None])
        return settings.lie_factor * (np.float32(2) * rng.unit(draws) - np.float32(1))
    return plain


@np.errstate(all="ignore")
def robust_merge(settings: Settings, w: F32, waves: Iterable[Wave]) -> F32:
    """Return the weights [P, N], merged with what waits by the experiment's robust rule."""
    waiting = list(waves)
    touched = np.zeros(w.shape, np.bool_)
    for wave in waiting:
        touched[:, wave.nodes] |= wave.covers
    if settings.robust is Robust.CLIPPED:
        in_norm = settings.in_norm[:, None]
        mixed = _clipped(w, settings.own_weight, settings.clip, _covering(waiting, in_norm))
        if not in_norm.all():  # Statistics have distances and a radius of their own (SPEC.md 6.17).
            statistics = _clipped(w, settings.own_weight, settings.clip, _covering(waiting, ~in_norm))
            mixed = np.where(in_norm, mixed, statistics)
    else:
        mixed = _ranked(w, settings.trim if settings.robust is Robust.TRIMMED else None, waiting)
    return np.where(touched & np.isfinite(mixed), mixed, w)


def _covering(waiting: list[Wave], which: Bool) -> list[Wave]:
    """Return what the messages hold of the parameters marked in `which` [P, 1], without those that hold none."""
    waves = []
    for wave in waiting:
        covers = wave.covers & which
        some = covers.any(axis=0)
        waves.append(Wave(wave.nodes[some], wave.values[:, some], covers[:, some], wave.weight[some]))
    return waves


def _ranked(w: F32, trim: int | None, waiting: list[Wave]) -> F32:
    """Return the median, or the mean without `trim` values at either end, of own and waiting values."""
    values = np.full((1 + len(waiting), *w.shape), np.inf, np.float32)  # which no value is: rejected
    values[0] = w
    count = np.ones(w.shape, np.int64)
    for row, wave in zip(values[1:], waiting, strict=True):
        row[:, wave.nodes] = np.where(wave.covers, wave.values, np.float32(np.inf))  # ty: ignore[invalid-assignment]
        count[:, wave.nodes] += wave.covers
    values = np.sort(values, axis=0, kind="stable")
    cut = (count - 1) // 2 if trim is None else np.minimum(trim, (count - 1) // 2)
    if trim is None:
        low, high = (np.take_along_axis(values, at[None], axis=0)[0] for at in (cut, count // 2))
        middle: F32 = np.where(count % 2 == 1, low, (low + high) * _HALF)
        return middle
    total = np.zeros(w.shape, np.float32)
    for place, row in enumerate(values):
        total = np.where((cut <= place) & (place < count - cut), total + row, total)
    kept: F32 = (count - 2 * cut).astype(np.float32)
    return total / kept


def _clipped(w: F32, own_weight: np.float32, clip: np.float32, waiting: list[Wave]) -> F32:
    """Return the mean of own values and of others' that are brought as near as the median message is."""
    nodes = w.shape[1]
    distance = np.full((len(waiting), nodes), np.inf, np.float32)
    for row, wave in zip(distance, waiting, strict=True):
        away = np.where(wave.covers, wave.values - w[:, wave.nodes], np.float32(0))
        covered = wave.covers.sum(axis=0).astype(np.float32)
        row[wave.nodes] = fmath.sqrt(ordered_sum(away * away) / covered)
    bound = clip * _lower_median(distance, _waiting_each(waiting, nodes))
    num, den = own_weight * w, np.full(w.shape, own_weight, np.float32)
    for row, wave in zip(distance, waiting, strict=True):
        far, most = row[wave.nodes], bound[wave.nodes]
        share = np.where(far > most, most / far, np.float32(1))
        near = w[:, wave.nodes] + share * (wave.values - w[:, wave.nodes])
        num[:, wave.nodes] = np.where(wave.covers, num[:, wave.nodes] + near, num[:, wave.nodes])
        den[:, wave.nodes] = np.where(wave.covers, den[:, wave.nodes] + np.float32(1), den[:, wave.nodes])
    return num / den


def _waiting_each(waiting: list[Wave], nodes: int) -> I64:
    count = np.zeros(nodes, np.int64)
    for wave in waiting:
        count[wave.nodes] += 1
    return count


def _lower_median(distance: F32, count: I64) -> F32:
    """Return the lower median of the first `count` [N] of `distance` [M, N]; anything where there is none."""
    if not len(distance):
        return np.zeros(len(count), np.float32)
    place = np.maximum(count - 1, 0) // 2
    found: F32 = np.take_along_axis(np.sort(distance, axis=0), place[None], axis=0)[0]
    return found
