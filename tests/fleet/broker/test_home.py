"""Home Assistant's entities keep their meaning when a fleet's classes change."""

from __future__ import annotations

import json
import struct
import zlib
from contextlib import closing

import pytest
from jinja2.sandbox import SandboxedEnvironment

from gossamer.cli import main
from gossamer.fleet.broker.entities import replacing
from gossamer.fleet.broker.home_assistant import discovery
from gossamer.fleet.broker.person import Interview, questions_discovery
from gossamer.fleet.broker.questions import Question
from gossamer.fleet.config.fleet import load_fleet
from gossamer.link.broker import LocalBroker
from gossamer.link.mqtt import Client
from tests.fleet.sensors import write_fleet
from tests.link.test_mqtt import needs_mosquitto
from tests.messages import mentions

FLEET = """
name = "words"
[model]
kind = "examples"
[fleet]
classes = {classes}
front = {{ kind = "motion", channels = 1, rate_hz = 50, window = 32, step = 16 }}
scaling = "traces"
home = "teach"
"""
THREE, TWO = ["lights", "blinds", "stop"], ["lights", "stop"]
# The buttons for THREE as version 0.2.0 announced them, without their topics.
RELEASED = {
    f"label{number}": {
        "platform": "button",
        "name": f"That was {name}",
        "payload_press": f"{number} 10000",
        "unique_id": f"gossamer-words-0-label{number}",
    }
    for number, name in enumerate(THREE)
}


@pytest.fixture
def file_of(tmp_path):
    """Return a function that gives the fleet's file other classes, and more options."""
    file = write_fleet(tmp_path, 10, ())

    def written(classes, more=""):
        file.write_text(FLEET.format(classes=json.dumps(classes)) + more)
        return file

    return written


def device_of(file):
    return discovery(load_fleet(file), "words", 0, 3000)[1]


def buttons(device):
    """Return the unique id and the payload of each class's button."""
    return {
        part["name"].removeprefix("That was "): (part["unique_id"], part["payload_press"])
        for part in device["components"].values()
        if part.get("name", "").startswith("That was ")
    }


def render(template, **status):
    """Render a template as Home Assistant does, which strips the result."""
    return SandboxedEnvironment().from_string(template).render(value="a frame", value_json=status).strip()


def test_a_button_stays_with_its_class_and_goes_with_it(file_of):
    before = device_of(file_of(THREE))
    after = replacing(json.dumps(before).encode(), device_of(file_of(["new", *TWO[::-1]])))
    old, new = buttons(before), buttons(after)
    assert new["stop"] == (old["stop"][0], "1 3000") and new["lights"] == (old["lights"][0], "2 3000")
    assert new["new"][0] not in {unique_id for unique_id, _ in old.values()}
    (blinds,) = (key for key, part in before["components"].items() if part.get("name") == "That was blinds")
    assert after["components"][blinds] == {"platform": "button"}
    assert buttons(replacing(json.dumps(after).encode(), before)) == old


def test_released_buttons_keep_their_ids_for_as_long_as_their_classes_exist(file_of):
    device = {"components": RELEASED}
    for _ in range(2):
        device = replacing(json.dumps(device).encode(), device_of(file_of(TWO)))
        assert buttons(device) == {
            "lights": ("gossamer-words-0-label0", "0 3000"),
            "stop": ("gossamer-words-0-label2", "1 3000"),
        }
        assert device["components"]["label1"] == {"platform": "button"}


@pytest.mark.parametrize("earlier", [b"", b"\xff", b"[]", b'{"components": {"a": 1}}', b'{"components": []}'])
def test_an_unreadable_earlier_message_is_ignored(earlier, file_of):
    device = replacing(earlier, device_of(file_of(THREE)))
    assert list(buttons(device)) == THREE


def test_entities_are_unavailable_while_a_board_has_other_classes(file_of):
    def crc(classes):
        return zlib.crc32(b"".join(struct.pack("<I", zlib.crc32(name.encode())) for name in classes))

    device = device_of(file_of(THREE))

    def unavailable(**status):
        return {
            part["name"]
            for part in device["components"].values()
            for source in part.get("availability", device["availability"])
            if "name" in part and render(source["value_template"], **status) != "online"
        }

    assert unavailable(classes=crc(THREE)) == unavailable(classes=0) == unavailable() == set()
    for other in (TWO, THREE[::-1]):
        assert unavailable(classes=crc(other)) == {
            "Guess",
            "Last event",
            "Last lesson",
            *(f"That was {name}" for name in THREE),
        }
    assert device["components"]["guess"]["availability_mode"] == "all"
    trouble = device["components"]["trouble"]["value_template"]
    assert "fleet announce" in render(trouble, trouble=0, classes=crc(TWO))
    assert render(trouble, trouble=0, classes=crc(THREE)) == render(trouble, trouble=0) == "no trouble"


