"""Run boards of a fleet on this PC, each a process, in one virtual time (firmware/port/pc)."""

from __future__ import annotations

import re
import subprocess
import time
import zlib
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import ExitStack
from operator import attrgetter
from pathlib import Path
from typing import Final, NamedTuple, Self

from gossamer.errors import RunError
from gossamer.experiment.measurements import FlashTimes, Measurements
from gossamer.fleet.config.board import BoardKind
from gossamer.fleet.esp_idf.app_options import option_flags
from gossamer.fleet.esp_idf.board_files import pins_folder
from gossamer.fleet.esp_idf.linking import learner_definitions
from gossamer.fleet.protocol.board_events import Event, event_of
from gossamer.fleet.protocol.journal import append_pieces
from gossamer.fleet.protocol.messages import TIME_BYTES, Line, Way, time_of
from gossamer.fleet.protocol.numbers import by_position
from gossamer.fleet.traces.trace import Trace
from gossamer.fleet.twin.board_process import PAUSE, STEP_MS, Board, Message
from gossamer.fleet.twin.devices.setup import DEVICE_FILE
from gossamer.fleet.twin.energy import Meter
from gossamer.fleet.twin.heap import HeapRoom
from gossamer.fleet.twin.missing_names import build_remedy
from gossamer.fleet.twin.outputs import shares_outputs
from gossamer.fleet.twin.radio.espnow import RadioModel, loses_packet
from gossamer.fleet.twin.radio.traffic import Work, is_data_broadcast, is_on_air
from gossamer.link.lines import NodeLog
from gossamer.native import FAST, FIRMWARE, BuildError, executable
from gossamer.native._build import core_with_fast_digests, fleet_sources
from gossamer.native.flags import COUNTED_HEAP, LINE_TABLES
from gossamer.native.units import tuning_flags
from gossamer.spec.constants import COORDINATOR, DATA_TYPE_MIN, Learner, MessageType, Note
from gossamer.spec.wire import Header
from gossamer.system import system
from gossamer.toolchain import pack_identity
from gossamer.util.keys import keep_out_of_git

__all__ = ["STEP_MS", "Air", "Board", "Event", "Message", "build_board", "event_of"]

_SHARING_STEP_MS: Final = 50  # With shared outputs, the delay of a frame shows at the pins.
# Timed boards wait for each other's data, and for the channel. With longer steps, they would skip short rounds.
_FINE_STEP_MS: Final = 25
_FINE_MS: Final = 500  # The steps stay fine for so long after a data frame has been sent.
_OF_ROUNDS: Final = (MessageType.SEGMENT, MessageType.PULL)  # Only these count in a report's `frames_sent`.
_LIVELY_MS: Final = 3000  # after a frame between boards, for which the steps stay short
_LAST_TEXTS: Final = 10  # So many lines are passed on from the step in which a board fails.
_OF_DEVICE: Final = {
    kind.code for kind in (Line.SOURCE, Line.DELIVERY, Line.READINGS, Line.SETTING, Line.DEVICE_TROUBLE)
}
_CALLS: Final = {kind.code for kind in Line if kind.way is Way.CALL}
_OF_WORK: Final = {kind.code for kind in (Line.SENDS, Line.BUSY, Line.NOTE, Line.FRAME)}
# The loops over all messages use these, because an attribute of an enumeration is slow to look up.
_BUSY: Final = Line.BUSY.code
_FRAME: Final = Line.FRAME.code
_GAP: Final = Line.GAP.code
_NOTE: Final = Line.NOTE.code
_RESET: Final = Line.RESET.code
_SENDS: Final = Line.SENDS.code
_TIME_OF_EVENT: Final = attrgetter("ms")
_COMING: Final = attrgetter("coming")
_TYPE_AT: Final = 1  # This byte of a frame is its type.
_THREAD_LOCAL: Final = re.compile(
    rb"\b(_Thread_local|thread_local|__thread|pthread_self|pthread_setspecific|tss_set)\b"
)
_IDF: Final = FIRMWARE / "port/esp_idf/components/gossamer_node/portable"
_FOLDERS: Final = ("fleet", "fleet/include", "port/bare", "port/pc", "port/pc/include")
_FLAGS: Final = ("-D_DEFAULT_SOURCE", *(f"-I{FIRMWARE / folder}" for folder in _FOLDERS), f"-I{_IDF}", "-pthread")


