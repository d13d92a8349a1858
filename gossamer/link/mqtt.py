"""Carry frames over an MQTT broker: the coordinator's end, and the gateway's, which has the nodes' lines.

A node may also be an end itself, named `node-N`: a board with a network of its own (firmware/port/esp_idf).

A message is one frame behind eight bytes, `session` and `number` (little-endian): each end numbers what it sends on a
topic. So a message that a broker gives twice is dropped, one that it lost is noticed, and after a broker came back
both ends say what they have and give again what is missing.

| topic | |
|---|---|
| gossamer/RUN/node/N/in, out | frames to and from node N |
| gossamer/RUN/ctl/END | what an end has (JSON); from the gateway also what a node logs, and why it ended |
| gossamer/RUN/ctl/change | a coordinator came, or leaves |
| gossamer/RUN/node/N/metrics | node N's figures after each round (JSON), for any MQTT tool |

END is `coordinator`, `gateway` or `node-N`. Messages use QoS 1, and retained ones are ignored. A new coordinator of
boards sends {"restart": true} on its ctl topic, which ends any run that they are still in. After a notice on
ctl/change, a gateway disconnects the previous coordinator's nodes, which restart.

A node with its own connection starts a new session with every HELLO until it hears from the coordinator, and accepts
any number at the start of a session. Messages to an earlier session are not retransmitted. Such a node
keeps few messages, so it asks with {"receipt": true} on its ctl topic before it runs out of places. The receipt is a
message with the number 0, which holds the session and the number of the node's newest message instead of a frame.
"""

from __future__ import annotations

import importlib.util
import json
import os
import queue
import secrets
import socket
import ssl
import struct
import time
from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any, Final, Literal

from gossamer._util.broker import CA_FILE_VARIABLE, PASSWORD_VARIABLE, Address
from gossamer.errors import NodeLostError, RunError
from gossamer.link.broker import LocalBroker, require_broker
from gossamer.link.dialogue import Carrier
from gossamer.place import Tell, tell_nobody

_ENVELOPE: Final = struct.Struct("<II")  # session, number
_QOS: Final = 1
_KEPT: Final = 512  # messages a topic, to give again
_CONNECT_S: Final = 15.0
_KEEPALIVE_S: Final = 20
_LAST_WORDS_S: Final = 5.0
_PROBE_S: Final = 10.0
_BROKER_PATIENCE_S: Final = 120.0  # with one that is away
_RECONNECT_S: Final = 20.0  # for nodes to find a broker that has returned, and to resend what it lost
_GATEWAY_PATIENCE_S: Final = 60.0  # A gateway answers at once, however busy its nodes are.
_GATEWAY: Final = "gateway"  # The name of its end.
_POLL_S: Final = 0.5
_RETAINED_PAUSE_S: Final = 1.0
_CHANGE: Final = "change"  # below ctl/, where ends have their names
_QUIET_S: Final = 2.0  # without a frame, until ends compare what they have; then twice as long, and so on
_QUIET_MOST_S: Final = 60.0
_REACH_MEND: Final = (
    "start it, or name another; a Mosquitto without a `listener` in its file accepts only local clients"
)
_OTHER_HOST: Final = (62, 64)  # OpenSSL's X509_V_ERR_HOSTNAME_MISMATCH and X509_V_ERR_IP_ADDRESS_MISMATCH
_ACL_MEND: Final = "its ACL must allow these topics"


