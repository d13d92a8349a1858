"""List the phrases that can be cut out of running speech. Each stands for a command that someone might teach."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.extras.speech.aligning import Alignment
from gossamer.extras.speech.corpora import Utterance
from gossamer.extras.speech.lexicon import Spelled
from gossamer.extras.speech.spectra import I64

UNITS_MAX: Final = 20  # of a text
FRAMES_MIN, FRAMES_MAX = 20, 130  # of a cut
_WORDS_MAX: Final = 6
_PAUSE_MAX: Final = 24  # frames between two words of a cut
_LEAD, _TRAIL = 10, 20  # frames of the pauses around a cut that belong to it, for what the alignment missed
_UNSTRESSED: Final = 15  # frames; a homophone that is no longer, like the "to" in "going to be", sounds different


@dataclass(frozen=True)
class Cuts:
    """Hold the cuts in the order of their frames, so that those of one speaker are neighbours."""

    frames: I64  # [cuts, 4]: where its sound may begin, its first frame, its end, and where its sound may end
    texts: NDArray[np.uint8]  # [cuts, UNITS_MAX], filled up with 0
    recordings: I64
    speakers: I64
    weights: NDArray[np.float64]  # in proportion to which they are drawn
    units: NDArray[np.int16]  # of every frame of the spectra; -1 for those that must not be heard
    kinds: int  # of units
    phonemes: tuple[str, ...]  # Each unit's name in the dictionary, or "" for a letter and the pause.


def list_cuts(
    utterances: Sequence[Utterance], spelled: Spelled, alignment: Alignment, without: Collection[str]
) -> Cuts:
    """Return all runs of a few words. The words in `without`, and what sounds the same, are silenced."""
    recording, _, begin, end = alignment.words.T
    said = [(utterances[at].words[place], spelled.utterances[at][place]) for at, place, *_ in alignment.words.tolist()]
    is_barred, units = _barred(said, end - begin, without), alignment.units.copy()
    for first, last in zip(begin[is_barred], end[is_barred], strict=True):
        units[first:last] = -1
    flat = np.array([unit for _, own in said for unit in own] + [0] * UNITS_MAX, np.uint8)
    offsets = np.cumsum([0] + [len(own) for _, own in said])
    pause = np.where(np.diff(recording) == 0, begin[1:] - end[:-1], 2 * _TRAIL)
    before, after = np.concatenate([[2 * _TRAIL], pause]), np.concatenate([pause, [2 * _TRAIL]])

    first, last = np.repeat(np.arange(len(said)), _WORDS_MAX), np.tile(np.arange(_WORDS_MAX), len(said))
    first, last = first[first + last < len(said)], (first + last)[first + last < len(said)]
    barred, breaks = np.concatenate([[0], np.cumsum(is_barred)]), np.cumsum(before > _PAUSE_MAX)
    frames, length = end[last] - begin[first], offsets[last + 1] - offsets[first]
    usable = (barred[last + 1] == barred[first]) & (breaks[last] == breaks[first])
    usable &= (frames >= FRAMES_MIN) & (frames <= FRAMES_MAX) & (length >= 2) & (length <= UNITS_MAX)
    first, last, length = first[usable], last[usable], length[usable]

    texts = flat[offsets[first, None] + np.arange(UNITS_MAX)] * (np.arange(UNITS_MAX) < length[:, None])
    lead, trail = np.minimum(_LEAD, before[first] // 2), np.minimum(_TRAIL, after[last] // 2)
    speakers = np.unique([one.speaker for one in utterances], return_inverse=True)[1][recording[first]]
    # A cut that begins or ends at a real pause sounds more like a command. Common texts and speakers count for less.
    weights = (1 + (lead > 2)) * (1 + (trail > 2)) / (last - first + 1)
    weights /= np.maximum(1, _times(texts) / 4) ** 0.7 * _times(speakers[:, None]).clip(1000) ** 0.5
    bounds = np.stack([begin[first] - lead, begin[first], end[last], end[last] + trail], axis=1)
    return Cuts(bounds, texts, recording[first], speakers, weights, units, spelled.units, spelled.phonemes)


def _barred(said: Sequence[tuple[str, tuple[int, ...]]], frames: I64, without: Collection[str]) -> NDArray[np.bool_]:
    sounds = {units for word, units in said if word in without}
    is_named = np.array([word.partition("'")[0] in without for word, _ in said], bool)
    sounds_alike = np.array([units in sounds for _, units in said], bool)
    is_barred: NDArray[np.bool_] = is_named | (sounds_alike & (frames > _UNSTRESSED))
    return is_barred


def groups_of(rows: NDArray[np.integer]) -> I64:
    """Number the rows so that equal ones get the same number."""
    keys = np.ascontiguousarray(rows).view(f"V{rows.itemsize * rows.shape[1]}").ravel()
    return np.asarray(np.unique(keys, return_inverse=True)[1], np.int64)


def _times(rows: NDArray[np.integer]) -> I64:
    """Count for each row how often it occurs."""
    groups = groups_of(rows)
    return np.bincount(groups)[groups]
