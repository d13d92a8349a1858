"""Drive nodes through a run in lockstep (SPEC.md 7, 10): the test harness, not part of any algorithm.

The coordinator neither knows nor cares what carries its frames: function calls, sockets, a UART, a broker.
"""

from __future__ import annotations

import struct
import time
import zlib
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.air.shaping import corrupt
from gossamer.errors import NodeLostError
from gossamer.experiment import metrics_of
from gossamer.job import Job
from gossamer.link.dialogue import Dialogue, Patience, Say, Transport, say_nothing
from gossamer.link.server import Server
from gossamer.outcome import SCORES
from gossamer.place import Row
from gossamer.spec.constants import (
    HEADER_BYTES,
    METRIC_WORDS,
    PHASES,
    SERVER,
    TAG_BYTES,
    MessageType,
    PolicyKind,
)
from gossamer.spec.image import shard_bytes
from gossamer.spec.messages import Ack, Done, Hello, Metrics, Peers, Provision
from gossamer.spec.plan import Absence
from gossamer.spec.settings import Settings
from gossamer.spec.wire import Header
from gossamer.words import counted

FOREVER: Final = 1 << 32  # as the end of an absence
Revive = Callable[[int, NodeLostError, int], bool]
Crcs = tuple[int, list[int]]  # of a node's weights, and of each tensor

_PROVISION_HEADER_BYTES = 8
_PROGRESS_S: Final = 10.0  # between lines about shards or messages under way
_ABSENT: dict[str, Any] = {
    name: float("nan") if kind == "f" else 0
    for name, kind in METRIC_WORDS.items()
    if name not in ("round", "weights_crc")
}


@dataclass
class _Delivery:
    """The data frames for one node, and for each whether the node will count it as received."""

    frames: list[bytes] = field(default_factory=list)
    counts: list[bool] = field(default_factory=list)