def app_sources(app: Path) -> list[Path]:
    """List the C files of an application. Raises RunError if it has none."""
    own = sorted(app.glob("*.c")) if app.is_dir() else [app]
    if not own or not own[0].exists():
        raise RunError("has no .c file with app_main()", str(app), "name the main/ of an ESP-IDF project")
    return own


def app_flags(app: Path, kind: BoardKind | None) -> list[str]:
    """Return the include folders and macros with which this PC compiles an application. Raises RunError."""
    return [*_FLAGS, f"-I{pins_folder(kind)}", *option_flags(app)]


def build_board(
    app: Path,
    rules: Sequence[Path] = (),
    takes_releases: bool = False,
    kind: BoardKind | None = None,
    image: bytes | None = None,
    learner: Learner | None = None,
) -> Path:
    """Build a board's program from an application (a .c file or a folder of them) and generated C files.

    `rules` are those of custom rules and of a backbone. A program that `takes_releases` needs Mbed TLS.
    The `kind` of board gives the application its pins; the default is the XIAO ESP32S3 Sense.
    With the `image` that the boards will run, only its kinds of layers are optimized, which saves time.
    With a `learner`, the program has no other, as on the chip. Only releases show that, and it costs a compilation.
    Raises RunError, BuildError.
    """
    own = app_sources(app)
    parts = [*fleet_sources(), *(FIRMWARE / "port/pc").glob("*.c")]
    sources = [*core_with_fast_digests(), *sorted(parts), FIRMWARE / "port/bare/gs_flash.c", _IDF / "gs_identity.c"]
    sources += own
    flags = [*FAST, *app_flags(app, kind), *LINE_TABLES, *COUNTED_HEAP, *(() if image is None else tuning_flags(image))]
    if any(_THREAD_LOCAL.search(file.read_bytes()) for file in (*own, *own[0].parent.glob("*.h"))):
        sources.append(FIRMWARE / "port/pc/threads/gs_threads.c")
    if takes_releases:
        sources.append(FIRMWARE / "port/pc/releases/gs_releases.c")
        flags.append("-lmbedcrypto")
    if learner is not None:
        flags += (f"-D{definition}" for definition in learner_definitions(learner))
    try:
        return executable("board", [*sources, *rules], flags)
    except BuildError as error:
        if not any(word in error.what for word in ("error:", "undefined reference")):
            raise  # there is no compiler, or no room
        raise BuildError(error.what, str(app), build_remedy(error.what)) from error


class _Sent(NamedTuple):
    """A frame's header, and what the links let arrive of it at each board for which it is meant."""

    head: Header
    copies: dict[int, list[bytes]]


