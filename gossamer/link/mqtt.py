"""Carry frames over an MQTT broker: the coordinator's end, and the gateway's, which has the nodes' lines.

A node may also be an end itself, named `node-N`: a board with a network of its own (firmware/port/esp_idf).

A message is one encrypted frame (SPEC.md 9.7) behind eight bytes, `session` and `number` (little-endian): each end
numbers what it sends on a topic. So a message that a broker gives twice is dropped, one that it lost is noticed, and
after a broker came back both ends say what they have and give again what is missing. QoS 1 alone would
lose the messages that a broker accepted before it crashed, and so would QoS 2, at a higher cost. An end keeps up to 512
messages of a node. If one cannot be recovered, the node restarts from its checkpoint.

| topic | |
|---|---|
| gossamer/RUN/node/N/in, out | frames to and from node N |
| gossamer/RUN/node/all/in, out | the same for all nodes, in batches, if the gateway was started with `--batch` |
| gossamer/RUN/ctl/END | what an end has (JSON); also encrypted notices |
| gossamer/RUN/ctl/change | a coordinator came, or leaves |
| gossamer/RUN/node/N/metrics | node N's figures after each round (JSON), for any MQTT tool |

END is `coordinator`, `gateway` or `node-N`. Messages use QoS 1, and retained ones are ignored. A new coordinator of
boards sends {"restart": true} on its ctl topic, which ends any run that they are still in. After a notice on
ctl/change, a gateway disconnects the previous coordinator's nodes, which restart.

In a batch, each frame follows its node (u16) and its length (u32), and the whole is encrypted. In what an end has,
batches count as node -1.

What an end has includes {"encrypts": true}, and a peer without it is refused. A gateway's {"notice": BASE64} is
encrypted JSON that holds what a node logs, or why it ended. A board reports a panic in the same way.

A gateway and its coordinator add their `id`, their `session`, the numbers that they have `sent`, and the nodes whose
messages have `gaps`; only those are resent. A new id shows that an end has restarted. The coordinator also says if the
run has `finished`, and {"hang_up": N} makes the gateway disconnect a lost node, which restarts.

A node with its own connection starts a new session with every HELLO until it hears from the coordinator, and accepts
any number at the start of a session. Messages to an earlier session are not retransmitted. Such a node
keeps few messages, so it asks with {"receipt": true} on its ctl topic before it runs out of places. The receipt is a
message with the number 0, which holds the session and the number of the node's newest message instead of a frame.
"""

from __future__ import annotations

import importlib.util
import json
import math
import secrets
import time
from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from itertools import groupby
from operator import itemgetter
from pathlib import Path
from typing import Any, Final

from gossamer.errors import NodeLostError, RunError
from gossamer.link.broker import LocalBroker, require_broker
from gossamer.link.dialogue import Carrier
from gossamer.link.mqtt_batch import BATCH_BYTES_MAX
from gossamer.link.mqtt_client import POLL_S
from gossamer.link.mqtt_client import Client as Client
from gossamer.link.mqtt_end import CHANGE, COORDINATOR, GATEWAY, OVERHEAD_BYTES
from gossamer.link.mqtt_end import End as End
from gossamer.place import Tell, tell_nobody
from gossamer.spec.constants import DATA_TYPE_MIN
from gossamer.util.broker import CA_FILE_VARIABLE as CA_FILE_VARIABLE
from gossamer.util.broker import PASSWORD_VARIABLE as PASSWORD_VARIABLE
from gossamer.util.broker import Address
from gossamer.util.installing import install_extra

_RECONNECT_S: Final = 20.0  # for nodes to find a broker that has returned, and to resend what it lost
_FINISH_S: Final = 5.0  # The time for a gateway to confirm that a run has finished.


class Gateway:
    """Carry frames between nodes' lines and a broker; `pump` does the work."""

    def __init__(self, carrier: Carrier, end: End, wake: Callable[[], None]) -> None:
        self.end = end
        self.carrier = carrier
        self.hang_up: Callable[[int], None] = lambda node: None  # Disconnects a node at the coordinator's request.
        self.linger_s = 0.0  # How long a batch with a node's answer may wait for those of the other nodes.
        self._working: set[int] = set()
        self._flush_at_s = math.inf
        self._wake = wake
        self._unwanted: list[int] = []
        end.client.on_arrival = wake
        end.on_hang_up = self._unwanted.append

    def pump(self, timeout_s: float) -> None:
        """Carry what there is, waiting so long for the first; a node that ended is told to the other end."""
        for node, of_node in groupby(self.end.receive(0.0), itemgetter(0)):
            self.carrier.send(node, [frame for _, frame in of_node])
            self._working.add(node)
        if self._unwanted:
            self.hang_up(self._unwanted.pop())
            self._wake()  # Further messages may wait behind that request.
        try:
            came = self.carrier.receive(min(timeout_s, self._flush_at_s - time.monotonic()))
        except NodeLostError as error:
            for node in error.nodes:
                self._working.discard(node)
                self.end.tell_lost(node, error.what)
            return
        for node, frame in came:
            self.end.send(node, [frame])
            if frame[1:2] < bytes([DATA_TYPE_MIN]):  # A node ends its data with a control frame.
                self._working.discard(node)
                self._flush_at_s = min(self._flush_at_s, time.monotonic() + self.linger_s)
        if not came or not self._working or time.monotonic() >= self._flush_at_s:
            self._flush_at_s = math.inf
            self.end.flush()


