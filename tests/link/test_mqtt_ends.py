"""Frames pass a broker once and in order. These tests take any broker, and test_mqtt.py has the longer ones."""

import pytest

from gossamer.link.broker import LocalBroker
from tests.link.encrypted import frame_of
from tests.link.test_mqtt import ends, receive

FRAMES = [b"1", b"2", b"3", b"4", b"5"]


@pytest.fixture(scope="module")
def address(tmp_path_factory):
    with LocalBroker(tmp_path_factory.mktemp("broker") / "broker.log") as broker:
        yield broker.address


def test_a_message_that_the_broker_loses_is_asked_for_and_given_again(address, monkeypatch):
    with ends(address) as (coordinator, gateway):
        publish, lost = gateway.client.publish, []

        def lossy(topic, payload):
            if topic.startswith("node/") and frame_of(payload) in (b"2", b"3") and payload not in lost:
                lost.append(payload)
            else:
                publish(topic, payload)

        monkeypatch.setattr(gateway.client, "publish", lossy)
        gateway.send(1, FRAMES)
        assert receive(coordinator, 5, [gateway]) == [(1, frame) for frame in FRAMES]
        assert len(lost) == 2 and coordinator.has_all(gateway)


def test_a_message_that_the_broker_repeats_is_taken_once(address, monkeypatch):
    with ends(address) as (coordinator, gateway):
        publish = gateway.client.publish

        def twice(topic, payload):
            publish(topic, payload)
            publish(topic, payload)

        monkeypatch.setattr(gateway.client, "publish", twice)
        gateway.send(1, FRAMES)
        assert receive(coordinator, 5, [gateway]) == [(1, frame) for frame in FRAMES]
