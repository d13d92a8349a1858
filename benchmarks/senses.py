"""Measure how well fleets learn words, sounds, pictures and exercises from recordings.

Run: python benchmarks/senses.py DATA [--only digits hands ...] [--draws 4] [--keep DIR]

docs/results/senses.md has the main results. The figures come from the commands `gossamer fleet traces` and
`gossamer fleet try`, except for the false alarms of `stream`. Each draw gives another group to the untaught board.
Scaling comes from all four boards' traces, without their labels, except with the built-in speech model.

The repository contains neither the recordings nor the models. DATA has these folders:

    digits      Free Spoken Digit Dataset, four speakers. 150 clips are scored, between pauses of faint noise.
    wakewords   Picovoice's wake-word benchmark, in four groups. 66 clips are scored.
    sounds      Four folds of ESC-10, cut to the loudest 1.25 s of each clip. 80 clips are scored.
    hands       Sign Language Digits Dataset, four groups of 15 people, 96 x 96. 150 pictures are scored with MobileNet,
                without `low_light` and `check_view`.
    exercises   seglearn's watch recordings, four of seven people per draw. Windows of 2.56 s are scored.
    talk        Read English from LibriSpeech, stored as the outputs of Google's speech embedding.

Sound is NAME.wav.gz at 8 kHz with an Audacity track NAME.txt, and is scored by the events found. The folder
`models` beside DATA has the streaming speech embedding, and MobileNet v1 0.25 cut at an inner layer.

`stream` answers the talk in numpy, from the untaught board's journal. Its limit is the lowest with at most 6 alarms per
hour in 14 minutes of validation talk, and its false alarms are counted in 41 minutes of other speakers.
"""

from __future__ import annotations

import argparse
import contextlib
import io
import json
import re
import tempfile
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

from gossamer.cli import main as run_command
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.image import FEATURE_OFFSET, FEATURE_SCALE, scaling_of
from gossamer.fleet.protocol.journal import SAMPLE
from gossamer.fleet.replay.replay import replay
from gossamer.fleet.scoring.events import LIMITS, rate_bound
from gossamer.fleet.trial.trial import TryRequest, try_boards
from gossamer.fleet.twin.boards import Event
from gossamer.spec.front import to_bytes
from gossamer.spec.learners.examples import distance
from gossamer.spec.spotting import spot_events

UNTAUGHT = 3  # the number of the board that is never taught
APP = '#include "gossamer.h"\nvoid app_main(void) { static const gossamer_app_t app; gossamer_start(&app); }\n'
WORDS, EYE = "speech_embedding_stream_int8.tflite", "mobilenet_025_96_inner_int8.tflite"
BUILT_IN = 'kind = "words", file = "english_3"'  # the keys of the front end; WORDS has Google's model
DIGITS = ("zero", "one", "two", "three", "four", "five", "six", "seven", "eight", "nine")
EXERCISES = ("ABD", "ER", "FEL", "IR", "PEN", "ROW", "TRAP")
SPAN_MS, STEP_MS, POOLED = 1280, 80, 7  # of the front end `words`

Figures = dict[str, float]


@dataclass(frozen=True)
class Setting:
    """Name the recordings, the backbones, a new folder to work in, and the draw, which picks the untaught group."""

    data: Path
    models: Path
    work: Path
    draw: int = 0

    def backbone(self, kind: str, name: str) -> str:
        """Return the keys of a front end with a backbone."""
        return f'kind = "{kind}", file = "{(self.models / name).resolve()}"'

    def write_fleet(self, classes: Sequence[str], front: str, more: str = "") -> None:
        """Write the fleet file and an application."""
        self.work.mkdir(parents=True)
        head = f'[model]\nkind = "examples"\n[fleet]\nclasses = {json.dumps(list(classes))}'
        text = f'name = "senses"\n{head}\nfront = {{ {front} }}\nscaling = "traces"\n{more}\n'
        (self.work / "fleet.toml").write_text(text)
        (self.work / "main.c").write_text(APP)

    def import_groups(self, task: str, pattern: str, *more: str) -> None:
        """Deal four groups to four boards: three get 3 labels per class, and the last gets none."""
        files, folder = sorted((self.data / task).glob(pattern)), self.work / "recordings"
        folder.mkdir()
        for board in range(UNTAUGHT + 1):
            name = files[(self.draw + board) % len(files)].name.partition(".")[0]
            for path in (self.data / task).glob(f"{name}.*"):
                (folder / f"{'abcd'[board]}{path.name}").write_bytes(path.read_bytes())
        self.command("traces", str(folder), *more, "-o", str(self.work / "traces"))

    def command(self, *words: str) -> str:
        """Run `gossamer fleet ...` and return its standard output; the rest is added to log.txt."""
        printed, path = io.StringIO(), self.work / "log.txt"
        with path.open("a") as log, contextlib.redirect_stdout(printed), contextlib.redirect_stderr(log):
            code = run_command(["fleet", *words])
        if code:
            raise SystemExit(path.read_text()[-2000:])
        return printed.getvalue()

    def try_fleet(self, *options: str) -> dict[str, Any]:
        """Return what `gossamer fleet try --json` prints."""
        file, app, out = (str(self.work / name) for name in ("fleet.toml", "main.c", "run"))
        found: dict[str, Any] = json.loads(self.command("try", file, "--app", app, "-o", out, "--json", *options))
        return found

    def accuracy(self) -> Figures:
        """Return the untaught board's share of events found, or else of windows or pictures that it got right."""
        boards = self.try_fleet()["boards"]
        board = boards[UNTAUGHT]
        assert [one["told"] > 0 for one in boards] == [True, True, True, False]
        right, asked = (board["found"], board["events"]) if board["events"] else (board["right"], board["windows"])
        figures = {"% right": 100 * right / asked, "asked": asked, "kB of RAM": self.ram_kb()}
        if board["events"]:
            figures["% whose best window is nearest to the right class"] = 100 * board["named"] / asked
        return figures

    def ram_kb(self) -> float:
        """Return the RAM that a board allocates, as the last try printed it."""
        printed = re.findall(r"needs ([\d,]+) bytes of RAM", (self.work / "log.txt").read_text())[-1]
        return int(printed.replace(",", "")) / 1000


