"""Batches, backlogs and restarted ends, at a broker in memory whose queues the test controls."""

import json
from collections import deque
from types import SimpleNamespace

import pytest

from gossamer.errors import NodeLostError, RunError
from gossamer.link import mqtt_client
from gossamer.link.mqtt import Client, End, Gateway, MqttCarrier
from gossamer.link.mqtt_batch import pack_batches, parse_batch
from tests.link_fakes import KEY


class Queued:
    """A client whose messages wait in the inbox of its `peer`, or are lost without one."""

    connections = 1
    away_since_s = None
    address = "memory"

    def __init__(self, name, peer=None):
        self.name, self.peer = name, peer
        self.inbox, self.topics = deque(), []
        if peer:
            peer.peer = self

    def subscribe(self, topic):
        pass

    def publish(self, topic, payload):
        if topic.startswith("node/"):
            self.topics.append(topic)
        if self.peer:
            self.peer.inbox.append((topic, payload))

    def take(self, timeout_s):
        return self.inbox.popleft() if self.inbox else None


def new_gateway(coordinator, batches):
    gateway = End(Queued("gateway", coordinator.client), "out", 5, KEY)
    gateway.batches = batches
    gateway.greet()
    for node in (1, 3):
        gateway.send(node, [b"hello"])
    gateway.flush()
    return gateway


def settle(*ends):
    """Let the ends read until they have nothing more to say, and return the frames that each received."""
    came = [[] for _ in ends]
    for _ in range(8):
        for end, own in zip(ends, came, strict=True):
            end.flush()
            own += end.receive(0)
    assert not any(end.client.inbox for end in ends)
    return came


def connect(batches):
    carrier = MqttCarrier(Queued("coordinator"), 5, KEY, None)
    carrier.watch_gateway()
    gateway = new_gateway(carrier._end, batches)
    assert carrier.receive(0) == [(1, b"hello"), (3, b"hello")]
    settle(carrier._end, gateway)
    return carrier, carrier._end, gateway


both_ways = pytest.mark.parametrize("batches", [False, True])


def test_the_layout_of_a_batch():
    frames, batch = [(258, b"abc"), (0, b"")], b"\2\1\3\0\0\0abc" + bytes(6)
    assert list(pack_batches(frames)) == [batch] and parse_batch(batch, 259) == frames
    assert parse_batch(batch, 258) == parse_batch(batch[:8], 259) == parse_batch(batch[:-1], 259) == []
    sizes = [65535, 30000, 35529, 0]
    assert list(map(len, pack_batches((1, bytes(size)) for size in sizes))) == [65541, 65541, 6]


@both_ways
def test_a_backlog_is_not_sent_again(batches):
    _, coordinator, gateway = connect(batches)
    coordinator.send(1, [b"a", b"b"])
    coordinator.send(3, [b"c"])
    gateway.greet()
    assert settle(coordinator, gateway)[1] == [(1, b"a"), (1, b"b"), (3, b"c")]
    assert coordinator.client.topics == (["node/all/in"] if batches else ["node/1/in", "node/1/in", "node/3/in"])


@both_ways
@pytest.mark.parametrize("asker", [0, 1])
def test_the_last_messages_of_both_ends_are_found_missing(batches, asker):
    ends = connect(batches)[1:]
    for end in ends:
        end.send(3, [b"last"])
        end.flush()
        end.client.peer.inbox.clear()
    ends[asker].greet()
    assert settle(*ends) == [[(3, b"last")]] * 2


def test_an_end_without_an_id_gets_all_that_it_has_not_confirmed():
    _, coordinator, gateway = connect(False)
    coordinator.send(3, [b"a"])
    gateway.client.publish("ctl/gateway", json.dumps({"have": {}, "ask": False, "encrypts": True}).encode())
    coordinator.receive(0)
    assert coordinator.client.topics == ["node/3/in"] * 2


def test_confirmed_batches_are_not_kept():
    _, coordinator, gateway = connect(True)
    for _ in range(300):
        coordinator.send(1, [b"a"])
        coordinator.flush()
    settle(coordinator, gateway)
    assert [number for number, _ in coordinator._kept[-1]] == list(range(256, 301))


@both_ways
def test_a_new_gateway_gets_nothing_that_was_meant_for_the_old(batches):
    carrier, coordinator, old = connect(not batches)
    carrier.send(3, [b"old"] * 600)
    settle(coordinator, old)
    gateway = new_gateway(coordinator, batches)
    with pytest.raises(NodeLostError, match="node 3: its gateway restarted"):
        carrier.receive(0)
    assert carrier.receive(0) == [(1, b"hello"), (3, b"hello")]
    carrier.send(3, [b"new"])
    assert settle(coordinator, gateway)[1] == [(3, b"new")]
    assert coordinator.client.topics[-1] == ("node/all/in" if batches else "node/3/in") and not gateway.is_over


def test_a_gateway_notices_a_new_coordinator_whose_announcement_was_lost():
    _, coordinator, gateway = connect(True)
    coordinator.send(1, [b"a"])
    coordinator.greet()
    settle(coordinator, gateway)
    assert not gateway.is_over
    successor = End(Queued("coordinator", gateway.client), "in", 5, KEY)
    successor.watches_gateway = True
    successor.greet()
    gateway.receive(0)
    assert gateway.is_over


@both_ways
def test_a_loss_is_reported_between_the_frames_around_it(batches):
    carrier, _, gateway = connect(batches)
    gateway.send(1, [b"before"])
    gateway.tell_lost(4, "it was never heard")
    gateway.tell_lost(1, "it ended")
    gateway.send(1, [b"after"])
    gateway.flush()
    assert carrier.receive(5) == [(1, b"before")]
    with pytest.raises(NodeLostError, match="node 1: it ended"):
        carrier.receive(5)
    assert carrier.receive(5) == [(1, b"after")]


@pytest.mark.parametrize(("linger_s", "frames"), [(100, [0, 0, 3]), (0, [0, 2, 1])])
def test_a_batch_waits_for_answers_and_requests_keep_their_order(linger_s, frames):
    carrier, coordinator, end = connect(True)
    data, done = b"\5\x10", b"\5\7"
    said, did = deque([(1, data), (1, done), (3, done)]), []
    lines = SimpleNamespace(send=lambda node, _: did.append(node), receive=lambda _: [said.popleft()])
    gateway = Gateway(lines, end, lambda: did.append("wake"))
    gateway.linger_s, gateway.hang_up = linger_s, lambda node: did.append(-node)
    carrier.send(1, [b"round"])
    carrier.hang_up(4)
    carrier.send(3, [b"round"])
    coordinator.flush()
    for count in frames:
        gateway.pump(1)
        assert len(coordinator.receive(0)) == count
    assert did == [1, -4, "wake", 3]


def test_a_message_that_paho_has_no_room_for_is_not_dropped_silently(monkeypatch):
    pytest.importorskip("paho.mqtt", reason="paho-mqtt is missing: pip install -e '.[emu]'")
    monkeypatch.setattr(Client, "_connect", lambda *_: None)
    monkeypatch.setattr(mqtt_client, "_BROKER_PATIENCE_S", 0.05)
    client = Client(SimpleNamespace(user=None, tls=False), "run", "end", probe_bytes=None)
    client._mqtt.max_queued_messages_set(1)
    client.publish("a", b"queued while the broker is away")
    with pytest.raises(RunError, match="has not taken the queued messages"):
        client.publish("a", b"one too many")
