"""Run the boards of a fleet on this PC with traces, record them and judge their answers: `gossamer fleet try`."""

from __future__ import annotations

import errno
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Final, cast

from gossamer._network.shaping import LinkModel
from gossamer._system import system
from gossamer._util.keys import new_secret
from gossamer._util.obstacle import Obstacle
from gossamer._util.text import counted
from gossamer.errors import RunError, need_linux
from gossamer.experiment import has_independent_frames
from gossamer.fleet._broker.questions import Answerer, Teacher
from gossamer.fleet._broker.watch import Watcher, watching
from gossamer.fleet._config.fleet import Fleet, load_fleet
from gossamer.fleet._esp_idf.board_notes import describe_boards
from gossamer.fleet._esp_idf.sdkconfig import RadioOptions, read_radio_options, sketch_radio_options
from gossamer.fleet._firmware.cautions import cautions, settle_bits
from gossamer.fleet._firmware.receivers import check_receivers
from gossamer.fleet._firmware.stacks.fit import stack_obstacles
from gossamer.fleet._folder.folder import FleetFolder, check_boards
from gossamer.fleet._image.front import front_sources
from gossamer.fleet._image.frozen import freezing_hint
from gossamer.fleet._image.image import data_key, scaling_of
from gossamer.fleet._image.memory import check_backbone, check_fit
from gossamer.fleet._image.recordings import Recordings, read_recordings
from gossamer.fleet._image.rules import rules_sources
from gossamer.fleet._image.voters import describe_asking
from gossamer.fleet._protocol.messages import Line
from gossamer.fleet._protocol.numbers import derived_ids, needs_numbers
from gossamer.fleet._scoring.error_table import add_references
from gossamer.fleet._scoring.guess_file import write_guesses
from gossamer.fleet._scoring.lesson_summary import LessonSummary
from gossamer.fleet._scoring.machines.notices import teach_run
from gossamer.fleet._scoring.results_wait import Results, after_lessons, postponed
from gossamer.fleet._scoring.score import Score
from gossamer.fleet._scoring.scoring import explain_troubles, judge_boards
from gossamer.fleet._traces.by_row import takes_rows
from gossamer.fleet._traces.playing import idle_trace
from gossamer.fleet._traces.rows import NOBODY
from gossamer.fleet._traces.targets import check_lessons
from gossamer.fleet._traces.trace import Trace
from gossamer.fleet._trial.asking import Asked, Questions, load_teacher
from gossamer.fleet._trial.before_lessons import weigh_lessons
from gossamer.fleet._trial.following import Follower
from gossamer.fleet._trial.judging import check_fleet
from gossamer.fleet._trial.review_file import write_review
from gossamer.fleet._trial.try_folder import emptied, mark
from gossamer.fleet._twin.boards import Air, Event, build_board
from gossamer.fleet._twin.devices.audit import DriverAudit, must_show_source
from gossamer.fleet._twin.devices.setup import pack_device
from gossamer.fleet._twin.energy import Draw, Meter
from gossamer.fleet._twin.radio.espnow import RadioModel, RadioReport, fits_radio
from gossamer.fleet._twin.radio.load import Strain
from gossamer.fleet._weights.recorded_lessons import IDLE_APP, lesson_warnings
from gossamer.fleet._weights.starting import check_output, describe_start, image_of
from gossamer.link.processes import files_for
from gossamer.native import BuildError
from gossamer.record import read_run
from gossamer.report import write_report
from gossamer.runs._judging.boards import require_fit
from gossamer.runs._judging.thresholds import Thresholds

if TYPE_CHECKING:  # Only the runs that use emulators import them.
    from gossamer.fleet._hardware.emulated.air import ChipAir
    from gossamer.fleet._hardware.emulated.board import Margins
    from gossamer.fleet._hardware.emulated.project import ChipProgram
    from gossamer.fleet._trial.on_emulator import Costs, EmulatedAir

