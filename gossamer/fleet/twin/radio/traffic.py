"""Simulate the packets of a fleet over ESP-NOW, and the learning tasks that send and read them, by discrete events.

A frame's `src` is not always the board that transmits it, since boards repeat the broadcasts of others. Here, a sender
is always the board that transmits. Sets of boards are integers with a bit for each.

The model assumes that a full fragment takes 9.3 ms, flash as long as in experiments, and computation no time. All
boards start together. Unless the trial is timed, transmissions that begin in different 250 ms steps do not overlap.
Traffic through a broker is not modelled; there, a board waits up to 200 ms for room in its inbox.

The summary (`esp_now` in the JSON) counts messages of all kinds. The metrics `frames_sent` and `frames_lost` count only
a board's own frames of training rounds, including those that collide or that `link.loss` drops.
"""

from __future__ import annotations

import heapq
import itertools
import math
from collections import Counter, deque
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from functools import cache, lru_cache
from typing import Any, Final, NamedTuple

from gossamer.experiment import RadioSection
from gossamer.experiment.measurements import FlashTimes, Measurements
from gossamer.fleet.esp_idf.sdkconfig import INBOX, NODE_COMPONENT, OPEN_FRAMES
from gossamer.fleet.protocol.journal_sizes import PIECE_HEAD_BYTES
from gossamer.fleet.twin.radio.medium import Medium, Turn
from gossamer.native import FAST, FIRMWARE, declarations, shared_library
from gossamer.network import Channel
from gossamer.spec.constants import DATA_TYPE_MIN, EVERYBODY, MessageType
from gossamer.spec.wire import Frame, Header, Reassembler

REASSEMBLY: Final = "link.reassembly"
COLLISION: Final = "collision"
_HELLO: Final = MessageType.HELLO.value  # An attribute of an enumeration is slow to look up.
_RELAYED: Final = MessageType.RELAYED.value
# The twin gives boards a whole step's frames at once, so they answer together. The medium spreads them over this time.
_SPREAD_US: Final = 50_000

MessageName = tuple[int, int, int, int]  # The sender, `src`, `dst`, and the sequence number of the first frame.


class Work(NamedTuple):
    """Describe one thing that a learning task did; things with the same `ms` happen without a look at the inbox."""

    ms: int
    frame: bytes = b""  # that it sent
    arrives: bool = True  # False: `link.loss` or `link.corruption` has spoiled that frame
    flash_us: int = 0  # spent on samples or a checkpoint
    piece_bytes: int = 0  # added to the journal, apart from received frames
    spoiled_at: int = 0  # A bit for each board at which the link has spoiled that frame, if it is a broadcast.


class Miss(NamedTuple):
    """Boards have missed a broadcast of data, although they are in reach and the link has not spoiled it."""

    sender: int
    frame: bytes
    cause: str  # COLLISION, or the buffer that overflowed.
    boards: int
    share: float  # Of the boards in reach.
    is_first: bool  # The boards had missed no earlier frame of the message.


@cache
def receiver_library() -> tuple[Any, Any]:
    """Return cffi's interface and the library of firmware/port/pc/model. Raises BuildError."""
    model, portable = FIRMWARE / "port/pc/model", NODE_COMPONENT / "portable"
    shared = [FIRMWARE / name for name in ("fleet/store/gs_log.c", "port/bare/gs_flash.c")]
    folders = [portable, *(FIRMWARE / name for name in ("fleet", "fleet/include", "port/bare"))]
    sources = [model / "gs_receiver.c", portable / "gs_radio.c", *shared]
    flags = (*FAST, *(f"-I{folder}" for folder in folders))
    return shared_library("receiver", sources, declarations(model / "gs_receiver.h"), flags)


def is_on_air(head: Header) -> bool:
    """Tell whether a board sends such a frame over ESP-NOW. The others are for its owner."""
    return head.type == _HELLO or head.type >= DATA_TYPE_MIN


def is_data_broadcast(head: Header) -> bool:
    """Tell whether this is a data frame for all boards in reach."""
    return head.dst == EVERYBODY and head.type >= DATA_TYPE_MIN


