"""Model when the frames of a fleet arrive over ESP-NOW, and which are lost although the radio itself loses nothing.

All boards share one channel and take turns, one fragment each. A board's learning task empties its inbox between pieces
of work, but not while it sends or writes flash. Sizes, reassembly and the journal are the firmware's own code
(firmware/port/pc/model). Radio and flash take as long as in experiments (`gossamer._network.Channel` and
`gossamer._util.flash_chip`), and computation takes no time. Boards that do not hear each other still take turns, and
frames neither collide nor are repeated.
"""

from __future__ import annotations

import heapq
import itertools
import math
import random
import sys
from collections import Counter, deque
from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from copy import copy
from dataclasses import dataclass, field
from functools import cache, partial
from typing import Any, Final, NamedTuple

import numpy as np

from gossamer._network import Channel
from gossamer.experiment import RadioSection
from gossamer.fleet._building.journal_sizes import PIECE_HEAD_BYTES
from gossamer.fleet._building.sdkconfig import INBOX, NODE_COMPONENT, OPEN_FRAMES, RadioOptions, declared
from gossamer.fleet._numbers import by_position
from gossamer.native import FIRMWARE, declarations, shared_library
from gossamer.spec.constants import DATA_TYPE_MIN, HEADER_BYTES, MessageType
from gossamer.spec.wire import Frame, Header, Reassembler

REASSEMBLY: Final = "link.reassembly"
_REASSEMBLY_MAX: Final = 64
_LOAD_S: Final = 60  # The channel's load is averaged over so long.
_LOAD_S_MIN: Final = 10  # In a shorter run, it is averaged over the run, but at least over so long.
_WAITING_BYTES_MAX: Final = 32 << 20
_WORK_BYTES: Final = 200  # This is about the memory of a `Work`, apart from its frame.
# The loops over all frames use these, because an attribute of an enumeration is slow to look up.
_HELLO: Final = MessageType.HELLO.value
_SEGMENT: Final = MessageType.SEGMENT.value
_TEACHERS: Final = MessageType.TEACHERS.value

MessageName = tuple[int, int]  # the sender, and the sequence number of the first frame


class Work(NamedTuple):
    """Describe one thing that a learning task did; things with the same `ms` happen without a look at the inbox."""

    ms: int
    frame: bytes = b""  # that it sent
    arrives: bool = True  # False: `link.loss` or `link.corruption` has spoiled that frame
    flash_us: int = 0  # spent on samples or a checkpoint
    piece_bytes: int = 0  # added to the journal, apart from received frames


@dataclass(frozen=True)
class RadioReport:
    """Hold the model's result. Its mappings have one entry per buffer, under the name of the option that sizes it."""

    options: RadioOptions
    messages: int
    lost: dict[str, int]  # messages, by the buffer that overflowed first
    sizes: dict[str, int]
    needed: dict[str, int]  # the sizes with which nothing would have been lost
    air_s: float
    load: float = 0.0  # The airtime that the busiest minute needs, as a share. Only in a timed model is it at most 1.
    longest_wait_s: float = 0.0  # From the sending of a frame to the end of its transmission.

    @property
    def fix(self) -> str | None:
        """Say how to prevent the losses, if there are any."""
        if not any(self.lost.values()):
            return None
        raised = {name: size for name, size in self.needed.items() if size > self.sizes[name]}
        limits = {INBOX: declared(INBOX)[0][-1], OPEN_FRAMES: declared(OPEN_FRAMES)[0][-1], REASSEMBLY: _REASSEMBLY_MAX}
        if not raised or any(size > limits[name] for name, size in raised.items()):
            return "send less: choose a smaller model, fewer policy.bits or fewer fleet.peers"
        steps = [f"reassembly = {raised.pop(REASSEMBLY)} under [link]"] if REASSEMBLY in raised else []
        if raised:
            lines = " and ".join(f"CONFIG_{name}={size}" for name, size in raised.items())
            steps.append(f"{lines} in {self.options.file}")
        return f"set {', and '.join(steps)}"