_IGNORED_REGION: Final = (
    "the program ignores fleet.front.region, so a real board would refuse all pictures, despite this score; "
    "copy main/camera.c from a project of `gossamer new --from camera`"
)
_SYNTHETIC: Final = (
    "the voices are synthetic, so this shows that the boards learn and teach each other, but not how well they hear "
    "your words; import recordings with `gossamer fleet traces RECORDINGS`"
)
SURE: Final = 0.8  # This is the default of `--sure`.
_SLOW_STEP_MS: Final = 10_000  # a slow sensor's traces last for days
_LOOK_MS: Final = 1000  # Boards that lack their results are looked at this often. Test rows begin so long after a look.
_WAIT_MS_MAX: Final = 600_000  # The test rows are postponed by this at most.
_NOT_COMPARED: Final = (
    "warning: the application does not build for this PC (`gossamer fleet try` says why), so the chip's answers are "
    "not compared with the PC's; note that callbacks of esp_timer and FreeRTOS timers do not follow the traces' time"
)
_NOT_TIMED: Final = (
    "note: on emulated boards, the radio and the flash take no time, so results may differ from the PC's"
)
_NOT_TUNED: Final = (
    "note: boards do not tune how hard a burst trains, because the fleet sets {}; for automatic tuning of the rate, "
    "the steps and the weight decay, leave that out"
)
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
    idle_boards: int | None = None  # So many boards sense nothing, in the place of one board per trace.
    chip: bool = False  # The boards are whole emulated chips, which run the project as ESP-IDF builds it.
    weighs_lessons: bool = False  # If a fleet with starting weights is taught, a further run scores those weights.
    accepted: tuple[str, ...] | None = None  # With `--check-boards`, any other finding ends the trial before it begins.
    thresholds: Thresholds | None = None  # Those that do not suit the fleet are refused before the trial.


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
    folder: Path | None = None
    margins: Sequence[Margins] = ()
    sent_bytes: Sequence[int] = ()
    strain: Strain | None = None
    lessons: LessonSummary | None = None
    obstacles: Sequence[Obstacle] = ()


@dataclass(frozen=True)
class _Setup:
    """What is read and built before the boards start."""

    fleet: Fleet
    app: Path
    image: bytes
    traces: list[Trace]
    is_synthetic: bool
    program: Path | None  # This is None if only ESP-IDF can build the application.
    chips: Sequence[ChipProgram]
    rules: Sequence[Path]
    radio: RadioModel | None
    unheard: set[tuple[int, int]]  # The air and the radio share this set.
    teacher: Teacher | None
    folder: Path
    ids: tuple[int, ...]  # The numbers of a sketch's boards. Those of other fleets have their positions.
    obstacles: Sequence[Obstacle]


