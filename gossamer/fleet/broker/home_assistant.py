"""Describe boards to Home Assistant, which then reads and teaches them at the broker by itself (SPEC.md 15.9).

Source: the documentation of its MQTT integration, "Device discovery payload".
"""

from __future__ import annotations

import json
import struct
import zlib
from typing import Any, Final

from gossamer import __version__
from gossamer.fleet.broker.entities import STATE_CHARACTERS_MAX, class_key, class_states
from gossamer.fleet.broker.status import NORMAL_MS, requests_of
from gossamer.fleet.config.config import class_crc
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.protocol.lessons import OUTCOMES
from gossamer.fleet.protocol.owner import TROUBLES
from gossamer.spec.learners.anomaly import ANOMALY, CHANGED
from gossamer.spec.spotting import UNKNOWN

_UNKNOWN: Final = "unknown class"
_OTHER_CLASSES: Final = "has other classes than those announced (run gossamer fleet announce)"


def discovery(fleet: Fleet, name: str, board: int, about_ms: int) -> tuple[str, dict[str, Any]]:
    """Return the topic below the discovery prefix and the message of a board; a button is about so many ms."""
    device = f"gossamer-{name.replace('.', '_')}-{board}"
    classes = fleet.own.classes
    has_classes = f"value_json.classes | default(0) in (0, {_classes_crc(classes)})"  # older firmware does not say
    signs = {_OTHER_CLASSES: f"not ({has_classes})"}
    signs |= {text: f"value_json.trouble // {int(bit)} % 2" for bit, text in TROUBLES.items()}
    troubles = ", ".join(f"{_literal(text)} if {sign} else ''" for text, sign in signs.items())
    counted = {"state_class": "measurement"}
    components: dict[str, dict[str, Any]] = {
        "guess": _guess(fleet),
        "trigger": _trigger(fleet, has_classes),
        "lesson": {"platform": "sensor"} if fleet.learner.learns_normal else _lesson(fleet),
        "accuracy": _sensor(
            "Accuracy", "value_json.accuracy if value_json.accuracy >= 0 else None", unit_of_measurement="%", **counted
        ),
        "samples": _sensor("Samples", "value_json.samples", entity_category="diagnostic", **counted),
        "rounds": _sensor("Rounds", "value_json.rounds", entity_category="diagnostic", **counted),
        "trouble": _sensor(
            "Trouble", f"[{troubles}] | select | join(', ') or 'no trouble'", entity_category="diagnostic"
        ),
    }
    components |= _of_learner(fleet)
    if fleet.own.watches_vibration:
        components |= _of_vibration()
    teaches, asks = fleet.own.home == "teach" and not fleet.learner.learns_normal, requests_of(fleet)
    labels = {
        class_key("label", text): (f"That was {text}", f"{label} {about_ms}", teaches)
        for label, text in enumerate(classes)
    }
    presses = {
        **labels,
        "normal": ("This is normal, too", f"normal {NORMAL_MS}", "normal" in asks),
        "undo": ("Undo last lesson", "undo", "undo" in asks),
        "forget": ("Forget all that this board was taught", f"forget {board}", "forget" in asks),
    }
    for key, (text, payload, is_offered) in presses.items():
        button = {"name": text, "command_topic": f"gossamer/{name}/label/{board}", "payload_press": payload}
        button |= {"entity_category": "config"} if key == "forget" else {}  # not on dashboards: it asks no question
        components[key] = {"platform": "button", **(button if is_offered else {})}
    state_topic = f"gossamer/{name}/state/{board}"
    is_here = _available(f"gossamer/{name}/here/{board}", "value")
    for key, component in components.items():
        if len(component) > 1:  # a platform alone takes away what was announced before
            component["unique_id"] = f"{device}-{key}"
            component["encoding"] = "latin-1"  # HERE is no UTF-8; as a shared option, 2026.2 passes this over
            if key in ("guess", "event", "lesson", *labels):  # they translate between a class's name and its position
                component["availability"] = [is_here, _available(state_topic, has_classes)]
                component["availability_mode"] = "all"
    return f"device/{device}/config", {
        "device": {"identifiers": [device], "name": f"{name} {board}", "model": "Gossamer board"},
        "origin": {"name": "gossamer", "sw_version": __version__},
        "state_topic": state_topic,
        "availability": [is_here],
        "components": components,
    }


def _classes_crc(classes: tuple[str, ...]) -> int:
    """Return the CRC-32 of the image's block CLASSES, which a board publishes as `classes`."""
    return zlib.crc32(struct.pack(f"<{len(classes)}I", *map(class_crc, classes)))


def _available(topic: str, condition: str) -> dict[str, str]:
    return {"topic": topic, "value_template": f"{{{{ 'online' if {condition} else 'offline' }}}}"}


