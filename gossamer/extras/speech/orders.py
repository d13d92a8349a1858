"""Make windows in which commands for a home are said: by synthetic voices, spliced, and with real single words."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from functools import cache
from random import Random
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.extras.speech.corpora import Utterance
from gossamer.extras.speech.cuts import UNITS_MAX
from gossamer.extras.speech.household import Order, draw_order
from gossamer.extras.speech.network import WINDOW
from gossamer.extras.speech.spectra import LINES, Spectra, power_spectra
from gossamer.extras.speech.splicing import Splicer
from gossamer.extras.typed import pronounce
from gossamer.spec.fronts import F32

_SHIFT_FRAMES: Final = 20  # A board wants a typed command in five successive windows, up to so far off centre.
_SYNTHETIC: Final = 0.2  # Synthetic voices say this share of the commands.
_REAL_AT_EDGE: Final = 0.7  # This is the chance that a word is replaced by a recording of it alone.
_REAL_INSIDE: Final = 0.3  # The chance is lower within a longer phrase.
_HUM_LINES: Final = 5
_GAP_FRAMES: Final = 25  # A sound that is farther from a word than this is no part of it.

Takes = Mapping[str, Sequence[F32]]  # the spectra of each text's recordings


@cache
def _phonemes_of_word(word: str) -> tuple[str, ...]:
    return tuple(phoneme for part in pronounce(word, {}) for phoneme in part.phonemes)


def phonemes_of(text: str) -> list[str]:
    """Pronounce a text as a fleet file's wording is."""
    return [phoneme for word in text.split() for phoneme in _phonemes_of_word(word)]


def takes_of(utterances: Sequence[Utterance], recordings: Iterable[NDArray[np.int16]]) -> Takes:
    """Return recordings of single commands by their text, without the silence around them."""
    takes = defaultdict(list)
    for utterance, samples in zip(utterances, recordings, strict=True):
        if len(samples):
            takes[" ".join(utterance.words)].append(_spoken_part(power_spectra(samples)))
    return dict(takes)


class Orders:
    """Draw commands with their sounds."""

    def __init__(
        self,
        spectra: Spectra,
        splicer: Splicer,
        things: Sequence[str],
        words: Takes,
        synthetic: Sequence[tuple[Order, Sequence[F32]]],
    ) -> None:
        self._spectra, self._splicer, self._things = spectra, splicer, things
        self._words, self._synthetic = words, synthetic

    def draw(self, draw: Random) -> tuple[Order, F32]:
        """Return a command, and a window [WINDOW, LINES] in which it is said at any usual speed."""
        while True:
            sound: F32 | None
            if self._synthetic and draw.random() < _SYNTHETIC:
                order, takes = draw.choice(self._synthetic)
                sound = draw.choice(takes)
            else:
                order = draw_order(draw, self._things)
                sound = self._spliced(order.text, draw)
            if sound is not None and len(phonemes_of(order.text)) <= UNITS_MAX:
                return order, _placed(sound, draw)

    def _spliced(self, text: str, draw: Random) -> F32 | None:
        if (frames := self._splicer.say(phonemes_of(text), draw)) is None:
            return None
        words, parts = text.split(), []
        for at, word in enumerate(words):
            count = len(phonemes_of(word))
            sound, frames = self._spectra.powers(np.concatenate(frames[:count])), frames[count:]
            is_at_edge = len(words) == 2 or at == len(words) - 1
            if word in self._words and draw.random() < (_REAL_AT_EDGE if is_at_edge else _REAL_INSIDE):
                sound = draw.choice(self._words[word])
                sound = _stretched(sound, len(sound) * draw.uniform(0.8, 1.2) if is_at_edge else draw.uniform(18, 34))
            elif word == "the":
                sound = _stretched(sound, draw.uniform(7, 15))
            else:
                sound = _stretched(sound, len(sound) * draw.uniform(0.8, 1.35 if is_at_edge else 1.1))
            if at and len(words) == 2:
                parts.append(np.zeros((int(32 * draw.random() ** 3), LINES), np.float32))
            loudest = np.sort(sound.sum(axis=1))[-8:].mean() + 1e-6
            parts.append(sound * np.float32(10 ** draw.uniform(-0.4, 0.4) * (0.4 if word == "the" else 1) / loudest))
        return np.concatenate(parts)


def _spoken_part(powers: F32) -> F32:
    """Keep the loudest run of sound, with its faint ending, which may be the "f" of "off"."""
    power = powers[:, _HUM_LINES:].sum(axis=1)
    floor = np.clip(4 * np.percentile(power, 15), power.max() / 2000, power.max() / 30)
    loud = np.flatnonzero(power >= floor)
    runs = np.split(loud, np.flatnonzero(np.diff(loud) > _GAP_FRAMES) + 1)
    run = max(runs, key=lambda run: float(power[run].sum()))
    return powers[run[0] : run[-1] + 4].copy()


def _stretched(sound: F32, frames: float) -> F32:
    return np.asarray(sound[np.linspace(0, len(sound), round(frames), endpoint=False).astype(int)])


def _placed(sound: F32, draw: Random) -> F32:
    """Stretch a command unevenly, and put it near the middle of a window. A slow one sticks out."""
    frames = min(len(sound) * draw.uniform(0.7, 1.3), draw.uniform(110, 150))
    share = (np.arange(WINDOW) - WINDOW / 2 + draw.uniform(-_SHIFT_FRAMES, _SHIFT_FRAMES)) / frames + 0.5
    turn = np.pi * share.clip(0, 1)
    bend = draw.uniform(-0.2, 0.2) * np.sin(turn) + draw.uniform(-0.12, 0.12) * np.sin(2 * turn)
    at = (len(sound) * (share + bend / np.pi)).astype(int).clip(0, len(sound) - 1)
    gain = ((share >= 0) & (share < 1)) * 10 ** (-draw.uniform(0, 0.8) * (2 * share - 1).clip(0, 1) ** 2)
    return np.asarray(sound[at] * gain.astype(np.float32)[:, None])
