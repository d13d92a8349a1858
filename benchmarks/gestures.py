"""Measure gesture projects in daily use: held-out gestures, false alarms, repeats and RAM.

Run: python benchmarks/gestures.py DATA [--forth FOLDER] [--seeds 3] [--network narrow] [--only PART...]

DATA has the folders `wands` and `makers/gestures` of tests/outside.toml. FOLDER is a checkout of
github.com/spl-icsforth/FORTH_TRACE_DATASET, of which the right wrists of participants 8 to 10 are played. Projects are
made as by `gossamer new`, and every board's figure comes from the firmware. docs/results/senses.md has the results.

All everyday movement comes from other sensors than the gestures, and is resampled. The forest learns the gestures and
their pauses, and its false alarms are counted on adjoining windows. `new` trains with BLAS, so its weights depend on
the PC's processor. With the default seed, a board finds 60 of the 65 gestures with OpenBLAS's kernels for AVX2, which
gave the results, and 61 with some others.

The ten gestures are Stephan Tietz's UHH-IMU-gestures, and the handling is from x-io Technologies' Fusion, both under
the MIT License. The walking is from Daily and Sports Activities (Barshan and Altun, UCI Machine Learning Repository, CC
BY 4.0). FORTH-TRACE is by Karagiannaki, Panousopoulou and Tsakalides ("A Benchmark Study on Feature Selection for Human
Activity Recognition", UbiComp 2016).
"""

from __future__ import annotations

import argparse
import tempfile
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from scipy.ndimage import uniform_filter1d
from scipy.signal import resample_poly
from sklearn.ensemble import RandomForestClassifier

from gossamer.cli.new_signals import learn_signals
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.memory import board_sizes
from gossamer.fleet.new.signals import Plan, Request, Stretch, make_plan, read_signals, write_trace
from gossamer.fleet.new.signals.windows import between_rests
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.scoring.score import Score
from gossamer.fleet.trial.trial import TryRequest, try_boards
from gossamer.fleet.twin.boards import Event
from gossamer.fleet.weights.starting import image_of
from gossamer.models.files import F64, Recording, by_class
from gossamer.spec.spotting import UNKNOWN
from gossamer.starters import begin

Figures = Iterator[tuple[str, float]]
GRAVITY = 9.81


@dataclass(frozen=True)
class Project:
    """A folder that `gossamer new` has written."""

    plan: Plan
    file: Path

    def play(self, stretches: Sequence[Stretch] = ()) -> tuple[Score, int]:
        """Return a board's score, and the number of its answers. Without stretches, play the project's own trace."""
        events: list[Event] = []
        with tempfile.TemporaryDirectory() as scratch:
            traces = Path(scratch, "traces")
            traces.mkdir()
            if stretches:
                write_trace(traces / "0.csv", self.plan.channels, self.plan.rate_hz, 4, stretches)
            request = TryRequest(
                self.file, [], None, traces if stretches else None, None, None, Path(scratch, "run"), 0.8
            )
            score = try_boards(request, lambda _: None, lambda event, _: events.append(event)).scores[-1]
        return score, sum(event.kind == Line.WINDOW and event.more[-1] != UNKNOWN for event in events)

    def alarms_per_hour(self, logs: Sequence[F64]) -> float:
        """Play logs that hold no gesture."""
        score, _ = self.play([Stretch(log, "rest", gap_s=1) for log in logs])
        return score.alarms / score.quiet_h


