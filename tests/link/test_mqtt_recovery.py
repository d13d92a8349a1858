"""The ends of a broker in memory recover lost messages, serve boards, and notice silence on a scripted clock."""

import json
import struct
from types import SimpleNamespace

import pytest

from gossamer.errors import RunError
from gossamer.link import mqtt, mqtt_end
from gossamer.link.mqtt import End, Gateway, MqttCarrier
from tests.link.clock import Clock
from tests.link.test_mqtt_batches import Queued, connect
from tests.link_fakes import KEY


@pytest.fixture(autouse=True)
def clock(monkeypatch):
    clock, take = Clock(monkeypatch, mqtt, mqtt_end), Queued.take

    def take_in_time(self, timeout_s):
        clock.wait(lambda: self.inbox, timeout_s)
        return take(self, 0)

    monkeypatch.setattr(Queued, "take", take_in_time)
    return clock


def report(end, name, **words):
    """Let an end hear another on its ctl topic, and return what it publishes in answer."""
    end.client.peer.inbox.clear()
    end.client.inbox.append((f"ctl/{name}", json.dumps({"encrypts": True} | words).encode()))
    end.receive(0)
    return list(end.client.peer.inbox)


def test_a_board_gets_what_it_lacks_and_nothing_from_before_its_restart():
    coordinator = End(Queued("coordinator"), "in", 5, KEY)
    for sent in (2, 3):  # Each start of the board is a new session.
        board = End(Queued("node-3", coordinator.client), "out", 5, KEY)
        board.send(3, [b"hello"])
        assert coordinator.receive(0) == [(3, b"hello")]
        coordinator.send(3, [b"a"] * sent)
    (session,) = struct.unpack_from("<I", board.client.inbox[0][1])
    coordinator.send(1, [b"for another board"])
    for newest, lacks in [((session, 4), [5]), ((session, 5), []), ((session ^ 1, 5), [3, 4, 5])]:
        resent = report(coordinator, "node-3", have={3: newest})
        assert [(topic, payload[4]) for topic, payload in resent] == [("node/3/in", number) for number in lacks]
    ((topic, receipt),) = report(coordinator, "node-3", receipt=True)
    assert (topic, struct.unpack("<4I", receipt)) == ("node/3/in", (session, 0, board._session, 1))
    ((_, answer),) = report(coordinator, "node-4", have={}, ask=True)
    assert json.loads(answer).keys() == {"have", "ask", "encrypts"}


def test_512_messages_can_be_resent():
    _, coordinator, _ = connect(False)
    coordinator.send(3, [b"a"] * 512)
    assert len(report(coordinator, "node-3", have={})) == 512
    coordinator.send(3, [b"a"] * 7)
    with pytest.raises(RunError, match="lost 7 frames of node 3"):
        report(coordinator, "node-3", have={})


@pytest.mark.parametrize(("name", "stream", "who"), [("gateway", 0, "the gateway"), ("node-4", 4, "node 4")])
def test_an_end_with_another_key_or_none_is_named(name, stream, who):
    carrier = MqttCarrier(Queued("coordinator"), 5, KEY, None)
    other = End(Queued(name, carrier._end.client), "out", 5, bytes(32))
    report(carrier._end, name, have={})
    assert carrier.other_keys == []
    other.send(stream, [b"a", b"b"])
    assert not carrier.receive(0)
    report(carrier._end, name, have={})
    assert carrier.other_keys == [who] and carrier._end.dropped == 2
    for stranger in ("node-5", "tool-1"):
        assert report(carrier._end, stranger, have={}, encrypts=False) == []
    report(carrier._end, name, have=3)
    assert carrier._end.dropped == 3
    with pytest.raises(RunError, match=f"{who} runs Gossamer 0.28"):
        report(carrier._end, name, have={}, encrypts=False)


def test_logs_of_the_runs_nodes_are_kept():
    (carrier, coordinator, gateway), logs = connect(False), []
    carrier.keep_logs(lambda *line: logs.append(line))
    for node in (-1, 0, 4, 5):
        gateway.tell_log(node, "text")
    coordinator.receive(0)
    assert logs == [(0, "text"), (4, "text")]


def test_quiet_ends_ask_ever_more_rarely(clock):
    end, asked_s = End(Queued("coordinator", Queued("gateway")), "in", 5, KEY), []
    end.client.publish = lambda *_: asked_s.append(clock.passed_s)
    for _ in range(200):
        end.receive(1)
    assert asked_s == [3, 8, 17, 34, 67, 128, 189]  # The first second after pauses of 2, 4, ... 32, 60 and 60 s.


def test_a_gateway_has_a_minute_to_answer(clock):
    carrier, *_ = connect(False)
    with pytest.raises(RunError, match="gateway has not answered"):
        carrier.receive(100)
    assert clock.passed_s == 2.5 + 60.5  # It is asked after 2 s of quiet, and the coordinator looks twice a second.


def test_nodes_have_20_seconds_to_find_a_broker_that_returns(clock):
    client, events = Queued("coordinator"), []
    carrier = MqttCarrier(client, 5, KEY, None, lambda event, why: events.append((clock.passed_s, event)))
    assert not carrier.receive(1.25) and clock.passed_s == 1.25 and events == []
    client.away_since_s = clock.monotonic()
    assert not carrier.receive(0) and clock.passed_s == 1.25
    clock.after(30, lambda: setattr(client, "away_since_s", None))
    assert not carrier.receive(1) and clock.passed_s == 30.75 + 20
    assert events == [(1.25, "broker lost"), (31.25, "broker returned")]


@pytest.mark.parametrize(("ending", "heard_s"), [(5, 2), (4, 7)])
def test_nodes_are_heard_out_until_all_have_ended(clock, ending, heard_s):
    carrier, _, gateway = connect(False)
    clock.after(2, lambda: [gateway.tell_lost(node, "it ended") for node in range(ending)])
    carrier.hear_out(7)
    assert clock.passed_s == heard_s


def test_a_gateway_in_this_process_delivers_all_before_its_nodes_are_heard_out(clock):
    did = []
    lines = SimpleNamespace(send=lambda *sent: did.append(sent), receive=lambda time_s: clock.sleep(time_s) or ())
    lines.hear_out = did.append
    gateway = Gateway(lines, End(Queued("gateway"), "out", 5, KEY), lambda: None)
    carrier = MqttCarrier(Queued("coordinator", gateway.end.client), 5, KEY, gateway)
    carrier.send(3, [b"stop"])
    carrier.hear_out(7)
    assert did == [(3, [b"stop"]), pytest.approx(6.95)]


@pytest.mark.parametrize(("is_there", "waited_s"), [(True, 1), (False, 5)])
def test_a_gateway_is_told_that_the_run_has_finished(clock, monkeypatch, is_there, waited_s):
    gateway = End(Queued("gateway"), "out", 5, KEY)
    client = Queued("coordinator", gateway.client)
    client.close = lambda: None
    monkeypatch.setattr(mqtt, "Client", lambda *args, **options: client)
    clock.after(1, lambda: is_there and gateway.receive(0))
    mqtt.announce_finished("memory", "run", KEY)
    assert (gateway.is_finished, clock.passed_s) == (is_there, waited_s)


def test_published_metrics_are_json_without_the_crcs_of_tensors():
    carrier, _, gateway = connect(False)
    carrier.publish_metrics([{"node": 3, "lr": 0.5, "val_loss": float("nan"), "tensor_crcs": [1]}], 7)
    ((topic, payload),) = gateway.client.inbox
    assert (topic, json.loads(payload)) == ("node/3/metrics", {"round": 7, "node": 3, "lr": 0.5})
