"""Connect to an MQTT broker, and stay connected."""

from __future__ import annotations

import os
import queue
import secrets
import socket
import ssl
import struct
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from enum import Enum, auto
from typing import Any, Final

from gossamer.errors import RunError
from gossamer.system import IS_WINDOWS
from gossamer.util.broker import CA_FILE_VARIABLE, PASSWORD_VARIABLE, Address

POLL_S: Final = 0.5
_QOS: Final = 1
_CONNECT_S: Final = 15.0
_KEEPALIVE_S: Final = 20
_LAST_WORDS_S: Final = 5.0
_PROBE_S: Final = 10.0
_BROKER_PATIENCE_S: Final = 120.0  # with one that is away
_RETAINED_PAUSE_S: Final = 1.0
_FULL_PAUSE_S: Final = 0.01
_LINGER_NEVER: Final = struct.pack("HH" if IS_WINDOWS else "ii", 1, 0)  # Closing discards what has not been sent.
_REACH_MEND: Final = (
    "start it, or name another; a Mosquitto without a `listener` in its file accepts only local clients"
)
_OTHER_HOST: Final = (62, 64)  # OpenSSL's X509_V_ERR_HOSTNAME_MISMATCH and X509_V_ERR_IP_ADDRESS_MISMATCH
_BAD_LOGIN: Final = (134, 135)  # MQTT's reason codes. Others, such as "server unavailable", may pass.
_LOGIN_MEND: Final = f"check the user in the broker's address and the password in {PASSWORD_VARIABLE}"
_ACL_MEND: Final = "its ACL must allow these topics"


class Delivery(Enum):
    """What became of a message that is sent now or never."""

    ACCEPTED = auto()  # The broker has received it.
    DROPPED = auto()  # It never left this process.
    UNCONFIRMED = auto()  # It may have reached the broker, but this machine no longer tries to send it.


