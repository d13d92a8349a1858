"""Run free nodes (SPEC.md 10.5) in virtual time: the firmware core, its phases as long as the time model says.

An event is what a node says, at the time when it has worked so long. Nothing waits in reality; the same experiment
gives the same bits, however fast this machine is.
"""

from __future__ import annotations

import itertools
import math
import secrets
from collections import defaultdict
from collections.abc import Callable, Sequence
from types import TracebackType
from typing import Any, Final, NamedTuple, Protocol, Self

import numpy as np
from numpy.typing import NDArray

from gossamer.air.agenda import Agenda
from gossamer.errors import NodeLostError
from gossamer.experiment import chooses_steps
from gossamer.job import Job
from gossamer.link import InProcess
from gossamer.link.dialogue import Patience
from gossamer.link.free import FreeCoordinator, medium_of
from gossamer.place import Row, Tell, tell_nobody
from gossamer.spec.constants import DATA_TYPE_MIN, KEY_BYTES, PHASES, MessageType
from gossamer.spec.wire import Header
from gossamer.timing import memory_wait_s, predict, slowness
from gossamer.twin_sim.native_nodes import NativeNodes, node_parts
from gossamer.twin_sim.timetable import Timetable

_PATIENCE: Final = Patience(1e9)  # nobody is silent here
_LEFT: Final = "it left, and does not return"
_ROUND: Final = int(MessageType.ROUND)
_COMMIT: Final = int(MessageType.COMMIT)
_TRAIN: Final = [PHASES.index("train")]
_TRAINING: Final = [PHASES.index(name) for name in ("train", "validate", "share")]
_MERGING: Final = [PHASES.index(name) for name in ("merge", "evaluate")]


class Pace(Protocol):
    """Tell how long nodes take."""

    def work_s(self, node: int, type_: int, round_: int) -> float:
        """Return how long a node works at a message; infinity: it leaves instead."""
        ...


class _Times(NamedTuple):
    """Hold how long each node works in a round: at its local steps, from ROUND to DONE, and from COMMIT to METRICS."""

    train_s: list[float]
    until_done_s: list[float]
    until_report_s: list[float]


class Speeds:
    """Tell how long a node takes, from the instructions that the time model predicts and the options of [time]."""

    def __init__(self, job: Job) -> None:
        options, slower = job.experiment.time, slowness(job.experiment)
        self._job = job
        self._instruction_s = slower * options.cycles_per_instruction / (options.clock_mhz * 1e6)
        self._predictions: dict[bool, _Times] = {}

    def work_s(self, node: int, type_: int, round_: int) -> float:
        """Return how long a node works at a message: ROUND and COMMIT set off nearly all there is to do."""
        if type_ not in (_ROUND, _COMMIT):
            return 0.0
        times = self._times(round_)
        return (times.until_done_s if type_ == _ROUND else times.until_report_s)[node]

    def extra_s(self, node: int, round_: int, local_steps: int) -> float:
        """Return how much longer than `work_s` says a round takes whose steps an author's rules chose."""
        return self._times(round_).train_s[node] * (local_steps / int(self._job.local_steps[node]) - 1)

    def _times(self, round_: int) -> _Times:
        """Add up the time of instructions and the waits for memory; rounds differ in whether they end with a test."""
        head = self._job.experiment.experiment
        tested = (round_ + 1) % head.eval_every == 0 or round_ + 1 == head.rounds
        if tested not in self._predictions:
            instructions, wait_s = predict(self._job, round_), memory_wait_s(self._job, round_)
            seconds = (
                instructions[:, phases].sum(axis=1) * self._instruction_s + wait_s[:, phases].sum(axis=1)
                for phases in (_TRAIN, _TRAINING, _MERGING)
            )
            self._predictions[tested] = _Times(*(own.tolist() for own in seconds))
        return self._predictions[tested]