class MqttCarrier:
    """Be the coordinator's end of a broker (`gossamer.link.Carrier`), with the gateway in this process, or elsewhere.

    `tell` hears when the broker goes and returns; `revive` is called meanwhile, for one that can be started anew.
    """

    def __init__(
        self,
        client: Client,
        nodes: int,
        key: bytes,
        gateway: Gateway | None,
        tell: Tell = tell_nobody,
        revive: Callable[[], None] = lambda: None,
    ) -> None:
        self.other_keys: list[str] = []  # The peers whose messages cannot be decrypted.
        self._end = End(client, "in", nodes, key, self._note_lost)
        self._end.on_other_key = self._note_other_key
        self._gateway = gateway
        self._tell = tell
        self._revive = revive
        self._told_away = False
        self._ended: deque[NodeLostError] = deque()
        self._nodes = nodes
        self._heard: set[int] = set()
        self._closed: set[int] = set()  # Nodes whose end a gateway has told.
        if gateway is not None:
            self._end.has_heard_gateway = True
            client.on_arrival = gateway.end.client.on_arrival

    @property
    def has_gateway(self) -> bool:
        """Tell whether a gateway has answered."""
        return self._end.has_heard_gateway

    def send(self, node: int, frames: Sequence[bytes]) -> None:
        """Give frames to the broker."""
        self._closed.discard(node)
        self._end.send(node, frames)

    def receive(self, timeout_s: float) -> Sequence[tuple[int, bytes]]:
        """Return frames that came. Raises NodeLostError: a node ended; RunError: the broker stays away."""
        deadline_s = time.monotonic() + timeout_s
        self._end.flush()
        while True:
            if came := self._take(0.0):
                return came
            self._watch_broker()
            if self._ended:
                raise self._ended.popleft()
            if self._told_away and timeout_s > 0:  # No node is to blame, and the client gives up by itself.
                deadline_s = max(deadline_s, time.monotonic() + _RECONNECT_S)
            left_s = min(POLL_S, deadline_s - time.monotonic())
            if left_s <= 0:
                return ()
            if self._gateway is not None:
                self._gateway.pump(left_s)
            elif came := self._take(left_s):
                return came

    def _take(self, timeout_s: float) -> list[tuple[int, bytes]]:
        """Return the frames that came before the next loss. A later one may be the HELLO of the same node."""
        if self._ended:
            return []
        came = self._end.receive(timeout_s)
        self._heard.update(node for node, _ in came)
        if self._ended and self._end.watches_gateway:  # A node that was never heard is still awaited.
            self._ended = deque(error for error in self._ended if self._heard.issuperset(error.nodes))
        return came

    def hear_out(self, timeout_s: float) -> None:
        """Wait until the nodes have all that was sent, and listen to them until they end."""
        deadline_s = time.monotonic() + timeout_s
        self._end.flush()
        if self._gateway is None:
            with suppress(RunError):  # The run is complete, and only the last lines of its logs are at stake.
                while self._end.has_heard_gateway and len(self._closed) < self._nodes and time.monotonic() < deadline_s:
                    self._end.receive(POLL_S)
            return
        while not self._gateway.end.has_all(self._end) and time.monotonic() < deadline_s:
            self._gateway.pump(0.05)
        self._gateway.carrier.hear_out(max(0.0, deadline_s - time.monotonic()))

    def publish_metrics(self, rows: Sequence[Mapping[str, Any]], number: int) -> None:
        """Show a round's rows to whoever listens."""
        for row in rows:
            finite = {key: value for key, value in row.items() if value == value}  # JSON has no NaN
            finite.pop("tensor_crcs", None)  # The CRC of a tensor with one value gives that value away.
            self._end.client.publish(f"node/{row['node']}/metrics", json.dumps({"round": number, **finite}).encode())

    def watch_gateway(self) -> None:
        """Make `receive` raise RunError once a gateway in another process has stopped answering."""
        self._end.watches_gateway = True

    def keep_logs(self, keep: Callable[[int, str], None]) -> None:
        """Call a function with the lines of a node's log that a board or a gateway in another process sends."""
        self._end.on_log = keep

    def announce(self) -> None:
        """Tell gateways that a coordinator comes or goes: nodes that were with one start again, for the next."""
        self._end.flush()
        self._end.client.publish(f"ctl/{CHANGE}", b"{}")

    def hang_up(self, node: int) -> None:
        """Let a gateway in another process disconnect a node, which then restarts."""
        self._end.tell_hang_up(node)

    def restart_boards(self) -> None:
        """Restart the boards that are in a run. Access lists let them read only the coordinator's own topic."""
        self._end.tell_restart()

    def _note_other_key(self, who: str) -> None:
        self.other_keys.append(who)
        self._tell("progress", why=f"the messages of {who} cannot be decrypted: it has a different run key")

    def _note_lost(self, node: int, why: str) -> None:
        self._closed.add(node)
        self._end.on_log(node, f"gateway: {why}" if self._end.watches_gateway else why)
        self._ended.append(NodeLostError([node], why, mend="--resume continues from the last committed round"))

    def _watch_broker(self) -> None:
        away = self._end.client.away_since_s is not None
        if away != self._told_away:
            self._told_away = away
            self._tell("broker lost" if away else "broker returned", why=str(self._end.client.address))
        if away:
            self._revive()