class Trying:
    """A fleet whose boards are running, and are being recorded in `folder`."""

    def __init__(self, request: TryRequest, setup: _Setup, air: Air, watcher: Watcher, key: bytes) -> None:
        self.fleet = setup.fleet
        self.traces = setup.traces
        self.folder = setup.folder
        self.is_synthetic = setup.is_synthetic
        self.air = air
        self._request = request
        self._setup = setup
        self._watcher = watcher
        self._follower = Follower(self.fleet, air, watcher)
        watcher.recorder.time_by(lambda: air.ms / 1000)
        watcher.recorder.facts({"counts_lost": True})
        air.owner = self._follower.hear
        air.lost = watcher.rows.count_lost
        air.unheard = setup.unheard
        air.packet_loss = self.fleet.own.trial.packet_loss
        air.meters = [Meter(over_esp_now=setup.radio is not None and setup.radio.options.is_on) for _ in self.traces]
        air.idle_step_ms = _SLOW_STEP_MS if self.fleet.own.front.definition.is_slow and not request.speed else 0
        links = LinkModel(watcher.recorder.experiment.plan())
        air.fate = links.fate
        air.fates_at = links.fates_at
        self._questions = Questions(self.fleet, air, Answerer(setup.image, data_key(setup.image, key), setup.teacher))
        needs_source = must_show_source(self.fleet, setup.app)
        self._audits = [DriverAudit(self.fleet, board, needs_source) for board in air.boards]
        air.after_step = self._follow_drivers
        self._missing_results: dict[int, str] = {}  # By board, why it was tested without the last result.

    def await_results(self, end_ms: int) -> Generator[Event, None, int]:
        """Run up to the tests, and postpone those until the boards have the result of their last burst.

        Returns the delay in ms. Only tables, and recordings that follow other boards' lessons, can wait. Other fleets,
        and runs that end before their tests, do not run. Raises RunError.
        """
        planned = self.traces
        due_ms = planned[0].tested_from_ms
        can_wait = planned[0].is_by_row or _tests_follow_lessons(self.fleet, self._setup.app)
        if not (self.fleet.bursts and can_wait and due_ms and due_ms < end_ms):
            return 0
        results = Results(planned, self.fleet.own.trial.groups(len(planned)))
        self._watcher.on_burst_event = results.see
        yield from self.run(due_ms - _LOOK_MS)
        delay_ms = 0
        if results.are_awaited(self.air.ms):
            self._follower.play([postponed(trace, _WAIT_MS_MAX) for trace in planned])
            while delay_ms < _WAIT_MS_MAX and results.are_awaited(self.air.ms):
                delay_ms += _LOOK_MS
                yield from self.run(self.air.ms + _LOOK_MS)
            self.traces = [postponed(trace, delay_ms) for trace in planned]
            self._follower.play(self.traces)
        self._missing_results = results.missing()
        return delay_ms

    def run(self, until_ms: int) -> Iterator[Event]:
        """Go on until a time, and yield what the boards do. Raises RunError."""
        for event in self._follower.run(until_ms, self._request.speed):
            if event.kind == Line.FAILED:
                raise RunError(f"board {event.board} does not start: {event.text}", str(self.fleet.path))
            if event.kind == Line.TEXT:
                self._audits[event.board].see_line(event.text)
            self._questions.see(event)
            yield event

    def check_drivers(self) -> None:
        """Judge what the drivers have delivered up to the end of a run. Raises RunError."""
        for audit in self._audits:
            audit.finish()

    def strain(self) -> Strain:
        """Return the load of the channel and the gaps in the readings so far."""
        radio = self.air.radio
        load = radio.report(self.air.ms).load if radio is not None and radio.options.is_on else None
        gaps = tuple(board.gaps for board in self.air.boards)
        return Strain(self.air.is_timed, load, gaps, freezing_hint(self.fleet))

    def _follow_drivers(self, ms: int) -> None:
        for audit in self._audits:
            audit.follow(ms)

    def score(self) -> Tried:
        """Score the boards' answers so far, and write them into the folder for its report. Raises RunError."""
        fleet, traces, air, watcher = self.fleet, self.traces, self.air, self._watcher
        sure = self._request.sure
        if not watcher.there:
            what = f"no board started within {air.ms / 1000:g} s"
            raise RunError(what, str(self._setup.app), "call gossamer_start in app_main")
        self.check_drivers()
        is_emulated = self._request.emulate and not self._request.chip
        costs = list(map(cast("EmulatedAir", air).costs, range(len(traces)))) if is_emulated else []
        events = self._follower.answers
        scores = judge_boards(fleet, traces, events, air.ms, sure, scaling_of(self._setup.image))
        add_references(fleet, self._request.traces, scores)
        radio = air.radio.report(air.ms) if air.radio else None
        for board, score in enumerate(scores):
            if board in self._missing_results:
                score.lacks_result = True
                score.notes += (self._missing_results[board],)
            score.notes += explain_troubles(fleet, watcher.troubles.get(board, 0), radio)
            if board in self._follower.ignoring_region:
                score.notes += (_IGNORED_REGION,)
            if self._setup.is_synthetic:  # made-up words support neither a limit nor remarks on the owner's words
                score.by_limit = ()
                score.is_synthetic = True
                score.notes += (_SYNTHETIC,)
            else:
                score.notes += tuple(dict.fromkeys(watcher.lessons.get(board, ())))
        boards = list(zip(traces, events, scores, strict=True))
        setup, lessons = self._setup, None
        # An application of the user's may teach or filter in ways that a second run would repeat or miss.
        if self._request.weighs_lessons and setup.app == IDLE_APP and setup.program and not setup.is_synthetic:
            lessons = weigh_lessons(fleet, setup.program, setup.image, boards, air.ms, sure)
        write_review(self.folder, fleet, boards, sure, _SYNTHETIC if setup.is_synthetic else "", lessons)
        write_guesses(self.folder, fleet, boards, air.ms, sure)
        asked = self._questions.judge(traces, events, air.ms, sure, watcher.asking)
        loads = [cost.listening for cost in costs] or [None] * len(traces)
        draws = [
            Draw.of(meter, fleet.rules, air.ms / 1000, load) for meter, load in zip(air.meters, loads, strict=True)
        ]
        margins = cast("ChipAir", air).margins if self._request.chip else []
        names = [trace.name for trace in traces]
        sent_bytes = [meter.sent_bytes for meter in air.meters]
        strain = self.strain()
        return Tried(
            fleet,
            names,
            scores,
            costs,
            radio,
            asked,
            draws,
            self.folder,
            margins,
            sent_bytes,
            strain,
            lessons,
            setup.obstacles,
        )


