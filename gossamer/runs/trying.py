"""Run the boards of a fleet on this PC with traces, record them and judge their answers: `gossamer fleet try`."""

from __future__ import annotations

import errno
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from gossamer._system import system
from gossamer.air.shaping import LinkModel
from gossamer.errors import RunError, need_linux
from gossamer.experiment import Fleet, load_fleet
from gossamer.fleet import (
    Answerer,
    Draw,
    Follower,
    Meter,
    RadioModel,
    RadioReport,
    cautions,
    check_backbone,
    check_fit,
    check_output,
    describe_asking,
    describe_boards,
    describe_start,
    emptied,
    explain_troubles,
    fits_radio,
    front_sources,
    image_of,
    judge_boards,
    lesson_warnings,
    mark,
    read_radio_options,
    read_recordings,
    rules_sources,
    settle_bits,
    teach_run,
    write_guesses,
    write_review,
)
from gossamer.fleet.boards import Air, Event, build_board
from gossamer.fleet.folder import FleetFolder, check_boards
from gossamer.fleet.image import data_key
from gossamer.fleet.score import Score
from gossamer.fleet.watch import watching
from gossamer.keys import new_secret
from gossamer.link.processes import files_for
from gossamer.runs._asking import Asked, Questions, load_teacher
from gossamer.twin_emu import Costs, EmulatedAir, board_image
from gossamer.words import counted

_SYNTHETIC: Final = (
    "the voices are synthetic, so this shows that the boards learn and teach each other, but not how well they hear "
    "your words; import recordings with `gossamer fleet traces RECORDINGS`"
)
_SLOW_STEP_MS: Final = 10_000  # a slow sensor's traces last for days
_SLOW_BACKBONE: Final = (
    "the emulator runs the backbone's vector instructions in software, which takes up to 20 s per window or step "
    "and board; --seconds and --trace shorten the run"
)


@dataclass(frozen=True)
class TryRequest:
    """Hold what is asked for."""

    file: Path
    overrides: Sequence[str]
    app: Path | None
    traces: Path | None
    speed: float | None
    seconds: int | None
    out: Path | None
    sure: float
    emulate: bool = False
    teacher: Path | None = None


@dataclass(frozen=True)
class Tried:
    """Hold by board the name of its trace, its score in the second half of the time, and its costs if emulated."""

    fleet: Fleet
    traces: list[str]
    scores: list[Score]
    costs: list[Costs]
    radio: RadioReport | None = None
    asked: Sequence[Asked] = ()
    draws: Sequence[Draw] = ()