class Client:
    """Hold one connection to a broker, which is made again whenever it breaks.

    What goes wrong in paho's thread is raised here, by `take`. Raises RunError: no connection, refused, or the broker
    does not give back messages of `probe_bytes` on our topics. `wait_s` is for a broker that is about to start.
    A `standing` client is for what outlasts it: it takes retained messages, and waits for ever for a lost broker.
    """

    def __init__(
        self,
        address: Address,
        run: str,
        end: str,
        *,
        probe_bytes: int | None,
        wait_s: float = 0.0,
        standing: bool = False,
    ) -> None:
        from paho.mqtt import client as mqtt
        from paho.mqtt.enums import CallbackAPIVersion

        self.address = address
        self.prefix = f"gossamer/{run}"
        self.name = end
        self._standing = standing
        self._matches = mqtt.topic_matches_sub
        self.connections = 0
        self.away_since_s: float | None = None
        self.on_arrival: Callable[[], None] = lambda: None
        self._inbox: queue.SimpleQueue[tuple[str, bytes] | Exception] = queue.SimpleQueue()
        self._topics: list[str] = []
        self._granted: dict[int | None, bool] = {}  # by the subscription's message
        self._last: Any = None
        self._refused: str | None = None
        # Brokers need not take more than 23 letters and digits (MQTT 3.1.1, 3.1.3.1).
        name = f"gs{''.join(filter(str.isalnum, end))[:11]}{secrets.token_hex(5)}"
        self._mqtt = client = mqtt.Client(CallbackAPIVersion.VERSION2, client_id=name, protocol=mqtt.MQTTv311)
        client.on_socket_open = _send_without_delay
        client.on_connect = self._connected
        client.on_disconnect = self._disconnected
        client.on_subscribe = self._subscribed
        client.on_message = self._arrived
        client.reconnect_delay_set(1, 2)
        client.max_inflight_messages_set(1000)
        self._secure()
        self._connect(wait_s)
        try:
            if probe_bytes is not None:
                self._probe(probe_bytes)
        except BaseException:
            self.close()
            raise

    def subscribe(self, topic: str) -> None:
        """Listen to a topic below the run's, now and after every reconnection.

        What anybody sends there once this returns is heard. Raises RunError: the broker refuses, or says nothing.
        """
        self._subscribe(f"{self.prefix}/{topic}")

    def _subscribe(self, topic: str) -> None:
        self._topics.append(topic)
        connections = self.connections
        _, asked = self._mqtt.subscribe(self._topics[-1], _QOS)
        end_s = time.monotonic() + _CONNECT_S
        while (granted := self._granted.get(asked)) is None and time.monotonic() < end_s:
            if self.connections != connections:  # all topics are asked for anew then
                return
            time.sleep(0.001)
        if not granted:
            what = "the broker refuses" if granted is False else "the broker does not answer"
            raise RunError(f"{what} the subscription to {self._topics[-1]}", str(self.address), _ACL_MEND)

    def publish(self, topic: str, payload: bytes) -> None:
        """Send a message on a topic below the run's; it waits while the broker is away."""
        self._last = self._mqtt.publish(f"{self.prefix}/{topic}", payload, _QOS)

    def leave(self, topic: str, payload: bytes) -> None:
        """Leave a retained message on a topic, named whole. Raises RunError: the broker does not give it back."""
        self._subscribe(topic)
        self._mqtt.publish(topic, payload, _QOS, retain=True)
        end_s = time.monotonic() + _PROBE_S
        while self.take(_POLL_S) != (topic.removeprefix(f"{self.prefix}/"), payload):
            if time.monotonic() > end_s:
                raise RunError(f"the broker does not accept messages on {topic}", str(self.address), _ACL_MEND)

    def retained(self, topic: str) -> dict[str, bytes]:
        """Return the retained messages that a whole topic filter matches, by their whole topics. Raises RunError.

        MQTT does not mark the last one, so this waits for a pause. The client must be `standing`.
        """
        self._subscribe(topic)
        found: dict[str, bytes] = {}
        end_s = time.monotonic() + _RETAINED_PAUSE_S
        while (message := self.take(end_s - time.monotonic())) is not None:
            for whole in (message[0], f"{self.prefix}/{message[0]}"):
                if self._matches(topic, whole):
                    end_s = end_s if whole in found else time.monotonic() + _RETAINED_PAUSE_S
                    found[whole] = message[1]
        self._mqtt.unsubscribe(self._topics.pop())
        return {whole: payload for whole, payload in found.items() if payload}  # an empty one clears its topic

    def take(self, timeout_s: float) -> tuple[str, bytes] | None:
        """Return the next message, its topic below the run's. Raises RunError: the broker stays away."""
        try:
            item = self._inbox.get(timeout=timeout_s) if timeout_s > 0 else self._inbox.get_nowait()
        except queue.Empty:
            self._check()
            return None
        if isinstance(item, Exception):
            raise RunError(f"what the broker sent could not be read: {item}", str(self.address)) from item
        return item

    def close(self) -> None:
        """Hang up, when the broker has what was sent, or is not there to have it."""
        if self._last is not None and self.away_since_s is None:
            with suppress(ValueError, RuntimeError):
                self._last.wait_for_publish(_LAST_WORDS_S)
        self._mqtt.on_disconnect = None
        self._mqtt.disconnect()
        self._mqtt.loop_stop()

    def _secure(self) -> None:
        if self.address.user is not None:
            self._mqtt.username_pw_set(self.address.user, self.address.password)
        if self.address.tls:
            try:
                self._mqtt.tls_set(ca_certs=os.environ.get(CA_FILE_VARIABLE))
            except (OSError, ValueError) as error:
                what = f"the certificates cannot be read: {error}"
                raise RunError(what, CA_FILE_VARIABLE, "name a PEM file") from error

    def _connect(self, wait_s: float) -> None:
        where, mend = str(self.address), _REACH_MEND
        end_s = time.monotonic() + wait_s
        while True:
            try:
                self._mqtt.connect(self.address.host, self.address.port, _KEEPALIVE_S)
                break
            except ssl.SSLCertVerificationError as error:
                raise _untrusted(error, where) from error
            except OSError as error:
                if time.monotonic() > end_s:
                    raise RunError(f"the broker cannot be reached: {error}", where, mend) from error
                time.sleep(_POLL_S)
        self._mqtt.loop_start()
        end_s = time.monotonic() + _CONNECT_S
        is_plain = not self.address.tls
        while not self.connections and self._refused is None and time.monotonic() < end_s:
            if is_plain and self.away_since_s is not None:  # It hung up without an answer.
                is_plain = False
                if _speaks_tls(self.address):
                    self.close()
                    raise RunError("the broker expects TLS on this port", where, "begin its address with mqtts://")
            time.sleep(0.01)
        if not self.connections:
            self.close()
            if self._refused:
                mend = f"check the user in the broker's address and the password in {PASSWORD_VARIABLE}"
            raise RunError(f"the broker refuses the connection: {self._refused or 'it does not answer'}", where, mend)

    def _probe(self, len_bytes: int) -> None:
        """Send ourselves the largest message there will be. Raises RunError: it does not come."""
        topic = f"ctl/probe-{secrets.token_hex(4)}"
        self.subscribe(topic)
        self.publish(topic, bytes(len_bytes))
        end_s = time.monotonic() + _PROBE_S
        while time.monotonic() < end_s:
            message = self.take(0.1)
            if message is not None and message[0] == topic:
                self._mqtt.unsubscribe(self._topics.pop())
                return
        raise RunError(
            f"the broker does not deliver messages of {len_bytes} bytes on {self.prefix}/#",
            str(self.address),
            f"raise its message_size_limit and max_packet_size or lower link.mtu_bytes; {_ACL_MEND}",
        )

    def _check(self) -> None:
        since_s = self.away_since_s
        if not self._standing and since_s is not None and time.monotonic() - since_s > _BROKER_PATIENCE_S:
            what = f"the broker has been unreachable for {_BROKER_PATIENCE_S:g} s"
            raise RunError(what, str(self.address), "--resume continues from the last committed round")

    # --- called in paho's thread --------------------------------------------------------------------------------------

    def _connected(self, client: Any, userdata: Any, flags: Any, reason: Any, properties: Any) -> None:
        if reason.is_failure:
            self._refused = str(reason)
            return
        for topic in self._topics:
            client.subscribe(topic, _QOS)
        self.connections += 1
        self.away_since_s = None
        self.on_arrival()

    def _disconnected(self, client: Any, userdata: Any, flags: Any, reason: Any, properties: Any) -> None:
        if self.away_since_s is None:
            self.away_since_s = time.monotonic()
        self.on_arrival()

    def _subscribed(self, client: Any, userdata: Any, asked: int, reasons: Any, properties: Any) -> None:
        self._granted[asked] = not any(reason.is_failure for reason in reasons)

    def _arrived(self, client: Any, userdata: Any, message: Any) -> None:
        try:
            if self._standing or not message.retain:  # what somebody left there before this run is none of it
                self._inbox.put((message.topic.removeprefix(f"{self.prefix}/"), bytes(message.payload)))
        except Exception as error:  # an exception would end paho's thread, silently
            self._inbox.put(error)
        self.on_arrival()