@cache
def _firmware() -> tuple[Any, Any]:
    model, portable = FIRMWARE / "port/pc/model", NODE_COMPONENT / "portable"
    shared = [
        FIRMWARE / name for name in ("fleet_runtime/store/gs_log.c", "port/bare/gs_flash.c", "node/base/gs_crc.c")
    ]
    folders = [portable, *(FIRMWARE / name for name in ("fleet", "fleet/include", "port/bare"))]
    sources = [model / "gs_receiver.c", portable / "gs_radio.c", *shared]
    flags = ("-O1", *(f"-I{folder}" for folder in folders))
    return shared_library("receiver", sources, declarations(model / "gs_receiver.h"), flags)


@cache
def _turns_us(frame_bytes: int, is_broadcast: bool) -> tuple[int, ...]:
    """Return how long each fragment of a frame takes the channel."""
    library = _firmware()[1]
    fragments = range(library.gs_receiver_fragments(frame_bytes))
    sizes = (library.gs_receiver_data_bytes(frame_bytes, at) for at in fragments)
    return tuple(round(1e6 * _channel(is_broadcast).turn_s(size)) for size in sizes)


@cache
def _channel(is_broadcast: bool) -> Channel:
    channel = Channel.of(RadioSection(kind="esp_now"))
    return channel.broadcast() if is_broadcast else channel


def fits_radio(mtu_bytes: int) -> bool:
    """Tell whether ESP-NOW can carry frames of this size. Raises BuildError."""
    return bool(_firmware()[1].gs_receiver_fragments(mtu_bytes))


def loses_packet(frame: bytes, receiver: int, packet_loss: float) -> bool:
    """Tell whether a board misses one of a frame's packets. The draw depends on the header and the board."""
    packets = _firmware()[1].gs_receiver_fragments(len(frame))
    return bool(random.Random(frame[:HEADER_BYTES] + receiver.to_bytes(2)).random() >= (1 - packet_loss) ** packets)


class RadioModel:
    """Run the model with a project's buffers, and with unlimited ones to find the sizes that it needs.

    `unheard` has the pairs of a sender and a board that does not hear it, and may change between steps. With
    `has_slices`, the fleet's frames are independent, so each frame of a SEGMENT counts as a message of its own.
    `ids` are the boards' numbers in frames, if those are not their positions.
    """

    def __init__(
        self,
        options: RadioOptions,
        boards: int,
        mtu_bytes: int,
        reassembly: int,
        unheard: Container[tuple[int, int]] = (),
        has_slices: bool = False,
        ids: Sequence[int] = (),
    ) -> None:
        self._head_of = by_position(ids, _head_of_slice if has_slices else Header.of)
        self.options = options
        self._unheard = unheard
        self._sizes = {INBOX: options.inbox, OPEN_FRAMES: options.open_frames, REASSEMBLY: reassembly}
        self._places_per_frame: int = _firmware()[1].gs_receiver_places(1, mtu_bytes)
        places = _firmware()[1].gs_receiver_places(options.inbox, mtu_bytes)
        self._real = _Simulation(boards, mtu_bytes, places, options.open_frames, reassembly, unheard, self._head_of)
        self._ideal = _Unlimited(self._real, boards, mtu_bytes, self._head_of)
        self._under_way: dict[MessageName, list[bytes]] = {}  # The frames of messages that the radio does not spoil.
        self._messages = 0
        self._lost: Counter[str] = Counter()

    def step(self, work: Mapping[int, Sequence[Work]], until_ms: float = math.inf) -> set[bytes]:
        """Take what each running board did during a step; return the frames of the messages that are lost.

        What has not happened by `until_ms` is left for later steps.
        """
        if not any(work.values()) and not self._real.has_events and not self._ideal.has_events:
            return set()
        self._add_messages(work)
        self._real.run(work, 1000 * until_ms)
        self._ideal.run(work, 1000 * until_ms)
        if until_ms == math.inf:
            self._real.arrivals.clear()
        lost = set()
        for name, cause in self._real.outcomes.items():
            if (frames := self._under_way.pop(name, None)) and cause:
                lost.update(frames)
                self._lost[cause] += _is_reported(Header.of(frames[0]))
        return lost

    def take_arrivals(self) -> list[tuple[int, bytes]]:
        """Return the frames that boards have received since the last call, each after the number of its board."""
        arrivals, self._real.arrivals = self._real.arrivals, []
        return arrivals

    @property
    def senders(self) -> set[int]:
        """The boards whose frames still wait for the channel."""
        return self._real.senders

    def switch_off(self, board: int) -> None:
        """Drop what a board has not yet sent or read."""
        self._real.switch_off(board)
        self._ideal.switch_off(board)

    def _add_messages(self, work: Mapping[int, Sequence[Work]]) -> None:
        spoiled = set()
        for done in itertools.chain.from_iterable(work.values()):
            if done.frame and (head := self._head_of(done.frame)).type >= DATA_TYPE_MIN and head.dst in work:
                name = _name_of(head)
                if head.fragment == 0:
                    self._under_way[name] = []
                    self._messages += _is_reported(head)
                self._under_way.get(name, []).append(done.frame)
                if not done.arrives or (head.src, head.dst) in self._unheard:
                    spoiled.add(name)
        for name in spoiled:
            self._under_way.pop(name, None)

    def report(self, run_ms: float = math.inf) -> RadioReport:
        """Return the result of a run that has lasted so long."""
        needed = {name: self._ideal.peaks[name] for name in self._sizes}
        needed[INBOX] = math.ceil(needed[INBOX] / self._places_per_frame)
        lost = {name: self._lost[name] for name in self._sizes}
        air_us = self._real.air_us
        seconds = np.array(sorted(air_us), np.int64)
        before_us = np.cumsum([0, *(air_us[second] for second in seconds.tolist())])
        minutes_us = before_us[np.searchsorted(seconds, seconds + _LOAD_S)] - before_us[:-1]
        load = float(minutes_us.max(initial=0)) / 1e6 / min(max(run_ms / 1000, _LOAD_S_MIN), _LOAD_S)
        wait_s = self._real.longest_wait_us / 1e6
        return RadioReport(self.options, self._messages, lost, self._sizes, needed, air_us.total() / 1e6, load, wait_s)


