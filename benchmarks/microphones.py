"""Measure what it costs to record lessons with another microphone than the board's, as the page in a browser does.

Run: python benchmarks/microphones.py --digits DIR

DIR is `recordings` of the Free Spoken Digit Dataset. Each of its six speakers teaches three commands of two digits,
three times each, through a simulated microphone. Boards that start with these lessons (`fleet.lessons`) then hear the
same speaker's other takes through their own microphone, which is flat. Nothing is typed, so they know only the lessons.
The commands are scored by the code of `gossamer fleet try`.

The microphones are filters, gains and noise, and were not fitted to real devices. The page switches the browser's noise
suppression and gain control off, so neither is simulated.

With `english_2`, lessons from another microphone worked about as well as the board's own, unless they were clipped.
"""

from __future__ import annotations

import argparse
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path

import numpy as np
import soundfile
from scipy.signal import butter, iirpeak, lfilter
from words import LEVEL, PAIRS, Audio, Draw, across_the_room, echo, mixed, read, sensed

from gossamer.fleet.traces.tracks import Span, format_track
from gossamer.fleet.trial.trial import TryRequest, try_boards
from gossamer.spec.fronts.tables import RATE_HZ
from gossamer.starters import begin

CLASSES = ("first", "second", "third")
LESSONS = 3
SLOT = 3 * RATE_HZ  # The samples from one command to the next.
Effect = Callable[[Audio, Draw], Audio]


def filtered(sound: Audio, order: int, hz: float | tuple[float, float], kind: str) -> Audio:
    """Apply a Butterworth filter."""
    return lfilter(*butter(order, hz, kind, fs=RATE_HZ), sound)


def laptop(sound: Audio, draw: Draw) -> Audio:
    """Cut below 300 Hz, add a resonance of 10 dB at 2.5 kHz and hiss 35 dB below the speech, and lose 10 dB."""
    resonant = sound + 2.16 * lfilter(*iirpeak(2500, 2, RATE_HZ), sound)
    return mixed(filtered(resonant, 2, 300, "highpass"), draw.normal(size=len(sound)), 35) / 3.16


MICROPHONES: dict[str, Effect] = {
    "the board's": lambda sound, draw: sound,
    "a laptop's": laptop,
    "a laptop's, in an echoing room": lambda sound, draw: laptop(echo(sound, draw), draw),
    "a telephone headset, 300 to 3,400 Hz": lambda sound, draw: filtered(sound, 4, (300, 3400), "bandpass"),
    "muffled, from 700 Hz": lambda sound, draw: filtered(sound, 1, 700, "lowpass"),
    "20 dB less gain": lambda sound, draw: sound / 10,
    "18 dB more gain, clipped": lambda sound, draw: sound * 8,
    "hiss 20 dB below the speech": lambda sound, draw: mixed(sound, draw.normal(size=len(sound)), 20),
}
PLACES: dict[str, Effect] = {"nearby": lambda sound, draw: sound, "across the room": across_the_room}


def write_trace(path: Path, clips: Sequence[Audio], effect: Effect, track: str, draw: Draw, wait_s: int = 0) -> None:
    """Write clips, which are the classes in turn, after a pause. `track` is the ending of their labels' file."""
    sound = np.zeros((len(clips) + 1) * SLOT)
    spans = []
    for slot, clip in enumerate(clips):
        first = slot * SLOT + SLOT // 2 + int(draw.integers(RATE_HZ // 10))
        sound[first : first + len(clip)] = clip * (LEVEL / clip.std())
        begin_s = wait_s + first / RATE_HZ
        spans.append(Span(begin_s, begin_s + len(clip) / RATE_HZ, CLASSES[slot % len(CLASSES)]))
    path.parent.mkdir(exist_ok=True)
    soundfile.write(path.with_suffix(".wav"), np.pad(sensed(effect(sound, draw), draw), (wait_s * RATE_HZ, 0)), RATE_HZ)
    path.with_suffix(track).write_text(format_track(spans), "utf-8")


def measure(project: Path, digits: Path, speaker: str, asked: int, seed: int) -> dict[str, list[float]]:
    """Return by microphone the percentage of one speaker's commands that is found in each place."""
    draw = np.random.default_rng(seed)
    pairs = [PAIRS[at] for at in draw.choice(len(PAIRS), len(CLASSES), replace=False)]
    takes = draw.permutation(len(list(digits.glob(f"0_{speaker}_*.wav"))))[: LESSONS + asked]
    clips = [
        np.concatenate([read(digits / f"{digit}_{speaker}_{take}.wav") for digit in pair])
        for take in takes
        for pair in pairs
    ]
    lessons, tests = clips[: LESSONS * len(CLASSES)], clips[LESSONS * len(CLASSES) :]
    wait_s = (len(tests) + 2) * SLOT // RATE_HZ  # Only the second half of the time is scored.
    for board, place in enumerate(PLACES.values()):
        write_trace(project / "tests" / str(board), tests, place, ".txt", draw, wait_s)
    overrides = [
        f"fleet.classes={list(CLASSES)}",
        "fleet.typed=false",
        'fleet.lessons=["lessons"]',
        "fleet.device.kind=none",
    ]
    request = TryRequest(project / "words.toml", overrides, None, project / "tests", None, None, project / "run", 0.0)
    found = {}
    for name, microphone in MICROPHONES.items():
        write_trace(project / "lessons/0", lessons, microphone, ".told.txt", np.random.default_rng(seed))
        scores = try_boards(request, lambda text: None, lambda event, fleet: None).scores
        assert all(score.events == len(tests) for score in scores)
        found[name] = [100 * score.found / score.events for score in scores]
    return found


def main() -> None:
    """Print the mean over all speakers and draws, and its difference from the board's own microphone."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--digits", type=Path, required=True, help="recordings/ of the Free Spoken Digit Dataset")
    parser.add_argument("--draws", type=int, default=12, help="the speakers take turns")
    parser.add_argument("--asked", type=int, default=10, help="tests per command and draw")
    given = parser.parse_args()
    speakers = sorted({path.name.split("_")[1] for path in given.digits.glob("*_*_*.wav")})
    with tempfile.TemporaryDirectory() as name:
        begin(project := Path(name, "words"), "words")
        draws = [
            measure(project, given.digits, speakers[turn % len(speakers)], given.asked, turn)
            for turn in range(given.draws)
        ]
    found = np.array([list(one.values()) for one in draws])  # [draws, microphones, places]
    changes = found - found[:, :1]
    errors = changes.std(axis=0, ddof=1) / np.sqrt(len(draws))
    print(f"% of {given.draws * given.asked * len(CLASSES)} commands found, and the change with its standard error")
    print(f"{'microphone of the lessons':40}{''.join(f'{place:>24}' for place in PLACES)}")
    for name, *columns in zip(MICROPHONES, found.mean(axis=0), changes.mean(axis=0), errors, strict=True):
        cells = [f"{mean:.1f} ({change:+.1f} ± {error:.1f})" for mean, change, error in zip(*columns, strict=True)]
        print(f"{name:40}{''.join(f'{cell:>24}' for cell in cells)}")


if __name__ == "__main__":
    main()
