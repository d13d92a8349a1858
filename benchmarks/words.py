"""Measure the starter `words` with its defaults in simulated homes: commands found, and false alarms per hour.

Run: python benchmarks/words.py --wake-words DIR --digits DIR --on-off DIR --phrases DIR --background DIR [DIR ...]

docs/results/senses.md has the results, which were measured with --minutes 30. Each set of commands is typed, taught, or
both, and is scored by the code of `gossamer fleet try`. The hours of background go through the front end only once, and
each draw answers them in numpy from an untaught board's journal; its answers to the first minute must equal the
firmware's.

The commands are the folder `audio` of Picovoice's wake-word benchmark, and `recordings` of the Free Spoken Digit
Dataset, whose six speakers take turns to teach. For "on" and "off", two words of one speaker of Speech Commands are
joined. Its test set of version 0.02 was used, but only the speakers whose name has a CRC-32 of 1 or 4 modulo 5; the
others trained and validated english_3. The whole phrases are one person's, from ericgineer/abcd123. The background was
read English from LibriSpeech speakers who were left out of training, English and Czech game dialogue, English and
Italian telephone prompts, English coffee orders and music. Only the first is of a kind that the model was trained on.
Each recording is played as loud as a command nearby.

"Across the room" is a reverberation of 0.5 s that is as loud as the direct sound, a fan 20 dB below the speech, and
20 dB less gain. The television is reverberant read English.
"""

from __future__ import annotations

import argparse
import json
import math
import tempfile
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import numpy as np
import soundfile
from numpy.typing import NDArray
from scipy.signal import fftconvolve, lfilter

from gossamer.errors import RunError
from gossamer.fleet.config.fleet import Fleet, load_fleet
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.front import stream_features
from gossamer.fleet.image.given_examples import command_rules, given_rows
from gossamer.fleet.image.image import FEATURE_OFFSET, FEATURE_SCALE
from gossamer.fleet.image.recordings import measure_scaling
from gossamer.fleet.protocol.journal import SAMPLE
from gossamer.fleet.replay.replay import replay
from gossamer.fleet.scoring.events import LIMITS, rate_bound
from gossamer.fleet.traces.audio import AUDIO, read_audio
from gossamer.fleet.traces.entries import Entry
from gossamer.fleet.traces.tracks import Span, format_track
from gossamer.fleet.trial.trial import TryRequest, try_boards
from gossamer.fleet.twin.boards import Event
from gossamer.spec.front import to_bytes
from gossamer.spec.fronts.tables import RATE_HZ
from gossamer.spec.spotting import spot_events
from gossamer.spec.verdicts import Listener, Verdict, heard_awake
from gossamer.spec.wordings import cosine, fit, further_wordings, refine
from gossamer.starters import begin

