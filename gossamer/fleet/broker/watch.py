"""Follow a fleet: who is there, their rounds and troubles, into a run folder; and their journals."""

from __future__ import annotations

import errno
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet.broker.burst_log import BurstLog, parse_burst_note
from gossamer.fleet.broker.questions import Counts
from gossamer.fleet.broker.status import NORMAL_MS, WRITE_EVERY_S, Request, Status, Statuses
from gossamer.fleet.folder.folder import FleetFolder, is_fleet_folder
from gossamer.fleet.folder.releases.store import Store
from gossamer.fleet.image.image import image_crc
from gossamer.fleet.protocol.journal import Joiner, append_pieces
from gossamer.fleet.protocol.lessons import describe_lesson, parse_lesson
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.protocol.owner import TROUBLES, Here, Owner
from gossamer.fleet.replay.run_folder import Rows, open_record
from gossamer.fleet.twin.boards import Event
from gossamer.link.mqtt_client import Delivery
from gossamer.record import Recorder, is_run, recorded_engine
from gossamer.report import BUTTONS
from gossamer.results.recorded import RecordWriteError
from gossamer.spec.constants import Ask, Note, Trouble
from gossamer.spec.messages import Metrics
from gossamer.spec.spotting import UNKNOWN
from gossamer.util.text import counted

_GONE_MS: Final = 300_000  # of silence, as boards have it
_UNIX_MS: Final = 2**32  # the virtual times of `fleet try` are below it, and those of a clock above
_DOUBT_MS: Final = 5000  # that a board has to contradict a report that it left
_ASK_AGAIN_MS: Final = 60_000  # a chapter is written to flash, too
_FIRST_STATUS: Final = Status()
# A request must reach its board within 30 s. It can wait on the board's connection for 20 s, which is when the
# board's keepalive ends a silent one.
_SEND_WITHIN_S: Final = 8.0
_OUTCOMES: Final = {
    Delivery.ACCEPTED: "has reached the broker",
    Delivery.DROPPED: "is dropped, because the broker is unreachable",
    Delivery.UNCONFIRMED: "is dropped, unless the broker got it just before it fell silent; check the board",
}

Sender = Callable[[str, bytes, float], Delivery]  # It has the arguments of `Client.publish_by`.


