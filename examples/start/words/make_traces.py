"""Synthesize four voices that say the commands in rooms with other noises, and import them as traces.

Run: python make_traces.py
"""

from __future__ import annotations

import sys
import tempfile
import tomllib
import wave
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from gossamer.cli import main

HERE = Path(__file__).parent
RATE_HZ, VOICES, TIMES = 8000, 4, 6
# The three resonances of each sound in Hz; the last two sounds are hisses.
SOUNDS = np.array(
    [
        *((730, 1090, 2440), (530, 1840, 2480), (270, 2290, 3010), (570, 840, 2410), (300, 870, 2240)),
        *((490, 1350, 1690), (250, 1100, 2600), (660, 1720, 2410), (3300, 3600, 3800), (1900, 2500, 3000)),
    ]
)
HISSES = 8
Audio = NDArray[np.float64]


def spoken(sounds: NDArray[np.int64], voice: int, draw: np.random.Generator) -> Audio:
    """Return a word: a buzz or a hiss, shaped by resonances that glide from sound to sound."""
    frame, count = 256, int(len(sounds) * draw.uniform(7, 9))
    pitch_hz = (105 + 10 * voice) * draw.uniform(0.9, 1.1) * np.linspace(1.1, 0.9, (count + 1) * frame // 2)
    buzz = np.diff(np.floor(np.cumsum(pitch_hz) / RATE_HZ), prepend=0)
    hz, word = np.fft.rfftfreq(frame, 1 / RATE_HZ), np.zeros(len(buzz))
    for number, place in enumerate(np.linspace(0, len(sounds) - 1, count)):
        own = slice(number * frame // 2, number * frame // 2 + frame)
        peaks = [np.interp(place, range(len(sounds)), row) * (0.98 + 0.013 * voice) for row in SOUNDS[sounds].T]
        shape = sum(1 / (1 + ((hz - peak) / 90) ** 2) / 2**rank for rank, peak in enumerate(peaks))
        source = draw.normal(0, 0.05, frame) if sounds[round(place)] >= HISSES else buzz[own]
        word[own] += np.fft.irfft(np.fft.rfft(source * np.hanning(frame)) * shape)
    return word * np.hanning(len(word)) ** 0.5 / word.std()


def noise(draw: np.random.Generator) -> Audio:
    """Return something that is no speech: a thump, a clatter or a whistle."""
    time_s = np.arange(int(RATE_HZ * draw.uniform(0.3, 1.2))) / RATE_HZ
    rustle = np.convolve(draw.normal(0, 1, len(time_s)), np.ones(draw.integers(1, 30)), "same")
    sound = np.sin(2 * np.pi * draw.uniform(200, 3000) * time_s) if draw.random() < 0.3 else rustle
    return sound / sound.std() * np.exp(-time_s * draw.uniform(2, 20))


def write_voice(path: Path, classes: list[str], voice: int) -> None:
    """Write one recording, and its labels as Audacity exports them."""
    draw = np.random.default_rng([3, voice])
    words = [np.random.default_rng([5, place]).permutation(len(SOUNDS))[:5] for place in range(len(classes))]
    parts, labels = [np.zeros(RATE_HZ)], []
    for turn in range(TIMES * len(classes) + 12):
        is_command = turn < TIMES * len(classes)
        word = (spoken(words[turn % len(classes)], voice, draw) if is_command else noise(draw)) * draw.uniform(
            800, 2500
        )
        begin_s = sum(map(len, parts)) / RATE_HZ
        if is_command:
            labels.append(f"{begin_s}\t{begin_s + len(word) / RATE_HZ}\t{classes[turn % len(classes)]}\n")
        parts += [word, np.zeros(RATE_HZ * 3 // 2)]
    samples = np.concatenate(parts)
    samples += draw.normal(0, 15 + 10 * voice, len(samples))
    with wave.open(str(path), "wb") as file:
        file.setparams((1, 2, RATE_HZ, 0, "NONE", ""))
        file.writeframes(samples.clip(-32768, 32767).astype("<i2").tobytes())
    path.with_suffix(".txt").write_text("".join(labels), "utf-8")


if __name__ == "__main__":
    names = tomllib.loads((HERE / "words.toml").read_text("utf-8"))["fleet"]["classes"]
    with tempfile.TemporaryDirectory() as folder:
        for number in range(VOICES):
            write_voice(Path(folder, f"voice{number}.wav"), names, number)
        sys.exit(main(["fleet", "traces", folder, "--fleet", str(HERE / "words.toml"), "-o", str(HERE / "traces")]))
