"""Measure what lessons do to gesture projects. benchmarks/life.py runs this; docs/results/senses.md has the results.

Projects are made as by `gossamer new --from arduino`. Their firmware runs as in `fleet try`.
The weights that an untaught board adopts are taken from its journal, and scored as in the preview of `new`:
on gestures that no board was taught, and on the right wrists of participants 8 to 10 of FORTH-TRACE.

- `spare`: one gesture is left out of the recordings and named by `--spare`, and a board gets five lessons of it.
- `persons`: each of four new persons gives a board three lessons per gesture.
  Both cases score the result of the lessons' own burst, and again after the teacher has sensed two minutes of rest.
- `life`: such events and smaller ones follow each other in a random order.

The references are the starting weights, and the same network trained as by `new` on its recordings and all lessons.
"""

from __future__ import annotations

import tempfile
import zlib
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path

import numpy as np
from gestures import Project, Setting, gestures_in, plan_of

from gossamer.fleet.config.fleet import Fleet, load_fleet
from gossamer.fleet.image.weights_file import Given
from gossamer.fleet.image.windows import Windows
from gossamer.fleet.new.signals import (
    Background,
    Plan,
    Request,
    Stretch,
    event_samples,
    inputs_of,
    make_plan,
    read_signals,
    train_events,
)
from gossamer.fleet.new.signals.preview import _probabilities
from gossamer.fleet.new.signals.sizing import front_of
from gossamer.fleet.new.signals.splitting import Split
from gossamer.fleet.new.signals.traces import as_trace, held_out_events
from gossamer.fleet.new.signals.windows import between_rests
from gossamer.fleet.protocol.journal import read_journal
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.scoring.events import count_reports, list_mistakes, quiet_hours
from gossamer.fleet.scoring.guesses import Guesses, Truths
from gossamer.fleet.traces.trace import NOBODY, Trace
from gossamer.fleet.trial.request import SURE
from gossamer.fleet.trial.trial import Trying, TryRequest, open_try
from gossamer.fleet.twin.boards import Event
from gossamer.fleet.weights.starting import read_given
from gossamer.models.files import F64, Recording, by_class
from gossamer.spec.constants import Note
from gossamer.spec.front import to_bytes

Figures = dict[str, float]
MAKERS = "makers/gestures"
WAND = "wands/persons/p2.csv.gz"
NEW_PERSONS = ("p1", "p3", "p4", "p5")
SPARE_LESSONS = 5
PERSON_LESSONS = 3  # These are per gesture.
CORRECTIONS = 3
MARGIN_S = 2  # A lesson has so much rest on each side. With more, a burst would begin between two lessons.
DRAWS = 3  # Each spare gesture is taught to so many new fleets, with other timing and rest.
BURST_S = 120
INTO_BURST_S = 15  # So long after a lesson, its burst is running.
ALARMS = "false alarms an hour"


class Exam:
    """A stream whose features are computed once, so that many weights can be scored on it."""

    def __init__(self, fleet: Fleet, plan: Plan, stretches: Sequence[Stretch]) -> None:
        self._own = fleet.own
        self._rest = fleet.own.classes.index(fleet.own.background or "")
        trace = as_trace(replace(plan, classes=fleet.own.classes), stretches)
        windows = Windows(fleet, trace)
        batches = trace.windows_at(windows.starts, plan.window)
        self._features = np.concatenate([front_of(plan).read(batch)[0] for batch in batches])
        self._ms = windows.last_ms.astype(np.int64)
        lengths = np.array([len(stretch.readings) for stretch in stretches])
        is_event = np.array([stretch.truth not in ("", plan.rest) for stretch in stretches])
        firsts, lasts = (np.cumsum(lengths) - lengths)[is_event], np.cumsum(lengths)[is_event] - 1
        ms = trace.ms.astype(np.int64)
        self._truths = Truths(ms[firsts], ms[lasts], trace.truth[firsts].astype(np.int64), np.ones(len(firsts), bool))

    def _guesses(self, given: Given) -> Guesses:
        own, front = self._own, self._own.front
        probabilities = _probabilities(given, inputs_of(to_bytes(self._features, *given.scaling)))
        likeliest = probabilities.argmax(axis=1).astype(np.uint8)
        return Guesses(
            self._ms,
            likeliest,
            probabilities.max(axis=1),
            names=likeliest != self._rest,
            is_scored=np.ones(len(likeliest), bool),
            span_ms=1000 * front.span // front.rate_hz,
            step_ms=1000 * front.step // front.rate_hz,
            debounce_ms=own.debounce_ms,
            spacing_ms=own.spacing_ms,
        )

    @property
    def events(self) -> int:
        """The number of its gestures."""
        return len(self._truths.label)

    def found(self, given: Given) -> int:
        """Count the gestures that a board with these weights reports with their class."""
        return count_reports(self._guesses(given), self._truths, self._own.unknown_below).found

    def alarms_per_hour(self, given: Given) -> float:
        """Return how often such a board reports a gesture where there is none."""
        guesses = self._guesses(given)
        return count_reports(guesses, self._truths, self._own.unknown_below).alarms / quiet_hours(guesses, self._truths)

    def alarms_ms(self, given: Given) -> list[int]:
        """Return when the windows of those reports end."""
        mistakes = list_mistakes(self._guesses(given), self._truths, self._own.unknown_below)
        return [mistake.last_ms for mistake in mistakes if mistake.truth == NOBODY]