class Watcher:
    """Take frames with their time in ms; `say` gets a board and words for people. Raises RunError, OSError."""

    def __init__(self, folder: FleetFolder, key: bytes, recorder: Recorder) -> None:
        self.say: Callable[[int, str], None] = lambda board, text: None
        self.on_lesson: Callable[[int, int, int], None] = lambda board, outcome, label: None
        self.on_burst: Callable[[int, str], None] = lambda board, text: self.say(board, text)
        # This gets the board, the time, the `BurstEvent` and the burst's number.
        self.on_burst_event: Callable[[int, int, int, int], None] = lambda board, ms, event, number: None
        self.records = False  # the journals that boards send
        self.there: dict[int, Here] = {}
        self.troubles: dict[int, int] = {}  # by board, the bits of all that it has reported
        self.lessons: dict[int, list[str]] = {}  # by board, what it has reported about its lessons
        self.asking: dict[int, Counts] = {}  # by board, as last reported
        self.rows = Rows(recorder, self.there.keys())
        self.statuses = Statuses(folder.fleet, folder.boards, recorder.folder, self.there)
        self._folder, self.recorder, self._owner = folder, recorder, Owner(key)
        self._crc = image_crc(folder.image)
        self._replayable = {self._crc, *Store(folder.path).by_image_crc()}
        self._begun_ms: int | None = None
        self._heard_ms: dict[int, int] = {}
        self._doubted_ms: dict[int, int] = {}
        self._asked_ms: dict[int, int] = {}
        self._joiners: dict[int, Joiner] = {}
        self._whole: set[int] = set()  # boards whose journal has no gap since its last chapter
        self._warned: set[tuple[int, str]] = set()
        self._bursts = BurstLog(recorder.folder) if folder.fleet.bursts else None
        self._bursts_due_s = 0.0
        own = folder.fleet.own
        self._shows_windows = own.home == "off" and bool(folder.fleet.has_distance or own.unknown_below)

    def hear(self, ms: int, frame: bytes) -> bool:
        """Take a frame; return whether it is one of this fleet's."""
        heard = self._owner.hear(ms, frame)
        if heard is None or heard.is_replayed:
            return heard is not None
        board = self._folder.position_of(heard.board)
        if board >= self._folder.boards:
            self.warn(board, "is not among the boards that were built; build again with more --boards")
            return True
        self._heard_ms[board] = ms
        self._doubted_ms.pop(board, None)
        self._begun_ms = ms if self._begun_ms is None else self._begun_ms
        if heard.here is not None:
            self._hear_here(board, heard.here)
        if heard.piece is not None and self.records:
            self._keep(board, ms, heard.piece)
        for entry in heard.told:
            if entry.kind is Note.REPORT:
                report = Metrics.parse(entry.data)
                self.rows.add(board, report, (ms - self._begun_ms) / 1000)
                if self._bursts:
                    self._bursts.add_round(board, report)
                elif self._folder.fleet.learner.trains:
                    done, right, asked = (report.words[name] for name in ("round", "test_correct", "test_count"))
                    known = f", {right} of {asked} held-out samples right" if asked else ""
                    self.say(board, f"round {done + 1}{known}")
            elif entry.kind is Note.BURST and self._bursts:
                self.on_burst_event(board, ms, *parse_burst_note(entry.data)[:2])
                if line := self._bursts.add_note(board, ms, _time_text(ms), entry.data):
                    self.on_burst(board, line)
            elif entry.kind is Note.STATUS:
                self._hear_status(board, ms, Status.parse(entry.data))
            elif entry.kind is Note.LESSON:
                text = describe_lesson(entry.data, self._folder.fleet.own.shown_classes)
                self.on_lesson(board, *parse_lesson(entry.data)[:2])
                self.lessons.setdefault(board, []).append(text)
                self._tell(board, f"reports that {text}")
            elif entry.kind is Note.ASKING:
                self.asking[board] = Counts.parse(entry.data)
                self.say(board, str(self.asking[board]))
        self._write()
        return True

    def see(self, event: Event) -> None:
        """Take a window of a board on this PC, whose answers are shown even if it would not publish them."""
        if not self._shows_windows or event.kind != Line.WINDOW or (here := self.there.get(event.board)) is None:
            return
        guess = event.label if event.rounds else -1
        status = self.statuses.last.setdefault(event.board, _FIRST_STATUS)
        status = status.with_answer(guess, here.samples, round(1000 * event.distance))
        if event.reported != UNKNOWN:
            status = replace(status, event=event.reported, events=status.events + 1)
        self._hear_status(event.board, event.ms, status)
        self._write()

    def end_trace(self, board: int) -> None:
        """Note that a board on this PC has played its trace, so that its silence from now on is no trouble."""
        self.statuses.ended.add(board)
        self._tell(board, "has reached the end of its trace")

    def forward_requests(self, send: Sender) -> None:
        """Pass on what was asked on the live page, and tell the page and the log what became of it."""
        for request in self.statuses.requests():
            outcome = f'request "{BUTTONS[request.what]}" {self._forward(request, send)}'
            pressed = _time_text(round(1000 * request.pressed_s))
            self.statuses.last_request[request.board] = f"{pressed}: board {request.board} {outcome}"
            self._tell(request.board, outcome)
            self._write(at_once=True)

    def _forward(self, request: Request, send: Sender) -> str:
        """Send a request unless it is too late for that, and return the outcome in words."""
        board = request.board
        if request.is_refused or self.statuses.is_broker_away:
            return _OUTCOMES[Delivery.DROPPED]
        if abs(time.time() - request.pressed_s) >= _SEND_WITHIN_S:
            return f"is dropped, because it could not be sent within {_SEND_WITHIN_S:g} s"
        online = self.there.keys() - self._doubted_ms.keys()
        can_others_do_it = request.what == "forget" and self._folder.fleet.can_forget_others
        if board not in online and not (online and can_others_do_it):
            return "is dropped, because the board is offline"
        text = {"undo": "undo", "normal": f"normal {NORMAL_MS}", "forget": f"forget {board}"}[request.what]
        carrier = board if board in online else min(online)
        return _OUTCOMES[send(f"label/{carrier}", text.encode(), request.pressed_s + _SEND_WITHIN_S)]

    def lose(self, board: int) -> None:
        """Note that a board has left."""
        if self.there.pop(board, None) is not None:
            self._tell(board, "has left")

    def doubt(self, board: int, ms: int) -> None:
        """Note an unauthenticated report that a board has left; `tick` accepts it if the board then stays silent."""
        if board in self.there:
            self._doubted_ms.setdefault(board, ms)

    def warn(self, board: int, text: str) -> None:
        """Say something once."""
        if (board, text) not in self._warned:
            self._warned.add((board, text))
            self._tell(board, text)

    def tick(self, ms: int) -> list[tuple[int, bytes]]:
        """Let time pass; return frames for the boards whose journal needs a new chapter."""
        asks = []
        self._write()
        for board, here in list(self.there.items()):
            if ms - self._heard_ms[board] > _GONE_MS or ms - self._doubted_ms.get(board, ms) > _DOUBT_MS:
                self.lose(board)
            elif self.records and board not in self._whole and here.image_crc in self._replayable:
                if board not in self._asked_ms or ms - self._asked_ms[board] >= _ASK_AGAIN_MS:
                    self._asked_ms[board] = ms
                    asks.append((board, self._owner.ask(board, here, Ask.CHAPTER)))
        return asks

    def finish(self) -> None:
        """Note that the boards have ended for good."""
        self.rows.flush()
        self._write(at_once=True)
        self.recorder.finish()

    def _write(self, *, at_once: bool = False) -> None:
        """Bring the files of the live page up to date. Unless `at_once`, each is written a few times per second."""
        self.statuses.write(at_once=at_once)
        if self._bursts and self._bursts.has_changed and (at_once or time.monotonic() >= self._bursts_due_s):
            self._bursts_due_s = time.monotonic() + WRITE_EVERY_S
            self._bursts.write()

    def _hear_here(self, board: int, here: Here) -> None:
        before = self.there.get(board)
        if board in self.statuses.ended and not (before and before.trouble & Trouble.SENSOR):
            here = replace(here, trouble=here.trouble & ~Trouble.SENSOR)
        self.there[board] = here
        if before is None or (before.nonce != here.nonce and not here.trouble & Trouble.TWIN):
            what = "is there" if before is None else "started again"
            self._tell(board, f"{what}: {counted(here.rounds, 'round')}, {here.samples} samples")
            self._asked_ms.pop(board, None)
        self.troubles[board] = self.troubles.get(board, 0) | here.trouble
        if here.image_crc != self._crc:
            self.warn(board, "does not run the latest image; update it, or watch its folder in earlier/")
        if not (changed := here.trouble ^ (before.trouble if before else 0)):
            return
        for trouble, text in TROUBLES.items():
            if trouble & changed:
                self._tell(board, f"{'trouble' if trouble & here.trouble else 'over'}: {text}")

    def _hear_status(self, board: int, ms: int, status: Status) -> None:
        for text in self.statuses.take(board, status, _time_text(ms)):
            self.say(board, text)

    def _keep(self, board: int, ms: int, piece: bytes) -> None:
        path = self._folder.journal(board)
        append_pieces(path, [(ms, piece)])
        for entry in self._joiners.setdefault(board, Joiner(path)).take(ms, piece):
            if entry.kind is Note.CHAPTER:
                self._whole.add(board)
            elif entry.kind is None and board in self._whole:
                self._whole.remove(board)
                self._tell(board, "a part of its journal was lost in transit")

    def _tell(self, board: int, text: str) -> None:
        """Note an event, with how the board is by now: its next round may be far off."""
        here = self.there.get(board)
        troubles = [words for trouble, words in TROUBLES.items() if here is not None and trouble & here.trouble]
        self.recorder.event(f"board {board} {text}", board=board, there=here is not None, troubles=troubles)
        self.say(board, text)