def try_boards(
    request: TryRequest,
    say: Callable[[str], None],
    tell: Callable[[Event, Fleet], None],
    on_start: Callable[[int], None] = lambda end_ms: None,
) -> Tried:
    """Run one board per trace, and score them. Raises GossamerError.

    `on_start` is given the time at which the run will end, again if the test rows had to wait for the boards' results.
    `tell` is given what the boards do, as they do it.
    """
    with open_try(request, say) as trying:
        end_ms = 1000 * request.seconds if request.seconds else _end_of_traces_ms(trying)
        for event in _run_to_end(trying, end_ms, on_start):
            tell(event, trying.fleet)
        tried = trying.score()
        for board in trying.air.boards:
            board.await_callbacks(trying.air.ms)
        return tried


def write_trial_report(tried: Tried) -> Path:
    """Write the page of a finished trial into its folder, and return the file. Raises RunError."""
    assert tried.folder is not None
    path = tried.folder / "report.html"
    write_report([read_run(tried.folder)], path)
    return path


def _run_to_end(trying: Trying, end_ms: int, on_start: Callable[[int], None]) -> Iterator[Event]:
    on_start(end_ms)
    if delay_ms := (yield from trying.await_results(end_ms)):
        on_start(end_ms + delay_ms)
    yield from trying.run(end_ms + delay_ms)


def _end_of_traces_ms(trying: Trying) -> int:
    """Return when the last row has arrived. A camera's driver may take the last picture until the next would be due."""
    own = trying.fleet.own
    lag_ms = 1000 // own.front.rate_hz - 1 if own.device.kind == "camera" else 0
    return max(int(trace.ms[-1]) for trace in trying.traces) + lag_ms


@contextmanager
def open_try(request: TryRequest, say: Callable[[str], None]) -> Iterator[Trying]:
    """Build and start the boards; they stand at time 0 until they are run. Raises GossamerError."""
    setup = _prepare(request, say)
    fleet, image, traces, kept = setup.fleet, setup.image, setup.traces, setup.folder
    key = new_secret()
    with (
        _room_for(len(traces) * (2 if request.emulate or request.chip else 1)),
        emptied(kept),
        watching(FleetFolder(kept, fleet, image, len(traces), setup.ids), data_key(image, key), kept, "try") as watcher,
    ):
        mark(kept)
        say(f"{counted(len(traces), 'board')}; in a browser: gossamer live {kept}")
        air = _air_of(request, setup, key)
        air.radio = setup.radio
        air.is_timed = _is_timed(fleet, setup.app) and not (request.emulate or request.chip)
        if setup.ids:
            air.set_ids(setup.ids)
            numbers = ", ".join(f"board {board} is {number}" for board, number in enumerate(setup.ids))
            say(f"the boards' own logs use the numbers that sketches derive from their addresses: {numbers}")
        air.attach_device(pack_device(fleet))
        with air:
            yield Trying(request, setup, air, watcher, key)
        watcher.finish()


