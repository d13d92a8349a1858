"""Drive nodes through a run in lockstep (SPEC.md 7, 10): the test harness, not part of any algorithm.

The coordinator neither knows nor cares what carries its frames: function calls, sockets, a UART, a broker.
"""

from __future__ import annotations

import struct
import time
import zlib
from collections import Counter, defaultdict
from collections.abc import Callable, Container, Iterable, Sequence
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import NodeLostError
from gossamer.experiment import TimeSection, metrics_of, ranges
from gossamer.job import Job
from gossamer.link.attendance import FOREVER as FOREVER
from gossamer.link.attendance import Attendance, UnfinishedRound
from gossamer.link.checkpoints import CheckpointSchedule, History, RunIdentity
from gossamer.link.dialogue import Dialogue, Patience, Say, Transport, say_nothing
from gossamer.link.exchange import PROGRESS_S, Exchange
from gossamer.link.in_process import InProcess
from gossamer.link.message_log import LoggedRound, MessageLog
from gossamer.link.remote_recovery import RemoteRecovery
from gossamer.link.server import Server
from gossamer.network.shaping import corrupt
from gossamer.place import Row
from gossamer.spec.constants import (
    COMMIT_SKIP_CHECKPOINT,
    FEATURE_SKIP_CHECKPOINT,
    HEADER_BYTES,
    METRIC_WORDS,
    PHASES,
    SERVER,
    TAG_BYTES,
    MessageType,
    PolicyKind,
)
from gossamer.spec.image import shard_bytes
from gossamer.spec.messages import Ack, Hello, Metrics, Peers, Provision
from gossamer.spec.plan import Absence
from gossamer.spec.settings import Settings
from gossamer.spec.wire import Header
from gossamer.util.outcome import SCORES
from gossamer.util.text import counted

Revive = Callable[[int, NodeLostError, int], bool]
Crcs = tuple[int, list[int]]  # of a node's weights, and of each tensor

_PROVISION_HEADER_BYTES = 8
_ABSENT: dict[str, Any] = {
    name: float("nan") if kind == "f" else 0
    for name, kind in METRIC_WORDS.items()
    if name not in ("round", "weights_crc")
}