@dataclass(frozen=True)
class Setting:
    """The command's arguments, with one seed."""

    data: Path
    forth: Path | None
    network: str | None
    seed: int
    folder: Path
    with_samples: bool = False

    def project(self, name: str, *files: str | Path) -> Project:
        """Return the project of some recordings."""
        return self.project_of(name, plan_of(*(self.data / file for file in files)))

    def project_of(self, name: str, plan: Plan) -> Project:
        """Return a project, which is made at its first use. An interrupted run leaves none behind."""
        folder = self.folder / f"{name}{self.seed}"
        if not folder.exists():
            with tempfile.TemporaryDirectory(dir=self.folder) as scratch:
                draft = Path(scratch, folder.name)
                begin(draft, "arduino", with_data=False)
                learn_signals(
                    draft / "fleet.toml", plan, False, self.network, self.seed, with_samples=self.with_samples
                )
                draft.rename(folder)
        return Project(plan, folder / "fleet.toml")

    def wand(self) -> Project:
        """Return the project of one person's ten gestures."""
        return self.project("wand", "wands/persons/p2.csv.gz")

    def log(self, file: str | Path) -> F64:
        """Return the six channels of a file in `wands`."""
        return np.loadtxt(self.data / "wands" / file, delimiter=",", skiprows=1, usecols=range(1, 7))

    def wrists(self, rate_hz: int, has_gravity: bool) -> Iterator[F64]:
        """Yield FORTH-TRACE in g and degrees per second, or else in m/s² without gravity and radians per second."""
        assert self.forth
        for person in 8, 9, 10:
            log = np.loadtxt(self.forth / f"part{person}/part{person}dev2.csv", delimiter=",", usecols=range(1, 7))
            forces, turns = np.hsplit(resample_poly(log, 10 * rate_hz, 512, padtype="edge"), 2)
            if has_gravity:
                yield np.hstack([forces / GRAVITY, turns])
            else:
                yield np.hstack([forces - uniform_filter1d(forces, 2 * rate_hz, axis=0), np.radians(turns)])


def plan_of(*files: Path) -> Plan:
    """Read recordings without any option."""
    signals = read_signals(files, Request(), print)
    assert signals
    return make_plan(signals, Request())


def gestures_in(recordings: Sequence[Recording]) -> list[Recording]:
    """Leave out the rest."""
    return [recording for recording in recordings if recording.label != "rest"]


def statistics(cuts: Sequence[F64]) -> F64:
    """Return the forest's features."""
    return np.array([np.concatenate([cut.mean(0), cut.std(0), cut.min(0), cut.max(0)]) for cut in cuts])


def forest_answers(training: Sequence[Recording], cuts: Sequence[F64], seed: int) -> list[str]:
    """Train the forest on whole recordings, and name some others."""
    forest = RandomForestClassifier(100, random_state=seed)
    forest.fit(statistics([one.readings for one in training]), [one.label for one in training])
    return list(forest.predict(statistics(cuts)))


def forest_percent(training: Sequence[Recording], tests: Sequence[Recording], seed: int) -> float:
    """Score the forest on gestures that are cut out for it."""
    answers = forest_answers(gestures_in(training), [one.readings for one in tests], seed)
    return 100 * float(np.mean([answer == one.label for answer, one in zip(answers, tests, strict=True)]))


def forest_alarms_per_hour(plan: Plan, logs: Sequence[F64], seed: int) -> float:
    """Count the adjoining windows that a forest, which has learned the recorded pauses too, takes for a gesture."""
    cuts = [cut.T for log in logs for cut in sliding_window_view(log, plan.window, axis=0)[:: plan.window]]
    answers = forest_answers(plan.split.training, cuts, seed)
    return (1 - answers.count("rest") / len(answers)) * 3600 * plan.rate_hz / plan.window


def in_a_stream(plan: Plan, gestures: Sequence[Recording], pause_s: float) -> list[Stretch]:
    """Put made-up pauses between gestures."""
    rng = np.random.default_rng(0)
    half = int(pause_s * plan.rate_hz / 2)
    stretches = []
    for one in gestures:
        scene = between_rests(plan, one.readings, [plan.sensor.pose_near(one.readings)] * 2, half, rng)
        stretches += [Stretch(scene[:half]), Stretch(one.readings, one.label), Stretch(scene[-half:])]
    return [*stretches, Stretch(plan.sensor.rest(stretches[-1].readings[-1], plan.window, rng))]


def percent(score: Score) -> float:
    """Return the share of the events that were found."""
    return 100 * score.found / score.events