def _untrusted(error: ssl.SSLCertVerificationError, where: str) -> RunError:
    """Explain why a broker's certificate was refused."""
    what = f"the broker's certificate is not trusted: {error.verify_message}"
    if error.verify_code in _OTHER_HOST:
        return RunError(what, where, "use the name or address that the certificate was made for")
    if ca_file := os.environ.get(CA_FILE_VARIABLE):
        return RunError(what, where, f"check that it is valid, and signed by {ca_file} ({CA_FILE_VARIABLE})")
    return RunError(what, where, f"set {CA_FILE_VARIABLE} to the PEM file of the authority that signed it")


def _speaks_tls(address: Address) -> bool:
    """Tell whether a port answers a TLS handshake with a certificate. Nothing else is sent."""
    try:
        with socket.create_connection((address.host, address.port), _PROBE_S) as connection:
            ssl.create_default_context().wrap_socket(connection, server_hostname=address.host).close()
    except OSError as error:
        return isinstance(error, ssl.SSLCertVerificationError)
    return True


def _send_without_delay(client: Any, userdata: Any, connection: Any) -> None:
    """Turn off Nagle's algorithm, which holds a frame back for 40 ms after the acknowledgement of the last answer."""
    with suppress(OSError):
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)


class End:
    """Send frames one way and receive them the other; hide what brokers do to messages.

    `lost` is called with what the other end tells of a node that ended, and `on_log` with a node's words for people.
    """

    def __init__(
        self, client: Client, sends: Literal["in", "out"], nodes: int, lost: Callable[[int, str], None] | None = None
    ) -> None:
        self.client = client
        self.dropped = 0  # messages that were none of ours
        self.is_over = False  # the other end, with which there were words, is another one now, or gone
        self.watches_gateway = False  # Whether a gateway that stops answering is an error.
        self.on_log: Callable[[int, str], None] = lambda node, text: None
        self.has_heard_gateway = False
        self._asked_s: float | None = None  # The time of the oldest question after which nothing has come.
        self._sends, self._hears = sends, "out" if sends == "in" else "in"
        self._nodes = nodes
        self._lost = lost
        self._session = secrets.randbits(32)
        self._sent: dict[int, int] = {}
        self._kept: dict[int, deque[tuple[int, bytes]]] = {}
        self._got: dict[int, tuple[int, int]] = {}  # by node: session and number of the newest
        self._newest: dict[tuple[int, int], int] = {}  # by node and session: number of the newest
        self._before: dict[tuple[int, int], int] = {}  # the same: number of the newest sent before it began
        self._missing: set[int] = set()
        self._connections = client.connections
        self._quiet_since_s, self._quiet_s = time.monotonic(), _QUIET_S
        client.subscribe(f"node/+/{self._hears}")
        client.subscribe("ctl/+")

    def send(self, node: int, frames: Sequence[bytes]) -> None:
        """Send frames of, or to, a node."""
        kept = self._kept.setdefault(node, deque(maxlen=_KEPT))
        for frame in frames:
            self._sent[node] = number = self._sent.get(node, 0) + 1
            payload = _ENVELOPE.pack(self._session, number) + frame
            kept.append((number, payload))
            self.client.publish(f"node/{node}/{self._sends}", payload)

    def tell_lost(self, node: int, why: str) -> None:
        """Tell the other end that a node ended."""
        self._tell({"lost": node, "why": why})

    def tell_log(self, node: int, text: str) -> None:
        """Give the other end some lines of a node's log."""
        self._tell({"log": node, "text": text})

    def receive(self, timeout_s: float) -> list[tuple[int, bytes]]:
        """Return frames that came, in order, each with its node; waits so long for the first. Raises RunError."""
        came: list[tuple[int, bytes]] = []
        is_first = not self._got
        while (message := self.client.take(0.0 if came else timeout_s)) is not None:
            came += self._read(*message)
            timeout_s = 0.0
        if came:
            self._quiet_since_s, self._quiet_s = time.monotonic(), _QUIET_S
            self._asked_s = None
            if is_first and self.watches_gateway:  # The answer tells whether these nodes are behind a gateway.
                self._say_what_we_have(ask=True)
        if self.client.connections != self._connections:  # what a broker held when it went is gone
            self._connections = self.client.connections
            self._say_what_we_have(ask=True)
        elif time.monotonic() - self._quiet_since_s > self._quiet_s and self.client.away_since_s is None:
            # A broker whose queue is full drops silently, and behind the last frame no gap shows.
            self._quiet_since_s, self._quiet_s = time.monotonic(), min(2 * self._quiet_s, _QUIET_MOST_S)
            self._say_what_we_have(ask=True)
        if self.watches_gateway and self.has_heard_gateway and self._got:
            self._check_gateway()
        return came

    def _check_gateway(self) -> None:
        """Raise RunError if no gateway answers. Its nodes would otherwise be blamed, and only after their patience."""
        if self.client.away_since_s is not None:
            self._asked_s = None
        elif self._asked_s is not None and time.monotonic() - self._asked_s > _GATEWAY_PATIENCE_S:
            what = f"the gateway has not answered for {_GATEWAY_PATIENCE_S:g} s, so no node can be reached"
            mend = "start it again; --resume continues from the last committed round"
            raise RunError(what, str(self.client.address), mend)

    def has_all(self, other: End) -> bool:
        """Whether all that the other end sent has come."""
        return all(self._got.get(node, (0, 0))[1] >= number for node, number in other._sent.items())

    def _read(self, topic: str, payload: bytes) -> list[tuple[int, bytes]]:
        kind, _, rest = topic.partition("/")
        if kind == "ctl":
            if rest == _CHANGE:
                self.is_over |= bool(self._got)
            elif rest != self.client.name:
                self._hear(rest, payload)
            return []
        node = int(rest.partition("/")[0]) if rest.partition("/")[0].isdigit() else -1
        if not 0 <= node < self._nodes or len(payload) < _ENVELOPE.size:
            self.dropped += 1
            return []
        session, number = _ENVELOPE.unpack_from(payload)
        known = self._newest.get((node, session), 0)
        if number <= known:
            return []  # given twice
        if number > known + 1:  # ask for those between; then this comes again, too
            if node not in self._missing:
                self._missing.add(node)
                self._say_what_we_have(ask=False)
            return []
        if known == 0 and node in self._got:  # it started again: nothing that was sent before is for this life of it
            self._before[node, session] = self._sent.get(node, 0)
        self._got[node] = session, number
        self._newest[node, session] = number
        self._missing.discard(node)
        return [(node, payload[_ENVELOPE.size :])]

    def _say_what_we_have(self, *, ask: bool) -> None:
        if ask and self._asked_s is None:
            self._asked_s = time.monotonic()
        self._tell({"have": {str(node): got for node, got in self._got.items()}, "ask": ask})

    def _tell(self, words: Mapping[str, Any]) -> None:
        self.client.publish(f"ctl/{self.client.name}", json.dumps(words).encode())

    def _hear(self, end: str, payload: bytes) -> None:
        """Hear what another end has, or tells. What is not from an end is passed over."""
        try:
            words = json.loads(payload)
            if "lost" in words and self._lost is not None:
                self._lost(int(words["lost"]), str(words["why"]))
            if "log" in words and 0 <= int(words["log"]) < self._nodes:
                self.on_log(int(words["log"]), str(words["text"]))
            if "receipt" in words:
                for node in self._nodes_of(end):
                    receipt = _ENVELOPE.pack(self._session, 0) + _ENVELOPE.pack(*self._got.get(node, (0, 0)))
                    self.client.publish(f"node/{node}/{self._sends}", receipt)
            if "have" in words:
                have = {int(node): (int(session), int(number)) for node, (session, number) in words["have"].items()}
                self._asked_s = None
                self.has_heard_gateway |= end == _GATEWAY
                self._give_again(have, self._nodes_of(end))
                if words.get("ask"):
                    self._say_what_we_have(ask=False)
        except (ValueError, TypeError, KeyError, AttributeError):
            self.dropped += 1

    def _nodes_of(self, end: str) -> list[int]:
        """Return the nodes that an end speaks for, of those that something is kept for."""
        name, _, number = end.partition("-")
        if name != "node":
            return list(self._kept)
        return [node for node in self._kept if str(node) == number]

    def _give_again(self, have: Mapping[int, tuple[int, int]], nodes: Sequence[int]) -> None:
        """Send again what nodes lack. Raises RunError: it is too long ago."""
        for node in nodes:
            kept = self._kept[node]
            session, number = have.get(node, (0, 0))
            before = self._before.get((node, self._got.get(node, (0, 0))[0]), 0)
            newest = max(number if session == self._session else 0, before)
            if newest >= self._sent[node]:
                continue
            if kept[0][0] > newest + 1:
                what = f"the broker lost {kept[0][0] - newest - 1} frames of node {node}, too many to resend"
                raise RunError(what, str(self.client.address), "--resume continues from the last committed round")
            for sent, payload in kept:
                if sent > newest:
                    self.client.publish(f"node/{node}/{self._sends}", payload)