def test_the_last_lesson_is_described_with_the_names_of_its_classes(file_of):
    template = device_of(file_of(["lights", "{blinds}", "x" * 300]))["components"]["lesson"]["value_template"]
    assert render(template) == render(template, lesson=0, taught=0, resembles=0) == "None"
    assert mentions(render(template, lesson=2, taught=0, resembles=0), "'lights'", "refused")
    assert mentions(render(template, lesson=5, taught=1, resembles=0), "'{blinds}'", "'lights'", "undo")
    assert len(render(template, lesson=5, taught=2, resembles=0)) == 255


def test_every_class_has_a_state_of_its_own(file_of):
    classes = ["plain", "None", '"None"', "unknown", "unavailable", " plain", "plain\n", "unknown class", "x" * 300]
    entities = device_of(file_of([*classes, "x" * 301], "unknown_below = 0.5"))["components"]
    for key in ("guess", "event"):
        entity = entities[key]
        numbers = [*range(len(classes) + 1), *[255] * (key == "guess")]
        states = [render(entity["value_template"], **{key: number}) for number in numbers]
        assert states == list(entity["options"]) and len(set(states)) == len(states)
        assert not {"None", "unknown", "unavailable"} & set(states) and max(map(len, states)) <= 255
        assert states[0] == "plain" and states[3] == '"unknown"'


def test_a_reply_means_its_class_whatever_was_announced():
    class Answerer:
        def label(self, question, label):
            told.append(TWO[label])

    told, said = [], []
    interview, announced = Interview(TWO, Answerer(), said.append), buttons(questions_discovery(THREE, "words")[1])
    interview.add(Question(0, b"nonce!", 0, (), b"", 0))
    interview.press(0, announced["blinds"][1].encode())
    assert not told and "fleet announce" in said[-1]
    interview.press(0, announced["stop"][1].encode())
    assert told == ["stop"] and buttons(questions_discovery(TWO, "words")[1])["stop"] == announced["stop"]


@pytest.mark.long
@needs_mosquitto
@pytest.mark.realtime
def test_announcing_again_removes_what_the_fleet_no_longer_has(file_of, tmp_path, monkeypatch, capsys):
    pytest.importorskip("paho")
    monkeypatch.setattr("gossamer.link.mqtt_client._RETAINED_PAUSE_S", 0.5)
    out = str(tmp_path / "out")
    with (
        LocalBroker(tmp_path / "broker.log") as broker,
        closing(Client(broker.address, "words", "test", probe_bytes=None, standing=True)) as client,
    ):

        def build(classes, *options):
            file = file_of(classes)
            file.write_text(file.read_text().replace('kind = "examples"', f"layers = [17, {len(classes)}]"))
            return main(["fleet", "build", str(file), "-o", out, *options])

        def announce(*options):
            assert main(["fleet", "announce", out, "--broker", str(broker.address), *options]) == 0
            found = client.retained("homeassistant/#")
            return {topic.split("/")[2].removeprefix("gossamer-"): json.loads(text) for topic, text in found.items()}

        client.leave("homeassistant/device/gossamer-words-0/config", json.dumps({"components": RELEASED}).encode())
        client.leave("homeassistant/device/gossamer-words-1-0/config", b"{}")  # of the fleet "words-1"
        client.leave("gossamer/words/state/0", b"a status")
        assert build(THREE, "--boards=3", "--set=fleet.ask={below=0.5}") == 0
        assert announce().keys() == {"words-0", "words-1", "words-2", "words-questions", "words-1-0"}

        capsys.readouterr()
        assert build(TWO, "--boards=2", "--replace") == 0
        assert "fleet announce" in capsys.readouterr().out
        with closing(Client(broker.address, "words", "home", probe_bytes=None)) as home:
            home.subscribe("state/0")
            devices = announce()
            assert home.take(30) == ("state/0", b"a status")
        assert "words-questions" not in devices
        assert buttons(devices["words-0"])["stop"] == ("gossamer-words-0-label2", "1 10000")
        assert announce("--remove").keys() == {"words-1-0"}

        (tmp_path / "out/network.json").write_text('{"run": "hall"}')  # as `fleet flash --name hall` of 0.5.0 left it
        assert announce().keys() == {"hall-0", "hall-1", "words-1-0"}


def test_only_a_trigger_of_the_announced_classes_fires_the_event_entity(file_of):
    entity = device_of(file_of(THREE))["components"]["trigger"]
    template = entity["value_template"]
    assert (entity["platform"], entity["event_types"]) == ("event", THREE)
    assert json.loads(render(template, trigger=0)) == {"event_type": "lights"}
    assert render(template, event=2, events=1) == render(template, trigger=2, classes=1) == ""