def name_of(sender: int, head: Header) -> MessageName:
    """Return what tells a frame's message from all others that are under way."""
    return sender, head.src, head.dst, head.seq - head.fragment


@lru_cache(1024)
def members(boards: int) -> tuple[int, ...]:
    """Return the numbers of the bits that are set."""
    return tuple(number for number, bit in enumerate(reversed(f"{boards:b}")) if bit == "1")


@cache
def _channel(is_broadcast: bool, kbps: float | None = None) -> Channel:
    channel = Channel.of(RadioSection(kind="esp_now"))
    return (channel.broadcast() if is_broadcast else channel).at_kbps(kbps)


@cache
def _times_us(frame_bytes: int, is_broadcast: bool, kbps: float | None) -> tuple[tuple[int, int], ...]:
    """Return how long each fragment of a frame takes the channel, and how long its signal lasts."""
    library = receiver_library()[1]
    channel = _channel(is_broadcast, kbps)
    fragments = range(library.gs_receiver_fragments(frame_bytes))
    sizes = (library.gs_receiver_data_bytes(frame_bytes, at) for at in fragments)
    return tuple((round(1e6 * channel.turn_s(size)), round(1e6 * channel.transmit_s(size))) for size in sizes)


@dataclass(slots=True)
class _Message:
    missed_at: int = 0  # The boards that have missed a packet of this broadcast, for whatever reason.


@dataclass(slots=True)
class _Frame:
    head: Header
    sender: int
    number: int  # on the radio
    size: int
    work: Work
    message: _Message
    is_data_broadcast: bool
    missed_at: int = 0  # As in _Message.


@dataclass(slots=True)
class _Fragment:
    frame: _Frame
    at: int
    is_last: bool
    retries: int = 0


@dataclass(slots=True)
class _Board:
    number: int
    receiver: Any  # gs_receiver_t
    messages: Reassembler
    work: deque[Work] = field(default_factory=deque)
    sending: deque[Turn[_Fragment]] = field(default_factory=deque)
    inbox: deque[_Fragment] = field(default_factory=deque)
    message: _Message = field(default_factory=_Message)  # The last one that it has begun to send.
    has_turn: bool = False  # The task waits for the end of a turn.
    holds_place: bool = False  # for the fragment that the task is processing
    piece_ms: int = -1  # Work up to this time belongs to the piece that the task is in.
    busy_until_us: int = 0
    frames_sent: int = 0
    open_frames: set[int] = field(default_factory=set)  # by sender
    open_messages: set[int] = field(default_factory=set)  # likewise: a board sends one message after another