def _air_of(request: TryRequest, setup: _Setup, key: bytes) -> Air:
    parts = setup.image, key, setup.traces, setup.folder
    if request.chip:
        from gossamer.fleet._hardware.emulated.air import ChipAir

        return ChipAir(setup.program, *parts, setup.chips)
    assert setup.program is not None
    if request.emulate:
        from gossamer.fleet._trial.on_emulator import EmulatedAir

        return EmulatedAir(setup.program, *parts, setup.rules)
    return Air(setup.program, *parts)


def _prepare(request: TryRequest, say: Callable[[str], None]) -> _Setup:
    """Read, check and build all that the boards need, before anything is deleted. Raises GossamerError."""
    if request.emulate:
        need_linux("--on emu", instead="leave the option out")
    fleet = load_fleet(request.file, request.overrides)
    if request.thresholds is not None:
        check_fleet(fleet, request.thresholds)
    chip_tools = None
    if request.chip:
        from gossamer.fleet._hardware.emulated.project import build_for_chip, find_chip_tools

        chip_tools = find_chip_tools()
    app, image, traces, is_synthetic, obstacles = _read_scene(request, fleet, say)
    rules = rules_sources(fleet, image)
    chips = build_for_chip(chip_tools, fleet, app, image, len(traces), say) if chip_tools else ()
    try:
        program = build_board(app, (*rules, *front_sources(fleet.own.front)), kind=next(iter(fleet.own.board), None))
    except (BuildError, RunError) as error:
        if not chips or error.where != str(app):  # Another place means that this PC has no compiler.
            raise
        program = None
        say(_NOT_COMPARED)
    if request.emulate:
        from gossamer.fleet._trial.on_emulator import board_image

        rules += front_sources(fleet.own.front, for_chip=True)
        board_image(rules)
        if fleet.own.front.file is not None:
            say(_SLOW_BACKBONE)
    if fleet.own.trial.timed and (request.emulate or request.chip):
        say(_NOT_TIMED)
    unheard = _unheard_pairs(fleet, len(traces), say)
    ids = derived_ids(len(traces)) if _derives_numbers(fleet, app) else ()
    radio = _model_radio(fleet, app, len(traces), unheard, ids)
    teacher, lines = load_teacher(request.teacher, fleet, image, _radio_options(fleet, app))
    for line in lines or describe_asking(fleet, image, len(traces), app):
        say(line)
    kept = request.out or Path("runs") / f"{fleet.name}-try"
    check_output(fleet, kept)
    return _Setup(
        fleet, app, image, traces, is_synthetic, program, chips, rules, radio, unheard, teacher, kept, ids, obstacles
    )


def _is_of_sketch(fleet: Fleet) -> bool:
    return bool(fleet.own.features) or fleet.own.traces.scored_from_s is not None


def _has_sketch_radio(fleet: Fleet, app: Path) -> bool:
    """Tell whether this is the trial of a sketch, which always uses ESP-NOW. Questions may need a broker."""
    return _is_of_sketch(fleet) and app == IDLE_APP and fleet.own.ask is None


def _is_timed(fleet: Fleet, app: Path) -> bool:
    stated = fleet.own.trial.timed
    return _has_sketch_radio(fleet, app) if stated is None else stated


def _radio_options(fleet: Fleet, app: Path) -> RadioOptions:
    """Read the project's settings, which without an application lie beside the fleet file. Raises RunError."""
    return read_radio_options(fleet.path.parent if app == IDLE_APP else app)


def _derives_numbers(fleet: Fleet, app: Path) -> bool:
    """Tell whether this is a sketch's fleet, which has no application, and its file names no board."""
    return _is_of_sketch(fleet) and app == IDLE_APP and not needs_numbers(fleet)


def _tests_follow_lessons(fleet: Fleet, app: Path) -> bool:
    """Tell whether this is a sketch with starting weights whose traces leave no time for lessons before the tests."""
    has_weights = fleet.bursts is not None and fleet.rules.model.weights is not None
    return has_weights and app == IDLE_APP and fleet.own.traces.scored_from_s == 0


