"""Run the boards of a fleet on this PC with traces, record them and judge their answers: `gossamer fleet try`."""

from __future__ import annotations

import errno
from collections.abc import Callable, Generator, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Final, cast

from gossamer.errors import RunError
from gossamer.fleet.broker.questions import Answerer
from gossamer.fleet.broker.watch import Watcher, watching
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.firmware.application.heap import shortage_obstacles
from gossamer.fleet.firmware.application.pins import PinWatch
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.frozen import freezing_hint
from gossamer.fleet.image.image import data_key, scaling_of
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.scoring.error_table import add_references
from gossamer.fleet.scoring.guess_file import write_guesses
from gossamer.fleet.scoring.results_wait import Results, postponed
from gossamer.fleet.scoring.scoring import explain_troubles, judge_boards
from gossamer.fleet.trial.asking import Questions
from gossamer.fleet.trial.before_lessons import weigh_lessons
from gossamer.fleet.trial.following import Follower
from gossamer.fleet.trial.measured import packet_losses, trial_origins
from gossamer.fleet.trial.request import Tried, TryRequest
from gossamer.fleet.trial.review_file import write_review
from gossamer.fleet.trial.setup import Setup, prepare
from gossamer.fleet.trial.sketches import is_timed, tests_follow_lessons
from gossamer.fleet.trial.try_folder import emptied, mark
from gossamer.fleet.twin.boards import Air, Event
from gossamer.fleet.twin.devices.setup import pack_device
from gossamer.fleet.twin.driver_audit import DriverAudit, must_show_source
from gossamer.fleet.twin.energy import Draw, Meter
from gossamer.fleet.twin.radio.load import Strain
from gossamer.fleet.weights.recorded_lessons import IDLE_APP
from gossamer.link.processes import files_for
from gossamer.network.shaping import LinkModel
from gossamer.record import read_run
from gossamer.report import write_report
from gossamer.runs.judging.boards import require_fit
from gossamer.system import system
from gossamer.util.details import Detail
from gossamer.util.keys import new_secret
from gossamer.util.obstacle import Obstacle
from gossamer.util.text import counted

if TYPE_CHECKING:  # Only the runs that use emulators import them.
    from gossamer.fleet.hardware.emulated.air import ChipAir
    from gossamer.fleet.trial.on_emulator import EmulatedAir

_IGNORED_REGION: Final = (
    "the program ignores fleet.front.region, so a real board would refuse all pictures, despite this score; "
    "copy main/camera.c from a project of `gossamer new --from camera`"
)
_SYNTHETIC: Final = (
    "the voices are synthetic, so this shows that the boards learn and teach each other, but not how well they hear "
    "your words; import recordings with `gossamer fleet traces RECORDINGS`"
)
_SLOW_STEP_MS: Final = 10_000  # a slow sensor's traces last for days
_LOOK_MS: Final = 1000  # Boards that lack their results are looked at this often. Test rows begin so long after a look.
_WAIT_MS_MAX: Final = 600_000  # The test rows are postponed by this at most.


class Trying:
    """A fleet whose boards are running, and are being recorded in `folder`."""

    def __init__(self, request: TryRequest, setup: Setup, air: Air, watcher: Watcher, key: bytes) -> None:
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
        self._origins = trial_origins(self.fleet, setup.radio, is_timed=air.is_timed, is_on_chip=request.chip)
        watcher.recorder.facts({"counts_lost": True, **({"figures": str(self._origins)} if self._origins else {})})
        air.owner = self._follower.hear
        air.lost = watcher.rows.count_lost
        air.unheard = setup.unheard
        air.packet_loss, broadcast_loss = packet_losses(self.fleet, setup.radio)
        air.broadcast_loss = None if broadcast_loss == air.packet_loss else broadcast_loss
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
        self._pins = PinWatch()

    def await_results(self, end_ms: int) -> Generator[Event, None, int]:
        """Run up to the tests, and postpone those until the boards have the result of their last burst.

        Returns the delay in ms. Only tables, and recordings that follow other boards' lessons, can wait. Other fleets,
        and runs that end before their tests, do not run. Raises RunError.
        """
        planned = self.traces
        due_ms = planned[0].tested_from_ms
        can_wait = planned[0].is_by_row or tests_follow_lessons(self.fleet, self._setup.app)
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
            elif event.kind == Line.GPIO:
                self._pins.see(event)
            self._questions.see(event)
            yield event

    def obstacles_in_run(self) -> list[Obstacle]:
        """Return the findings about the heap so far, and about the pins unless the source has shown one already."""
        setup = self._setup
        found: list[Obstacle] = []
        if setup.heap is not None:
            found = shortage_obstacles({board.number: board.shortages for board in self.air.boards}, setup.heap)
        if all(obstacle.name != "pin" for obstacle in setup.obstacles):
            found += setup.application.obstacles_in_run(self._pins)
        return found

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
            [*setup.obstacles, *self.obstacles_in_run()],
            origins=self._origins,
            checked=setup.application.subjects(counts_heap=setup.heap is not None),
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
    with open_try(request, say) as trying, _naming_cause(trying, request):
        end_ms = 1000 * request.seconds if request.seconds else _end_of_traces_ms(trying)
        for event in _run_to_end(trying, end_ms, on_start):
            tell(event, trying.fleet)
        for misuse in trying.obstacles_in_run() if request.accepted is None else ():
            say(f"warning: {misuse.message}")
        tried = trying.score()
        for board in trying.air.boards:
            board.await_callbacks(trying.air.ms)
        return tried


@contextmanager
def _naming_cause(trying: Trying, request: TryRequest) -> Iterator[None]:
    """With `--check-boards`, report a refused allocation instead of the failure that follows it."""
    try:
        yield
    except RunError:
        if request.accepted is not None:
            shortages = [found for found in trying.obstacles_in_run() if found.name == "ram"]
            require_fit(trying.fleet.name, shortages, request.accepted)
        raise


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
    setup = prepare(request, say)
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
        air.heap = setup.heap
        air.measured = fleet.own.trial.measured
        air.is_timed = is_timed(fleet, setup.app) and not (request.emulate or request.chip)
        if setup.ids:
            air.set_ids(setup.ids)
            numbers = ", ".join(f"board {board} is {number}" for board, number in enumerate(setup.ids))
            say(Detail(f"the boards' own logs use the numbers that sketches derive from their addresses: {numbers}"))
        air.attach_device(pack_device(fleet))
        with air:
            yield Trying(request, setup, air, watcher, key)
        watcher.finish()


def _air_of(request: TryRequest, setup: Setup, key: bytes) -> Air:
    parts = setup.image, key, setup.traces, setup.folder
    if request.chip:
        from gossamer.fleet.hardware.emulated.air import ChipAir

        return ChipAir(setup.program, *parts, setup.chips)
    assert setup.program is not None
    if request.emulate:
        from gossamer.fleet.trial.on_emulator import EmulatedAir

        return EmulatedAir(setup.program, *parts, setup.rules)
    return Air(setup.program, *parts)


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
