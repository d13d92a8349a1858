"""Notice a machine whose features do not fit the scaling, so that a board cannot see them change."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

import numpy as np

from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.image.front import front_features
from gossamer.fleet.traces.trace import Trace
from gossamer.spec.front import to_bytes
from gossamer.spec.fronts import F32

_CLIPPED_SHARE: Final = 0.02
_KINDS: Final = ("motion", "impact", "raw")  # Their scaling is measured on traces, which may be of another machine.


def clipping_notes(fleet: Fleet, trace: Trace, scaling: F32) -> Iterator[str]:
    """Yield a warning if features of the first learning time lie at the ends of a byte."""
    front = fleet.own.front
    if fleet.own.learn_normal_s is None or front.kind not in _KINDS:
        return
    wanted = max(1, fleet.own.learn_normal_s * front.rate_hz // front.step)
    clipped = 0
    total = 0
    for windows in trace.window_batches(front.rate_hz, front.window, front.step):
        features = to_bytes(front_features(front, windows[:wanted]), *scaling)
        clipped += int(np.count_nonzero((features == 0) | (features == 255)))
        total += features.size
        wanted -= len(features)
        if wanted == 0:
            break
    if clipped > _CLIPPED_SHARE * total:
        fix = "name this machine's traces in fleet.scaling"
        if front.kind != "raw":
            fix += ', or use the front end "vibration", which has fixed steps'
        yield f"{clipped / total:.0%} of the features are clipped, so faults can go unseen; {fix}"
