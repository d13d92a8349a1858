"""Ask nodes and await their answers over any transport: what comes is checked, counted, and named when it fails."""

from __future__ import annotations

import math
import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Set
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Protocol

import numpy as np
from numpy.typing import NDArray

from gossamer.crashes.explaining import explain
from gossamer.crashes.reports import parse_line
from gossamer.errors import CoreError, GossamerError, NodeLostError, RunError
from gossamer.link.in_process import InProcess
from gossamer.link.session import Sessions
from gossamer.network.frames import wire_bytes
from gossamer.spec.constants import (
    COORDINATOR,
    CORE_ERRORS,
    DATA_TYPE_MIN,
    FEATURE_RUN_ID,
    HEADER_BYTES,
    RUN_ID_SHIFT,
    SERVER,
    START_TYPES,
    WIRE_VERSION,
    MessageType,
    Pace,
)
from gossamer.spec.errors import FrameError, MalformedError
from gossamer.spec.messages import Failure, Hello, Welcome
from gossamer.spec.settings import Settings
from gossamer.spec.wire import Frame, Header, Reassembler, fragment_message, pack_frame, parse_frame

Say = Callable[[str], None]  # tell people how it goes

_CONTROL_MESSAGE_BYTES_MAX = 4096  # of what nodes say; the longest is METRICS of LAYERS_MAX layers
_FLOOD_BYTES_MIN = 1 << 24
_NAMED = 4  # silent nodes that an error describes
_QUIET_S = 30.0  # until it is said what is waited for; then after twice that, and so on
_LATE_S = 0.25  # A deadline that is noticed later than this shows that this process, or its broker, was held up.
_CATCH_UP_S = 2.0  # the least time to read what has come meanwhile
_OTHER_RULES = CORE_ERRORS["RULES"][0]
_OUTSIDE_CORE = CORE_ERRORS["OK"][0]  # What starts a node has failed, and the text says it all.
_ARENA = CORE_ERRORS["ARENA"][0]
_MENDS = {
    _ARENA: "choose a smaller model, batch, shard or FIFO, or nodes with more memory (boards.module)",
    CORE_ERRORS["RULES_FAULT"][0]: "correct it",
}
_OF_A_ROUND = (MessageType.DONE, MessageType.METRICS)  # a node may say the others in any round


def say_nothing(text: str) -> None:
    """Be a `Say` for nobody."""


class Transport(Protocol):
    """Carry frames between the coordinator and its nodes: in order, some perhaps lost, never one changed unnoticed."""

    def send(self, node: int, frames: Sequence[bytes]) -> None:
        """Give frames to a node, in this order; does not wait until they have arrived."""
        ...

    def receive(self, timeout_s: float) -> Sequence[tuple[int, bytes]]:
        """Return frames that came, each with the node it came from; wait so long for the first.

        Nothing: nothing came, and without a further `send` nothing will. Raises NodeLostError, once, for a node that is
        gone; the others can be heard on. Raises RunError when none can.
        """
        ...


class Carrier(Transport, Protocol):
    """Be a transport that can be heard to the end."""

    def hear_out(self, timeout_s: float) -> None:
        """Send what waits, and listen to the nodes until they end, or so long."""
        ...


@dataclass(frozen=True)
class Patience:
    """Say when a silent node ends the run.

    A question is put `tries` times, `timeout_s` apart; every answer of any node begins the time anew, so that a slow
    crowd is not taken for a silent one. A message without an answer (WELCOME, PEERS, STOP) is sent `tries` times at
    once. A node that sends data is not silent, and neither is one in the first `work_s` of a step of a round.
    With `start_s`, a node that has been started gets only so long for its HELLO.
    """

    timeout_s: float = 120.0
    tries: int = 1  # more for transports that lose frames
    work_s: float = 0.0
    start_s: float | None = None


class NoHelloError(NodeLostError):
    """Report nodes that were started and have not announced themselves."""