def untaught(setting: Setting) -> Figures:
    """Score two projects as they are after their first upload."""
    for name, project, everyday in (
        ("ten gestures", setting.wand(), "walking/arm.csv.gz"),
        ("five gestures", setting.project("tutorial", "makers/gestures"), "handling/hand.csv.gz"),
    ):
        plan = project.plan
        tests = gestures_in(plan.split.tests)
        score, answers = project.play()
        yield f"{name}: held out, %", percent(score)
        yield f"{name}: answers beyond one per gesture", answers - score.found - score.mistaken
        yield f"{name}: forest, %", forest_percent(plan.split.training, tests, setting.seed)
        repeated = [one for one in tests for _ in range(3)]
        yield f"{name}: repeated after 0.5 s, %", percent(project.play(in_a_stream(plan, repeated, 0.5))[0])
        for up, down in (3, 2), (2, 1):
            slow = [replace(one, readings=resample_poly(one.readings, up, down, padtype="edge")) for one in tests]
            yield f"{name}: {up / down} times as long, %", percent(project.play(in_a_stream(plan, slow, 3))[0])
        yield f"{name}: {everyday}, alarms/h", project.alarms_per_hour([setting.log(everyday)])
        if setting.forth:
            logs = list(setting.wrists(plan.rate_hz, bool(plan.sensor.steady)))
            yield f"{name}: FORTH-TRACE, alarms/h", project.alarms_per_hour(logs)
            if "rest" in by_class(plan.split.training):
                yield f"{name}: FORTH-TRACE, forest's alarms/h", forest_alarms_per_hour(plan, logs, setting.seed)
        yield f"{name}: RAM, kB", board_sizes(image_of(load_fleet(project.file), {}))[0] / 1000


def supplied(setting: Setting) -> Figures:
    """Supply the first and third quarters of the walking as rest, and play the others."""
    quarters = np.array_split(setting.log("walking/arm.csv.gz"), 4)
    own = np.concatenate(quarters[::2])
    file = setting.folder / "rest.csv"
    rows = np.column_stack([np.arange(len(own)) * 1000 / 30, own])
    np.savetxt(file, rows, "%.2f", ",", header="ms,ax,ay,az,gx,gy,gz", comments="")
    project = setting.project("walked", "wands/persons/p2.csv.gz", file)
    yield "with walking as rest: held out, %", percent(project.play()[0])
    yield "with walking as rest: the others' walking, alarms/h", project.alarms_per_hour(quarters[1::2])
    if setting.forth:
        yield "with walking as rest: FORTH-TRACE, alarms/h", project.alarms_per_hour(list(setting.wrists(30, False)))


def uncut(setting: Setting) -> Figures:
    """Play the logs that a project was made from."""
    project = setting.project("uncut", "wands/uncut")
    logs = [Stretch(setting.log(file), gap_s=2) for file in sorted(setting.data.glob("wands/uncut/*"))]
    yield "uncut logs: answers to 40 gestures", project.play(logs)[1]
    yield "uncut logs: RAM, kB", board_sizes(image_of(load_fleet(project.file), {}))[0] / 1000


def main() -> None:
    """Print each figure's mean, and its value for each seed."""
    parts = {part.__name__: part for part in (untaught, supplied, uncut)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("data", type=Path, nargs="?")
    parser.add_argument("--forth", type=Path)
    parser.add_argument("--seeds", type=int, default=3)
    parser.add_argument("--network", choices=["narrow", "wide"])
    parser.add_argument("--only", nargs="+", choices=list(parts), default=list(parts))
    arguments = parser.parse_args()
    if arguments.data is None:
        print("skipped: name the folder of the recordings")
        return
    with tempfile.TemporaryDirectory() as scratch:
        for part in arguments.only:
            figures = defaultdict(list)
            for seed in range(arguments.seeds):
                setting = Setting(arguments.data.resolve(), arguments.forth, arguments.network, seed, Path(scratch))
                for name, value in parts[part](setting):
                    figures[name].append(value)
            for name, values in figures.items():
                print(f"| {name} | {np.mean(values):.1f} | {', '.join(f'{one:.1f}' for one in values)} |", flush=True)


if __name__ == "__main__":
    main()
