"""Take the lines of nodes that run on other machines, and lead them to an MQTT broker."""

from __future__ import annotations

import contextlib
import os
import queue
import socket
import threading
from collections.abc import Callable, Sequence
from functools import partial
from itertools import dropwhile
from pathlib import Path
from typing import Final, NamedTuple

from gossamer.errors import RunError
from gossamer.link import Carrier
from gossamer.link.cipher import LinkCipher
from gossamer.link.delayed import DelayedCarrier
from gossamer.link.lines import Line, Lines, NodeLog
from gossamer.link.mqtt import Gateway, open_gateway
from gossamer.link.mqtt_end import FramesLostError
from gossamer.link.processes import allow_files
from gossamer.network.shaping import LinkModel
from gossamer.spec.constants import COORDINATOR, MessageType
from gossamer.spec.errors import FrameError
from gossamer.spec.plan import Plan
from gossamer.spec.wire import CobsStream, parse_frame
from gossamer.twin_emu.clusters.encrypted_line import MARK, EncryptedLine, UndecryptableError
from gossamer.util.broker import Address

BROKER_WAIT_S: Final = 60.0  # parts of a cluster start in any order
FINISHED: Final = b"\0\xffthe run has finished\0"  # A gateway's only words to a node that is no longer needed.
_STRANGERS_MAX: Final = 256  # connections that have not said who they are
_INTRODUCTION_S: Final = 60.0  # in which they do
_READ_BYTES: Final = 1 << 16
_PUMP_S: Final = 1.0
_LINGER_S: Final = 0.2  # In lockstep, the coordinator has no use for an answer before it has all.


class Guest(NamedTuple):
    """Hold a connection whose node is known, and the frames that it said so far. An unencrypted line is None."""

    node: int
    line: EncryptedLine | None
    frames: list[bytes]


class Door:
    """Listen for nodes; each is known by its HELLO or ERROR, which only a holder of the run key can encrypt.

    `told` hears once of a node with another key. Raises RunError: the port is in use, or not ours to take.
    """

    def __init__(
        self,
        host: str,
        port: int,
        mtu: int,
        nodes: int,
        key: bytes,
        ring: Callable[[], None],
        told: Callable[[str], None] = print,
        *,
        auth: bool = True,
    ) -> None:
        family = socket.AF_INET6 if ":" in host else socket.AF_INET
        takes_both = host == "::" and socket.has_dualstack_ipv6()
        try:
            self._listener = socket.create_server(
                (host, port), family=family, backlog=_STRANGERS_MAX, dualstack_ipv6=takes_both
            )
        except OSError as error:
            mend = "choose another --listen HOST:PORT"
            why = os.strerror(error.errno) if error.errno and error.errno > 0 else error.strerror
            what = f"cannot listen there: {why}"
            raise RunError(what, _host_and_port(host, port), mend) from error
        self.port: int = self._listener.getsockname()[1]
        self.refused = 0  # connections that were no nodes of ours
        self.guests: queue.SimpleQueue[Guest] = queue.SimpleQueue()
        self.ring = ring
        self._mtu = mtu
        self._nodes = nodes
        self._tag_key = key if auth else None
        self._cipher = LinkCipher(key)
        self._told = told
        self._has_told_other_key = False
        self._strangers = threading.Semaphore(_STRANGERS_MAX)
        threading.Thread(target=self._listen, daemon=True).start()

    def close(self) -> None:
        """Take no more."""
        with contextlib.suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()

    def _listen(self) -> None:
        while True:
            try:
                stranger, _ = self._listener.accept()
            except OSError:
                return
            if self._strangers.acquire(blocking=False):
                threading.Thread(target=self._meet, args=(stranger,), daemon=True).start()
            else:
                self.refused += 1
                stranger.close()

    def _meet(self, stranger: socket.socket) -> None:
        """Wait for a HELLO or an ERROR; hang up on who says anything else for too long."""
        stranger.settimeout(_INTRODUCTION_S)
        guest = None
        try:
            stranger.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            stranger.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
            guest = self._identify(stranger)
        except UndecryptableError:
            if not self._has_told_other_key:
                self._has_told_other_key = True
                self._told("a node was turned away: it has a different run key, so its data cannot be decrypted")
        except OSError:
            pass
        finally:
            self._strangers.release()
        if guest is not None:
            self.guests.put(guest)
            self.ring()
        if guest is None or guest.line is None:
            self.refused += 1
            stranger.close()

    def _identify(self, stranger: socket.socket) -> Guest | None:
        """Read up to a node's first frame. An unencrypted line is read too, so that its node can be named."""
        is_encrypted = stranger.recv(1, socket.MSG_PEEK) == bytes([MARK])
        line = EncryptedLine(stranger, self._cipher) if is_encrypted else None
        stream = CobsStream(self._mtu)
        while True:
            with contextlib.suppress(BlockingIOError):  # A record is incomplete.
                if not (data := (line or stranger).recv(_READ_BYTES)):
                    return None
                frames = stream.feed(data)
                for number, frame in enumerate(frames):
                    if (node := self._hello(frame)) is not None:
                        return Guest(node, line, frames[number:])

    def _hello(self, data: bytes) -> int | None:
        try:
            frame = parse_frame(data, self._tag_key)
        except FrameError:
            return None
        is_first = frame.type in (MessageType.HELLO, MessageType.ERROR)  # A node that cannot start only says why.
        told = is_first and frame.dst == COORDINATOR and frame.src < self._nodes
        return frame.src if told else None