class Dialogue:
    """Speak with nodes as the coordinator; hold the data frames that they send meanwhile.

    `round` is the one whose data frames are taken; `data` are those, in order of arrival. `dropped` counts by reason
    the frames that were none of ours: noise, another run's, an impostor's.

    A node that falls silent, ends, fails, floods or starts again in the middle of a round is lost: with `on_lost` that
    is told and the node is among `gone`, whom nothing is asked; without, the error is raised. `returned` are those of
    them who said HELLO since. `hopeful`: nodes come back, so that it is no end if none is left. `rules` name the
    classes of an author's rules, for nodes that were built with others. `secret_of` gives what a private node's WELCOME
    ends with.
    """

    def __init__(
        self,
        settings: Settings,
        transport: Transport,
        key: bytes,
        patience: Patience,
        clock_s: Callable[[], float] = time.monotonic,
        on_lost: Callable[[NodeLostError], None] | None = None,
        hopeful: bool = False,
        say: Say = say_nothing,
        rules: Sequence[str] = (),
        secret_of: Callable[[int], bytes] = lambda node: b"",
    ) -> None:
        self.gone: set[int] = set()
        self.returned: dict[int, bytes] = {}  # by node: its HELLO
        self._failed_starts: dict[int, str] = {}  # By lost node, the error that was last told.
        self.hellos: dict[int, Hello] = {}  # By node: that of its present start.
        self.run_id = 0  # WELCOME tells nodes to mark their checkpoints with this.
        self.key = key if settings.auth else None
        self.round = 0
        self.data: list[bytes] = []
        self.heard = [0] * settings.nodes  # data frames of this round, by node
        self.data_heard_s: dict[int, float] = {}  # by node: when its last data frame came
        self.asked_twice: set[int] = set()  # nodes that may answer a question of this round twice
        self.dropped: Counter[str] = Counter()
        self._settings = settings
        self._transport = transport
        self._is_in_process = isinstance(transport, InProcess)
        self._patience = patience
        self._clock_s = clock_s
        self._on_lost = on_lost
        self._hopeful = hopeful
        self._secret_of = secret_of
        self._mends = {**_MENDS, _OTHER_RULES: f"build and flash it for this experiment, which has {', '.join(rules)}"}
        if rules:
            self._mends[_ARENA] += (
                f"; or smaller arrays in {', '.join(rules)} (`gossamer experiment check` shows their size)"
            )
        self._say = say
        self._seq = np.zeros(settings.nodes, np.uint32)
        self._sessions = Sessions(settings.nodes, self.key)
        self._welcomed_at: dict[int, int] = {}  # by node: the rounds that its WELCOME named
        self._features = [0] * settings.nodes  # Each node announces them with HELLO.
        self._refused: dict[int, Hello] = {}
        self._flood_bytes = _flood_bytes(settings)
        self._data_bytes = [0] * settings.nodes  # of this round
        self._heard: dict[int, tuple[int, int]] = {}  # by node: type and round of its last control message
        self._reassembler = Reassembler(settings.nodes, _CONTROL_MESSAGE_BYTES_MAX)

    def tell(self, node: int, type_: MessageType, payload: bytes = b"", *, once: bool = False) -> None:
        """Send a message whose answer is not awaited: as often as the patience has tries, or only `once`."""
        if node in self.gone:
            return
        for _ in range(1 if once else self._patience.tries):
            self._send(node, type_, payload)

    def welcome(self, node: int, rounds: int) -> None:
        """Answer a node's HELLO: it continues from so many rounds."""
        self._welcomed_at[node] = rounds
        welcome = Welcome(rounds, *self._sessions.welcome(node))
        for _ in range(0 if node in self.gone else self._patience.tries):
            self._send(node, MessageType.WELCOME, welcome.pack() + self._secret_of(node), self.run_id << RUN_ID_SHIFT)

    def run_id_of(self, node: int) -> int | None:
        """Return the run whose checkpoints a node has offered, or None if its firmware cannot tell."""
        return self._features[node] >> RUN_ID_SHIFT if self.has_feature(node, FEATURE_RUN_ID) else None

    def has_feature(self, node: int, feature: int) -> bool:
        """Tell whether a node's firmware has announced a feature (SPEC.md 10)."""
        return bool(self._features[node] & feature)

    def ask[Answer](
        self,
        type_: MessageType,
        payloads: Mapping[int, bytes],
        answer: MessageType,
        parse: Callable[[bytes], Answer],
        fits: Callable[[int, Answer], bool] = lambda node, answer: True,
        is_work: bool = True,
    ) -> dict[int, Answer]:
        """Put a question, its payload by node, and return each node's answer; a lost node has none.

        An answer for which `fits` is false is late (to a question put twice) and passed over. What is no work has each
        node's answer within the patience, whatever others say. Raises NodeLostError: naming the nodes that stay silent,
        or what a node could not do.
        """

        def put(nodes: Sequence[int]) -> None:
            for node in nodes:
                self._send(node, type_, payloads[node])

        nodes = [node for node in payloads if node not in self.gone]
        put(nodes)
        return self._await(nodes, answer, parse, fits, put, is_work)

    def listen[Answer](
        self, nodes: Sequence[int], answer: MessageType, parse: Callable[[bytes], Answer]
    ) -> dict[int, Answer]:
        """Wait for a message that nodes send unasked."""
        return self._await(nodes, answer, parse, lambda node, answer: True, lambda nodes: None)

    def deliver(self, node: int, frames: Sequence[bytes]) -> None:
        """Hand data frames to a node, as they came."""
        self._transport.send(node, frames)

    def send_of(self, node: int, round_: int, type_: MessageType, payload: bytes = b"") -> None:
        """Send a message of a round that is the node's alone; it begins a new count of its data."""
        self._data_bytes[node] = 0
        if payload or not self._is_in_process:
            self._send(node, type_, payload, round_)
            return
        self._seq[node] = seq = self._seq.item(node) + 1
        self._transport.send(node, [Header(WIRE_VERSION, type_, 0, 0, COORDINATOR, node, round_, seq, 0, 1, 0).pack()])

    def hear(self, timeout_s: float) -> Iterable[tuple[int, int, int, bytes]]:
        """Wait so long for what nodes say; return node, type, round and message of each.

        The result is false if nothing came. Lost nodes are reported as usual.
        """
        try:
            came = self._transport.receive(timeout_s)
        except NodeLostError as error:
            self.lose(error)
            return ()
        if not came:
            return ()
        return self._messages_in_process(came) if self._is_in_process else self._messages(came)

    def _messages_in_process(self, came: Sequence[tuple[int, bytes]]) -> Iterator[tuple[int, int, int, bytes]]:
        for node, data in came:
            if data[1] >= DATA_TYPE_MIN:
                self._put_aside(node, data)
            elif (head := Header.of(data)).type in _OF_A_ROUND and head.fragments == 1 and node not in self.gone:
                yield node, head.type, head.round, data[HEADER_BYTES : HEADER_BYTES + head.payload_bytes]
            else:
                yield from self._messages([(node, data)])

    def _messages(self, came: Sequence[tuple[int, bytes]]) -> Iterator[tuple[int, int, int, bytes]]:
        for node, frame, message in self._control(came):
            if frame.type == MessageType.HELLO:
                if not self._sessions.is_welcome(node):
                    self.lose(NodeLostError([node], "it restarted", f"node {node}"))
                continue
            yield node, frame.type, frame.round, message

    def key_of(self, node: int, type_: int) -> bytes | None:
        """Return the key of a node's frames of some type, for a transport that reads them itself."""
        return self._sessions.key_of(node, type_)

    def next_seqs(self) -> NDArray[np.uint32]:
        """Take a sequence number for every node, for messages a transport makes itself; [N], until the next call."""
        self._seq += 1
        return self._seq

    def begin_round(self, number: int) -> None:
        """Take this round's data frames from now on."""
        self.round = number
        self.data.clear()
        self.asked_twice.clear()
        self._data_bytes = [0] * len(self._data_bytes)
        self.heard = [0] * len(self.heard)

    @contextmanager
    def in_round(self, number: int) -> Iterator[None]:
        """Return to an earlier round for a while, and then discard its data frames."""
        current = self.round, self.data, self.asked_twice, self._data_bytes, self.heard
        self.data = []
        self.asked_twice = set()
        self.begin_round(number)
        try:
            yield
        finally:
            self.round, self.data, self.asked_twice, self._data_bytes, self.heard = current

    def forget_round_of(self, nodes: Set[int]) -> None:
        """Discard what some nodes have sent in this round, and count from 0."""
        self.forget_data_of(nodes)
        for node in nodes:
            self._data_bytes[node] = self.heard[node] = 0

    def forget_data_of(self, nodes: Set[int]) -> None:
        """Discard the data frames that came from some nodes."""
        self.data = [frame for frame in self.data if Header.of(frame).src not in nodes]

    def readmit(self, nodes: Sequence[int]) -> list[int]:
        """Wait for the HELLO of nodes that have restarted; return those that are not lost again."""
        self.gone.difference_update(nodes)
        self.listen([node for node in nodes if self.returned.pop(node, None) is None], MessageType.HELLO, Hello.parse)
        return [node for node in nodes if node not in self.gone]

    def refuse(self, node: int, error: NodeLostError) -> None:
        """Lose a node whose HELLO does not suit. It does not count as returned until it has restarted once more."""
        self._refused[node] = self.hellos[node]
        self.lose(error)

    def is_refused(self, node: int) -> bool:
        """Tell whether the present start of a node was refused."""
        return node in self._refused and self._refused[node] == self.hellos[node]

    def idle(self, timeout_s: float) -> None:
        """Wait for anything from the nodes while nothing is asked, to keep `gone` and `returned` up to date."""
        try:
            list(self._control(self._transport.receive(timeout_s)))  # A node that restarts unnoticed repeats its HELLO.
        except NodeLostError as error:
            self._lose_line(error)

    def _lose_line(self, error: NodeLostError) -> None:
        """Lose nodes that the transport reports as ended. An earlier HELLO of theirs can no longer be answered."""
        for node in error.nodes:
            self.returned.pop(node, None)
        self.lose(error)

    def lose(self, error: NodeLostError) -> None:
        """Go on without nodes. Raises the error if nobody wants to, RunError if none is left."""
        if self._on_lost is None:
            raise error
        new = [node for node in error.nodes if node not in self.gone]
        self.gone.update(new)
        if new:
            self._on_lost(error)
        if not self._hopeful:
            self.check_any_left(error)

    def check_any_left(self, error: NodeLostError) -> None:
        """Raise RunError if all nodes are lost."""
        if len(self.gone) == self._settings.nodes:
            raise RunError("no node is left", f"round {self.round}", f"the last one lost was {error}") from error

    def _send(self, node: int, type_: MessageType, payload: bytes, round_: int | None = None) -> None:
        settings, number = self._settings, self.round if round_ is None else round_
        frames = fragment_message(
            type_, COORDINATOR, node, number, int(self._seq[node]) + 1, payload, settings.mtu, settings.auth
        )
        self._seq[node] += len(frames)
        key = self._sessions.key_of(node, type_)
        self._transport.send(node, [pack_frame(frame, key) for frame in frames])

    def _await[Answer](
        self,
        nodes: Sequence[int],
        answer: MessageType,
        parse: Callable[[bytes], Answer],
        fits: Callable[[int, Answer], bool],
        put: Callable[[Sequence[int]], None],
        is_work: bool = True,
    ) -> dict[int, Answer]:
        waiting = set(nodes)
        answers: dict[int, Answer] = {}
        in_round = answer in _OF_A_ROUND
        began_s = self._clock_s()
        timeout_s = self._patience_for(answer).timeout_s
        work_s = self._patience.work_s if is_work and in_round else 0.0
        deadline_s, quiet_s = began_s + work_s + timeout_s, began_s + _QUIET_S
        repeats: dict[int, list[float]] = {}  # by node: when the question was put again
        has_caught_up = False
        while waiting:
            now_s = self._clock_s()
            if now_s >= quiet_s:
                self._say_waiting(answer, sorted(waiting), now_s - began_s)
                quiet_s = now_s + (now_s - began_s)
            if now_s > deadline_s + _LATE_S and not has_caught_up:
                has_caught_up, deadline_s = True, now_s + min(max(now_s - deadline_s, _CATCH_UP_S), timeout_s)
            # The clock is asked, too: noise can keep a line busy for ever.
            wait_s = min(deadline_s, quiet_s) - now_s
            try:
                came = self._transport.receive(wait_s) if deadline_s > now_s else ()
            except NodeLostError as error:
                self._lose_line(error)
                waiting -= self.gone
                continue
            for node, frame, message in self._control(came):
                if MessageType.HELLO == frame.type != answer and not self._sessions.is_welcome(node):
                    self.returned[node] = message
                    self.lose(NodeLostError([node], "it restarted", f"node {node}, round {self.round}"))
                elif MessageType.HELLO == frame.type != answer and node in waiting:  # Its WELCOME may have been lost.
                    self.welcome(node, self._welcomed_at[node])
                    put([node])
                late = in_round and frame.round != self.round
                if frame.type != answer or late or node not in waiting:
                    continue
                try:
                    parsed = parse(message)
                except MalformedError:
                    self.dropped["malformed"] += 1
                    continue
                if fits(node, parsed):
                    answers[node] = parsed
                    waiting.discard(node)
                    if is_work:
                        deadline_s = max(deadline_s, self._clock_s() + timeout_s)
            waiting -= self.gone
            is_time_to_say = quiet_s < deadline_s and self._clock_s() - now_s > wait_s / 2  # else nothing will come
            is_late = self._clock_s() > deadline_s + _LATE_S and not has_caught_up
            if waiting and not came and not is_time_to_say and not is_late:
                has_caught_up = False
                deadline_s = self._chase(answer, waiting, repeats, put, work_s, self._clock_s() >= deadline_s)
        return answers

    def _chase(
        self,
        answer: MessageType,
        waiting: set[int],
        repeats: dict[int, list[float]],
        put: Callable[[Sequence[int]], None],
        work_s: float,
        is_due: bool,
    ) -> float:
        """Ask silent nodes again, or take them out of `waiting` as lost; return when to look at the others.

        Unless the deadline `is_due`, the transport has said that nothing will come, so that all nodes are silent.
        """
        patience = self._patience_for(answer)
        now_s, timeout_s = self._clock_s(), patience.timeout_s
        deadline_s = now_s + timeout_s
        again, lost = [], []
        for node in sorted(waiting):
            heard_s = self.data_heard_s.get(node, -math.inf)
            times_s = repeats[node] = [time_s for time_s in repeats.get(node, ()) if time_s >= heard_s]
            due_s = max([heard_s, *times_s]) + timeout_s
            if is_due and due_s > now_s:
                deadline_s = min(deadline_s, due_s)
            elif len(times_s) + 1 < patience.tries:
                times_s.append(now_s)
                again.append(node)
            else:
                lost.append(node)
        if lost:
            waiting.difference_update(lost)
            self.lose(self._silence(answer, lost, work_s))
        self.asked_twice.update(again)
        put(again)
        return deadline_s

    def _patience_for(self, answer: MessageType) -> Patience:
        start_s = self._patience.start_s
        return Patience(start_s) if answer is MessageType.HELLO and start_s is not None else self._patience

    def _say_waiting(self, answer: MessageType, waiting: Sequence[int], waited_s: float) -> None:
        named = ", ".join(map(str, waiting[:_NAMED])) + (", ..." if len(waiting) > _NAMED else "")
        what = f"{answer.name} of {len(waiting)} of {self._settings.nodes} nodes"
        data_bytes = sum(self._data_bytes[node] for node in waiting) if answer is MessageType.DONE else 0
        sent = f"; they have sent {data_bytes // 1000:,} KB in this round" if data_bytes else ""
        self._say(f"waiting for {what} for {waited_s:.0f} s: node {named}{sent}")

    def _control(self, came: Sequence[tuple[int, bytes]]) -> Iterator[tuple[int, Frame, bytes]]:
        """Put data frames aside; yield the complete control messages. An ERROR is raised."""
        for node, data in came:
            if len(data) >= HEADER_BYTES and data[1] >= DATA_TYPE_MIN:
                self._put_aside(node, data)
                continue
            try:
                frame = parse_frame(data, self._sessions.key_of(node, data[1] if len(data) > 1 else 0))
            except FrameError as error:
                self.dropped[error.reason] += 1
                continue
            if frame.src != node or frame.dst != COORDINATOR:
                self.dropped["peer"] += 1
                continue
            if frame.type not in START_TYPES and not self._sessions.is_new(node, frame):
                self.dropped["replay"] += 1
                continue
            dropped = self._reassembler.dropped
            message = self._reassembler.take(frame)
            if self._reassembler.dropped > dropped:
                self.dropped["reassembly"] += self._reassembler.dropped - dropped
            if message is None or (frame.type in START_TYPES and not self._is_of_present(node, frame.type, message)):
                continue
            if frame.type == MessageType.HELLO:
                self._features[node] = frame.round
                self.hellos[node] = Hello.parse(message)
            self._heard[node] = frame.type, 0 if frame.type == MessageType.HELLO else frame.round
            if node in self.gone:
                if frame.type == MessageType.HELLO and not self.is_refused(node):
                    self.returned[node] = message
                elif frame.type == MessageType.ERROR:
                    self._note_failed_start(node, frame.round, message)
                continue
            if frame.type == MessageType.ERROR:
                self._fail(node, frame.round, message)
            yield node, frame, message

    def _is_of_present(self, node: int, type_: int, message: bytes) -> bool:
        """Whether a message that bears a nonce is of the node's present start, or of a new one."""
        try:
            if type_ == MessageType.HELLO:
                present = self._sessions.begin(node, Hello.parse(message).nonce)
            else:
                present = not self._sessions.is_of_past(node, Failure.parse(message).nonce)
        except MalformedError:
            self.dropped["malformed"] += 1
            return False
        if not present:
            self.dropped["replay"] += 1
        return present

    def _put_aside(self, node: int, data: bytes) -> None:
        """Keep a data frame by what its header says; whether it is true, its receiver checks."""
        head = Header.of(data)
        if not self._is_in_process and len(data) != head.frame_bytes:
            self.dropped["length"] += 1
        elif head.src != node or not (head.dst < self._settings.nodes or head.dst == SERVER):
            self.dropped["peer"] += 1
        elif head.round != self.round and self._settings.pace is Pace.LOCKSTEP:
            self.dropped["stale"] += 1
        elif node not in self.gone:
            self._data_bytes[node] += wire_bytes(data)
            if self._data_bytes[node] > self._flood_bytes and not self._is_in_process:  # A draft may send any size.
                what = f"it floods its connection: more than {self._flood_bytes:,} bytes of data in a round"
                self.lose(NodeLostError([node], what, f"node {node}, round {self.round}"))
                return
            self.data.append(data)
            self.heard[node] += 1
            if not self._is_in_process:
                self.data_heard_s[node] = self._clock_s()

    def _error_of(self, node: int, round_: int, failure: Failure) -> GossamerError:
        where = f"node {node}, round {round_}"
        if failure.code == _OUTSIDE_CORE:
            return RunError(failure.text, where)
        mend = self._mends.get(failure.code, "--resume continues from the last committed round")
        fault = parse_line(failure.text)
        return CoreError(failure.code, where, mend, f"{explain(fault)}; {failure.text}" if fault else failure.text)

    def _note_failed_start(self, node: int, round_: int, message: bytes) -> None:
        """Say once why a lost node cannot come back."""
        failure, hello = Failure.parse(message), self.hellos.get(node)
        if hello is not None and hello.nonce != failure.nonce and self._failed_starts.get(node) != failure.text:
            self._failed_starts[node] = failure.text
            self._say(f"a lost node cannot start again: {self._error_of(node, round_, failure)}")

    def _fail(self, node: int, round_: int, message: bytes) -> None:
        error = self._error_of(node, round_, Failure.parse(message))
        if self._on_lost is None:
            raise error
        self.lose(NodeLostError([node], error.what, error.where, error.mend))

    def _silence(self, answer: MessageType, silent: Sequence[int], work_s: float) -> NodeLostError:
        patience = self._patience_for(answer)
        waited = f"{patience.timeout_s:g} s" + (f", asked {patience.tries} times" if patience.tries > 1 else "")
        if work_s >= 1:
            waited += f", beyond {work_s:.0f} s for computing"
        heard = {node: f"{_name(type_)} of round {round_}" for node, (type_, round_) in self._heard.items()}
        last = "; ".join(f"node {node}: {heard.get(node, 'nothing, ever')}" for node in silent[:_NAMED])
        noise = ", ".join(f"{count} {reason}" for reason, count in sorted(self.dropped.items()))
        return (NoHelloError if answer is MessageType.HELLO else NodeLostError)(
            silent,
            f"no {answer.name} within {waited}; {len(silent)} of {self._settings.nodes} nodes are silent; last heard "
            f"of {last}" + ("; ..." if len(silent) > _NAMED else "") + f"; frames dropped: {noise or 'none'}",
            f"node {', '.join(map(str, silent[:_NAMED]))}, round {self.round}",
            "check the nodes' own output (last heard a HELLO: the node restarted; dropped by tag: it has a different "
            "run key; dropped by replay: the HELLO came from an earlier start); "
            "if they are only slow, raise patience_s; --resume continues from the last committed round",
        )


def _flood_bytes(settings: Settings) -> int:
    """Return more data than any policy lets a node send in a round, or a few mebibytes: above is a flood."""
    parts = settings.rules.parts if settings.rules is not None else 1
    messages = settings.nodes * max(settings.segments, settings.sends, settings.pulls, parts)
    return max(_FLOOD_BYTES_MIN, 8 * messages * 4 * settings.model.parameters)


def _name(type_: int) -> str:
    try:
        return MessageType(type_).name
    except ValueError:
        return f"message type {type_}"