@dataclass(frozen=True)
class Lesson:
    """A recording, and the readings that a board senses up to the label."""

    recording: Recording
    scene: F64
    after: F64


class Wands:
    """A running fleet, whose last board is never taught."""

    def __init__(self, trying: Trying, plan: Plan, start: Given, rng: np.random.Generator) -> None:
        self._trying = trying
        self._air = trying.air
        self._plan = replace(plan, classes=trying.fleet.own.classes)
        self._start = start
        self._rng = rng
        self._adopted = 0
        self._needs_result = False

    def _sense(self, board: int, trace: Trace) -> list[Event]:
        trace = replace(trace, ms=trace.ms + np.uint32(self._air.ms + 1000))
        self._air.play(self._air.boards[board], trace)
        return list(self._trying.run(int(trace.ms[-1])))

    def teach(self, board: int, lessons: Sequence[Lesson]) -> None:
        """Give a board lessons, one soon after the other."""
        stretches = []
        for lesson in lessons:
            stretches += [Stretch(lesson.scene), Stretch(lesson.after, gap_s=1)]
        trace = as_trace(self._plan, stretches)
        ends = np.cumsum([len(stretch.readings) for stretch in stretches])[::2]
        trace.said[ends - 1] = [self._plan.classes.index(lesson.recording.label) for lesson in lessons]
        errors = [event.error for event in self._sense(board, trace) if event.kind == Line.LABEL]
        if errors != [0] * len(lessons):
            raise RuntimeError(f"board {board} answered {len(lessons)} lessons with the codes {errors}")
        self._needs_result = True

    def lie_still(self, board: int, seconds: int) -> None:
        """Let a board sense rest. It stores some as background, which can start further bursts."""
        plan = self._plan
        pose = plan.sensor.pose_near(plan.split.training[0].readings)
        self._sense(board, as_trace(plan, [Stretch(plan.sensor.rest(pose, seconds * plan.rate_hz, self._rng))]))

    def wait(self, seconds: int) -> None:
        """Let time pass without readings."""
        for _ in self._trying.run(self._air.ms + 1000 * seconds):
            pass

    def switch(self, boards: Sequence[int], is_on: bool) -> None:
        """Give boards power, or take it."""
        for board in boards:
            (self._air.start if is_on else self._air.stop)(self._air.boards[board])

    def result(self) -> Given:
        """Return the weights that the untaught board has adopted last. New lessons must have brought new ones."""
        journal = read_journal(self._air.boards[-1]._journal)
        results = [entry.data for entry in journal.entries if entry.kind is Note.ADOPT]
        if self._needs_result and len(results) == self._adopted:
            raise RuntimeError("the untaught board has adopted no result since the lessons")
        self._adopted = len(results)
        self._needs_result = False
        return replace(self._start, weights=np.frombuffer(results[-1], "<f4"))