STEP, WINDOW, SLOT, CLIP = 640, 10240, 32 * 640, 10000  # samples: of the front end, per command, and of its clip
STEP_MS, WINDOW_MS = 1000 * STEP // RATE_HZ, 1000 * WINDOW // RATE_HZ
EARLIER = WINDOW // 4 // STEP  # A typed command must fit so many earlier windows too.
LEVEL, FLOOR = 2500, 10  # RMS counts of speech near a board, and of its microphone's noise
WORDS = 3  # The number of commands of a board, unless the task says otherwise.
LESSONS = 3
CHECKED_S = 60  # The firmware answers so much of the background too.
DIGITS = ("zero", "one", "two", "three", "four", "five", "six", "seven", "eight", "nine")
PAIRS = ((0, 4), (7, 2), (9, 6), (1, 5))  # These commands of two digits have no word in common.
CLOSE = (  # Each line has two commands that differ in one word.
    ((0, 4), (0, 2)),
    ((7, 2), (3, 2)),
    ((9, 6), (9, 5)),
    ((1, 5), (9, 5)),
    ((3, 8), (3, 2)),
    ((7, 6), (9, 6)),
)
TEN = (*PAIRS, (3, 8), (0, 2), (7, 6), (9, 5), (1, 4), (3, 2))  # Each has a word in common with one or two others.
SWITCHED = ("right", "yes")  # These come before "on" and "off". english_3 was tuned on recordings of the first only.
STARTER = ("lights on", "lights off", "open the blinds")
PHRASES = (  # Each line has a board's classes, and what is said for the first ones.
    (STARTER, ("turn on the lights", "turn off the lights")),
    (("play music", "stop music"), ("play music", "stop music")),
)
WAKE_WORD = "alexa"
AROUND = (-5, -2, 0, 2, 5)  # the limits that are shown, in hundredths from the fleet's
WAYS = {  # Whether the commands are typed, and how many of them are taught.
    "typed": (True, 0),
    "typed, one taught": (True, 1),
    "typed and taught": (True, len(TEN)),
    "taught other words": (True, len(TEN)),
    "only taught": (False, len(TEN)),
}
TASKS = {
    "wake words": ("typed", "typed and taught", "taught other words", "only taught"),
    "one wake word": ("typed", "typed and taught", "only taught"),
    "two digits": ("typed", "typed and taught", "taught other words", "only taught"),
    "one word apart": ("typed", "typed, one taught", "typed and taught"),
    "on and off": ("typed",),
    "whole phrases": ("typed",),
    "rhymes": ("typed",),
    "after a wake word": ("typed",),
    "alexa": ("typed",),
    "ten commands": ("typed", "typed and taught"),
}
DRAWS_MAX = {
    "on and off": len(SWITCHED),
    "whole phrases": len(PHRASES),
    "rhymes": 1,
    "after a wake word": 1,
    "alexa": 1,
}

Audio = NDArray[np.float64]
Draw = np.random.Generator
Answers = tuple[NDArray[np.float32], NDArray[np.uint8]]  # the distance and the verdict of each window
Said = list[tuple[Audio, int]]  # clips, with the places of their classes, or -1 for a wake word


def read(path: Path, rate_hz: int = RATE_HZ) -> Audio:
    """Return a file's sound, as `gossamer fleet traces` reads it."""
    return read_audio(Entry(path), rate_hz, 1).samples[:, 0].astype(np.float64)


def shuffled(folder: Path, draw: Draw, rate_hz: int = RATE_HZ) -> Iterator[Audio]:
    """Yield the recordings below a folder in a random order, without damaged and silent ones."""
    paths = sorted(path for path in folder.rglob("*") if path.suffix.lower() in AUDIO)
    for at in draw.permutation(len(paths)):
        try:
            sound = read(paths[at], rate_hz)
        except RunError:
            continue
        if sound.std() > 1:
            yield sound


def loudest(sound: Audio, rate_hz: int = RATE_HZ) -> Audio:
    """Return the 1.25 s of a clip that have the most sound in their middle."""
    length = CLIP * rate_hz // RATE_HZ
    if len(sound) <= length:
        return sound
    first = int(fftconvolve(sound**2, np.hanning(length), "valid").argmax())
    return sound[first : first + length]