def _time_text(ms: int) -> str:
    is_virtual = ms < _UNIX_MS
    return f"{ms / 1000:.1f} s" if is_virtual else time.strftime("%b %d %H:%M:%S", time.localtime(ms / 1000))


@contextmanager
def watching(built: FleetFolder, key: bytes, path: Path, engine: str) -> Iterator[Watcher]:
    """Follow a fleet into a folder: a new one, or one that the same boards were followed into. Raises RunError."""
    resume = is_run(path)
    if resume:
        before = FleetFolder.read(path) if is_fleet_folder(path) and recorded_engine(path) == engine else None
        if before is None or (before.image, before.boards) != (built.image, built.boards):
            raise RunError("holds another run, or other boards", str(path), "choose another folder")
    with _naming(path), open_record(path, built.fleet, built.boards, engine, resume=resume, ids=built.ids) as recorder:
        Store(built.path).copy_to(path)  # so that a replay can cross updates
        copy = FleetFolder.write(path, built.fleet, built.image, built.boards, built.ids, built.built_by)
        watcher = Watcher(copy, key, recorder)
        try:
            yield watcher
        finally:
            watcher.rows.flush()
            watcher.statuses.offers = []
            watcher._write(at_once=True)


@contextmanager
def _naming(folder: Path) -> Iterator[None]:
    """Word write errors for commands on fleets: name the place, and do not offer --resume, which they lack."""
    try:
        yield
    except (RunError, OSError) as error:
        cause = error if isinstance(error, OSError) else error.__cause__
        if not isinstance(cause, OSError):
            raise
        if cause.errno in (errno.ENOSPC, errno.EDQUOT, errno.EFBIG):
            fix = "make room there and run the command again, or choose another folder with --out"
        elif isinstance(error, RecordWriteError):
            fix = "run the command again with a folder that can be written"
        else:
            raise
        where = error.where if isinstance(error, RunError) else str(folder)
        raise RunError(f"cannot be written: {cause.strerror}", where, fix) from cause
