"""Boards on slow serial lines in virtual time. Each runs the firmware's core, behind a buffer that can overflow."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial

from gossamer.errors import NodeLostError
from gossamer.hil.pacing import board_patience, line_window_frames
from gossamer.hil.place import TRIES
from gossamer.job import Job
from gossamer.link.coordinator import Coordinator
from gossamer.link.free import FreeCoordinator
from gossamer.link.journal import Journal
from gossamer.link.line_place import REVIVALS_MAX
from gossamer.network.agenda import Agenda
from gossamer.place import Row
from gossamer.spec.constants import MessageType
from tests.node.probe import KEY, Node, library

FRAME_S = 0.004  # An assumption: the time in which a node takes one frame.


@dataclass(frozen=True)
class Cable:
    byte_s: float
    buffer_bytes: int


UART = Cable(10 / 115_200, 4096)
USB = Cable(1e-6, 8192)


class Core(Node):
    """The core as a node of a job."""

    def __init__(self, job: Job, node: int, start: int) -> None:
        self.id, self.nonce, self.config = node, start.to_bytes(6), dict(job.config)
        self.ffi, self.lib = library()
        self._probe = self.lib.probe_new()
        self._image = job.image
        self._held = self.ffi.from_buffer(job.image)


class Board:
    def __init__(self, core: Core) -> None:
        self.core = core
        self.incoming: deque[bytes] = deque()
        self.outgoing: deque[bytes] = deque(core.take_raw())
        self.busy_until_s = 0.0
        self.line_free_s = 0.0
        self.is_on = True
        self.is_scheduled = False


class SlowBench:
    """A transport with its own clock, and a coordinator that treats lost boards as `HilPlace` does."""

    def __init__(self, job: Job, cable: Cable, training_s: float = 0.0, journal: Journal | None = None) -> None:
        self.now_s = 0.0
        self.overflows = 0
        self.losses: list[tuple[float, NodeLostError]] = []
        self.said: list[str] = []
        self.agenda: Agenda[Callable[[], None]] = Agenda()
        self._job, self._cable, self._training_s = job, cable, training_s
        self._starts = 0
        self._dead: set[int] = set()
        self._came: list[tuple[int, bytes]] = []
        self._unplugged: list[int] = []
        self._asleep_until_s = 0.0
        self._boards: dict[int, Board] = {}
        for node in range(len(job.shards)):
            self.reset(node)
        is_free = job.experiment.experiment.pace == "free"
        coordinator = (
            partial(FreeCoordinator, journal=journal) if is_free else partial(Coordinator, revive=self._revive)
        )
        self._coordinator = coordinator(
            job,
            self,
            KEY,
            board_patience(job, TRIES),
            lambda: self.now_s,
            lambda error: self.losses.append((self.now_s, error)),
            say=self.said.append,
            window_frames=line_window_frames(int(job.config["mtu"])),
        )

    def run(self) -> list[list[Row]]:
        try:
            self._coordinator.start(0)
            return [self._coordinator.round(number) for number in range(self._job.experiment.experiment.rounds)]
        finally:
            for board in self._boards.values():
                board.core.__exit__()

    def pause(self, node: int, time_s: float) -> None:
        board = self._boards[node]
        board.busy_until_s = max(board.busy_until_s, self.now_s + time_s)

    def pause_pc(self, time_s: float) -> None:
        self._asleep_until_s = max(self._asleep_until_s, self.now_s + time_s)

    def reset(self, node: int) -> None:
        slots = [b"", b""]
        if old := self._boards.get(node):
            old.is_on, slots = False, list(old.core.slots)
            old.core.__exit__()
        self._starts += 1
        core = Core(self._job, node, self._starts)
        assert core.start(slots) == 0
        self._boards[node] = board = Board(core)
        board.is_on = node not in self._dead
        self._wake(board)

    def unplug(self, node: int) -> None:
        self._boards[node].is_on = False
        self._unplugged.append(node)

    def kill(self, node: int) -> None:
        self._boards[node].is_on = False
        self._dead.add(node)

    def send(self, node: int, frames: Sequence[bytes]) -> None:
        board = self._boards[node]
        for frame in frames:
            board.line_free_s = max(board.line_free_s, self.now_s) + _on_line(frame) * self._cable.byte_s
            self.agenda.put(board.line_free_s, partial(self._arrive, board, frame))

    def receive(self, timeout_s: float) -> Sequence[tuple[int, bytes]]:
        end_s = self.now_s + max(timeout_s, 1e-6)  # As on a real clock, time passes even if the wait rounds to nothing.
        while not (self._came or self._unplugged) or self.now_s < self._asleep_until_s:
            until_s = max(end_s, self._asleep_until_s) if self.now_s >= self._asleep_until_s else self._asleep_until_s
            if self.agenda.next_s > until_s:
                self.now_s = until_s
                if until_s >= end_s:
                    return ()  # A PC that wakes late sees first that its time is up.
                continue
            self.now_s = self.agenda.next_s
            for event in list(self.agenda.due(self.now_s)):
                event()
        if self._unplugged and not self._came:
            raise NodeLostError([self._unplugged.pop()], "it vanished")
        came, self._came = self._came, []
        return came

    def _revive(self, node: int, error: NodeLostError, times: int) -> bool:
        if node in self._dead or times > REVIVALS_MAX:
            raise error
        if node not in self._coordinator.returned:
            self.reset(node)
        return True

    def _arrive(self, board: Board, frame: bytes) -> None:
        if not board.is_on:
            return
        if sum(map(_on_line, [*board.incoming, frame])) > self._cable.buffer_bytes:
            self.overflows += 1
            return
        board.incoming.append(frame)
        self._wake(board)

    def _wake(self, board: Board) -> None:
        if not board.is_scheduled and (board.incoming or board.outgoing):
            board.is_scheduled = True
            self.agenda.put(max(self.now_s, board.busy_until_s), partial(self._serve, board))

    def _serve(self, board: Board) -> None:
        """Send one frame, or else take one, unless the board is busy."""
        board.is_scheduled = False
        if not board.is_on:
            return
        if self.now_s >= board.busy_until_s:
            if board.outgoing:
                frame = board.outgoing.popleft()
                self._came.append((board.core.id, frame))
                board.busy_until_s = self.now_s + _on_line(frame) * self._cable.byte_s
            else:
                board.busy_until_s = self.now_s + self._take(board, board.incoming.popleft())
        self._wake(board)

    def _take(self, board: Board, frame: bytes) -> float:
        """Let the core take a frame, and return the time that it needs."""
        board.core.frame(frame)
        steps = board.core.work()
        board.outgoing += board.core.take_raw()
        return FRAME_S + (self._training_s if frame[1] == MessageType.ROUND and steps > 1 else 0.0)


def _on_line(frame: bytes) -> int:
    """Count a frame's bytes with COBS and its delimiters, at worst."""
    return len(frame) + len(frame) // 254 + 3