def try_boards(request: TryRequest, say: Callable[[str], None], tell: Callable[[Event, Fleet], None]) -> Tried:
    """Run a board a trace; `tell` is given what they do, as they do it. Raises GossamerError."""
    if request.emulate:
        need_linux("--on emu", instead="leave the option out")
    fleet = load_fleet(request.file, request.overrides)
    app = request.app or fleet.path.parent / "main"
    check_backbone(fleet)
    read = read_recordings(fleet, request.traces, say)
    image = image_of(fleet, read, say=say)
    traces = teach_run(fleet, list(read.values()), say)
    check_boards(fleet, len(traces))
    for line in *describe_start(fleet), *lesson_warnings(fleet, request.traces):
        say(line)
    say(check_fit(fleet, image, len(traces)).report())
    for line in *settle_bits(fleet, None)[1], *cautions(fleet, image, len(traces)):
        say(line)
    for line in describe_boards(fleet, app):
        say(line)
    rules = rules_sources(fleet, image)
    program = build_board(app, (*rules, *front_sources(fleet.own.front)), kind=next(iter(fleet.own.board), None))
    if request.emulate:
        rules += front_sources(fleet.own.front, for_chip=True)
        board_image(rules)  # before anything is deleted
        if fleet.own.front.file is not None:
            say(_SLOW_BACKBONE)
    radio = _model_radio(fleet, app, len(traces))
    teacher, lines = load_teacher(request.teacher, fleet, image, read_radio_options(app))
    for line in lines or describe_asking(fleet, image, len(traces), app):
        say(line)
    kept = request.out or Path("runs") / f"{fleet.name}-try"
    check_output(fleet, kept)
    end_ms = 1000 * request.seconds if request.seconds else max(int(trace.ms[-1]) for trace in traces)
    key = new_secret()
    with (
        _room_for(len(traces) * (2 if request.emulate else 1)),
        emptied(kept),
        watching(FleetFolder(kept, fleet, image, len(traces)), data_key(image, key), kept, "try") as watcher,
    ):
        mark(kept)
        say(f"{counted(len(traces), 'board')}; in a browser: gossamer live {kept}")
        parts = program, image, key, traces, kept
        with EmulatedAir(*parts, rules) if request.emulate else Air(*parts) as air:
            watcher.recorder.time_by(lambda: air.ms / 1000)
            watcher.recorder.facts({"counts_lost": True})
            follower = Follower(fleet, air, watcher)
            air.owner, air.lost, air.radio = follower.hear, watcher.rows.count_lost, radio
            air.meters = [Meter(over_esp_now=radio is not None and radio.options.is_on) for _ in traces]
            air.idle_step_ms = _SLOW_STEP_MS if fleet.own.front.definition.is_slow and not request.speed else 0
            air.fate = LinkModel(watcher.recorder.experiment.plan()).fate
            questions = Questions(fleet, air, Answerer(image, data_key(image, key), teacher))
            for event in follower.run(end_ms, request.speed):
                if event.kind == "X":
                    raise RunError(f"board {event.board} does not start: {event.values[0]}", str(fleet.path))
                questions.see(event)
                tell(event, fleet)
            costs = [air.costs(number) for number in range(len(traces))] if isinstance(air, EmulatedAir) else []
        if not watcher.there:
            raise RunError(f"no board started within {end_ms / 1000:g} s", str(app), "call gossamer_start in app_main")
        events = follower.answers
        scores = judge_boards(fleet, traces, events, end_ms, request.sure)
        for board, score in enumerate(scores):
            score.notes += explain_troubles(fleet, watcher.troubles.get(board, 0))
            if read.is_synthetic:  # made-up words support neither a limit nor remarks on the owner's words
                score.by_limit = ()
                score.notes += (_SYNTHETIC,)
            else:
                score.notes += tuple(dict.fromkeys(watcher.lessons.get(board, ())))
        boards = list(zip(traces, events, scores, strict=True))
        write_review(kept, fleet, boards, request.sure, _SYNTHETIC if read.is_synthetic else "")
        write_guesses(kept, fleet, boards, end_ms, request.sure)
        watcher.finish()
    asked = questions.judge(traces, events, end_ms, request.sure, watcher.asking)
    loads = [cost.listening for cost in costs] or [None] * len(traces)
    draws = [Draw.of(meter, fleet.rules, end_ms / 1000, load) for meter, load in zip(air.meters, loads, strict=True)]
    names = [trace.name for trace in traces]
    return Tried(fleet, names, scores, costs, radio.report() if radio else None, asked, draws)


def _model_radio(fleet: Fleet, app: Path, boards: int) -> RadioModel | None:
    """Return the model of ESP-NOW; None if the project does not use it and could not. Raises RunError."""
    options, link = read_radio_options(app), fleet.rules.link
    assert link.reassembly is not None  # a fleet's has a default
    if fits_radio(link.mtu_bytes):
        return RadioModel(options, boards, link.mtu_bytes, link.reassembly)
    if options.is_on:
        raise RunError(f"link.mtu_bytes is {link.mtu_bytes}, too long for ESP-NOW", str(fleet.path), "lower it")
    return None


@contextmanager
def _room_for(processes: int) -> Iterator[None]:
    """Raise the limit of open files; if the hard limit is still too low, say what it has to be."""
    limit = system.allow_open_files(files_for(processes))
    try:
        yield
    except OSError as error:
        if error.errno != errno.EMFILE:
            raise
        what = f"{processes} board processes need more open files than the limit of {limit}"
        raise RunError(what, None, f"raise it with `ulimit -n {files_for(processes)}`, or try fewer traces") from error