@contextmanager
def open_gateway(
    address: Address,
    run: str,
    key: bytes,
    carrier: Carrier,
    ring: Callable[[], None],
    nodes: int,
    mtu: int,
    wait_s: float = 0.0,
    *,
    batches: bool = False,
) -> Iterator[Gateway]:
    """Connect nodes' lines to a broker; `ring` ends the carrier's `receive` at once. Raises RunError."""
    content_bytes = BATCH_BYTES_MAX if batches else mtu
    client = Client(address, run, GATEWAY, probe_bytes=content_bytes + OVERHEAD_BYTES, wait_s=wait_s)
    try:
        end = End(client, "out", nodes, key)
        end.batches = batches
        end.greet()
        yield Gateway(carrier, end, ring)
    finally:
        client.close()


@contextmanager
def open_carrier(
    address: Address,
    run: str,
    key: bytes,
    nodes: int,
    mtu: int,
    tell: Tell = tell_nobody,
    gateway: Gateway | None = None,
    revive: Callable[[], None] = lambda: None,
) -> Iterator[MqttCarrier]:
    """Connect the coordinator to a broker. Raises RunError."""
    client = Client(address, run, COORDINATOR, probe_bytes=mtu + OVERHEAD_BYTES)
    try:
        yield MqttCarrier(client, nodes, key, gateway, tell, revive)
    finally:
        client.close()


@contextmanager
def through_broker(
    broker: str,
    key: bytes,
    carrier: Carrier,
    ring: Callable[[], None],
    nodes: int,
    mtu: int,
    log: Path,
    tell: Tell = tell_nobody,
) -> Iterator[MqttCarrier]:
    """Lead a carrier of this process through a broker: `auto`, which starts one (its words go to `log`), or an address.

    Raises RunError.
    """
    with ExitStack() as stack:
        local = stack.enter_context(LocalBroker(log)) if broker == "auto" else None
        address = Address.parse(broker) if local is None else local.address
        if local is not None:
            tell("broker", why=str(address))  # where people can watch
        run = secrets.token_hex(4)
        gateway = stack.enter_context(open_gateway(address, run, key, carrier, ring, nodes, mtu))
        revive = (lambda: None) if local is None else local.revive
        yield stack.enter_context(open_carrier(address, run, key, nodes, mtu, tell, gateway, revive))


def announce_finished(address: Address, run: str, key: bytes) -> None:
    """Tell a run's gateway, if it can be reached, that no further coordinator will come."""
    with suppress(RunError), closing(Client(address, run, COORDINATOR, probe_bytes=None, wait_s=_FINISH_S)) as client:
        end = End(client, "in", 0, key)
        end.watches_gateway = end.is_finished = True
        deadline_s = time.monotonic() + _FINISH_S
        end.greet()  # A gateway that connects later greets too, and gets the same as an answer.
        while not end.has_heard_gateway and time.monotonic() < deadline_s:
            end.receive(POLL_S)


def require_client(broker: str) -> None:
    """Raise RunError where nothing is installed to speak to a broker with."""
    if importlib.util.find_spec("paho") is None:
        raise RunError("paho-mqtt is not installed", f"broker = {broker}", install_extra("emu"))


def check_broker(broker: str, mtu: int, wait_s: float = 0.0) -> None:
    """See whether a broker can be had. Raises RunError, which says what is wrong."""
    if broker != "none":
        require_client(broker)
    if broker == "auto":
        require_broker()
    elif broker != "none":
        check_address(Address.parse(broker), mtu, wait_s)


def check_address(address: Address, mtu: int, wait_s: float = 0.0) -> None:
    """Raise RunError unless the broker at an address accepts this client, and carries frames of `mtu` bytes."""
    Client(address, secrets.token_hex(4), "check", probe_bytes=mtu + OVERHEAD_BYTES, wait_s=wait_s).close()
