"""Run free nodes (SPEC.md 10.5) in virtual time: the firmware core, its phases as long as the time model says.

An event is what a node says, at the time when it has worked so long. Nothing waits in reality; the same experiment
gives the same bits, however fast this machine is.
"""

from __future__ import annotations

import math
import secrets
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from functools import cache, partial
from types import TracebackType
from typing import Any, Final, NamedTuple, Protocol, Self

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment import chooses_steps
from gossamer.job import Job
from gossamer.link.events import ENDLESS, EventClock, let_leave
from gossamer.link.free import FreeCoordinator, medium_of
from gossamer.link.in_process import InProcess
from gossamer.link.states import StateLog
from gossamer.network import Timetable
from gossamer.network.frames import Frames, FrameTable
from gossamer.place import Row, Tell, tell_nobody
from gossamer.rules.declare import Fields
from gossamer.spec.constants import KEY_BYTES, MessageType
from gossamer.spec.image import shard_bytes
from gossamer.spec.wire import Header
from gossamer.timing.timeline import Timeline
from gossamer.timing.workload import Workload
from gossamer.twin_sim.engines import nodes_for
from gossamer.twin_sim.native_nodes import NativeNodes
from gossamer.twin_sim.watching import NodeStates

_ROUND: Final = int(MessageType.ROUND)
_COMMIT: Final = int(MessageType.COMMIT)


class _Watched(NamedTuple):
    """Copies of a node's state in one round."""

    before_merge: NDArray[np.float32]
    after_merge: NDArray[np.float32]
    kept: Fields


class Pace(Protocol):
    """Tell how long nodes take."""

    def work_s(self, node: int, type_: int, round_: int) -> float:
        """Return how long a node works at a message; infinity: it leaves instead."""
        ...


class VirtualTime(EventClock, InProcess):
    """Carry frames to and from nodes of this process (`gossamer.link.Transport`); own the clock."""

    def __init__(self, nodes: NativeNodes, speeds: Timeline | Pace, timetable: Timetable) -> None:
        super().__init__()
        self.on_commit: Callable[[int, int], None] | None = None  # is told each node and round that will be reported
        self.on_shared: Callable[[int, int], None] | None = None  # is told each node and round after its sharing
        self.chooses_steps = False  # whether a `Timeline` must be told the steps of each round
        self._nodes = nodes
        self._speeds = speeds
        self._timetable = timetable
        self._fresh = True

    def send(self, node: int, frames: Sequence[bytes]) -> None:
        """Let a node take control frames now; what it answers is heard when it has done the work."""
        for frame in frames:
            head = Header.of(frame)
            answers, work_s = self._work(node, frame, head)
            if work_s == math.inf:
                self._events.put(self.now_s, (node, None))
                return
            when_s, done = self._timetable.works_until(node, self.now_s, work_s) if work_s else (self.now_s, True)
            if answers:
                self._events.put(when_s, (node, answers if done else None))
            if self.on_commit is not None and head.type == _COMMIT and done:
                self.on_commit(node, head.round)
            if self.on_shared is not None and head.type == _ROUND and done:
                self.on_shared(node, head.round)

    def deliver(self, table: FrameTable, frames: Frames) -> None:
        """Let nodes take data frames now. Their time is charged at COMMIT."""
        for answer in self._nodes.take_data(table, frames):
            self._events.put(self.now_s, answer)

    def is_lent(self, message: bytes) -> bool:
        """Tell whether a message waits in the FIFO of its receiver."""
        return self._nodes.is_lent(message)

    def _work(self, node: int, frame: bytes, head: Header) -> tuple[Sequence[bytes], float]:
        """Give a node a control message; return its answers and how long it works, or infinity if it leaves."""
        if isinstance(self._speeds, Timeline):
            answers = self._nodes.take(node, frame)
            if head.type not in (_ROUND, _COMMIT):
                return answers, 0.0
            steps = self._nodes.local_steps(node) if self.chooses_steps else None
            return answers, self._speeds.task_s(node, head.type, head.round, answers, steps)
        work_s = self._speeds.work_s(node, head.type, head.round)
        if work_s == math.inf:
            return (), work_s
        return self._nodes.take(node, frame), work_s

    def receive(self, timeout_s: float) -> Sequence[tuple[int, bytes]]:
        """Go to the time when a node says something, or that far; return what is said then."""
        if self._fresh:
            self._fresh = False
            for node, frame in self._nodes.receive(0.0):
                self._events.put(self.now_s, (node, [frame]))
        return super().receive(timeout_s)


