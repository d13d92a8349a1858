"""Measure the starter `words` with its defaults in simulated homes: commands found, and false alarms per hour.

Run: python benchmarks/words.py --wake-words DIR --digits DIR --background DIR [DIR ...]

docs/results/senses.md has the results, which were measured with --minutes 30. The commands are scored by the code of
`gossamer fleet try`. The hours of background go through the front end only once, and each draw answers them in numpy
from an untaught board's journal; its answers to the first minute must equal the firmware's.

The commands are the folder `audio` of Picovoice's wake-word benchmark, and `recordings` of the Free Spoken Digit
Dataset, whose six speakers take turns to teach. The background was read English from LibriSpeech speakers who were left
out of training, Czech game dialogue, telephone prompts, meetings, interviews and music. Only the first is of a kind
that the model was trained on. Each recording is played as loud as a command nearby.

"Across the room" is a reverberation of 0.5 s that is as loud as the direct sound, a fan 20 dB below the speech, and
20 dB less gain. The television is reverberant read English.
"""

from __future__ import annotations

import argparse
import tempfile
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import soundfile
from numpy.typing import NDArray
from scipy.signal import fftconvolve, lfilter

from gossamer.errors import RunError
from gossamer.experiment import Fleet, load_fleet
from gossamer.fleet import AUDIO, Entry, measure_scaling, read_audio
from gossamer.fleet._building.front import stream_features
from gossamer.fleet._traces.tracks import Span, format_track
from gossamer.fleet._trying.events import LIMITS, rate_bound
from gossamer.fleet.boards import Event
from gossamer.fleet.folder import FleetFolder
from gossamer.fleet.image import FEATURE_OFFSET, FEATURE_SCALE
from gossamer.fleet.journal import SAMPLE
from gossamer.fleet.replay import replay
from gossamer.runs.trying import TryRequest, try_boards
from gossamer.spec import RATE_HZ, spot_events
from gossamer.spec.front import to_bytes
from gossamer.starts import begin

STEP, WINDOW, SLOT, CLIP = 640, 10240, 32 * 640, 10000  # samples: of the front end, per command, and of its clip
STEP_MS, WINDOW_MS = 1000 * STEP // RATE_HZ, 1000 * WINDOW // RATE_HZ
LEVEL, FLOOR = 2500, 10  # RMS counts of speech near a board, and of its microphone's noise
WORDS, LESSONS, TAUGHT_S, CHECKED_S = 3, 3, 32, 60
PAIRS = ((0, 4), (7, 2), (9, 6), (1, 5))  # the commands of two digits
AROUND = (-10, -5, 0, 5, 10)  # the limits that are shown, in hundredths from the fleet's

Audio = NDArray[np.float64]
Draw = np.random.Generator
Said = list[tuple[Audio, int]]  # clips, with the places of their classes


def read(path: Path) -> Audio:
    """Return a file's sound at 8 kHz, as `gossamer fleet traces` reads it."""
    return read_audio(Entry(path), RATE_HZ, 1).samples[:, 0].astype(np.float64)


def shuffled(folder: Path, draw: Draw) -> Iterator[Audio]:
    """Yield the recordings below a folder in a random order, without damaged and silent ones."""
    paths = sorted(path for path in folder.rglob("*") if path.suffix.lower() in AUDIO)
    for at in draw.permutation(len(paths)):
        try:
            sound = read(paths[at])
        except RunError:
            continue
        if sound.std() > 1:
            yield sound


def loudest(sound: Audio) -> Audio:
    """Return the 1.25 s of a clip that have the most sound in their middle."""
    if len(sound) <= CLIP:
        return sound
    first = int(fftconvolve(sound**2, np.hanning(CLIP), "valid").argmax())
    return sound[first : first + CLIP]


