"""Let the speakers of a corpus say any text, by joining the longest runs of its phonemes that they have said."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from random import Random
from typing import Final

import numpy as np

from gossamer.extras.speech.cuts import Cuts
from gossamer.extras.speech.lexicon import PAUSE
from gossamer.extras.speech.spectra import I64

_BARRED: Final = 255  # stands for frames that must not be heard
_PAUSE_FRAMES: Final = 6  # A shorter silence is no place for a command to begin or end.
_PHONEME_FRAMES: Final = 32  # A longer phoneme is probably a fault of the alignment.
_TRIES: Final = 3  # The slowest of so many places is taken, since commands are said more clearly than books are read.


@dataclass(frozen=True)
class _Speaker:
    units: bytes  # all that the speaker says
    starts: I64  # the first frame of each unit, and the end of the last

    def find(self, units: bytes, draw: Random) -> int:
        """Return one of the places at which these units are said."""
        places = [self.units.find(units, draw.randrange(len(self.units))) for _ in range(_TRIES)]
        places = [place if place >= 0 else self.units.index(units) for place in places]
        first, end = units[0] == PAUSE, len(units) - (units[-1] == PAUSE)
        return max(places, key=lambda place: int(self.starts[place + end] - self.starts[place + first]))


class Splicer:
    """Runs are joined in the middle of a phoneme that both have, which keeps the transitions between phonemes real."""

    def __init__(self, cuts: Cuts) -> None:
        self._numbers = {name: number for number, name in enumerate(cuts.phonemes) if name}
        self._speakers = []
        for frames in np.split(cuts.frames, np.flatnonzero(np.diff(cuts.speakers)) + 1):
            first = max(0, int(frames.min()))
            heard = cuts.units[first : frames.max()]
            starts = np.flatnonzero(np.diff(heard, prepend=-2, append=-2))
            units, lengths = heard[starts[:-1]], np.diff(starts)
            is_usable = np.where(units == PAUSE, lengths >= _PAUSE_FRAMES, (units > 0) & (lengths <= _PHONEME_FRAMES))
            self._speakers.append(_Speaker(bytes(np.where(is_usable, units, _BARRED).tolist()), first + starts))
        self._summed = np.cumsum([len(speaker.units) for speaker in self._speakers]).tolist()

    def say(self, phonemes: Sequence[str], draw: Random) -> list[I64] | None:
        """Return the frames of each phoneme in one voice, or None if the drawn speaker lacks one of them."""
        speaker = draw.choices(self._speakers, cum_weights=self._summed)[0]
        if not all(phoneme in self._numbers and self._numbers[phoneme] in speaker.units for phoneme in phonemes):
            return None
        units = bytes([PAUSE, *(self._numbers[phoneme] for phoneme in phonemes), PAUSE])
        places: list[list[int]] = [[] for _ in units]  # where each unit's first half is taken from, and its second
        first = 0
        while first < len(units) - 1:
            end = first + 1
            while end < len(units) and units[first : end + 1] in speaker.units:
                end += 1
            if end > first + 1 or (first and not places[first]):
                for place, own in enumerate(places[first:end], speaker.find(units[first:end], draw)):
                    own.append(place)
            first = max(end - 1, first + 1)
        frames = []
        for own in places[1:-1]:
            head, tail = (np.arange(*speaker.starts[place : place + 2]) for place in (own[0], own[-1]))
            frames.append(np.concatenate([head[: len(head) // 2], tail[len(tail) // 2 :]]))
        return frames