class EventPlace:
    """Simulate free nodes with the firmware core (`gossamer.place.Place`); without a `pace`, at the time model's."""

    def __init__(
        self,
        job: Job,
        tell: Tell = tell_nobody,
        pace: Pace | None = None,
        workload: Workload | None = None,
        engine: str = "native",
        threads: int | None = 1,
    ) -> None:
        self._job = job
        key, timetable = secrets.token_bytes(KEY_BYTES), Timetable(job.experiment)
        self._nodes = nodes_for(job, key, threads if engine == "torch" else 1, engine)
        speeds = pace or Timeline(job, workload)
        self._time = VirtualTime(self._nodes, speeds, timetable)
        self._time.chooses_steps = chooses_steps(job.experiment)
        # The nodes whose model can change after their last report, such as those that leave within a round.
        self._unsettled = {absence.node for absence in job.experiment.churn.absent or () if absence.returns_s is None}
        programs = job.experiment.policy.program, job.experiment.schedule.program
        if any(program and program.scored for program in programs):  # `heard` can change that array after a report.
            self._unsettled = set(range(job.experiment.experiment.nodes))
        self._watched: defaultdict[int, dict[int, _Watched]] = defaultdict(dict)  # by round and node
        self._reported: dict[int, NDArray[np.float32]] = {}  # Their last reported models.
        self._is_wanted: Callable[[int], bool] = lambda number: False
        self._kept: defaultdict[int, dict[int, NDArray[np.float32]]] = defaultdict(dict)
        self._before_merge: dict[int, NDArray[np.float32]] = {}  # of the nodes that are in a watched round
        self._time.on_commit = self._keep
        self._medium = medium_of(job, timetable)
        nodes = job.experiment.experiment.nodes
        states = StateLog(nodes, speeds, self._medium, timetable) if isinstance(speeds, Timeline) else None
        self._coordinator = FreeCoordinator(
            job, self._time, key, ENDLESS, self._time.clock_s, partial(let_leave, tell), self._medium, states=states
        )

    @property
    def facts(self) -> dict[str, Any]:
        """Describe the engine, a node's memory, and what became of the frames."""
        own = {name: value for name, value in self._nodes.facts.items() if name != "node_parts"}
        return own | {"engine": "events", "virtual_s": self._time.now_s, "medium": dict(self._medium.facts)}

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
        for node in range(nodes):
            self._nodes.preload(node, shard_bytes(node, *self._job.shards[node], int(self._job.config["feature_type"])))
        first = self._coordinator.start(0)
        self._reported = {node: self._nodes.weights_of(node).copy() for node in self._unsettled}
        return first

    def round(self, r: int) -> list[Row]:
        """Go on until all nodes have reported a round; return a row a node."""
        return self._coordinator.round(r)

    def keep_weights(self, wanted: Callable[[int], bool]) -> Callable[[int], NDArray[np.float32]]:
        """Keep each node's weights as it ends a wanted round; return what hands out those of a round once, [P, N]."""
        self._is_wanted = wanted
        return lambda number: self._weights_with(self._reported | self._kept.pop(number, {}))

    def watch(self, wanted: Callable[[int], bool]) -> Callable[[int], NodeStates]:
        """Do what `gossamer.twin_sim.watching.watch` does. Nodes run ahead, so all is copied as each ends the round."""

        def note_shared(node: int, number: int) -> None:
            self._before_merge.pop(node, None)  # The node may have abandoned its last round.
            if wanted(number):
                self._before_merge[node] = self._nodes.w_of(node).copy()

        def states(number: int) -> NodeStates:
            ended = self._watched.pop(number, {})
            ids = range(self._job.experiment.experiment.nodes)
            nodes = cache(lambda: [ended.get(node) or self._copy_of(node) for node in ids])
            return NodeStates(
                lambda: np.array([one.before_merge for one in nodes()]).T,
                lambda: np.array([one.after_merge for one in nodes()]).T,
                lambda: [one.kept for one in nodes()],
            )

        self._time.on_shared = note_shared
        return states

    def _copy_of(self, node: int, before_merge: NDArray[np.float32] | None = None) -> _Watched:
        w = self._nodes.w_of(node).copy()
        kept = {name: array.copy() for name, array in self._nodes.fields_of(node).items()}
        return _Watched(w if before_merge is None else before_merge, w, kept)

    def save(self) -> None:
        """Do nothing: a run begins anew."""

    def weights(self) -> NDArray[np.float32]:
        """Return a copy of all weights, [P, N]. A node that leaves within a round has those that it reported last."""
        return self._weights_with(self._reported)

    def _keep(self, node: int, number: int) -> None:
        if node in self._unsettled:
            self._reported[node] = self._nodes.weights_of(node).copy()
        if self._is_wanted(number):
            self._kept[number][node] = self._nodes.weights_of(node).copy()
        if (before_merge := self._before_merge.pop(node, None)) is not None:
            self._watched[number][node] = self._copy_of(node, before_merge)

    def _weights_with(self, columns: Mapping[int, NDArray[np.float32]]) -> NDArray[np.float32]:
        weights = self._nodes.weights()
        for node, own in columns.items():
            weights[:, node] = own
        return weights