def _read_scene(
    request: TryRequest, fleet: Fleet, say: Callable[[str], None]
) -> tuple[Path, bytes, list[Trace], bool, list[Obstacle]]:
    """Return the application, the image, each board's trace, whether those are synthetic, and what boards cannot do.

    Raises GossamerError.
    """
    app = request.app or fleet.path.parent / "main"
    if request.app is None and not app.exists():
        taken = "rows" if takes_rows(fleet.own.front) else "signal"
        say(f"there is no folder {app}, so the boards run an application that only takes the {taken}")
        app = IDLE_APP
    overflows = stack_obstacles(fleet, app)
    if request.accepted is None:
        for overflow in overflows:
            if overflow.needed is not None:
                say(f"warning: {overflow.message}")
    else:
        require_fit(fleet.name, overflows, request.accepted)
    check_backbone(fleet)
    if request.idle_boards is not None and fleet.own.front.definition.scaling() is not None:
        read = Recordings({}, {})  # Neither the boards nor the scaling need any.
    else:
        read = read_recordings(fleet, request.traces, say)
    image = image_of(fleet, read, say=say)
    if request.idle_boards is None:
        traces = teach_run(fleet, list(read.values()), say)
    else:
        traces = [idle_trace(str(number), fleet) for number in range(request.idle_boards)]
    if _tests_follow_lessons(fleet, app) and (in_order := after_lessons(traces)):
        say("the traces without lessons are played after the boards have learned from the others")
        traces = in_order
    check_boards(fleet, len(traces))
    check_lessons(fleet, traces, scaling_of(image))
    untaught = _count_untaught(fleet, traces)
    check_receivers(fleet, len(traces) - untaught)
    for line in *describe_start(fleet), *lesson_warnings(fleet, request.traces):
        say(line)
    if fleet.own.features:  # Only fleets of rows need this module, which is slow to import.
        from gossamer.fleet._firmware.build import check_kept_scaling

        for line in check_kept_scaling(fleet):
            say(line)
    fit = check_fit(fleet, image, len(traces))
    say(fit.report())
    if request.accepted is not None:
        require_fit(fleet.name, fit.obstacles(), request.accepted)
    for line in *settle_bits(fleet, None)[1], *cautions(fleet, image, len(traces), untaught):
        say(line)
    if fleet.tuning_obstacles:
        say(_NOT_TUNED.format(", ".join(fleet.tuning_obstacles)))
    for line in describe_boards(fleet, app):
        say(line)
    return app, image, traces, read.is_synthetic and request.idle_boards is None, [*overflows, *fit.obstacles()]


def _count_untaught(fleet: Fleet, traces: Sequence[Trace]) -> int:
    """Return how many boards have no samples. If no trace has a label, the application may teach any of them."""
    count = sum(bool((trace.said == NOBODY).all()) for trace in traces)
    return count if count < len(traces) and fleet.own.background is None else 0


def _unheard_pairs(fleet: Fleet, boards: int, say: Callable[[str], None]) -> set[tuple[int, int]]:
    """Return the pairs of a sender and a board that does not hear it. Raises RunError if a pair names no board."""
    trial = fleet.own.trial
    if (last := max(map(max, (*(trial.reach or ()), *trial.one_way)), default=0)) >= boards:
        what = f"fleet.trial names board {last}, but the boards are 0 to {boards - 1}"
        raise RunError(what, str(fleet.path), "remove the pair, or add boards")
    unheard = trial.unheard(boards)
    if unheard and len(groups := trial.groups(boards)) > 1:
        what = f"no link that works in both directions joins the boards {' and '.join(map(str, groups))}"
        say(f"warning: fleet.trial: {what}, so they cannot learn from each other; add a pair to reach")
    return unheard


def _model_radio(
    fleet: Fleet, app: Path, boards: int, unheard: set[tuple[int, int]], ids: Sequence[int]
) -> RadioModel | None:
    """Return the model of ESP-NOW; None if the project does not use it and could not. Raises RunError."""
    options, link = _radio_options(fleet, app), fleet.rules.link
    assert link.reassembly is not None  # a fleet's has a default
    if fits_radio(link.mtu_bytes):
        options = sketch_radio_options() if _has_sketch_radio(fleet, app) else options
        has_slices = has_independent_frames(fleet.rules)
        return RadioModel(
            options, boards, link.mtu_bytes, link.reassembly, unheard, has_slices, ids, fleet.rules.plan().seed
        )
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
