"""The MQTT client connects, probes and gives up in time, with a scripted stand-in for paho and its broker."""

import queue
import ssl
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest
from pytest import approx

from gossamer.errors import RunError
from gossamer.link import mqtt, mqtt_client
from gossamer.link.mqtt_client import Client, Delivery
from gossamer.util.broker import Address
from tests.link.clock import Clock

ADDRESS = Address("127.0.0.1", 1883)
GRANTED = SimpleNamespace(is_failure=False)


class Paho(MagicMock):
    """Answer each request after `delay_s`, and give back messages of up to `most_bytes`."""

    clock, delay_s, most_bytes, connack, suback, is_full = None, 0.25, 100, GRANTED, GRANTED, False

    def _get_child_mock(self, **options):
        return MagicMock(**options)

    def loop_start(self):
        self.clock.after(self.delay_s, lambda: self.on_connect(self, None, None, self.connack, None))

    def subscribe(self, topic, qos):
        self.clock.after(self.delay_s, lambda: self.on_subscribe(self, None, topic, [self.suback], None))
        return 0, topic

    def publish(self, topic, payload, qos, retain=False):
        if len(payload) <= self.most_bytes:
            self.deliver(self.delay_s, topic, payload)
        return MagicMock(rc=15 if self.is_full else 0)  # MQTT_ERR_QUEUE_SIZE

    def deliver(self, after_s, topic, payload, retain=False):
        message = SimpleNamespace(topic=topic, payload=payload, retain=retain)
        self.clock.after(after_s, lambda: self.on_message(self, None, message))


@pytest.fixture
def paho(monkeypatch):
    paho = Paho()
    paho.clock = Clock(monkeypatch, mqtt_client)

    class Inbox(queue.SimpleQueue):
        def get(self, timeout):
            paho.clock.wait(self.qsize, timeout)
            return self.get_nowait()

    monkeypatch.setattr(mqtt_client, "queue", SimpleNamespace(SimpleQueue=Inbox, Empty=queue.Empty))
    monkeypatch.setattr(mqtt_client, "_speaks_tls", lambda address: True)
    monkeypatch.setattr("paho.mqtt.client.Client", lambda *args, **options: paho)
    return paho


def connect(**options):
    return Client(ADDRESS, "run", "end", **{"probe_bytes": None} | options)


@pytest.mark.parametrize(
    ("script", "words", "after_s"),
    [
        ({"connect": MagicMock(side_effect=ConnectionRefusedError)}, "cannot be reached", 3.5),
        ({"connect": MagicMock(side_effect=ssl.SSLError)}, "cannot be reached", 3.5),
        ({"delay_s": 16}, "connection: it does not answer", 15),
        ({"connack": SimpleNamespace(is_failure=True, value=134)}, "value=134.*password", 0.25),
        ({"connack": SimpleNamespace(is_failure=True, value=136)}, "value=136", 0.25),
        ({"suback": SimpleNamespace(is_failure=True)}, "refuses the subscription", 0.5),
        ({"subscribe": lambda topic, qos: (0, 1)}, "not answer the subscription", 15.25),
        ({"most_bytes": 99}, "messages of 100 bytes", 10.5),
    ],
)
def test_an_unusable_broker_is_given_up_in_time(paho, script, words, after_s):
    paho.configure_mock(**script)
    with pytest.raises(RunError, match=words):
        mqtt.check_address(ADDRESS, 64, wait_s=3.2)  # SPEC.md 9.7 adds 28 bytes to a frame, and the envelope 8.
    assert paho.clock.passed_s == approx(after_s, abs=0.12)


def test_a_broker_that_hangs_up_is_asked_whether_it_speaks_tls(paho):
    paho.loop_start = lambda: paho.clock.after(1, lambda: paho.on_disconnect(paho, None, None, None, None))
    with pytest.raises(RunError, match="expects TLS"):
        connect()
    assert paho.clock.passed_s == approx(1, abs=0.02)


def test_a_lost_broker_has_two_minutes_from_its_last_loss(paho):
    client = connect(probe_bytes=100)
    paho.on_disconnect(paho, None, None, None, None)
    paho.loop_start()
    assert client.take(200) is None and client.connections == 2
    paho.on_disconnect(paho, None, None, None, None)
    assert client.take(119) is None
    with pytest.raises(RunError, match="unreachable for 120 s"):
        client.take(2)


def test_a_full_queue_is_waited_for(paho):
    client, paho.is_full, paho.most_bytes = connect(), True, 0
    paho.clock.after(0.5, lambda: paho.configure_mock(is_full=False))
    client.publish("a", b"late")
    assert paho.clock.passed_s == approx(0.75, abs=0.03)


@pytest.mark.parametrize(("standing", "first"), [(False, b"new"), (True, b"old")])
def test_only_a_standing_client_takes_retained_messages(paho, standing, first):
    client = connect(standing=standing)
    paho.deliver(1, "gossamer/run/a", b"old", retain=True)
    paho.deliver(2, "gossamer/run/a", b"new")
    assert client.take(5) == ("a", first)


def test_retained_messages_end_a_second_after_the_last_new_topic(paho):
    client = connect(standing=True)
    for after_s, name, payload in zip((1, 1.5, 2.25, 3, 3.5), "abcad", (b"1", b"", b"2", b"3", b"4"), strict=True):
        paho.deliver(after_s, f"gossamer/run/{name}", payload, retain=True)
    assert client.retained("gossamer/run/+") == {"gossamer/run/a": b"3", "gossamer/run/c": b"2"}


def test_a_message_is_left_only_if_it_comes_back(paho):
    client, paho.delay_s = connect(standing=True), 4
    client.leave("gossamer/run/a", b"x")
    with pytest.raises(RunError, match="does not accept messages on gossamer/run/b"):
        client.leave("gossamer/run/b", bytes(101))
    assert paho.clock.passed_s == approx(0.25 + 4 + 4 + 4 + 10.5, abs=0.03)


@pytest.mark.parametrize(
    ("answers_s", "delivery"), [((1, 2), Delivery.ACCEPTED), ((1, 9), Delivery.UNCONFIRMED), ((3, 4), Delivery.DROPPED)]
)
def test_a_message_is_sent_before_its_deadline_or_never(paho, answers_s, delivery):
    client, clock = connect(), paho.clock
    paho.publish, paho.loop, begin_s = MagicMock(), clock.sleep, round(clock.passed_s + 0.5)
    clock.passed_s = begin_s
    paho.is_connected = lambda: clock.passed_s >= begin_s + answers_s[0]
    clock.after(answers_s[1], lambda: paho.on_unsubscribe())
    assert client.publish_by("a", b"x", clock.time() + 3) is delivery
    assert clock.passed_s - begin_s == min(answers_s[1], 3) and paho.connect_timeout == 3
    assert paho.publish.call_count == (delivery is not Delivery.DROPPED)