def write_sounds(setting: Setting, task: str, front: str, *more: str) -> None:
    """Write a fleet for the recordings of a task, and its traces."""
    track = min((setting.data / task).glob("*.txt")).read_text()
    setting.write_fleet(sorted({line.split("\t")[2] for line in track.splitlines()}), front)
    setting.import_groups(task, "*.wav.gz", *more)


def sounds(setting: Setting, task: str, front: str) -> Figures:
    """Measure the share of clips that are reported with the right class."""
    write_sounds(setting, task, front)
    return setting.accuracy()


def hands(setting: Setting) -> Figures:
    """Measure the share of pictures that are answered correctly."""
    setting.write_fleet(DIGITS, setting.backbone("model", EYE) + ", low_light = false, check_view = false", "keep = 90")
    setting.import_groups("hands", "*.zip")
    return setting.accuracy()


def exercises(setting: Setting, arm: str) -> Figures:
    """Measure the share of windows of 2.56 s that are answered correctly."""
    front = 'kind = "motion", channels = 6, rate_hz = 50, window = 128, step = 64, pose = true'
    setting.write_fleet(EXERCISES, front, 'labels = "state"\nkeep = 300')
    people = Setting(setting.work / "arms", setting.models, setting.work, setting.draw)
    (people.data / "exercises").mkdir(parents=True)
    for path in (setting.data / "exercises").glob("*.npz"):
        sets = {name: readings for name, readings in np.load(path).items() if name.endswith(arm)}
        np.savez(people.data / "exercises" / path.name, **sets)
    people.import_groups("exercises", "*.npz", *(f"--class={name}={name}_*" for name in EXERCISES))
    return setting.accuracy()


def alarms_in_talk(run: Path, embeddings: NDArray[np.int8]) -> list[int]:
    """Count the false alarms at each of `LIMITS` in talk that is given as the backbone's outputs [steps, 96].

    The samples are those in the untaught board's journal, and replay has confirmed the weights that they give.
    """
    folder = FleetFolder.read(run)
    board = replay(folder)[UNTAUGHT]
    assert board.difference is None and board.weights is not None
    notes = np.array([list(note) for note in board.samples], np.uint8)
    samples, labels, classes = notes[:, SAMPLE.size :], notes[:, 2], len(folder.fleet.own.classes)
    pooled = sliding_window_view(embeddings.astype(np.float32), POOLED, axis=0).sum(axis=2) / np.float32(POOLED)
    windows = to_bytes(pooled, *scaling_of(folder.image))
    weights, biases = board.weights[:-classes].reshape(classes, -1), board.weights[-classes:]
    chosen = ((windows * FEATURE_SCALE + FEATURE_OFFSET) @ weights.T + biases).argmax(axis=1)
    own = [samples[labels == label] for label in range(classes)]
    cosines = 1 - np.array([distance(own[label], window) for label, window in zip(chosen, windows, strict=True)])
    ms = STEP_MS * np.arange(len(windows))
    return [len(spot_events(ms, cosines >= np.float32(limit), cosines, SPAN_MS, STEP_MS)) for limit in LIMITS]


