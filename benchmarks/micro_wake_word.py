"""Measure microWakeWord's model for "alexa" on the recordings and in the rooms of the task `alexa` of words.py.

Run: pip install pymicro-wakeword, then python benchmarks/micro_wake_word.py --wake-words DIR --background DIR [DIR ...]

docs/results/senses.md has the results. The model has its own default limit, and gets the 16 kHz that it was made for.
"""

from __future__ import annotations

import argparse
from pathlib import Path

import numpy as np
from numpy.typing import NDArray
from pymicro_wakeword import MicroWakeWord, MicroWakeWordFeatures, Model
from words import LEVEL, WAKE_WORD, across_the_room, background_sound, loudest, sensed, shuffled

RATE_HZ = 16000
SLOT = 40960  # Each recording gets 2.56 s, as in words.py.
HOP = 160
DEAF = SLOT // 2  # Detections within so many samples count as one, as on a board of Gossamer.


def detections(samples: NDArray[np.int16]) -> list[int]:
    """Return the samples at which the wake word is reported."""
    model = MicroWakeWord.from_builtin(Model.ALEXA)
    found = [-DEAF]
    for frame, features in enumerate(MicroWakeWordFeatures().process_streaming(samples.tobytes())):
        if model.process_streaming(features) and HOP * frame >= found[-1] + DEAF:
            found.append(HOP * frame)
    return found[1:]


def main() -> None:
    """Print how many recordings are found, and the false alarms."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--wake-words", type=Path, required=True, help="audio/ of Picovoice's wake-word benchmark")
    parser.add_argument("--background", type=Path, nargs="+", required=True, help="folders of talk or music")
    parser.add_argument("--minutes", type=float, default=20, help="of each such folder, at most")
    given = parser.parse_args()
    draw = np.random.default_rng(0)
    clips = [loudest(clip, RATE_HZ) for clip in shuffled(given.wake_words / WAKE_WORD, draw, RATE_HZ)]
    slots = [np.pad(clip * (LEVEL / clip.std()), (0, SLOT - len(clip))) for clip in clips]
    near = np.concatenate([np.zeros(SLOT), *slots])
    for name, sound in (("nearby", near), ("across the room", across_the_room(near, draw, RATE_HZ))):
        found = {sample // SLOT for sample in detections(sensed(sound, draw))} - {0}
        print(f"found {name}: {len(found)} of {len(clips)}", flush=True)
    for folder in given.background:
        samples = background_sound(folder, given.minutes, RATE_HZ)
        print(f"alarms, {folder.name}: {len(detections(samples))} in {len(samples) / RATE_HZ / 60:.0f} min", flush=True)


if __name__ == "__main__":
    main()
