"""Set a model's limit on recordings that it was not trained on, and score it there as an owner would use it."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Final

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray
from scipy.signal import fftconvolve, lfilter

from gossamer.errors import GossamerError
from gossamer.extras.speech.corpora import Utterance
from gossamer.extras.speech.spectra import I64, levels_of, power_spectra
from gossamer.spec.fronts import F32
from gossamer.spec.fronts.tables import BANDS, HOP, RATE_HZ, step_weights
from gossamer.spec.spotting import spot_events

ALARMS_PER_HOUR: Final = 1.5  # that the limit leaves, for three words; the aim is at most 2 in other talk
_WORDS, _LESSONS, _DRAWS = 3, 3, 200
_STEP, _WINDOW_STEPS, _SLOT_STEPS = 8 * HOP, 16, 32  # each clip has a slot of its own
_STEP_MS: Final = 1000 * _STEP // RATE_HZ
_SPEECH_COUNTS, _HISS_COUNTS = 2500, 10  # RMS of speech near a board, and of its microphone's own noise
_LIMIT_MIN: Final = 0.3

Samples = NDArray[np.int16]
Embed = Callable[[F32], F32]  # from levels [steps, 8, BANDS] to the features of each window of 16 steps


@dataclass(frozen=True)
class Scores:
    """Hold the limit, and the share of commands that are found with it."""

    limit: float
    near: float
    far: float
    others: float  # spoken by those who did not teach, near the board; NaN if there are none


@dataclass(frozen=True)
class Validation:
    """Hold the levels [steps, 8, BANDS] of commands near a board and across the room, and of talk."""

    near: F32
    far: F32
    talk: F32
    words: I64
    speakers: I64

    @classmethod
    def of(cls, commands: Sequence[Utterance], clips: Iterable[Samples], talk: Iterable[Samples]) -> Validation:
        """Prepare the recordings. Raises GossamerError if there are too few."""
        draw = np.random.default_rng(0)
        kept = [(one, _slot(clip)) for one, clip in zip(commands, clips, strict=True) if len(clip)]
        words = np.unique([" ".join(one.words) for one, _ in kept], return_inverse=True)[1]
        speakers = np.unique([one.speaker for one, _ in kept], return_inverse=True)[1]
        if not _teachers(words, speakers):
            what = f"no speaker says {_WORDS} words more than {_LESSONS} times each"
            raise GossamerError(what, "--commands", "name the files WORD/SPEAKER_1.wav, WORD/SPEAKER_2.wav and so on")
        heard = [_levels(samples) for samples in talk if len(samples) >= _STEP]
        if sum(map(len, heard)) < _WINDOW_STEPS:
            raise GossamerError("has too little usable sound", "--talk", "give an hour or more of talk and music")
        near = [_levels(slot + draw.normal(0, _HISS_COUNTS, len(slot))) for _, slot in kept]
        far = [_levels(_across_the_room(slot, draw)) for _, slot in kept]
        return cls(np.concatenate(near), np.concatenate(far), np.concatenate(heard), words, speakers)

    @property
    def hours(self) -> float:
        """Return the length of the talk."""
        return len(self.talk) * _STEP_MS / 3.6e6

    def score(self, embed: Embed) -> Scores:
        """Teach three words by one speaker, many times over. A window counts as the word that it is most like."""
        near, far = (_by_slot(embed(levels)) for levels in (self.near, self.far))
        loudness = np.sqrt((10**self.near).sum(axis=(1, 2)))
        lively = sliding_window_view(loudness, _WINDOW_STEPS) @ np.array(step_weights(_WINDOW_STEPS))
        lessons = near[np.arange(len(near)), _by_slot(lively).argmax(axis=1)]
        near, far, talk = _directions(near), _directions(far), _directions(embed(self.talk))
        draw, teachers = np.random.default_rng(0), _teachers(self.words, self.speakers)
        alarms, cosines = [], []
        for turn in range(_DRAWS):
            teacher, known = teachers[turn % len(teachers)]
            words, is_own = np.sort(draw.choice(known, _WORDS, replace=False)), self.speakers == teacher
            taught = np.stack([draw.permutation(np.flatnonzero(is_own & (self.words == w)))[:_LESSONS] for w in words])
            means = _directions(lessons[taught].mean(axis=1))
            alarms.append(_alarms((talk @ means.T).max(axis=1)))
            is_asked, places = np.isin(self.words, words), np.searchsorted(words, self.words)
            is_asked[taught] = False
            cases = (near, is_asked & is_own), (far, is_asked & is_own), (near, is_asked & ~is_own)
            cosines.append([_if_right(x[asked] @ means.T, places[asked]) for x, asked in cases])
        allowed = int(ALARMS_PER_HOUR * self.hours * _DRAWS)
        too_many = np.sort(np.concatenate([*alarms, [_LIMIT_MIN] * (allowed + 1)]))[-1 - allowed]
        limit = float(np.ceil(100 * too_many) / 100)
        found = [np.concatenate(case) >= limit for case in zip(*cosines, strict=True)]
        return Scores(min(limit, 1), *(float(own.mean()) if len(own) else np.nan for own in found))


def _teachers(words: I64, speakers: I64) -> list[tuple[int, I64]]:
    """Return the speakers who can teach, each with the words that they say often enough."""
    known = [(int(one), np.flatnonzero(np.bincount(words[speakers == one]) > _LESSONS)) for one in np.unique(speakers)]
    return [(one, own) for one, own in known if len(own) >= _WORDS]


def _alarms(likeness: F32) -> F32:
    """Return the cosine of each event that a board would report with the lowest limit."""
    ms = _STEP_MS * np.arange(len(likeness))
    return likeness[spot_events(ms, likeness > _LIMIT_MIN, likeness, _WINDOW_STEPS * _STEP_MS, _STEP_MS)]


def _slot(clip: Samples) -> NDArray[np.float64]:
    """Put the middle of a clip into the middle of a slot, with its loudest 400 ms at the level of speech."""
    room = _SLOT_STEPS * _STEP
    x = clip[max(0, len(clip) - room) // 2 :][:room] - clip.mean()
    x = np.pad(x, ((room - len(x)) // 2, (room - len(x) + 1) // 2))
    return np.asarray(x * _SPEECH_COUNTS / np.sqrt(np.sort(x.reshape(-1, _STEP).var(axis=1))[-5:].mean() + 1e-9))


def _across_the_room(x: NDArray[np.float64], draw: np.random.Generator) -> NDArray[np.float64]:
    """Add as much reverberation of 0.5 s as there is direct sound, and a fan 20 dB below; then take 20 dB off."""
    seconds = np.arange(RATE_HZ // 2) / RATE_HZ
    response = draw.normal(size=len(seconds)) * 10 ** (-6 * seconds) * (seconds > 0.004)
    response /= np.linalg.norm(response)
    response[0] = 1
    fan = lfilter([1], [1, -0.8], draw.normal(size=len(x)))
    heard = fftconvolve(x, response / np.sqrt(2))[: len(x)] + 0.1 * _SPEECH_COUNTS * fan / fan.std()
    return np.asarray(0.1 * heard + draw.normal(0, _HISS_COUNTS, len(x)))


def _levels(samples: NDArray[np.float64] | Samples) -> F32:
    whole = samples[: len(samples) // _STEP * _STEP].clip(-32768, 32767).astype(np.int16)
    return levels_of(power_spectra(whole)).reshape(-1, _STEP // HOP, BANDS)


def _by_slot(windows: F32) -> F32:
    """Return [slots, windows that lie within the slot, ...]."""
    slots = np.arange(0, len(windows), _SLOT_STEPS)
    return np.asarray(windows[slots[:, None] + np.arange(_SLOT_STEPS - _WINDOW_STEPS + 1)])


def _directions(x: F32) -> F32:
    return np.asarray(x / (np.linalg.norm(x, axis=-1, keepdims=True) + 1e-9), np.float32)


def _if_right(cosines: F32, words: I64) -> F32:
    """Return the best of each clip's cosines [clips, windows, words] if it is for the clip's own word, and else 0."""
    best = cosines.max(axis=1)
    return np.where(best.argmax(axis=1) == words, best.max(axis=1), np.float32(0))