def stream(setting: Setting) -> Figures:
    """Choose limits by the alarms in validation talk; count the words found, and the alarms in other talk."""
    write_sounds(setting, "wakewords", setting.backbone("words", WORDS), str(setting.data / "talk/talk.wav.gz"))
    found = setting.try_fleet()["unknown_below"]
    talk = np.load(setting.data / "talk/embeddings.npz")
    validation, test = (alarms_in_talk(setting.work / "run", talk[name]) for name in ("validate", "test"))
    validation_h, test_h = (len(talk[name]) * STEP_MS / 3_600_000 for name in ("validate", "test"))
    figures = {"false alarms per hour without a limit": test[0] / test_h}
    for allowed in 6, 0:
        at = min(at for at in range(len(LIMITS)) if max(validation[at:]) <= allowed * validation_h)
        own = {
            "unknown_below": LIMITS[at],
            "% found": 100 * found["limits"][at]["found"] / found["events"],
            "wrong class": found["limits"][at]["mistaken"],
            "false alarms per hour": test[at] / test_h,
            "per hour at most, with 95 % confidence": rate_bound(test[at], test_h),
        }
        figures |= {f"{name}, allowing {allowed} per hour": value for name, value in own.items()}
    return figures


def delay(setting: Setting) -> Figures:
    """Teach one board, and measure the virtual time from each label until each neighbour answers with it."""
    write_sounds(setting, "wakewords", setting.backbone("words", WORDS), "--untaught", "3", "--judged", "1")
    events: list[Event] = []
    work = setting.work
    request = TryRequest(work / "fleet.toml", [], work / "main.c", None, None, None, work / "run", 0.0)
    try_boards(request, lambda text: None, lambda event, fleet: events.append(event))
    labels = [event.ms for event in events if event.kind == "L"]
    delays_ms = []
    for board in range(1, UNTAUGHT + 1):
        solved = [event.ms for event in events if event.kind == "R" and event.board == board]
        assert len(solved) == len(labels), "each label leads to one solution"
        delays_ms += [solved_ms - label_ms for solved_ms, label_ms in zip(solved, labels, strict=True)]
    return {"s at most": max(delays_ms) / 1000, "s, median": float(np.median(delays_ms)) / 1000}


def listening(setting: Setting, front: str) -> Figures:
    """Measure the instructions of listening on the emulated chip, and the RAM that a board allocates."""
    write_sounds(setting, "wakewords", front, "--boards", "1", "--judged", "1")
    (board,) = setting.try_fleet("--on", "emu", "--seconds", "2")["boards"]
    return {"million instructions per second": board["emulated"]["listening"] / 1e6, "kB of RAM": setting.ram_kb()}


TASKS: dict[str, Callable[[Setting], Figures]] = {
    "digits": lambda setting: sounds(setting, "digits", BUILT_IN),
    "wakewords": lambda setting: sounds(setting, "wakewords", BUILT_IN),
    "sounds": lambda setting: sounds(setting, "sounds", 'kind = "mel"'),
    "sounds-words": lambda setting: sounds(setting, "sounds", BUILT_IN),
    "sounds-both": lambda setting: sounds(setting, "sounds", f"{BUILT_IN}, mel = true"),
    "digits-google": lambda setting: sounds(setting, "digits", setting.backbone("words", WORDS)),
    "wakewords-google": lambda setting: sounds(setting, "wakewords", setting.backbone("words", WORDS)),
    "sounds-google": lambda setting: sounds(setting, "sounds", setting.backbone("words", WORDS) + ", mel = true"),
    "hands": hands,
    "exercises": lambda setting: exercises(setting, "right"),
    "both-arms": lambda setting: exercises(setting, ""),
    "stream": stream,
    "delay": delay,
    "listen-mel": lambda setting: listening(setting, 'kind = "mel"'),
    "listen-words": lambda setting: listening(setting, BUILT_IN),
    "listen-google": lambda setting: listening(setting, setting.backbone("words", WORDS)),  # about eight minutes
}


def main() -> None:
    """Print each figure's mean over the draws, and the draws."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("data", type=Path)
    parser.add_argument("--models", type=Path, help="the backbones [default: models, beside DATA]")
    parser.add_argument("--only", nargs="+", choices=TASKS, default=list(TASKS))
    parser.add_argument("--draws", type=int, default=4, help="each has another group on the untaught board")
    parser.add_argument("--keep", type=Path, help="a new folder for the fleets, traces and output")
    given = parser.parse_args()
    models = given.models or given.data.resolve().parent / "models"
    with tempfile.TemporaryDirectory() as scratch:
        for task in given.only:
            works = [(given.keep or Path(scratch)) / f"{task}-{draw}" for draw in range(given.draws)]
            works = works[:1] if task.startswith(("delay", "listen")) else works
            draws = [TASKS[task](Setting(given.data, models, work, draw)) for draw, work in enumerate(works)]
            for name in draws[0]:
                values = [found[name] for found in draws]
                each = ", ".join(f"{value:.4g}" for value in values)
                print(f"{task:16} {np.mean(values):7.2f} {name} ({each})", flush=True)


if __name__ == "__main__":
    main()