class Coordinator:
    """Run a job's rounds over a transport.

    With `on_lost` the others go on without a node that is lost (`Dialogue`); it is told each. A lost node is absent
    until it says HELLO again, or `rejoin` is called. `absences` are those times, to hand to a later run: one with the
    end `FOREVER` lasts. With `revive`, a node that is lost in a round is brought back, if that returns True, and does
    its part of the round again, to the same bits; it is given the node, its loss, and how often the round lost it.
    With `window_frames`, a node gets only so many data frames before it has confirmed them.
    """

    def __init__(
        self,
        job: Job,
        transport: Transport,
        key: bytes,
        patience: Patience | None = None,
        clock_s: Callable[[], float] = time.monotonic,
        on_lost: Callable[[NodeLostError], None] | None = None,
        absences: Iterable[Absence] = (),
        revive: Revive | None = None,
        say: Say = say_nothing,
        window_frames: int | None = None,
    ) -> None:
        self._window_frames = window_frames
        self.absences = list(absences)
        self._on_lost = on_lost
        self._revive = revive
        self._fallen: dict[int, NodeLostError] = {}  # nodes that this round lost, to be revived
        self._falls: Counter[int] = Counter()  # how often it lost each
        self._delivered: list[dict[int, _Delivery]] = []  # what it delivered so far, by node
        self._job = job
        self._settings = settings = Settings.from_words(job.config)
        told = on_lost and self._lost
        own = job.experiment.own_classes
        self._dialogue = Dialogue(
            settings, transport, key, patience or Patience(), clock_s, told, revive is not None, say, own, job.secret_of
        )
        self._say, self._clock_s = say, clock_s
        self._told: dict[int, NDArray[np.uint16]] = {}  # the peers that a node knows of
        self._shard_bytes: dict[int, int] = {}  # by node that has its shard
        self._server = Server(settings, self._dialogue.key) if settings.policy is PolicyKind.FEDAVG else None
        self._crcs = _initial_crcs(settings, job)  # as absent nodes repeat them
        self._kept_metrics = metrics_of(job.experiment)
        self._begun = 0  # rounds that the run continues from
        self.arena_bytes = 0

    @property
    def dropped(self) -> Counter[str]:
        """Count the frames from nodes that were none for us, by reason."""
        return self._dialogue.dropped

    # --- starting ----------------------------------------------------------------------------------------------------

    def start(self, committed: int) -> int:
        """Wait for all nodes and start them; continue from the newest round that all hold, at most `committed`.

        Returns how many rounds that are. Raises RunError: a node is silent, or was built from something else.
        """
        self._begun = committed
        everyone = range(self._settings.nodes)
        hellos = self._dialogue.listen(everyone, MessageType.HELLO, Hello.parse)
        self._want_all(lambda node: hellos.update(self._hello_of(node)))
        for node, hello in hellos.items():
            self._check_hello(node, hello)
        self.arena_bytes = max(hello.arena_bytes for hello in hellos.values())
        held = {node: {0, hello.newest_rounds, hello.older_rounds} for node, hello in hellos.items()}
        away = {absence.node for absence in self.absences if absence.end == FOREVER}
        rounds, from_ = self._common_round(held, committed, away)
        self._begun = rounds
        self._forget_absences_from(rounds)
        for node in everyone:
            if node in held and from_[node] in held[node]:
                self._end_absence(node, rounds)
                self._dialogue.welcome(node, from_[node])
            else:
                self._dialogue.gone.add(node)
                self._begin_absence(node, rounds)
        self._provision([node for node in held if node not in self._dialogue.gone])
        self._want_all(lambda node: self.rejoin(node, rounds))
        return rounds

    def rejoin(self, node: int, committed: int) -> None:
        """Take back a node that started again after so many rounds; it continues as if nothing had been.

        Raises NodeLostError: it is silent, was built from something else, or has lost its checkpoint.
        """
        hello = self._dialogue.take_back(node, Hello.parse)
        if hello is None:
            return
        try:
            self._check_hello(node, hello)
        except NodeLostError as error:
            self._dialogue.lose(error)
            return
        rounds = int(self._present_before(committed)[committed, node])
        held = {0, hello.newest_rounds, hello.older_rounds}
        if rounds not in held:
            kept = ", ".join(map(str, sorted(held - {0}))) or "none"
            what = f"it restarted without its checkpoint of {counted(rounds, 'round')}; it has: {kept}"
            mend = "--resume continues from the newest round that all nodes hold"
            self._dialogue.lose(NodeLostError([node], what, f"node {node}, round {committed}", mend))
            return
        self._dialogue.welcome(node, rounds)
        self._provision([node])
        self._told.pop(node, None)
        if node not in self._dialogue.gone:
            self._end_absence(node, committed)

    # --- who is here -------------------------------------------------------------------------------------------------

    @property
    def gone(self) -> set[int]:
        """Return the nodes that are lost."""
        return set(self._dialogue.gone)

    @property
    def returned(self) -> set[int]:
        """Return those of them who said HELLO since."""
        return set(self._dialogue.returned)

    def lose(self, error: NodeLostError) -> None:
        """Go on without nodes. Raises the error where that is not wanted."""
        self._dialogue.lose(error)

    def _lost(self, error: NodeLostError) -> None:
        assert self._on_lost is not None
        for node in error.nodes:
            self._begin_absence(node, max(self._dialogue.round, self._begun))
            self._fallen[node] = error
        self._on_lost(error)

    def _want_all(self, meet: Callable[[int], None]) -> None:
        """Revive the nodes that were lost before the first round, and `meet` them again. Raises NodeLostError."""
        for node, error, is_back in self._revivals():
            if not is_back:
                raise error  # a run begins with all
            meet(node)

    def _hello_of(self, node: int) -> dict[int, Hello]:
        """Wait for the HELLO of a node that starts again."""
        hello = self._dialogue.take_back(node, Hello.parse)
        return {} if hello is None else {node: hello}

    def _begin_absence(self, node: int, first: int) -> None:
        if not any(absence.node == node and absence.end == FOREVER for absence in self.absences):
            self.absences.append(Absence(node, first, FOREVER))

    def _end_absence(self, node: int, end: int) -> None:
        self.absences = [
            replace(absence, end=end) if absence.node == node and absence.end == FOREVER else absence
            for absence in self.absences
            if (absence.node, absence.first, absence.end) != (node, end, FOREVER)  # it missed no round
        ]

    def _forget_absences_from(self, rounds: int) -> None:
        """Drop what happened in rounds that are run again."""
        self.absences = [
            absence if absence.end <= rounds else replace(absence, end=FOREVER)
            for absence in self.absences
            if absence.first < rounds
        ]

    def _present(self, number: int) -> NDArray[np.bool_]:
        """Return who takes part in a round, [N]: who should, and is not lost."""
        here = self._job.plan.present(number)
        for absence in self.absences:
            if absence.first <= number < absence.end:
                here[absence.node] = False
        return here

    def _present_before(self, committed: int) -> NDArray[np.int64]:
        """Return [r, node]: the round in which a node was last present before round r, plus one; 0 for never."""
        last = np.zeros((committed + 1, self._settings.nodes), np.int64)
        for number in range(committed):
            last[number + 1] = np.where(self._present(number), number + 1, last[number])
        return last

    def _common_round(self, held: dict[int, set[int]], committed: int, away: set[int]) -> tuple[int, list[int]]:
        """Find the newest round to continue from, and for each node the round it was last present before it, plus one.

        A node that was away then holds the checkpoint of an earlier round; one that never was present begins at 0. The
        nodes `away`, who were lost, need not hold theirs.
        """
        last = self._present_before(committed)
        for rounds in range(committed, 0, -1):
            from_: list[int] = last[rounds].tolist()
            if all(from_[node] in own or node in away for node, own in held.items()):
                return rounds, from_
        return 0, [0] * self._settings.nodes

    def _check_hello(self, node: int, hello: Hello) -> None:
        spec_version, wire_version = struct.unpack_from("<HH", self._job.image, 4)
        expected = (spec_version, wire_version, int.from_bytes(self._job.image[12:16], "little"))
        found = (hello.spec_version, hello.wire_version, hello.image_crc)
        names = ("spec version", "wire version", "experiment image (CRC)")
        for name, mine, its in zip(names, expected, found, strict=True):
            if mine != its:
                what = f"{name} {its} instead of {mine}"
                raise NodeLostError([node], what, mend="build and start it from this version")

    def _provision(self, nodes: Iterable[int]) -> None:
        """Give nodes their shards: to all at once, to each chunk by chunk."""
        feature_type = int(self._job.config["feature_type"])
        room = self._settings.mtu - HEADER_BYTES - TAG_BYTES - _PROVISION_HEADER_BYTES
        shards = {node: shard_bytes(node, *self._job.shards[node], feature_type) for node in nodes}
        self._shard_bytes.update((node, len(shard)) for node, shard in shards.items())
        missing = dict.fromkeys(shards, 0)
        most_bytes = max(map(len, shards.values()), default=0)
        began_s = said_s = self._clock_s()
        while missing:
            missing = self._provide(shards, missing, room)
            now_s = self._clock_s()
            if missing and now_s - said_s >= _PROGRESS_S:
                said_s, least_bytes = now_s, min(missing.values())
                left_s = (now_s - began_s) * (most_bytes / max(least_bytes, 1) - 1)
                have = f"{least_bytes // 1000:,} of {most_bytes // 1000:,} KB"
                self._say(f"nodes have {have} of their samples after {now_s - began_s:.0f} s; {left_s:.0f} s to go")

    def _provide(self, shards: dict[int, bytes], held: dict[int, int], room: int) -> dict[int, int]:
        """Send one chunk to every node of `held`; return the bytes that those hold who need more."""
        chunks = {node: Provision(len(shards[node]), at, shards[node][at : at + room]) for node, at in held.items()}
        acks = self._dialogue.ask(
            MessageType.PROVISION,
            {node: chunk.pack() for node, chunk in chunks.items()},
            MessageType.ACK,
            Ack.parse,
            lambda node, ack: ack.held_bytes > held[node],
            is_work=False,
        )
        return {node: ack.held_bytes for node, ack in acks.items() if ack.held_bytes < len(shards[node])}

    # --- a round -----------------------------------------------------------------------------------------------------

    def round(self, number: int) -> list[Row]:
        """Run one round; return a row a node. Raises RunError and CoreError, which name the node."""
        for node in sorted(self._dialogue.returned):
            self.rejoin(node, number)
        present = np.nonzero(self._present(number))[0].tolist()
        lost = np.zeros(self._settings.nodes, np.int64)
        self._begin_round(number)
        self._tell_peers(number, present)
        self._ask_done(MessageType.ROUND, present, 0)
        if self._settings.pulls_parts:
            self._deliver(self._present(number), lost)
            self._ask_done(MessageType.SYNC, present, 1)
        here = self._present(number)
        if self._server is not None:
            left = np.nonzero(here)[0].tolist()
            arrived = [frame for frame, _, _ in self._through(here, lost)]
            self._dialogue.data += self._server.serve(number, arrived, left)
        self._deliver(here, lost)
        reports = self._commit(present)
        return [self._row(node, reports.get(node), int(lost[node])) for node in range(self._settings.nodes)]

    def _begin_round(self, number: int) -> None:
        self._dialogue.begin_round(number)
        self._fallen.clear()
        self._falls.clear()
        self._delivered.clear()

    def _ask_done(self, question: MessageType, present: Sequence[int], phase: int) -> None:
        self._put(question, present, phase)
        self._bring_back()

    def _put(self, question: MessageType, nodes: Sequence[int], phase: int) -> None:
        """Let nodes do a part of the round. One whose frames did not all come is lost: its line loses them."""
        payloads = dict.fromkeys(nodes, b"")
        if question is MessageType.ROUND and (charge := self._job.plan.batteries.charge) is not None:
            payloads = {node: struct.pack("<f", charge[node]) for node in nodes}
        answers = self._dialogue.ask(
            question, payloads, MessageType.DONE, Done.parse, lambda node, done: done.phase == phase
        )
        for node, done in answers.items():
            missing = done.frames_sent - self._dialogue.heard[node]
            if missing > 0:
                self._blame_line(node, f"{missing} of the {done.frames_sent} data frames that it sent did not arrive")
            else:
                self._has_all(node, done.frames_received, phase)

    def _commit(self, present: Sequence[int]) -> dict[int, Metrics]:
        reports: dict[int, Metrics] = {}
        nodes = present
        while nodes:
            nothing = dict.fromkeys(nodes, b"")
            answers = self._dialogue.ask(MessageType.COMMIT, nothing, MessageType.METRICS, Metrics.parse)
            for node, report in answers.items():
                if self._has_all(node, int(report.words["frames_received"]), len(self._delivered)):
                    reports[node] = report
            nodes = self._bring_back()
        return reports

    def _has_all(self, node: int, frames: int, deliveries: int) -> bool:
        """Tell whether a node took what was delivered to it so often; lose it if not."""
        return self._has_taken(node, frames, self._due(node, deliveries))

    def _due(self, node: int, deliveries: int) -> int:
        """Count the frames that a node ought to take of the round's first deliveries."""
        return sum(sum(delivery[node].counts) for delivery in self._delivered[:deliveries] if node in delivery)

    def _has_taken(self, node: int, frames: int, due: int) -> bool:
        if frames < due:
            self._blame_line(node, f"{due - frames} of the {due} data frames for it did not arrive")
        return frames >= due

    def _blame_line(self, node: int, what: str) -> None:
        where = f"node {node}, round {self._dialogue.round}"
        self._dialogue.lose(NodeLostError([node], what, where, "check its connection: cable, hub, baud rate"))

    # --- nodes that fell out of a round ------------------------------------------------------------------------------

    def _bring_back(self) -> list[int]:
        """Revive the nodes that the round lost, as far as the place can; return those that are level with it."""
        back: set[int] = set()
        for node, error, is_back in self._revivals():
            if is_back:
                self._repeat(node)
                back.add(node)
            else:
                self._dialogue.check_any_left(error)
        return sorted(back - self._dialogue.gone)

    def _revivals(self) -> Iterator[tuple[int, NodeLostError, bool]]:
        """Revive every node that was lost, those too that are meanwhile; yield it, its loss, and whether it is back."""
        while self._revive is not None and self._fallen:
            node, error = self._fallen.popitem()
            self._falls[node] += 1
            yield node, error, self._revive(node, error, self._falls[node])

    def _repeat(self, node: int) -> None:
        """Let a node that starts again do what the round had of it, and give it what it got."""
        number = self._dialogue.round
        self._dialogue.begin_again(node)
        self.rejoin(node, number)
        if node in self._dialogue.gone:
            return
        self._tell_peers(number, [node])
        self._put(MessageType.ROUND, [node], 0)
        for part, delivery in enumerate(self._delivered):
            self._dialogue.take_data(node)  # the others have it already
            self._send_delivery(part, delivery.keys() & {node})
            if part == 0 and self._settings.pulls_parts:
                self._put(MessageType.SYNC, [node], 1)

    def _tell_peers(self, number: int, present: list[int]) -> None:
        plan = self._job.plan
        if plan.constant and len(self._told) == self._settings.nodes:
            return
        peers = plan.told(number)
        for node in present:
            known, now = self._told.get(node), peers[node]
            if known is None or not np.array_equal(known, now):
                self._dialogue.tell(node, MessageType.PEERS, Peers(tuple(now.tolist())).pack())
                self._told[node] = now

    def _through(self, here: NDArray[np.bool_], lost: NDArray[np.int64]) -> list[tuple[bytes, int, bool]]:
        """Let the links lose, corrupt and repeat frames (SPEC.md 7.5) of those put aside.

        Returns what arrives, where, and whether it is neither changed nor a second copy, in order of delivery
        (SPEC.md 7.6); adds to `lost`, by source.
        """
        frames = list(self._dialogue.data)
        self._dialogue.data.clear()
        if not frames:
            return []
        src, dst, round_, seq = np.array([Header.of(frame)[4:8] for frame in frames], np.int64).T
        number = int(round_[0])  # of all: the others were not put aside
        order, corrupted = self._fates(number, src, dst, seq, here, lost)
        whole = ~corrupted[order] & np.concatenate([[True], order[1:] != order[:-1]])[: len(order)]
        arriving = [corrupt(frames[i]) if corrupted[i] else frames[i] for i in order]
        return list(zip(arriving, dst[order].tolist(), whole.tolist(), strict=True))

    def _fates(
        self,
        number: int,
        src: NDArray[np.int64],
        dst: NDArray[np.int64],
        seq: NDArray[np.int64],
        here: NDArray[np.bool_],
        lost: NDArray[np.int64],
    ) -> tuple[NDArray[np.int64], NDArray[np.bool_]]:
        """Return which frames arrive, in order of delivery, some twice; and for every frame whether it is changed.

        Adds to `lost`, by source.
        """
        plan, nodes = self._job.plan, self._settings.nodes
        order = np.lexsort((seq, plan.delivery_key(src, number)))
        if plan.leaves_frames_alone and here.all():
            return order, np.zeros(len(order), np.bool_)
        reached = np.concatenate([here, [True]])[np.minimum(dst, nodes)]  # the last one is the server
        gone = plan.lost(src, dst, number, seq) | ~reached
        lost += np.bincount(src[gone & (src < nodes)], minlength=nodes)
        corrupted = plan.corrupted(src, dst, number, seq)
        copies = 1 + (plan.duplicated(src, dst, number, seq) & ~corrupted & (dst != SERVER))
        return np.repeat(order, np.where(gone, 0, copies)[order]), corrupted

    def _deliver(self, here: NDArray[np.bool_], lost: NDArray[np.int64]) -> None:
        by_node: defaultdict[int, _Delivery] = defaultdict(_Delivery)
        following: dict[tuple[int, int, int], int] = {}  # by destination, source and first seq: the next fragment
        for frame, node, whole in self._through(here, lost):
            head = Header.of(frame)
            message = node, head.src, head.seq - head.fragment
            expected = following.get(message, 0)
            is_slice = self._settings.independent_frames and head.type == MessageType.SEGMENT
            # A node drops the second copy of a frame, and fragments after a gap unless they are slices (SPEC.md 9.3).
            counts = whole and (head.fragment == expected or (is_slice and head.fragment > expected))
            if counts:
                following[message] = head.fragment + 1
            by_node[node].frames.append(frame)
            by_node[node].counts.append(counts)
        by_node.pop(SERVER, None)
        self._delivered.append(dict(by_node))
        self._send_delivery(len(self._delivered) - 1, by_node)

    def _send_delivery(self, part: int, nodes: Iterable[int]) -> None:
        """Send nodes their frames of a delivery, a window at a time. The round's next question confirms the last."""
        delivery, window = self._delivered[part], self._window_frames
        if window is None:
            for node in nodes:
                self._dialogue.deliver(node, delivery[node].frames)
            return
        taken = {node: self._due(node, part) for node in nodes}
        most = max((len(delivery[node].frames) for node in taken), default=0)
        said_s = self._clock_s()
        for at in range(0, most, window):
            due = {}
            for node in sorted(taken.keys() - self._dialogue.gone):
                own = delivery[node]
                self._dialogue.deliver(node, own.frames[at : at + window])
                if at + window < len(own.frames):
                    due[node] = taken[node] + sum(own.counts[at : at + window])
            taken = self._confirm(taken, due)
            if self._clock_s() - said_s >= _PROGRESS_S and taken:
                said_s = self._clock_s()
                self._say(f"round {self._dialogue.round}: nodes have {at + window:,} of {most:,} frames of their peers")

    def _confirm(self, before: dict[int, int], due: dict[int, int]) -> dict[int, int]:
        """Wait until nodes have emptied their buffers; return what each has taken, and lose those that lack frames.

        Every release of the firmware answers a repeated ROUND with that number (SPEC.md 10).
        """

        def is_current(node: int, done: Done) -> bool:
            may_be_old = node in self._dialogue.asked_twice and done.frames_received <= before[node] < due[node]
            return done.phase == 0 and not may_be_old

        nothing = dict.fromkeys(due, b"")
        answers = self._dialogue.ask(MessageType.ROUND, nothing, MessageType.DONE, Done.parse, is_current, False)
        counts = {node: done.frames_received for node, done in answers.items()}
        return {node: count for node, count in counts.items() if self._has_taken(node, count, due[node])}

    def _row(self, node: int, report: Metrics | None, lost: int) -> Row:
        if report is None:
            row: dict[str, Any] = {**_ABSENT, "present": False, "ticks": [0] * len(PHASES)}
        else:
            row = report.words
            if self._kept_metrics:
                report, row["extra"] = report.split(self._kept_metrics)
            row["present"], row["ticks"] = True, list(report.ticks)
            del row["round"]
            self._crcs[node] = row["weights_crc"], *report.tensor_crcs
        if not self._settings.model.objective.has_classes:
            for name, word in SCORES.items():
                row[name] = np.nan if report is None else float(np.uint32(row[word]).view(np.float32))
                row[word] = 0
        row["node"], row["frames_lost"] = node, lost
        row["weights_crc"], *row["tensor_crcs"] = self._crcs[node].tolist()
        return row  # type: ignore[return-value]

    # --- what a later run needs --------------------------------------------------------------------------------------

    def crcs(self) -> list[Crcs]:
        """Return what rows of absent nodes repeat."""
        return [(crc, tensors) for crc, *tensors in self._crcs.tolist()]

    def restore_crcs(self, crcs: Iterable[Crcs]) -> None:
        """Take back what `crcs` returned."""
        self._crcs = np.array([(crc, *tensors) for crc, tensors in crcs], np.int64)

    def stop(self) -> None:
        """Tell all nodes to end."""
        for node in range(self._settings.nodes):
            self._dialogue.tell(node, MessageType.STOP)


def _initial_crcs(settings: Settings, job: Job) -> NDArray[np.int64]:
    """Return the CRCs of each node's first weights and of their tensors, [N, 1 + tensors]."""
    model = settings.model
    starts = [model.start(settings.seed, settings.init, job.given)[0]] if job.starts is None else job.starts.T
    places = [slice(None), *(place for _, place in model.tensors)]
    crcs = np.array([[zlib.crc32(w[place].tobytes()) for place in places] for w in starts], np.int64)
    return np.broadcast_to(crcs, (settings.nodes, len(places))).copy()
