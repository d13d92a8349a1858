"""Make a corpus of short phrases that synthetic voices say alone, as people say commands.

This needs the programs `espeak-ng` and `flite`, and for Piper's voices the package `piper-tts`.
"""

from __future__ import annotations

import io
import json
import subprocess
import wave
from collections.abc import Callable, Collection, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Final

import numpy as np
from numpy.typing import NDArray
from scipy.signal import resample_poly

from gossamer.extras.speech.lexicon import Dictionary
from gossamer.extras.speech.progress import tracked
from gossamer.spec.fronts.tables import RATE_HZ

Voice = Callable[[str], bytes]  # returns a WAV file

_ESPEAK: Final = ("en-us", "en-us+f3", "en-gb", "en-gb+f2")
_FLITE: Final = ("slt", "rms", "awb", "kal16")
_WORDS: Final = 20_000
_FLATNESS: Final = 0.75  # words are drawn in proportion to their rank to the power of minus this
_WORD_COUNTS: Final = (0.25, 0.55, 0.2)  # the shares of phrases with one, two and three words
_PHONEMES_MIN, _PHONEMES_MAX = 2, 14
_HEADER: Final = 44  # bytes of a WAV file
_PAUSE: Final = RATE_HZ // 10


def phrases(words: Sequence[str], dictionary: Dictionary, without: Collection[str], seed: int) -> Iterator[str]:
    """Yield random phrases without end. `words` has the most common first; `without` bars homophones too."""
    barred = {dictionary.get(word) for word in without}
    usable = [word for word in words if word.isalpha() and word in dictionary and dictionary[word] not in barred]
    usable = [word for word in usable[:_WORDS] if len(word) > 1]
    cumulative = np.cumsum((np.arange(len(usable)) + 10.0) ** -_FLATNESS)
    draw = np.random.default_rng(seed)
    while True:
        count = 1 + draw.choice(len(_WORD_COUNTS), p=_WORD_COUNTS)
        chosen = [usable[at] for at in np.searchsorted(cumulative, draw.random(count) * cumulative[-1])]
        if _PHONEMES_MIN <= sum(len(dictionary[word]) for word in chosen) <= _PHONEMES_MAX:
            yield " ".join(chosen)


def speak(out: Path, texts: Iterator[str], count: int, pipers: Sequence[Path]) -> None:
    """Record so many texts, each with the next voice. Flite's voices are the best for their time, and say the most."""
    groups: list[list[tuple[str, Voice]]] = [[(f"flite-{name}", partial(_flite, name))] for name in _FLITE]
    groups.append([(f"espeak-{name}", partial(_espeak, name)) for name in _ESPEAK])
    if pipers:
        groups.append([(f"piper-{path.stem.split('-')[1]}", _piper(path)) for path in pipers])
    for at in tracked(range(count), "speaking"):
        turn, place = divmod(at, len(groups))
        name, voice = groups[place][turn % len(groups[place])]
        _record(out, name, voice, next(texts))


def _record(out: Path, name: str, voice: Voice, text: str) -> None:
    """Write OUT/TEXT/NAME_0.wav, unless it exists."""
    path = out / text / f"{name}_0.wav"
    if path.exists():
        return
    samples = _resampled(voice(text))
    path.parent.mkdir(parents=True, exist_ok=True)
    with wave.open(str(path), "wb") as file:
        file.setparams((1, 2, RATE_HZ, 0, "NONE", ""))
        file.writeframes(samples.tobytes())


def _resampled(content: bytes) -> NDArray[np.int16]:
    """Read a WAV file whose header may lack the length, as it does in a pipe, and put pauses around it."""
    rate_hz = int.from_bytes(content[24:28], "little")
    samples = resample_poly(np.frombuffer(content[_HEADER:], np.int16) / 2, RATE_HZ, rate_hz)
    return np.pad(samples, _PAUSE).astype(np.int16)


def _espeak(name: str, text: str) -> bytes:
    return subprocess.check_output(["espeak-ng", "-v", name, "-s", "160", "--stdout", text])


def _flite(name: str, text: str) -> bytes:
    return subprocess.check_output(["flite", "-voice", name, "-t", text, "-o", "/dev/stdout"])


def _piper(path: Path) -> Voice:
    import onnxruntime
    from piper import PiperConfig, PiperVoice

    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = 1
    config = PiperConfig.from_dict(json.loads(Path(f"{path}.json").read_text(encoding="utf-8")))
    voice = PiperVoice(onnxruntime.InferenceSession(path, options), config)

    def say(text: str) -> bytes:
        content = io.BytesIO()
        with wave.open(content, "wb") as file:
            voice.synthesize_wav(f"{text}.", file)
        return content.getvalue()

    return say