class Client:
    """Hold one connection to a broker, which is made again whenever it breaks.

    What goes wrong in paho's thread is raised here, by `take`. Raises RunError: no connection, refused, or the broker
    does not give back messages of `probe_bytes` on our topics. `wait_s` is for a broker that is about to start.
    A `standing` client is for what outlasts it: it takes retained messages, and waits for ever for a lost broker.
    No client waits for a broker that has come back and refuses its login, or whose certificate it does not trust.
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

        self.address = address
        self.prefix = f"gossamer/{run}"
        self.name = end
        self._standing = standing
        self._matches = mqtt.topic_matches_sub
        self._queue_full = mqtt.MQTT_ERR_QUEUE_SIZE
        self.connections = 0
        self.away_since_s: float | None = None
        self.on_arrival: Callable[[], None] = lambda: None
        self._inbox: queue.SimpleQueue[tuple[str, bytes] | Exception] = queue.SimpleQueue()
        self._topics: list[str] = []
        self._granted: dict[int | None, bool] = {}  # by the subscription's message
        self._last: Any = None
        self._refused: str | None = None
        self._fatal: RunError | None = None  # Why connecting again is of no use.
        self._mqtt = client = self._new_paho_client()
        client.on_connect = self._connected
        client.on_disconnect = self._disconnected
        client.on_connect_fail = client.on_log = self._note_tls_error
        client.on_subscribe = self._subscribed
        client.on_message = self._arrived
        client.reconnect_delay_set(1, 2)
        client.max_inflight_messages_set(1000)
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
        """Send a message on a topic below the run's; it waits while the broker is away. Raises RunError."""
        self._publish(f"{self.prefix}/{topic}", payload)

    def publish_by(self, topic: str, payload: bytes, deadline_s: float) -> Delivery:
        """Send a message on a topic below the run's before a Unix time, or never. This blocks until then at most.

        The message gets a connection of its own, so it is only sent if the broker has just answered. That connection
        is reset at the deadline, which empties the kernel's buffer. With QoS 0, neither paho nor the broker keeps it
        for later. The clock is the wall's, because the monotonic one stops while a laptop sleeps.
        """
        client = self._new_paho_client()
        answered = threading.Event()
        client.on_unsubscribe = lambda *_: answered.set()
        client.connect_timeout = max(deadline_s - time.time(), POLL_S)
        try:
            client.connect(self.address.host, self.address.port, _KEEPALIVE_S)
        except OSError:
            return Delivery.DROPPED
        if (connection := client.socket()) is None:
            return Delivery.DROPPED
        with connection:
            with suppress(OSError):  # The broker may have reset it already.
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _LINGER_NEVER)
            if not _serve_until(client, client.is_connected, deadline_s) or time.time() >= deadline_s:
                return Delivery.DROPPED
            client.publish(f"{self.prefix}/{topic}", payload, qos=0)
            client.unsubscribe(f"{self.prefix}/{topic}")  # A broker answers this after it has read the message.
            if not _serve_until(client, answered.is_set, deadline_s):
                return Delivery.UNCONFIRMED
            client.disconnect()
            return Delivery.ACCEPTED

    def _publish(self, topic: str, payload: bytes, *, retain: bool = False) -> None:
        """Queue a message in paho, which drops it while 65,535 are unacknowledged. With other codes, it is kept."""
        end_s = time.monotonic() + _BROKER_PATIENCE_S
        while (queued := self._mqtt.publish(topic, payload, _QOS, retain)).rc == self._queue_full:
            if self._fatal is not None:
                raise self._fatal
            if time.monotonic() > end_s:
                what = f"the broker has not taken the queued messages for {_BROKER_PATIENCE_S:g} s"
                raise RunError(what, str(self.address), "check its load and its connection")
            time.sleep(_FULL_PAUSE_S)
        self._last = queued

    def leave(self, topic: str, payload: bytes) -> None:
        """Leave a retained message on a topic, named whole. Raises RunError: the broker does not give it back."""
        self._subscribe(topic)
        self._publish(topic, payload, retain=True)
        end_s = time.monotonic() + _PROBE_S
        while self.take(POLL_S) != (topic.removeprefix(f"{self.prefix}/"), payload):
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

    def _new_paho_client(self) -> Any:
        """Return a client with the address's login and certificates, which is not connected yet."""
        from paho.mqtt import client as mqtt
        from paho.mqtt.enums import CallbackAPIVersion

        # Brokers need not take more than 23 letters and digits (MQTT 3.1.1, 3.1.3.1).
        name = f"gs{''.join(filter(str.isalnum, self.name))[:11]}{secrets.token_hex(5)}"
        client = mqtt.Client(CallbackAPIVersion.VERSION2, client_id=name, protocol=mqtt.MQTTv311)
        client.on_socket_open = _send_without_delay
        if self.address.user is not None:
            client.username_pw_set(self.address.user, self.address.password)
        if self.address.tls:
            try:
                client.tls_set(ca_certs=os.environ.get(CA_FILE_VARIABLE))
            except (OSError, ValueError) as error:
                what = f"the certificates cannot be read: {error}"
                raise RunError(what, CA_FILE_VARIABLE, "name a PEM file") from error
        return client

    def _connect(self, wait_s: float) -> None:
        where, mend = str(self.address), _REACH_MEND
        end_s = time.monotonic() + wait_s
        while True:
            try:
                self._mqtt.connect(self.address.host, self.address.port, _KEEPALIVE_S)
                break
            except OSError as error:
                if (refusal := _tls_refusal(error, where)) is not None:
                    raise refusal from error
                if time.monotonic() > end_s:
                    raise RunError(f"the broker cannot be reached: {error}", where, mend) from error
                time.sleep(POLL_S)
        self._mqtt.loop_start()
        end_s = time.monotonic() + _CONNECT_S
        is_plain = not self.address.tls
        while not (self.connections or self._refused or self._fatal) and time.monotonic() < end_s:
            if is_plain and self.away_since_s is not None:  # It hung up without an answer.
                is_plain = False
                if _speaks_tls(self.address):
                    self.close()
                    raise RunError("the broker expects TLS on this port", where, "begin its address with mqtts://")
            time.sleep(0.01)
        if not self.connections:
            self.close()
            if self._fatal is not None:
                raise self._fatal
            mend = _LOGIN_MEND if self._refused else mend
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
        if self._fatal is not None:
            raise self._fatal
        since_s = self.away_since_s
        if not self._standing and since_s is not None and time.monotonic() - since_s > _BROKER_PATIENCE_S:
            what = f"the broker has been unreachable for {_BROKER_PATIENCE_S:g} s"
            raise RunError(what, str(self.address), "--resume continues from the last committed round")

    # --- called in paho's thread --------------------------------------------------------------------------------------

    def _connected(self, client: Any, userdata: Any, flags: Any, reason: Any, properties: Any) -> None:
        if reason.is_failure:
            self._refused = str(reason)
            if reason.value in _BAD_LOGIN:
                self._fatal = RunError(f"the broker refuses the connection: {reason}", str(self.address), _LOGIN_MEND)
            return
        client.on_log = None  # It would slow down every message.
        for topic in self._topics:
            client.subscribe(topic, _QOS)
        self.connections += 1
        self.away_since_s = None
        self.on_arrival()

    def _disconnected(self, client: Any, userdata: Any, flags: Any, reason: Any, properties: Any) -> None:
        client.on_log = self._note_tls_error
        if self.away_since_s is None:
            self.away_since_s = time.monotonic()
        self.on_arrival()

    def _note_tls_error(self, *_: object) -> None:
        """Paho passes no exception on, but calls this while it handles one."""
        self._fatal = self._fatal or _tls_refusal(sys.exception(), str(self.address))

    def _subscribed(self, client: Any, userdata: Any, asked: int, reasons: Any, properties: Any) -> None:
        self._granted[asked] = not any(reason.is_failure for reason in reasons)

    def _arrived(self, client: Any, userdata: Any, message: Any) -> None:
        try:
            if self._standing or not message.retain:  # what somebody left there before this run is none of it
                self._inbox.put((message.topic.removeprefix(f"{self.prefix}/"), bytes(message.payload)))
        except Exception as error:  # an exception would end paho's thread, silently
            self._inbox.put(error)
        self.on_arrival()


def _serve_until(client: Any, is_done: Callable[[], bool], deadline_s: float) -> bool:
    """Run a paho client in this thread; return False if its connection or the time ends first."""
    while not is_done():
        left_s = deadline_s - time.time()
        if left_s <= 0 or client.loop(min(left_s, POLL_S)):
            return is_done()
    return True


def _tls_refusal(error: BaseException | None, where: str) -> RunError | None:
    """Explain an error if either side has refused the other's certificate."""
    if isinstance(error, ssl.SSLCertVerificationError):
        return _untrusted(error, where)
    if isinstance(error, ssl.SSLError) and "ALERT_CERTIFICATE_REQUIRED" in (getattr(error, "reason", None) or ""):
        what = "the broker refuses the connection: it requires a client certificate"
        return RunError(what, where, "use a listener that takes passwords; Gossamer sends no certificate")
    return None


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