def is_on_air(head: Header) -> bool:
    """Tell whether a board sends such a frame over ESP-NOW. The others are for its owner."""
    return head.type == _HELLO or head.type >= DATA_TYPE_MIN


def _is_reported(head: Header) -> bool:
    """TEACHERS can be lost too, but it is repeated, so the report leaves it out."""
    return head.type != _TEACHERS


def _head_of_slice(frame: bytes) -> Header:
    head = Header.of(frame)
    return head._replace(fragment=0, fragments=1) if head.type == _SEGMENT and head.fragments > 1 else head


def _name_of(head: Header) -> MessageName:
    return head.src, head.seq - head.fragment


@dataclass(slots=True)
class _Fragment:
    head: Header  # of its frame
    number: int  # of its frame, on the radio
    at: int
    is_last: bool
    frame_bytes: int
    air_us: int
    work: Work


@dataclass(slots=True)
class _Board:
    number: int
    receiver: Any  # gs_receiver_t
    messages: Reassembler
    work: deque[Work] = field(default_factory=deque)
    sending: deque[_Fragment] = field(default_factory=deque)
    inbox: deque[_Fragment] = field(default_factory=deque)
    holds_place: bool = False  # for the fragment that the task is processing
    piece_ms: int = -1  # Work up to this time belongs to the piece that the task is in.
    busy_until_us: int = 0
    frames_sent: int = 0
    open_frames: set[int] = field(default_factory=set)  # by sender
    open_messages: set[int] = field(default_factory=set)  # likewise: a board sends one message after another