@dataclass(frozen=True)
class Subject:
    """A project, and the ways to teach and to score it. `logs` have the real pauses around lessons and tests."""

    setting: Setting
    project: Project
    logs: Sequence[Sequence[Recording]]

    @cached_property
    def fleet(self) -> Fleet:
        """The project's fleet file."""
        return load_fleet(self.project.file)

    @cached_property
    def start(self) -> Given:
        """The starting weights."""
        given = read_given(self.fleet)
        assert given is not None
        return given

    @cached_property
    def everyday(self) -> Exam | None:
        """FORTH-TRACE, if it is at hand."""
        if self.setting.forth is None:
            return None
        plan = self.project.plan
        logs = self.setting.wrists(plan.rate_hz, bool(plan.sensor.steady))
        return Exam(self.fleet, plan, [Stretch(log, gap_s=1) for log in logs])

    def exam(self, gestures: Sequence[Recording]) -> Exam:
        """Return gestures in a stream, with their recorded pauses or else with made-up ones."""
        plan = replace(self.project.plan, split=Split([], list(gestures), ""), logs=self.logs)
        return Exam(self.fleet, plan, list(held_out_events(plan, np.random.default_rng(1))))

    def score(self, given: Given, exams: Mapping[str, Sequence[Exam]]) -> Figures:
        """Return the percentage that is found in each group of exams, and the false alarms."""
        figures = {
            name: 100 * sum(exam.found(given) for exam in group) / sum(exam.events for exam in group)
            for name, group in exams.items()
        }
        return figures | ({ALARMS: self.everyday.alarms_per_hour(given)} if self.everyday else {})

    def lesson(self, recording: Recording, rng: np.random.Generator) -> Lesson:
        """Put a recording between pauses, at a random shift against the windows. The label comes 0.5 to 1.5 s later."""
        plan = self.project.plan
        log = next((log for log in self.logs if recording in log), [recording])
        at = log.index(recording)
        before = [one.readings[-plan.rate_hz :] for one in log[:at][-1:] if one.label == plan.rest]
        after = [one.readings[: plan.rate_hz // 2] for one in log[at + 1 :][:1] if one.label == plan.rest]
        readings = np.concatenate([*before, recording.readings, *after])
        margin = MARGIN_S * plan.rate_hz + int(rng.integers(plan.step))
        scene = between_rests(plan, readings, [plan.sensor.pose_near(readings)] * 2, margin, rng)
        label_at = margin + sum(map(len, before)) + len(recording.readings) + int(rng.uniform(0.5, 1.5) * plan.rate_hz)
        return Lesson(recording, scene[:label_at], scene[label_at:])

    @contextmanager
    def running(self, boards: int, rng: np.random.Generator) -> Iterator[Wands]:
        """Start new boards with the project's image."""
        with tempfile.TemporaryDirectory() as scratch:
            out = Path(scratch, "run")
            request = TryRequest(self.project.file, [], None, None, None, None, out, SURE, idle_boards=boards)
            with open_try(request, lambda _: None) as trying:
                yield Wands(trying, self.project.plan, self.start, rng)

    def taught(self, recordings: Sequence[Recording], draw: int = 0) -> dict[str, Given]:
        """Teach one of two new boards. Return the other's weights before, after, and when the teacher has rested."""
        rng = np.random.default_rng([self.setting.seed, draw])
        with self.running(2, rng) as wands:
            wands.teach(0, [self.lesson(recording, rng) for recording in recordings])
            wands.wait(BURST_S)
            after = wands.result()
            wands.lie_still(0, BURST_S)
            return {"before": self.start, "after": after, "rested": wands.result()}

    @cached_property
    def _background(self) -> Background:
        return Background.of(self.project.plan, self.setting.seed)

    def retrained(self, lessons: Sequence[Recording]) -> Given:
        """Train the project's network again, with the lessons as further recordings, and keep the result."""
        checksum = zlib.crc32(b"".join(one.label.encode() + one.readings.tobytes() for one in lessons))
        name = f"{self.project.file.parent.name}-{checksum:08x}.npz"
        file = self.setting.folder.with_name("retrained") / name
        if not file.exists():
            plan, seed = self.project.plan, self.setting.seed
            plan = replace(plan, split=Split([*plan.split.training, *map(replace, lessons)], [], ""))
            given = train_events(self.fleet, event_samples(plan, self._background, seed), seed)
            file.parent.mkdir(exist_ok=True)
            file.write_bytes(given.dumps())
        return Given.read(file)


def with_spare(setting: Setting, source: str, spare: str) -> tuple[Subject, list[Recording]]:
    """Return the project in which a gesture of the source is only a spare class, and that gesture's recordings."""
    signals = read_signals([setting.data / source], Request(), print)
    assert signals is not None
    whole = make_plan(signals, Request())
    others = replace(signals, recordings=[one for one in signals.recordings if one.label != spare])
    project = setting.project_of(f"without-{spare}-", make_plan(others, Request(spares=[spare])))
    takes = [one for one in (*whole.split.training, *whole.split.tests) if one.label == spare]
    return Subject(setting, project, [*project.plan.logs, *whole.logs]), takes


def spares_of(seed: int) -> list[tuple[str, str]]:
    """Return the sources and their spare gestures: the README's circle, and two that change with the seed."""
    return [(MAKERS, "circ"), (MAKERS, ("flex", "punch", "vert", "hori")[seed % 4]), (WAND, f"g{3 * seed % 10}")]


def new_person(subject: Subject, person: str) -> tuple[Subject, list[Recording], list[Recording]]:
    """Return the subject with a person's logs, that person's lessons in turns, and the other gestures."""
    logs = plan_of(subject.setting.data / f"wands/persons/{person}.csv.gz").logs
    gestures = [one for log in logs for one in log if one.label in subject.project.plan.classes]
    groups = by_class(gestures_in(gestures)).values()
    lessons = [group[turn] for turn in range(PERSON_LESSONS) for group in groups]
    others = [one for group in groups for one in group[PERSON_LESSONS:]]
    return replace(subject, logs=[*subject.logs, *logs]), lessons, others


Trials = Iterator[tuple[str, str, dict[str, Figures]]]  # A source, a trial's name, and the figures of several weights.


def spare(setting: Setting) -> Trials:
    """Teach spare gestures."""
    for source, name in spares_of(setting.seed):
        subject, takes = with_spare(setting, source, name)
        exams = {
            "old gestures, %": [subject.exam(gestures_in(subject.project.plan.split.tests))],
            "new gesture, %": [subject.exam(takes[SPARE_LESSONS:])],
        }
        lessons = takes[:SPARE_LESSONS]
        for draw in range(DRAWS):
            weights = subject.taught(lessons, draw) | {"retrained": subject.retrained(lessons)}
            yield source, name, {when: subject.score(given, exams) for when, given in weights.items()}


def persons(setting: Setting) -> Trials:
    """Let each new person teach a new fleet."""
    owner = Subject(setting, project := setting.wand(), project.plan.logs)
    own = owner.exam(gestures_in(project.plan.split.tests))
    for person in NEW_PERSONS:
        subject, lessons, others = new_person(owner, person)
        exams = {"new person, %": [subject.exam(others)], "first person, %": [own]}
        weights = subject.taught(lessons) | {"retrained": subject.retrained(lessons)}
        yield WAND, person, {when: owner.score(given, exams) for when, given in weights.items()}


@dataclass(frozen=True)
class Happening:
    """An event of a life. `tests` are the gestures that boards should find from then on."""

    kind: str
    board: int
    lessons: Sequence[Lesson]
    tests: Sequence[Recording] = field(default=())


def corrections(subject: Subject, unseen: Sequence[Recording], rng: np.random.Generator) -> list[Lesson]:
    """Return lessons for mistakes of the starting weights, so that every firmware gets the same ones."""
    plan = subject.project.plan
    log = subject.setting.log("handling/hand.csv.gz" if plan.sensor.steady else "walking/arm.csv.gz")
    lessons = []
    for ms in Exam(subject.fleet, plan, [Stretch(log)]).alarms_ms(subject.start)[:1]:
        end = ms * plan.rate_hz // 1000 + 1
        lessons.append(subject.lesson(Recording(log[end - plan.window : end], "rest"), rng))
    missed = [one for one in unseen if not subject.exam([one]).found(subject.start)]
    return [*lessons, *(subject.lesson(one, rng) for one in missed)][:CORRECTIONS]


def draw_life(setting: Setting, source: str, name: str) -> tuple[Subject, list[Recording], list[Happening]]:
    """Return a project, the tests that hold from its start, and its events. No test is ever a lesson."""
    rng = np.random.default_rng([setting.seed, *name.encode()])
    subject, takes = with_spare(setting, source, name)
    tests = gestures_in(subject.project.plan.split.tests)

    def happening(kind: str, recordings: Sequence[Recording], tests: Sequence[Recording] = ()) -> Happening:
        return Happening(kind, int(rng.integers(2)), [subject.lesson(one, rng) for one in recordings], tests)

    events = [happening("spare gesture", takes[:SPARE_LESSONS], takes[SPARE_LESSONS:])]
    if source == WAND:  # The first person has too few recordings for further lessons, so they are the new person's.
        subject, lessons, others = new_person(subject, NEW_PERSONS[setting.seed % len(NEW_PERSONS)])
        unseen = others[::3]
        events.append(happening("new person", lessons, [one for one in others if one not in unseen]))
    else:
        unseen, tests = tests[::2], tests[1::2]
    unseen = [unseen[at] for at in rng.permutation(len(unseen))]
    events += [happening(kind, [unseen.pop()]) for kind in ("lesson", "lesson", "restart")]
    absence = happening("absent teacher", [unseen.pop()])
    if lessons_for_mistakes := corrections(subject, unseen, rng):
        events.append(Happening("corrections", int(rng.integers(2)), lessons_for_mistakes))
    events = [events[at] for at in rng.permutation(len(events))]
    # The absent board is the one that was taught the spare gesture, which the others know only from its bursts.
    at = next(at for at, event in enumerate(events) if event.kind == "spare gesture")
    events.insert(int(rng.integers(at, len(events))) + 1, replace(absence, board=1 - events[at].board))
    return subject, tests, events


def live_through(wands: Wands, event: Happening) -> Given:
    """Let an event happen to two teachers and an untaught board, and return the weights of that one."""
    away = [1 - event.board] if event.kind == "absent teacher" else []
    wands.switch(away, is_on=False)
    for lessons in [[lesson] for lesson in event.lessons] if event.kind == "corrections" else [event.lessons]:
        wands.teach(event.board, lessons)
        if event.kind == "restart":
            wands.lie_still(event.board, INTO_BURST_S)
            wands.switch(range(3), is_on=False)
            wands.switch(range(3), is_on=True)
        wands.lie_still(event.board, BURST_S)
    result = wands.result()
    wands.switch(away, is_on=True)
    return result


def life(setting: Setting) -> Trials:
    """Score a life of each source after every event."""
    for source, name in spares_of(setting.seed)[::2]:
        subject, tests, events = draw_life(setting, source, name)
        exams = [subject.exam(tests)]
        lessons: list[Recording] = []
        with subject.running(3, np.random.default_rng(setting.seed)) as wands:
            for event in events:
                lessons += [lesson.recording for lesson in event.lessons]
                if event.tests:
                    exams.append(subject.exam(event.tests))
                weights = {
                    "start": subject.start,
                    "board": live_through(wands, event),
                    "retrained": subject.retrained(lessons),
                }
                scores = {whose: subject.score(given, {"found, %": exams}) for whose, given in weights.items()}
                yield source, event.kind, scores


_CASES = {case.__name__: case for case in (spare, persons, life)}
CASES = tuple(_CASES)


def print_summary(title: str, trials: Sequence[Mapping[str, Figures]]) -> None:
    """Print a row for each figure, with its mean and its worst value for each of the weights."""
    for figure in next(iter(trials[0].values())):
        worst = max if figure == ALARMS else min
        columns = {whose: [trial[whose][figure] for trial in trials] for whose in trials[0]}
        cells = (f"{whose} {np.mean(values):.1f} (worst {worst(values):.1f})" for whose, values in columns.items())
        print(f"| {title} | {figure} | {' | '.join(cells)} |", flush=True)


def mean_of(trials: Sequence[Mapping[str, Figures]]) -> dict[str, Figures]:
    """Average the figures of several trials."""
    return {
        whose: {figure: float(np.mean([trial[whose][figure] for trial in trials])) for figure in figures}
        for whose, figures in trials[0].items()
    }


def report(
    data: Path, forth: Path | None, seeds: Sequence[int], with_samples: bool, cases: Sequence[str], work: Path
) -> None:
    """Print every trial of the cases, and the means and worst values. Without `forth`, no false alarms are counted.

    `work` keeps the projects for later runs. Empty it after a change to `gossamer new`.
    """
    folder = work.resolve() / ("gestures-with-samples" if with_samples else "gestures")
    folder.mkdir(parents=True, exist_ok=True)
    for case in cases:
        runs: dict[tuple[str, int], list[dict[str, Figures]]] = defaultdict(list)
        for seed in seeds:
            for source, name, scores in _CASES[case](Setting(data.resolve(), forth, None, seed, folder, with_samples)):
                runs[source, seed].append(scores)
                values = (f"{whose} {'/'.join(f'{one:.1f}' for one in own.values())}" for whose, own in scores.items())
                print(f"{case}, {source}, seed {seed}, {name}: {', '.join(values)}", flush=True)
        groups = {case: list(runs.values())}
        if len(sources := dict.fromkeys(source for source, _ in runs)) > 1:
            groups |= {f"{case}, {one}": [runs[one, seed] for seed in seeds] for one in sources}
        for title, group in groups.items():
            if case == "life":
                print_summary(f"{title}, over its events", [mean_of(run) for run in group])
                print_summary(f"{title}, at its end", [run[-1] for run in group])
            else:
                print_summary(title, [trial for run in group for trial in run])
