"""A run starts Mosquitto if it is installed, and otherwise amqtt."""

import importlib.util
import shutil

import pytest

from gossamer.errors import RunError
from gossamer.link.broker import require_broker


def broker_with(monkeypatch, mosquitto, amqtt):
    monkeypatch.setattr(shutil, "which", lambda *_, **__: mosquitto)
    monkeypatch.setattr(importlib.util, "find_spec", lambda name: amqtt)
    return require_broker()


def test_either_broker_is_enough(monkeypatch):
    assert broker_with(monkeypatch, "/bin/mosquitto", amqtt=None) == "/bin/mosquitto"
    assert broker_with(monkeypatch, None, amqtt=object()) is None


def test_no_broker_at_all(monkeypatch):
    with pytest.raises(RunError, match="no MQTT broker.*install mosquitto"):
        broker_with(monkeypatch, None, amqtt=None)