class Elsewhere:
    """Be the body of a node on another machine (`gossamer.link.lines.Body`): nothing can be done to it from here."""

    pid = 0

    def ending(self) -> str | None:
        """Return None: all there is to see is that its line closed."""
        return None

    def end(self) -> None:
        """Do nothing: it sees that its line is closed."""

    def wait(self, deadline_s: float) -> None:
        """Do nothing."""

    def kill(self) -> None:
        """Do nothing."""

    def pause(self) -> None:
        """Do nothing."""

    def resume(self) -> None:
        """Do nothing."""


class _RemoteLines(Lines):
    """Lines that nodes replace by themselves. Until its WELCOME, what comes for a new line was meant for the old."""

    def __init__(self) -> None:
        super().__init__()
        self._unwelcomed: set[int] = set()

    def add(self, line: Line) -> None:
        super().add(line)
        self._unwelcomed.add(line.node)

    def send(self, node: int, frames: Sequence[bytes]) -> None:
        if node in self._unwelcomed:
            frames = list(dropwhile(lambda frame: frame[1:2] != bytes([MessageType.WELCOME]), frames))
        if frames:
            self._unwelcomed.discard(node)
            super().send(node, frames)

    def hang_up(self, node: int) -> None:
        """Disconnect a node, unless it has restarted already."""
        if node not in self._unwelcomed:
            self.cut(node)


def serve(
    listen: tuple[str, int],
    broker: Address,
    run: str,
    key: bytes,
    plan: Plan,
    mtu: int,
    shaped: bool,
    logs: Path,
    until: Callable[[], bool] = lambda: False,
    told: Callable[[str], None] = print,
    *,
    auth: bool = True,
    batches: bool = False,
    once: bool = False,
    is_lockstep: bool = False,
    is_outdated: Callable[[], bool] = lambda: False,
) -> None:
    """Carry frames between nodes that connect and a broker, `until` says enough. Raises RunError.

    When a coordinator leaves, or another takes its place, all nodes are hung up on: they come again for the next one.
    With `once`, they are sent away when the run has finished. For `batches`, see `gossamer.link.mqtt`.
    It also returns if the experiment `is_outdated` while no run goes on.
    """
    logs.mkdir(parents=True, exist_ok=True)
    allow_files(plan.nodes + _STRANGERS_MAX)
    door: Door | None = None
    with contextlib.ExitStack() as whole:
        while not until():
            lines = _RemoteLines()
            ring = lines.waker()
            carrier: Carrier = DelayedCarrier(lines, LinkModel(plan)) if shaped else lines
            # If messages cannot be resent, such as old HELLOs, the coordinator takes this for a restarted gateway.
            with contextlib.suppress(FramesLostError), contextlib.ExitStack() as stack:
                stack.callback(lines.stop, 0.0)
                opened = open_gateway(broker, run, key, carrier, ring, plan.nodes, mtu, BROKER_WAIT_S, batches=batches)
                gateway = stack.enter_context(opened)
                gateway.hang_up = lines.hang_up
                gateway.linger_s = _LINGER_S if is_lockstep else 0.0
                if door is None:
                    door = Door(*listen, mtu, plan.nodes, key, ring, told, auth=auth)
                    whole.callback(door.close)
                    told(f"nodes connect to {_host_and_port(listen[0], door.port)}; run {run} at {broker}")
                door.ring = ring
                while not until() and not gateway.end.is_over:
                    if not gateway.end.has_heard_frames and is_outdated():
                        return
                    if once and gateway.end.is_finished:
                        _send_away(door, lines)
                    else:
                        _let_in(door, lines, gateway, mtu, logs, told)
                    gateway.pump(_PUMP_S)


def _let_in(door: Door, lines: Lines, gateway: Gateway, mtu: int, logs: Path, told: Callable[[str], None]) -> None:
    while not door.guests.empty():
        guest = door.guests.get()
        if guest.line is None:
            gateway.end.tell_unencrypted(guest.node)
            told(f"node {guest.node} was turned away: it does not encrypt; install this version of Gossamer there")
            continue
        lines.cut(guest.node)  # a node that comes again has left its old line
        log = NodeLog.of(logs, guest.node)
        log.on_words = partial(gateway.end.tell_log, guest.node)
        lines.add(Line(guest.node, guest.line, Elsewhere(), log, mtu))
        gateway.end.send(guest.node, guest.frames)
        gateway.end.flush()
        told(f"node {guest.node} is here")


def _send_away(door: Door, lines: Lines) -> None:
    """Tell nodes that connect that the run has finished, and make the others connect again."""
    for line in lines:
        lines.cut(line.node)
    while not door.guests.empty():
        if (connection := door.guests.get().line) is not None:
            with contextlib.closing(connection), contextlib.suppress(OSError):
                connection.sendall(FINISHED)


def _host_and_port(host: str, port: int) -> str:
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