def echo(sound: Audio, draw: Draw) -> Audio:
    """Add a reverberation of 0.5 s that is as loud as the direct sound, as at 1 to 2 m in a living room."""
    time_s = np.arange(RATE_HZ // 2) / RATE_HZ
    response = draw.normal(size=len(time_s)) * 10 ** (-6 * time_s) * (time_s > 0.004)
    response /= np.linalg.norm(response)
    response[0] = 1
    return fftconvolve(sound, response / np.sqrt(2))[: len(sound)]


def mixed(sound: Audio, noise: Audio, below_db: float) -> Audio:
    """Add a noise that is so many decibels below the speech."""
    return sound + noise * (LEVEL * 10 ** (-below_db / 20) / noise.std())


def across_the_room(sound: Audio, draw: Draw) -> Audio:
    """Add reverberation and a fan at 20 dB below the speech, and then lower everything by 20 dB."""
    rush = lfilter([1], [1, -0.8], draw.normal(size=len(sound)))
    fan = rush / rush.std() + 0.4 * np.sin(2 * np.pi * 100 / RATE_HZ * np.arange(len(sound)))
    return mixed(echo(sound, draw), fan, 20) / 10


def with_television(sound: Audio, talk: Audio, below_db: float, draw: Draw) -> Audio:
    """Add reverberant talk."""
    return mixed(sound, echo(np.resize(np.roll(talk, draw.integers(len(talk))), len(sound)), draw), below_db)


def sensed(sound: Audio, draw: Draw) -> NDArray[np.int16]:
    """Return what a microphone delivers."""
    return np.rint(sound + draw.normal(0, FLOOR, len(sound))).clip(-32768, 32767).astype(np.int16)


@dataclass(frozen=True)
class Scene:
    """Hold what is said to one board, and what the room does to it."""

    said: Said
    room: Callable[[Audio], Audio] = lambda sound: sound

    def write(self, path: Path, classes: Sequence[str], draw: Draw, *, is_taught: bool = False) -> None:
        """Write a trace with one clip per slot. Unless it is taught, it begins after the lessons."""
        wait_s, sound, spans = 0 if is_taught else TAUGHT_S, np.zeros((len(self.said) + 1) * SLOT), []
        for slot, (clip, label) in enumerate(self.said):
            first = slot * SLOT + 24 * STEP - len(clip) // 2 + draw.integers(STEP)
            sound[first : first + len(clip)] = clip * (LEVEL / clip.std())
            spans.append(Span(wait_s + first / RATE_HZ, wait_s + (first + len(clip)) / RATE_HZ, classes[label]))
        write_sound(path, sensed(self.room(sound), draw), wait_s)
        for ending in (".txt", ".told.txt") if is_taught else (".txt",):
            path.with_suffix(ending).write_text(format_track(spans), "utf-8")


def write_sound(path: Path, samples: NDArray[np.int16], wait_s: int) -> None:
    """Write a trace's audio after a pause, which costs nothing to play."""
    soundfile.write(path.with_suffix(".wav"), np.pad(samples, (wait_s * RATE_HZ, 0)), RATE_HZ)


def wake_word_scenes(folder: Path, talk: Audio, asked: int, draw: Draw) -> tuple[Said, dict[str, Scene]]:
    """Return the lessons and the tests of three wake words. Each clip is by another person."""
    words = sorted(path for path in folder.iterdir() if path.is_dir())
    clips = [shuffled(words[at], draw) for at in draw.choice(len(words), WORDS, replace=False)]
    said = [(loudest(next(own)), label) for _ in range(LESSONS + asked) for label, own in enumerate(clips)]
    lessons, tests = said[: WORDS * LESSONS], said[WORDS * LESSONS :]
    return lessons, {
        "nearby": Scene(tests),
        "across the room": Scene(tests, lambda sound: across_the_room(sound, draw)),
        "television at 20 dB": Scene(tests, lambda sound: with_television(sound, talk, 20, draw)),
        "television at 10 dB": Scene(tests, lambda sound: with_television(sound, talk, 10, draw)),
    }


def digit_scenes(folder: Path, turn: int, asked: int, draw: Draw) -> tuple[Said, dict[str, Scene]]:
    """Return the lessons and the tests of three commands of two digits. The speakers take turns to teach."""
    speakers = sorted({path.name.split("_")[1] for path in folder.glob("*_*_*.wav")})
    teacher = speakers.pop(turn % len(speakers))
    pairs = [PAIRS[at] for at in draw.choice(len(PAIRS), WORDS, replace=False)]
    takes = draw.permutation(len(list(folder.glob(f"0_{teacher}_*.wav"))))

    def say(speaker: str, take: int, part: slice = slice(None)) -> Said:
        digits = [[read(folder / f"{digit}_{speaker}_{takes[take]}.wav") for digit in pair[part]] for pair in pairs]
        return [(np.concatenate(own)[:CLIP], label) for label, own in enumerate(digits)]

    tests = range(LESSONS, LESSONS + asked)
    others = [one for take in tests for one in say(speakers[take % len(speakers)], take)]
    return [one for take in range(LESSONS) for one in say(teacher, take)], {
        "the teacher": Scene([one for take in tests[::2] for one in say(teacher, take)]),
        "another speaker": Scene(others),
        "another, across the room": Scene(others, lambda sound: across_the_room(sound, draw)),
        "half of a command": Scene(
            [one for at, take in enumerate(tests[::2]) for one in say(teacher, take, slice(at % 2, at % 2 + 1))]
        ),
    }


@dataclass(frozen=True)
class Background:
    """Hold the first minutes of a folder of talk or music, and the features of all its windows."""

    name: str
    start: NDArray[np.int16]
    windows: NDArray[np.uint8]

    @classmethod
    def of(cls, folder: Path, minutes: float, fleet: Fleet) -> Background:
        """Join up to so many minutes of recordings, each as loud as a command near the board."""
        draw, parts, left = np.random.default_rng(0), [], round(60 * minutes * RATE_HZ)
        for sound in shuffled(folder, draw):
            parts.append(sensed(sound[:left] * (LEVEL / sound.std()), draw))
            if (left := left - len(parts[-1])) == 0:
                break
        if not parts:
            raise SystemExit(f"{folder} has no recordings")
        samples = np.concatenate(parts)
        features = stream_features(fleet.own.front, np.pad(samples, (WINDOW, 0)))  # as a trace's pause ends
        return cls(folder.name, samples[: 600 * RATE_HZ], to_bytes(features, *measure_scaling(fleet, {})))

    @property
    def hours(self) -> float:
        """Return its length."""
        return len(self.windows) * STEP_MS / 3_600_000


def answering(run: Path, board: int) -> Callable[[NDArray[np.uint8]], NDArray[np.float32]]:
    """Return a function from windows to the confidence that a board has in them, by its journal (SPEC.md 15.13)."""
    folder = FleetFolder.read(run)
    replayed, classes = replay(folder)[board], len(folder.fleet.own.classes)
    assert replayed.difference is None and replayed.weights is not None
    notes = np.array([list(note) for note in replayed.samples], np.uint8)
    samples, labels = notes[:, SAMPLE.size :] - 128.0, notes[:, 2]
    means = np.rint([samples[labels == label].mean(axis=0) for label in range(classes)])
    weights, biases = replayed.weights[:-classes].reshape(classes, -1), replayed.weights[-classes:]

    def confidence(windows: NDArray[np.uint8]) -> NDArray[np.float32]:
        x = windows - 128.0
        mean = means[((windows * FEATURE_SCALE + FEATURE_OFFSET) @ weights.T + biases).argmax(axis=1)]
        both, own, other = ((a * b).sum(axis=1).astype(np.float32) for a, b in ((x, mean), (x, x), (mean, mean)))
        return both / np.maximum(np.sqrt(own * other), np.float32(1))

    return confidence


def measure(
    fleet: Fleet, lessons: Said, scenes: Mapping[str, Scene], backgrounds: Sequence[Background], draw: Draw
) -> dict[str, list[float]]:
    """Teach one board; return per limit the % of commands found in each scene, and each background's false alarms."""
    limits, checked, distances = shown_limits(fleet), len(scenes) + 1, []

    def note(event: Event, _: Fleet) -> None:
        if event.kind == "W" and event.board == checked:
            distances.append(event.more[0])

    with tempfile.TemporaryDirectory() as name:
        traces, run = Path(name, "traces"), Path(name, "run")
        traces.mkdir()
        for board, scene in enumerate([Scene(lessons), *scenes.values()]):
            scene.write(traces / str(board), fleet.own.classes, draw, is_taught=board == 0)
        write_sound(traces / str(checked), backgrounds[0].start[: CHECKED_S * RATE_HZ], TAUGHT_S)
        request = TryRequest(fleet.path, fleet.overrides, None, traces, None, None, run, 0.0)
        scores = try_boards(request, lambda text: None, note).scores
        confidence = answering(run, checked)
    cosines = [confidence(background.windows) for background in backgrounds]
    heard = slice(1, len(distances))  # the first window is silent
    assert len(distances) > 100 and np.array_equal((1 - cosines[0])[heard], np.float32(distances)[heard])
    figures = {}
    for (name, scene), score in zip(scenes.items(), scores[1:], strict=False):
        assert score.events == len(scene.said) and not score.told
        outcomes = [score.by_limit[LIMITS.index(limit)] for limit in limits]
        figures[name] = [100 * outcome.found / score.events for outcome in outcomes]
    for background, own in zip(backgrounds, cosines, strict=True):
        ms = STEP_MS * np.arange(len(own))
        alarms = [spot_events(ms, own >= np.float32(limit), own, WINDOW_MS, STEP_MS) for limit in limits]
        figures[f"/{background.name}"] = [len(one) for one in alarms]
    return figures


def shown_limits(fleet: Fleet) -> list[float]:
    """Return the fleet's limit, to two decimals, between some others."""
    return [LIMITS[min(max(round(100 * fleet.own.unknown_below) + apart, 0), 99)] for apart in AROUND]


def report(task: str, fleet: Fleet, draws: Mapping[str, list[list[float]]], backgrounds: Sequence[Background]) -> None:
    """Print each figure's mean at each limit, and its draws at the fleet's own."""

    def line(name: str, values: NDArray[np.float64]) -> None:
        each = ", ".join(f"{value:.3g}" for value in values[:, AROUND.index(0)])
        print(f"  {name:44}{''.join(f'{mean:7.1f}' for mean in values.mean(axis=0))}   ({each})")

    print(f"{task + '; unknown_below:':46}{''.join(f'{limit:7.2f}' for limit in shown_limits(fleet))}   (the draws)")
    for name in (name for name in draws if not name.startswith("/")):
        line(f"% found, {name}", np.array(draws[name]))
    alarms = np.array([draws[f"/{background.name}"] for background in backgrounds])
    for background, own in zip(backgrounds, alarms, strict=True):
        line(f"alarms per hour, {background.name}, {60 * background.hours:.0f} min", own / background.hours)
    hours = sum(background.hours for background in backgrounds)
    line(f"alarms per hour, all {hours:.1f} h", alarms.sum(axis=0) / hours)
    most = rate_bound(alarms.sum(axis=0)[:, AROUND.index(0)].mean(), hours)
    print(f"  at most {most:.1f} per hour, with 95 % confidence", flush=True)


def main() -> None:
    """Measure both kinds of commands."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--wake-words", type=Path, required=True, help="audio/ of Picovoice's wake-word benchmark")
    parser.add_argument("--digits", type=Path, required=True, help="recordings/ of the Free Spoken Digit Dataset")
    parser.add_argument(
        "--background",
        type=Path,
        nargs="+",
        required=True,
        help="folders of talk or music; the first is the TV",
    )
    parser.add_argument("--minutes", type=float, default=20, help="of each such folder, at most")
    parser.add_argument("--draws", type=int, default=6, help="each has other words, lessons and tests")
    parser.add_argument("--asked", type=int, default=20, help="tests per word and draw")
    parser.add_argument("--set", action="append", default=[], help="KEY=VALUE, in place of a default of the starter")
    given = parser.parse_args()
    if len({folder.name for folder in given.background}) < len(given.background):
        parser.error("the folders of --background need different names")
    with tempfile.TemporaryDirectory() as name:
        begin(Path(name, "words"), "words")
        fleet = load_fleet(Path(name, "words/words.toml"), given.set)
        backgrounds = [Background.of(folder, given.minutes, fleet) for folder in given.background]
        talk = backgrounds[0].start.astype(np.float64)
        tasks: dict[str, Callable[[int, Draw], tuple[Said, dict[str, Scene]]]] = {
            "wake words": lambda turn, draw: wake_word_scenes(given.wake_words, talk, given.asked, draw),
            "two digits": lambda turn, draw: digit_scenes(given.digits, turn, given.asked, draw),
        }
        for task, scenes_of in tasks.items():
            draws = defaultdict(list)
            for turn in range(given.draws):
                draw = np.random.default_rng(turn)
                for figure, values in measure(fleet, *scenes_of(turn, draw), backgrounds, draw).items():
                    draws[figure].append(values)
            report(task, fleet, draws, backgrounds)


if __name__ == "__main__":
    main()