class Gateway:
    """Carry frames between nodes' lines and a broker; `pump` does the work."""

    def __init__(self, carrier: Carrier, end: End, wake: Callable[[], None]) -> None:
        self.end = end
        self.carrier = carrier
        end.client.on_arrival = wake

    def pump(self, timeout_s: float) -> None:
        """Carry what there is, waiting so long for the first; a node that ended is told to the other end."""
        for node, frame in self.end.receive(0.0):
            self.carrier.send(node, [frame])
        try:
            for node, frame in self.carrier.receive(timeout_s):
                self.end.send(node, [frame])
        except NodeLostError as error:
            for node in error.nodes:
                self.end.tell_lost(node, error.what)


class MqttCarrier:
    """Be the coordinator's end of a broker (`gossamer.link.Carrier`), with the gateway in this process, or elsewhere.

    `tell` hears when the broker goes and returns; `revive` is called meanwhile, for one that can be started anew.
    """

    def __init__(
        self,
        client: Client,
        nodes: int,
        gateway: Gateway | None,
        tell: Tell = tell_nobody,
        revive: Callable[[], None] = lambda: None,
    ) -> None:
        self._end = End(client, "in", nodes, self._note_lost)
        self._gateway = gateway
        self._tell = tell
        self._revive = revive
        self._told_away = False
        self._ended: deque[NodeLostError] = deque()
        self._nodes = nodes
        self._closed: set[int] = set()  # Nodes whose end a gateway has told.
        if gateway is not None:
            client.on_arrival = gateway.end.client.on_arrival

    def send(self, node: int, frames: Sequence[bytes]) -> None:
        """Give frames to the broker."""
        self._end.send(node, frames)

    def receive(self, timeout_s: float) -> Sequence[tuple[int, bytes]]:
        """Return frames that came. Raises NodeLostError: a node ended; RunError: the broker stays away."""
        deadline_s = time.monotonic() + timeout_s
        while True:
            if came := self._end.receive(0.0):
                return came
            self._watch_broker()
            if self._ended:
                raise self._ended.popleft()
            if self._told_away and timeout_s > 0:  # No node is to blame, and the client gives up by itself.
                deadline_s = max(deadline_s, time.monotonic() + _RECONNECT_S)
            left_s = min(_POLL_S, deadline_s - time.monotonic())
            if left_s <= 0:
                return ()
            if self._gateway is not None:
                self._gateway.pump(left_s)
            elif came := self._end.receive(left_s):
                return came

    def hear_out(self, timeout_s: float) -> None:
        """Wait until the nodes have all that was sent, and listen to them until they end."""
        deadline_s = time.monotonic() + timeout_s
        if self._gateway is None:
            with suppress(RunError):  # The run is complete, and only the last lines of its logs are at stake.
                while self._end.has_heard_gateway and len(self._closed) < self._nodes and time.monotonic() < deadline_s:
                    self._end.receive(_POLL_S)
            return
        while not self._gateway.end.has_all(self._end) and time.monotonic() < deadline_s:
            self._gateway.pump(0.05)
        self._gateway.carrier.hear_out(max(0.0, deadline_s - time.monotonic()))

    def publish_metrics(self, rows: Sequence[Mapping[str, Any]], number: int) -> None:
        """Show a round's rows to whoever listens."""
        for row in rows:
            finite = {key: value for key, value in row.items() if value == value}  # JSON has no NaN
            self._end.client.publish(f"node/{row['node']}/metrics", json.dumps({"round": number, **finite}).encode())

    def watch_gateway(self) -> None:
        """Make `receive` raise RunError once a gateway in another process has stopped answering."""
        self._end.watches_gateway = True

    def keep_logs(self, keep: Callable[[int, str], None]) -> None:
        """Call a function with the lines that a gateway in another process passes on from a node's log."""
        self._end.on_log = keep

    def announce(self) -> None:
        """Tell gateways that a coordinator comes or goes: nodes that were with one start again, for the next."""
        self._end.client.publish(f"ctl/{_CHANGE}", b"{}")

    def restart_boards(self) -> None:
        """Restart the boards that are in a run. Access lists let them read only the coordinator's own topic."""
        client = self._end.client
        client.publish(f"ctl/{client.name}", json.dumps({"restart": True}).encode())

    def _note_lost(self, node: int, why: str) -> None:
        self._closed.add(node)
        self._end.on_log(node, f"gateway: {why}")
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
    carrier: Carrier,
    ring: Callable[[], None],
    nodes: int,
    mtu: int,
    wait_s: float = 0.0,
) -> Iterator[Gateway]:
    """Connect nodes' lines to a broker; `ring` ends the carrier's `receive` at once. Raises RunError."""
    client = Client(address, run, _GATEWAY, probe_bytes=mtu + _ENVELOPE.size, wait_s=wait_s)
    try:
        yield Gateway(carrier, End(client, "out", nodes), ring)
    finally:
        client.close()