class _Simulation:
    """Simulate the channel and the learning tasks by discrete events."""

    def __init__(
        self,
        boards: int,
        mtu_bytes: int,
        places: float,
        open_frames: int,
        reassembly: int,
        unheard: Container[tuple[int, int]],
        head_of: Callable[[bytes], Header],
    ) -> None:
        self._head_of = head_of
        ffi, self._lib = _firmware()
        receivers = [self._lib.gs_receiver_new(mtu_bytes, open_frames) for _ in range(boards)]
        if not all(receivers):
            raise MemoryError
        self._boards = [
            _Board(number, ffi.gc(made, self._lib.gs_receiver_free), Reassembler(reassembly))
            for number, made in enumerate(receivers)
        ]
        self._places = places
        self._running: dict[int, _Board] = {}
        # An event is a time, a serial number, a board, and the fragment that arrives or else None to wake the board.
        self._events: list[tuple[int, int, _Board, _Fragment | None]] = []
        self._order = itertools.count()
        self._now_us = self._free_us = 0
        self.unheard = unheard
        self.has_overflowed = False  # The inbox or the open frames have dropped something.
        self._is_timed = False
        self._causes: dict[MessageName, str] = {}  # The buffer that overflowed first, for messages that are under way.
        self.air_us: Counter[int] = Counter()  # By the second.
        self.longest_wait_us = 0
        self.peaks: Counter[str] = Counter()
        self.outcomes: dict[MessageName, str | None] = {}  # Why each message that ended in the last step was lost.
        self.arrivals: list[tuple[int, bytes]] = []

    @property
    def has_events(self) -> bool:
        return bool(self._events)

    @property
    def senders(self) -> set[int]:
        if not self._events:
            return set()
        running = self._running.items()
        return {number for number, board in running if board.sending or any(work.frame for work in board.work)}

    def run(self, work: Mapping[int, Iterable[Work]], until_us: float) -> None:
        """Without a limit, the step's traffic runs to its end, even if that lies after the next step's beginning."""
        self.outcomes = {}
        self._is_timed = until_us < math.inf
        self._running = {number: self._boards[number] for number in work}
        is_quiet = not self._events
        for number, board in self._running.items():
            was_idle = not board.work
            board.work.extend(work[number])
            if is_quiet:
                board.open_frames.clear()
                board.open_messages.clear()
            if board.work and was_idle:
                self._schedule(max(board.busy_until_us, 1000 * board.work[0].ms), board)
        while self._events and self._events[0][0] <= until_us:
            self._now_us, _, board, fragment = heapq.heappop(self._events)
            if fragment is not None:
                self._arrive(board, fragment)
            elif board.busy_until_us <= self._now_us:
                self._wake(board)

    def switch_off(self, number: int) -> None:
        board = self._boards[number]
        for queue in board.work, board.sending, board.inbox:
            queue.clear()

    def _schedule(self, at_us: int, board: _Board, fragment: _Fragment | None = None) -> None:
        heapq.heappush(self._events, (at_us, next(self._order), board, fragment))

    def _wake(self, board: _Board) -> None:
        """Let a task go on, if it is free, until it is busy or has nothing to do."""
        while board.busy_until_us <= self._now_us:
            board.holds_place = False
            if board.sending:
                self._send(board, board.sending.popleft())
            elif board.work and board.work[0].ms <= board.piece_ms:
                self._do(board, board.work.popleft())
            elif board.inbox:
                self._take(board, board.inbox.popleft())
            elif board.work and 1000 * board.work[0].ms <= self._now_us:
                board.piece_ms = board.work[0].ms
            else:
                if board.work:
                    self._schedule(1000 * board.work[0].ms, board)
                return

    def _occupy(self, board: _Board, for_us: int) -> None:
        if for_us:
            board.busy_until_us = self._now_us + for_us
            self._schedule(board.busy_until_us, board)

    def _do(self, board: _Board, work: Work) -> None:
        if not work.frame:
            if self._is_timed and work.flash_us:  # The board itself has paused, so the piece's next work is later.
                board.piece_ms = work.ms + math.ceil(work.flash_us / 1000)
            self._occupy(board, work.flash_us + self._lib.gs_receiver_note(board.receiver, work.piece_bytes, 0))
        elif is_on_air(head := self._head_of(work.frame)):
            board.frames_sent = (board.frames_sent + 1) % 2**16
            size = head.frame_bytes
            turns_us = _turns_us(size, head.type == _HELLO)
            for at, air_us in enumerate(turns_us):
                is_last = at + 1 == len(turns_us)
                board.sending.append(_Fragment(head, board.frames_sent, at, is_last, size, air_us, work))

    def _send(self, board: _Board, fragment: _Fragment) -> None:
        head = fragment.head
        work = fragment.work
        self._free_us = max(self._free_us, self._now_us) + fragment.air_us
        self.air_us[self._free_us // 1_000_000 if self._is_timed else work.ms // 1000] += fragment.air_us
        self.longest_wait_us = max(self.longest_wait_us, self._free_us - 1000 * work.ms)
        for number in self._running if head.type == _HELLO else (head.dst,):
            is_heard = work.arrives and (head.src, number) not in self.unheard
            if is_heard and number != board.number and number in self._running:
                self._schedule(self._free_us, self._running[number], fragment)
        self._occupy(board, self._free_us - self._now_us)

    def _arrive(self, board: _Board, fragment: _Fragment) -> None:
        used = len(board.inbox) + board.holds_place
        if used >= self._places:
            self._blame(fragment.head, INBOX)
            self._conclude(fragment, is_complete=False)
            return
        self._note_peak(INBOX, used + 1)
        board.inbox.append(fragment)
        if board.busy_until_us > self._now_us and not used:  # the task may be busy with an earlier step
            self._schedule(board.busy_until_us, board)
        self._wake(board)

    def _take(self, board: _Board, fragment: _Fragment) -> None:
        head = fragment.head
        board.open_frames.add(head.src)
        self._note_peak(OPEN_FRAMES, len(board.open_frames))
        is_whole = self._lib.gs_receiver_take(
            board.receiver, head.src, fragment.number, fragment.frame_bytes, fragment.at
        )
        if not fragment.is_last:
            return
        board.open_frames.remove(head.src)
        if is_whole:
            self.arrivals.append((board.number, fragment.work.frame))
        else:
            self._blame(head, OPEN_FRAMES)
        if head.type >= DATA_TYPE_MIN:
            self._conclude(fragment, is_whole and self._reassemble(board, head))

    def _conclude(self, fragment: _Fragment, is_complete: bool) -> None:
        """Note the outcome of a message, if this is the last fragment of its last frame."""
        head = fragment.head
        if head.type >= DATA_TYPE_MIN and fragment.is_last and head.fragment + 1 == head.fragments:
            name = _name_of(head)
            cause = self._causes.pop(name, REASSEMBLY)
            self.outcomes[name] = None if is_complete else cause

    def _reassemble(self, board: _Board, head: Header) -> bool:
        """Take a whole frame, and return whether it completes its message."""
        if head.fragments > 1:
            board.open_messages.add(head.src)
            self._note_peak(REASSEMBLY, len(board.open_messages))
        if head.fragment + 1 == head.fragments:
            board.open_messages.discard(head.src)
        board.holds_place = True
        self._occupy(board, self._lib.gs_receiver_note(board.receiver, head.frame_bytes, PIECE_HEAD_BYTES))
        if head.fragments == 1:
            return True
        frame = Frame(head.type, head.src, head.dst, head.round, head.seq, b"", head.fragment, head.fragments)
        return board.messages.take(frame) is not None

    def _blame(self, head: Header, buffer: str) -> None:
        self.has_overflowed = True
        if head.type >= DATA_TYPE_MIN:  # HERE is repeated, and has sequence numbers of its own
            self._causes.setdefault(_name_of(head), buffer)

    def _note_peak(self, buffer: str, used: int) -> None:
        if used > self.peaks[buffer]:
            self.peaks[buffer] = used


class _Unlimited:
    """The simulation with unlimited buffers. It equals the real one until that overflows, so it waits till then."""

    def __init__(self, real: _Simulation, boards: int, mtu_bytes: int, head_of: Callable[[bytes], Header]) -> None:
        self._real = real
        self._own = _Simulation(boards, mtu_bytes, math.inf, boards, _REASSEMBLY_MAX, (), head_of)
        self._waiting: list[Callable[[], None]] = []
        self._waiting_bytes = 0

    @property
    def has_events(self) -> bool:
        return not self._waiting and self._own.has_events

    @property
    def peaks(self) -> Counter[str]:
        return self._real.peaks if self._waiting else self._own.peaks

    def run(self, work: Mapping[int, Sequence[Work]], until_us: float) -> None:
        """Follow a step that the real simulation has just made."""
        self._waiting.append(partial(self._repeat, dict(work), until_us, copy(self._real.unheard)))
        self._waiting_bytes += sum(_WORK_BYTES + len(done.frame) for own in work.values() for done in own)
        self._waiting_bytes += _WORK_BYTES * len(work) + sys.getsizeof(self._real.unheard)
        if self._real.has_overflowed or self._waiting_bytes > _WAITING_BYTES_MAX:
            for step in self._waiting:
                step()
            self._waiting.clear()
            self._waiting_bytes = 0

    def switch_off(self, board: int) -> None:
        if self._waiting:
            self._waiting.append(partial(self._own.switch_off, board))
        else:
            self._own.switch_off(board)

    def _repeat(self, work: Mapping[int, Sequence[Work]], until_us: float, unheard: Container[tuple[int, int]]) -> None:
        self._own.unheard = unheard
        self._own.run(work, until_us)
        self._own.arrivals.clear()