class Air:
    """Run boards side by side and carry their frames: what is sent in a step arrives at the begin of the next.

    `owner` gets the time in ms and each frame that is for no board in particular. `fate` tells what arrives of a
    data frame; where that is nothing, `lost` gets the board that sent it. `radio` follows the traffic; if its options
    have ESP-NOW switched on, the messages that it loses do not arrive either. `replies` is called with the time after
    each step, and returns the owner's frames for boards.

    A data frame for EVERYBODY goes to all boards that hear the board that transmits it. `fate` is called once for each
    of them, unless `fates_at` is set. That gets the frame and the firmware's numbers of the transmitter and of the
    receivers, and also decides on frames that a board repeats for another. Towards `lost`, a broadcast counts by the
    share of the boards in reach that miss it. As in `frames_sent`, only a board's own frames of rounds count.

    If `is_timed` is set before the boards start, their flash pauses them, and training takes its modelled time. On
    ESP-NOW, a frame then arrives only after the step in which `radio` delivers it, and its sender's learning task waits
    until it has been sent. Steps are short while timed boards exchange data. If `radio` has the options of a sketch,
    the boards spend no time on a journal.

    Boards are addressed by their position. Their firmware and frames have that number too, unless `set_ids` is called.
    """

    _options: tuple[str, ...] = ()  # of the program

    def __init__(self, program: Path, image: bytes, key: bytes, traces: Sequence[Trace], folder: Path) -> None:
        self._program = program
        self._image_bytes = len(image)
        self._key = key
        self.boards = [Board(number, folder / str(number), trace) for number, trace in enumerate(traces)]
        self.ms = 0
        self.owner: Callable[[int, bytes], object] = lambda ms, frame: None
        self.fate: Callable[[bytes], list[bytes]] = lambda frame: [frame]
        self.fates_at: Callable[[bytes, int, Sequence[int]], list[list[bytes]]] | None = None
        self.lost: Callable[[int], None] = lambda board: None
        self.radio: RadioModel | None = None
        self.is_timed = False
        self.products_per_ms: dict[int, int] = {}  # The training speed of timed boards that are no ESP32-S3.
        self.unheard: set[tuple[int, int]] = set()  # The pairs of a sender and a board that does not hear it.
        self.packet_loss = 0.0  # The probability that a board misses one ESP-NOW packet of another.
        self.broadcast_loss: float | None = None  # The same for a broadcast, if it differs.
        self.measured: Measurements | None = None  # It replaces the modelled times of the boards' flash and training.
        self.heap: HeapRoom | None = None  # Without it, the applications' allocations have no limit.
        self.meters: Sequence[Meter] = ()  # by board, if its energy is modelled
        self.replies: Callable[[int], Iterable[tuple[int, bytes]]] = lambda ms: ()
        self.after_step: Callable[[int], None] = lambda ms: None
        self._shares_outputs = shares_outputs(image)
        self.step_ms = _SHARING_STEP_MS if self._shares_outputs else STEP_MS
        self.idle_step_ms = 0  # a longer step, while the boards have nothing to say to each other
        self._lively_until_ms = _LIVELY_MS
        self._fine_until_ms = 0
        self._dropped: set[tuple[int, bytes]] = set()  # The radio has lost these senders' frames in the last step.
        self._missed: dict[
            tuple[int, bytes], int
        ] = {}  # Likewise broadcasts, with a bit for each board that missed one.
        self._lost_shares: defaultdict[int, float] = defaultdict(float)  # By sender, what `lost` has not yet been told.
        self._senders: set[int] = set()  # The frames of these boards still wait for the channel.
        self._duplicated: set[tuple[int, int, bytes]] = set()  # These arrivals of the radio will happen twice.
        self._silenced: set[int] = set()  # These boards have their radios off.
        self._last_texts: list[Event] = []  # of a board that has failed
        self._failed: int | None = None  # its number
        self._logs = [NodeLog.of(folder / "nodes", board.number) for board in self.boards]
        (folder / "nodes").mkdir(parents=True, exist_ok=True)
        keep_out_of_git(folder, ["*/identity.bin"])
        for board in self.boards:
            board.folder.mkdir(parents=True, exist_ok=True)
            (board.folder / "experiment.bin").write_bytes(image)
            board.trace.write(board.folder / "trace.bin")
        self.set_ids(())
        self.attach_device(b"")

    def __enter__(self) -> Self:
        try:
            for board in self.boards:
                self.start(board)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for board in self.boards:
            self.stop(board)

    def start(self, board: Board) -> None:
        """Switch a board on: it goes on with what its flash has."""
        board.starts += 1
        board.unsent_inputs = list(board.inputs.values())
        start = board.starts << 16 | board.number
        cwd, folder = system.reach(board.folder)
        command = [str(self._program), folder, str(start), str(self.ms)]
        if self.heap is not None:
            command += ["heap", *(f"{figure:d}" for figure in self.heap)]
        if self.measured is not None:
            training_permille = round(1000 * (self.measured.cycle_ratio("training") or 1))
            command += map(str, ("measured", *FlashTimes.of(self.measured), training_permille))
        command += self._options
        if self.is_timed:
            command.append("timed")
            if board.number in self.products_per_ms:
                command.append(str(self.products_per_ms[board.number]))
            if self.radio is not None and not self.radio.options.has_journal:
                command.append("sketch")
        board.process = subprocess.Popen(command, cwd=cwd, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        system.schedule_as_batch(board.process)

    def stop(self, board: Board) -> None:
        """Take a board's power, at once."""
        board.cut()
        if self.radio is not None:
            self.radio.switch_off(board.number)

    def play(self, board: Board, trace: Trace) -> None:
        """Let a board sense another trace from now on. Its times count from the start of the fleet."""
        name = f"trace-{self.ms}.bin"  # The board still has its last file open.
        trace.write(board.folder / name)
        board.trace = trace
        self._set_input(board, None, (Line.TRACE.code, name.encode()))

    def hold_pin(self, board: Board, pin: int, is_high: bool | None) -> None:
        """Hold an input at a level whatever the trace says; None releases it."""
        self._set_input(board, pin, Line.HOLD.pack(pin=pin, is_held=is_high is not None, is_high=bool(is_high)))

    def type_keys(self, board: Board, keys: bytes) -> None:
        """Type on a board's USB console. The keys are lost if it has no power."""
        board.unsent_inputs += [Line.KEY.pack(key=key) for key in keys]

    def set_ids(self, ids: Sequence[int]) -> None:
        """Give the boards' firmware these numbers before it starts, or their positions if there are none."""
        self.ids = tuple(ids)
        self._head_of = by_position(ids)
        for board, number in zip(self.boards, ids or range(len(self.boards)), strict=True):
            (board.folder / "identity.bin").write_bytes(pack_identity(number, self._image_bytes, self._key))

    def attach_device(self, setup: bytes) -> None:
        """Give all boards a simulated device from their next start on, or none with an empty setup."""
        for board in self.boards:
            (board.folder / DEVICE_FILE).write_bytes(setup)

    def disturb_device(self, board: Board, *, is_unplugged: bool = False, is_stalled: bool = False) -> None:
        """Unplug or stall a board's simulated device, or let it work again."""
        board.has_device = not (is_unplugged or is_stalled)
        self._set_input(board, Line.DEVICE, Line.DEVICE.pack(is_unplugged=is_unplugged, is_stalled=is_stalled))

    def set_radio(self, board: Board, is_on: bool) -> None:
        """Let a board's frames arrive, in both directions, or drop them."""
        if is_on:
            self._silenced.discard(board.number)
        else:
            self._silenced.add(board.number)

    def run(self, until_ms: int, speed: float | None = None) -> Iterator[Event]:
        """Go on until a time and yield what happens; at most `speed` times as fast as the clock."""
        begun_s, begun_ms = time.monotonic(), self.ms
        while self.ms < until_ms:
            self.ms = min(self.ms + self._choose_step_ms(), until_ms)
            try:
                events = self._step()
            except RunError as error:
                yield from self._logged(self._last_texts)
                if self._failed is not None:
                    self._logs[self._failed].note(f"error: {error}".encode(), is_whole=True)
                raise
            yield from self._logged(events)
            self.after_step(self.ms)
            for number, frame in self.replies(self.ms):
                self._hand(number, frame)
            if speed is not None:
                time.sleep(max(0.0, begun_s + (self.ms - begun_ms) / 1000 / speed - time.monotonic()))

    def _choose_step_ms(self) -> int:
        if self._shares_outputs or any(map(_COMING, self.boards)):
            self._lively_until_ms = self.ms + _LIVELY_MS
        if self._senders or self.ms < self._fine_until_ms:
            return min(self.step_ms, _FINE_STEP_MS)
        return max(self.step_ms, self.idle_step_ms if self.ms >= self._lively_until_ms else 0)

    def _logged(self, events: Iterable[Event]) -> Iterator[Event]:
        for event in events:
            if (line := event.log_line) is not None:
                self._logs[event.board].note(f"{event.ms / 1000:.2f} s: {line}".encode(), is_whole=True)
            yield event

    def _set_input(self, board: Board, key: int | Line | None, message: Message) -> None:
        board.inputs[key] = message
        board.unsent_inputs.append(message)

    def _hand(self, number: int, frame: bytes) -> None:
        if self.boards[number].process is not None:
            self.boards[number].coming.append(frame)

    def _step(self) -> list[Event]:
        running = [board for board in self.boards if board.process is not None]
        return self._let_go(running, _frames_for, self.owner)

    def _let_go(
        self, running: Sequence[Board], given: Callable[[Board], list[Message]], owner: Callable[[int, bytes], object]
    ) -> list[Event]:
        """Give messages to boards, let them go on until now, and carry what they sent."""
        go = Line.GO.pack(until_ms=self.ms)
        for board in reversed(running):  # The board that is heard first then tends to end last, which saves waits.
            if board.number in self._silenced:
                board.coming.clear()
            if board.number in self._senders:
                board.unsent_inputs.append(Line.SENDING.pack(until_ms=self.ms))
            board.say([*board.unsent_inputs, *given(board), go])
            board.coming.clear()
            board.unsent_inputs.clear()
        said = self._collect(running)
        are_doubles = bool(running) and running[0] is not self.boards[running[0].number]  # They repeat frames.
        listening = {board.number: board for board in running}
        sent = {number: self._sent_of(number, told, listening) for number, told in said.items() if told}
        work = {number: _work_of(told, sent[number]) if told else [] for number, told in said.items()}
        if not are_doubles:
            self._model_work(work)
        events = []
        for board in running:
            if not said[board.number]:
                continue
            pieces = []
            has_reset = False
            frames = iter(sent[board.number])
            for kind, data in said[board.number]:
                if kind == _FRAME:
                    board.sent_crc = zlib.crc32(data, board.sent_crc)
                    fate = next(frames)
                    if board.number in self._silenced:
                        continue
                    if self.is_timed and fate.head.type >= DATA_TYPE_MIN:
                        self._fine_until_ms = self.ms + _FINE_MS
                    self._carry(board.number, data, fate, listening, is_counted=not are_doubles)
                    if fate.head.dst == COORDINATOR:
                        owner(self.ms, data)
                elif kind == _NOTE:
                    pieces.append((time_of(data), data[TIME_BYTES:]))
                elif kind in _OF_WORK:
                    continue
                elif kind in _OF_DEVICE:
                    board.device_messages.append((kind, data))
                elif kind in _CALLS:
                    board.calls.append((kind, data))
                elif kind == _GAP:
                    board.gaps += 1
                elif kind == _RESET:
                    has_reset = True
                else:
                    events.append(event_of(board.number, kind.decode(), data))
            if pieces:
                append_pieces(board._journal, pieces)
            if has_reset:
                self.stop(board)
                self.start(board)
        self._take_from_channel()
        events.sort(key=_TIME_OF_EVENT)
        return events

    def _model_work(self, work: dict[int, list[Work]]) -> None:
        for number, own in work.items() if self.meters else ():
            for done in own:
                self.meters[number].count(len(done.frame), done.flash_us)
        if self.radio is not None:
            self._run_radio(self.radio, work)

    @property
    def _timed_radio(self) -> RadioModel | None:
        return self.radio if self.is_timed and self.radio is not None and self.radio.options.is_on else None

    def _run_radio(self, radio: RadioModel, work: dict[int, list[Work]]) -> None:
        if self._timed_radio is None:
            dropped = radio.step(work)
            self._dropped = dropped if radio.options.is_on else set()
            self._missed = {}
            for miss in radio.misses if radio.options.is_on else ():
                self._missed[miss.sender, miss.frame] = self._missed.get((miss.sender, miss.frame), 0) | miss.boards
            return
        for number in self._silenced.intersection(work):
            work[number] = [done._replace(arrives=False) for done in work[number]]
        for sender, frame in radio.step(work, self.ms):
            self._count_lost(sender, frame, 1)
        for miss in radio.misses:
            self._count_lost(miss.sender, miss.frame, miss.share)

    def _count_lost(self, sender: int, frame: bytes, share: float) -> None:
        if frame[_TYPE_AT] in _OF_ROUNDS and self._head_of(frame).src == sender:
            self._lost_shares[sender] += share
            if self._lost_shares[sender] >= 1:
                self._lost_shares[sender] -= 1
                self.lost(sender)

    def _carry(self, sender: int, frame: bytes, sent: _Sent, boards: dict[int, Board], *, is_counted: bool) -> None:
        """Give the boards what arrives of a frame, unless it has to wait for the channel."""
        head = sent.head
        waits = self._timed_radio is not None and is_on_air(head)
        is_dropped = (sender, frame) in self._dropped
        missed_at = self._missed.get((sender, frame), 0)
        lost = 0
        for number, copies in sent.copies.items():
            if not copies or is_dropped or missed_at >> number & 1:
                lost += 1
            elif waits and frame in copies:
                if len(copies) > 1:
                    self._duplicated.add((number, sender, frame))
            elif number in boards and number != sender:
                boards[number].coming += [copy for copy in copies if not self._misses(number, sender, copy)]
        if lost and is_counted:
            self._count_lost(sender, frame, lost / len(sent.copies))

    def _misses(self, number: int, sender: int, frame: bytes) -> bool:
        if not (self.packet_loss or self.broadcast_loss):
            return False
        head, loss = self._head_of(frame), self.packet_loss
        if self.broadcast_loss is not None and (is_data_broadcast(head) or head.type == MessageType.HELLO):
            loss = self.broadcast_loss
        return loses_packet(frame, number, loss, None if head.src == sender else sender)

    def _take_from_channel(self) -> None:
        if (radio := self._timed_radio) is None:
            return
        self._senders = radio.senders
        for arrival in radio.take_arrivals():
            number, sender, frame = arrival
            if self._misses(number, sender, frame):
                continue
            self._hand(number, frame)
            if self._duplicated and arrival in self._duplicated:
                self._duplicated.remove(arrival)
                self._hand(number, frame)

    def _collect(self, running: Sequence[Board]) -> dict[int, list[Message]]:
        """Return each board's messages of this step. Raises RunError.

        While one is slow, the others are suspended. They probably run the same endless loop, and would delay the
        verdict of its watchdog, which counts processor time.
        """
        said: dict[int, list[Message]] = {}
        suspended: list[ExitStack] = []

        def suspend_others() -> None:
            suspended.append(ExitStack())
            for other in running:
                if other is not board and other.process is not None:
                    suspended[-1].enter_context(system.suspended(other.process))

        for board in running:
            told = said[board.number] = []
            board.on_slow = suspend_others
            try:
                told.extend(iter(board.hear, PAUSE))
            except RunError:
                texts = [data for kind, data in told if kind == Line.TEXT.code]
                self._last_texts = [event_of(board.number, Line.TEXT, data) for data in texts[-_LAST_TEXTS:]]
                self._failed = board.number
                raise
            finally:
                while suspended:
                    suspended.pop().close()
        return said

    def _fate_of(self, frame: bytes) -> list[bytes]:
        return self.fate(frame) if frame[_TYPE_AT] >= DATA_TYPE_MIN else [frame]

    def _sent_of(self, sender: int, said: Sequence[Message], boards: Iterable[int]) -> list[_Sent]:
        """Draw what the links do to each of a board's frames."""
        frames = [data for kind, data in said if kind == _FRAME]
        if not frames:
            return []
        in_reach = [number for number in boards if number != sender and (sender, number) not in self.unheard]
        return [self._draw_links(sender, frame, in_reach) for frame in frames]

    def _draw_links(self, sender: int, frame: bytes, in_reach: Sequence[int]) -> _Sent:
        head = self._head_of(frame)
        if is_data_broadcast(head):
            return _Sent(head, dict(zip(in_reach, self._fates_at(frame, sender, in_reach), strict=True)))
        is_repeated = head.src != sender and head.dst in in_reach and head.type >= DATA_TYPE_MIN
        copies = self._fates_at(frame, sender, [head.dst])[0] if is_repeated else self._fate_of(frame)
        if head.type == MessageType.HELLO:  # Its `dst` is the owner, but all boards listen.
            return _Sent(head, dict.fromkeys([head.dst, *in_reach], copies))
        return _Sent(head, {head.dst: [] if (sender, head.dst) in self.unheard else copies})

    def _fates_at(self, frame: bytes, sender: int, receivers: Sequence[int]) -> list[list[bytes]]:
        if self.fates_at is None:
            return [self.fate(frame) for _ in receivers]
        ids = self.ids or range(len(self.boards))
        return self.fates_at(frame, ids[sender], [ids[number] for number in receivers])


def _work_of(said: Sequence[Message], sent: Iterable[_Sent]) -> list[Work]:
    """List what keeps a board from its inbox. The radio's model itself adds the journal's notes of received frames."""
    work = []
    sends_ms = 0
    frames = iter(sent)
    for kind, data in said:
        if kind not in _OF_WORK:
            continue
        if kind == _SENDS:
            sends_ms = time_of(data)
        elif kind == _FRAME:
            head, copies = next(frames)
            if is_data_broadcast(head):
                spoiled_at = sum(1 << number for number, arriving in copies.items() if data not in arriving)
                work.append(Work(sends_ms, data, spoiled_at=spoiled_at))
            else:
                work.append(Work(sends_ms, data, data in copies[head.dst]))
        elif kind == _BUSY:
            work.append(Work(time_of(data), flash_us=Line.BUSY.unpack(data)[0]))
        elif data[TIME_BYTES + 1] != Note.FRAME:
            work.append(Work(time_of(data), piece_bytes=len(data) - TIME_BYTES))
    return work


def _frames_for(board: Board) -> list[Message]:
    return [(_FRAME, frame) for frame in board.coming] if board.coming else []