class VirtualTime(InProcess):
    """Carry frames to and from nodes of this process (`gossamer.link.Transport`); own the clock."""

    def __init__(self, nodes: NativeNodes, speeds: Pace, timetable: Timetable) -> None:
        self.now_s = 0.0
        self.on_commit: Callable[[int, int], None] | None = None  # is told the node and the round that it has ended
        self.extra_s: Callable[[int, int, int], float] | None = None  # `Speeds.extra_s`, if rules choose the steps
        self._nodes = nodes
        self._speeds = speeds
        self._timetable = timetable
        # A node, and what it says; None: it leaves for good.
        self._events: Agenda[tuple[int, Sequence[bytes] | None]] = Agenda()
        self._left: list[int] = []  # nodes that did, and that nobody was told of
        self._fresh = True

    def clock_s(self) -> float:
        """Return the time."""
        return self.now_s

    def send(self, node: int, frames: Sequence[bytes]) -> None:
        """Let a node take frames now; what it answers is heard when it has done the work."""
        for frame in frames:
            if frame[1] >= DATA_TYPE_MIN:  # data take no time
                if answers := self._nodes.take(node, frame):
                    self._events.put(self.now_s, (node, answers))
                continue
            head = Header.of(frame)
            work_s = self._speeds.work_s(node, head.type, head.round)
            if work_s == math.inf:
                self._events.put(self.now_s, (node, None))
                return
            answers = self._nodes.take(node, frame)
            if self.extra_s is not None and head.type == _ROUND:
                work_s += self.extra_s(node, head.round, self._nodes.local_steps(node))
            when_s, done = self._timetable.works_until(node, self.now_s, work_s) if work_s else (self.now_s, True)
            if answers:
                self._events.put(when_s, (node, answers if done else None))
            if self.on_commit is not None and head.type == _COMMIT:
                self.on_commit(node, head.round)

    def receive(self, timeout_s: float) -> Sequence[tuple[int, bytes]]:
        """Go to the time when a node says something, or that far; return what is said then."""
        if self._fresh:
            self._fresh = False
            for node, frame in self._nodes.receive(0.0):
                self._events.put(self.now_s, (node, [frame]))
        if self._left:
            left, self._left = sorted(set(self._left)), []
            raise NodeLostError(left, _LEFT)
        if self._events.next_s > self.now_s + timeout_s:
            if timeout_s > 0:  # so little that the clock cannot show it is no time at all, and would never be over
                self.now_s = max(self.now_s + timeout_s, math.nextafter(self.now_s, math.inf))
            return ()
        self.now_s = max(self.now_s, self._events.next_s)
        came: list[tuple[int, bytes]] = []
        for node, frames in self._events.due(self.now_s):
            if frames is None:
                self._left.append(node)
            else:
                came += zip(itertools.repeat(node), frames)
        return came if came or not self._left else self.receive(0.0)


class EventPlace:
    """Simulate free nodes with the firmware core (`gossamer.place.Place`); without a `pace`, at the time model's."""

    def __init__(self, job: Job, tell: Tell = tell_nobody, pace: Pace | None = None) -> None:
        self._job = job
        self._tell = tell
        key, timetable = secrets.token_bytes(KEY_BYTES), Timetable(job.experiment)
        self._nodes = NativeNodes(job, key, threads=1)
        pace = pace or Speeds(job)
        self._time = VirtualTime(self._nodes, pace, timetable)
        if isinstance(pace, Speeds) and chooses_steps(job.experiment):
            self._time.extra_s = pace.extra_s
        self._medium = medium_of(job, timetable)
        self._coordinator = FreeCoordinator(
            job, self._time, key, _PATIENCE, self._time.clock_s, self._on_lost, self._medium
        )

    @property
    def facts(self) -> dict[str, Any]:
        """Describe the engine, a node's memory, and what became of the frames."""
        parts, medium = node_parts(self._job.image), dict(self._medium.facts)
        return {
            "engine": "events",
            "virtual_s": self._time.now_s,
            "node_bytes": sum(parts.values()),
            "medium": medium,
        }

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._nodes.shutdown()

    def start(self, committed: int) -> int:
        """Begin; a run that was interrupted too, which comes to the same rows again."""
        nodes = self._job.experiment.experiment.nodes
        self._nodes.open([(b"", b"")] * nodes)
        return self._coordinator.start(0)

    def round(self, r: int) -> list[Row]:
        """Go on until all nodes have reported a round; return a row a node."""
        return self._coordinator.round(r)

    def keep_weights(self, wanted: Callable[[int], bool]) -> Callable[[int], NDArray[np.float32]]:
        """Keep each node's weights as it ends a wanted round; return what hands out those of a round once, [P, N]."""
        kept: defaultdict[int, dict[int, NDArray[np.float32]]] = defaultdict(dict)

        def keep(node: int, number: int) -> None:
            if wanted(number):
                kept[number][node] = self._nodes.weights_of(node).copy()

        def take(number: int) -> NDArray[np.float32]:
            weights = self.weights()  # for nodes that have left
            for node, own in kept.pop(number, {}).items():
                weights[:, node] = own
            return weights

        self._time.on_commit = keep
        return take

    def _on_lost(self, error: NodeLostError) -> None:
        """Go on without who leaves; whatever else goes wrong is an error of the run."""
        if error.what != _LEFT:
            raise error
        self._tell("lost", nodes=list(error.nodes), why=error.what)

    def save(self) -> None:
        """Do nothing: a run begins anew."""

    def weights(self) -> NDArray[np.float32]:
        """Return a copy of all weights, [P, N]."""
        return self._nodes.weights()