def _states(fleet: Fleet) -> tuple[str, ...]:
    return tuple(class_states(fleet.own.classes, [_UNKNOWN] if fleet.own.unknown_below else []))


def _guess(fleet: Fleet) -> dict[str, Any]:
    """Describe the last guess. Home Assistant reserves the state "unknown" for a sensor that has no value."""
    classes = _states(fleet)
    value = f"{_literal(classes)}[value_json.guess] if value_json.guess >= 0 else None"
    if fleet.own.unknown_below:
        classes, value = (*classes, _UNKNOWN), f"{_literal(_UNKNOWN)} if value_json.guess == {UNKNOWN} else ({value})"
    return _sensor("Guess", value, device_class="enum", options=classes)


def _trigger(fleet: Fleet, has_classes: str) -> dict[str, Any]:
    """Describe the event entity. Only a status with `trigger` fires it, since Home Assistant ignores an empty result.

    Source: "MQTT Event" in its documentation, and `_event_received` in homeassistant/components/mqtt/event.py.
    """
    classes = fleet.own.classes
    payload = f"{{'event_type': {_literal(classes)}[value_json.trigger]}} | tojson"
    return {
        "platform": "event",
        "name": "Recognized",
        "event_types": [name for name in classes if fleet.own.has_states or name != fleet.own.background],
        "value_template": f"{{{{ {payload} if value_json.trigger is defined and {has_classes} else '' }}}}",
    }


def _lesson(fleet: Fleet) -> dict[str, Any]:
    """Describe what became of the last lesson. Older firmware does not say."""
    texts = ", ".join(f"{int(outcome)}: {_literal(text)}" for outcome, text in OUTCOMES.items())
    name, other = (f"{_literal(fleet.own.classes)}[value_json.{key}]" for key in ("taught", "resembles"))
    text = f"{{{texts}}}.get(value_json.lesson, '').format(name={name}, other={other})[:{STATE_CHARACTERS_MAX}]"
    return _sensor("Last lesson", f"{text} if value_json.lesson | default(0) else None")


def _of_learner(fleet: Fleet) -> dict[str, dict[str, Any]]:
    """Describe the entities that depend on the learner; those of another learner are taken away."""
    found: dict[str, dict[str, Any]] = {
        "event": {"platform": "sensor"},
        "events": {"platform": "sensor"},
        "distance": {"platform": "sensor"},
        "learning": {"platform": "sensor"},
        "anomaly": {"platform": "binary_sensor"},
    }
    if fleet.has_distance:
        distance = "value_json.distance / 1000 if value_json.guess >= 0 else None"
        found["distance"] = _sensor("Distance", distance, state_class="measurement", suggested_display_precision=2)
    if not fleet.learner.trains:
        found["rounds"] = {"platform": "sensor"}
    if not fleet.learner.trains or (fleet.bursts and not fleet.own.held_out):
        found["accuracy"] = {"platform": "sensor"}
    if fleet.learner.learns_normal:
        rings = f"('ON' if value_json.guess == {ANOMALY} else 'OFF') if value_json.guess >= 0 else None"
        name = fleet.own.classes[ANOMALY].title()
        found["anomaly"] = _sensor(name, rings, device_class="problem") | {"platform": "binary_sensor"}
        time = {"device_class": "duration", "unit_of_measurement": "s"}
        found["learning"] = _sensor("Learning time left", "value_json.learning_s", **time)
    elif fleet.has_distance or fleet.own.unknown_below:
        last = f"{_literal(_states(fleet))}[value_json.event] if value_json.event >= 0 else None"
        found["event"] = _sensor("Last event", last, device_class="enum", options=_states(fleet))
        found["events"] = _sensor("Events", "value_json.events", state_class="total_increasing")
    return found


def _of_vibration() -> dict[str, dict[str, Any]]:
    """Describe the notice, the level and the band of a board that follows a machine."""
    notice = f"('ON' if value_json.guess == {CHANGED} else 'OFF') if value_json.guess >= 0 else None"
    level = "value_json.level / 10 if value_json.level is defined and value_json.guess >= 0 else None"
    band = "'%d to %d Hz' % (value_json.band[0], value_json.band[1]) if value_json.band is defined else 'no change'"
    return {
        "changed": _sensor("Changed", notice) | {"platform": "binary_sensor"},
        "level": _sensor("Level", level, unit_of_measurement="dB", state_class="measurement"),
        "band": _sensor("Changed band", band),
    }


def _sensor(name: str, value: str, **options: Any) -> dict[str, Any]:
    return {"platform": "sensor", "name": name, "value_template": f"{{{{ {value} }}}}", **options}


def _literal(value: object) -> str:
    """Write words for a template, so that they stay words."""
    return json.dumps(value, ensure_ascii=False)
