"""Change the rate of audio that arrives in blocks."""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import Final

import numpy as np
from numpy.typing import NDArray

_HALF_TAPS: Final = 16
_KAISER_BETA: Final = 7.0  # The filter is flat up to 0.43 of the lower rate, and 70 dB down from 0.57 on.

Values = NDArray[np.float32]  # [n, channels], with full scale at 1


def resample_blocks(blocks: Iterator[Values], from_hz: int, rate_hz: int) -> Iterator[Values]:
    """Yield the audio of at least one block at another rate, without a seam where two blocks meet."""
    from scipy.signal import firwin, resample_poly  # Importing takes a second, and most traces do not need it.

    up, down = (hz // math.gcd(from_hz, rate_hz) for hz in (rate_hz, from_hz))
    half = _HALF_TAPS * max(up, down)
    taps = firwin(2 * half + 1, 1 / max(up, down), window=("kaiser", _KAISER_BETA)).astype(np.float32)
    # The filter reaches this many input samples to each side. Every `down` of them begin at an output sample.
    reach = math.ceil((half // up + 1) / down) * down
    pending = next(blocks)
    # The filter pads with zeros, which would turn a microphone's offset into a click at each end.
    offset = pending.mean(axis=0, keepdims=True)
    pending = pending - offset
    done = 0  # The first input samples of `pending` are there only for the filter to look back at.
    for block in blocks:
        if (end := (len(pending) - reach) // down * down) >= done + reach:
            yield resample_poly(pending, up, down, window=taps)[done * up // down : end * up // down] + offset
            pending = pending[end - reach :]
            done = reach
        pending = np.concatenate([pending, block - offset])
    yield resample_poly(pending, up, down, window=taps)[done * up // down :] + offset