@contextmanager
def open_carrier(
    address: Address,
    run: str,
    nodes: int,
    mtu: int,
    tell: Tell = tell_nobody,
    gateway: Gateway | None = None,
    revive: Callable[[], None] = lambda: None,
) -> Iterator[MqttCarrier]:
    """Connect the coordinator to a broker. Raises RunError."""
    client = Client(address, run, "coordinator", probe_bytes=mtu + _ENVELOPE.size)
    try:
        yield MqttCarrier(client, nodes, gateway, tell, revive)
    finally:
        client.close()


@contextmanager
def through_broker(
    broker: str, carrier: Carrier, ring: Callable[[], None], nodes: int, mtu: int, log: Path, tell: Tell = tell_nobody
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
        gateway = stack.enter_context(open_gateway(address, run, carrier, ring, nodes, mtu))
        revive = (lambda: None) if local is None else local.revive
        yield stack.enter_context(open_carrier(address, run, nodes, mtu, tell, gateway, revive))


def require_client(broker: str) -> None:
    """Raise RunError where nothing is installed to speak to a broker with."""
    if importlib.util.find_spec("paho") is None:
        raise RunError("paho-mqtt is not installed", f"broker = {broker}", 'pip install "gossamer-twin[emu]"')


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
    Client(address, secrets.token_hex(4), "check", probe_bytes=mtu + _ENVELOPE.size, wait_s=wait_s).close()