def trimmed(sound: Audio, after_s: float = 0.02) -> Audio:
    """Return the loudest run of sound in a recording, and so much of what follows it, at the level of speech."""
    power = sound[: len(sound) // 80 * 80].reshape(-1, 80).var(axis=1)
    loud = np.flatnonzero(power > np.clip(6 * np.percentile(power, 15), power.max() / 300, power.max() / 30))
    run = 80 * max(np.split(loud, np.flatnonzero(np.diff(loud) > 30) + 1), key=lambda run: float(power[run].sum()))
    word = sound[max(run[0] - 160, 0) : run[-1] + 80 + round(after_s * RATE_HZ)] - sound.mean()
    return np.asarray(word * (LEVEL / sound[run[0] : run[-1] + 80].std()))


def echo(sound: Audio, draw: Draw, rate_hz: int = RATE_HZ) -> Audio:
    """Add a reverberation of 0.5 s that is as loud as the direct sound, as at 1 to 2 m in a living room."""
    time_s = np.arange(rate_hz // 2) / rate_hz
    response = draw.normal(size=len(time_s)) * 10 ** (-6 * time_s) * (time_s > 0.004)
    response /= np.linalg.norm(response)
    response[0] = 1
    return fftconvolve(sound, response / np.sqrt(2))[: len(sound)]


def mixed(sound: Audio, noise: Audio, below_db: float) -> Audio:
    """Add a noise that is so many decibels below the speech."""
    return sound + noise * (LEVEL * 10 ** (-below_db / 20) / noise.std())


def across_the_room(sound: Audio, draw: Draw, rate_hz: int = RATE_HZ) -> Audio:
    """Add reverberation and a fan at 20 dB below the speech, and then lower everything by 20 dB."""
    rush = lfilter([1], [1, -(0.8 ** (RATE_HZ / rate_hz))], draw.normal(size=len(sound)))
    fan = rush / rush.std() + 0.4 * np.sin(2 * np.pi * 100 / rate_hz * np.arange(len(sound)))
    return mixed(echo(sound, draw, rate_hz), fan, 20) / 10


def with_television(sound: Audio, talk: Audio, below_db: float, draw: Draw) -> Audio:
    """Add reverberant talk."""
    return mixed(sound, echo(np.resize(np.roll(talk, draw.integers(len(talk))), len(sound)), draw), below_db)


def sensed(sound: Audio, draw: Draw) -> NDArray[np.int16]:
    """Return what a microphone delivers."""
    return np.rint(sound + draw.normal(0, FLOOR, len(sound))).clip(-32768, 32767).astype(np.int16)


@dataclass(frozen=True)
class Scene:
    """What is said to one board, and what the room does to it."""

    said: Said
    room: Callable[[Audio], Audio] = lambda sound: sound

    def write(self, path: Path, classes: Sequence[str], draw: Draw, wait_s: int, *, is_taught: bool = False) -> None:
        """Write a trace with one clip per slot, after a pause."""
        sound = np.zeros((len(self.said) + 1) * SLOT)
        spans = []
        for slot, (clip, label) in enumerate(self.said):
            first = slot * SLOT + 24 * STEP - len(clip) // 2 + draw.integers(STEP)
            sound[first : first + len(clip)] = clip * (LEVEL / clip.std())
            if label >= 0:
                spans.append(Span(wait_s + first / RATE_HZ, wait_s + (first + len(clip)) / RATE_HZ, classes[label]))
        write_sound(path, sensed(self.room(sound), draw), wait_s)
        for ending in (".txt", ".told.txt") if is_taught else (".txt",):
            path.with_suffix(ending).write_text(format_track(spans), "utf-8")


def write_sound(path: Path, samples: NDArray[np.int16], wait_s: int) -> None:
    """Write a trace's audio after a pause, which costs nothing to play."""
    soundfile.write(path.with_suffix(".wav"), np.pad(samples, (wait_s * RATE_HZ, 0)), RATE_HZ)


@dataclass(frozen=True)
class Home:
    """The commands of one draw, the lessons for them, and the scenes in which they are asked."""

    classes: Sequence[str]
    lessons: Said
    scenes: Mapping[str, Scene]
    options: Sequence[str] = ()


def near_and_far(who: str, said: Said, draw: Draw) -> dict[str, Scene]:
    """Return the same clips nearby and across the room."""
    return {who: Scene(said), f"{who}, across the room": Scene(said, lambda sound: across_the_room(sound, draw))}


def wake_word_home(folder: Path, talk: Audio, asked: int, draw: Draw) -> Home:
    """Draw three wake words. Each clip is by another person."""
    folders = sorted(path for path in folder.iterdir() if path.is_dir())
    words = [folders[at] for at in draw.choice(len(folders), WORDS, replace=False)]
    clips = [shuffled(word, draw) for word in words]
    said = [(loudest(next(takes)), label) for _ in range(LESSONS + asked) for label, takes in enumerate(clips)]
    tests = said[WORDS * LESSONS :]
    scenes = near_and_far("anybody", tests, draw) | {
        "television at 20 dB": Scene(tests, lambda sound: with_television(sound, talk, 20, draw)),
        "television at 10 dB": Scene(tests, lambda sound: with_television(sound, talk, 10, draw)),
    }
    return Home([word.name for word in words], said[: WORDS * LESSONS], scenes)


def one_word_home(folder: Path, turn: int, asked: int, draw: Draw) -> Home:
    """Draw the recordings for a board with a single class. The wake words take turns."""
    folders = sorted(path for path in folder.iterdir() if path.is_dir())
    word = folders[turn % len(folders)]
    clips = shuffled(word, draw)
    said = [(loudest(next(clips)), 0) for _ in range(LESSONS + asked)]
    return Home([word.name], said[:LESSONS], near_and_far("anybody", said[LESSONS:], draw))


def digit_home(folder: Path, pairs: Sequence[tuple[int, int]], turn: int, asked: int, draw: Draw) -> Home:
    """Draw the recordings for commands of two digits. The speakers take turns to teach."""
    speakers = sorted({path.name.split("_")[1] for path in folder.glob("*_*_*.wav")})
    teacher = speakers.pop(turn % len(speakers))
    takes = draw.permutation(len(list(folder.glob(f"0_{teacher}_*.wav"))))

    def say(speaker: str, take: int, part: slice = slice(None)) -> Said:
        digits = [[read(folder / f"{digit}_{speaker}_{takes[take]}.wav") for digit in pair[part]] for pair in pairs]
        return [(np.concatenate(words)[:CLIP], label) for label, words in enumerate(digits)]

    tests = range(LESSONS, LESSONS + asked)
    others = [one for take in tests for one in say(speakers[take % len(speakers)], take)]
    scenes = {"the teacher": Scene([one for take in tests[::2] for one in say(teacher, take)])}
    scenes |= near_and_far("another speaker", others, draw)
    if len(pairs) == WORDS:
        halves = [one for at, take in enumerate(tests[::2]) for one in say(teacher, take, slice(at % 2, at % 2 + 1))]
        scenes["half of a command"] = Scene(halves)
    lessons = [one for take in range(LESSONS) for one in say(teacher, take)]
    return Home([f"{DIGITS[first]} {DIGITS[second]}" for first, second in pairs], lessons, scenes)


def joined(folder: Path, word: str, endings: Sequence[str]) -> Said:
    """Put a word before each recording of the endings, for each speaker who says both parts."""
    starts = {path.name.split("_")[0]: path for path in sorted((folder / word).glob("*.wav"))}
    return [
        (np.concatenate([trimmed(read(start)), trimmed(read(path), 0.15)]), label)
        for label, ending in enumerate(endings)
        for path in sorted((folder / ending).glob("*.wav"))
        if (start := starts.get(path.name.split("_")[0]))
    ]


def on_off_home(folder: Path, word: str, draw: Draw) -> Home:
    """Ask for a word with "on" and "off". Its opposites should be neither found nor confused."""
    scenes = near_and_far("anybody", joined(folder, word, ("on", "off")), draw)
    scenes['"up" and "down" instead'] = Scene(joined(folder, word, ("down", "up"))[::2])
    return Home([f"{word} on", f"{word} off"], [], scenes)


def whole_phrases(folder: Path, texts: Sequence[str], draw: Draw) -> Said:
    """Return all recordings of these texts, each of which has a folder."""
    return [(trimmed(clip, 0.15), label) for label, text in enumerate(texts) for clip in shuffled(folder / text, draw)]


def woken_home(wake_words: Path, phrases: Path, draw: Draw) -> Home:
    """Let somebody say the wake word about 1.5 s before each of the starter's commands."""
    classes, texts = PHRASES[0]
    calls = shuffled(wake_words / WAKE_WORD, draw)
    said = [one for command in whole_phrases(phrases, texts, draw) for one in ((loudest(next(calls)), -1), command)]
    return Home(classes, [], near_and_far("anybody", said, draw), [f"fleet.wake_word={WAKE_WORD}"])


def background_sound(folder: Path, minutes: float, rate_hz: int = RATE_HZ) -> NDArray[np.int16]:
    """Join up to so many minutes of recordings, each as loud as a command near the board."""
    draw, parts, left = np.random.default_rng(0), [], round(60 * minutes * rate_hz)
    for sound in shuffled(folder, draw, rate_hz):
        parts.append(sensed(sound[:left] * (LEVEL / sound.std()), draw))
        if (left := left - len(parts[-1])) == 0:
            break
    if not parts:
        raise SystemExit(f"{folder} has no recordings")
    return np.concatenate(parts)


@dataclass(frozen=True)
class Background:
    """The first minutes of a folder of talk or music, and the features of all its windows."""

    name: str
    start: NDArray[np.int16]
    windows: NDArray[np.uint8]

    @classmethod
    def of(cls, folder: Path, minutes: float, fleet: Fleet) -> Background:
        """Pass up to so many minutes through a fleet's front end."""
        samples = background_sound(folder, minutes)
        features = stream_features(fleet.own.front, np.pad(samples, (WINDOW, 0)))  # as a trace's pause ends
        return cls(folder.name, samples[: 600 * RATE_HZ], to_bytes(features, *measure_scaling(fleet, {})))

    @property
    def hours(self) -> float:
        """Return its length."""
        return len(self.windows) * STEP_MS / 3_600_000


def answering(run: Path, board: int, fleet: Fleet) -> Callable[[NDArray[np.uint8]], Answers]:
    """Return a function from a stream's windows to a board's answers, by its journal (SPEC.md 15.13, 15.22)."""
    replayed = replay(FleetFolder.read(run))[board]
    assert replayed.difference is None
    samples = [(note[2], note[SAMPLE.size :]) for note in replayed.samples]
    wordings = given_rows(fleet).wordings
    prototypes = refine(wordings, samples)
    further = further_wordings(wordings, samples)
    listener = Listener(wordings, samples, command_rules(fleet))
    classes = len(fleet.own.classes)

    def taught_distances(windows: NDArray[np.uint8]) -> NDArray[np.float32]:
        assert replayed.weights is not None
        means = np.zeros((classes, windows.shape[1]))
        for label in {label for label, _ in samples}:
            means[label] = np.rint(np.mean([list(row) for other, row in samples if other == label], axis=0) - 128)
        weights = replayed.weights[:-classes].reshape(classes, -1)
        guessed = ((windows * FEATURE_SCALE + FEATURE_OFFSET) @ weights.T + replayed.weights[-classes:]).argmax(axis=1)
        x = windows - 128.0
        mean = means[guessed]
        both, xx, mm = ((a * b).sum(axis=1).astype(np.float32) for a, b in ((x, mean), (x, x), (mean, mean)))
        is_typed = np.isin(guessed, [prototype.label for prototype in prototypes])
        return np.where(is_typed, np.float32(2), 1 - both / np.maximum(np.sqrt(xx * mm), np.float32(1)))

    def answers(windows: NDArray[np.uint8]) -> Answers:
        padded = np.pad(windows, ((EARLIER, 0), (0, 0)), "edge")
        verdicts = np.zeros(len(windows), np.uint8)
        candidates = [taught_distances(windows)] if samples else []
        candidates += (1 - cosine(windows.astype(np.int64) - 128, wording.direction) for wording in further)
        if prototypes:
            means, greatest = fit(prototypes, padded, EARLIER)
            chosen = means.argmin(axis=1)
            scales = np.array([prototype.scale for prototype in prototypes])
            candidates.append(scales[chosen] * greatest[np.arange(len(chosen)), chosen])
            is_typed = candidates[-1] == np.min(candidates, axis=0)
            verdicts[is_typed] = listener.judge_texts(padded, EARLIER)[is_typed]
        nearest = np.min(candidates, axis=0)
        wake = listener.wake_distances(padded, EARLIER)
        verdicts[wake < nearest] = Verdict.WAKE
        return np.minimum(nearest, wake), verdicts

    return answers


def count_alarms(answers: Answers, limit: float, fleet: Fleet) -> int:
    """Count the commands that a board would obey."""
    likeness = 1 - answers[0]
    ms = STEP_MS * np.arange(len(likeness))
    at = spot_events(ms, likeness >= np.float32(limit), likeness, WINDOW_MS, STEP_MS)
    verdicts = answers[1][at]
    if fleet.own.wake_word:
        verdicts = verdicts[heard_awake(ms[at], verdicts, WINDOW_MS)]
    return int((verdicts == Verdict.CLEAR).sum())


def measure(fleet: Fleet, home: Home, backgrounds: Sequence[Background], draw: Draw) -> dict[str, list[float]]:
    """Return per limit the % of commands that are found and confused in each scene, and each background's alarms."""
    limits = shown_limits(fleet)
    teachers = 1 if home.lessons else 0
    checked = teachers + len(home.scenes)
    wait_s = 2 * math.ceil((len(home.lessons) + 1) * SLOT / RATE_HZ / 2) + 6  # Two seconds are whole steps.
    firmware = []

    def note(event: Event, _: Fleet) -> None:
        if event.kind == "W" and event.board == checked:
            firmware.append(event.more[0])

    with tempfile.TemporaryDirectory() as name:
        traces = Path(name, "traces")
        run = Path(name, "run")
        traces.mkdir()
        if home.lessons:
            Scene(home.lessons).write(traces / "0", home.classes, draw, 0, is_taught=True)
        for board, scene in enumerate(home.scenes.values(), teachers):
            scene.write(traces / str(board), home.classes, draw, wait_s)
        write_sound(traces / str(checked), backgrounds[0].start[: CHECKED_S * RATE_HZ], wait_s)
        request = TryRequest(
            fleet.path, [*fleet.overrides, "fleet.device.kind=none"], None, traces, None, None, run, 0.0
        )
        scores = try_boards(request, lambda text: None, note).scores
        answer = answering(run, checked, fleet)
    answers = [answer(background.windows) for background in backgrounds]
    heard = slice(1 + EARLIER, len(firmware))  # The first answers depend on the pause before the trace.
    assert len(firmware) > 100 and np.array_equal(answers[0][0][heard], np.float32(firmware)[heard])
    figures = {}
    for (name, scene), score in zip(home.scenes.items(), scores[teachers:], strict=False):
        assert score.events == sum(label >= 0 for _, label in scene.said) and not score.told
        outcomes = [score.by_limit[LIMITS.index(limit)] for limit in limits]
        figures[f"% found, {name}"] = [100 * outcome.found / score.events for outcome in outcomes]
        figures[f"% confused, {name}"] = [100 * outcome.mistaken / score.events for outcome in outcomes]
        figures[f"recordings, {name}"] = [score.events] * len(limits)
    for background, answered in zip(backgrounds, answers, strict=True):
        figures[f"/{background.name}"] = [count_alarms(answered, limit, fleet) for limit in limits]
    return figures


def shown_limits(fleet: Fleet) -> list[float]:
    """Return the fleet's limit, to two decimals, between some others."""
    return [LIMITS[min(max(round(100 * fleet.own.unknown_below) + apart, 0), 99)] for apart in AROUND]


def report(task: str, fleet: Fleet, draws: Mapping[str, list[list[float]]], backgrounds: Sequence[Background]) -> None:
    """Print each figure's mean at each limit, and its draws at the fleet's own."""

    def line(name: str, values: NDArray[np.float64]) -> None:
        each = ", ".join(f"{value:.3g}" for value in values[:, AROUND.index(0)])
        print(f"  {name:54}{''.join(f'{mean:7.1f}' for mean in values.mean(axis=0))}   ({each})")

    print(f"{task + '; unknown_below:':56}{''.join(f'{limit:7.2f}' for limit in shown_limits(fleet))}   (the draws)")
    for name in (name for name in draws if not name.startswith("/")):
        line(name, np.array(draws[name]))
    alarms = np.array([draws[f"/{background.name}"] for background in backgrounds])
    for background, counts in zip(backgrounds, alarms, strict=True):
        line(f"alarms per hour, {background.name}, {60 * background.hours:.0f} min", counts / background.hours)
    hours = sum(background.hours for background in backgrounds)
    line(f"alarms per hour, all {hours:.1f} h", alarms.sum(axis=0) / hours)
    most = rate_bound(alarms.sum(axis=0)[:, AROUND.index(0)].mean(), hours)
    print(f"  at most {most:.1f} per hour, with 95 % confidence", flush=True)


def draw_home(task: str, given: argparse.Namespace, talk: Audio, turn: int, draw: Draw) -> Home:
    """Return one draw of a task."""
    if task == "wake words":
        return wake_word_home(given.wake_words, talk, given.asked, draw)
    if task == "one wake word":
        return one_word_home(given.wake_words, turn, WORDS * given.asked, draw)
    if task == "on and off":
        return on_off_home(given.on_off, SWITCHED[turn], draw)
    if task == "whole phrases":
        classes, texts = PHRASES[turn]
        return Home(classes, [], near_and_far("anybody", whole_phrases(given.phrases, texts, draw), draw))
    if task == "rhymes":
        return Home(STARTER, [], {'"right" for "lights"': Scene(joined(given.on_off, "right", ("on", "off"))[::2])})
    if task == "after a wake word":
        return woken_home(given.wake_words, given.phrases, draw)
    if task == "alexa":
        said = [(loudest(clip), 0) for clip in shuffled(given.wake_words / WAKE_WORD, draw)]
        return Home([WAKE_WORD], [], near_and_far("anybody", said, draw))
    if task == "one word apart":
        return digit_home(given.digits, CLOSE[turn % len(CLOSE)], turn, given.asked, draw)
    if task == "ten commands":
        return digit_home(given.digits, TEN, turn, given.asked // 2, draw)
    pairs = [PAIRS[at] for at in draw.choice(len(PAIRS), WORDS, replace=False)]
    return digit_home(given.digits, pairs, turn, given.asked, draw)


def main() -> None:
    """Measure each task in each way."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--wake-words", type=Path, required=True, help="audio/ of Picovoice's wake-word benchmark")
    parser.add_argument("--digits", type=Path, required=True, help="recordings/ of the Free Spoken Digit Dataset")
    parser.add_argument("--on-off", type=Path, required=True, help="the words' folders of Speech Commands")
    parser.add_argument("--phrases", type=Path, required=True, help="a folder of recordings for each text of PHRASES")
    parser.add_argument("--tasks", nargs="+", choices=TASKS, default=list(TASKS))
    parser.add_argument("--ways", nargs="+", choices=WAYS, default=list(WAYS))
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
        chosen = [(task, way) for task in given.tasks for way in TASKS[task] if way in given.ways]
        for task, way in chosen:
            is_typed, taught_classes = WAYS[way]
            draws = defaultdict(list)
            for turn in range(min(given.draws, DRAWS_MAX.get(task, given.draws))):
                draw = np.random.default_rng(turn)
                home = draw_home(task, given, talk, turn, draw)
                home = replace(home, lessons=[lesson for lesson in home.lessons if lesson[1] < taught_classes])
                if way == "taught other words":
                    home = replace(home, classes=fleet.own.classes)  # The starter's texts are unlike all recordings.
                options = [f"fleet.classes={json.dumps(home.classes)}", f"fleet.typed={json.dumps(is_typed)}"]
                figures = measure(
                    load_fleet(fleet.path, [*given.set, *options, *home.options]), home, backgrounds, draw
                )
                for figure, values in figures.items():
                    draws[figure].append(values)
            report(f"{task}, {way}", fleet, draws, backgrounds)


if __name__ == "__main__":
    main()
