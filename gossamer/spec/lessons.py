"""Choose the window of a lesson of sound, or refuse it (SPEC.md 15.3, 15.19); the C is gs_lesson.c."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

import numpy as np

from gossamer.spec.learners import F32, U8
from gossamer.spec.wordings import ALIKE_ABOVE, cosine

_STANDS_OUT: Final = np.float32(1.41)
_SPEECH_FAINT: Final = np.float32(1.1)
_SPEECH_CLEAR: Final = np.float32(3)
_NOISE_LIKE: Final = np.float32(0.4)
_FITS_TEXT: Final = np.float32(0.6)


def lesson_window(features: U8, lively: F32, reach: int, *, is_speech: bool, texts: Sequence[bytes] = ()) -> int | None:
    """Return the position of the window that a checked lesson stores, or None if the lesson is refused as silent.

    `features` [n, F] and `lively` [n] are those of the windows that a board remembers, the oldest first. The label
    reaches the last `reach` of them, and does not move forward. `is_speech` tells whether the front end is `words`
    without `mel`. `texts` are the prototypes of the class's wordings.
    """
    noise = lively.argmin()
    centred = features.astype(np.int64) - 128
    if is_speech:
        is_unlike = cosine(centred, centred[noise]) < _NOISE_LIKE
        stands_out = lively > np.where(is_unlike, _SPEECH_FAINT, _SPEECH_CLEAR) * lively[noise]
    else:
        stands_out = lively > _STANDS_OUT * lively[noise]
    candidates = np.flatnonzero(stands_out)
    candidates = candidates[candidates >= len(lively) - reach]
    if not len(candidates):
        return None
    chosen = lively[candidates].argmax()
    fits = np.full(len(candidates), -1, np.float32)
    for text in texts:
        fits = np.maximum(fits, cosine(centred[candidates], np.frombuffer(text, np.uint8).astype(np.int64) - 128))
    if fits[chosen] <= ALIKE_ABOVE and fits.max() > _FITS_TEXT:
        chosen = fits.argmax()
    return int(candidates[chosen])