class Coordinator:
    """Run a job's rounds over a transport.

    With `on_lost` the others go on without a node that is lost (`Dialogue`); it is told each. A lost node is absent
    until it says HELLO again, or `rejoin` is called. `absences` are those times, to hand to a later run: one with the
    end `FOREVER` lasts. With `revive`, a node that is lost in a round is brought back, if that returns True, and does
    its part of the round again, to the same bits; it is given the node, its loss, and how often the round lost it.
    With `window_frames`, a node gets only so many data frames before it has confirmed them.

    A node that restarts between checkpoints first repeats the rounds since its last, from a log in `log_folder`.
    `resumable` limits the numbers of rounds from which a run may continue. A later run needs this one's `identity` to
    accept its checkpoints, and its `unfinished` rounds. `remote` is for nodes that somebody else restarts.
    """

    _is_simulated = False  # Simulated nodes have no flash and never restart.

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
        log_folder: Path | None = None,
        resumable: Container[int] | None = None,
        *,
        identity: RunIdentity | None = None,
        unfinished: Iterable[UnfinishedRound] = (),
        remote: RemoteRecovery | None = None,
    ) -> None:
        self._attendance = Attendance(job.plan, absences, unfinished)
        self._identity = identity or RunIdentity()
        self._remote = remote
        self._on_lost = on_lost
        self._revive = revive
        self._fallen: dict[int, NodeLostError] = {}  # nodes that this round lost, to be revived
        self._falls: Counter[int] = Counter()  # how often it lost each
        self._job = job
        self._settings = settings = Settings.from_words(job.config)
        told = on_lost and self._lost
        own = job.experiment.own_classes
        self._dialogue = Dialogue(
            settings, transport, key, patience or Patience(), clock_s, told, revive is not None, say, own, job.secret_of
        )
        self._dialogue.run_id = self._identity.id
        self._say, self._clock_s = say, clock_s
        self._told: dict[int, NDArray[np.uint16]] = {}  # the peers that a node knows of
        self._shard_bytes: dict[int, int] = {}  # by node that has its shard
        self._server = Server(settings, self._dialogue.key) if settings.policy is PolicyKind.FEDAVG else None
        # The last CRCs of each node, which its rows repeat while it is absent. They are -1 until it has reported.
        self._crcs = np.full((settings.nodes, 1 + len(settings.model.tensors)), -1, np.int64)
        self._kept_metrics = metrics_of(job.experiment)
        self._committed = 0  # A node that is lost now is absent from this round on.
        self._new_exchange = partial(Exchange, settings, self._dialogue, window_frames, clock_s, say)
        self._exchange = self._new_exchange()
        is_simulated = self._is_simulated or isinstance(transport, InProcess)
        saving = TimeSection(checkpoint_every=1) if is_simulated else job.experiment.time
        self._schedule = CheckpointSchedule(job.plan, saving)
        limit_bytes = None if remote is None else remote.log_bytes
        self._log = MessageLog(settings.nodes, log_folder, key, self._identity.id, limit_bytes)
        self._unsaved: dict[int, int] = {}  # By node: its last round, if it has not saved that.
        self._discarded: defaultdict[int, set[int]] = defaultdict(set)  # By node: checkpoints of rounds that run again.
        self._last_seqs: dict[int, int] = {}  # By node: the number of its last data frame in this round.
        self._resumable = resumable
        self.has_new_checkpoints = False  # Whether any node saved in the last lockstep round.
        self.arena_bytes = 0

    @property
    def absences(self) -> list[Absence]:
        """List the rounds that nodes missed because they were lost."""
        return self._attendance.absences

    @absences.setter
    def absences(self, absences: list[Absence]) -> None:
        self._attendance.absences = absences

    @property
    def unfinished(self) -> list[UnfinishedRound]:
        """List the rounds that went on without a node whose frames had been delivered."""
        return self._attendance.unfinished

    @property
    def dropped(self) -> Counter[str]:
        """Count the frames from nodes that were none for us, by reason."""
        return self._dialogue.dropped

    # --- starting ----------------------------------------------------------------------------------------------------

    def start(self, committed: int) -> int:
        """Wait for all nodes and start them; continue from the newest round that all can reach, at most `committed`.

        Returns how many rounds that are. Raises RunError: a node is silent, or was built from something else.
        """
        self._committed = committed
        self._log.recover(committed)
        hellos = self._gather_hellos()
        for node, hello in hellos.items():
            self._check_hello(node, hello)
        self.arena_bytes = max(hello.arena_bytes for hello in hellos.values())
        if committed and (foreign := [node for node in hellos if self._has_foreign_checkpoints(node)]):
            self._say(f"note: another run has replaced the checkpoints of node {ranges(foreign)}, so they are not used")
        self._attendance.truncate(committed)
        rounds, checkpoints = self._common_round({node: self._offered(node) for node in hellos}, committed)
        self._committed = rounds
        self._attendance.truncate(rounds)
        self._log.truncate(rounds)
        for node in range(self._settings.nodes):
            if node in checkpoints:
                self._attendance.end_absence(node, rounds)
            else:
                self._dialogue.gone.add(node)
                self._attendance.begin_absence(node, rounds)
        self._continue_from(checkpoints, rounds)
        self._bring_back(partial(self._rejoin, committed=rounds), needs_all=self._remote is None)
        return rounds

    def _gather_hellos(self) -> dict[int, Hello]:
        dialogue = self._dialogue
        everyone = range(self._settings.nodes)
        if self._remote is not None:  # An earlier coordinator has waited for these, and they can still join later.
            dialogue.gone |= self._attendance.away
        dialogue.listen([node for node in everyone if node not in dialogue.gone], MessageType.HELLO, Hello.parse)
        self._bring_back(dialogue.readmit, needs_all=self._remote is None)
        dialogue.readmit(list(dialogue.returned))
        return {node: dialogue.hellos[node] for node in everyone if node not in dialogue.gone}

    def _common_round(self, offered: dict[int, set[int]], committed: int) -> tuple[int, dict[int, int]]:
        """Find the newest round to continue from, and the checkpoint from which each node gets there.

        Nodes that were lost need not get there. Nor do those whose batteries are empty, which never return.
        """
        history = self._history(committed)
        away = self._attendance.away
        for rounds in range(committed, 0, -1):
            if self._resumable is not None and rounds not in self._resumable:
                continue
            points = {node: history.restart_point(node, own, rounds) for node, own in offered.items()}
            for node in self._drained(rounds) & offered.keys():
                points[node] = max(saved for saved in offered[node] if saved <= history.last(node, rounds))
            if all(point is not None or node in away for node, point in points.items()):
                return rounds, {node: point for node, point in points.items() if point is not None}
        return 0, dict.fromkeys(offered, 0)

    def _drained(self, rounds: int) -> set[int]:
        return {node for node, first in self._job.plan.batteries.empty_from.items() if first <= rounds}

    def _history(self, rounds: int) -> History:
        return History(self._attendance.present_before(rounds), self._log.logged(rounds))

    def _has_foreign_checkpoints(self, node: int) -> bool:
        has_any = self._dialogue.hellos[node].newest_rounds > 0
        return has_any and not self._identity.owns(node, self._dialogue.run_id_of(node))

    def _offered(self, node: int) -> set[int]:
        """Return the rounds in each of a node's checkpoints that is of this run. Its beginning counts as one."""
        if self._has_foreign_checkpoints(node):
            return {0}
        hello = self._dialogue.hellos[node]
        return {0, hello.newest_rounds, hello.older_rounds} - self._discarded[node]

    def _continue_from(self, checkpoints: dict[int, int], committed: int) -> None:
        """Let nodes load a checkpoint each, and take them from there to the end of the committed rounds."""
        for node, rounds in checkpoints.items():
            self._discarded[node] |= {saved for saved in self._offered(node) if saved > committed}
            if self._dialogue.run_id_of(node) is None:
                self._identity.unmarked.add(node)
            self._told.pop(node, None)
            self._unsaved.pop(node, None)
            self._dialogue.welcome(node, rounds)
        self._provision(checkpoints)
        self._replay({node: checkpoints[node] for node in checkpoints.keys() - self._drained(committed)}, committed)

    def rejoin(self, node: int, committed: int) -> None:
        """Take back a node that started again after so many rounds; it continues as if nothing had been.

        Raises NodeLostError: it is silent, was built from something else, or has lost its checkpoint.
        """
        self._rejoin([node], committed)

    def _rejoin(self, nodes: Sequence[int], committed: int) -> None:
        history = self._history(committed)
        checkpoints = {}
        for node in self._dialogue.readmit(nodes):
            try:
                checkpoints[node] = self._restart_point(node, history, committed)
            except NodeLostError as error:
                self._dialogue.refuse(node, error)
        self._continue_from(checkpoints, committed)
        for node in checkpoints.keys() - self._dialogue.gone:
            self._attendance.end_absence(node, committed)

    def _restart_point(self, node: int, history: History, committed: int) -> int:
        """Return the checkpoint from which a node rejoins. Raises NodeLostError if it cannot."""
        self._check_hello(node, self._dialogue.hellos[node])
        offered = self._offered(node)
        if (point := history.restart_point(node, offered, committed)) is not None:
            return point
        expected = self._log.newest_checkpoint(node) or history.last(node, committed)
        kept = ", ".join(map(str, sorted(offered - {0}))) or "none"
        what = f"it restarted without its checkpoint of {counted(expected, 'round')}; it has: {kept}"
        if self._log.limit_bytes is not None:
            what += "; the log of messages does not reach back so far (emu.log_mib)"
        mend = "--resume continues from the newest round that all nodes hold"
        raise NodeLostError([node], what, f"node {node}, round {committed}", mend)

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
            self._attendance.begin_absence(node, self._committed)
            self._fallen[node] = error
        self._on_lost(error)

    def _present(self, number: int) -> NDArray[np.bool_]:
        return self._attendance.present(number)

    def _present_nodes(self, number: int) -> list[int]:
        return list(np.flatnonzero(self._present(number)).tolist())

    def _check_hello(self, node: int, hello: Hello) -> None:
        spec_version, wire_version = struct.unpack_from("<HH", self._job.image, 4)
        expected = (spec_version, wire_version, int.from_bytes(self._job.image[12:16], "little"))
        found = (hello.spec_version, hello.wire_version, hello.image_crc)
        names = ("spec version", "wire version", "experiment image (CRC)")
        for name, mine, its in zip(names, expected, found, strict=True):
            if mine != its:
                what = f"{name} {its} instead of {mine}"
                raise NodeLostError([node], what, mend="build and start it from this version")
        if self._schedule.every != 1 and not self._dialogue.has_feature(node, FEATURE_SKIP_CHECKPOINT):
            what = "its firmware cannot follow time.checkpoint_every"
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
            if missing and now_s - said_s >= PROGRESS_S:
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

    def round(self, number: int) -> Sequence[Row]:
        """Run one round; return a row a node. Raises RunError and CoreError, which name the node."""
        self._bring_back(partial(self._rejoin, committed=number))  # These were lost during a scheduled restart.
        if self._dialogue.returned:
            self._rejoin(sorted(self._dialogue.returned), number)
        present = self._present_nodes(number)
        lost = np.zeros(self._settings.nodes, np.int64)
        self._begin_round(number)
        self._tell_peers(number, present)
        self._train(present)
        if self._settings.pulls_parts:
            self._exchange.deliver(self._through(self._present(number), lost))
            self._exchange.answer_pulls(self._present_nodes(number))
            self._bring_back(self._repeat)
        here = self._present(number)
        self._let_server_answer(number, here, lost)
        self._exchange.deliver(self._through(here, lost))
        reports = self._commit(number)
        return [self._row(node, reports.get(node), int(lost[node])) for node in range(self._settings.nodes)]

    def _let_server_answer(self, number: int, here: NDArray[np.bool_], lost: NDArray[np.int64]) -> None:
        """If there is a server, carry the frames to it, and put its answers in their place."""
        if self._server is not None:
            arrived = [frame for frame, _, _ in self._through(here, lost)]
            self._dialogue.data += self._server.serve(number, arrived, np.nonzero(here)[0].tolist())

    def _begin_round(self, number: int) -> None:
        self._dialogue.begin_round(number)
        self._committed = number
        self._last_seqs.clear()
        self._exchange = self._new_exchange()

    def _train(self, present: list[int]) -> None:
        """Let the nodes train and share."""
        self._exchange.train({node: self._round_payload(node) for node in present})
        self._bring_back(self._repeat)

    def _round_payload(self, node: int) -> bytes:
        charge = self._job.plan.batteries.charge
        return b"" if charge is None else struct.pack("<f", charge[node])

    def _commit(self, number: int) -> dict[int, Metrics]:
        savers = self._schedule.savers(number).tolist()
        reports: dict[int, Metrics] = {}
        nodes = self._present_nodes(number)
        while nodes:
            reports |= self._exchange.commit({node: self._commit_payload(savers[node]) for node in nodes})
            nodes = sorted(set(self._bring_back(self._repeat)).intersection(self._present_nodes(number)))
        reports = {node: report for node, report in reports.items() if node not in self._dialogue.gone}
        saved = {node for node in reports if savers[node]}
        self._log_round(number, reports, saved)
        for node in sorted(self._dialogue.gone & self._last_seqs.keys()):
            self.unfinished.append(UnfinishedRound(node, number, self._last_seqs[node]))
        self.has_new_checkpoints = bool(saved)
        self._committed = number + 1
        self._falls.clear()
        return reports

    # --- checkpoints -------------------------------------------------------------------------------------------------

    def _commit_payload(self, saves: bool) -> bytes:
        return b"" if saves else bytes([COMMIT_SKIP_CHECKPOINT])

    def _log_round(self, number: int, reports: dict[int, Metrics], saved: set[int]) -> None:
        rounds = {}
        for node in reports:
            self._note_commit(node, number, node in saved)
            if self._log.limit_bytes is not None or self._schedule.every != 1:
                given = self._told[node], self._round_payload(node), self._exchange.delivered_to(node)
                rounds[node] = LoggedRound(*given, node in saved, int(reports[node].words["weights_crc"]))
        if rounds:
            size_bytes = self._log.append(number, rounds)
            if self._remote is not None:
                self._remote.check_log(size_bytes * self._job.plan.rounds)

    def _note_commit(self, node: int, number: int, is_saved: bool) -> None:
        if is_saved:
            self._unsaved.pop(node, None)
            self._discarded[node].discard(number + 1)
        else:
            self._unsaved[node] = number

    def save_unsaved(self, unreachable: Container[int] = ()) -> bool:
        """Before a run is interrupted, let the nodes write the checkpoint that they skipped; return whether any did.

        None does unless all can, since the run could not continue from there. Raises RunError.
        """
        unsaved = {node: number for node, number in self._unsaved.items() if node not in self._dialogue.gone}
        if self._schedule.every == 0 or any(node in unreachable for node in unsaved):
            return False
        for number in set(unsaved.values()):
            with self._dialogue.in_round(number):
                self._new_exchange().commit({node: b"" for node, last in unsaved.items() if last == number})
        return bool(unsaved)

    def _replay(self, checkpoints: dict[int, int], committed: int) -> None:
        """Let restarted nodes repeat the rounds since their checkpoints. What they send and report goes nowhere."""
        logged = self._log.logged(committed)
        missing = {node: count for node, first in checkpoints.items() if (count := int(logged[first:, node].sum()))}
        if not missing:
            return
        rounds = counted(max(missing.values()), "round")
        if len(missing) == 1:
            self._say(f"node {min(missing)} repeats {rounds} that it had not saved")
        else:
            self._say(f"nodes {ranges(sorted(missing))} repeat up to {rounds} that they had not saved")
        for number in range(min(checkpoints.values()), committed):
            if nodes := {node for node in missing if checkpoints[node] <= number} - self._dialogue.gone:
                self._replay_round(number, self._log.read(number, nodes))

    def _replay_round(self, number: int, logged: dict[int, LoggedRound]) -> None:
        with self._dialogue.in_round(number):
            exchange = self._new_exchange()
            for node, own in logged.items():
                self._tell_peers_of(node, own.peers)
            payloads = {node: own.round_payload for node, own in logged.items()}
            exchange.repeat(payloads, {node: own.deliveries for node, own in logged.items()})
            reports = exchange.commit({node: self._commit_payload(own.is_saved) for node, own in logged.items()})
        for node, report in reports.items():
            self._note_commit(node, number, logged[node].is_saved)
            if report.words["weights_crc"] != logged[node].weights_crc:
                what = "it computed other weights when it repeated the round"
                mend = "test the board with `gossamer board list --check`"
                self._dialogue.lose(NodeLostError([node], what, f"node {node}, round {number}", mend))

    # --- nodes that fell out of a round ------------------------------------------------------------------------------

    def _bring_back(self, catch_up: Callable[[list[int]], object], *, needs_all: bool = False) -> list[int]:
        """Revive the lost nodes, and any that are lost meanwhile; return those that have caught up."""
        back: set[int] = set()
        while self._revive is not None and self._fallen:
            if self._remote is not None:
                self._remote.await_return(self._dialogue)
            fallen = dict(sorted(self._fallen.items()))
            self._fallen.clear()
            self._falls.update(fallen.keys())
            revived = []
            for node, error in fallen.items():
                if self._revive(node, error, self._falls[node]):
                    revived.append(node)
                elif needs_all:
                    raise error
            if revived:
                catch_up(revived)
                back.update(revived)
            else:
                self._dialogue.check_any_left(error)
        return sorted(back - self._dialogue.gone)

    def _repeat(self, nodes: list[int]) -> None:
        """Let nodes that start again do what the round had of them, and give them what they got."""
        number = self._dialogue.round
        self._dialogue.forget_round_of(set(nodes))
        self._rejoin(nodes, number)
        present = sorted(set(nodes).intersection(self._present_nodes(number)))
        self._tell_peers(number, present)
        payloads = {node: self._round_payload(node) for node in present}
        self._new_exchange().repeat(payloads, {node: self._exchange.delivered_to(node) for node in present})

    def _tell_peers(self, number: int, present: list[int]) -> None:
        plan = self._job.plan
        if plan.constant and len(self._told) == self._settings.nodes:
            return
        peers = plan.told(number)
        for node in present:
            self._tell_peers_of(node, peers[node])

    def _tell_peers_of(self, node: int, peers: NDArray[np.uint16]) -> None:
        known = self._told.get(node)
        if known is None or not np.array_equal(known, peers):
            self._dialogue.tell(node, MessageType.PEERS, Peers(tuple(peers.tolist())).pack())
            self._told[node] = peers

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
        self._last_seqs.update(zip(src.tolist(), seq.tolist(), strict=True))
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
        plan = self._job.plan
        order = np.lexsort((seq, plan.delivery_key(src, number)))
        if plan.leaves_frames_alone and here.all() and not self.unfinished:
            return order, np.zeros(len(order), np.bool_)
        copies, corrupted = self._copies(number, src, dst, seq, here, lost)
        return np.repeat(order, copies[order]), corrupted

    def _copies(
        self,
        number: int,
        src: NDArray[np.int64],
        dst: NDArray[np.int64],
        seq: NDArray[np.int64],
        here: NDArray[np.bool_],
        lost: NDArray[np.int64],
    ) -> tuple[NDArray[np.uint8], NDArray[np.bool_]]:
        """Return how many times each frame arrives, and whether it is changed. Adds to `lost`, by source."""
        plan, nodes = self._job.plan, self._settings.nodes
        reached = np.concatenate([here, [True]])[np.minimum(dst, nodes)]  # the last one is the server
        gone = plan.lost(src, dst, number, seq) | ~reached | self._attendance.reused(src, seq)
        lost += plan.count_lost(np.bincount(src[gone & (src < nodes)], minlength=nodes), number)
        corrupted = plan.corrupted(src, dst, number, seq)
        copies = np.ones(len(src), np.uint8)
        copies[plan.duplicated(src, dst, number, seq) & ~corrupted & (dst != SERVER)] = 2
        copies[gone] = 0
        return copies, corrupted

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
        if self._crcs[node, 0] < 0:
            self._fill_crcs()
        row["node"], row["frames_lost"] = node, lost
        row["weights_crc"], *row["tensor_crcs"] = self._crcs[node].tolist()
        return row  # type: ignore[return-value]

    def _fill_crcs(self) -> None:
        """Give the nodes that have not reported the CRCs of their first weights, which take long to draw."""
        if (silent := self._crcs[:, 0] < 0).any():
            self._crcs[silent] = _initial_crcs(self._settings, self._job)[silent]

    # --- what a later run needs --------------------------------------------------------------------------------------

    def crcs(self) -> list[Crcs]:
        """Return what rows of absent nodes repeat."""
        self._fill_crcs()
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