class Traffic:
    """The channel and the learning tasks of a fleet whose buffers have these sizes."""

    def __init__(
        self,
        boards: int,
        mtu_bytes: int,
        places: float,
        open_frames: int,
        reassembly: int,
        head_of: Callable[[bytes], Header],
        seed: int,
        has_journal: bool,
        measured: Measurements | None,
    ) -> None:
        self._unicast_kbps = measured.unicast_kbps if measured else None
        self._broadcast_kbps = measured.broadcast_kbps if measured else None
        self._has_journal = has_journal
        self._head_of = head_of
        ffi, self._lib = receiver_library()
        receivers = [self._lib.gs_receiver_new(mtu_bytes, open_frames, *FlashTimes.of(measured)) for _ in range(boards)]
        if not all(receivers):
            raise MemoryError
        self._boards = [
            _Board(number, ffi.gc(made, self._lib.gs_receiver_free), Reassembler(reassembly))
            for number, made in enumerate(receivers)
        ]
        self._places = places
        self._medium: Medium[_Fragment] = Medium(seed, _SPREAD_US)
        self._audiences: tuple[int, ...] = ()
        self._running = 0
        # An event is a time, a serial number, a board, and the turn that ends for it or else None to wake it.
        self._events: list[tuple[int, int, _Board, Turn[_Fragment] | None]] = []
        self._order = itertools.count()
        self._now_us = 0
        self._free_us = 0  # The end of the last turn.
        self._is_timed = False
        self._causes: dict[MessageName, str] = {}  # The buffer that overflowed first, for messages that are under way.
        self.has_overflowed = False  # The inbox or the open frames have dropped something.
        self.air_us = 0  # The sum of all turns.
        self.busy_us: Counter[int] = Counter()  # By the second, the time in which some board has a turn.
        self.longest_wait_us = 0
        self.peaks = dict.fromkeys((INBOX, OPEN_FRAMES, REASSEMBLY), 0)
        self.outcomes: dict[MessageName, str | None] = {}  # Why each addressed message of the last step was lost.
        self.misses: list[Miss] = []  # Of the last step.
        self.arrivals: list[tuple[int, int, bytes]] = []  # Each frame follows its receiver and its sender.

    @property
    def has_events(self) -> bool:
        """Whether anything is still to happen without further work."""
        return bool(self._events)

    @property
    def senders(self) -> set[int]:
        """The running boards whose frames still wait for the channel."""
        if not self._events:
            return set()
        running = map(self._boards.__getitem__, members(self._running))
        return {board.number for board in running if board.sending or (board.work and any(w.frame for w in board.work))}

    def run(self, work: Mapping[int, Iterable[Work]], until_us: float, audiences: tuple[int, ...]) -> None:
        """Take the running boards' work, and go on until a time; `audiences` are the boards that hear each sender.

        Without a limit, the step's traffic runs to its end, even if that lies after the next step's beginning.
        """
        self.outcomes = {}
        self.misses = []
        self._is_timed = until_us < math.inf
        self._audiences = audiences
        self._running = sum(1 << number for number in work)
        self._add_work(work)
        events = self._events
        while events and events[0][0] <= until_us:
            self._now_us, _, board, turn = heapq.heappop(events)
            if turn is None:
                self._wake(board)
            else:
                self._end_turn(board, turn)
            # All boards that want the channel at this moment contend for it.
            if self._medium.has_changed and not (events and events[0][0] <= self._now_us):
                for begun in self._medium.grant(self._now_us, audiences):
                    self._begin_turn(begun, self._now_us)

    def switch_off(self, number: int) -> None:
        """Drop what a board has not yet sent or read."""
        board = self._boards[number]
        for queue in board.work, board.sending, board.inbox:
            queue.clear()

    def _add_work(self, work: Mapping[int, Iterable[Work]]) -> None:
        is_quiet = not self._events
        for number, added in work.items():
            board = self._boards[number]
            was_idle = not board.work
            board.work.extend(added)
            if is_quiet:
                board.open_frames.clear()
                board.open_messages.clear()
            if board.work and was_idle:
                self._schedule(max(board.busy_until_us, 1000 * board.work[0].ms), board)

    def _schedule(self, at_us: int, board: _Board, turn: Turn[_Fragment] | None = None) -> None:
        if self._is_timed:  # A turn must not begin before those that have already begun.
            at_us = max(at_us, self._now_us)
        heapq.heappush(self._events, (at_us, next(self._order), board, turn))

    def _wake(self, board: _Board) -> None:
        """Let a task go on, if it is free, until it is busy or has nothing to do."""
        if board.has_turn or board.busy_until_us > self._now_us:
            return
        while board.busy_until_us <= self._now_us:
            board.holds_place = False
            if board.sending:
                self._request_turn(board, board.sending.popleft())
                return
            if board.work and board.work[0].ms <= board.piece_ms:
                self._do(board, board.work.popleft())
            elif board.inbox:
                self._take(board, board.inbox.popleft())
            elif board.work and 1000 * board.work[0].ms <= self._now_us:
                board.piece_ms = board.work[0].ms
            else:
                if board.work:
                    self._schedule(1000 * board.work[0].ms, board)
                return
        if board.work or board.inbox:  # Otherwise, whatever comes next schedules the task.
            self._schedule(board.busy_until_us, board)

    def _do(self, board: _Board, work: Work) -> None:
        if not work.frame:
            if self._is_timed and work.flash_us:  # The board itself has paused, so the piece's next work is later.
                board.piece_ms = work.ms + math.ceil(work.flash_us / 1000)
            board.busy_until_us = self._now_us + work.flash_us + self._journal_us(board, work.piece_bytes, 0)
        elif is_on_air(head := self._head_of(work.frame)):
            board.frames_sent = (board.frames_sent + 1) % 2**16
            if head.fragment == 0:
                board.message = _Message()
            board.message.missed_at |= work.spoiled_at
            is_shared = is_data_broadcast(head)
            frame = _Frame(head, board.number, board.frames_sent, head.frame_bytes, work, board.message, is_shared)
            is_broadcast = is_shared or head.type == _HELLO
            times_us = _times_us(frame.size, is_broadcast, self._broadcast_kbps if is_broadcast else self._unicast_kbps)
            for at, (length_us, signal_us) in enumerate(times_us):
                fragment = _Fragment(frame, at, at + 1 == len(times_us))
                board.sending.append(Turn(fragment, board.number, length_us, signal_us, 1000 * work.ms, is_shared))

    def _journal_us(self, board: _Board, note_bytes: int, head_bytes: int) -> int:
        """Add a note to a board's journal, and return how long that keeps its flash busy."""
        return self._lib.gs_receiver_note(board.receiver, note_bytes, head_bytes) if self._has_journal else 0

    def _request_turn(self, board: _Board, turn: Turn[_Fragment]) -> None:
        board.has_turn = True
        if self._is_timed:
            self._medium.request(turn, self._now_us)
        else:  # The steps overlap in time, so all boards simply queue for one channel.
            self._begin_turn(turn, max(self._free_us, self._now_us))

    def _begin_turn(self, turn: Turn[_Fragment], at_us: int) -> None:
        end_us = at_us + turn.length_us
        second = (end_us if self._is_timed else turn.sent_us) // 1_000_000
        self.air_us += turn.length_us
        self.busy_us[second] += max(end_us - max(self._free_us, at_us), 0)
        self._free_us = max(self._free_us, end_us)
        self.longest_wait_us = max(self.longest_wait_us, end_us - turn.sent_us)
        self._schedule(end_us, self._boards[turn.sender], turn)

    def _end_turn(self, board: _Board, turn: Turn[_Fragment]) -> None:
        fragment = turn.packet
        frame = fragment.frame
        if self._is_timed:
            self._medium.end(turn)
        reached = self._in_reach(frame) & ~frame.work.spoiled_at if frame.work.arrives else 0
        if frame.is_data_broadcast or frame.head.type == _HELLO:
            if collided := reached & turn.jammed:
                self._collide(fragment, collided)
            self._spread(fragment, reached & ~collided)
        elif reached >> frame.head.dst & 1:
            if turn.jammed >> frame.head.dst & 1 and fragment.retries < _channel(False).options.retries:
                fragment.retries += 1
                self._request_turn(board, turn)
                return
            self._arrive(self._boards[frame.head.dst], fragment)
        board.has_turn = False
        board.busy_until_us = self._now_us
        self._wake(board)

    def _in_reach(self, frame: _Frame) -> int:
        return self._audiences[frame.sender] & self._running

    def _collide(self, fragment: _Fragment, boards: int) -> None:
        self._miss(fragment.frame, boards, COLLISION)
        for number in members(boards):  # A larger buffer would not save what they hold of this frame.
            self._boards[number].open_frames.discard(fragment.frame.sender)

    def _spread(self, fragment: _Fragment, boards: int) -> None:
        now_us = self._now_us
        if boards:
            self._note_peak(INBOX, 1)
        for board in map(self._boards.__getitem__, members(boards)):
            if board.work or board.inbox or board.has_turn or board.busy_until_us > now_us:
                self._arrive(board, fragment)
            else:  # Most boards of a crowd are idle, and this saves the way through their inbox.
                board.holds_place = False
                self._take(board, fragment)

    def _arrive(self, board: _Board, fragment: _Fragment) -> None:
        is_busy = board.busy_until_us > self._now_us
        used = len(board.inbox) + (board.holds_place and is_busy)
        if used >= self._places:
            self._blame(board, fragment.frame, INBOX)
            self._conclude(board, fragment, is_complete=False)
            return
        self._note_peak(INBOX, used + 1)
        if is_busy and not board.inbox:
            self._schedule(board.busy_until_us, board)
        board.inbox.append(fragment)
        self._wake(board)

    def _take(self, board: _Board, fragment: _Fragment) -> None:
        frame = fragment.frame
        sender = frame.sender
        is_whole = self._lib.gs_receiver_take(board.receiver, sender, frame.number, frame.size, fragment.at)
        if frame.missed_at >> board.number & 1:
            board.open_frames.discard(sender)
            return
        board.open_frames.add(sender)
        if len(board.open_frames) > self.peaks[OPEN_FRAMES]:
            self.peaks[OPEN_FRAMES] = len(board.open_frames)
        if not fragment.is_last:
            return
        board.open_frames.remove(sender)
        if is_whole:
            self.arrivals.append((board.number, sender, frame.work.frame))
        else:
            self._blame(board, frame, OPEN_FRAMES)
        if frame.head.type >= DATA_TYPE_MIN:
            is_complete = is_whole and self._reassemble(board, frame)
            if not (is_complete and frame.is_data_broadcast):
                self._conclude(board, fragment, is_complete)

    def _conclude(self, board: _Board, fragment: _Fragment, is_complete: bool) -> None:
        """Note the outcome of a message, if this is the last fragment of its last frame."""
        frame = fragment.frame
        head = frame.head
        if head.type < DATA_TYPE_MIN or not fragment.is_last or head.fragment + 1 != head.fragments:
            return
        if not frame.is_data_broadcast:
            name = name_of(frame.sender, head)
            cause = self._causes.pop(name, REASSEMBLY)
            self.outcomes[name] = None if is_complete else cause
        elif not is_complete and not frame.message.missed_at >> board.number & 1:
            self._miss(frame, 1 << board.number, REASSEMBLY)

    def _reassemble(self, board: _Board, frame: _Frame) -> bool:
        """Take a whole frame, and return whether it completes its message."""
        head = frame.head
        board.holds_place = True
        board.busy_until_us = self._now_us + self._journal_us(board, frame.size, PIECE_HEAD_BYTES)
        if head.fragments == 1 or head.type == _RELAYED:  # The end of a relayed frame comes first, and waits elsewhere.
            board.open_messages.discard(frame.sender)
            return True
        board.open_messages.add(frame.sender)
        self._note_peak(REASSEMBLY, len(board.open_messages))
        if head.fragment + 1 == head.fragments:
            board.open_messages.discard(frame.sender)
        empty = Frame(head.type, head.src, head.dst, head.round, head.seq, b"", head.fragment, head.fragments)
        return board.messages.take(empty) is not None

    def _blame(self, board: _Board, frame: _Frame, buffer: str) -> None:
        self.has_overflowed = True
        if frame.is_data_broadcast:
            self._miss(frame, 1 << board.number, buffer)
        elif frame.head.type >= DATA_TYPE_MIN:  # HERE is repeated, and has sequence numbers of its own
            self._causes.setdefault(name_of(frame.sender, frame.head), buffer)

    def _miss(self, frame: _Frame, boards: int, cause: str) -> None:
        """Note the first reason for which boards miss a broadcast frame."""
        new = boards & ~frame.missed_at
        earlier = frame.message.missed_at
        frame.missed_at |= new
        frame.message.missed_at |= new
        if not frame.is_data_broadcast:
            return
        in_reach = (self._in_reach(frame) | new).bit_count()
        for some, is_first in (new & ~earlier, True), (new & earlier, False):
            if some:
                share = some.bit_count() / in_reach
                self.misses.append(Miss(frame.sender, frame.work.frame, cause, some, share, is_first))

    def _note_peak(self, buffer: str, used: int) -> None:
        if used > self.peaks[buffer]:
            self.peaks[buffer] = used
