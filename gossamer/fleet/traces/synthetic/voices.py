"""Synthesize voices for a fleet that listens and has no recordings yet.

A typed command is said as it is worded, and any other class gets a made-up word. The scaling of older speech models is
measured on these voices, so a change to them makes ESPHome boards drop their examples when such a model is exported
again.
"""

from __future__ import annotations

import tempfile
import wave
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.extras.typed.commands import NO_CLASS, Wording
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.traces.synthetic.formants import say
from gossamer.fleet.traces.tracks import Span, format_track
from gossamer.spec.fronts.tables import RATE_HZ

_VOICES, _TIMES = 4, 6
_LESSONS: Final = 2  # Per voice and class, in a fleet with a wake word.
_WORDS_SEED, _DISTINCT_SEED = 5, 13  # the second is for models with their own scaling, and its words are less alike
# The three resonances of each sound in Hz; the last two sounds are hisses.
_SOUNDS: Final = np.array(
    [
        *((730, 1090, 2440), (530, 1840, 2480), (270, 2290, 3010), (570, 840, 2410), (300, 870, 2240)),
        *((490, 1350, 1690), (250, 1100, 2600), (660, 1720, 2410), (3300, 3600, 3800), (1900, 2500, 3000)),
    ]
)
_HISSES: Final = 8
_Audio = NDArray[np.float64]


def lacks_recordings(fleet: Fleet) -> bool:
    """Tell whether a fleet learns events in sound, and neither names a folder of traces nor has the default one."""
    own = fleet.own
    is_for_words = own.front.is_sound and own.labels == "event" and not own.learn_normal_s
    return is_for_words and "scaling" not in own.model_fields_set and not (fleet.path.parent / own.scaling).exists()


@contextmanager
def synthetic_traces(fleet: Fleet) -> Iterator[Path]:
    """Yield a temporary folder of traces, as `gossamer fleet traces` makes them of four voices. Raises RunError."""
    with tempfile.TemporaryDirectory(prefix="gossamer-") as name:
        voices, traces = Path(name, "voices"), Path(name, "traces")
        voices.mkdir()
        model = fleet.own.front.file
        seed = _DISTINCT_SEED if model and model.speech else _WORDS_SEED
        wordings = [*fleet.own.commands.wordings(), *fleet.own.commands.wake_words()]
        for voice in range(_VOICES):
            path = voices / f"synthetic{voice}.wav"
            labels = _write_voice(path, fleet.own.classes, voice, seed, wordings)
            if fleet.own.wake_word and voice < _VOICES - 1:
                lessons = labels[: _LESSONS * len(fleet.own.classes)]
                path.with_suffix(".told.txt").write_text(format_track(lessons), "utf-8", newline="\n")
        if fleet.own.wake_word:  # An import would cut the commands off from their wake words.
            yield voices
            return
        from gossamer.fleet.traces.importing.command import ImportRequest, import_recordings

        overrides = (*fleet.overrides, 'fleet.traces.files="*"')  # the fleet's own pattern chooses among the traces
        import_recordings(ImportRequest([voices], traces, fleet.path, overrides), lambda warning: None)
        yield traces


def _spoken(sounds: NDArray[np.int64], voice: int, draw: np.random.Generator) -> _Audio:
    """Return a word: a buzz or a hiss, shaped by resonances that glide from sound to sound."""
    frame, count = 256, int(len(sounds) * draw.uniform(7, 9))
    pitch_hz = (105 + 10 * voice) * draw.uniform(0.9, 1.1) * np.linspace(1.1, 0.9, (count + 1) * frame // 2)
    buzz = np.diff(np.floor(np.cumsum(pitch_hz) / RATE_HZ), prepend=0)
    hz, word = np.fft.rfftfreq(frame, 1 / RATE_HZ), np.zeros(len(buzz))
    for number, place in enumerate(np.linspace(0, len(sounds) - 1, count)):
        own = slice(number * frame // 2, number * frame // 2 + frame)
        peaks = [np.interp(place, range(len(sounds)), row) * (0.98 + 0.013 * voice) for row in _SOUNDS[sounds].T]
        shape = sum(1 / (1 + ((hz - peak) / 90) ** 2) / 2**rank for rank, peak in enumerate(peaks))
        source = draw.normal(0, 0.05, frame) if sounds[round(place)] >= _HISSES else buzz[own]
        word[own] += np.fft.irfft(np.fft.rfft(source * np.hanning(frame)) * shape)
    return np.asarray(word * np.hanning(len(word)) ** 0.5 / word.std())


def _noise(draw: np.random.Generator) -> _Audio:
    """Return something that is no speech: a thump, a clatter or a whistle."""
    time_s = np.arange(int(RATE_HZ * draw.uniform(0.3, 1.2))) / RATE_HZ
    rustle = np.convolve(draw.normal(0, 1, len(time_s)), np.ones(draw.integers(1, 30)), "same")
    sound = np.sin(2 * np.pi * draw.uniform(200, 3000) * time_s) if draw.random() < 0.3 else rustle
    return np.asarray(sound / sound.std() * np.exp(-time_s * draw.uniform(2, 20)))


def _write_voice(
    path: Path, classes: Sequence[str], voice: int, seed: int, wordings: Sequence[Wording] = ()
) -> list[Span]:
    """Write one recording, and its labels as Audacity exports them. Return those labels."""
    draw = np.random.default_rng([3, voice])
    words = [np.random.default_rng([seed, place]).permutation(len(_SOUNDS))[:5] for place in range(len(classes))]
    parts, labels = [np.zeros(RATE_HZ)], []
    wake_word = next((wording for wording in wordings if wording.label == NO_CLASS), None)
    for turn in range(_TIMES * len(classes) + 12):
        is_command = turn < _TIMES * len(classes)
        sounds = [wording.phonemes for wording in wordings if wording.label == turn % len(classes)]
        if is_command and sounds:
            pitch_hz = (105 + 15 * voice) * draw.uniform(0.9, 1.1)
            sound = say(
                sounds[turn // len(classes) % len(sounds)], pitch_hz, 1 + 0.03 * voice, draw.uniform(0.9, 1.1), draw
            )
        else:
            sound = _spoken(words[turn % len(classes)], voice, draw) if is_command else _noise(draw)
        word = sound * draw.uniform(800, 2500)
        if is_command and wake_word:
            parts += [1500 * say(wake_word.phonemes, 105 + 15 * voice, 1 + 0.03 * voice, 1, draw), np.zeros(RATE_HZ)]
        begin_s = sum(map(len, parts)) / RATE_HZ
        if is_command:
            labels.append(Span(begin_s, begin_s + len(word) / RATE_HZ, classes[turn % len(classes)]))
        parts += [word, np.zeros(RATE_HZ * 3 // 2)]
    samples = np.concatenate(parts)
    samples += draw.normal(0, 15 + 10 * voice, len(samples))
    with wave.open(str(path), "wb") as file:
        file.setparams((1, 2, RATE_HZ, 0, "NONE", ""))
        file.writeframes(samples.clip(-32768, 32767).astype("<i2").tobytes())
    path.with_suffix(".txt").write_text(format_track(labels), "utf-8", newline="\n")
    return labels
