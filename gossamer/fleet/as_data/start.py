"""Give an experiment what a fleet's boards start from: their weights, and how hard those let them train."""

from __future__ import annotations

import hashlib
from typing import TYPE_CHECKING, Final

import numpy as np

from gossamer.errors import RunError
from gossamer.fleet.image.regression import plain_weights
from gossamer.fleet.image.trained_on import COUNT_MAX
from gossamer.fleet.weights.starting import read_given
from gossamer.util.cache import cached, make_cache_folder

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from gossamer.fleet.config.fleet import Fleet
    from gossamer.fleet.image.burst_plan import Effort

_HASH_DIGITS: Final = 24
# These are the constants of gs_bursts_effort.c (SPEC.md 16.14).
_SHARE_MIN: Final = 0.5
_SHARE_FULL: Final = 0.85
_DOUBLED: Final = 4


def cached_start(fleet: Fleet) -> Path:
    """Return a .npy file with the weights of a fleet that has `model.weights`, as boards get them. Raises RunError."""
    given = read_given(fleet)
    assert given is not None
    weights = plain_weights(given) if given.target else given.weights
    digest = hashlib.sha256(weights.tobytes()).hexdigest()[:_HASH_DIGITS]
    path = make_cache_folder(RunError) / "samples" / f"{digest}.npy"
    try:
        return cached(path, lambda made: np.save(made, weights))
    except OSError as error:
        raise RunError(f"cannot be written: {error.strerror}", str(path), "make room in the cache") from error


def eased_effort(fleet: Fleet, full: Effort, present: Sequence[float]) -> Effort:
    """Lower the effort from random weights to that of this fleet, whose boards train on so many samples of each class.

    Boards train harder only as far as their lessons outweigh the samples behind the starting weights. Raises RunError.
    """
    if (given := read_given(fleet)) is None:
        return full
    assert fleet.bursts is not None and fleet.rules.train.local_steps is not None
    counts = {} if fleet.bursts.declines_outlines else given.trained_on.counts
    shares = [1.0]
    for name, count in zip(fleet.own.classes, present, strict=True):
        behind = counts.get(name, 0) if counts else COUNT_MAX
        if behind and name not in given.added:
            counted = count + min(count, _DOUBLED)
            shares.append(counted / (counted + behind))
    level = min(max((min(shares) - _SHARE_MIN) / (_SHARE_FULL - _SHARE_MIN), 0.0), 1.0)
    least = fleet.rules.train.local_steps
    return full._replace(
        local_steps=least + int(level * (full.local_steps - least)),
        gain=1 + level * (full.gain - 1),
        decay=level * full.decay,
    )
